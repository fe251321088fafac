import { expect } from 'chai'
import { DeadlineError, OverloadedError, QuorumLostError } from '../../src/base/errors.js'
import { NodeHealth } from '../../src/client/routing/node-health.js'
import { ManualClock } from '../manual-clock.js'
import { someId } from '../protocols/world.js'

describe("a client's view of busy nodes", () => {
  let clock: ManualClock
  let health: NodeHealth
  let errors: string[]

  beforeEach(() => {
    clock = new ManualClock()
    health = new NodeHealth(clock)
    errors = []
  })

  function ask (peerId: string, count: number): void {
    for (let index = 0; index < count; index++) {
      health.ask({ peerId, addresses: [] }, 3_000, undefined, async () => await new Promise(() => {}), 10_000)
        .catch((err: Error) => errors.push(err.message))
    }
  }

  it('waits beyond the timeout only for a node that works through many requests, and only up to a limit', async () => {
    ask('busy', 9)
    ask('silent', 9)
    ask('stuck', 1)
    for (let ms = 0; ms < 10_000; ms += 500) {
      health.answered('busy')
      health.answered('stuck')
      await clock.advance(500)
    }

    expect([...new Set(errors)]).to.deep.equal([
      'silent did not respond within 3000 ms',
      'stuck did not respond within 3000 ms',
      'busy did not respond within 10000 ms'
    ])
  })

  it('blames late answers on overload instead of a lost quorum, while the nodes report it', async () => {
    const shards = ['a', 'b', 'c'].map(peerId => ({ peerId, incarnation: '', zone: '' }))
    const afterTimeouts = (): Error => {
      const failures = shards.map(({ peerId }) => [peerId, new DeadlineError(`${peerId} is late`)] as const)
      failures.forEach(([peerId, err]) => health.failed(peerId, err))
      return health.streamUnavailable(someId(1), failures, shards)
    }
    shards.forEach(({ peerId }) => health.failed(peerId, new OverloadedError()))
    expect(afterTimeouts().message).to.contain('is unavailable: a is late (the cluster is overloaded)')
    await clock.advance(5_000)

    expect(afterTimeouts()).to.be.instanceOf(QuorumLostError)
  })
})
