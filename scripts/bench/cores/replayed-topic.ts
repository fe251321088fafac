/** Replays Produce requests that were encoded once, as three Java producers with full batches would send them. */
import { randomBytes } from 'node:crypto'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { MACHINE_PORTS } from '../../../test/cluster/cell-machine.js'
import { eventually } from '../../../test/cluster/eventually.js'
import { batchOf, encodeRequest, RawClient } from '../../../test/features/kafka/raw-client.js'
import type { ApiName, ResponseOf } from '../../../src/features/kafka/wire/apis.js'

const TOPIC = 'load'
const PRODUCERS = 3
const IN_FLIGHT = 5
const PRODUCE_VERSION = 7
/** about what a batch adds to each record */
const RECORD_OVERHEAD_BYTES = 10

export interface LeadingCell {
  readonly host: string
  readonly cell: number
  readonly partitions: readonly number[]
}

export class ReplayedTopic {
  /** the number of records that were acknowledged */
  records = 0
  /** the number of batches that were refused */
  refused = 0
  readonly #host: string
  readonly #batch: Buffer
  readonly #recordsPerBatch: number

  constructor (host: string, recordBytes: number) {
    const batchBytes = recordBytes < 1_000 ? 16_384 : 131_072
    const value = (): string => randomBytes(recordBytes).toString('base64').slice(0, recordBytes)
    this.#host = host
    this.#recordsPerBatch = Math.max(1, Math.floor(batchBytes / (recordBytes + RECORD_OVERHEAD_BYTES)))
    this.#batch = batchOf(Array.from({ length: this.#recordsPerBatch }, value))
  }

  /** Creates the topic, once the cluster has this many brokers. */
  async create (numPartitions: number, brokers: number): Promise<void> {
    await eventually('all brokers are listed', async () => {
      const listed = await this.#ask('Metadata', { topics: [] })
      return listed.brokers?.length === brokers
    })
    const topic = { name: TOPIC, numPartitions, replicationFactor: 3, assignments: [], configs: [] }
    const { topics } = await this.#ask('CreateTopics', { topics: [topic], timeoutMs: 120_000 })
    if (topics![0]!.errorCode !== KAFKA.none) {
      throw new Error(`The topic wasn't created: ${topics![0]!.errorMessage}`)
    }
  }

  /** Returns the cells that lead partitions, once each partition has a leader, and replicas on three machines. */
  async leaders (): Promise<LeadingCell[]> {
    return await eventually('each partition has a leader and three machines', async () => {
      const { brokers = [], topics } = await this.#ask('Metadata', { topics: [{ name: TOPIC }] })
      const { partitions = [] } = topics![0]!
      const hosts = new Map(brokers.map(({ nodeId, host }) => [nodeId, host]))
      const isPlaced = partitions.every(({ leaderId, replicaNodes = [] }) =>
        hosts.has(leaderId) && new Set(replicaNodes.map(id => hosts.get(id))).size === 3
      )
      const cells = brokers.map(({ nodeId, host, port }) => ({
        host: host!,
        cell: port! - MACHINE_PORTS.kafka,
        partitions: partitions.filter(({ leaderId }) => leaderId === nodeId).map(({ partitionIndex }) =>
          partitionIndex!
        )
      }))

      return isPlaced && partitions.length > 0 && cells.filter(({ partitions }) => partitions.length > 0)
    })
  }

  /** Writes to the partitions of some cells during some work. */
  async during<T> (isLoaded: (cell: number) => boolean, work: () => Promise<T>): Promise<T> {
    const done = new AbortController()
    const [result] = await Promise.all([work().finally(() => done.abort()), this.#replay(isLoaded, done.signal)])

    return result
  }

  async #replay (isLoaded: (cell: number) => boolean, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const leaders = (await this.leaders()).filter(({ cell }) => isLoaded(cell))
      const { refused } = this
      // After a refusal, the leaders are looked up again.
      const isOver = (): boolean => signal.aborted || this.refused > refused
      await Promise.all(
        leaders.flatMap(leader => Array.from({ length: PRODUCERS }, async () => await this.#produce(leader, isOver)))
      )
    }
  }

  async #produce ({ host, cell, partitions }: LeadingCell, isOver: () => boolean): Promise<void> {
    const topicData = [{ name: TOPIC, partitionData: partitions.map(index => ({ index, records: [this.#batch] })) }]
    const request = encodeRequest('Produce', PRODUCE_VERSION, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 30_000,
      topicData
    })
    const client = await RawClient.connect(MACHINE_PORTS.kafka + cell, host)
    const repeat = async (): Promise<void> => {
      while (!isOver()) {
        const { responses } = await client.askEncoded('Produce', PRODUCE_VERSION, request)
        const refused = responses![0]!.partitionResponses!.filter(({ errorCode }) => errorCode !== KAFKA.none).length
        this.refused += refused
        this.records += (partitions.length - refused) * this.#recordsPerBatch
      }
    }
    await Promise.all(Array.from({ length: IN_FLIGHT }, repeat)).finally(() => client.close())
  }

  async #ask<Name extends ApiName> (name: Name, request: object): Promise<ResponseOf<Name>> {
    const client = await RawClient.connect(MACHINE_PORTS.kafka, this.#host)

    return await client.ask(name, 2, request).finally(() => client.close())
  }
}
