/** The settings of a stream as a caller gives them, and their conversion to those in its descriptors. */
import {
  COMPACT_LAG_MS_MIN,
  COMPRESSIONS,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  ID_WINDOW_MS_MAX,
  ID_WINDOW_MS_MIN,
  isStreamName,
  kindOf,
  LARGE_BLOCK_BYTES_MAX,
  PARTITIONS_MAX,
  SEGMENT_BYTES_DEFAULT,
  SEGMENT_BYTES_MAX,
  SEGMENT_BYTES_MIN,
  SHARDS_MAX,
  STREAM_NAME_WORDS,
  whyNotCompact,
  whyNotIndexedHeaders,
  whyNotKeyIndex,
  whyNotPartitions
} from '../chain/index.js'
import { InvalidArgumentError } from '../base/errors.js'
import { custom, flag, group, listOf, oneOf, Options, whole } from '../base/options.js'
import { peersOrAll } from './validators.js'
import { isMediaType, JSON_TYPE, MEDIA_TYPE_WORDS } from '../chain/records/media-type.js'
import type { OptionTable } from '../base/options.js'
import type { Compact, Compression, Content, Settings } from '../chain/index.js'
import type { SettingsChange } from '../protocols/admin/service.js'

/** The settings of a new stream. All have defaults. */
export interface StreamSettings {
  /**
   * Number of partitions, 1 to 1,024. It can only be increased. Each partition has its own master, and keeps the order
   * of its own records. All settings, including `retention`, apply to each partition separately.
   * @default 1
   */
  readonly partitions?: number | undefined
  /**
   * Number of copies (shards) of each segment, 1 to 9. A cluster with fewer nodes keeps fewer. Writes and reads of the
   * open segment need a majority of the shards, so with two shards they need both.
   * @default 3
   */
  readonly replication?: number | undefined
  /** bytes of a segment, 64 KiB to 1 GiB @default 64 MiB */
  readonly segmentBytes?: number | undefined
  /** maximum bytes of a frame, up to 1 MiB and up to an eighth of the segment @default 1 MiB */
  readonly frameBytesMax?: number | undefined
  /**
   * Maximum bytes of a block's data, from 1 MiB to 8 MiB + 64 KiB. A block that exceeds `frameBytesMax` gets a larger
   * frame of its own. The setting can only be increased.
   * @default the size of the largest block that fits into an ordinary frame
   */
  readonly blockBytesMax?: number | undefined
  /** `sync`: every acknowledgement waits for the disks; `interval`: disks are synced within 50 ms @default 'sync' */
  readonly durability?: 'sync' | 'interval' | undefined
  /**
   * which data the nodes store and send compressed. `producer`: only the data that producers have compressed; `zstd`:
   * everything; `none`: nothing. A change applies to new segments @default 'producer'
   */
  readonly compression?: Compression | undefined
  /**
   * With `records`, each record has a value, and may have a key, headers and an id. With `bytes`, it has only its
   * data, so the stream refuses keys, ids, signatures and the erasure of a key. The setting never changes.
   * @default 'records'
   */
  readonly content?: Content | undefined
  /**
   * whether nodes index the keys of records, for tables and reads by key. A stream with this index isn't archived, and
   * can't get more partitions
   * @default false
   */
  readonly keyIndex?: boolean | undefined
  /**
   * Whether masters refuse a record whose key belongs to another partition. Without this setting, a table with several
   * partitions can only be viewed and watched. Turning it on reads the whole stream, to check the existing records.
   * @default true with `keyIndex`
   */
  readonly placedKeys?: boolean | undefined
  /**
   * The names of up to 8 headers that nodes index too, for `where`, `ifNone` and `eraseWhere`. Each has 1 to 64
   * printable ASCII characters, without spaces, commas and equals signs. A change replaces the whole list, and also
   * applies to the existing records. The setting implies `keyIndex`, excludes `compact`, and needs the cluster level 3.
   * @default none
   */
  readonly indexedHeaders?: readonly string[] | undefined
  /** keep only the latest record of each key. It implies `keyIndex` @default false */
  readonly compact?: boolean | CompactOptions | undefined
  /**
   * How long the stream recognizes the id of a record, in ms, from 2 minutes to 31 days. It needs the content
   * `records`, and never changes.
   * @default 24 hours
   */
  readonly idWindowMs?: number | undefined
  /**
   * Makes the stream refuse records without a valid signature. Clients then sign by default. It needs
   * the content `records`, and can't be changed later.
   * @default false
   */
  readonly requireSignatures?: boolean
  /**
   * The media type with which HTTP clients write and read the values, such as `text/plain`. Only the HTTP API checks
   * it, and it can't be changed later. Other types than the default need level 3.
   * @default 'application/json'
   */
  readonly mediaType?: string | undefined
  /** whether the data of individual blocks may be erased later. A change applies to new segments only @default true */
  readonly erasable?: boolean | undefined
  /** peer ids that may append, or `*` for everyone, in addition to admins and grants @default none */
  readonly writers?: readonly string[]
  /** peer ids that may read, or `*` for everyone, in addition to admins and grants @default none */
  readonly readers?: readonly string[]
  /** peer ids that have full access and may grant permissions @default the creator */
  readonly admins?: readonly string[]
  /** the minimum amount of the stream that is kept. Older segments are deleted @default everything */
  readonly retention?: RetentionOptions | undefined
}

