/** Reports the cluster's nodes, topics, and which node is the leader of each partition. */
import PQueue from 'p-queue'
import { isStreamName } from '../../chain/index.js'
import { addWithin } from '../../base/add-within.js'
import { withDeadline } from '../../base/deadline.js'
import { BusyError, DeadlineError } from '../../base/errors.js'
import { isPlacedOn } from '../../placement/holders.js'
import { distinct } from './distinct.js'
import { KAFKA } from './errors.js'
import { splitAddress } from '../../node/listener.js'
import { awaitPartitions, clusterOperations, partitionsIn, topicOperations } from './topic-access.js'
import { allTopics, isReserved, isTopicId, isTopicName, partitionsOf, topicById, topicId } from './topics.js'
import type { Shard, StreamId } from '../../chain/index.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { GatewayRuntime } from './runtime.js'
import type { ItemOf } from './schema.js'
import type { Handlers, Session } from './session.js'
import type { NamedStream } from '../../cluster/catalog.js'

/** how many leaders are looked up with other nodes concurrently, for all clients together */
const LOOKUPS_MAX = 16
/** how long a request waits for the lookup of a leader, in ms; then it gets the last known one */
const LOOKUP_WAIT_MS = 2_000
/** most partitions in a response to DescribeTopicPartitions, as in Kafka */
const PAGE_PARTITIONS_MAX = 2_000
/** the kinds of nodes that DescribeCluster asks for */
const [BROKERS, CONTROLLERS] = [1, 2]
/** so long after its creation, a stream's first master may not have reported yet, in microseconds */
const NEW_MICROS = 10_000_000
const NO_LEADER = -1
/** most problems that are remembered, so that each is logged once */
const PROBLEMS_MAX = 1024

type Runtime = Pick<
  GatewayRuntime,
  | 'self'
  | 'cluster'
  | 'members'
  | 'access'
  | 'catalog'
  | 'catalogStream'
  | 'clock'
  | 'shards'
  | 'directory'
  | 'findMaster'
  | 'hub'
  | 'logger'
>

export interface MetadataOptions {
  /** addresses at which a node that is up serves Kafka clients, including this one */
  readonly listenersOf: (peer: string) => readonly string[]
  /** Creates a topic that a client has named. Resolves once it can be used; rejects if the client may not create it. */
  readonly create: (topic: string, session: Session) => Promise<unknown>
}

type Broker = Required<ItemOf<ResponseOf<'Metadata'>['brokers']>>
type TopicResponse = ItemOf<ResponseOf<'Metadata'>['topics']>
type DescribedTopic = ItemOf<ResponseOf<'DescribeTopicPartitions'>['topics']>

export class Metadata {
  readonly handlers: Handlers<'Metadata' | 'DescribeCluster' | 'DescribeTopicPartitions'> = {
    Metadata: async (request, session) => await this.#metadata(request, session),
    DescribeCluster: (request, session) => this.#describeCluster(request, session),
    DescribeTopicPartitions: async (request, session) => await this.#describePartitions(request, session)
  }

  readonly #runtime: Runtime
  readonly #options: MetadataOptions
  readonly #problems = new Set<string>()
  readonly #queue = new PQueue({ concurrency: LOOKUPS_MAX })
  /** lookups that wait or run */
  readonly #lookups = new Map<StreamId, Promise<string | undefined>>()

  constructor (runtime: Runtime, options: MetadataOptions) {
    this.#runtime = runtime
    this.#options = options
  }

  /** Returns the nodes that serve clients of this listener, by peer id. */
  nodes (listener: number): Map<string, Broker> {
    const { members, catalog } = this.#runtime

    return new Map(
      members.all().flatMap(({ peerId, zone }) => {
        const address = this.#options.listenersOf(peerId)[listener]
        const nodeId = catalog.member(peerId)?.number
        return address == null || nodeId == null
          ? []
          : [[peerId, { nodeId, ...splitAddress(address), rack: zone === '' ? null : zone }]]
      })
    )
  }

  /** Returns the peer id of a partition's leader, if this node knows it or, with a session, finds it out. */
  async leaderOf (stream: string, session?: Session): Promise<string | undefined> {
    const { self, shards, catalog, clock, directory } = this.#runtime
    if (shards.isLocked(stream)) {
      return self // it has no master, and any node can read it
    }
    const known = shards.tail(stream)?.master ?? directory.masterOf(stream)?.peerId
    const { descriptor, createdAt = 0 } = catalog.byStream(stream)?.genesis ?? {}
    if (known == null && clock.nowMicros() - createdAt < NEW_MICROS) {
      return descriptor?.shards[descriptor.master]?.peerId
    }

    return known ?? (session == null ? undefined : await this.#lookUp(stream))
  }

  /** Returns the shards of a partition's newest segment, as far as this node knows. */
  shardsOf ({ stream, genesis }: NamedStream): readonly Shard[] {
    const { directory, shards } = this.#runtime

    return (shards.tail(stream)?.descriptor ?? directory.cache.readTail(stream) ?? genesis.descriptor).shards
  }

  /** Returns the ids by which Kafka clients know these nodes. */
  idsOf (peers: readonly string[]): number[] {
    return peers.flatMap(peer => this.#runtime.catalog.member(peer)?.number ?? [])
  }

  /** Asks other nodes for a leader. A lookup serves all clients, and continues after they have stopped waiting. */
  async #lookUp (stream: StreamId): Promise<string | undefined> {
    const { self, catalog, clock, directory, findMaster, shards } = this.#runtime
    const lookup = this.#lookups.get(stream) ?? this.#queue.add(async () => {
      const master = await findMaster(stream, self).catch(() => undefined)
      this.#lookups.delete(stream)
      return master?.peerId
    })
    this.#lookups.set(stream, lookup)
    const late = (): Error => new DeadlineError(`The leader of ${stream} is still being looked up`)

