/** A transactional producer that sends single requests, and returns their error codes. It only uses partition 0. */
import { Codec } from '../../../src/chain/index.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { eventually } from '../../cluster/eventually.js'
import { compressed } from './compressed-batches.js'
import { batchOf, RawClient } from './raw-client.js'
import type { ApiName, ResponseOf } from '../../../src/features/kafka/wire/apis.js'
import type { ItemOf } from '../../../src/features/kafka/wire/schema.js'
import type { ProducerEpoch } from '../../../src/features/transactions/rules/pb/transaction-state.pb.js'

/** errors at which a client looks for the right node, and repeats its request */
const RETRIED: readonly number[] = [
  KAFKA.notLeader,
  KAFKA.coordinatorLoadInProgress,
  KAFKA.coordinatorNotAvailable,
  KAFKA.notCoordinator,
  KAFKA.notEnoughReplicas,
  KAFKA.concurrentTransactions
]

/** How a client reaches the nodes: real ones, or simulated ones. */
export interface Brokers {
  readonly count: number
  connect(node: number): Promise<Connection>
  /** Repeats an attempt until it has a result. */
  repeat<T>(what: string, attempt: () => Promise<T | undefined>): Promise<T>
  /** Returns the time of a new record, in ms since 1970. */
  readonly wallMs: () => number
}

type Connection = Pick<RawClient, 'ask' | 'close'>

export function brokersAt (ports: readonly number[]): Brokers {
  return {
    count: ports.length,
    connect: async node => await RawClient.connect(ports[node]!),
    repeat: async (what, attempt) => await eventually(what, attempt),
    wallMs: Date.now
  }
}

interface ProduceOptions {
  readonly sequence?: number
  /** null: the batch is no part of a transaction */
  readonly producer?: ProducerEpoch | null
  readonly transactionalId?: null
  readonly acks?: number
  readonly codec?: Codec
}

export class TransactionalClient {
  producer: ProducerEpoch = { id: -1, epoch: -1 }
  readonly #brokers: Brokers
  readonly #id: string
  /** by the node and by what they are used for */
  #connections = new Map<string, Connection>()
  /** the node that has last answered for each purpose */
  #nodes = new Map<string, number>()
  #sequences = new Map<string, number>()
  #repeats = true
  /** the only connection that it uses, if it has one */
  #pinned: Connection | undefined

  constructor (brokers: Brokers, id: string) {
    this.#brokers = brokers
    this.#id = id
  }

  /** @param continues - it sends its epoch, instead of fencing whichever producer has the id */
  async init ({ timeoutMs = 60_000, continues = false } = {}): Promise<number> {
    const request = { ...continues ? this.#fields : { transactionalId: this.#id }, transactionTimeoutMs: timeoutMs }
    const { errorCode, producerId, producerEpoch } = await this.#ask(
      'id',
      'InitProducerId',
      4,
      request,
      one => one.errorCode
    )
    if (errorCode === KAFKA.none) {
      this.producer = { id: producerId!, epoch: producerEpoch! }
      this.#sequences.clear()
    }

    return errorCode!
  }

