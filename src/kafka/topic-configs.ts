/** Kafka's configurations of a topic, as settings of its streams. */
import {
  FRAME_BYTES_MAX,
  majority,
  SEGMENT_BYTES_DEFAULT,
  SEGMENT_BYTES_MAX,
  SEGMENT_BYTES_MIN
} from '../chain/index.js'
import { KAFKA, KafkaError } from './errors.js'
import type { StreamSettings } from '../client/options.js'
import type { KafkaDefaults } from '../protocols/admin/service.js'
import type { Settings } from '../chain/index.js'

/** these only tune how Kafka works with its files, or turn off what doesn't exist here */
const IGNORED = new Set([
  'compression.type',
  'compression.gzip.level',
  'compression.lz4.level',
  'compression.zstd.level',
  'delete.retention.ms',
  'file.delete.delay.ms',
  'flush.messages',
  'flush.ms',
  'index.interval.bytes',
  'max.compaction.lag.ms',
  'message.downconversion.enable',
  'message.format.version',
  'message.timestamp.after.max.ms',
  'message.timestamp.before.max.ms',
  'message.timestamp.difference.max.ms',
  'min.cleanable.dirty.ratio',
  'min.compaction.lag.ms',
  'preallocate',
  'segment.index.bytes',
  'segment.jitter.ms',
  'segment.ms'
])
export const REPLICATION_DEFAULT = 3
const POLICIES = ['delete', 'compact']

export interface Config {
  readonly name: string
  readonly value: string | null
}

/** A configuration as clients get it. */
export interface DescribedConfig extends Config {
  readonly readOnly: boolean
  readonly isDefault: boolean
  /** 1: set for this topic, 3: set for all nodes, 5: a default */
  readonly configSource: 1 | 3 | 5
  /** 1: bool, 2: text, 3: int, 5: long, 7: list */
  readonly configType: number
}

/** Returns the settings for a new topic's streams. @throws {KafkaError} naming the configuration that isn't possible */
export function settingsFor (configs: readonly Config[], replication: number): StreamSettings {
  const given = new Map(configs.flatMap(({ name, value }) => value == null || IGNORED.has(name) ? [] : [[name, value]]))
  const take = (name: string): string | undefined => {
    const value = given.get(name)
    given.delete(name)
    return value
  }
  const number = (name: string, min: number, max: number): number | undefined => {
    const text = take(name)
    const value = Number(text)
    if (text != null && (!Number.isSafeInteger(value) || text.trim() === '' || value < min || value > max)) {
      throw invalid(`${name} is ${text}, not a number from ${min} to ${max}`)
    }
    return text == null ? undefined : value
  }
  const ageMs = number('retention.ms', -1, Number.MAX_SAFE_INTEGER)
  const bytes = number('retention.bytes', -1, Number.MAX_SAFE_INTEGER)
  const retention = { ...ageMs == null || ageMs <= 0 ? {} : { ageMs }, ...bytes == null || bytes <= 0 ? {} : { bytes } }
  const hasRetention = Object.keys(retention).length > 0
  const segmentBytes = number('segment.bytes', SEGMENT_BYTES_MIN, SEGMENT_BYTES_MAX)
  number('min.insync.replicas', 1, majority(replication))
  number('max.message.bytes', 0, FRAME_BYTES_MAX + 4096)
  const policies = take('cleanup.policy')?.split(',').map(policy => policy.trim()) ?? []
  const timestamps = take('message.timestamp.type') ?? 'CreateTime'
  const isUnclean = take('unclean.leader.election.enable') === 'true'
  if (policies.some(policy => !POLICIES.includes(policy))) {
    throw invalid(`cleanup.policy is ${policies.join()}, not delete or compact`)
  }
  if (policies.join() === 'compact' && hasRetention) {
    throw invalid(
      'cleanup.policy compact with a retention would delete the last value of a key: leave out the retention, or use compact,delete'
    )
  }
  if (timestamps !== 'CreateTime') {
    throw invalid(`message.timestamp.type is ${timestamps}, and only CreateTime is supported`)
  }
  if (isUnclean) {
    throw invalid(
      'unclean.leader.election.enable is not supported: committed records are never given up for availability'
    )
  }
  const [unknown] = given.keys()
  if (unknown != null) {
    throw invalid(`${unknown} is not supported`)
  }

  return { replication, ...hasRetention ? { retention } : {}, ...segmentBytes == null ? {} : { segmentBytes } }
}

/** Returns the configurations of a topic. */
export function configsOf (
  { content, frameBytesMax, replication, retention, segmentBytes }: Settings
): DescribedConfig[] {
  const ageMs = retention?.ageMs ?? 0
  const bytes = retention?.bytes ?? 0
  // everything is kept, which is more than compaction promises: Kafka Connect accepts its own topics only like this
  const isCompact = content === 'records' && ageMs === 0 && bytes === 0 && (retention?.segments ?? 0) === 0
  const config = (name: string, value: string | number, configType: number, isDefault: boolean): DescribedConfig => ({
    name,
    value: `${value}`,
    configType,
    isDefault,
    readOnly: true,
    configSource: isDefault ? 5 : 1
  })

  return [
    config('cleanup.policy', isCompact ? 'compact' : 'delete', 7, true),
    config('max.message.bytes', frameBytesMax, 3, true),
    config('message.timestamp.type', 'CreateTime', 2, true),
    config('min.insync.replicas', majority(replication), 3, true),
    config('retention.bytes', bytes === 0 ? -1 : bytes, 5, bytes === 0),
    config('retention.ms', ageMs === 0 ? -1 : ageMs, 5, ageMs === 0),
    config('segment.bytes', segmentBytes, 3, segmentBytes === SEGMENT_BYTES_DEFAULT)
  ]
}

/** Returns the configurations of a node, from which administration tools decide what to offer. */
export function nodeConfigs ({ partitions, autoCreateTopics }: KafkaDefaults): DescribedConfig[] {
  const config = (
    name: string,
    value: string | number | boolean,
    configType: number,
    isDefault = true
  ): DescribedConfig => ({
    name,
    value: `${value}`,
    configType,
    isDefault,
    readOnly: true,
    configSource: isDefault ? 5 : 3
  })

  return [
    config('auto.create.topics.enable', autoCreateTopics, 1, autoCreateTopics),
    config('default.replication.factor', REPLICATION_DEFAULT, 3),
    config('delete.topic.enable', true, 1),
    config('inter.broker.protocol.version', '4.0', 2),
    config('message.max.bytes', FRAME_BYTES_MAX, 3),
    config('num.partitions', partitions, 3, partitions === 1)
  ]
}

function invalid (message: string): KafkaError {
  return new KafkaError(KAFKA.invalidConfig, message)
}
