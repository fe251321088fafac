import { lruCache } from './lru-cache.js'
import type { LRUCache } from './lru-cache.js'
import type { Clock } from './clock.js'

export interface RateLimiterOptions {
  readonly clock: Pick<Clock, 'nowMs'>
  /** units refilled per second */
  readonly perSecond: number
  /** burst: most units that can be used without waiting */
  readonly most: number
  /** most keys remembered; the least recently used is evicted first @default 4096 */
  readonly keysMax?: number
}

/**
 * A token bucket per key: a burst size and a refill rate per second. Only time refills a bucket; reconnecting doesn't.
 * No library does this for us, because the time must come from a `Clock`, so that runs can be simulated.
 */
export class RateLimiter {
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #perMs: number
  readonly #most: number
  readonly #used: LRUCache<string, { readonly used: number, readonly atMs: number }>

  constructor ({ clock, perSecond, most, keysMax = 4096 }: RateLimiterOptions) {
    this.#clock = clock
    this.#perMs = perSecond / 1000
    this.#most = most
    this.#used = lruCache(keysMax)
  }

  /** Takes `amount` from the key's bucket. Returns what is left, which is negative if it was too much. */
  use (key: string, amount = 1): number {
    const used = this.#usedBy(key) + amount
    if (!this.#used.has(key)) {
      this.#forgetRefilled()
    }
    this.#used.set(key, { used, atMs: this.#clock.nowMs() })

    return this.#most - used
  }

  /** Returns how long it takes until the key's bucket has `amount`, or is full, in ms. */
  backInMs (key: string, amount = 0): number {
    const missing = this.#usedBy(key) + Math.min(amount, this.#most) - this.#most

    return Math.max(0, Math.ceil(missing / this.#perMs))
  }

  /** Forgets the least recently used buckets that are full again, and so equal to new ones. */
  #forgetRefilled (): void {
    while (this.#used.size > 0 && this.#usedBy(this.#used.rkeys().next().value!) === 0) {
      this.#used.pop()
    }
  }

  #usedBy (key: string): number {
    const entry = this.#used.peek(key)

    return entry == null ? 0 : Math.max(0, entry.used - (this.#clock.nowMs() - entry.atMs) * this.#perMs)
  }
}
