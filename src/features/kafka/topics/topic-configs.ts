/** Checks the configs of topics, turns them into settings of streams, and describes them. */
import {
  COMPACT_LAG_MS_MIN,
  LARGE_BLOCK_BYTES_MAX,
  majority,
  SEGMENT_BYTES_DEFAULT,
  SEGMENT_BYTES_MAX
} from '../../../chain/index.js'
import { checkConfigsSize } from '../../../cluster/state/kafka-configs.js'
import { CONFIG_TYPE, HEARTBEAT_EVERY_MS, itemsOf, SESSION_MS, TOPIC_CONFIGS } from './config-definitions.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { resolveCompact } from '../../../client/stream-settings.js'
import type { Logger } from '../../../base/log.js'
import type { Compact, Compression, Settings } from '../../../chain/index.js'
import type { KafkaConfigs } from '../../../chain/pb/catalog.pb.js'
import type { RetentionOptions } from '../../../client/stream-settings.js'
import type { KafkaDefaults } from '../../../protocols/admin/service.js'
import type { ConfigDefinition } from './config-definitions.js'

export const REPLICATION_DEFAULT = 3
/** where a config's value comes from, by Kafka's numbers */
export const SOURCE = { topic: 1, cluster: 3, default: 5, group: 8 } as const
/** the configs that determine a stream's retention */
export const RETENTION_CONFIGS: readonly string[] = ['cleanup.policy', 'retention.bytes', 'retention.ms']
/** the configs that determine a stream's setting `compact` */
export const COMPACT_CONFIGS: readonly string[] = [
  'cleanup.policy',
  'delete.retention.ms',
  'max.compaction.lag.ms',
  'min.compaction.lag.ms'
]
/**
 * The setting `compression` for each value of `compression.type` that nodes support. The other codecs act like
 * `producer`, because using zstd instead would break consumers that lack zstd.
 */
const COMPRESSION_OF = new Map<string | undefined, Compression>([
  ['producer', 'producer'],
  ['uncompressed', 'none'],
  ['zstd', 'zstd']
])
/** matches the broker configs that have no default in Kafka, and therefore aren't listed as synonyms */
const UNSET_IN_BROKERS = /^log\.(flush\.interval|retention|roll|roll\.jitter)\.ms$/
/** what to do instead of setting these configs */
const IGNORED_CONFIGS = new Map([
  ['local.retention.bytes', 'Use local.retention.ms'],
  ['segment.ms', 'Use segment.bytes. A retention seals a quiet segment automatically']
])
const OFFSETS_RETENTION_MINUTES = 7 * 24 * 60

/** The values of the configs that are set on a topic, by name. */
export type Configs = ReadonlyMap<string, string>

/** A config as clients get it. */
export interface DescribedConfig {
  readonly name: string
  readonly value: string
  readonly configSource: typeof SOURCE[keyof typeof SOURCE]
  readonly configType: number
}

export function configsFrom (stored: KafkaConfigs | undefined): Configs {
  return new Map(stored?.entries.map(({ name, value = '' }) => [name, value]))
}

export function storedConfigs (configs: Configs): KafkaConfigs {
  return { entries: [...configs].map(([name, value]) => ({ name, value })) }
}

/**
 * Validates configs, and removes the spaces around their values. The values stay as they are otherwise, even if nodes
 * apply another value, because tools compare what they read with what they have set.
 *
 * @throws {KafkaError} naming the invalid config
 */
export function checkConfigs (given: ReadonlyArray<{ readonly name: string, readonly value: string | null }>): Configs {
  const configs = checkValues(TOPIC_CONFIGS, 'topic', given)
  if (Number(configs.get('min.compaction.lag.ms')) > Number(configs.get('max.compaction.lag.ms'))) {
    throw new KafkaError(KAFKA.invalidConfig, 'min.compaction.lag.ms must not be above max.compaction.lag.ms')
  }
  const tooLarge = checkConfigsSize(storedConfigs(configs))
  if (tooLarge != null) {
    throw new KafkaError(KAFKA.invalidConfig, tooLarge.message)
  }

  return configs
}

/** Validates each config against its definition, and trims its value. @throws {KafkaError} naming the invalid config */
export function checkValues (
  definitions: ReadonlyMap<string, ConfigDefinition>,
  resource: 'topic' | 'group',
  given: ReadonlyArray<{ readonly name: string, readonly value?: string | null }>
): Configs {
  return new Map(given.map(({ name, value }) => {
    const definition = definitions.get(name)
    if (definition == null) {
      throw new KafkaError(KAFKA.invalidConfig, `Unknown ${resource} config: ${name}`)
    }
    if (value == null || !definition.isValid(value.trim())) {
      throw new KafkaError(KAFKA.invalidConfig, `${name} must be ${definition.expected}, but is ${value}`)
    }
    return [name, value.trim()]
  }))
}

