/** A stream's settings, as each of its descriptors carries them. */
import { InvalidDescriptorError } from '../../base/errors.js'
import { bytesEqual } from '../bytes.js'
import { FRAME_BYTES_MAX, FRAME_HEADER_BYTES, LARGE_BLOCK_BYTES_MAX } from '../frames/frame.js'
import { isPeerId } from '../ids.js'
import { isMediaType, MEDIA_TYPE_WORDS } from '../records/media-type.js'
import { Settings } from '../pb/descriptor.pb.js'
import {
  INDEXED_HEADER_LENGTH_MAX,
  INDEXED_HEADERS_MAX,
  PARTITIONS_MAX,
  PEERS_MAX,
  SHARDS_MAX
} from '../pb/options.pb.js'
import { ID_WINDOW_MS_MAX, ID_WINDOW_MS_MIN } from '../records/record-id.js'
import { companionName, groupStreamName, kindOf } from '../stream-kinds.js'

export { PARTITIONS_MAX, PEERS_MAX, SHARDS_MAX }
export type { Compact, Retention, Settings } from '../pb/descriptor.pb.js'
export type { Compression, Content, Durability } from '../pb/field-types.js'

export const SEGMENT_BYTES_MIN = 64 * 1024
export const SEGMENT_BYTES_MAX = 1024 * 1024 * 1024
export const SEGMENT_BYTES_DEFAULT = 64 * 1024 * 1024
/** the lowest `compact.minLagMs`: a writer's retry must still find its blocks */
export const COMPACT_LAG_MS_MIN = 120_000
/** the values of the setting `compression`. The first is the default */
export const COMPRESSIONS = ['producer', 'zstd', 'none'] as const
/** most bytes of a stream's name */
export const STREAM_NAME_BYTES_MAX = 255

/** most bytes that a survivor or a staged record has besides the record's data */
const WRAPPING_BYTES_MAX = 2048

/** describes valid stream names */
export const STREAM_NAME_WORDS = `1 to ${STREAM_NAME_BYTES_MAX} printable ASCII characters without spaces`

export function isStreamName (name: string): boolean {
  return /^[\x21-\x7e]+$/.test(name) && name.length <= STREAM_NAME_BYTES_MAX
}

/** Returns the name of the pipeline that reads one partition of the source. */
export function pairName (name: string, source: number): string {
  return source === 0 ? name : `${name}@${source}`
}

/** Returns the name of a whole pipeline, given that of one of its pairs. */
export function wholePipelineName (pair: string): string {
  return pair.replace(/@[1-9]\d{0,3}$/, '')
}

/** Returns the name of a stream's partition. Partition 0 is the stream itself. */
export function partitionName (stream: string, partition: number): string {
  return partition === 0 ? stream : `${stream}/${partition}`
}

/**
 * Splits a name that has the form of a partition's, including the alias `orders/0`; returns undefined for other names.
 * Only a stream's settings tell whether it is a partition.
 */
export function splitPartitionName (name: string): { readonly whole: string, readonly partition: number } | undefined {
  const [, whole, digits] = /^(.+)\/(0|[1-9]\d{0,3})$/.exec(name) ?? []

  return whole == null || Number(digits) >= PARTITIONS_MAX || kindOf(name).holds !== 'data'
    ? undefined
    : { whole, partition: Number(digits) }
}

let collator: Intl.Collator | undefined

/** Orders names as people do: a stream comes before those that belong to it, and `orders/2` before `orders/10`. */
export function compareNames (a: string, b: string): number {
  collator ??= new Intl.Collator('en', { numeric: true })

  return collator.compare(a, b)
}

/**
 * Returns the most bytes of data that a block may have if it exceeds the stream's frames; 0 if none may. Survivors and
 * staged records may come from any stream.
 */
export function largeBytesMaxOf ({ name, recordBytesMax = 0 }: Pick<Settings, 'name' | 'recordBytesMax'>): number {
  return kindOf(name).chargedTo === 'contents' ? LARGE_BLOCK_BYTES_MAX + WRAPPING_BYTES_MAX : recordBytesMax
}

/** Returns the number of partitions that these settings state. */
export function partitionCountOf ({ partitions = 1 }: Pick<Settings, 'partitions'>): number {
  return Math.max(1, partitions)
}

/** Returns the name of the stream that a partition belongs to, which is its own name for any other stream. */
export function wholeNameOf ({ name, partition = 0 }: Pick<Settings, 'name' | 'partition'>): string {
  return partition === 0 ? name : name.slice(0, name.lastIndexOf('/'))
}

