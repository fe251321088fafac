import { Backoff } from './backoff.js'
import type { BackoffOptions } from './backoff.js'
import type { Clock } from './clock.js'

export interface RetryOptions extends BackoffOptions {
  readonly clock: Clock
  /** when it aborts, it ends the current pause between attempts, and prevents further attempts */
  readonly signal?: AbortSignal | undefined
  /** a failure is final once this many ms have passed since the first attempt began @default Infinity */
  readonly forMs?: number
  /** the maximum number of attempts, including the first @default Infinity */
  readonly attempts?: number
  /** returns true for an error that another attempt can't fix */
  readonly isFinal?: (err: unknown) => boolean
  /** is called with each error after which there will be another attempt */
  readonly onFailure?: (err: unknown) => void
}

/**
 * Repeats an attempt until it succeeds, with the pauses of `Backoff.wait`. The first attempt is always made.
 *
 * @param attempt - receives the number of the attempt, starting at 1
 * @throws the last attempt's error if `isFinal` accepts it, or if no attempts or no time are left; otherwise the reason
 * of the aborted signal
 */
export async function retry<T> (attempt: (number: number) => Promise<T>, options: RetryOptions): Promise<T> {
  const { clock, signal = new AbortController().signal, forMs = Infinity, attempts, isFinal, onFailure } = options
  const backoff = new Backoff(options)
  const untilMs = clock.nowMs() + forMs
  for (let number = 1;; number++) {
    try {
      return await attempt(number)
    } catch (err) {
      if (isFinal?.(err) === true || number === attempts || clock.nowMs() >= untilMs) {
        throw err
      }
      signal.throwIfAborted()
      onFailure?.(err)
    }
    await backoff.wait(clock, signal)
  }
}
