/** Determines a stream's cut: the heights at which the stream begins and ends in one run of a backup. */

import { bytesEqual, decodeCertificate, fromBase64, hashToId } from '../../../chain/index.js'
import { StreamUnavailableError, TrimmedError } from '../../../base/errors.js'
import { hashAt } from '../../../client/read/hash-at.js'
import { WITHOUT_GAP_BLOCKS } from '../../../client/read/resumed-read.js'
import { lostBlocks } from './lost-blocks.js'
import { lastBlockOf, timelineOf } from '../folder/manifest.js'
import type { StreamLists } from '../../../access/rules.js'
import type { CertifiedSeal, Descriptor, Height, Receipt, Recovery, Settings } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { BackedUpStream } from '../folder/manifest.js'

/** A standby reuses a lookup of the newest segment for this long, in ms, which shortens its pause of commits. */
const RECENT_LOOKUP_MS = 1_000

/** The settings that are stored in descriptors. The lists of permissions are stored in the catalog instead. */
type SegmentSettings = Omit<Settings, keyof StreamLists>

/** Where a stream begins in this run, and its settings. */
export interface StreamStart {
  readonly firstSegment: number
  readonly from: Height
  readonly settings: SegmentSettings
}

/** What is known of a stream in this run of the backup before its end is determined. */
export interface BegunCut extends StreamStart {
  readonly stream: Partition
  readonly genesis: Uint8Array
  /** the proven descriptor of the segment that was the newest one before the end was determined */
  readonly descriptor: Descriptor
  /** true if this process has already compared the stream's files and seals with the cluster, in an earlier run */
  readonly isFollowed?: boolean
  /** true if one of the shards doesn't answer. The blocks are then read from the master, instead of a random shard */
  readonly hasSilentShard?: boolean
}

/** Where a stream ends in this run. */
export interface StreamEnd extends BegunCut {
  readonly end: Height
  /** the recoveries below the end, the oldest first */
  readonly recoveries: readonly Recovery[]
  /** certifies the end; absent if there are no blocks */
  readonly receipt?: Receipt | undefined
  /** the last block, if that block is a seal that names a next segment */
  readonly lastSeal?: CertifiedSeal | undefined
}

/** The start and the end of a stream in this run, after it was verified that the stream continues the previous run. */
export interface StreamCut extends StreamEnd {
  /** all seals up to the receipt's segment; absent if the backup has them already */
  readonly seals?: readonly CertifiedSeal[] | undefined
}

/**
 * Determines where a stream begins in this run, and its settings. They come from a proven descriptor, because a single
 * node may lag, or invent a trim or other settings. The start is determined before the end, so that the run contains
 * the seal that has trimmed the stream.
 *
 * @param descriptor - the descriptor of the stream's newest segment, as certified seals prove it
 */
export function beginCut (stream: Partition, descriptor: Descriptor): BegunCut {
  const { genesis } = stream
  if (genesis == null) {
    throw new StreamUnavailableError(stream.name)
  }

  return { ...startIn(descriptor), stream, genesis, descriptor }
}

/**
 * Determines the end of a stream: everything that was acknowledged before the call is below it, and a majority of the
 * shards has signed it. A single node can't shorten the stream. Commits of transactions may be paused during this call,
 * so to keep that pause short, it leaves all other requests to `beginCut` and `completeCut`.
 *
 * @throws {InvalidBackupError} if the cluster has lost blocks of the previous run, and no recovery has cut them off
 */
export async function endCut (
  begun: BegunCut,
  previous: BackedUpStream | undefined,
  signal: AbortSignal
): Promise<StreamEnd> {
  const { stream, from, descriptor: { number, baseHeight } } = begun
  const { end, recoveries } = await endOfBlocks(begun, signal)
  const before = previous != null && isRecoveredSince(previous, { recoveries }) ? undefined : previous
  if (before != null && Math.max(end, from) < before.end) {
    throw lostBlocks(stream.name, `it ends at height ${end}, and the backup at ${before.end}`, before)
  }
  if (end <= from) {
    return { ...begun, recoveries, end: from }
  }

  try {
    // If the stream ends with a seal, the seal's certificate serves as the receipt. A new receipt would need a block of
    // that segment, which may be lost.
    const lastSeal = number === 0 || baseHeight < end
      ? undefined
      : (await stream.seals(number - 1, number, signal)).find(seal => seal.certificate.end === end)
    const receipt = endsAt(before, end)
      ? decodeCertificate(fromBase64(before!.receipt!))
      : lastSeal?.certificate ?? await stream.receipt(end - 1, signal)
    return { ...begun, recoveries, end: receipt.end, receipt, lastSeal }
  } catch (err) {
    const newest = err instanceof TrimmedError ? await stream.provenDescriptor(signal) : undefined
    if (newest != null && startIn(newest).from > from) {
      // The stream was trimmed meanwhile, so its start and its end are determined again.
      return await endCut(beginCut(stream, newest), before, signal)
    }
    throw err
  }
}

/** Returns true if a run has a receipt for this end. */
function endsAt (before: BackedUpStream | undefined, end: Height): boolean {
  return before?.receipt != null && before.unsigned == null && before.end === end
}

