/** Reports the cluster's nodes, topics, and which node is the leader of each partition. */
import PQueue from 'p-queue'
import { ALL } from '../../../access/rules.js'
import { isStreamName } from '../../../chain/index.js'
import { addWithin } from '../../../base/add-within.js'
import { withDeadline } from '../../../base/deadline.js'
import { BusyError, DeadlineError } from '../../../base/errors.js'
import { hasCells } from '../../../placement/holders.js'
import { distinct } from '../wire/distinct.js'
import { KAFKA } from '../wire/errors.js'
import { RecentCounts } from './recent-counts.js'
import { replicasOf } from './replicas.js'
import { splitAddress } from '../../../node/start/listener.js'
import { awaitPartitions, clusterOperations, mayUseTopic, partitionsIn, topicOperations } from './topic-access.js'
import { isTopicName } from '../../../access/topic-name.js'
import { allTopics, isReserved, isTopicId, partitionsOf, topicById, topicId } from './topics.js'
import type { Descriptor, Shard, StreamId } from '../../../chain/index.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { Replicas } from './replicas.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { NamedStream } from '../../../cluster/catalog.js'

/** how many leaders are looked up with other nodes concurrently, for all clients together */
const LOOKUPS_MAX = 16
/** how long a request waits for the lookup of a leader, in ms. After that, it gets the last known leader */
const LOOKUP_WAIT_MS = 2_000
/** the maximum number of partitions in a response to DescribeTopicPartitions, as in Kafka */
const PAGE_PARTITIONS_MAX = 2_000
/** how many partitions are described before the node's other work gets a turn */
const SLICE_PARTITIONS = 256
/** Describing this many partitions counts as one request for the node's `Admission`. */
const PARTITIONS_PER_REQUEST = 8
/** Kafka's numbers for the kinds of nodes that DescribeCluster can ask for */
const BROKERS = 1
const CONTROLLERS = 2
/**
 * For this long after a stream's creation, in microseconds, its first master is reported as the leader even if that
 * master hasn't announced itself yet.
 */
const NEW_MICROS = 10_000_000
const NO_LEADER = -1
/** the maximum number of problems that are remembered, so that each problem is logged only once */
const PROBLEMS_MAX = 1024

type Runtime = Pick<
  GatewayRuntime,
  | 'self'
  | 'cluster'
  | 'members'
  | 'access'
  | 'admission'
  | 'catalog'
  | 'catalogStream'
  | 'census'
  | 'clock'
  | 'heads'
  | 'shards'
  | 'directory'
  | 'findMaster'
  | 'hub'
  | 'logger'
  | 'refusals'
>

export interface MetadataOptions {
  /** returns the addresses at which a node serves Kafka clients, if the node is up. It also works for this node */
  readonly listenersOf: (peer: string) => readonly string[]
  /** Creates a topic that a client has named. Resolves once it can be used; rejects if the client may not create it. */
  readonly create: (topic: string, session: Session) => Promise<unknown>
}

type Broker = Required<ItemOf<ResponseOf<'Metadata'>['brokers']>>
type TopicResponse = ItemOf<ResponseOf<'Metadata'>['topics']>
type PartitionResponse = ItemOf<TopicResponse['partitions']>
type DescribedTopic = ItemOf<ResponseOf<'DescribeTopicPartitions'>['topics']>

/** Partitions of a topic that a response describes. */
interface FoundTopic {
  readonly name: string
  readonly all: readonly NamedStream[]
  /** the number of the first partition in `page` */
  readonly from: number
  readonly page: readonly NamedStream[]
}

export class Metadata {
  readonly handlers: Handlers<'Metadata' | 'DescribeCluster' | 'DescribeTopicPartitions'> = {
    Metadata: async (request, session) => await this.#metadata(request, session),
    DescribeCluster: (request, session) => this.#describeCluster(request, session),
    DescribeTopicPartitions: async (request, session) => await this.#describePartitions(request, session)
  }

