/**
 * A segment's descriptor: its position in the stream, its shards, the stream's settings. Descriptors are hashed and
 * signed as the committed bytes, so keep those bytes along with a decoded descriptor and never encode it again.
 */
import { InvalidDescriptorError } from '../../base/errors.js'
import { fromText } from '../bytes.js'
import { decoded } from './decoding.js'
import { FRAME_BYTES_MAX } from '../frames/frame.js'
import { hashToId, isIncarnation, isPeerId } from '../ids.js'
import { Descriptor as PbDescriptor } from '../pb/descriptor.pb.js'
import { RECOVERY_KEYS_MAX } from '../pb/options.pb.js'
import { checkSettings, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN, SHARDS_MAX } from './settings.js'
import { formatCount } from '../../base/format-count.js'
import type { SegmentId } from '../ids.js'
import type { Descriptor, FirstKept, Settings, Shard } from '../pb/descriptor.pb.js'
import type { Height } from '../numbers.js'

export { RECOVERY_KEYS_MAX }
export type { Compacted, Descriptor, FirstKept, LastRecovery, Shard } from '../pb/descriptor.pb.js'

/** most bytes of an encoded descriptor: it must fit a segment file's header */
export const DESCRIPTOR_BYTES_MAX = 60 * 1024
/** most bytes that an additional shard takes in a descriptor */
export const SHARD_BYTES_MAX = 256
/** most bytes that a generation and its horizon take in a descriptor */
export const COMPACTED_BYTES_MAX = 288
/** most bytes of a node's zone, and so of a shard's: the size of a seal must be known in advance */
export const NODE_ZONE_BYTES_MAX = 128

/** most bytes of a stream's first segment: the least that allows frames of the full size */
export const FIRST_SEGMENT_BYTES = 8 * FRAME_BYTES_MAX

/** the shard that was last decoded for each peer id; the limit is more than a cluster has nodes */
const sharedShards = new Map<string, Shard>()
const SHARED_SHARDS_MAX = 1024

/** 32 zero bytes */
export const OWN_ID: SegmentId = hashToId(new Uint8Array(32))

/** Returns where the stream starts according to the descriptor of `segment`, with the id of the segment there. */
export function firstKeptBy ({ number, firstKept }: Descriptor, segment: SegmentId): FirstKept | undefined {
  return firstKept?.number === number ? { ...firstKept, id: segment } : firstKept
}

/** Returns the lowest height at which a stream can have records, including the survivors of a compaction. */
export function startHeightOf ({ firstKept, compacted }: Descriptor): Height {
  return compacted?.start ?? firstKept?.height ?? 0
}

/**
 * Returns the size of the largest frame that a segment accepts: an eighth of the segment, within the limit of all
 * frames and of its settings. Only a single block may exceed it, as `largeBytesMaxOf` allows.
 */
export function batchBytesMax ({ capacity, settings }: Pick<Descriptor, 'capacity' | 'settings'>): number {
  const eighth = Math.floor(Math.min(capacity, settings.segmentBytes) / 64) * 8

  return Math.min(FRAME_BYTES_MAX, settings.batchBytesMax, eighth)
}

/**
 * Returns the size of the largest descriptor of a segment with this capacity: a sixteenth of it, so that a seal that
 * names a similar successor fits a frame.
 */
export function descriptorBytesMax (capacity: number): number {
  return Math.min(DESCRIPTOR_BYTES_MAX, Math.floor(capacity / 16))
}

/**
 * Returns the capacity of a stream's first segment in bytes. It is small, because its disk space is reserved whether or
 * not anything is written.
 */
export function firstCapacity ({ segmentBytes }: Pick<Settings, 'segmentBytes'>): number {
  return Math.min(segmentBytes, FIRST_SEGMENT_BYTES)
}

/** Returns the capacity of the next segment in bytes. Only the successor of a full segment is larger than that. */
export function nextCapacity (
  { capacity }: Pick<Descriptor, 'capacity'>,
  { segmentBytes }: Pick<Settings, 'segmentBytes'>,
  isFull: boolean
): number {
  return isFull ? segmentBytes : Math.min(segmentBytes, Math.max(capacity, FIRST_SEGMENT_BYTES))
}