/**
 * Completes a cut with the stream's seals.
 *
 * @param stored - the stream's first seals, which needn't be fetched again
 * @throws {InvalidBackupError} if the stream doesn't continue the previous run
 */
export async function completeCut (
  at: StreamEnd,
  before: BackedUpStream | undefined,
  stored: readonly CertifiedSeal[] | undefined,
  signal: AbortSignal
): Promise<StreamCut> {
  const { stream, from, end, receipt, lastSeal } = at
  if (receipt == null) {
    return at
  }
  const seals = endsAt(before, end) ? undefined : await sealsBefore(stream, receipt, signal, stored)
  const all = [...seals ?? [], ...lastSeal == null ? [] : [lastSeal]]
  // The files of a followed stream have its last block, and the copy checks that the new blocks follow that block.
  const isCheckedLater = stored != null && before != null && end > before.end &&
    receipt.segment === lastBlockOf(before)?.segment
  if (before != null && before.end > from && !isCheckedLater && !await continues(stream, before, all, signal)) {
    throw lostBlocks(stream.name, `its record at height ${before.end - 1} is not the one in the backup`, before)
  }

  return { ...at, seals }
}

/**
 * Returns true if the stream has had a recovery since the run that `before` is from, and that recovery may have cut off
 * blocks that the run has.
 */
export function isRecoveredSince (before: BackedUpStream, { recoveries }: Pick<StreamCut, 'recoveries'>): boolean {
  const last = recoveries.at(-1)

  return last != null && last.id !== timelineOf(before) && last.resumeAt > before.end
}

/**
 * Returns true if a stream continues the previous run. Unlike `hasLastBlock`, it doesn't read a segment that was sealed
 * since, because that segment may be lost. When the remaining blocks of such a segment are copied, the copy checks that
 * they follow the previous run's last block.
 */
async function continues (
  stream: Partition,
  before: BackedUpStream,
  seals: readonly CertifiedSeal[],
  signal: AbortSignal
): Promise<boolean> {
  const last = lastBlockOf(before)
  const sealed = seals.find(({ certificate }) => certificate.segment === last?.segment)?.certificate

  return sealed == null
    ? await hasLastBlock(stream, before, signal)
    : sealed.end > before.end || bytesEqual(sealed.hash, last!.hash)
}

/**
 * Returns true if `stream` contains the last block of `before`, which is the stream's entry in an earlier run. It also
 * returns true if that entry has no blocks.
 */
export async function hasLastBlock (
  stream: Partition,
  before: BackedUpStream,
  signal: AbortSignal
): Promise<boolean> {
  const last = lastBlockOf(before)

  return last == null || bytesEqual(await hashAt(stream, before.end - 1, signal) ?? new Uint8Array(0), last.hash)
}

/**
 * Returns the height after the stream's last block. If nothing was written since a recovery, that is the height before
 * the gap that the recovery has left in the heights.
 */
async function endOfBlocks (
  { stream, isFollowed }: BegunCut,
  signal: AbortSignal
): Promise<Pick<StreamCut, 'end' | 'recoveries'>> {
  const witnessing = stream.witnessedEnd(signal, isFollowed === true ? RECENT_LOOKUP_MS : 0)
  const end = Math.max(...await Promise.all([witnessing, stream.heightOf('end', { signal })]))
  const all = end < WITHOUT_GAP_BLOCKS ? [] : await stream.recoveries({ signal })
  const recoveries = all.filter(({ resumeAt }) => resumeAt <= end)
  const last = recoveries.at(-1)

  return { end: last?.resumeAt === end ? last.end : end, recoveries }
}

/**
 * Returns all seals before a receipt's segment. A proof of the receipt would skip some seals, but the backup needs the
 * seal of every segment to verify its file.
 */
export async function sealsBefore (
  stream: Partition,
  { segment }: Receipt,
  signal: AbortSignal,
  stored?: readonly CertifiedSeal[]
): Promise<CertifiedSeal[]> {
  const seals = [...stored ?? []]
  const afterStored = seals.length === 0 ? stream.id : hashToId(seals.at(-1)!.certificate.hash)
  if (stored != null && afterStored === segment) {
    return seals
  }
  for (const seal of await stream.seals(seals.length, undefined, signal)) {
    seals.push(seal)
  }
  const count = 1 + seals.findIndex(({ certificate }) => hashToId(certificate.hash) === segment)
  if (count === 0 && segment !== stream.id) {
    throw new StreamUnavailableError(stream.name)
  }

  return seals.slice(0, count)
}

export async function provenStart (stream: Partition, signal: AbortSignal): Promise<StreamStart> {
  return startIn(await stream.provenDescriptor(signal))
}

export function startIn ({ firstKept, settings }: Descriptor): StreamStart {
  return { firstSegment: firstKept?.number ?? 0, from: firstKept?.height ?? 0, settings: segmentSettingsOf(settings) }
}

export function segmentSettingsOf (settings: BackedUpStream['settings'] & Partial<Settings>): SegmentSettings {
  const { name: _name, writers: _writers, readers: _readers, admins: _admins, ...others } = settings

  return others
}