/**
 * The options that decide when a stream is compacted. Changing them replaces all three values, so omitted values return
 * to their defaults.
 */
export interface CompactOptions {
  /** the minimum age of a record before it is compacted, in ms @default 2 minutes, which is also the minimum */
  readonly minLagMs?: number | undefined
  /**
   * a compaction starts at the latest when a record or an expired tombstone has waited this long for it, in ms
   * @default 7 days, or `minLagMs` if that is longer
   */
  readonly maxLagMs?: number | undefined
  /** a tombstone stays at least this long after the first compaction that it has survived, in ms @default 1 day */
  readonly tombstoneMs?: number | undefined
}

/** The settings that can change during a stream's life. */
export type ChangeableSettings = Omit<StreamSettings, 'content' | 'idWindowMs' | 'mediaType' | 'requireSignatures'>

/**
 * How much of a stream is kept. A segment is deleted when none of the given limits requires it. Without any limit,
 * everything is kept.
 */
export interface RetentionOptions {
  /** keep at least this many of the newest bytes */
  readonly bytes?: number | undefined
  /** keep all blocks up to this age, in ms */
  readonly ageMs?: number | undefined
  /** keep at least this many of the newest segments. Only segments that were sealed because they were full count */
  readonly segments?: number | undefined
}

const streamName = custom<string>(STREAM_NAME_WORDS, value => typeof value === 'string' && isStreamName(value)).needed

const DAY_MS = 24 * 3_600_000
const COMPACT_OPTIONS = new Options(
  'compact',
  {
    minLagMs: whole(COMPACT_LAG_MS_MIN).or(COMPACT_LAG_MS_MIN),
    maxLagMs: whole(COMPACT_LAG_MS_MIN),
    tombstoneMs: whole(0).or(DAY_MS)
  } satisfies OptionTable<CompactOptions>
)

/** Applies the defaults of the setting `compact`. @throws {InvalidArgumentError} naming the invalid value */
export function resolveCompact (given: true | CompactOptions): Compact {
  const { minLagMs, maxLagMs = Math.max(7 * DAY_MS, minLagMs), tombstoneMs } = COMPACT_OPTIONS.of(
    given === true ? {} : given
  )
  if (minLagMs > maxLagMs) {
    throw new InvalidArgumentError(`compact: minLagMs is ${minLagMs}, which is more than maxLagMs, ${maxLagMs}`)
  }

  return { minLagMs, maxLagMs, tombstoneMs }
}

const SETTINGS_TABLE = {
  replication: whole(1, SHARDS_MAX),
  segmentBytes: whole(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX),
  frameBytesMax: whole(FRAME_HEADER_BYTES + 8, FRAME_BYTES_MAX),
  blockBytesMax: whole(FRAME_BYTES_MAX, LARGE_BLOCK_BYTES_MAX),
  durability: oneOf('sync', 'interval'),
  compression: oneOf(...COMPRESSIONS),
  erasable: flag,
  keyIndex: flag,
  placedKeys: flag,
  indexedHeaders: listOf(custom<string>('the name of a header', value => typeof value === 'string')),
  compact: custom<boolean | CompactOptions>(
    'true, false or an object',
    value => ['boolean', 'object'].includes(typeof value)
  ),
  writers: peersOrAll,
  readers: peersOrAll,
  admins: peersOrAll,
  retention: group<RetentionOptions>({ bytes: whole(1), ageMs: whole(1), segments: whole(1) })
} satisfies OptionTable<Omit<ChangeableSettings, 'partitions'>>

