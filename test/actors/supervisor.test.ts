import { expect } from 'chai'
import { setImmediate as turn } from 'node:timers/promises'
import { Supervisor } from '../../src/actors/runtime/supervisor.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { Supervised } from '../../src/actors/runtime/supervisor.js'

class Child implements Supervised {
  readonly done: Promise<Error | undefined>
  #end!: (err?: Error) => void

  constructor () {
    this.done = new Promise(resolve => {
      this.#end = resolve
    })
  }

  fail (): void {
    this.#end(new Error('failed'))
  }

  async stop (): Promise<void> {
    this.#end()
  }
}

describe('a supervisor', () => {
  let clock: ManualClock
  let supervisor: Supervisor
  let made: Child[]

  beforeEach(() => {
    clock = new ManualClock()
    supervisor = new Supervisor({ clock, log: memoryLog(), backoffMinMs: 100, backoffMaxMs: 1_000 })
    made = []
  })

  afterEach(async () => {
    await supervisor.stop()
  })

  async function make (): Promise<Child> {
    made.push(new Child())
    return made.at(-1)!
  }

  it('restarts a failed child with growing pauses', async () => {
    await supervisor.supervise('child', make)
    for (const pauseMs of [100, 200, 400]) {
      const before = made.length
      made.at(-1)!.fail()
      await turn()
      await clock.advance(pauseMs - 1)
      expect(made).to.have.length(before)
      await clock.advance(1)
      expect(made).to.have.length(before + 1)
    }
  })

  it('does not restart a child that stopped on its own', async () => {
    await supervisor.supervise('child', make)
    await made[0]!.stop()
    await turn()
    await clock.advance(10_000)
    expect(made).to.have.length(1)
    expect(supervisor.names).to.deep.equal([])
  })

  it('retries a failed restart, and gives up when the factory returns nothing', async () => {
    let tries = 0
    await supervisor.supervise('child', async () => {
      tries++
      if (tries === 2) {
        throw new Error('not yet')
      }
      return tries < 4 ? await make() : undefined
    })
    made[0]!.fail()
    await turn()
    await clock.advance(300)
    expect(tries).to.equal(3)
    made[1]!.fail()
    await turn()
    await clock.advance(5_000)
    expect(tries).to.equal(4)
    expect(supervisor.names).to.deep.equal([])
  })

  it("reports a first start's failure to the caller", async () => {
    let failure: Error | undefined
    await supervisor.supervise('child', async () => {
      throw new Error('immediate failure')
    }).catch((err: Error) => {
      failure = err
    })
    expect(failure).to.have.property('message', 'immediate failure')
    expect(supervisor.names).to.deep.equal([])
  })

  it('stops everything, and restarts nothing afterwards', async () => {
    await supervisor.supervise('one', make)
    await supervisor.supervise('two', make)
    await supervisor.stop()
    await clock.advance(10_000)
    expect(made).to.have.length(2)
  })

  it('stops a child that is being restarted', async () => {
    const slow = Promise.withResolvers<Child>()
    await supervisor.supervise('child', async () => made.length === 0 ? await make() : await slow.promise)
    made[0]!.fail()
    await turn()
    await clock.advance(100)
    const stopping = supervisor.stop()
    slow.resolve(await make())
    await stopping
    expect(await made[1]!.done).to.equal(undefined)
  })
})
