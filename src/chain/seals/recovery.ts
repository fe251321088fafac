/**
 * A recovery ends a segment whose shards are gone: a recovery key signs a seal after the last remaining block, the cut.
 * The next segment begins after a gap in the heights, so that no lost record's height is used again.
 */
import { RecoveryNotAcceptedError } from '../../base/errors.js'
import { recoveryIdOf } from './certificate.js'
import { BlockKind } from '../frames/frame.js'
import { decodeSealFrame } from './seal.js'
import { soleFrame } from './seal-chain.js'
import { hashToId } from '../ids.js'
import type { Receipt } from './certificate.js'
import type { HashId, SegmentId, StreamId } from '../ids.js'
import type { Height, Timestamp } from '../numbers.js'
import type { CertifiedSeal } from './seal-chain.js'
import type { Run } from '../heights.js'

/** A recovery of a stream. */
export interface Recovery {
  /** identifies it to verifiers: the hash of what the recovery key has signed */
  readonly id: HashId
  readonly stream: StreamId
  /** the segment that it has ended, and its number */
  readonly segment: SegmentId
  readonly number: number
  /** peer id of the recovery key */
  readonly key: string
  /** by the signer's clock, in microseconds since 1970 */
  readonly timestamp: Timestamp
  /** the height after the last remaining record. All records from there to `resumeAt` are lost */
  readonly cut: Height
  /** the height after its seal, at which the gap begins */
  readonly end: Height
  /** the first height of the next segment, and its id */
  readonly resumeAt: Height
  readonly next: SegmentId
  /** the last receipt of the segment's copies: the records that it covers are proven without the recovery */
  readonly receipt?: Receipt
}

/** Returns the recovery of a verified seal; undefined for any other seal. */
export function recoveryOf ({ frameBytes, certificate }: CertifiedSeal): Recovery | undefined {
  if (certificate.recovered !== true) {
    return undefined
  }
  const frame = soleFrame(frameBytes, BlockKind.seal)
  const { recovery, successor } = decodeSealFrame(frame)

  return recovery == null || successor == null ? undefined : {
    id: recoveryIdOf(certificate),
    stream: certificate.stream,
    segment: certificate.segment,
    number: successor.number - 1,
    key: recovery.signer,
    timestamp: frame.timestamp,
    cut: recovery.cut,
    end: frame.end,
    resumeAt: successor.baseHeight,
    next: hashToId(frame.lastHash),
    ...recovery.receipt == null ? {} : { receipt: recovery.receipt }
  }
}

/** The recoveries that a verifier's user accepts. */
export interface AcceptedRecoveries {
  /**
   * ids of the recoveries to accept, from a source that you trust as much as for the stream's id. With `any`, the proof
   * is only as strong as the recovery keys, and the caller has to check `recoveries` in the result. An entry may have
   * several ids between commas, as `catenary stream recoveries` prints them @default none
   */
  readonly recoveries?: readonly string[] | 'any' | undefined
  /**
   * peer ids of the keys whose recoveries are all accepted, in every stream. The result's `recoveries` has the heights
   * that each of them has lost @default none
   */
  readonly recoveryKeys?: readonly string[] | undefined
}

/** Returns the recoveries among verified seals. @throws {RecoveryNotAcceptedError} unless each is accepted */
export function acceptedRecoveries (
  seals: readonly CertifiedSeal[],
  { recoveries: accepted = [], recoveryKeys = [] }: AcceptedRecoveries
): Recovery[] {
  const recoveries = seals.flatMap(seal => recoveryOf(seal) ?? [])
  const ids = accepted === 'any' ? undefined : new Set([accepted].flat().flatMap(value => value.split(',')))
  const unknown = recoveries.find(({ id, key }) => ids?.has(id) === false && ![recoveryKeys].flat().includes(key))
  if (unknown != null) {
    throw new RecoveryNotAcceptedError(unknown.stream, unknown.id, unknown.key, unknown.timestamp, unknown.cut)
  }

  return recoveries
}

/** The heights that a recovery has lost or skipped. */
type Gap = Pick<Recovery, 'cut' | 'resumeAt'>

function hasLost ({ cut, resumeAt }: Gap, height: Height): boolean {
  return cut <= height && height < resumeAt
}

/** Returns the recovery that has cut off the record at this height; undefined if none has. */
export function recoveryThatLost (recoveries: readonly Recovery[], height: Height): Recovery | undefined {
  return recoveries.find(recovery => hasLost(recovery, height))
}

/**
 * Returns the recovery that may have lost what a reader has seen before a position, which is the reader's next height.
 * The cut and the end of the gap are positions of the valid chain, so only those between them have such a recovery.
 */
export function recoveryAround<R extends Gap> (recoveries: readonly R[], position: Height): R | undefined {
  return recoveries.find(recovery => hasLost(recovery, position - 1) && hasLost(recovery, position))
}

/** Returns the number of heights in `[from, to)` that aren't in a gap. */
export function countWithoutGaps (recoveries: readonly Recovery[], from: Height, to: Height): number {
  return recoveries.reduce(
    (count, { end, resumeAt }) => count - Math.max(0, Math.min(to, resumeAt) - Math.max(from, end)),
    Math.max(0, to - from)
  )
}

/** Returns up to `count` consecutive heights before `end` that can have records: the range never crosses a gap. */
export function rangeBelow (recoveries: readonly Recovery[], end: Height, count: number): Run {
  const to = recoveries.reduceRight((to, recovery) => hasLost(recovery, to - 1) ? recovery.cut : to, end)
  const start = recoveries.findLast(({ resumeAt }) => resumeAt < to)?.resumeAt ?? 0

  return { from: Math.max(start, to - count), to }
}
