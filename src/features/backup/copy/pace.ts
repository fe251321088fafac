import { systemClock } from '../../../base/clock.js'
import { pause } from '../../../base/deadline.js'
import { RateLimiter } from '../../../base/rate-limiter.js'

/** Limits a transfer to a number of bytes per second. An idle period doesn't allow a faster burst afterwards. */
export class Pace {
  readonly #limiter: RateLimiter | undefined

  /** @param perSecond - the rate in bytes per second; there is no limit if it is undefined */
  constructor (perSecond: number | undefined) {
    this.#limiter = perSecond == null ? undefined : new RateLimiter({ clock: systemClock, perSecond, most: 0 })
  }

  /** Counts transferred bytes, and waits for as long as is needed to stay within the limit of bytes per second. */
  async passed (bytes: number, signal: AbortSignal): Promise<void> {
    this.#limiter?.use('', bytes)
    const waitMs = this.#limiter?.backInMs('') ?? 0
    if (waitMs > 1) {
      await pause(systemClock, waitMs, signal)
    }
  }
}
