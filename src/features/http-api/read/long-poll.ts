import { Cancellation } from '../../../base/abort.js'
import { ClosedError } from '../../../base/errors.js'
import type { Clock } from '../../../base/clock.js'

/** how long a long poll waits for a record, in ms */
export const LONG_POLL_MS = 15_000
const WAITED = new ClosedError('The long poll has waited long enough')

/**
 * Runs the wait of a long poll. A stopping node ends it as if the time were over, so that the client simply polls
 * again.
 *
 * @param wait - returns true once it has what it waits for, and false when its signal aborts
 * @returns what `wait` returns
 * @throws the reason of the read's signal, if anything else has ended the read
 */
export async function longPoll (
  clock: Clock,
  signal: AbortSignal,
  wait: (waiting: AbortSignal) => Promise<boolean>
): Promise<boolean> {
  const waiting = new Cancellation(signal)
  const disarm = clock.after(LONG_POLL_MS, () => waiting.abort(WAITED))
  try {
    if (await wait(waiting.signal)) {
      return true
    }
  } finally {
    disarm()
    waiting.release()
  }
  if (!(signal.reason instanceof ClosedError)) {
    signal.throwIfAborted()
  }

  return false
}