/** Returns the name that means this stream alone: `orders/0` for the first of several partitions. */
export function ownNameOf (
  { name, partition, partitions = 1 }: Pick<Settings, 'name' | 'partition' | 'partitions'>
): string {
  return partition == null && partitions > 1 ? `${name}/0` : name
}

/**
 * Returns why a stream with this name can't have so many partitions; undefined if it can.
 *
 * @param withGroups - its name must also leave space for those of its groups. A Kafka topic's name needn't
 */
export function whyNotPartitions (name: string, count: number, { withGroups = true } = {}): string | undefined {
  if (!Number.isSafeInteger(count) || count < 1 || count > PARTITIONS_MAX) {
    return `a stream has 1 to ${PARTITIONS_MAX} partitions, not ${count}`
  }
  if (count === 1) {
    return undefined
  }
  const last = partitionName(name, PARTITIONS_MAX - 1)
  if ([name, last].some(each => kindOf(each).holds !== 'data')) {
    return `${name} can't have partitions, because their names are reserved for the catalog, groups and pipelines`
  }
  const excess = (withGroups ? groupStreamName(last, 'g') : last).length - STREAM_NAME_BYTES_MAX

  return excess > 0
    ? `the name of a stream with partitions has at most ${name.length - excess} characters, not ${name.length}`
    : undefined
}

/** Returns why a stream can't have a key index; undefined if it can. */
export function whyNotKeyIndex ({ name, content }: Pick<Settings, 'name' | 'content'>): string | undefined {
  if (kindOf(name).holds !== 'data') {
    return `keyIndex is not available for ${name}, which is the state of a cluster, a group or a pipeline`
  }

  return content === 'records' ? undefined : `keyIndex needs content records, and ${name} is a stream of bytes`
}

/**
 * Returns why a stream can't have its setting `indexedHeaders`; undefined if it can, or doesn't have it.
 *
 * @internal
 */
export function whyNotIndexedHeaders (
  { indexedHeaders: names = [], keyIndex, compact }: Pick<Settings, 'indexedHeaders' | 'keyIndex' | 'compact'>
): string | undefined {
  if (names.length === 0) {
    return undefined
  }
  if (names.length > INDEXED_HEADERS_MAX) {
    return `indexedHeaders has ${names.length} names, but a stream can index at most ${INDEXED_HEADERS_MAX}`
  }
  // The command line separates names by commas, and a name from its value by an equals sign.
  const invalid = names.find(name => name.length > INDEXED_HEADER_LENGTH_MAX || /^$|[^\x21-\x7e]|[,=]/.test(name))
  if (invalid != null) {
    const rule = `1 to ${INDEXED_HEADER_LENGTH_MAX} printable ASCII characters without spaces, commas and equals signs`
    return `indexedHeaders has the name ${JSON.stringify(invalid)}, which is not ${rule}`
  }
  const repeated = names.find((name, index) => names.indexOf(name) !== index)
  if (repeated != null) {
    return `indexedHeaders has the name ${repeated} twice`
  }
  if (compact != null) {
    return "a stream can't have both indexedHeaders and compact, because a search by a header would return replaced records. Turn one of them off"
  }

  return keyIndex === true ? undefined : 'indexedHeaders needs keyIndex: turn both on or off'
}

/** Returns why a stream can't have its setting `compact`; undefined if it can, or doesn't have it. */
export function whyNotCompact (
  settings: Pick<Settings, 'name' | 'content' | 'keyIndex' | 'compact' | 'partition' | 'partitions'>
): string | undefined {
  const { name, keyIndex, compact } = settings
  if (compact == null) {
    return undefined
  }
  const companion = companionName(partitionName(wholeNameOf(settings), partitionCountOf(settings) - 1))
  if (compact.minLagMs < COMPACT_LAG_MS_MIN || compact.minLagMs > compact.maxLagMs) {
    return `compact.minLagMs must be from ${COMPACT_LAG_MS_MIN} to maxLagMs, ${compact.maxLagMs}, not ${compact.minLagMs}`
  }

  if (keyIndex !== true) {
    return 'compact needs keyIndex: turn both on or off'
  }

  return whyNotKeyIndex(settings)?.replace('keyIndex', 'compact') ??
    (isStreamName(companion) && kindOf(companionName(name)).holds === 'survivors'
      ? undefined
      : `compact is not available for ${name}, because its survivors need a stream with the name ${companion}, which is too long or reserved`)
}

/**
 * Checks settings that a stream is about to get. A compaction removes chosen records, which `erasable` rules out.
 *
 * @throws {InvalidDescriptorError} naming the invalid setting
 */
export function checkNewSettings (settings: Settings): void {
  checkSettings(settings)
  if (settings.compact != null && settings.erasable !== true) {
    throw new InvalidDescriptorError(
      `${settings.name} can only be compacted if it is erasable, because a compaction removes single records. For a table that keeps its history, use only a key index`
    )
  }
}

