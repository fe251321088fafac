import type { Clock } from '../../base/clock.js'

/** maximum delay of a timer in a healthy process, in ms */
const LATE_MS = 50

/**
 * A clock in ms that excludes time during which this process was stalled, because the machine was busy or suspended it.
 * After a stall, the messages of other nodes still have to be read, so their silence doesn't count. This way a node on
 * a busy machine waits longer before it starts an election, and masterships don't move because all nodes are slow.
 */
export class StallAwareClock {
  readonly #clock: Clock
  #ms: number
  #beforeMs: number
  #mostMs = LATE_MS

  constructor (clock: Clock) {
    this.#clock = clock
    this.#ms = clock.nowMs()
    this.#beforeMs = this.#ms
  }

  /** the time of the last call of `goOn` */
  get tickMs (): number {
    return this.#ms
  }

  now (): number {
    return this.#ms + Math.min(this.#clock.nowMs() - this.#beforeMs, this.#mostMs)
  }

  /** Records that the process is healthy, and that the next call is planned in this many ms. */
  goOn (pauseMs: number): void {
    this.#ms = this.now()
    this.#beforeMs = this.#clock.nowMs()
    this.#mostMs = pauseMs + LATE_MS
  }
}
