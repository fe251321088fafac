import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { BusyError, ClosedError, DeadlineError, KeyConflictError } from '../../../src/base/errors.js'
import { fromText } from '../../../src/chain/index.js'
import { TableQueue } from '../../../src/features/tables/client/table-queue.js'
import { ManualClock } from '../../manual-clock.js'
import type { TableCall } from '../../../src/features/tables/client/table-queue.js'

describe("a table's queue", () => {
  let clock: ManualClock
  let queue: TableQueue
  /** the requests that were sent and not answered yet */
  let sent: Map<string, PromiseWithResolvers<void>>

  beforeEach(() => {
    clock = new ManualClock()
    queue = new TableQueue(2, clock)
    sent = new Map()
  })

  /** @param name - the kind, the key or `*`, and anything that makes it unique. Resolves with its error */
  async function call (name: string, changes: Partial<TableCall> = {}): Promise<unknown> {
    const [kind, key] = name.split(' ') as [TableCall['kind'], string]
    const given = { partition: 0, kind, key: key === '*' ? undefined : fromText(key), bytes: 0, signal: undefined }

    return await queue.run({ ...given, ...changes }, async ({ send }) => {
      await send(kind === 'read' ? kind : 'write', async () => {
        await sent.set(name, Promise.withResolvers()).get(name)!.promise
      })
    }).catch((err: unknown) => err)
  }

  /** Answers a request, and returns those that are in flight afterwards. */
  async function answer (name?: string, err?: Error): Promise<string[]> {
    await turn()
    if (name != null) {
      const { resolve, reject } = sent.get(name)!
      sent.delete(name)
      void (err == null ? resolve() : reject(err))
      await turn()
    }

    return [...sent.keys()].sort()
  }

  it('holds a call back only for earlier ones that concern it', async () => {
    for (const name of ['read a', 'write a', 'write b', 'read b', 'read c', 'alone d', 'read *', 'write e']) {
      void call(name)
    }
    void call('write f', { partition: 1 })

    expect(await answer('write f')).to.deep.equal(['read a', 'read c'])
    expect(await answer('read a')).to.deep.equal(['read c', 'write a', 'write b'])
    expect(await answer('write b')).to.deep.equal(['read b', 'read c', 'write a'])
    expect(await answer('write a')).to.deep.equal(['alone d', 'read b', 'read c'])
    expect(await answer('alone d', new KeyConflictError(undefined, 0))).to.deep.equal([
      'read *',
      'read b',
      'read c'
    ])
    expect(await answer('read *')).to.deep.equal(['read b', 'read c', 'write e'])
  })

  it('waits for the outcome of an aborted write, and never sends one that was aborted before', async () => {
    const stop = new AbortController()
    const aborted = [call('alone a 1', { signal: stop.signal }), call('write a 2', { signal: stop.signal })]
    void call('read a')
    await answer()
    stop.abort()

    expect(await Promise.all(aborted)).to.deep.equal([stop.signal.reason, stop.signal.reason])
    expect(await answer()).to.deep.equal(['alone a 1'])
    expect(await answer('alone a 1')).to.deep.equal(['read a'])
  })

  it('refuses a call while it is full', async () => {
    void call('write a', { bytes: 127 * 2 ** 20 })
    expect(await call('write b', { bytes: 2 ** 20 })).to.be.instanceOf(BusyError)
    await answer('write a')
    void call('write b', { bytes: 2 ** 20 })

    expect(await answer()).to.deep.equal(['write b'])
  })

  it('fails the calls that wait for an unavailable partition, and tries later ones', async () => {
    const err = new DeadlineError('no answer')
    const reads = Array.from({ length: 33 }, async (_, index) => await call(`read ${index}`))
    void call('alone a')
    const waiting = call('write b')
    expect(await answer()).to.have.length(33)
    await answer('read 0', err)
    await answer('alone a', err)

    expect(await reads[32]).to.equal(err)
    expect(await waiting).to.be.instanceOf(DeadlineError).with.property('cause', err)
    void call('read later')
    void call('write c')
    expect(await answer()).to.include.members(['read later', 'write c']).and.have.length(33)
  })

  it("keeps a call's place while the user's code runs, unless that may be waiting for a later call", async () => {
    const nesting = Promise.withResolvers<void>()
    const updating = queue.run(
      { partition: 0, kind: 'alone', key: fromText('a'), bytes: 0, signal: undefined },
      async ({ waitFor }) => await waitFor(async () => await nesting.promise.then(async () => await call('read a')))
    )
    void call('write b')
    await answer()
    await clock.advance(5_000)
    nesting.resolve()
    expect(await answer()).to.deep.equal([])

    await clock.advance(1_000)
    expect(await answer('read a')).to.deep.equal(['write b'])
    await updating
  })

  it('gives up the writes that still wait when the time for closing is over', async () => {
    const limit = new AbortController()
    void call('alone a')
    const waiting = call('write b')
    const draining = queue.drain(limit.signal)
    await answer()
    limit.abort()
    await draining

    expect(await answer('alone a', new ClosedError('given up'))).to.deep.equal([])
    expect(await waiting).to.be.instanceOf(ClosedError)
  })
})
