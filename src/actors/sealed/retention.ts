/** Decides which segments a stream's retention policy requires. Pure. */
import type { Settings, Timestamp } from '../../chain/index.js'

/** A position between two segments, by what the stream has before it, including what was trimmed. */
export interface Boundary {
  readonly baseBytes: number
  /** only segments that were sealed because they were full count towards a number of segments */
  readonly baseFull: number
  /** no block before it has a later time */
  readonly baseTimestamp: Timestamp
}

/**
 * Returns true if no bound of the policy requires anything before a boundary. Without any bound everything is kept.
 *
 * @param end - the end of the stream
 */
export function mayTrimBefore (
  boundary: Boundary,
  end: Boundary,
  { bytes, ageMs, segments }: NonNullable<Settings['retention']>,
  now: Timestamp
): boolean {
  return (bytes > 0 || ageMs > 0 || segments > 0) && end.baseBytes - boundary.baseBytes >= bytes &&
    end.baseFull - boundary.baseFull >= segments && (ageMs === 0 || boundary.baseTimestamp <= now - ageMs * 1000)
}
