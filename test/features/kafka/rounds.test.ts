import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { ROUND_BYTES_MIN, Rounds } from '../../../src/features/kafka/server/rounds.js'
import { ManualClock } from '../../manual-clock.js'

describe("the rounds of a connection's Produce requests", () => {
  let clock: ManualClock
  let isShortOfCpu: boolean
  let rounds: Rounds
  /** by name, in the order in which they began */
  let begun: Map<string, PromiseWithResolvers<string>>

  beforeEach(() => {
    clock = new ManualClock()
    isShortOfCpu = true
    rounds = new Rounds(clock, () => isShortOfCpu)
    begun = new Map()
  })

  async function send (name: string, bytes = ROUND_BYTES_MIN): Promise<string> {
    return await rounds.run(bytes, async () => await begun.set(name, Promise.withResolvers()).get(name)!.promise)
  }

  /** Ends some requests, and returns the names of all that have begun once nothing more happens without time. */
  async function after (ended = ''): Promise<string> {
    ended.split('').forEach(name => begun.get(name)!.resolve(name))
    await turn()
    await turn()

    return [...begun.keys()].join('')
  }

  it('delay nothing while the node has time, and no small request that is alone', () => {
    void send('a', ROUND_BYTES_MIN - 1)
    isShortOfCpu = false
    void send('b')

    expect([...begun.keys()]).to.deep.equal(['a', 'b'])
  })

  it('begin together once the last round has ended and the client has refilled its window', async () => {
    void Promise.all([send('a'), send('b')])
    expect(await after()).to.equal('ab')
    void Promise.all([send('c'), send('d', 1)])
    expect(await after('a')).to.equal('ab')
    expect(await after('b')).to.equal('ab')
    void send('e')
    expect(await after()).to.equal('ab')
    void send('f')

    expect(await after()).to.equal('abcdef')
  })

  it('keep the order when the shortage ends, and wait 2 ms at most for a client that has stopped', async () => {
    void Promise.all([send('a'), send('b'), send('c')])
    await after()
    await after('abc')
    void send('d')
    isShortOfCpu = false
    void send('e')
    await clock.advance(1)
    expect(await after()).to.equal('abc')
    await clock.advance(1)

    expect(await after()).to.equal('abcde')
  })

  it('are held back neither by a request that hangs nor by one that fails', async () => {
    void send('a')
    await after()
    const failing = send('b').catch((err: Error) => err.message)
    await clock.advance(250)
    expect(await after()).to.equal('a')
    await clock.advance(2)
    expect(await after()).to.equal('ab')
    const last = send('c')
    begun.get('b')!.reject(new Error('no master'))
    await after()
    await clock.advance(2)
    await after('c')

    expect([await failing, await last]).to.deep.equal(['no master', 'c'])
  })
})
