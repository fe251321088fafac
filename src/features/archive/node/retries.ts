import { Backoff } from '../../../base/backoff.js'
import type { BackoffOptions } from '../../../base/backoff.js'
import type { Clock } from '../../../base/clock.js'

/** Growing pauses after failures, separately for each key. */
export class Retries<K> {
  readonly #clock: Clock
  readonly #options: BackoffOptions
  readonly #failed = new Map<K, { readonly backoff: Backoff, readonly untilMs: number }>()

  constructor (clock: Clock, options: BackoffOptions) {
    this.#clock = clock
    this.#options = options
  }

  isDue (key: K): boolean {
    return this.#clock.nowMs() >= (this.#failed.get(key)?.untilMs ?? -Infinity)
  }

  /** @param maxMs - limits this pause */
  fail (key: K, maxMs?: number): void {
    const backoff = this.#failed.get(key)?.backoff ?? new Backoff(this.#options)
    this.#failed.set(key, { backoff, untilMs: this.#clock.nowMs() + backoff.next(maxMs) })
  }

  reset (key: K): void {
    this.#failed.delete(key)
  }
}