  readonly counts: RecentCounts
  readonly #runtime: Runtime
  readonly #options: MetadataOptions
  readonly #problems = new Set<string>()
  readonly #queue = new PQueue({ concurrency: LOOKUPS_MAX })
  /** lookups that wait or run */
  readonly #lookups = new Map<StreamId, Promise<string | undefined>>()

  constructor (runtime: Runtime, options: MetadataOptions) {
    this.#runtime = runtime
    this.#options = options
    this.counts = new RecentCounts(runtime)
  }

  /** Returns the nodes that serve clients of this listener, by peer id. */
  nodes (listener: number): Map<string, Broker> {
    const { members, catalog } = this.#runtime
    const cells = members.cells()
    // Only a common rack tells Kafka's tools not to plan two replicas for the cells of one node.
    const needsRacks = hasCells(cells)

    return new Map(
      cells.flatMap(({ peerId, zone, host = peerId }) => {
        const address = this.#options.listenersOf(peerId)[listener]
        const nodeId = catalog.member(peerId)?.number
        const ownRack = needsRacks ? `cells-of-${catalog.member(host)?.number}` : null
        return address == null || nodeId == null
          ? []
          : [[peerId, { nodeId, ...splitAddress(address), rack: zone === '' ? ownRack : zone }]]
      })
    )
  }

  /**
   * Returns the peer id of a partition's leader, if this node knows it. If `session` is given, an unknown leader is
   * looked up on other nodes.
   */
  async leaderOf (stream: string, session?: Session): Promise<string | undefined> {
    return this.#knownLeaderOf(stream) ?? (session == null ? undefined : await this.#lookUp(stream))
  }

  #knownLeaderOf (stream: string): string | undefined {
    const { self, shards, heads, catalog, clock, directory } = this.#runtime
    if (shards.hasLockedEnd(stream)) {
      return self // A locked stream has no master, and any node can read it.
    }
    const owner = shards.tail(stream)
    if (owner == null && directory.masterOf(stream)?.peerId === self) {
      directory.cache.forget(stream) // This node has handed the stream over, and has missed the next announcement.
    }
    const known = owner?.master ?? directory.masterOf(stream)?.peerId
    const { descriptor, createdAt = 0 } = catalog.byStream(stream)?.genesis ?? {}
    if (known == null && clock.nowMicros() - createdAt < NEW_MICROS && heads.isAtGenesis(stream)) {
      return descriptor?.shards[descriptor.master]?.peerId
    }