/** Returns the changes that turn some configs into others, as the catalog's commands have them. */
export function differencesOf (before: Configs, after: Configs): KafkaConfigs['entries'] {
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter(name => before.get(name) !== after.get(name)).map(name => ({ name, value: after.get(name) }))
}

/** Returns true if Kafka clients get the time of a record's append instead of the producer's timestamp. */
export function hasAppendTime (configs: Configs): boolean {
  return configs.get('message.timestamp.type') === 'LogAppendTime'
}

/** Logs a warning for each new config that has no effect, although its author probably relies on it to free space. */
export function warnOfIgnoredConfigs (log: Logger, topic: string, changes: KafkaConfigs['entries']): void {
  for (const { name, value } of changes) {
    const remedy = IGNORED_CONFIGS.get(name)
    if (remedy != null && value != null && value !== TOPIC_CONFIGS.get(name)!.default) {
      log.warn('the config %s of topic %s has no effect. %s', name, topic, remedy)
    }
  }
}

/** Returns the items of `cleanup.policy`. */
export function cleanupOf (configs: Configs): string[] {
  return itemsOf(configs.get('cleanup.policy') ?? 'delete')
}

/** Returns the settings of a topic's streams. As in Kafka, a retention only applies with the policy `delete`. */
export function settingsFor (
  configs: Configs
): { retention: RetentionOptions, segmentBytes: number, compact: Compact | false, compression: Compression } {
  const limit = (name: string): number | undefined => {
    const value = Number(configs.get(name))
    return cleanupOf(configs).includes('delete') && Number.isSafeInteger(value) && value >= 0
      ? Math.max(1, value)
      : undefined
  }

  return {
    retention: { ageMs: limit('retention.ms'), bytes: limit('retention.bytes') },
    segmentBytes: Math.min(SEGMENT_BYTES_MAX, Number(configs.get('segment.bytes') ?? SEGMENT_BYTES_DEFAULT)),
    compact: cleanupOf(configs).includes('compact') && compactFor(configs),
    compression: COMPRESSION_OF.get(configs.get('compression.type')) ?? 'producer'
  }
}

/**
 * Returns `max.message.bytes` for a topic that doesn't set it. Usually that is Kafka's default. If a native client has
 * chosen a `recordBytesMax` below the largest possible, that size is returned instead. The largest `recordBytesMax`
 * doesn't count as a choice: every stream that a Kafka client creates has it, because a compressed batch may unpack to
 * a large record.
 */
export function messageBytesDefault ({ recordBytesMax }: Pick<Settings, 'recordBytesMax'>): number {
  return recordBytesMax == null || recordBytesMax === LARGE_BLOCK_BYTES_MAX
    ? Number(TOPIC_CONFIGS.get('max.message.bytes')!.default)
    : recordBytesMax
}

/**
 * Returns the setting `compact` for a topic's configs. A compaction lag below Catenary's minimum is raised to that
 * minimum. If `max.compaction.lag.ms` isn't set, Catenary's default applies instead of Kafka's, which is infinite.
 */
function compactFor (configs: Configs): Compact {
  const ms = (name: string): number | undefined =>
    configs.has(name) ? Math.min(Number(configs.get(name)), Number.MAX_SAFE_INTEGER) : undefined
  const minLagMs = Math.max(COMPACT_LAG_MS_MIN, ms('min.compaction.lag.ms') ?? 0)
  const maxLagMs = ms('max.compaction.lag.ms')

  return resolveCompact({
    minLagMs,
    maxLagMs: maxLagMs && Math.max(minLagMs, maxLagMs),
    tombstoneMs: ms('delete.retention.ms')
  })
}

/**
 * Returns the configs that a stream's settings contradict, with their true values. This happens when a native client
 * changes the settings.
 */
