import { pause } from './deadline.js'
import type { Clock } from './clock.js'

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

  constructor ({ firstMs = 20, maxMs = 200 }: BackoffOptions = {}) {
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
