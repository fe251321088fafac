import { expect } from 'chai'
import { Job } from '../../src/actors/runtime/job.js'
import { systemClock } from '../../src/base/clock.js'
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
