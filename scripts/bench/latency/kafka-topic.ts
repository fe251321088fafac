/**
 * Writes like Kafka's Java producer: a request has all waiting records for a node's partitions, and a node has at most
 * five requests in flight. A consumer fetches single records, as in Kafka's own EndToEndLatency.
 */
import { connect } from 'node:net'
import { encodeRecord, FrameBuilder } from '../../../src/chain/index.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { eventually } from '../../../test/cluster/eventually.js'
import { batchOfFrame, encodeRequest, RawClient } from '../../../test/features/kafka/raw-client.js'
import { TIMED_RECORD_BYTES } from './rows.js'
import type { OnRecord } from '../load/connection.js'
import type { LatencyRow } from './rows.js'
import type { TimedTopic } from './timed-load.js'

const IN_FLIGHT_MAX = 5
const PRODUCE_VERSION = 7
const FETCH_VERSION = 4
const FETCH_BYTES = 1024 * 1024

interface RoutedValue {
  readonly partition: number
  readonly value: Buffer
}

export async function openKafkaTopic (
  ports: readonly number[],
  name: string,
  row: LatencyRow,
  arrived: OnRecord
): Promise<TimedTopic> {
  const { partitions, lingerMs } = row.kafka!
  const senders = ports.map(port => new BrokerSender(port, name, lingerMs))
  const leaders: BrokerSender[] = []
  for (let partition = 0; partition < partitions; partition++) {
    const probe = { partition, value: Buffer.alloc(TIMED_RECORD_BYTES) }
    const leader = await eventually(`a node accepts records for partition ${partition}`, async () => {
      for (const sender of senders) {
        if (await sender.produce([probe]) === KAFKA.none) {
          return sender
        }
      }
      return false
    })
    leaders.push(leader)
  }
  if (row.to === 'reader') {
    // A failed request ends this process, and with it the benchmark.
    void fetchForever(leaders[0]!.port, name, arrived)
  }

  return {
    async write (value) {
      const partition = Math.floor(Math.random() * partitions)
      await leaders[partition]!.write({ partition, value })
    }
  }
}

class BrokerSender {
  readonly port: number
  readonly #client: RawClient
  readonly #topic: string
  readonly #lingerMs: number | undefined
  readonly #waiting: RoutedValue[] = []
  /** resolves when the records that are now waiting have been acknowledged */
  #acknowledged = Promise.withResolvers<void>()
  #inFlight = 0
  #isDue = false

  constructor (port: number, topic: string, lingerMs: number | undefined) {
    this.port = port
    this.#client = connectWithoutDelay(port)
    this.#topic = topic
    this.#lingerMs = lingerMs
  }

  async write (record: RoutedValue): Promise<void> {
    const { promise } = this.#acknowledged
    this.#waiting.push(record)
    if (this.#lingerMs == null) {
      this.#becomeDue()
    } else if (this.#waiting.length === 1) {
      setTimeout(() => this.#becomeDue(), this.#lingerMs)
    }
    await promise
  }

  /** Sends one request, and returns its first error code. */
  async produce (records: readonly RoutedValue[]): Promise<number> {
    const partitions = [...Map.groupBy(records, ({ partition }) => partition)]
    const partitionData = partitions.map(([index, values]) => ({ index, records: [batchOfValues(values)] }))
    const topicData = [{ name: this.#topic, partitionData }]
    const request = encodeRequest('Produce', PRODUCE_VERSION, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 30_000,
      topicData
    })
    const { responses } = await this.#client.askEncoded('Produce', PRODUCE_VERSION, request)
    const refused = responses![0]!.partitionResponses!.find(({ errorCode }) => errorCode !== KAFKA.none)

    return refused?.errorCode ?? KAFKA.none
  }

  #becomeDue (): void {
    this.#isDue = true
    // A failed request ends this process, and with it the benchmark.
    void this.#sendWhileDue()
  }

  async #sendWhileDue (): Promise<void> {
    while (this.#isDue && this.#inFlight < IN_FLIGHT_MAX) {
      const { resolve } = this.#acknowledged
      this.#acknowledged = Promise.withResolvers()
      this.#isDue = false
      this.#inFlight++
      const errorCode = await this.produce(this.#waiting.splice(0))
      if (errorCode !== KAFKA.none) {
        throw new Error(`A write to ${this.#topic} failed with Kafka's error ${errorCode}`)
      }
      this.#inFlight--
      resolve()
    }
  }
}

/** Follows the first partition, from the record after the probe. Only one record may be in flight. */
async function fetchForever (port: number, topic: string, arrived: OnRecord): Promise<never> {
  const client = connectWithoutDelay(port)
  const limits = { replicaId: -1, maxWaitMs: 500, minBytes: 1, maxBytes: FETCH_BYTES, isolationLevel: 0 }
  let fetchOffset = 1
  while (true) {
    const topics = [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: FETCH_BYTES }] }]
    const { responses } = await client.ask('Fetch', FETCH_VERSION, { ...limits, topics })
    const { errorCode, records } = responses![0]!.partitions![0]!
    if (errorCode !== KAFKA.none) {
      throw new Error(`A fetch from ${topic} failed with Kafka's error ${errorCode}`)
    }
    const parts: unknown = records
    const batch = Buffer.concat([parts ?? []].flat() as Uint8Array[])
    if (batch.length > 0) {
      // After the value, the batch has only one byte: the number of the record's headers.
      arrived(batch.subarray(-TIMED_RECORD_BYTES - 1, -1))
      fetchOffset++
    }
  }
}

function batchOfValues (records: readonly RoutedValue[]): Buffer {
  const builder = new FrameBuilder({ largeBytesMax: Infinity })
  const time = Date.now()
  for (const { value } of records) {
    builder.add(encodeRecord({ key: undefined, headers: [], value, time }))
  }

  return batchOfFrame(builder.finish())
}

function connectWithoutDelay (port: number): RawClient {
  return new RawClient(connect({ host: '127.0.0.1', port, noDelay: true }))
}
