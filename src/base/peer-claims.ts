/**
 * Limits how far one peer can raise a number that never decreases, such as an epoch, a round or a time. Otherwise a
 * node could report the highest possible number, and leave none for others. `docs/internals/defenses.md` lists the
 * limits.
 */

/**
 * largest step by which one node's message may raise a number: honest nodes never get further ahead of one that was
 * away
 */
export const LEAP_MAX = 2 ** 20
/**
 * How much of that comes back each second. A restart refills it, so one honest node can be a whole leap ahead of the
 * others, which must catch up within seconds. At this rate, the safe integers last for a thousand years.
 */
const LEAP_PER_SECOND = 2 ** 18
/**
 * how far the time of another node may be ahead of this one's: a node whose clock is as wrong can't connect to others
 */
export const AHEAD_MAX_MS = 7 * 24 * 3_600_000
/** the same for the blocks of the catalog, whose time ends permissions, grace periods and the delays of erasures */
export const CATALOG_AHEAD_MAX_MS = 60_000
/** the same for a stream that requires signatures. If its time were an hour ahead, new signatures would be too old */
export const SIGNED_STREAM_AHEAD_MAX_MS = 30 * 60_000

export interface Leap {
  /** what is known from now on: at least what was known before */
  readonly value: number
  /** when as much as {@link LEAP_MAX} may be added again */
  readonly restedMs: number
}

/**
 * Raises what is known to what another node reports, or as far towards it as the limit allows.
 *
 * @param restedMs - of the leap before
 */
export function leap (known: number, reported: number, restedMs: number, nowMs: number): Leap {
  const sinceMs = Math.max(restedMs, nowMs)
  const left = Math.floor(LEAP_MAX - (sinceMs - nowMs) * LEAP_PER_SECOND / 1000)
  const value = Math.max(known, Math.min(reported, known + left))

  return { value, restedMs: sinceMs + (value - known) * 1000 / LEAP_PER_SECOND }
}

/** True if another node's time may be right, by this node's clock. Both in microseconds since 1970. */
export function isPlausible (micros: number, nowMicros: number, aheadMaxMs = AHEAD_MAX_MS): boolean {
  return micros <= nowMicros + aheadMaxMs * 1000
}
