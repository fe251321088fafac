/**
 * Answers the requests of tools that operate a cluster. The cluster places replicas and leaders itself, so most
 * answers are those of a broker that has nothing to do.
 */
import { isPlacedOn } from '../../../placement/holders.js'
import { distinctPartitions } from '../wire/distinct.js'
import { KAFKA } from '../wire/errors.js'
import { allowedPartition, mayUseTopic } from '../topics/topic-access.js'
import { allTopics } from '../topics/topics.js'
import type { Right } from '../../../access/rights.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { Metadata } from '../topics/metadata.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Handlers, Session } from '../session.js'

/** the path that is reported for the node's data directory, because clients shouldn't learn the real path */
const LOG_DIR = '/data'
/** Kafka's election type that makes a partition's first replica its leader */
const PREFERRED = 0

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog' | 'shards' | 'storage'>

export class ClusterAdmin {
  readonly handlers: Handlers<
    | 'AlterReplicaLogDirs'
    | 'DescribeLogDirs'
    | 'ElectLeaders'
  > = {
    AlterReplicaLogDirs: (request, session) => this.#checkLogDirs(request, session),
    DescribeLogDirs: async (request, session) =>
      this.#refusal(session, 'describeNodes') ?? await this.#logDirs(request, session),
    ElectLeaders: async (request, session) => await this.#elect(request, session)
  }

  readonly #runtime: Runtime
  readonly #metadata: Pick<Metadata, 'leaderOf' | 'shardsOf'>

  constructor (runtime: Runtime, metadata: Metadata) {
    this.#runtime = runtime
    this.#metadata = metadata
  }

  #refusal (session: Session, right: Right): { errorCode: number } | undefined {
    return this.#runtime.access.may(session, right) ? undefined : { errorCode: KAFKA.clusterAuthorizationFailed }
  }

  /**
   * Accepts the node's only directory for any replica, since every present and future replica is there. Kafka's tool
   * names that directory in its plan for the rollback of a reassignment.
   */
  #checkLogDirs ({ dirs }: RequestOf<'AlterReplicaLogDirs'>, session: Session): ResponseOf<'AlterReplicaLogDirs'> {
    const refusal = this.#refusal(session, 'balance')
    const unseen = distinctPartitions<number>(index => index)
    const results = dirs.flatMap(({ path, topics }) => {
      const errorCode = refusal?.errorCode ?? (path === LOG_DIR ? KAFKA.none : KAFKA.logDirNotFound)
      return topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: unseen(name, partitions).map(partitionIndex => ({ partitionIndex, errorCode }))
      }))
    })

    return { results }
  }

  /** Reports the partitions whose newest segment has a replica on this node. */
  async #logDirs ({ topics }: RequestOf<'DescribeLogDirs'>, session: Session): Promise<ResponseOf<'DescribeLogDirs'>> {
    const { catalog, shards, storage } = this.#runtime
    const unseen = distinctPartitions<number>(index => index)
    const asked = topics ?? allTopics(catalog).map(({ name, stream }) => ({
      topic: name,
      partitions: catalog.partitionsOf(stream).map((_, index) => index)
    }))
    const held = await Promise.all(asked.map(async ({ topic, partitions }) => {
      const sizes = await Promise.all(
        unseen(topic, partitions).map(async partition => {
          const named = allowedPartition(this.#runtime, session, 'locate', { topic, partition })
          const partitionSize = typeof named === 'number' ? undefined : await shards.bytesOf(named.stream)
          return { partitionIndex: partition, partitionSize }
        })
      )
      return { name: topic, partitions: sizes.filter(({ partitionSize }) => partitionSize != null) }
    }))

    return {
      results: [{
        logDir: LOG_DIR,
        topics: held.filter(({ partitions }) => partitions.length > 0),
        totalBytes: storage.capacityBytes,
        usableBytes: storage.roomBytes
      }]
    }
  }

  /**
   * Answers ElectLeaders without holding an election. Usually, any leader counts as the preferred leader. If a client
   * has assigned a partition to certain nodes, the first of them is the preferred leader, and the leadership returns to
   * that node automatically.
   */
  async #elect (
    { topicPartitions, electionType }: RequestOf<'ElectLeaders'>,
    session: Session
  ): Promise<ResponseOf<'ElectLeaders'>> {
    const { catalog } = this.#runtime
    const refusal = this.#refusal(session, 'balance')
    const rightOn = (topic: string): Right =>
      mayUseTopic(this.#runtime, session, 'reassign', topic) ? 'reassign' : 'find'
    const unseen = distinctPartitions<number>(index => index)
    // If a request is for all topics, Kafka leaves out the partitions that need no election. No election is ever held
    // here, so each topic is listed without partitions.
    const asked = topicPartitions ?? allTopics(catalog)
      .filter(({ name }) => refusal == null && mayUseTopic(this.#runtime, session, rightOn(name), name))
      .map(({ name }) => ({ topic: name, partitions: [] }))
    const replicaElectionResults = await Promise.all(asked.map(async ({ topic, partitions }) => ({
      topic,
      partitionResult: await Promise.all(
        unseen(topic, partitions).map(async partition => {
          const named = refusal?.errorCode ??
            allowedPartition(this.#runtime, session, rightOn(topic), { topic, partition })
          if (typeof named === 'number') {
            return { partitionId: partition, errorCode: named }
          }
          const leader = await this.#metadata.leaderOf(named.stream, session)
          const peers = named.assigned?.peers
          const preferred = electionType === PREFERRED && isPlacedOn(this.#metadata.shardsOf(named), peers)
            ? peers![0]
            : leader
          const isLed = leader != null && leader === preferred
          return {
            partitionId: partition,
            errorCode: isLed ? KAFKA.electionNotNeeded : KAFKA.preferredLeaderNotAvailable
          }
        })
      )
    })))

    return { ...refusal, replicaElectionResults }
  }
}
