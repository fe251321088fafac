/** Decides when a stream is compacted, up to which horizon, and what has expired by then. */
import type { CompactionPlan, Descriptor, FirstKept, Height, Timestamp } from '../../../chain/index.js'

/**
 * A compaction that would only save space needs more dirty (not yet compacted) bytes than this. It also needs more
 * dirty bytes than the previous compaction has kept.
 */
const DIRTY_BYTES_MIN = 1024 * 1024
/**
 * For a compaction that would only save space, the dirty bytes must also fill `DIRTY_SEGMENTS` segments, or have waited
 * for `DIRTY_MS`.
 */
const DIRTY_SEGMENTS = 4
const DIRTY_MS = 3_600_000

/** A segment that isn't compacted yet. In a list of such segments, the last segment is the open one. */
export interface DirtySegment extends FirstKept {
  readonly baseTimestamp: Timestamp
  readonly bytes: number
}

export interface DirtyPart {
  readonly segments: readonly DirtySegment[]
  /** the first record that no compaction has looked at; undefined if there is none */
  readonly first: { readonly height: Height, readonly timestamp: Timestamp } | undefined
  /** the number of dirty bytes when a compaction last turned out not to be worth its cost; 0 if none has */
  readonly triedBytes: number
}

/**
 * What the master does next. `seal` means that the open segment has to be sealed first, so that it can be compacted.
 */
export type Decision = 'wait' | 'seal' | { readonly horizon: FirstKept, readonly bytes: number }

/**
 * Returns what has expired in a stream at the time `now`: the tombstones below the height `dropBelow`, and the records
 * from before the time `expiredBefore`.
 */
export function expiredAt (
  { settings: { compact, retention }, compacted, firstKept }: Descriptor,
  now: Timestamp
): Pick<CompactionPlan, 'dropBelow' | 'expiredBefore'> {
  const before = now - (compact?.tombstoneMs ?? Infinity) * 1000
  // Records only expire if the retention has nothing but an age, because a retention that also names bytes or segments
  // may require keeping older records.
  const isAging = retention != null && retention.ageMs > 0 && retention.bytes === 0 && retention.segments === 0

  let dropBelow = 0
  if (compacted != null && compacted.agedSince <= before) {
    dropBelow = compacted.time <= before ? firstKept!.height : compacted.agedBelow
  }
  return {
    dropBelow,
    expiredBefore: isAging ? Math.max(0, now - retention.ageMs * 1000) : 0
  }
}

/**
 * Returns for how long a compaction has been overdue according to `maxLagMs`, in ms. The result is negative if no
 * compaction is required yet.
 */
export function overdueMs (descriptor: Descriptor, first: DirtyPart['first'], now: Timestamp): number {
  const { settings: { compact, retention }, compacted } = descriptor
  const { maxLagMs, tombstoneMs } = compact!
  const { firstTombstone, oldest, agedBelow = 0, agedSince = 0, time = 0 } = compacted ?? {}
  const ageMs = expiredAt(descriptor, now).expiredBefore > 0 ? retention!.ageMs : Infinity
  let tombstoneSince = Infinity
  if (firstTombstone != null) {
    tombstoneSince = firstTombstone < agedBelow ? agedSince : time
  }
  const dueMs = Math.min(
    (first?.timestamp ?? Infinity) / 1000 + maxLagMs,
    tombstoneSince / 1000 + tombstoneMs + maxLagMs,
    (oldest ?? Infinity) / 1000 + ageMs + Math.min(ageMs, maxLagMs)
  )

  return now / 1000 - dueMs
}

/**
 * Returns true if a compaction would remove something from the part of the stream that is already compacted, even
 * without a new record.
 */
export function hasExpired (descriptor: Descriptor, now: Timestamp): boolean {
  const { firstTombstone = Infinity, oldest = Infinity } = descriptor.compacted ?? {}
  const { dropBelow, expiredBefore } = expiredAt(descriptor, now)

  return firstTombstone < dropBelow || oldest < expiredBefore
}

/** Decides what the master of a stream with the setting `compact` does now. */
export function decide (descriptor: Descriptor, { segments, first, triedBytes }: DirtyPart, now: Timestamp): Decision {
  const { settings: { compact, segmentBytes }, compacted } = descriptor
  const bytesBefore = (index: number): number => segments.slice(0, index).reduce((sum, { bytes }) => sum + bytes, 0)
  const waitedMs = (now - (first?.timestamp ?? now)) / 1000
  const isDue = (bytes: number): boolean =>
    waitedMs >= compact!.maxLagMs ||
    (bytes > Math.max(DIRTY_BYTES_MIN, compacted?.bytes ?? 0, 2 * triedBytes) &&
      (bytes >= DIRTY_SEGMENTS * segmentBytes || waitedMs >= DIRTY_MS))
  // The horizon, the height up to which the stream is compacted, is the start of the newest segment that began at least
  // `minLagMs` ago, so all records below it are old enough.
  const index = Math.max(
    0,
    segments.findLastIndex(({ baseTimestamp }) => baseTimestamp <= now - compact!.minLagMs * 1000)
  )
  const { number, id, height } = segments[index]!
  if (
    (first != null && first.height < height && isDue(bytesBefore(index))) || overdueMs(descriptor, undefined, now) >= 0
  ) {
    return { horizon: { number, id, height }, bytes: bytesBefore(index) }
  }
  const isOpenNeeded = index === segments.length - 1 && waitedMs >= Math.min(DIRTY_MS, compact!.maxLagMs)

  return isOpenNeeded && isDue(bytesBefore(segments.length)) ? 'seal' : 'wait'
}