  async add (...topics: string[]): Promise<number[]> {
    const request = { ...this.#fields, topics: topics.map(name => ({ name, partitions: [0] })) }
    const codesOf = ({ results }: ResponseOf<'AddPartitionsToTxn'>): number[] =>
      results!.map(one => one.results![0]!.errorCode!)

    return codesOf(await this.#ask('id', 'AddPartitionsToTxn', 3, request, one => codesOf(one)[0]))
  }

  async addGroup (groupId: string): Promise<number> {
    return (await this.#ask('id', 'AddOffsetsToTxn', 3, { ...this.#fields, groupId }, one => one.errorCode)).errorCode!
  }

  /** Returns the offset, or minus the error code. */
  async produce (name: string, values: readonly string[], options: ProduceOptions = {}): Promise<number> {
    const next = this.#sequences.get(name) ?? 0
    const { sequence = next, producer = this.producer, transactionalId = this.#id, acks = -1, codec = Codec.none } =
      options
    const numbers = producer == null ? undefined : { ...producer, sequence, isTransactional: true }
    const batch = batchOf(values, numbers, values.map(this.#brokers.wallMs))
    const partitionData = [{ index: 0, records: [compressed(batch, codec)] }]
    const request = { transactionalId, acks, timeoutMs: 30_000, topicData: [{ name, partitionData }] }
    const resultOf = ({ responses }: ResponseOf<'Produce'>) => responses![0]!.partitionResponses![0]!
    const { errorCode, baseOffset } = resultOf(
      await this.#ask(name, 'Produce', 7, request, one => resultOf(one).errorCode)
    )
    this.#sequences.set(
      name,
      errorCode === KAFKA.none && numbers != null ? Math.max(next, sequence + values.length) : next
    )

    return errorCode === KAFKA.none ? baseOffset! : -errorCode!
  }

  async commitOffset (groupId: string, name: string, committedOffset: number, member: object = {}): Promise<number> {
    if (this.#repeats) {
      await this.createGroup(groupId)
    }
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset }] }]
    const codeOf = ({ topics }: ResponseOf<'TxnOffsetCommit'>): number => topics![0]!.partitions![0]!.errorCode!

    return codeOf(
      await this.#ask(groupId, 'TxnOffsetCommit', 3, { ...this.#fields, groupId, topics, ...member }, codeOf)
    )
  }

  async end (outcome: 'commit' | 'abort'): Promise<number> {
    const request = { ...this.#fields, committed: outcome === 'commit' }

    return (await this.#ask('id', 'EndTxn', 3, request, one => one.errorCode)).errorCode!
  }

  /** Returns a group's offset, or minus the error code. */
  async fetchOffset (groupId: string, name: string, requireStable: boolean): Promise<number> {
    const request = { groupId, requireStable, topics: [{ name, partitionIndexes: [0] }] }
    const { topics } = await this.#ask(groupId, 'OffsetFetch', 7, request, one => one.errorCode)
    const { errorCode, committedOffset } = topics![0]!.partitions![0]!

    return errorCode === KAFKA.none ? committedOffset! : -errorCode!
  }

  /** Returns the end of a topic, or minus the error code. */
  async endOf (name: string): Promise<number> {
    const request = { replicaId: -1, topics: [{ name, partitions: [{ partitionIndex: 0, timestamp: -1 }] }] }
    const resultOf = ({ topics }: ResponseOf<'ListOffsets'>) => topics![0]!.partitions![0]!
    const { errorCode, offset } = resultOf(
      await this.#ask(name, 'ListOffsets', 2, request, one => resultOf(one).errorCode)
    )

    return errorCode === KAFKA.none ? offset! : -errorCode!
  }

  /** Joins a group of the consumer protocol, and resolves when it has a partition of the topic. */
  async subscribe (groupId: string, topic: string): Promise<void> {
    const request = { groupId, memberId: this.#id, rebalanceTimeoutMs: 30_000, subscribedTopicNames: [topic] }
    let memberEpoch = 0
    await this.#brokers.repeat('it has a partition', async () => {
      const beat = { ...request, memberEpoch, topicPartitions: [] }
      const answer = await this.#ask(groupId, 'ConsumerGroupHeartbeat', 1, beat, one => one.errorCode)
      memberEpoch = answer.memberEpoch!
      return answer.assignment?.topicPartitions![0]
    })
  }

  /**
   * Joins a group, and resolves when it has its assignment.
   *
   * @param memberId - its id, if it joins again
   * @param topics - for a group of consumers: the topics of the leader and of the other member
   */
  async join (
    groupId: string,
    { memberId: known = '', topics = [] }: { readonly memberId?: string, readonly topics?: readonly string[] } = {}
  ): Promise<{ readonly generationId: number, readonly memberId: string }> {
    const protocols = [{ name: 'range', metadata: new Uint8Array(0) }]
    const protocolType = topics.length === 0 ? 'any' : 'consumer'
    const request = { groupId, protocolType, protocols, sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 100 }
    const { generationId, memberId, members = [] } = await this.#ask(
      groupId,
      'JoinGroup',
      3,
      { ...request, memberId: known },
      one => one.errorCode
    )
    const assignments = members.map(one => ({
      memberId: one.memberId,
      assignment: assignmentOf(topics[one.memberId === memberId ? 0 : 1] ?? '')
    }))
    await this.#ask(groupId, 'SyncGroup', 2, { groupId, generationId, memberId, assignments }, one => one.errorCode)

    return { generationId: generationId!, memberId: memberId! }
  }

  async stateOf (groupId: string): Promise<string> {
    const { groups } = await this.#ask(
      groupId,
      'DescribeGroups',
      4,
      { groups: [groupId] },
      one => one.groups![0]!.errorCode
    )

    return groups![0]!.groupState!
  }