export function overriddenBy (
  configs: Configs,
  { retention, segmentBytes, compact, compression = 'producer' }: Settings
): Configs {
  const wanted = settingsFor(configs)
  const overridden = new Map<string, string>()
  for (
    const [name, expected = 0, actual = 0] of [
      ['retention.bytes', wanted.retention.bytes, retention?.bytes],
      ['retention.ms', wanted.retention.ageMs, retention?.ageMs],
      ['segment.bytes', wanted.segmentBytes, segmentBytes]
    ] as const
  ) {
    if (actual !== expected) {
      overridden.set(name, `${actual === 0 ? -1 : actual}`)
    }
  }
  if (compression !== wanted.compression) {
    overridden.set('compression.type', compression === 'none' ? 'uncompressed' : compression)
  }
  const lags = compactFor(configs)
  for (
    const [name, field] of [
      ['delete.retention.ms', 'tombstoneMs'],
      ['max.compaction.lag.ms', 'maxLagMs'],
      ['min.compaction.lag.ms', 'minLagMs']
    ] as const
  ) {
    if (compact != null && compact[field] !== lags[field]) {
      overridden.set(name, `${compact[field]}`)
    }
  }
  if (
    (retention != null && !cleanupOf(configs).includes('delete')) || (compact != null) !== (wanted.compact !== false)
  ) {
    const compacting = retention == null ? 'compact' : 'compact,delete'
    overridden.set('cleanup.policy', compact == null ? 'delete' : compacting)
  }

  return overridden
}

/** Returns all configs of a topic: those that are set, and the defaults of the others. */
export function describeTopic (
  configs: Configs,
  settings: Pick<Settings, 'replication' | 'recordBytesMax'>
): DescribedConfig[] {
  const defaults = new Map([
    ['max.message.bytes', `${messageBytesDefault(settings)}`],
    ['min.insync.replicas', `${majority(settings.replication)}`]
  ])

  return [...TOPIC_CONFIGS].flatMap(([name, { type: configType, default: fallback }]) => {
    const value = configs.get(name) ?? defaults.get(name) ?? fallback
    return value == null
      ? []
      : { name, value, configType, configSource: configs.has(name) ? SOURCE.topic : sourceOfUnset(name) }
  })
}

/**
 * MirrorMaker doesn't copy a config that is described as a default. Kafka would then apply its own default for
 * `retention.ms`, and delete all records that are older than seven days.
 */
function sourceOfUnset (name: string): DescribedConfig['configSource'] {
  return name === 'retention.ms' ? SOURCE.cluster : SOURCE.default
}

/**
 * Returns the sources of a config's value, in the order of precedence: first the topic's own config, and then the
 * broker's config.
 */
export function synonymsOf (
  { name, value, configSource: source }: DescribedConfig,
  isOfTopic: boolean
): Array<{ name: string, value: string | undefined, source: number }> {
  const { ofBroker, default: fallback } = (isOfTopic ? TOPIC_CONFIGS.get(name) : undefined) ?? {}
  const isSet = !isOfTopic || source === SOURCE.topic
  const inherited = isSet ? { value: fallback, source: SOURCE.default } : { value, source }

  return [
    ...isSet ? [{ name, value, source }] : [],
    ...ofBroker == null || UNSET_IN_BROKERS.test(ofBroker)
      ? []
      : [{ name: ofBroker, ...inherited }]
  ]
}

/** Returns the configs of a consumer group. They are the same for all groups, and can't be changed. */
export function describeGroup (): DescribedConfig[] {
  return Object.entries({
    'consumer.heartbeat.interval.ms': HEARTBEAT_EVERY_MS,
    'consumer.session.timeout.ms': SESSION_MS
  })
    .map(([name, ms]) => ({ name, value: `${ms}`, configType: CONFIG_TYPE.int, configSource: SOURCE.default }))
}

/** Returns the configs of a node, from which tools learn the defaults for topics. */
export function describeNode (
  { partitions, autoCreateTopics }: KafkaDefaults,
  { nodeId, nodes }: { readonly nodeId: number, readonly nodes: number }
): DescribedConfig[] {
  const replication = Math.min(REPLICATION_DEFAULT, nodes)
  const config = (name: string, value: string | number | boolean, isDefault = true): DescribedConfig => ({
    name,
    value: `${value}`,
    configType: typeof value === 'number'
      ? CONFIG_TYPE.int
      : CONFIG_TYPE[typeof value === 'string' ? 'string' : 'boolean'],
    configSource: isDefault ? SOURCE.default : SOURCE.cluster
  })

  return [
    config('auto.create.topics.enable', autoCreateTopics, autoCreateTopics),
    config('broker.id', nodeId),
    config('default.replication.factor', replication),
    config('delete.topic.enable', true),
    config('inter.broker.protocol.version', '4.0'),
    config('node.id', nodeId),
    config('num.partitions', partitions, partitions === 1),
    config('offsets.retention.minutes', OFFSETS_RETENTION_MINUTES),
    ...describeTopic(new Map(), { replication }).flatMap(described => {
      const name = TOPIC_CONFIGS.get(described.name)!.ofBroker
      return name == null ? [] : { ...described, name, configSource: SOURCE.default }
    })
  ]
}
