/** What a topic's configs demand of its records. */
import { BlockCursor, FRAME_BYTES_MAX, keyRangeOfRecord, timeOfRecord } from '../../../chain/index.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { AFTER_MS_DEFAULT } from './config-definitions.js'
import { cleanupOf, configsFrom, hasAppendTime, messageBytesDefault } from './topic-configs.js'
import type { RecordsSummary } from '../../../chain/packs/batch-reader.js'
import type { Frame, Settings } from '../../../chain/index.js'
import type { KafkaConfigs } from '../../../chain/pb/catalog.pb.js'
import type { CatalogActor } from '../../../cluster/catalog.js'

export interface TopicPolicy {
  /** the maximum number of bytes of a batch as it is sent */
  readonly batchBytesMax: number
  /** how far a record's timestamp may be before and after this node's clock, in ms */
  readonly beforeMsMax: number
  readonly afterMsMax: number
  /** true if Kafka clients get the time of a record's append instead of the producer's timestamp */
  readonly hasAppendTime: boolean
  readonly needsKeys: boolean
  readonly mayDeleteRecords: boolean
  /** the minimum number of replicas that must have a record before it is acknowledged with `acks=all` */
  readonly replicasMin: number
}

/** A batch is rejected because of one of its records. */
export class RecordError extends KafkaError {
  readonly index: number

  constructor (code: number, index: number, problem: string) {
    super(code, `Record ${index} ${problem}`)
    this.index = index
  }
}

const NOTHING_SET: KafkaConfigs = { entries: [] }
const policies = new WeakMap<KafkaConfigs, TopicPolicy>()

export function policyOf (catalog: Pick<CatalogActor, 'byName'>, topic: string): TopicPolicy {
  const stored = catalog.byName(topic)?.kafkaConfigs ?? NOTHING_SET
  const policy = policies.get(stored) ?? parse(stored)
  policies.set(stored, policy)

  return policy
}

function parse (stored: KafkaConfigs): TopicPolicy {
  const configs = configsFrom(stored)
  const cleanup = cleanupOf(configs)
  const limit = (name: string, otherwise = Infinity): number => {
    const value = configs.has(name) ? Number(configs.get(name)) : otherwise
    return Number.isSafeInteger(value) ? value : Infinity
  }
  const isAppendTime = hasAppendTime(configs)
  const differenceMs = (otherwise?: number): number => limit('message.timestamp.difference.max.ms', otherwise)

  return {
    batchBytesMax: limit('max.message.bytes'),
    beforeMsMax: isAppendTime ? Infinity : limit('message.timestamp.before.max.ms', differenceMs()),
    afterMsMax: isAppendTime ? Infinity : limit('message.timestamp.after.max.ms', differenceMs(AFTER_MS_DEFAULT)),
    hasAppendTime: isAppendTime,
    needsKeys: cleanup.includes('compact'),
    mayDeleteRecords: cleanup.includes('delete') || !cleanup.includes('compact'),
    replicasMin: limit('min.insync.replicas', 1)
  }
}

/**
 * Checks a batch against the default of `max.message.bytes`, if the topic doesn't set that config. Only a batch with a
 * record of more than 1 MiB is checked. Batches of smaller records may exceed the default.
 *
 * @param sentBytes - the size of the batch as it was sent
 * @throws {KafkaError}
 */
export function checkLargeRecords (
  frames: readonly Frame[],
  sentBytes: number,
  { batchBytesMax }: TopicPolicy,
  settings: Settings
): void {
  const limit = messageBytesDefault(settings)
  if (batchBytesMax === Infinity && sentBytes > limit && frames.some(({ length }) => length > FRAME_BYTES_MAX)) {
    throw new KafkaError(
      KAFKA.messageTooLarge,
      `The batch has ${sentBytes} bytes, and the topic's max.message.bytes is ${limit}. Raise that, or compress the batch`
    )
  }
}

/** Checks the keys and the times of a batch's records. @throws {RecordError} for the first one that isn't accepted */
export function checkRecords (
  frames: readonly Frame[],
  { hasNullKey, earliestMs, latestMs }: RecordsSummary,
  { needsKeys, beforeMsMax, afterMsMax }: TopicPolicy,
  nowMs: number
): void {
  if (!(needsKeys && hasNullKey) && nowMs - earliestMs <= beforeMsMax && latestMs - nowMs <= afterMsMax) {
    return
  }
  let index = 0
  for (const frame of frames) {
    for (const cursor = new BlockCursor(frame); cursor.next(); index++) {
      if (needsKeys && keyRangeOfRecord(cursor.data) == null) {
        throw new RecordError(KAFKA.invalidRecord, index, 'has no key, which a compacted topic requires')
      }
      const time = timeOfRecord(frame.bytes, cursor.dataOffset) ?? nowMs
      if (nowMs - time > beforeMsMax || time - nowMs > afterMsMax) {
        throw new RecordError(
          KAFKA.invalidTimestamp,
          index,
          `has the time ${time}, which is further from ${nowMs} than the topic allows`
        )
      }
    }
  }
}