    return await withDeadline(clock, LOOKUP_WAIT_MS, { late }, async () => await lookup).catch(() => {
      const first = catalog.byStream(stream)?.genesis.descriptor
      const last = directory.cache.tailOf(stream)?.master ?? first?.shards[first.master]?.peerId
      // a replica without a leader knows better
      return shards.tail(stream) == null ? last : undefined
    })
  }

  async #metadata (request: RequestOf<'Metadata'>, session: Session): Promise<ResponseOf<'Metadata'>> {
    const { topics, allowAutoTopicCreation, includeClusterAuthorizedOperations, includeTopicAuthorizedOperations } =
      request
    const { self, cluster, catalog, access } = this.#runtime
    const { peer } = session
    const isAll = topics == null || (topics.length === 0 && session.version === 0)
    // a peer without permissions sees no topics, unless it has just got one
    const asked = partitionsIn(isAll && !access.may(peer, 'describe') ? [{}] : topics)
    const isCurrent = await awaitPartitions(this.#runtime, peer, 'find', asked)
    if (!access.isFollowed) {
      // closes the connection: this node knows neither the topics nor the other nodes
      throw new BusyError('This node has not read the catalog of its cluster yet')
    }
    const denial = (code: number): number => isCurrent || code === KAFKA.invalidTopic ? code : KAFKA.leaderNotAvailable
    const nodes = this.nodes(session.listener)
    const listed = isAll
      ? this.#visibleTopics(peer).map(name => ({ topicId: '', name }))
      : distinct(topics, ({ topicId, name }) => isTopicId(topicId) ? topicId : name ?? '')
    const answers = await Promise.all(listed.map(async ({ topicId: id, name }): Promise<TopicResponse> => {
      const first = isTopicId(id) ? topicById(catalog, id) : undefined
      const byId = first != null && access.may(peer, 'find', { stream: first.stream }) ? first.name : undefined
      const topic = isTopicId(id) ? byId : name
      if (topic == null) {
        return { errorCode: denial(KAFKA.unknownTopicId), topicId: id }
      }
      const mayCreate = allowAutoTopicCreation && !isAll && catalog.kafkaDefaults.autoCreateTopics
      const partitions = await this.#partitionsFor(topic, mayCreate, session)
      if (typeof partitions === 'number') {
        return { errorCode: denial(partitions), name: topic, topicId: id }
      }

      return {
        name: topic,
        topicId: topicId(partitions),
        partitions: await Promise.all(
          partitions.map(async (named, index) => await this.#partition(named, index, nodes, session))
        ),
        topicAuthorizedOperations: includeTopicAuthorizedOperations
          ? topicOperations(this.#runtime, peer, partitions[0]!)
          : undefined
      }
    }))

    return {
      brokers: [...nodes.values()],
      clusterId: cluster,
      controllerId: nodes.get(self)?.nodeId ?? NO_LEADER,
      topics: answers,
      clusterAuthorizedOperations: includeClusterAuthorizedOperations
        ? clusterOperations(this.#runtime, peer)
        : undefined
    }
  }

  #describeCluster (
    { endpointType, includeClusterAuthorizedOperations }: RequestOf<'DescribeCluster'>,
    { listener, peer }: Session
  ): ResponseOf<'DescribeCluster'> {
    const { self, cluster } = this.#runtime
    if (endpointType !== BROKERS) {
      return {
        errorCode: endpointType === CONTROLLERS ? KAFKA.mismatchedEndpointType : KAFKA.unsupportedEndpointType,
        errorMessage: 'All nodes are brokers'
      }
    }
    const nodes = this.nodes(listener)

    return {
      clusterId: cluster,
      controllerId: nodes.get(self)?.nodeId ?? NO_LEADER,
      brokers: [...nodes.values()].map(({ nodeId, ...address }) => ({ brokerId: nodeId, ...address })),
      clusterAuthorizedOperations: includeClusterAuthorizedOperations
        ? clusterOperations(this.#runtime, peer)
        : undefined
    }
  }

  async #describePartitions (
    { topics, responsePartitionLimit, cursor }: RequestOf<'DescribeTopicPartitions'>,
    session: Session
  ): Promise<ResponseOf<'DescribeTopicPartitions'>> {
    const names = topics.length === 0 ? this.#visibleTopics(session.peer) : [...new Set(topics.map(({ name }) => name))]
    if (cursor != null && (cursor.partitionIndex < 0 || (topics.length > 0 && !names.includes(cursor.topicName)))) {
      return { topics: names.map(name => ({ errorCode: KAFKA.invalidRequest, name })) }
    }
    const nodes = this.nodes(session.listener)
    const described: Array<Promise<DescribedTopic>> = []
    let left = Math.max(1, Math.min(responsePartitionLimit, PAGE_PARTITIONS_MAX))
    let nextCursor: typeof cursor = null
    for (const name of names.filter(name => name >= (cursor?.topicName ?? '')).sort()) {
      if (left === 0) {
        nextCursor ??= { topicName: name, partitionIndex: 0 }
        break
      }
      const all = await this.#partitionsFor(name, false, session)
      if (typeof all === 'number') {
        described.push(Promise.resolve({ errorCode: all, name }))
        continue
      }
      const from = name === cursor?.topicName ? cursor.partitionIndex : 0
      const page = all.slice(from, from + left)
      left -= page.length
      nextCursor = from + page.length < all.length ? { topicName: name, partitionIndex: from + page.length } : null
      const topicAuthorizedOperations = topicOperations(this.#runtime, session.peer, all[0]!)
      described.push(
        Promise.all(page.map(async (named, index) => ({
          ...await this.#partition(named, from + index, nodes, session),
          errorCode: KAFKA.none,
          eligibleLeaderReplicas: [],
          lastKnownElr: []
        }))).then(partitions => ({ name, topicId: topicId(all), partitions, topicAuthorizedOperations }))
      )
    }

    return { topics: await Promise.all(described), nextCursor }
  }

  #visibleTopics (peer: string): string[] {
    const { access, catalog } = this.#runtime

    return allTopics(catalog).filter(({ stream }) => access.may(peer, 'find', { stream })).map(({ name }) => name)
  }

  /** Returns a topic's partitions, or the error that the client gets. */
  async #partitionsFor (topic: string, mayCreate: boolean, session: Session): Promise<readonly NamedStream[] | number> {
    const { catalog, access } = this.#runtime
    if (!isTopicName(topic)) {
      return KAFKA.invalidTopic
    }
    const whole = catalog.byName(topic)
    if (whole != null && !access.may(session.peer, 'find', { stream: whole.stream })) {
      return KAFKA.topicAuthorizationFailed
    }
    const existing = (): readonly NamedStream[] | number => {
      const partitions = partitionsOf(catalog, topic)
      return partitions.length > 0 ? partitions : KAFKA.leaderNotAvailable
    }
    if (whole != null) {
      return existing()
    }
    const isAllowed = isStreamName(topic) && access.may(session.peer, 'create', { name: topic })
    if (mayCreate && isAllowed && !isReserved(topic)) {
      await this.#options.create(topic, session).catch(() => {}) // clients ask again while the topic is unknown
      return existing()
    }

    // clients that may not use a topic don't learn whether it exists
    return isAllowed || access.may(session.peer, 'find', { name: topic })
      ? KAFKA.unknownTopicOrPartition
      : KAFKA.topicAuthorizationFailed
  }

  async #partition (
    named: NamedStream,
    partitionIndex: number,
    nodes: ReadonlyMap<string, Broker>,
    session: Session
  ): Promise<ItemOf<TopicResponse['partitions']>> {
    const master = await this.leaderOf(named.stream, session)
    const leader = master == null ? undefined : nodes.get(master)?.nodeId
    // `nodes` is older than the lookup, during which the master may have connected
    if (master != null && this.#isUp(master) && this.#options.listenersOf(master).length <= session.listener) {
      this.#logOnce(
        `Kafka clients can't use the streams that ${master} masters. Start it with the same number of --kafka options`
      )
    }
    const replicas = this.replicasOf(named, leader == null ? undefined : master)

    return {
      errorCode: leader == null ? KAFKA.leaderNotAvailable : KAFKA.none,
      partitionIndex,
      leaderId: leader ?? NO_LEADER,
      replicaNodes: this.idsOf(replicas),
      isrNodes: this.idsOf(replicas.filter(peer => this.#isUp(peer))),
      offlineReplicas: this.idsOf(replicas.filter(peer => !this.#isUp(peer)))
    }
  }

  /**
   * Returns the nodes of a partition's newest segment: as they were assigned, or else the leader first. One that was
   * opened while nodes were down may have too few: those are then listed too, so that monitors see what is missing.
   */
  replicasOf (named: NamedStream, leader: string | undefined): string[] {
    const { members, shards } = this.#runtime
    const present = this.shardsOf(named)
    const peers = present.map(({ peerId }) => peerId)
    if (isPlacedOn(present, named.assigned?.peers)) {
      return peers
    }
    const { replication } = (shards.tail(named.stream) ?? named.genesis).descriptor.settings
    const down = peers.length < replication
      ? members.all().map(({ peerId }) => peerId).filter(peer => !this.#isUp(peer))
      : []

    return [...new Set([...leader == null ? [] : [leader], ...peers, ...down])].slice(
      0,
      Math.max(peers.length, replication)
    )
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
