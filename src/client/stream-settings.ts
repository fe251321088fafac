/**
 * The settings of a stream as a caller gives them, and their conversion to those in its descriptors. The table
 * `DECLARED_SETTINGS` is the source for the validation, the flags, the comparison of `ifExists` and the display.
 */
import {
  COMPACT_LAG_MS_MIN,
  COMPRESSIONS,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  ID_WINDOW_MS_MAX,
  ID_WINDOW_MS_MIN,
  idWindowMsOf,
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
import { custom, group, listOf, Options, whole } from '../base/options.js'
import { FIXED_SETTINGS } from '../protocols/admin/field-types.js'
import { formatCompact, formatRetention } from './format-settings.js'
import { choiceValue, durationValue, numberValue, peersValue, sizeValue, switchValue } from './setting-declaration.js'
import { isMediaType, JSON_TYPE, MEDIA_TYPE_WORDS } from '../chain/records/media-type.js'
import type { OptionTable, Validator } from '../base/options.js'
import type { SettingDeclaration } from './setting-declaration.js'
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
   * Number of copies of each segment, 1 to 9. A cluster with fewer nodes keeps fewer. Writes and reads of the
   * open segment need a majority of the copies, so with two copies they need both.
   * @default 3
   */
  readonly replication?: number | undefined
  /** bytes of a segment, 64 KiB to 1 GiB @default 64 MiB */
  readonly segmentBytes?: number | undefined
  /** maximum bytes of a batch, up to 1 MiB and up to an eighth of the segment @default 1 MiB */
  readonly batchBytesMax?: number | undefined
  /**
   * Maximum bytes of a record's data, from 1 MiB to 8 MiB + 64 KiB. A record that exceeds `batchBytesMax` gets a larger
   * batch of its own. The setting can only be increased.
   * @default the size of the largest record that fits into an ordinary batch
   */
  readonly recordBytesMax?: number | undefined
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
   * whether nodes index the keys of records, for tables and reads by key. A stream with this index can't get
   * more partitions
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
   * applies to the existing records. The setting implies `keyIndex`, and excludes `compact`.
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
   * it, and it can't be changed later.
   * @default 'application/json'
   */
  readonly mediaType?: string | undefined
  /** whether the data of individual records may be erased later. A change applies to new segments only @default true */
  readonly erasable?: boolean | undefined
  /** peer ids that may append to an internal stream, or `*` for everyone. Other streams use grants @internal */
  readonly writers?: readonly string[]
  /** like `writers`, for reads @internal */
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
  /** keep all records up to this age, in ms */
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

/** Declares each setting once, in the order in which the help and `stream info` list them. */
const DECLARATIONS = {
  partitions: {
    ...numberValue(1, PARTITIONS_MAX),
    flag: 'partitions',
    help: 'number of partitions, each with its own master; it can only grow, and most keys then move to another one',
    label: 'partitions',
    absent: 1
  },
  replication: {
    ...numberValue(1, SHARDS_MAX),
    flag: 'replication',
    help: `copies of each segment, 1 to ${SHARDS_MAX}`,
    label: 'replication',
    default: 3
  },
  segmentBytes: {
    ...sizeValue(SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX),
    flag: 'segment-size',
    help: 'bytes of a segment, 64KiB to 1GiB',
    label: 'segment size',
    default: SEGMENT_BYTES_DEFAULT
  },
  batchBytesMax: {
    ...sizeValue(FRAME_HEADER_BYTES + 8, FRAME_BYTES_MAX),
    flag: 'batch-size',
    isAdvanced: true,
    help: 'maximum bytes of a batch, up to 1MiB; it can only be increased',
    label: 'batch size',
    default: FRAME_BYTES_MAX
  },
  recordBytesMax: {
    ...sizeValue(FRAME_BYTES_MAX, LARGE_BLOCK_BYTES_MAX),
    flag: 'record-size',
    help:
      'allow records that are larger than a batch: 1MiB to 8256KiB, which fits a value of 8MiB; it can only be increased',
    label: 'record size'
  },
  durability: {
    ...choiceValue('sync', 'interval'),
    flag: 'durability',
    help: 'sync: an ack waits for the disks; interval: they follow within 50 ms',
    label: 'durability',
    default: 'sync'
  },
  compression: {
    ...choiceValue(...COMPRESSIONS),
    flag: 'compression',
    help: 'which data is stored compressed. producer: what arrives compressed; zstd: all of it',
    label: 'compression',
    absent: 'producer',
    isAlwaysShown: true
  },
  content: {
    ...choiceValue('bytes', 'records'),
    flag: 'content',
    help: 'records: each has a value, and may have a key, headers and an id; bytes: only data',
    label: 'content',
    default: 'records',
    absent: 'bytes',
    isAlwaysShown: true
  },
  mediaType: {
    validator: custom<string>(MEDIA_TYPE_WORDS, isMediaType),
    takes: { kind: 'text', word: 'type' },
    flag: 'media-type',
    help: 'the type of the values for HTTP clients, such as text/plain',
    label: 'media type',
    absent: JSON_TYPE
  },
  keyIndex: {
    ...switchValue,
    flag: 'key-index',
    help: 'index the keys of all records, for tables and reads by key; excludes more partitions',
    label: 'key index',
    format: (_, { placedKeys, partitions }) => placedKeys === true || partitions == null ? 'yes' : 'for views only'
  },
  // It has neither a flag nor a row, because it follows `keyIndex`, whose row shows the exception.
  placedKeys: switchValue,
  indexedHeaders: {
    validator: listOf(custom<string>('the name of a header', value => typeof value === 'string')),
    takes: { kind: 'names' },
    flag: 'indexed-headers',
    help: "index these headers of all records, such as type,customer; implies --key-index. '' indexes none",
    label: 'indexed headers',
    absent: []
  },
  compact: {
    validator: custom<boolean | CompactOptions>(
      'true, false or an object',
      value => ['boolean', 'object'].includes(typeof value)
    ),
    takes: { kind: 'compact' },
    flag: 'compact',
    help: 'keep only the latest record of each key; implies --key-index',
    label: 'compact',
    format: (_, { compact }) => formatCompact(compact!),
    compared: ({ compact }) => ({
      compact: compact != null,
      'compact.minLagMs': compact?.minLagMs,
      'compact.maxLagMs': compact?.maxLagMs,
      'compact.tombstoneMs': compact?.tombstoneMs
    })
  },
  idWindowMs: {
    ...durationValue(ID_WINDOW_MS_MIN, ID_WINDOW_MS_MAX),
    flag: 'id-window',
    help: "how long a record's id is recognized",
    label: 'id window',
    absent: idWindowMsOf({})
  },
  requireSignatures: {
    ...switchValue,
    ifLeftOut: 'accept records without a signature',
    flag: 'require-signatures',
    help: 'refuse records that their writer has not signed',
    label: 'signatures',
    format: () => 'required'
  },
  erasable: {
    ...switchValue,
    flag: 'erasable',
    help: 'the data of single records may be erased later; a change applies to new segments',
    label: 'erasable',
    default: true,
    isAlwaysShown: true
  },
  retention: {
    validator: group<RetentionOptions>({ bytes: whole(1), ageMs: whole(1), segments: whole(1) }),
    takes: { kind: 'retention' },
    flag: 'retention',
    help:
      'minimum retention: an age such as 7d, a size such as 50GiB, a number such as 20segments, or all; can be repeated',
    label: 'retention',
    isAlwaysShown: true,
    format: (_, { retention }) => formatRetention(retention),
    compared: ({ retention }) => ({ retention: limitsOf(retention) })
  },
  writers: {
    ...peersValue,
    ifLeftOut: "let the cluster's permissions decide",
    label: 'writers',
    default: []
  },
  readers: {
    ...peersValue,
    ifLeftOut: "let the cluster's permissions decide",
    label: 'readers',
    default: []
  },
  admins: {
    ...peersValue,
    ifLeftOut: "make this client's key the admin",
    flag: 'admins',
    help: 'name or peer id of a key that may change and lock it, or *; can be repeated, and sets the whole list',
    label: 'admins'
  }
} satisfies { readonly [Name in SettingName]: SettingDeclaration<NonNullable<StreamSettings[Name]>> }

/** @internal */
export type SettingName = keyof Required<StreamSettings>

/** A declaration with its name, and with the knowledge of whether `alter` refuses the setting. @internal */
export type DeclaredSetting = SettingDeclaration<unknown> & { readonly name: SettingName, readonly isFixed: boolean }

/** @internal */
export const DECLARED_SETTINGS: readonly DeclaredSetting[] = Object.entries(DECLARATIONS).map((
  [name, declaration]
) => ({
  ...declaration as SettingDeclaration<unknown>,
  name: name as SettingName,
  isFixed: name !== 'partitions' && FIXED_SETTINGS.some(fixed => fixed === name)
}))

/** The settings that have a value after the validation of a new stream's settings. */
type DefaultedName = {
  [Name in SettingName]: typeof DECLARATIONS[Name] extends { readonly default: unknown } ? Name : never
}[SettingName]
type CreateTable = {
  readonly [Name in SettingName]: Validator<
    NonNullable<StreamSettings[Name]>,
    Name extends DefaultedName ? never : undefined
  >
}

function validatorAtCreation ({ validator, default: value, ifLeftOut }: DeclaredSetting): Validator<unknown, unknown> {
  const defaulted = value === undefined ? validator : validator.or(value)

  return ifLeftOut == null ? defaulted : defaulted.notUndefined(ifLeftOut)
}

const STREAM_SETTINGS = new Options(
  'createStream',
  Object.fromEntries(DECLARED_SETTINGS.map(setting => [setting.name, validatorAtCreation(setting)])) as CreateTable
)

const CHANGED_SETTINGS = new Options(
  'alter',
  Object.fromEntries(
    DECLARED_SETTINGS
      .filter(({ name, isFixed }) => !isFixed && name !== 'partitions')
      .map(({ name, validator }) => [name, validator])
  ) as OptionTable<Omit<ChangeableSettings, 'partitions'>>
)

/** Formats the limits of a retention under the names that they have in the library. */
function limitsOf (retention: Settings['retention']): string {
  const limits = Object.entries(retention ?? {}).filter(([, limit]) => limit > 0).sort()

  return limits.length === 0 ? 'unlimited' : `{ ${limits.map(limit => limit.join(': ')).join(', ')} }`
}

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
    recordBytesMax,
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
  streamName.check(name, 'createStream: name')
  const holdsData = kindOf(name).holds === 'data'
  // Internal streams have formats of their own.
  const content = holdsData ? resolved.content : settings.content ?? 'bytes'
  const compact = compacting === false ? undefined : resolveCompact(compacting)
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
    ...recordBytesMax == null ? {} : { recordBytesMax },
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