  async describe (): Promise<ItemOf<ResponseOf<'DescribeTransactions'>['transactionStates']>> {
    const stateOf = ({ transactionStates }: ResponseOf<'DescribeTransactions'>) => transactionStates![0]!

    return stateOf(
      await this.#ask('id', 'DescribeTransactions', 0, { transactionalIds: [this.#id] }, one => stateOf(one).errorCode)
    )
  }

  /** Returns the ids that its own coordinator's node lists. */
  async list (stateFilters: readonly string[]): Promise<string[]> {
    const { transactionStates } = await this.#ask('id', 'ListTransactions', 1, { stateFilters }, one => one.errorCode)

    return transactionStates!.map(({ transactionalId }) => transactionalId!)
  }

  async producersOf (name: string): Promise<object[]> {
    const resultOf = ({ topics }: ResponseOf<'DescribeProducers'>) => topics![0]!.partitions![0]!
    const request = { topics: [{ name, partitionIndexes: [0] }] }
    const { activeProducers } = resultOf(
      await this.#ask(name, 'DescribeProducers', 0, request, one => resultOf(one).errorCode)
    )

    return activeProducers!.map(one => ({
      id: one.producerId,
      epoch: one.producerEpoch,
      start: one.currentTxnStartOffset
    }))
  }

  /** Returns the index of the node that coordinates its id. */
  async coordinator (): Promise<number> {
    await this.describe()

    return this.#nodes.get('id')!
  }

  /** Continues on new connections. Returns a client that sends each request once on the old ones. */
  abandonConnections (): TransactionalClient {
    const late = new TransactionalClient(this.#brokers, this.#id)
    late.producer = this.producer
    late.#connections = this.#connections
    late.#nodes = new Map(this.#nodes)
    late.#repeats = false
    this.#connections = new Map()

    return late
  }

  /** Returns a client with the same epoch and sequences, which sends each request once on a new connection. */
  async onceAt (node: number): Promise<TransactionalClient> {
    const once = new TransactionalClient(this.#brokers, this.#id)
    once.producer = this.producer
    once.#sequences = new Map(this.#sequences)
    once.#pinned = await this.#brokers.connect(node)

    return once
  }

  /** Makes sure that the stream of a group exists. */
  async createGroup (key: string): Promise<void> {
    await this.#ask('any', 'FindCoordinator', 2, { key, keyType: 0 }, one => one.errorCode)
  }

  close (): void {
    this.#pinned?.close()
    this.#connections.forEach(connection => {
      connection.close()
    })
  }

  get #fields (): object {
    return { transactionalId: this.#id, producerId: this.producer.id, producerEpoch: this.producer.epoch }
  }

  /** Asks one node after the other, until the error code is final. */
  async #ask<Name extends ApiName> (
    purpose: string,
    api: Name,
    version: number,
    request: object,
    codeOf: (response: ResponseOf<Name>) => number | undefined
  ): Promise<ResponseOf<Name>> {
    return await this.#pinned?.ask(api, version, request) ??
      await this.#brokers.repeat(`${api} is answered`, async () => {
        const node = this.#nodes.get(purpose) ?? 0
        const key = `${node} ${purpose}`
        try {
          const connection = this.#connections.get(key) ?? await this.#brokers.connect(node)
          this.#connections.set(key, connection)
          const response = await connection.ask(api, version, request)
          if (!this.#repeats || !RETRIED.includes(codeOf(response)!)) {
            this.#nodes.set(purpose, node)
            return response
          }
        } catch {
          this.#connections.delete(key)
        }
        this.#nodes.set(purpose, (node + 1) % this.#brokers.count)
        return undefined
      })
  }
}

/** Encodes a consumer's assignment of partition 0: the version, one topic, one partition, and no user data. */
function assignmentOf (topic: string): Buffer {
  const start = Buffer.from([0, 0, 0, 0, 0, 1, 0, topic.length])

  return Buffer.concat([start, Buffer.from(topic), Buffer.from([0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0])])
}
