import { pause } from './deadline.js'
import type { Clock } from './clock.js'

const MAX_MS = 200

export interface BackoffOptions {
  /** ms before the first retry @default 20 */
  readonly firstMs?: number | undefined
  /** most ms between retries @default 200 */
  readonly maxMs?: number | undefined
}

/**
 * Exponential backoff: each pause is twice the one before, up to a maximum. Libraries for retries use the real timers,
 * whereas this uses a `Clock`, so that runs can be simulated.
 */
export class Backoff {
  readonly #firstMs: number
  readonly #maxMs: number
  #nextMs: number

  constructor ({ firstMs = 20, maxMs = MAX_MS }: BackoffOptions = {}) {
    this.#firstMs = firstMs
    this.#maxMs = maxMs
    this.#nextMs = firstMs
  }

  /** Returns the next pause in ms, for callers that wait themselves. `maxMs` caps this pause only. */
  next (maxMs = this.#maxMs): number {
    const ms = Math.min(this.#maxMs, maxMs, this.#nextMs)
    this.#nextMs = ms * 2

    return ms
  }

  /**
   * Waits for the next pause. Half of it is random, so that clients don't retry in step.
   *
   * @param leastMs - the shortest pause, such as one that the peer asked for
   * @throws the signal's reason if it aborts meanwhile
   */
  async wait (clock: Clock, signal: AbortSignal, leastMs = 0): Promise<void> {
    const ms = this.next()
    await pause(clock, Math.max(leastMs, ms / 2) + clock.random() * ms / 2, signal)
  }

  /** Starts again with the first pause, after a success. */
  reset (): void {
    this.#nextMs = this.#firstMs
  }
}

/** A backoff for each of many keys, for callers that ask whether a key's pause is over instead of waiting. */
export class Backoffs<K> {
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

  /** Begins the key's next pause. @param maxMs - limits this pause */
  fail (key: K, maxMs?: number): void {
    const backoff = this.#failed.get(key)?.backoff ?? new Backoff(this.#options)
    this.#failed.set(key, { backoff, untilMs: this.#clock.nowMs() + backoff.next(maxMs) })
  }

  reset (key: K): void {
    this.#failed.delete(key)
  }

  /** Resets the keys that have been due for longer than the longest pause: they probably no longer exist. */
  forgetOld (): void {
    const beforeMs = this.#clock.nowMs() - (this.#options.maxMs ?? MAX_MS)
    for (const [key, { untilMs }] of this.#failed) {
      if (untilMs < beforeMs) {
        this.#failed.delete(key)
      }
    }
  }
}
