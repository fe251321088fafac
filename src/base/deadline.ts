/**
 * Runs work with a time limit. The caller's signal may end it earlier. Unlike `AbortSignal.timeout` and the libraries
 * for this, it measures the time with a `Clock`, so that runs can be simulated.
 */
import { Cancellation, unlessAborted } from './abort.js'
import type { Clock } from './clock.js'

/**
 * A signal that aborts with another one, or after a time, by default with a `TimeoutError`. `release` stops its timer
 * and listeners.
 */
export class TimeLimit extends Cancellation {
  readonly #disarm: () => void

  constructor (
    clock: Pick<Clock, 'after'>,
    ms: number,
    of: AbortSignal | undefined,
    makeError: () => Error = () => new DOMException(`${ms} ms are over`, 'TimeoutError')
  ) {
    super(of)
    this.#disarm = this.aborted ? () => {} : clock.after(ms, () => {
      this.abort(makeError())
    })
  }

  override release (): void {
    this.#disarm()
    super.release()
  }
}

/**
 * Runs `work` with a signal that aborts with another one, or after the time with a `TimeoutError`. Settles when the
 * work has ended: nothing continues in the background.
 */
export async function withTimeout<T> (
  clock: Pick<Clock, 'after'>,
  ms: number,
  of: AbortSignal | undefined,
  work: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  const limit = new TimeLimit(clock, ms, of)
  try {
    return await work(limit.signal)
  } finally {
    limit.release()
  }
}

export interface DeadlineOptions {
  readonly signal?: AbortSignal
  /** makes the error for a timeout */
  readonly late: () => Error
}

/**
 * Like `withTimeout`, but settles when the time is over or the signal aborts, even if the work continues.
 *
 * @throws the error that `late` makes, or the signal's reason
 */
export async function withDeadline<T> (
  clock: Pick<Clock, 'after'>,
  ms: number,
  { signal, late }: DeadlineOptions,
  work: (signal: AbortSignal) => Promise<T>
): Promise<T> {
  signal?.throwIfAborted()
  const limit = new TimeLimit(clock, ms, signal, late)
  try {
    return await unlessAborted(work(limit.signal), limit)
  } finally {
    limit.release()
  }
}

/** Resolves after the time. @throws the signal's reason if it aborts before */
export async function pause (clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  const over = Promise.withResolvers<void>()
  const disarm = clock.after(ms, over.resolve)
  try {
    await unlessAborted(over.promise, signal)
  } finally {
    disarm()
  }
}
