import { getEventListeners } from 'node:events'
import { expect } from 'chai'
import { Cancellation, onAbort, unlessAborted } from '../../src/base/abort.js'
import { keptBy } from '../kept-by.js'

describe('waiting for a signal to abort', () => {
  let owner: AbortController
  let called: string[]

  beforeEach(() => {
    owner = new AbortController()
    called = []
  })

  const wait = (name: string): () => void =>
    onAbort(owner.signal, () => {
      called.push(name)
    })
  const listeners = (): number => getEventListeners(owner.signal, 'abort').length

  it('adds a single listener to a signal, however many calls wait, and none once nothing waits', () => {
    const stops = Array.from({ length: 60 }, (_, index) => wait(String(index)))
    expect(listeners()).to.equal(1)
    stops.slice(1).forEach(stop => {
      stop()
    })
    expect(listeners()).to.equal(1)
    stops[0]!()
    stops[0]!()
    expect(listeners()).to.equal(0)
    expect(keptBy(owner.signal)).to.equal(0)
  })

  it('calls all waiting functions in order, once', () => {
    wait('first')
    wait('second')
    owner.abort()
    owner.abort()
    expect(called).to.deep.equal(['first', 'second'])
    expect(listeners()).to.equal(0)
  })

  it('calls immediately if the signal has aborted, and never without a signal', () => {
    owner.abort()
    wait('late')
    onAbort(undefined, () => {
      called.push('never')
    })()
    expect(called).to.deep.equal(['late'])
  })

  it('does not call a function that another call has unregistered', () => {
    onAbort(owner.signal, () => {
      stop()
    })
    const stop = wait('taken back')
    wait('last')
    owner.abort()
    expect(called).to.deep.equal(['last'])
  })

  it('calls the same function once for each time that it waits', () => {
    const call = (): void => {
      called.push('twice')
    }
    const stop = onAbort(owner.signal, call)
    onAbort(owner.signal, call)
    stop()
    owner.abort()
    expect(called).to.deep.equal(['twice'])
  })

  it('combines signals into one that aborts with the first of them, for its reason, and leaves no listeners', () => {
    const other = new AbortController()
    const joined = new Cancellation(owner.signal, undefined, other.signal)
    const reason = new Error('enough')
    other.abort(reason)

    expect(joined.signal.reason).to.equal(reason)
    expect(listeners()).to.equal(0)
    expect(new Cancellation(owner.signal, other.signal).signal.reason).to.equal(reason)
    expect(listeners()).to.equal(0)
  })

  it('no longer follows the signals once it is released', () => {
    const joined = new Cancellation(owner.signal)
    joined.release()
    owner.abort()
    expect(joined.signal.aborted).to.equal(false)
  })

  it('lets a cancellation follow another one without a signal, and aborts a signal that is only created later', () => {
    const outer = new Cancellation(owner.signal)
    const inner = new Cancellation(outer)
    const early = inner.signal
    onAbort(inner, () => called.push(`early ${early.aborted}`))
    onAbort(inner, () => called.push('cancelled'))()
    owner.abort('enough')
    inner.abort(new Error('too late'))

    expect(called).to.deep.equal(['early true'])
    expect([inner.reason, early.reason, outer.signal.reason]).to.deep.equal(['enough', 'enough', 'enough'])
    expect(outer.signal).to.be.instanceOf(AbortSignal)
    expect(() => inner.throwIfAborted()).to.throw('enough')
  })

  it('lets a promise win that has settled before the signal aborts', async () => {
    const waiting = unlessAborted(Promise.resolve('first'), owner.signal)
    owner.abort()

    expect(await waiting).to.equal('first')
    expect(await unlessAborted(Promise.resolve('second'), owner.signal)).to.equal('second')
  })

  it('settles like the promise, or with the reason if the signal aborts first, and leaves no listeners', async () => {
    expect(await unlessAborted(Promise.resolve(1), owner.signal)).to.equal(1)
    const failure = new Error('failed')
    expect(await unlessAborted(Promise.reject(failure), owner.signal).catch((err: unknown) => err)).to.equal(failure)
    expect(listeners()).to.equal(0)

    const waiting = unlessAborted(new Promise(() => {}), owner.signal).catch((err: unknown) => err)
    expect(listeners()).to.equal(1)
    const reason = new Error('enough')
    owner.abort(reason)
    expect(await waiting).to.equal(reason)
  })
})