/** @throws {InvalidDescriptorError} naming the setting that is out of range */
export function checkSettings (settings: Settings): void {
  if (!isStreamName(settings.name)) {
    throw new InvalidDescriptorError(`name ${JSON.stringify(settings.name)} is not ${STREAM_NAME_WORDS}`)
  }
  checkRange('replication', settings.replication, 1, SHARDS_MAX)
  checkRange('segment bytes', settings.segmentBytes, SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX)
  checkRange('batch bytes', settings.batchBytesMax, FRAME_HEADER_BYTES + 8, FRAME_BYTES_MAX)
  if (settings.recordBytesMax != null) {
    checkRange('record bytes', settings.recordBytesMax, FRAME_BYTES_MAX, LARGE_BLOCK_BYTES_MAX)
  }
  if (settings.requireSignatures === true && settings.content !== 'records') {
    throw new InvalidDescriptorError('requireSignatures needs content records, because a signature is a header')
  }
  if (settings.mediaType != null && !isMediaType(settings.mediaType)) {
    throw new InvalidDescriptorError(`mediaType ${JSON.stringify(settings.mediaType)} is not ${MEDIA_TYPE_WORDS}`)
  }
  if (settings.idWindowMs != null) {
    checkRange('id window', settings.idWindowMs, ID_WINDOW_MS_MIN, ID_WINDOW_MS_MAX)
    if (settings.content !== 'records') {
      throw new InvalidDescriptorError('idWindowMs needs content records, because an id is a header of a record')
    }
  }
  if (settings.durability !== 'sync' && settings.durability !== 'interval') {
    throw new InvalidDescriptorError(`durability ${String(settings.durability)} is neither sync nor interval`)
  }
  if (settings.content != null && settings.content !== 'bytes' && settings.content !== 'records') {
    throw new InvalidDescriptorError(`content ${String(settings.content)} is neither bytes nor records`)
  }
  if (settings.compression != null && !COMPRESSIONS.includes(settings.compression)) {
    throw new InvalidDescriptorError(`compression ${settings.compression} is not one of ${COMPRESSIONS.join(', ')}`)
  }
  if (settings.erasable === true && kindOf(settings.name).holds === 'state') {
    throw new InvalidDescriptorError(
      `the data of ${settings.name} can't be erased: it is the state of a cluster, a group or a pipeline`
    )
  }
  if (settings.placedKeys === true && settings.keyIndex !== true) {
    throw new InvalidDescriptorError('placedKeys needs keyIndex')
  }
  const obstacle = whyNotIndexedHeaders(settings) ?? whyNotCompact(settings) ??
    (settings.keyIndex === true ? whyNotKeyIndex(settings) : undefined)
  if (obstacle != null) {
    throw new InvalidDescriptorError(obstacle)
  }
  for (const [role, peers] of Object.entries({
    writers: settings.writers,
    readers: settings.readers,
    admins: settings.admins
  })) {
    checkRange(`number of ${role}`, peers.length, 0, PEERS_MAX)
    const wrong = peers.find(peer => peer !== '*' && !isPeerId(peer))
    if (wrong != null) {
      throw new InvalidDescriptorError(`${role} has ${wrong}, which is neither an Ed25519 peer id nor *`)
    }
  }
  for (const [name, value] of Object.entries(settings.retention ?? {})) {
    checkRange(`retention ${name}`, value, 0, Number.MAX_SAFE_INTEGER)
  }
  checkPartition(settings)
}

function checkPartition (settings: Settings): void {
  const { name, partition = 0 } = settings
  const count = partitionCountOf(settings)
  const reason = whyNotPartitions(wholeNameOf(settings), count, { withGroups: false })
  if (reason != null) {
    throw new InvalidDescriptorError(reason)
  }
  checkRange('partition', partition, 0, count - 1)
  if (partition > 0 && splitPartitionName(name)?.partition !== partition) {
    throw new InvalidDescriptorError(`${name} is not a name of partition ${partition}`)
  }
}

function checkRange (name: string, value: number, least: number, most: number): void {
  if (!Number.isSafeInteger(value) || value < least || value > most) {
    throw new InvalidDescriptorError(`${name} ${value} is not from ${least} to ${most}`)
  }
}

/** Returns true if two settings have the same encoding. */
export function areSameSettings (a: Settings, b: Settings): boolean {
  return bytesEqual(Settings.encode(a), Settings.encode(b))
}

/** Returns true if the list contains `peer` or `*`. */
export function isListed (peers: readonly string[], peer: string): boolean {
  return peers.includes('*') || peers.includes(peer)
}
