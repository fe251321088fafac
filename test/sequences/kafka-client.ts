/** A Kafka client on the simulated network. It logs in, produces as real clients do, and reassigns partitions. */
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { ClosedError } from '../../src/base/errors.js'
import { Codec } from '../../src/chain/packs/codecs.js'
import { partitionOfKey } from '../../src/chain/records/partitioner.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { makePassword } from '../../src/features/logins/signed-password.js'
import { eventually } from '../cluster/eventually.js'
import { compressed } from '../features/kafka/compressed-batches.js'
import { batchOf, RawClient } from '../features/kafka/raw-client.js'
import { readFromLeader } from '../features/kafka/read-partition.js'
import { connectToGateway } from '../simulation/node/sim-socket.js'
import { CELL_NUMBER_STEP } from '../../src/cluster/state/cells.js'
import type { Signer } from '../../src/chain/index.js'
import type { ApiName, ResponseOf } from '../../src/features/kafka/wire/apis.js'
import type { BatchProducer } from '../../src/features/kafka/wire/batch.js'
import type { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { KafkaRecord } from '../features/kafka/read-partition.js'
import type { SimHost } from '../simulation/node/sim-network.js'
import type { Written } from './model.js'
import type { Producing } from './operations.js'

/** the first version that allows zstd */
const PRODUCE_VERSION = 7
/** the first version that can return zstd */
const FETCH_VERSION = 10
/** the id by which Kafka clients know the first node */
const FIRST_ID = 1
const BATCH_HEADER_BYTES = 61
const REQUEST_TIMEOUT_MS = 30_000
const PASSWORD_MS = 24 * 3_600_000
/** Kafka recognizes repeats of an idempotent producer's last five batches, so at most five are in flight. */
const IN_FLIGHT_MAX = 5
/** the errors after which a client asks for the leader, and sends its batch again */
const RETRIED: readonly number[] = [
  KAFKA.notLeader,
  KAFKA.notEnoughReplicas,
  KAFKA.unknownTopicOrPartition,
  KAFKA.requestTimedOut
]
const NO_COORDINATOR: readonly number[] = [
  KAFKA.notCoordinator,
  KAFKA.coordinatorNotAvailable,
  KAFKA.coordinatorLoadInProgress
]
/** All requests have arrived after this time, in ms, even over a slow link. */
const ARRIVAL_MS = 2_000

/** A partition as the cluster reports it. Nodes are named by their indexes. */
export interface Described {
  /** the index of its node, plus `CELL_NUMBER_STEP` for each cell before it */
  readonly leader: number | undefined
  readonly replicas: readonly number[]
  readonly inSync: readonly number[]
}

/** The records of one partition, and how they are sent. */
interface Sending extends Producing {
  readonly topic: string
  readonly partition: number
  readonly batches: ReadonlyArray<readonly Written[]>
}

export class KafkaClient {
  readonly #cluster: VirtualCluster
  readonly #signer: Signer
  readonly #host: SimHost
  #password: Promise<string> | undefined
  /** counts requests that any node can answer, so that they go to each node in turn */
  #turn = 0

  constructor (cluster: VirtualCluster, signer: Signer) {
    this.#cluster = cluster
    this.#signer = signer
    this.#host = cluster.newHost(signer.peerId)
  }

  /** @param node - the node to ask. By default, the nodes take turns */
  async describe (topic: string, node?: number): Promise<Described[]> {
    const { brokers = [], topics } = await this.askAny('Metadata', 9, { topics: [{ name: topic }] }, node)
    const isUp = (id: number): boolean => brokers.some(({ nodeId }) => nodeId === id)

    return (topics![0]!.partitions ?? []).map(({ leaderId, replicaNodes = [], isrNodes = [] }) => ({
      leader: isUp(leaderId!) ? leaderId! - FIRST_ID : undefined,
      replicas: replicaNodes.map(id => id % CELL_NUMBER_STEP - FIRST_ID),
      inSync: isrNodes.map(id => id % CELL_NUMBER_STEP - FIRST_ID)
    }))
  }

  /** Returns the partitions of a topic whose reassignments are listed. */
  async moving (topic: string): Promise<number[]> {
    const { errorCode, topics = [] } = await this.askAny('ListPartitionReassignments', 0, { topics: null })
    expect(errorCode).to.equal(KAFKA.none)
    const partitions = topics.find(({ name }) => name === topic)?.partitions ?? []

    return partitions.map(({ partitionIndex }) => partitionIndex!)
  }

  /**
   * Begins the move of a partition, and doesn't wait for it.
   *
   * @param nodes - undefined cancels the move, unless it has ended already
   */
  async reassign (topic: string, partitionIndex: number, nodes: readonly number[] | undefined): Promise<void> {
    const replicas = nodes?.map(index => FIRST_ID + index) ?? null
    const topics = [{ name: topic, partitions: [{ partitionIndex, replicas }] }]
    const request = { timeoutMs: 0, allowReplicationFactorChange: true, topics }
    const { responses } = await this.askAny('AlterPartitionReassignments', 1, request)
    const result = responses![0]!.partitions![0]!
    if (nodes != null || result.errorCode !== KAFKA.noReassignmentInProgress) {
      throwIfFailed(result)
    }
  }

  /** Creates a share group on a topic unless it exists, with a member that joins and leaves. Returns the error code. */
  async createShareGroup (groupId: string, topic: string): Promise<number> {
    const member = { groupId, memberId: `first-${this.#signer.peerId}`, subscribedTopicNames: [topic] }
    const { errorCode } = await eventually(`share group ${groupId} is created or refused`, async () => {
      const kafka = await this.connectToCoordinator(groupId)
      const response = await kafka.ask('ShareGroupHeartbeat', 1, member)
      await kafka.ask('ShareGroupHeartbeat', 1, { ...member, memberEpoch: -1 })
      kafka.close()
      const isPending = NO_COORDINATOR.includes(response.errorCode!) ||
        response.assignment?.topicPartitions?.length === 0
      return isPending ? undefined : response
    })

    return errorCode!
  }

  async connectToCoordinator (group: string): Promise<RawClient> {
    return await eventually(`group ${group} has a coordinator`, async () => {
      const { nodeId = -1 } = await this.askAny('FindCoordinator', 3, { key: group })
      return nodeId < 0 ? undefined : await this.connect(nodeId - FIRST_ID)
    })
  }

  async read (topic: string, partition: number, version: number, zone?: string): Promise<KafkaRecord[]> {
    const connect = async (nodeId: number): Promise<RawClient | undefined> => await this.connect(nodeId - FIRST_ID)

    return await readFromLeader(topic, partition, version, async () => {
      const { kafka } = await this.connectToLeader(topic, partition)
      return kafka
    }, zone == null ? undefined : { name: zone, connect })
  }

  /**
   * Sends records to the partitions of their keys. With `acks=all`, it notes the offsets that it gets in the records.
   *
   * @param partitions - the number of partitions, of which the client waits to learn
   */
  async produce (topic: string, partitions: number, records: readonly Written[], how: Producing): Promise<void> {
    await eventually(`${topic} has all partitions`, async () => (await this.describe(topic)).length === partitions)
    const byPartition = Map.groupBy(records, ({ key }) => partitionOfKey(Buffer.from(key), partitions))
    for (const [partition, ofPartition] of byPartition) {
      const batches = []
      for (let from = 0; from < ofPartition.length; from += how.batch) {
        batches.push(ofPartition.slice(from, from + how.batch))
      }
      const sending = { ...how, topic, partition, batches }
      if (how.acks === 0) {
        await this.#sendWithoutAcks(sending)
      } else {
        await this.#sendWithAcks(sending)
      }
    }
  }

  /** Sends all requests, and immediately closes the connection. An interruption stops the leader instead. */
  async #sendWithoutAcks (sending: Sending): Promise<void> {
    const { kafka, leader } = await this.connectToLeader(sending.topic, sending.partition)
    kafka.tell('Produce', PRODUCE_VERSION, sending.batches.map(batch => this.#requestOf(sending, batch)))
    if (sending.isInterrupted === true) {
      await Promise.race([kafka.closed, systemClock.delay(ARRIVAL_MS)])
    } else {
      kafka.end()
      await kafka.closed
    }
    if (kafka.hasFailed) {
      await this.#sendLostRecords(sending, leader)
    } else if (sending.isInterrupted === true) {
      await this.#cluster.stopNode(leader % CELL_NUMBER_STEP)
      await this.#cluster.startNode(leader % CELL_NUMBER_STEP)
      // The node may be named as the next partition's leader before it is elected again, and would drop its requests.
      await systemClock.delay(ARRIVAL_MS)
    }
  }

  /**
   * As in Kafka, a node that is no longer the leader drops requests with `acks=0`, and resets their connection. That
   * happens if the requests fill a segment whose successor has another master. Any other reset is a fault.
   */
  async #sendLostRecords (sending: Sending, formerLeader: number): Promise<void> {
    const { topic, partition, batches } = sending
    await systemClock.delay(ARRIVAL_MS)
    // Without gossip, a node that has no copy names a new partition's first leader for ten seconds.
    const { leader } = (await this.describe(topic, formerLeader))[partition]!
    if (leader === formerLeader) {
      throw new Error('The leader has reset the connection of a producer with acks=0')
    }
    const written = new Set((await this.read(topic, partition, FETCH_VERSION)).map(({ value }) => value))
    const lost = batches.flat().filter(({ value }) => !written.has(value))
    await this.#sendWithAcks({ ...sending, acks: 1, batches: lost.map(record => [record]) })
  }

  /**
   * With `acks=all`, the producer is idempotent. An interruption makes it lose its connection before any response, and
   * repeat its batches. With `acks=1`, it sends one batch at a time, and an interruption gives each a new connection.
   */
  async #sendWithAcks (sending: Sending): Promise<void> {
    const { topic, partition, acks, isInterrupted = false } = sending
    const isIdempotent = acks === 'all'
    const id = isIdempotent ? await this.#newProducerId() : undefined
    const waiting = sending.batches.map((batch, index) => {
      const producer = id == null ? undefined : { id, epoch: 0, sequence: index * sending.batch }
      return { batch, request: this.#requestOf(sending, batch, producer) }
    })

    if (isIdempotent && isInterrupted) {
      const { kafka } = await this.connectToLeader(topic, partition)
      kafka.tell('Produce', PRODUCE_VERSION, waiting.slice(0, IN_FLIGHT_MAX).map(({ request }) => request))
      kafka.close()
    }
    /** Returns false if the client has to connect again. */
    const sendNext = async (kafka: RawClient): Promise<boolean> => {
      const sent = waiting.slice(0, isIdempotent ? IN_FLIGHT_MAX : 1)
      const responses = await Promise.all(
        sent.map(async ({ request }) => await kafka.ask('Produce', PRODUCE_VERSION, request))
      )
      for (const response of responses) {
        const result = response.responses![0]!.partitionResponses![0]!
        if (RETRIED.includes(result.errorCode!)) {
          return false
        }
        throwIfFailed(result)
        noteOffsets(waiting.shift()!.batch, Number(result.baseOffset))
      }
      return isIdempotent || !isInterrupted
    }
    await eventually(`partition ${partition} of ${topic} has acknowledged all batches`, async () => {
      const { kafka } = await this.connectToLeader(topic, partition)
      try {
        let isConnected = true
        while (isConnected && waiting.length > 0) {
          isConnected = await sendNext(kafka)
        }
      } finally {
        kafka.close()
      }
      return waiting.length === 0
    })
  }

  async #newProducerId (): Promise<number> {
    const response = await this.askAny('InitProducerId', 1, { transactionalId: null })
    throwIfFailed(response)

    return Number(response.producerId)
  }

  #requestOf ({ topic, partition, acks, codec }: Sending, batch: readonly Written[], producer?: BatchProducer): object {
    // `batchOf` only provides the header, because it can't put other records after a large one
    const header = batchOf(batch.map(() => ''), producer, batch.map(() => this.#cluster.now()))
    const plain = Buffer.concat([header.subarray(0, BATCH_HEADER_BYTES), ...batch.map(encodeKafkaRecord)])
    const partitionData = [{ index: partition, records: [compressed(plain, Codec[codec])] }]

    return {
      transactionalId: null,
      acks: acks === 'all' ? -1 : acks,
      timeoutMs: REQUEST_TIMEOUT_MS,
      topicData: [{ name: topic, partitionData }]
    }
  }

  async askAny<Name extends ApiName> (
    name: Name,
    version: number,
    request: object,
    node?: number
  ): Promise<ResponseOf<Name>> {
    const kafka = await eventually(
      'a node accepts a Kafka client',
      async () => await this.connect(node ?? this.#turn++ % this.#cluster.size)
    )
    try {
      return await kafka.ask(name, version, request)
    } finally {
      kafka.close()
    }
  }

  async connectToLeader (topic: string, partition: number): Promise<{ kafka: RawClient, leader: number }> {
    return await eventually(`the leader of partition ${partition} of ${topic} accepts a client`, async () => {
      const leader = (await this.describe(topic))[partition]?.leader
      const kafka = leader == null ? undefined : await this.connect(leader)
      return kafka && { kafka, leader: leader! }
    })
  }

  /** Connects to a node, and logs in. Returns undefined if the node is down. */
  async connect (index: number): Promise<RawClient | undefined> {
    const { file } = this.#cluster
    const cell = this.#cluster.cellsOf(index % CELL_NUMBER_STEP)[Math.floor(index / CELL_NUMBER_STEP)]
    if (cell == null) {
      return undefined
    }
    let kafka: RawClient
    try {
      kafka = new RawClient(await connectToGateway(this.#host, cell.peerId))
    } catch (err) {
      if (err instanceof ClosedError) {
        return undefined
      }
      throw err
    }
    this.#password ??= makePassword(this.#signer, file.cluster, this.#cluster.now() + PASSWORD_MS)
    const authBytes = Buffer.from(`\0${this.#signer.peerId}\0${await this.#password}`)
    throwIfFailed(await kafka.ask('SaslHandshake', 1, { mechanism: 'PLAIN' }))
    throwIfFailed(await kafka.ask('SaslAuthenticate', 1, { authBytes }))

    return kafka
  }
}

/** Returns a record of a batch, with the batch's time. */
function encodeKafkaRecord ({ key, value, customer, bytes = 0 }: Written, index: number): Buffer {
  const withLength = (data: Buffer): Buffer => Buffer.concat([varint(data.length), data])
  const attributesAndTime = Buffer.from([0, 0])
  const texts = [key, value.padEnd(bytes)].map(text => withLength(Buffer.from(text)))
  const header = customer == null ? [] : ['customer', customer].map(text => withLength(Buffer.from(text)))

  return withLength(Buffer.concat([attributesAndTime, varint(index), ...texts, varint(header.length / 2), ...header]))
}

/** Encodes a number that isn't negative as Kafka's signed varint. */
function varint (number: number): Buffer {
  const bytes = []
  let rest = 2 * number
  while (rest >= 0x80) {
    bytes.push(rest & 0x7f | 0x80)
    rest >>>= 7
  }

  return Buffer.from([...bytes, rest])
}

function throwIfFailed ({ errorCode, errorMessage }: { errorCode?: number, errorMessage?: string | null }): void {
  if (errorCode !== KAFKA.none) {
    const name = Object.entries(KAFKA).find(([, code]) => code === errorCode)?.[0]
    throw new Error(`Kafka's error ${name}: ${errorMessage ?? 'no message'}`)
  }
}

/** @param baseOffset - is -1 if the node doesn't know it */
function noteOffsets (batch: readonly Written[], baseOffset: number): void {
  if (baseOffset >= 0) {
    batch.forEach((record, index) => {
      record.acknowledgedAt = baseOffset + index
    })
  }
}
