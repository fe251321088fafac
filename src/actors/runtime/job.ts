/**
 * Background jobs that a node repeats: verifying sealed segments, copying missing ones, checking for lost shards. A
 * common base class controls their pace, wake-ups and end.
 */
import { setMaxListeners } from 'node:events'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { Pressure } from '../../base/pressure.js'

/** longest wait of a step on an overloaded node, in ms, so that no job starves */
export const GIVE_WAY_MS_MAX = 5_000
const GIVE_WAY_LOOK_MS = 250

export interface JobOptions {
  /** @default the node is never overloaded */
  readonly pressure?: Pick<Pressure, 'isOverloaded'>
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Runs one task at a time: at the start, at intervals, and whenever it is woken. A failed run is logged, and the next
 * one follows.
 */
export abstract class Job {
  protected readonly signal: AbortSignal
  /** for logs */
  readonly name: string
  readonly #everyMs: number
  readonly #clock: Clock
  readonly #log: Logger
  readonly #pressure: JobOptions['pressure']
  readonly #stop = new AbortController()
  readonly #beside = new Set<Promise<void>>()
  #running: Promise<void> | undefined
  #isWoken = false
  #stopTimer: (() => void) | undefined

  /** @param everyMs - interval between the starts of two runs; skips a run while another one is active */
  constructor (name: string, everyMs: number, { clock, log, pressure }: JobOptions) {
    this.name = name
    this.#everyMs = everyMs
    this.#clock = clock
    this.#log = log
    this.#pressure = pressure
    this.signal = this.#stop.signal
    setMaxListeners(Infinity, this.signal) // each task alongside a run adds a listener
  }

  start (): void {
    this.#stopTimer = this.#clock.every(this.#everyMs, () => {
      this.#run()
    })
    this.wake()
  }

  /** Stops the job; resolves once all its work has ended. Idempotent. */
  async stop (): Promise<void> {
    this.#stop.abort()
    this.#stopTimer?.()
    await this.#running
    await Promise.all(this.#beside)
  }

  /** Requests a run now, or after the current one. */
  wake (): void {
    this.#isWoken = true
    this.#run()
  }

  /** Does the job's pending work. Ends early when the signal aborts. */
  protected abstract run (signal: AbortSignal): void | Promise<void>

  /** Returns true if the work may wait while the node is overloaded. Work that keeps data safe may not. */
  protected readonly canWait = (): boolean => false

  /** true if the next step should call `giveWay` first */
  protected get mustWait (): boolean {
    return this.#pressure?.isOverloaded === true && this.canWait() && !this.signal.aborted
  }

  /** Waits while the node is overloaded, for a limited time. It precedes each run; long runs call it between steps. */
  protected async giveWay (): Promise<void> {
    for (const endMs = this.#clock.nowMs() + GIVE_WAY_MS_MAX; this.mustWait && this.#clock.nowMs() < endMs;) {
      await this.#clock.delay(GIVE_WAY_LOOK_MS, this.signal)
    }
  }

  /** Adds work that continues alongside the runs; `stop` waits for it. */
  protected beside (work: Promise<void>): void {
    const tracked = work
      .catch((err: unknown) => {
        this.#log.error('%s: %e', this.name, err)
      })
      .finally(() => {
        this.#beside.delete(tracked)
      })
    this.#beside.add(tracked)
  }

  #run (): void {
    if (this.#running != null || this.#stopTimer == null || this.signal.aborted) {
      return
    }

    this.#isWoken = false
    try {
      const running = this.mustWait
        ? this.giveWay().then(async () => await this.#runUnlessStopped())
        : this.run(this.signal)
      if (running != null) {
        this.#running = running
          .catch((err: unknown) => {
            this.#log.error('%s: %e', this.name, err)
          })
          .finally(() => {
            this.#running = undefined
            if (this.#isWoken) {
              this.#run()
            }
          })
      }
    } catch (err) {
      this.#log.error('%s: %e', this.name, err)
    }
  }

  async #runUnlessStopped (): Promise<void> {
    if (!this.signal.aborted) {
      await this.run(this.signal)
    }
  }
}