    return known
  }

  /** Returns the shards of a partition's newest segment, as far as this node knows. */
  shardsOf (named: NamedStream): readonly Shard[] {
    return this.#headOf(named).shards
  }

  #headOf ({ stream, genesis }: NamedStream): Descriptor {
    return (this.#runtime.heads.of(stream) ?? genesis).descriptor
  }

  /** Returns the ids by which Kafka clients know these nodes. */
  idsOf (peers: readonly string[]): number[] {
    return peers.flatMap(peer => this.#runtime.catalog.member(peer)?.number ?? [])
  }

  /**
   * Asks other nodes who a partition's leader is. One lookup serves all clients that wait for it, and continues after
   * they have stopped waiting.
   */
  async #lookUp (stream: StreamId): Promise<string | undefined> {
    const { catalog, clock, directory, shards } = this.#runtime
    const lookup = this.#lookups.get(stream) ?? this.#queue.add(async () => {
      const leader = await this.#findLeader(stream).catch(() => undefined)
      this.#lookups.delete(stream)
      return leader
    })
    this.#lookups.set(stream, lookup)
    const late = (): Error => new DeadlineError(`The leader of ${stream} is still being looked up`)

    return await withDeadline(clock, LOOKUP_WAIT_MS, { late }, async () => await lookup).catch(() => {
      const first = catalog.byStream(stream)?.genesis.descriptor
      const last = directory.cache.tailOf(stream)?.master ?? first?.shards[first.master]?.peerId
      // If this node has a replica and knows no leader, an election is going on, and the last known leader is outdated.
      return shards.tail(stream) == null ? last : undefined
    })
  }

  /** A locked stream has no master, so a node with its last segment is named as its leader. */
  async #findLeader (stream: StreamId): Promise<string | undefined> {
    const { self, clock, directory, findMaster, shards } = this.#runtime
    const master = await findMaster(stream, self)
    if (master != null || shards.tail(stream) != null) {
      return master?.peerId
    }
    const signal = clock.timeout(LOOKUP_WAIT_MS)
    const { locked, tail } = await directory.lookup({ key: { stream }, limit: 1 }, { signal })

    return locked ? tail.shards.find(({ peerId }) => this.#options.listenersOf(peerId).length > 0)?.peerId : undefined
  }

  async #metadata (request: RequestOf<'Metadata'>, session: Session): Promise<ResponseOf<'Metadata'>> {
    const { topics, allowAutoTopicCreation, includeClusterAuthorizedOperations, includeTopicAuthorizedOperations } =
      request
    const { self, cluster, catalog, access } = this.#runtime
    const isAll = topics == null || (topics.length === 0 && session.version === 0)
    // A peer without permissions sees no topics. It may just have been granted a permission, so this node catches up
    // with the catalog first.
    const asked = partitionsIn(isAll && !access.may(session, 'describe') ? [{ name: ALL }] : topics)
    const isCurrent = await awaitPartitions(this.#runtime, session, 'find', asked)
    if (!access.isFollowed) {
      // This closes the connection, because this node knows neither the topics nor the other nodes.
      throw new BusyError('This node has not read the catalog of its cluster yet')
    }
    const denial = (code: number): number => isCurrent || code === KAFKA.invalidTopic ? code : KAFKA.leaderNotAvailable
    const listed = isAll
      ? this.#visibleTopics(session).map(name => ({ topicId: '', name }))
      : distinct(topics, ({ topicId, name }) => isTopicId(topicId) ? topicId : name ?? '')
    const found = await Promise.all(listed.map(async ({ topicId: id, name }): Promise<FoundTopic | TopicResponse> => {
      const first = isTopicId(id) ? topicById(catalog, id) : undefined
      const byId = first != null && access.may(session, 'find', { stream: first.stream }) ? first.name : undefined
      const topic = isTopicId(id) ? byId : name
      if (topic == null) {
        return { errorCode: denial(KAFKA.unknownTopicId), topicId: id }
      }
      const mayCreate = allowAutoTopicCreation && !isAll && catalog.kafkaDefaults.autoCreateTopics
      const partitions = await this.#partitionsFor(topic, mayCreate, session)
      if (typeof partitions === 'number') {
        return { errorCode: denial(partitions), name: topic, topicId: id }
      }

      return { name: topic, all: partitions, from: 0, page: partitions }
    }))
    await this.#countCopies(found)
    const nodes = this.nodes(session.listener)
    const partitions = await this.#partitions(found.filter(isFound), nodes, session)
    const answers = found.map((topic): TopicResponse => {
      if (!isFound(topic)) {
        return topic
      }

      return {
        name: topic.name,
        topicId: topicId(topic.all),
        partitions: partitions.get(topic),
        topicAuthorizedOperations: includeTopicAuthorizedOperations
          ? topicOperations(this.#runtime, session, topic.all[0]!)
          : undefined
      }
    })

    return {
      brokers: [...nodes.values()],
      clusterId: cluster,
      controllerId: nodes.get(self)?.nodeId ?? NO_LEADER,
      topics: answers,
      clusterAuthorizedOperations: includeClusterAuthorizedOperations
        ? clusterOperations(this.#runtime, session)
        : undefined
    }
  }

  #describeCluster (
    { endpointType, includeClusterAuthorizedOperations }: RequestOf<'DescribeCluster'>,
    session: Session
  ): ResponseOf<'DescribeCluster'> {
    const { self, cluster } = this.#runtime
    if (endpointType !== BROKERS) {
      return {
        errorCode: endpointType === CONTROLLERS ? KAFKA.mismatchedEndpointType : KAFKA.unsupportedEndpointType,
        errorMessage: 'All nodes are brokers'
      }
    }
    const nodes = this.nodes(session.listener)

    return {
      clusterId: cluster,
      controllerId: nodes.get(self)?.nodeId ?? NO_LEADER,
      brokers: [...nodes.values()].map(({ nodeId, ...address }) => ({ brokerId: nodeId, ...address })),
      clusterAuthorizedOperations: includeClusterAuthorizedOperations
        ? clusterOperations(this.#runtime, session)
        : undefined
    }
  }

  async #describePartitions (
    { topics, responsePartitionLimit, cursor }: RequestOf<'DescribeTopicPartitions'>,
    session: Session
  ): Promise<ResponseOf<'DescribeTopicPartitions'>> {
    const names = topics.length === 0 ? this.#visibleTopics(session) : [...new Set(topics.map(({ name }) => name))]
    if (cursor != null && (cursor.partitionIndex < 0 || (topics.length > 0 && !names.includes(cursor.topicName)))) {
      return { topics: names.map(name => ({ errorCode: KAFKA.invalidRequest, name })) }
    }
    const found: Array<FoundTopic | DescribedTopic> = []
    let left = Math.max(1, Math.min(responsePartitionLimit, PAGE_PARTITIONS_MAX))
    let nextCursor: typeof cursor = null
    for (const name of names.filter(name => name >= (cursor?.topicName ?? '')).sort()) {
      if (left === 0) {
        nextCursor ??= { topicName: name, partitionIndex: 0 }
        break
      }
      const all = await this.#partitionsFor(name, false, session)
      if (typeof all === 'number') {
        found.push({ errorCode: all, name })
        continue
      }
      const from = name === cursor?.topicName ? cursor.partitionIndex : 0
      const page = all.slice(from, from + left)
      left -= page.length
      nextCursor = from + page.length < all.length ? { topicName: name, partitionIndex: from + page.length } : null
      found.push({ name, all, from, page })
    }
    await this.#countCopies(found)
    const nodes = this.nodes(session.listener)
    const partitions = await this.#partitions(found.filter(isFound), nodes, session)
    const described = found.map((topic): DescribedTopic => {
      if (!isFound(topic)) {
        return topic
      }

      return {
        name: topic.name,
        topicId: topicId(topic.all),
        partitions: partitions.get(topic)?.map(partition => ({
          ...partition,
          errorCode: KAFKA.none,
          eligibleLeaderReplicas: [],
          lastKnownElr: []
        })),
        topicAuthorizedOperations: topicOperations(this.#runtime, session, topic.all[0]!)
      }
    })

    return { topics: described, nextCursor }
  }

  /** Counts the copies of all partitions in a response, with one call for all of them. */
  async #countCopies (topics: readonly object[]): Promise<void> {
    await this.counts.refresh(topics.filter(isFound).flatMap(({ page }) => page.map(({ stream }) => stream)))
  }

  /**
   * Describes the partitions of each topic, in slices. All requests that have waited for the same count continue at the
   * same moment, and would otherwise stop the node's other work until the last of them is answered.
   */
  async #partitions (
    topics: readonly FoundTopic[],
    nodes: ReadonlyMap<string, Broker>,
    session: Session
  ): Promise<Map<FoundTopic, PartitionResponse[]>> {
    const asked = topics.flatMap(({ from, page }) => page.map((named, offset) => ({ named, index: from + offset })))
    const slices = []
    for (let from = 0; from < asked.length; from += SLICE_PARTITIONS) {
      const slice = asked.slice(from, from + SLICE_PARTITIONS)
      const demand = { weight: slice.length / PARTITIONS_PER_REQUEST }
      const describe = async (): Promise<PartitionResponse[]> =>
        await Promise.all(slice.map(async ({ named, index }) => await this.#partition(named, index, nodes, session)))
      slices.push(this.#runtime.admission.slice(session.lane, demand, describe))
    }
    const described = (await Promise.all(slices)).flat()

    const byTopic = new Map<FoundTopic, PartitionResponse[]>()
    let from = 0
    for (const topic of topics) {
      byTopic.set(topic, described.slice(from, from + topic.page.length))
      from += topic.page.length
    }

    return byTopic
  }

  #visibleTopics (session: Session): string[] {
    const names = allTopics(this.#runtime.catalog).map(({ name }) => name)

    return names.filter(name => mayUseTopic(this.#runtime, session, 'find', name))
  }

  /** Returns a topic's partitions, or the error that the client gets. */
  async #partitionsFor (topic: string, mayCreate: boolean, session: Session): Promise<readonly NamedStream[] | number> {
    const { catalog, access } = this.#runtime
    if (!isTopicName(topic)) {
      return KAFKA.invalidTopic
    }
    const whole = catalog.byName(topic)
    // Clients that may not use a topic don't learn whether it exists.
    if (!mayUseTopic(this.#runtime, session, whole == null ? 'lookUp' : 'find', topic)) {
      return KAFKA.topicAuthorizationFailed
    }
    const existing = (): readonly NamedStream[] | number => {
      const partitions = partitionsOf(catalog, topic)
      return partitions.length > 0 ? partitions : KAFKA.leaderNotAvailable
    }
    if (whole != null) {
      return existing()
    }
    if (mayCreate && isStreamName(topic) && !isReserved(topic) && access.may(session, 'create', { name: topic })) {
      // A failure can be ignored, because clients ask again while the topic is unknown.
      await this.#options.create(topic, session).catch(() => {})
      return existing()
    }

    return KAFKA.unknownTopicOrPartition
  }

  async #partition (
    named: NamedStream,
    partitionIndex: number,
    nodes: ReadonlyMap<string, Broker>,
    session: Session
  ): Promise<PartitionResponse> {
    // Nothing is awaited for a known leader, so that the work is done within its slice.
    const master = this.#knownLeaderOf(named.stream) ?? await this.#lookUp(named.stream)
    const leader = master == null ? undefined : nodes.get(master)?.nodeId
    // The condition below doesn't use `nodes`, because that list was made before the leader was looked up, and the
    // master may have connected since.
    if (master != null && this.#isUp(master) && this.#options.listenersOf(master).length <= session.listener) {
      this.#logOnce(
        `Kafka clients can't use the streams that ${master} masters. Start it with the same number of --kafka options`
      )
    }
    const { all, inSync } = this.replicasOf(named, leader == null ? undefined : master)

    return {
      errorCode: leader == null ? KAFKA.leaderNotAvailable : KAFKA.none,
      partitionIndex,
      leaderId: leader ?? NO_LEADER,
      replicaNodes: this.idsOf(all),
      isrNodes: this.idsOf(inSync),
      offlineReplicas: this.idsOf(all.filter(peer => !this.#isUp(peer)))
    }
  }

  /** Describes the replicas of a partition by the last count of its copies. */
  replicasOf (named: NamedStream, leader: string | undefined): Replicas {
    const { members } = this.#runtime
    const { shards, settings: { replication } } = this.#headOf(named)

    return replicasOf({
      shards,
      replication,
      assigned: named.assigned?.peers,
      isAssignmentReached: named.isAssignmentReached,
      leader,
      count: this.counts.get(named.stream),
      members: members.cells(),
      isUp: peer => this.#isUp(peer)
    })
  }

  #isUp (peer: string): boolean {
    return peer === this.#runtime.self || this.#runtime.hub.isUp(peer)
  }

  #logOnce (problem: string): void {
    if (!this.#problems.has(problem)) {
      addWithin(this.#problems, problem, PROBLEMS_MAX)
      this.#runtime.logger('kafka').error('%s', problem)
    }
  }
}

function isFound (topic: object): topic is FoundTopic {
  return 'page' in topic
}
