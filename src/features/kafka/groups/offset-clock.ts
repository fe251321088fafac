/**
 * Decides when idle offsets expire. A group without its offsets skips or repeats records, so a step of the wall clock
 * must not make them expire, and neither must the time during which the cluster was down.
 */
import type { Clock } from '../../../base/clock.js'

const DAY_MS = 24 * 3_600_000
/** how long an offset is kept after its commit, and after the group's last member has left, in ms */
const OFFSETS_KEPT_MS = 7 * DAY_MS
/** the time after this node's start during which no offset expires, in ms. It gives consumers time to return */
const GRACE_MS = DAY_MS

export class OffsetClock {
  readonly #clock: Clock
  readonly #startedMs: number
  readonly #startedWallMs: number

  constructor (clock: Clock) {
    this.#clock = clock
    this.#startedMs = clock.nowMs()
    this.#startedWallMs = this.#wallMs()
  }

  /** Returns the time to store with a commit, in ms since 1970. */
  stampMs (): number {
    return Math.max(this.#wallMs(), this.#steadyMs())
  }

  /**
   * Returns a time, in ms since 1970. Offsets that were committed before that time are old enough to expire. An offset
   * only expires if both the wall clock and the monotonic clock say so.
   */
  expiredBeforeMs (): number {
    if (this.#clock.nowMs() - this.#startedMs < GRACE_MS) {
      return -Infinity
    }

    return Math.min(this.#wallMs(), this.#steadyMs()) - OFFSETS_KEPT_MS
  }

  #wallMs (): number {
    return Math.floor(this.#clock.nowMicros() / 1000)
  }

  /** Returns what the wall clock would show if it had never been set since this node has started. */
  #steadyMs (): number {
    return Math.floor(this.#startedWallMs + this.#clock.nowMs() - this.#startedMs)
  }
}
