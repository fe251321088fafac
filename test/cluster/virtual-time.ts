/**
 * The time of virtual clusters. It passes whenever the process has nothing else to do, so a test simply awaits. While
 * it runs, `systemClock` shows it too, and draws its random numbers from the seed.
 */
import { setImmediate as turn } from 'node:timers/promises'
import { systemClock } from '../../src/base/clock.js'
import { timeoutError } from '../node-logs.js'
import { TEST_SEED } from '../seeds.js'
import { SimProcess } from '../simulation/node/sim-process.js'
import { ThreadWork } from '../simulation/node/thread-work.js'
import { Timeline } from '../simulation/timeline.js'
import { OpenCalls } from './open-calls.js'
import type { Clock } from '../../src/base/clock.js'

/** the longest that a test may wait for anything, in virtual ms */
export const WAIT_MS_MAX = 120_000
/** Mocha and Node.js get a turn of the event loop after this many events, or this much virtual time. */
const TURN = { events: 64, ms: 20 }
const REAL_CLOCK = { ...systemClock }

/** the time that the running test has used last, even if the test has stopped its cluster */
let used: VirtualTime | undefined

export class VirtualTime {
  /** defined while a virtual cluster runs: clusters that run together share their time */
  static current: VirtualTime | undefined
  readonly seed: number
  readonly timeline = new Timeline()
  readonly clock: SimProcess
  readonly calls = new OpenCalls()
  /** is called with a hang or another failure that no call can throw. By default, the running test fails */
  onFailure = (err: Error): void => {
    process.nextTick(() => {
      throw err
    })
  }
  readonly #threads = new ThreadWork()
  readonly #running: Promise<void>
  #users = 0
  /** the number of waits that have a limit of their own */
  #waits = 0
  #deadlineMs = 0

  private constructor (seed: number, beginMs: number) {
    this.seed = seed
    this.timeline.nowMs = beginMs
    this.clock = new SimProcess('test', this.timeline, { seed: seed ^ beginMs ^ 0x5bd1e995 }, { offsetMicros: 0 })
    for (const name of Object.keys(REAL_CLOCK) as Array<keyof Clock>) {
      Object.assign(systemClock, { [name]: this.clock[name].bind(this.clock) })
    }
    this.renew()
    this.#running = this.#run()
  }

  /** Returns the time that runs, or starts it at `beginMs`. Each caller must `release` it. */
  static use (seed = TEST_SEED, beginMs = 0): VirtualTime {
    VirtualTime.current ??= new VirtualTime(seed, beginMs)
    VirtualTime.current.#users++
    used = VirtualTime.current

    return VirtualTime.current
  }

  async release (): Promise<void> {
    this.#users--
    if (this.#users === 0) {
      VirtualTime.current = undefined
      Object.assign(systemClock, REAL_CLOCK)
      await this.#running
      this.#threads.end()
    }
  }

  /** the hint that every failure gets */
  get replay (): string {
    return `To replay this, run the test's file with CATENARY_TEST_SEED=${this.seed}`
  }

  /** Gives the test two more minutes. */
  renew (): void {
    this.#deadlineMs = this.timeline.nowMs + WAIT_MS_MAX
  }

  /** Returns the result of a promise. @throws if the promise isn't settled in time, naming what was waited for */
  async within<T> (what: string, promise: Promise<T>, limitMs = WAIT_MS_MAX): Promise<T> {
    let cancel = (): void => {}
    const late = new Promise<never>((_resolve, reject) => {
      cancel = this.clock.after(limitMs, () => {
        reject(this.#hang(what, limitMs))
      })
    })
    this.#waits++
    try {
      return await Promise.race([promise, late])
    } finally {
      cancel()
      this.#waits--
      this.renew()
    }
  }

  #hang (what: string, limitMs: number): Error {
    const calls = this.calls.describe().map(call => `  still waiting for ${call}`)

    return timeoutError([`not within ${limitMs} ms of virtual time: ${what}`, ...calls, this.replay].join('\n'))
  }

  async #run (): Promise<void> {
    await turn()
    while (this.#users > 0) {
      const endMs = this.timeline.nowMs + TURN.ms
      for (let events = 0; events < TURN.events && this.timeline.nowMs < endMs; events++) {
        // all promises that can be settled are settled before this tick
        await new Promise(resolve => {
          process.nextTick(resolve)
        })
        if (this.#threads.isBusy) {
          await this.#threads.finished()
        }
        if (this.#users > 0) {
          this.#step(endMs)
        }
      }
      await turn()
    }
  }

  #step (endMs: number): void {
    try {
      this.timeline.next(endMs)
    } catch (err) {
      this.onFailure(err as Error)
    }
    if (this.#waits === 0 && this.timeline.nowMs > this.#deadlineMs) {
      this.renew()
      this.onFailure(this.#hang('the next step of the test', WAIT_MS_MAX))
    }
  }
}

export const mochaHooks = {
  beforeEach () {
    used = VirtualTime.current
    used?.renew()
  },

  afterEach (this: Mocha.Context) {
    if (used != null && this.currentTest?.isFailed() === true) {
      console.error(`\n"${this.currentTest.fullTitle()}" has failed on virtual time. ${used.replay}`)
    }
    used?.renew()
  }
}
