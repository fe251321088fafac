import { Cancellation } from '../base/abort.js'
import { TimeLimit } from '../base/deadline.js'
import { ClosedError } from '../base/errors.js'
import { abortSignal, milliseconds, Options } from '../base/options.js'
import type { Clock } from '../base/clock.js'
import type { OptionTable } from '../base/options.js'

export interface CloseOptions {
  /**
   * how long to wait for pending writes, in ms. Records that aren't acknowledged by then are given up; they may have
   * been written
   *
   * @default 5000 for a client; the writers' `deadlineMs` for writers and streams
   */
  readonly timeoutMs?: number | undefined
  /** ends the wait early, as if the timeout had passed */
  readonly signal?: AbortSignal | undefined
}

const CLOSE_OPTIONS = new Options(
  'close',
  {
    timeoutMs: milliseconds(0),
    signal: abortSignal
  } satisfies OptionTable<CloseOptions>
)

/**
 * Returns a signal that aborts at the timeout of a `close` call.
 *
 * @throws {InvalidArgumentError} naming the invalid option
 */
export function closeLimit (clock: Clock, options: CloseOptions | undefined, defaultMs?: number): Cancellation {
  const { timeoutMs = defaultMs, signal } = CLOSE_OPTIONS.of(options)
  if (timeoutMs == null) {
    return new Cancellation(signal)
  }

  return new TimeLimit(
    clock,
    timeoutMs,
    signal,
    () => new ClosedError(`closed, and the timeout of ${timeoutMs} ms has expired`)
  )
}
