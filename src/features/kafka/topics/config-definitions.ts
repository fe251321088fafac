/** Kafka's configs of a topic: their types, their valid values and their defaults in Catenary. */
import { SEGMENT_BYTES_DEFAULT, SEGMENT_BYTES_MIN } from '../../../chain/index.js'

/** Kafka's kinds of resources that have configs */
export const RESOURCE = { topic: 2, node: 4, logger: 8, clientMetrics: 16, group: 32 } as const

/** Kafka's numbers for the types of configs */
export const CONFIG_TYPE = { boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7 } as const

/** how often a member of a group with the consumer protocol sends a heartbeat, in ms. Clients read it as a config */
export const HEARTBEAT_EVERY_MS = 3_000
/** how long a member of a group with the consumer protocol stays in its group without a heartbeat, in ms */
export const SESSION_MS = 45_000

const INT_MAX = 2n ** 31n - 1n
/** Kafka's default for how far a record's timestamp may be ahead, in ms */
export const AFTER_MS_DEFAULT = 3_600_000
const LONG_MAX = 2n ** 63n - 1n
const LONG_MIN = -(2n ** 63n)

interface Values {
  readonly type: typeof CONFIG_TYPE[keyof typeof CONFIG_TYPE]
  /** describes the valid values, for errors */
  readonly expected: string
  isValid(text: string): boolean
}

export interface ConfigDefinition extends Values {
  /**
   * The default value; undefined for a config that only some releases of Kafka have. Such a config is only described if
   * it is set.
   */
  readonly default?: string
  /** the name of the broker's config that provides this config's default */
  readonly ofBroker?: string
}

/** Returns the items of a config that is a list. */
export function itemsOf (text: string): string[] {
  return text.trim() === '' ? [] : text.split(',').map(item => item.trim())
}

function whole (type: Values['type'], min: bigint, max: bigint): Values {
  return {
    type,
    expected: `a whole number from ${min} to ${max}`,
    isValid: text => /^[+-]?\d{1,20}$/.test(text) && BigInt(text) >= min && BigInt(text) <= max
  }
}

export const int = (min: number, max = Number(INT_MAX)): Values => whole(CONFIG_TYPE.int, BigInt(min), BigInt(max))
const long = (min: number | bigint): Values => whole(CONFIG_TYPE.long, BigInt(min), LONG_MAX)

export function oneOf (...values: string[]): Values {
  return { type: CONFIG_TYPE.string, expected: values.join(' or '), isValid: text => values.includes(text) }
}

function listOf (expected: string, item: RegExp): Values {
  return { type: CONFIG_TYPE.list, expected, isValid: text => itemsOf(text).every(one => item.test(one)) }
}

function onlyFalse (reason: string): Values {
  return { type: CONFIG_TYPE.boolean, expected: `false, because ${reason}`, isValid: text => /^false$/i.test(text) }
}

export const BOOLEAN: Values = {
  type: CONFIG_TYPE.boolean,
  expected: 'true or false',
  isValid: text => /^(true|false)$/i.test(text)
}
const RATIO: Values = {
  type: CONFIG_TYPE.double,
  expected: 'a number from 0 to 1',
  isValid: text => text !== '' && Number(text) >= 0 && Number(text) <= 1
}
export const TEXT: Values = { type: CONFIG_TYPE.string, expected: 'text', isValid: () => true }
const REPLICAS = listOf('* or a list of PARTITION:NODE', /^(\*|\d+:\d+)$/)

const TABLE: Record<
  string,
  readonly [values: Values, fallback?: string | number | bigint | boolean, ofBroker?: string]
> = {
  'cleanup.policy': [listOf('a list of delete and compact', /^(delete|compact)$/), 'delete', 'log.cleanup.policy'],
  'compression.gzip.level': [
    { ...int(-1, 9), expected: '-1, or 1 to 9', isValid: text => /^(-1|[1-9])$/.test(text) },
    -1,
    'compression.gzip.level'
  ],
  'compression.lz4.level': [int(1, 17), 9, 'compression.lz4.level'],
  'compression.type': [
    oneOf('producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'),
    'producer',
    'compression.type'
  ],
  'compression.zstd.level': [int(-131_072, 22), 3, 'compression.zstd.level'],
  'delete.retention.ms': [long(0), 86_400_000, 'log.cleaner.delete.retention.ms'],
  'errors.deadletterqueue.group.enable': [BOOLEAN],
  'file.delete.delay.ms': [long(0), 60_000, 'log.segment.delete.delay.ms'],
  'flush.messages': [long(1), LONG_MAX, 'log.flush.interval.messages'],
  'flush.ms': [long(0), LONG_MAX, 'log.flush.interval.ms'],
  'follower.replication.throttled.replicas': [REPLICAS, ''],
  'index.interval.bytes': [int(0), 4096, 'log.index.interval.bytes'],
  'leader.replication.throttled.replicas': [REPLICAS, ''],
  'local.retention.bytes': [long(-2), -2, 'log.local.retention.bytes'],
  'local.retention.ms': [long(-2), -2, 'log.local.retention.ms'],
  'max.compaction.lag.ms': [long(1), LONG_MAX, 'log.cleaner.max.compaction.lag.ms'],
  'max.decompressed.message.bytes': [int(1)],
  'max.message.bytes': [int(0), 1_048_588, 'message.max.bytes'],
  'message.downconversion.enable': [BOOLEAN],
  'message.format.version': [TEXT],
  'message.timestamp.after.max.ms': [long(0), AFTER_MS_DEFAULT, 'log.message.timestamp.after.max.ms'],
  'message.timestamp.before.max.ms': [long(0), LONG_MAX, 'log.message.timestamp.before.max.ms'],
  'message.timestamp.difference.max.ms': [long(0)],
  'message.timestamp.type': [oneOf('CreateTime', 'LogAppendTime'), 'CreateTime', 'log.message.timestamp.type'],
  'min.cleanable.dirty.ratio': [RATIO, 0.5, 'log.cleaner.min.cleanable.ratio'],
  'min.compaction.lag.ms': [long(0), 0, 'log.cleaner.min.compaction.lag.ms'],
  'min.insync.replicas': [int(1), 2, 'min.insync.replicas'],
  preallocate: [BOOLEAN, false, 'log.preallocate'],
  'remote.copy.lag.bytes': [long(-1)],
  'remote.copy.lag.ms': [long(-1)],
  'remote.log.copy.disable': [BOOLEAN, false],
  'remote.log.delete.on.disable': [BOOLEAN, false],
  'remote.storage.enable': [BOOLEAN, false],
  'retention.bytes': [long(LONG_MIN), -1, 'log.retention.bytes'],
  'retention.ms': [long(-1), -1, 'log.retention.ms'],
  'segment.bytes': [int(SEGMENT_BYTES_MIN), SEGMENT_BYTES_DEFAULT, 'log.segment.bytes'],
  'segment.index.bytes': [int(4), 10_485_760, 'log.index.size.max.bytes'],
  'segment.jitter.ms': [long(0), 0, 'log.roll.jitter.ms'],
  'segment.ms': [long(1), 604_800_000, 'log.roll.ms'],
  'unclean.leader.election.enable': [
    onlyFalse('committed records are never given up for availability'),
    false,
    'unclean.leader.election.enable'
  ]
}

/** The configs of a topic, by name. */
export const TOPIC_CONFIGS: ReadonlyMap<string, ConfigDefinition> = new Map(
  Object.entries(TABLE).map(([name, [values, fallback, ofBroker]]) => [
    name,
    { ...values, default: fallback?.toString(), ofBroker }
  ])
)
