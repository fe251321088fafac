/** A stream's settings, as each of its descriptors carries them. */
import { InvalidDescriptorError } from '../base/errors.js'
import { FRAME_BYTES_MAX, FRAME_HEADER_BYTES } from './frame.js'
import { isPeerId } from './ids.js'
import { PARTITIONS_MAX, PEERS_MAX, SHARDS_MAX } from './pb/options.pb.js'
import type { Settings } from './pb/descriptor.pb.js'

export { PARTITIONS_MAX, PEERS_MAX, SHARDS_MAX }
export type { Compact, Retention, Settings } from './pb/descriptor.pb.js'
export type { Content, Durability } from './pb/field-types.js'

export const SEGMENT_BYTES_MIN = 64 * 1024
export const SEGMENT_BYTES_MAX = 1024 * 1024 * 1024
export const SEGMENT_BYTES_DEFAULT = 64 * 1024 * 1024
/** the lowest `compact.minLagMs`: a writer's retry must still find its blocks */
export const COMPACT_LAG_MS_MIN = 120_000
/** most bytes of a stream's name */
export const STREAM_NAME_BYTES_MAX = 255
/** name of a cluster's own first stream */
export const CATALOG_NAME = 'catalog'

/** describes valid stream names */
export const STREAM_NAME_WORDS = `1 to ${STREAM_NAME_BYTES_MAX} printable ASCII characters without spaces`

export function isStreamName (name: string): boolean {
  return /^[\x21-\x7e]+$/.test(name) && name.length <= STREAM_NAME_BYTES_MAX
}

const GROUPS = '/groups/'
const PIPELINES = '/pipelines/'
const COMPANION = '/compacted'

/** Returns the name of the stream in which a consumer group keeps its state. */
export function groupStreamName (source: string, group: string): string {
  return `${source}${GROUPS}${group}`
}

/** Returns the name of the stream in which a pipeline keeps its checkpoints. */
export function pipelineStreamName (target: string, pipeline: string): string {
  return `${target}${PIPELINES}${pipeline}`
}

/** Returns the target stream of a pipeline, given the name of the pipeline's own stream; undefined for other names. */
export function targetOfPipelineStream (name: string): string | undefined {
  const at = name.lastIndexOf(PIPELINES)

  return at <= 0 ? undefined : name.slice(0, at)
}

/** Returns the name of the pipeline that reads one partition of the source. */
export function pairName (name: string, source: number): string {
  return source === 0 ? name : `${name}@${source}`
}

/** Returns the name of a whole pipeline, given that of one of its pairs. */
export function wholePipelineName (pair: string): string {
  return pair.replace(/@[1-9]\d{0,3}$/, '')
}

/** Returns true for the name of a consumer group's stream, which only nodes and operators create and write. */
export function isGroupStreamName (name: string): boolean {
  return name.includes(GROUPS)
}

/** the streams of the coordinators of transactions have a number after this */
export const TRANSACTION_STREAM_PREFIX = groupStreamName('', 'transactions-')

/** Returns true for the name of a stream in which transactions stage their records. */
export function isTransactionStreamName (name: string): boolean {
  return name.startsWith(TRANSACTION_STREAM_PREFIX)
}

/** Returns the name of a stream's companion, which has the survivors of its compactions. */
export function companionName (stream: string): string {
  return `${stream}${COMPANION}`
}

/** Returns true for the name of a companion, which only nodes create and write. */
export function isCompanionName (name: string): boolean {
  return name.endsWith(COMPANION) && !isGroupStreamName(name) && targetOfPipelineStream(name) == null
}

/** Returns the name of the stream whose permissions and quota apply to a group or a companion; others unchanged. */
export function governingName (name: string): string {
  return isCompanionName(name) ? name.slice(0, -COMPANION.length) : sourceOfGroupStream(name)
}

/** Returns true for the name of a companion, or of a stream that a group or a pipeline keeps its own state in. */
export function isInternalStreamName (name: string): boolean {
  return isGroupStreamName(name) || targetOfPipelineStream(name) != null || isCompanionName(name)
}

/**
 * Returns true if `name` is an internal stream that belongs to `stream`: its companion, that of one of its groups, or
 * that of a pipeline that writes to it.
 */
export function belongsTo (name: string, stream: string): boolean {
  return name === companionName(stream) || [GROUPS, PIPELINES].some(kind => name.startsWith(`${stream}${kind}`))
}

/**
 * Returns the name of the stream that a group reads, given the name of the group's own stream; returns any other name
 * unchanged.
 */
export function sourceOfGroupStream (name: string): string {
  return name.split(GROUPS, 1)[0]!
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

  return whole == null || Number(digits) >= PARTITIONS_MAX || isInternalStreamName(name)
    ? undefined
    : { whole, partition: Number(digits) }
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
  if (name === CATALOG_NAME || isInternalStreamName(last)) {
    return `${name} can't have partitions, because their names are reserved for the catalog, groups and pipelines`
  }
  const excess = (withGroups ? groupStreamName(last, 'g') : last).length - STREAM_NAME_BYTES_MAX

  return excess > 0
    ? `the name of a stream with partitions has at most ${name.length - excess} characters, not ${name.length}`
    : undefined
}

/** Returns why a stream can't have a key index; undefined if it can. */
export function whyNotKeyIndex ({ name, content }: Pick<Settings, 'name' | 'content'>): string | undefined {
  if (name === CATALOG_NAME || isInternalStreamName(name)) {
    return `keyIndex is not available for ${name}, which is the state of a cluster, a group or a pipeline`
  }

  return content === 'records' ? undefined : `keyIndex needs content records, and the blocks of ${name} have no keys`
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
    (isStreamName(companion) && isCompanionName(companionName(name))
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
  checkRange('frame bytes', settings.frameBytesMax, FRAME_HEADER_BYTES + 8, FRAME_BYTES_MAX)
  if (settings.durability !== 'sync' && settings.durability !== 'interval') {
    throw new InvalidDescriptorError(`durability ${String(settings.durability)} is neither sync nor interval`)
  }
  if (settings.content != null && settings.content !== 'bytes' && settings.content !== 'records') {
    throw new InvalidDescriptorError(`content ${String(settings.content)} is neither bytes nor records`)
  }
  const isState = settings.name === CATALOG_NAME || isInternalStreamName(settings.name)
  if (settings.erasable === true && isState && !isCompanionName(settings.name)) {
    throw new InvalidDescriptorError(
      `the data of ${settings.name} can't be erased: it is the state of a cluster, a group or a pipeline`
    )
  }
  const obstacle = whyNotCompact(settings) ?? (settings.keyIndex === true ? whyNotKeyIndex(settings) : undefined)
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
      throw new InvalidDescriptorError(`${role} has ${wrong}, which is neither a peer id nor *`)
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

/** Returns true if the list contains `peer` or `*`. */
export function isListed (peers: readonly string[], peer: string): boolean {
  return peers.includes('*') || peers.includes(peer)
}
