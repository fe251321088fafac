import { systemClock } from '../../base/clock.js'
import { pause } from '../../base/deadline.js'
import { RateLimiter } from '../../base/rate-limiter.js'

/** Slows down a transfer to a rate. Time that wasn't used doesn't add up to a burst. */
export class Pace {
  readonly #limiter: RateLimiter | undefined

  /** @param perSecond - the rate in bytes per second; there is no limit if it is undefined */
  constructor (perSecond: number | undefined) {
    this.#limiter = perSecond == null ? undefined : new RateLimiter({ clock: systemClock, perSecond, most: 0 })
  }

  /** Waits until these bytes fit into the rate. */
  async passed (bytes: number, signal: AbortSignal): Promise<void> {
    this.#limiter?.use('', bytes)
    const waitMs = this.#limiter?.backInMs('') ?? 0
    if (waitMs > 1) {
      await pause(systemClock, waitMs, signal)
    }
  }
}
