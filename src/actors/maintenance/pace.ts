/** Paces background work on the disk, so that appends rarely have to wait for it. */
import { RateLimiter } from '../../base/rate-limiter.js'
import type { Clock } from '../../base/clock.js'
import type { Storage } from '../../storage/segment-store.js'

/** the most bytes that the work may handle without a pause, after it has been slower than its rate */
const BURST_BYTES = 1024 * 1024
/** after this time without a sync, no append is expected, in ms */
const QUIET_MS = 50
/** Waiting for appends makes the work take at most this many times as long as at its rate, plus `SLACK_MS`. */
export const SLOWDOWN_MAX = 1.15
export const SLACK_MS = 1_000

export interface PaceOptions {
  readonly bytesPerSecond: number
  readonly storage: Pick<Storage, 'afterNextSync'>
  readonly clock: Clock
  /** ends the pauses */
  readonly signal: AbortSignal
}

/**
 * Returns a function that the work awaits after each part, with the part's size in bytes. It resolves when the rate
 * allows the next part and an append has just been synced, unless the node is idle or the work is behind schedule.
 */
export function paceBetweenAppends (
  { bytesPerSecond, storage, clock, signal }: PaceOptions
): (bytes: number) => Promise<void> {
  const limiter = new RateLimiter({ clock, perSecond: bytesPerSecond, most: BURST_BYTES })
  let dueMs = clock.nowMs() + SLACK_MS
  let resumedMs = clock.nowMs()

  return async bytes => {
    const partMs = clock.nowMs() - resumedMs
    // If a part took that long, the work has paused. The schedule moves by that time, so the work needn't catch up.
    dueMs += partMs > SLACK_MS ? partMs : 0
    dueMs += SLOWDOWN_MAX * bytes / bytesPerSecond * 1000
    if (limiter.use('', bytes) < 0) {
      await clock.delay(limiter.backInMs(''), signal)
    }
    await storage.afterNextSync(Math.min(QUIET_MS, dueMs - clock.nowMs()))
    resumedMs = clock.nowMs()
  }
}