/** Returns the totals in the descriptor after this one, if its segment has these bytes of frames before its seal. */
export function totalsAfter (
  { baseBytes = 0, baseFull = 0 }: Descriptor,
  bytes: number,
  isFull: boolean
): { readonly baseBytes: number, readonly baseFull: number } {
  return { baseBytes: baseBytes + bytes, baseFull: baseFull + Number(isFull) }
}

/** Returns how many of the shards form a majority. */
export function majority (shards: number): number {
  return Math.floor(shards / 2) + 1
}

/** Returns true if no recovery is between two segments of a stream. */
export function haveSameLastRecovery (a: Descriptor, b: Descriptor): boolean {
  return a.lastRecovery?.number === b.lastRecovery?.number && a.lastRecovery?.gaps === b.lastRecovery?.gaps
}

/** Returns true if two lists have the same keys in the same order. */
export function areSameKeys (a: readonly string[] = [], b: readonly string[] = []): boolean {
  return a.length === b.length && a.every((key, index) => key === b[index])
}

/** Returns why these can't be a cluster's recovery keys; undefined if they can. */
export function whyNotRecoveryKeys (keys: readonly string[]): string | undefined {
  const wrong = keys.find(key => !isPeerId(key))
  if (wrong != null) {
    return `the recovery key ${wrong} is not an Ed25519 peer id`
  }

  return keys.length < 1 || keys.length > RECOVERY_KEYS_MAX || new Set(keys).size !== keys.length
    ? `expected 1 to ${RECOVERY_KEYS_MAX} different recovery keys, but got ${keys.join(', ') || 'none'}`
    : undefined
}

/** @throws {InvalidDescriptorError} naming the invalid field */
export function encodeDescriptor (descriptor: Descriptor): Uint8Array {
  checkDescriptor(descriptor)
  const bytes = PbDescriptor.encode(descriptor)
  checkSize(bytes, descriptorBytesMax(descriptor.capacity))

  return bytes
}

/** @throws {InvalidDescriptorError} naming the invalid field */
export function decodeDescriptor (bytes: Uint8Array): Descriptor {
  checkSize(bytes, DESCRIPTOR_BYTES_MAX)

  const descriptor = decoded(() => PbDescriptor.decode(bytes))
  checkDescriptor(descriptor)
  checkSize(bytes, descriptorBytesMax(descriptor.capacity))

  return Object.assign(descriptor, { shards: descriptor.shards.map(sharedShard) })
}

/** Returns an equal object that other descriptors have too. Thousands of descriptors name the same few nodes. */
function sharedShard (shard: Shard): Shard {
  const known = sharedShards.get(shard.peerId)
  if (known?.incarnation === shard.incarnation && known.zone === shard.zone) {
    return known
  }
  if (sharedShards.size === SHARED_SHARDS_MAX) {
    sharedShards.clear()
  }
  sharedShards.set(shard.peerId, Object.freeze(shard))

  return shard
}

function checkSize (bytes: Uint8Array, limit: number): void {
  if (bytes.length > limit) {
    throw new InvalidDescriptorError(`${bytes.length} bytes are over the limit of ${limit}`)
  }
}

function checkDescriptor (descriptor: Descriptor): void {
  checkPlace(descriptor)
  checkShards(descriptor)
  checkRecovery(descriptor)
  checkCompacted(descriptor)
  if (descriptor.capacity < SEGMENT_BYTES_MIN || descriptor.capacity > SEGMENT_BYTES_MAX) {
    throw new InvalidDescriptorError(
      `capacity ${descriptor.capacity} is not from ${SEGMENT_BYTES_MIN} to ${SEGMENT_BYTES_MAX}`
    )
  }
  checkSettings(descriptor.settings)
}

