/** Changes open streams: a seal contains the settings of the next segment. */
import {
  BlockKind,
  checkNewSettings,
  COMPACTED_BYTES_MAX,
  decodeSealFrame,
  descriptorBytesMax,
  encodeDescriptor,
  batchBytesMax,
  SealReason,
  SHARD_BYTES_MAX
} from '../../chain/index.js'
import { trimmedTo } from '../../actors/maintenance/trimmer.js'
import { RecordNotFoundError, BusyError, InvalidDescriptorError } from '../../base/errors.js'
import { hasChange, withChange } from '../../protocols/admin/settings-change.js'
import type { Descriptor, Height, Seal, Settings } from '../../chain/index.js'
import type { SealHistory } from '../../actors/sealed/seal-history.js'
import type { Trimmer } from '../../actors/maintenance/trimmer.js'
import type { SegmentOwner } from '../../actors/shard/segment-owner.js'
import type { SettingsChange } from '../../protocols/admin/service.js'

const CONFIRM_TIMEOUT_MS = 5_000

/**
 * Changes a stream's settings; resolves with the encoded descriptor of the first segment that has them. Seals nothing
 * if they already have these values.
 *
 * @param owner - the master of the stream's open segment
 * @param request - the admin's signed request, without which the shards only vote for what a feature allows
 * @param trimmer - lets the seal apply a new retention to archived segments
 * @throws {InvalidDescriptorError} naming the invalid setting
 * @throws {BusyError} if the segment was sealed for another reason meanwhile: retry with the next one
 */
export async function changeSettings (
  owner: SegmentOwner,
  change: SettingsChange,
  request?: Uint8Array,
  trimmer?: Pick<Trimmer, 'lookUp'>
): Promise<Uint8Array> {
  const { descriptor } = owner
  const settings = changedSettings(descriptor, change)
  if (hasChange(descriptor, change)) {
    return await confirmedDescriptor(owner)
  }

  const lookingUp = trimmer?.lookUp(owner, settings)
  if (lookingUp != null) {
    await lookingUp
  }
  await owner.seal(SealReason.settings, { settings, request })

  return Uint8Array.from(sealOf(owner, SealReason.settings).successorBytes!)
}

/**
 * Trims all segments that end before a height; resolves with the encoded descriptor that records it. Seals nothing if
 * no such segment is left.
 *
 * @param owner - the master of the stream's open segment
 * @param request - as for `changeSettings`
 * @throws {RecordNotFoundError} as `checkTrim` does
 * @throws {BusyError} as for `changeSettings`
 */
export async function trimBefore (
  owner: SegmentOwner,
  before: Height,
  { sealHistory }: { readonly sealHistory: Pick<SealHistory, 'findLast'> },
  request?: Uint8Array
): Promise<Uint8Array> {
  const { descriptor, stream } = owner
  await checkTrim(owner, before)
  const firstKept = before >= owner.store.end && hasData(owner)
    ? { allBefore: owner.store.end }
    : trimmedTo(
      owner,
      await sealHistory.findLast(
        stream,
        ({ number, baseHeight }) => number <= descriptor.number && baseHeight <= before
      )
    )
  if (firstKept == null) {
    return await confirmedDescriptor(owner)
  }

  await owner.seal(SealReason.trimmed, { firstKept, request })

  return Uint8Array.from(sealOf(owner, SealReason.trimmed).successorBytes!)
}

/**
 * Locks a stream on an admin's signed request, or on the order in the catalog. @throws {BusyError} as for
 * `changeSettings`
 */
export async function lock (owner: SegmentOwner, request: Uint8Array | undefined): Promise<void> {
  await owner.seal(SealReason.locked, { request })
  sealOf(owner, SealReason.locked)
}

/** @throws {RecordNotFoundError} for a height after the end, which could trim more than intended */
export async function checkTrim (owner: SegmentOwner, before: Height): Promise<void> {
  if (before > owner.store.end) {
    await owner.confirm(CONFIRM_TIMEOUT_MS) // a replaced master lacks the newest blocks
    throw new RecordNotFoundError(`height ${before}`)
  }
}

/** Returns the open segment's encoded descriptor, once it is confirmed: a replaced master has an outdated one. */
export async function confirmedDescriptor (owner: SegmentOwner): Promise<Uint8Array> {
  await owner.confirm(CONFIRM_TIMEOUT_MS)

  return owner.store.header.descriptorBytes
}

/** Returns false if the segment has no data: sealing it would trim nothing. */
export function hasData ({ store, descriptor }: SegmentOwner): boolean {
  for (let frame = store.frameAt(descriptor.baseHeight); frame != null; frame = store.frameAt(frame.end)) {
    if (frame.kind === BlockKind.data) {
      return true
    }
  }

  return false
}

/** Returns the seal that ended the segment, if it has the expected reason. */
function sealOf (owner: SegmentOwner, reason: SealReason): Seal {
  const [frame] = owner.store.frames(owner.store.end - 1)
  const seal = decodeSealFrame(frame!)
  if (seal.reason !== reason) {
    throw new BusyError(`Segment ${owner.segment} was sealed for another reason`)
  }

  return seal
}

/** Returns the settings after a change. @throws {InvalidDescriptorError} naming the invalid setting */
export function changedSettings (descriptor: Descriptor, change: SettingsChange): Settings {
  const settings = withChange(descriptor.settings, change)
  checkNewSettings(settings)
  const before = batchBytesMax(descriptor)
  const after = batchBytesMax({ capacity: settings.segmentBytes, settings })
  if (after < before) {
    throw new InvalidDescriptorError(
      `batches would shrink from ${before} to ${after} bytes, but writers may still send larger ones. Choose a larger segmentBytes or batchBytesMax`
    )
  }
  const { recordBytesMax = 0 } = descriptor.settings
  if ((settings.recordBytesMax ?? 0) < recordBytesMax) {
    throw new InvalidDescriptorError(
      `recordBytesMax can't be reduced from ${recordBytesMax} bytes, because the stream and its writers may have such records`
    )
  }

  // the seal must fit into this segment, and the descriptor into the next one, with the requested number of shards
  const capacity = Math.min(descriptor.capacity, settings.segmentBytes)
  const moreShards = Math.max(0, settings.replication - descriptor.shards.length)
  const bytes = encodeDescriptor({ ...descriptor, settings }).length + moreShards * SHARD_BYTES_MAX +
    (settings.compact == null ? 0 : COMPACTED_BYTES_MAX)
  if (bytes > descriptorBytesMax(capacity)) {
    throw new InvalidDescriptorError(
      `settings that make a descriptor of ${bytes} bytes need segments that are larger than ${capacity} bytes`
    )
  }

  return settings
}
