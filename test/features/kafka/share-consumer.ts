/** A member of a share group with a session on one node, for one partition. Each call is one request. */
import { heightsOf } from '../../../src/chain/heights.js'
import { Codec } from '../../../src/chain/index.js'
import { BATCH_HEADER_BYTES, finishBatch } from '../../../src/chain/packs/batch-header.js'
import { locateBatches } from '../../../src/features/kafka/share/acquired-batches.js'
import { CODEC_BITS } from '../../../src/features/kafka/wire/batch.js'
import { decompressRecords } from '../../../src/features/kafka/wire/compression.js'
import { systemClock } from '../../../src/base/clock.js'
import { recordsOf } from './raw-client.js'
import type { ResponseOf } from '../../../src/features/kafka/wire/apis.js'
import type { RawClient } from './raw-client.js'

export const ACK = { accept: 1, release: 2, reject: 3, renew: 4 } as const
const LIMITS = { maxWaitMs: 2_000, maxBytes: 2 ** 30, maxRecords: 500 }

export interface SharedRecord {
  readonly offset: number
  /** the number of this delivery */
  readonly count: number
  /** undefined if the offset was acquired, but the response has no record for it */
  readonly value: string | undefined
}

export interface Fetched {
  readonly errorCode: number
  readonly records: SharedRecord[]
  /** the number of records in the batches, whether or not they were acquired */
  readonly sent: number
  readonly response: ResponseOf<'ShareFetch'>
}

export class ShareConsumer {
  memberId = systemClock.randomHex(8)
  /** the epoch of the next request */
  epoch = 0

  private constructor (
    readonly kafka: RawClient,
    readonly groupId: string,
    readonly topicId: string,
    readonly partitionIndex: number
  ) {}

  static async on (kafka: RawClient, group: string, topic: string, partition = 0): Promise<ShareConsumer> {
    const { topics } = await kafka.ask('Metadata', 12, { topics: [{ name: topic }] })

    return new ShareConsumer(kafka, group, topics![0]!.topicId!, partition)
  }

  /** @param fields - replace those of the request */
  async fetch (fields: object = {}, batches: readonly object[] = []): Promise<Fetched> {
    const response = await this.kafka.ask('ShareFetch', 2, { ...this.#request(batches), ...LIMITS, ...fields })
    const { errorCode = response.errorCode!, records: bytes, acquiredRecords = [] } =
      response.responses?.[0]?.partitions?.[0] ?? {}
    const values = valuesIn([bytes ?? []].flat())
    const records = acquiredRecords.flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
      Array.from(heightsOf([{ from: firstOffset!, to: lastOffset! + 1 }]), offset => ({
        offset,
        count: deliveryCount!,
        value: values.get(offset)
      }))
    )

    return { errorCode, records, sent: values.size, response }
  }

  /** Acknowledges ascending offsets, and returns the error code. */
  async acknowledge (type: keyof typeof ACK, offsets: readonly number[]): Promise<number> {
    const batches = offsets.map(offset => ({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [ACK[type]] }))

    return await this.send(batches, { isRenewAck: type === 'renew' })
  }

  /** Sends ShareAcknowledge with any batches, and returns the error code. */
  async send (batches: readonly object[], fields: object = {}): Promise<number> {
    const response = await this.kafka.ask('ShareAcknowledge', 2, { ...this.#request(batches), ...fields })

    return response.responses?.[0]?.partitions?.[0]?.errorCode ?? response.errorCode!
  }

  #request (acknowledgementBatches: readonly object[]): object {
    const { groupId, memberId, topicId, partitionIndex } = this
    const topics = [{ topicId, partitions: [{ partitionIndex, acknowledgementBatches }] }]

    return { groupId, memberId, shareSessionEpoch: this.epoch++, topics }
  }
}

/** Returns the values in batches with any codec, by their offsets. */
export function valuesIn (batches: readonly Uint8Array[]): Map<number, string> {
  const plain = locateBatches(batches).map(({ bytes }) => {
    const records = decompressRecords(bytes[22]! & CODEC_BITS, bytes.subarray(BATCH_HEADER_BYTES))
    const batch = Buffer.concat([bytes.subarray(0, BATCH_HEADER_BYTES), records])
    finishBatch(batch, Codec.none)
    return batch
  })

  return new Map(recordsOf(plain).records.map(({ offset, value }) => [offset, value.trimEnd()]))
}

/** Returns the IncrementalAlterConfigs request that sets configs of a group. A value of null deletes its config. */
export function groupConfigsRequest (group: string, values: Readonly<Record<string, string | null>>): object {
  const configs = Object.entries(values).map(([name, value]) => ({
    name,
    value,
    configOperation: Number(value == null)
  }))

  return { resources: [{ resourceType: 32, resourceName: group, configs }] }
}