export const STREAM_SETTINGS = new Options(
  'createStream',
  {
    ...SETTINGS_TABLE,
    replication: SETTINGS_TABLE.replication.or(3),
    segmentBytes: SETTINGS_TABLE.segmentBytes.or(SEGMENT_BYTES_DEFAULT),
    frameBytesMax: SETTINGS_TABLE.frameBytesMax.or(FRAME_BYTES_MAX),
    durability: SETTINGS_TABLE.durability.or('sync'),
    erasable: flag.or(true),
    content: oneOf('bytes', 'records'),
    idWindowMs: whole(ID_WINDOW_MS_MIN, ID_WINDOW_MS_MAX),
    mediaType: custom<string>(MEDIA_TYPE_WORDS, isMediaType),
    requireSignatures: flag.notUndefined('accept records without a signature'),
    writers: peersOrAll.or([]).notUndefined("let the cluster's permissions decide"),
    readers: peersOrAll.or([]).notUndefined("let the cluster's permissions decide"),
    admins: peersOrAll.notUndefined("make this client's key the admin"),
    partitions: whole(1, PARTITIONS_MAX)
  } satisfies OptionTable<StreamSettings>
)

const CHANGED_SETTINGS = new Options('alter', SETTINGS_TABLE)

/**
 * Validates the options of a new stream. Its creator is its admin unless others are named.
 *
 * @throws {InvalidArgumentError} naming what is wrong
 */
export function resolveSettings (
  name: string,
  settings: StreamSettings,
  creator: string
): Settings {
  const {
    retention,
    admins = [creator],
    erasable,
    blockBytesMax,
    idWindowMs,
    requireSignatures = false,
    mediaType = JSON_TYPE,
    compression = 'producer',
    compact: compacting = false,
    indexedHeaders = [],
    keyIndex = compacting !== false || indexedHeaders.length > 0,
    placedKeys = keyIndex,
    partitions = 1,
    ...resolved
  } = STREAM_SETTINGS.of(
    settings
  )
  const holdsData = kindOf(name).holds === 'data'
  const { content = holdsData ? 'records' : 'bytes' } = resolved
  const compact = compacting === false ? undefined : resolveCompact(compacting)
  streamName.check(name, 'createStream: name')
  const obstacle = (partitions > 1 ? whyNotPartitions(name, partitions) : undefined) ??
    whyNotIndexedHeaders({ indexedHeaders, keyIndex, compact }) ??
    whyNotCompact({ name, content, keyIndex, compact, partitions }) ??
    (keyIndex ? whyNotKeyIndex({ name, content }) : undefined)
  if (obstacle != null) {
    throw new InvalidArgumentError(`createStream: ${obstacle}`)
  }
  const kept = retention == null || Object.values(retention).every(value => value == null)
    ? {}
    : { retention: resolveRetention(retention) }

  return {
    name,
    ...resolved,
    content,
    ...blockBytesMax == null ? {} : { blockBytesMax },
    ...idWindowMs == null ? {} : { idWindowMs },
    ...requireSignatures ? { requireSignatures } : {},
    ...mediaType === JSON_TYPE ? {} : { mediaType },
    ...compression === 'producer' ? {} : { compression },
    ...keyIndex ? { keyIndex } : {},
    ...placedKeys ? { placedKeys } : {},
    ...indexedHeaders.length > 0 ? { indexedHeaders } : {},
    ...compact == null ? {} : { compact },
    ...partitions > 1 ? { partitions } : {},
    ...erasable && holdsData ? { erasable } : {},
    admins,
    ...kept
  }
}

/**
 * Validates a change of a stream's settings. @throws {InvalidArgumentError} if a setting is invalid or none is given
 */
export function resolveChange (settings: ChangeableSettings): SettingsChange {
  const { retention, compact, ...others } = CHANGED_SETTINGS.of(settings)
  let resolved: object = others
  if (compact === false) {
    resolved = { ...others, compact: { minLagMs: 0, maxLagMs: 0, tombstoneMs: 0 } }
  } else if (compact != null) {
    resolved = { ...others, keyIndex: others.keyIndex ?? true, compact: resolveCompact(compact) }
  }
  if (others.indexedHeaders != null && others.indexedHeaders.length > 0) {
    const { indexedHeaders, keyIndex = true } = others
    const obstacle = whyNotIndexedHeaders({ indexedHeaders, keyIndex })
    if (obstacle != null) {
      throw new InvalidArgumentError(`alter: ${obstacle}`)
    }
    resolved = { ...resolved, keyIndex }
  }
  const change = Object.fromEntries(
    Object.entries(resolved).filter(([, value]) => value !== undefined)
  ) as SettingsChange
  if (retention == null && Object.keys(change).length === 0) {
    throw new InvalidArgumentError('alter: no settings given')
  }

  return retention == null ? change : { ...change, retention: resolveRetention(retention) }
}

function resolveRetention (
  { bytes = 0, ageMs = 0, segments = 0 }: RetentionOptions
): NonNullable<Settings['retention']> {
  return { bytes, ageMs, segments }
}
