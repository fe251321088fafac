import { expect } from 'chai'
import { GIVE_WAY_MS_MAX, Job } from '../../src/actors/runtime/job.js'
import { systemClock } from '../../src/base/clock.js'
import { ManualClock } from '../manual-clock.js'
import { memoryLog } from './fixtures.js'
import type { Clock } from '../../src/base/clock.js'

/** A job whose runs the test starts and ends. */
class Work extends Job {
  runs = 0
  end = (): void => {}

  constructor (clock: Clock) {
    super('work', 1000, { clock, log: memoryLog() })
  }

  also (work: Promise<void>): void {
    this.beside(work)
  }

  protected async run (signal: AbortSignal): Promise<void> {
    this.runs++
    await new Promise<void>((resolve, reject) => {
      this.end = resolve
      signal.addEventListener('abort', () => {
        reject(new Error('it was ended'))
      })
    })
  }
}

describe('a job of a node', () => {
  let tick = (): void => {}
  let isTimed = false
  const clock: Clock = {
    ...systemClock,
    every (_ms, call) {
      tick = call
      isTimed = true
      return () => {
        isTimed = false
      }
    }
  }
  const turn = async (): Promise<void> => {
    await new Promise(resolve => {
      setImmediate(resolve)
    })
  }

  it('runs at the start, at intervals and when woken, but never twice concurrently', async () => {
    const work = new Work(clock)
    work.wake()
    expect(work.runs, 'before it is started').to.equal(0)
    work.start()
    tick()
    expect(work.runs).to.equal(1)

    work.wake()
    work.end()
    await turn()
    expect(work.runs, 'woken during a run').to.equal(2)
    work.end()
    await turn()
    expect(work.runs).to.equal(2)
    tick()
    expect(work.runs).to.equal(3)
    await work.stop()
  })

  it('waits while the node is overloaded if it can, but not for ever', async () => {
    const clock = new ManualClock()
    const pressure = { isOverloaded: true }
    const [patient, urgent] = [true, false].map(canWait =>
      new class extends Job {
        runs = 0

        protected override readonly canWait = (): boolean => canWait

        protected run (): void {
          this.runs++
        }
      }('work', 60_000, { clock, log: memoryLog(), pressure })
    )
    patient!.start()
    urgent!.start()
    await clock.advance(GIVE_WAY_MS_MAX - 1)
    expect([patient!.runs, urgent!.runs]).to.deep.equal([0, 1])
    await clock.advance(1)
    expect(patient!.runs).to.equal(1)

    patient!.wake()
    pressure.isOverloaded = false
    await clock.advance(250)
    expect(patient!.runs).to.equal(2)
  })

  it('ends after its run and its background work', async () => {
    const work = new Work(clock)
    const { promise, resolve } = Promise.withResolvers<void>()
    let isOver = false
    work.start()
    work.also(promise.then(() => {
      isOver = true
    }))
    const stopped = work.stop()
    resolve()
    await stopped

    expect([isOver, isTimed]).to.deep.equal([true, false])
    work.wake()
    expect(work.runs).to.equal(1)
  })
})