function checkPlace (descriptor: Descriptor): void {
  const { number, baseHeight, baseTimestamp, firstEpoch, capacity, master, firstKept } = descriptor
  const genesis = number === 0

  for (const [name, value] of Object.entries({ number, baseHeight, baseTimestamp, firstEpoch, capacity, master })) {
    if (!Number.isSafeInteger(value) || value < 0) {
      throw new InvalidDescriptorError(`${name} ${value} is not a safe integer`)
    }
  }
  if (genesis !== (descriptor.predecessor == null) || genesis !== (descriptor.streamId == null)) {
    throw new InvalidDescriptorError('stream id and predecessor belong to every segment but the first')
  }
  if (genesis && baseHeight !== 0) {
    throw new InvalidDescriptorError(`the first segment starts at height 0, not ${baseHeight}`)
  }
  const { baseBytes = 0, baseFull = 0 } = descriptor
  if (baseFull > number || (genesis && baseBytes > 0)) {
    throw new InvalidDescriptorError(`segment ${number} can't follow ${baseFull} full segments and ${baseBytes} bytes`)
  }
  if ((descriptor.requestsFrom ?? 0) > number) {
    throw new InvalidDescriptorError(`segment ${number} can't refuse requests up to segment ${descriptor.requestsFrom}`)
  }
  if (firstEpoch < 1) {
    throw new InvalidDescriptorError('first epoch is not above 0')
  }
  if (firstKept != null && !(firstKept.number <= number && firstKept.height <= baseHeight)) {
    throw new InvalidDescriptorError(
      `first kept segment ${firstKept.number} at height ${firstKept.height} is after segment ${number} at ${baseHeight}`
    )
  }
  if (firstKept != null && (firstKept.number === number) !== (firstKept.id === OWN_ID)) {
    throw new InvalidDescriptorError(
      `first kept segment ${firstKept.number} of segment ${number} can't have id ${firstKept.id}`
    )
  }
}

function checkShards ({ shards, master }: Descriptor): void {
  if (shards.length < 1 || shards.length > SHARDS_MAX) {
    throw new InvalidDescriptorError(`${shards.length} shards are not from 1 to ${SHARDS_MAX}`)
  }
  for (const shard of shards) {
    if (!isPeerId(shard.peerId)) {
      throw new InvalidDescriptorError(`shard's peer id ${shard.peerId} is not an Ed25519 peer id`)
    }
    if (!isIncarnation(shard.incarnation)) {
      throw new InvalidDescriptorError(`shard's incarnation ${shard.incarnation} is not 16 bytes`)
    }
    if (fromText(shard.zone).length > NODE_ZONE_BYTES_MAX) {
      throw new InvalidDescriptorError(`shard's zone is over the limit of ${NODE_ZONE_BYTES_MAX} bytes`)
    }
  }
  if (new Set(shards.map(shard => shard.peerId)).size !== shards.length) {
    throw new InvalidDescriptorError('a peer has two shards')
  }
  if (master >= shards.length) {
    throw new InvalidDescriptorError(`master ${master} is not one of ${formatCount(shards.length, 'copy', 'copies')}`)
  }
}

function checkRecovery ({ recoveryKeys, lastRecovery, number, baseHeight }: Descriptor): void {
  const reason = recoveryKeys == null ? undefined : whyNotRecoveryKeys(recoveryKeys)
  if (reason != null) {
    throw new InvalidDescriptorError(reason)
  }
  if (
    lastRecovery != null &&
    !(lastRecovery.number >= 1 && lastRecovery.number <= number && lastRecovery.gaps >= 1 &&
      lastRecovery.gaps < baseHeight)
  ) {
    throw new InvalidDescriptorError(
      `segment ${number} at height ${baseHeight} can't follow a recovery before segment ${lastRecovery.number} with gaps of ${lastRecovery.gaps}`
    )
  }
}

function checkCompacted ({ compacted, firstKept }: Descriptor): void {
  if (
    compacted != null &&
    !(firstKept != null && Math.max(compacted.start, compacted.deletesEnd, compacted.agedBelow) <= firstKept.height &&
      compacted.planHeight < compacted.manifestHeight)
  ) {
    throw new InvalidDescriptorError(`the generation doesn't fit the horizon at height ${firstKept?.height ?? 0}`)
  }
}
