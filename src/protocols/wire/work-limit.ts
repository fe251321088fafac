/**
 * Limits the requests that a node has in progress. Most of a request's work comes after it has begun, in the node's
 * actors and on other nodes, where it is done in the order of arrival. So each request in progress delays the next one.
 *
 * The limit starts low, because a flood would otherwise be in progress before the node notices it. It doubles with each
 * round of requests that finish quickly, as in TCP's slow start, and it grows steadily while requests wait although the
 * node's timers are punctual. A node whose timers are late only allows as many requests as it finishes in `TARGET_MS`.
 * Requests are counted by their cost, which is 1 for a small request.
 */
import type { Clock } from '../../base/clock.js'
import type { Pressure } from '../../base/pressure.js'

/** A late node keeps only as many requests in progress as it can finish in this time, in ms. */
export const TARGET_MS = 100
/** The limit never falls below this value. Too few requests would otherwise share each disk sync and each message. */
const LIMIT_MIN = 16
/** A request that finishes within this time shows that the node can take more requests. It is in ms. */
const QUICK_MS = TARGET_MS / 2
/** the factor by which `grow` raises the limit */
const GROWTH = 1.1
/**
 * A request counts against the limit for one to two periods of this length, in ms. After that it no longer counts,
 * because such a slow request waits for something other than CPU time.
 */
const PERIOD_MS = 5_000
/** the time over which the rate of finished requests is averaged, in ms */
const RATE_MS = 1_000

export class WorkLimit {
  readonly #clock: Clock
  readonly #pressure: Pick<Pressure, 'isOverloaded'>
  #limit = LIMIT_MIN
  /** the cost of the requests in progress that began in the current period */
  #current = { cost: 0 }
  /** the cost of the requests in progress that began in the previous period */
  #previous = { cost: 0 }
  #periodEndMs = 0
  /** the total cost of finished requests, which decays exponentially with the time constant `RATE_MS` */
  #finished = 0
  #agedMs = 0

  constructor (clock: Clock, pressure: Pick<Pressure, 'isOverloaded'>) {
    this.#clock = clock
    this.#pressure = pressure
  }

  /** Returns true if the requests in progress cost less than `factor` times the limit. */
  hasRoom (factor: number): boolean {
    return this.#current.cost + this.#previous.cost < factor * this.#limit
  }

  /** Counts a request as in progress, until the returned function is called. */
  begin (cost: number): () => void {
    const period = this.#current
    const beganMs = this.#clock.nowMs()
    period.cost += cost
    const isLimitUsed = !this.hasRoom(1 / 2) // A limit that isn't used doesn't grow.

    return () => {
      period.cost -= cost
      this.#finished += cost
      if (isLimitUsed && this.#clock.nowMs() - beganMs < QUICK_MS && !this.#pressure.isOverloaded) {
        this.#limit += cost
      }
    }
  }

  /** Lets the time since the last call pass. Call it several times a second. */
  age (): void {
    const nowMs = this.#clock.nowMs()
    this.#finished *= Math.exp((this.#agedMs - nowMs) / RATE_MS)
    this.#agedMs = nowMs
    if (nowMs >= this.#periodEndMs) {
      this.#previous = this.#current
      this.#current = { cost: 0 }
      this.#periodEndMs = nowMs + PERIOD_MS
    }
  }

  /** Sets the limit to what the node has recently finished in `TARGET_MS`. */
  restrict (): void {
    this.#limit = Math.max(LIMIT_MIN, this.#finished * TARGET_MS / RATE_MS)
  }

  grow (): void {
    this.#limit *= GROWTH
  }
}
