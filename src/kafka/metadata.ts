/** Reports the cluster's nodes, topics, and which node is the leader of each partition. */
import { isStreamName } from '../chain/index.js'
import { addWithin } from '../base/add-within.js'
import { distinct } from './distinct.js'
import { KAFKA } from './errors.js'
import { splitAddress } from './listener.js'
import { allTopics, isTopicName, partitionsOf, topicId, topicsById } from './topics.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { GatewayRuntime } from './runtime.js'
import type { ItemOf } from './schema.js'
import type { Handlers, Session } from './session.js'
import type { NamedStream } from '../cluster/catalog.js'

/** how many leaders are looked up with other nodes for one request; those of further streams must be known here */
const LOOKUPS_MAX = 256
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

export class Metadata {
  readonly handlers: Handlers<'Metadata'> = {
    Metadata: async (request, session) => await this.#metadata(request, session)
  }

  readonly #runtime: Runtime
  readonly #options: MetadataOptions
  readonly #problems = new Set<string>()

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
    const { self, shards, catalog, clock, directory, findMaster } = this.#runtime
    if (shards.isLocked(stream)) {
      return self // it has no master, and any node can read it
    }
    const known = shards.tail(stream)?.master ?? directory.masterOf(stream)?.peerId
    const { descriptor, createdAt = 0 } = catalog.byStream(stream)?.genesis ?? {}
    if (known == null && clock.nowMicros() - createdAt < NEW_MICROS) {
      return descriptor?.shards[descriptor.master]?.peerId
    }

    return known ??
      (session == null ? undefined : (await findMaster(stream, session.peer).catch(() => undefined))?.peerId)
  }

  async #metadata (
    { topics, allowAutoTopicCreation }: RequestOf<'Metadata'>,
    session: Session
  ): Promise<ResponseOf<'Metadata'>> {
    const { self, cluster, catalog, access } = this.#runtime
    const isAll = topics == null || (topics.length === 0 && session.version === 0)
    const nodes = this.nodes(session.listener)
    const listed = isAll
      ? allTopics(catalog).filter(({ stream }) => access.may(session.peer, 'find', { stream })).map(({ name }) => ({
        topicId: '',
        name
      }))
      : distinct(topics, ({ topicId, name }) => name ?? topicId)
    const nameOf = topicsById(catalog)
    let lookups = LOOKUPS_MAX
    const answers = await Promise.all(listed.map(async ({ topicId: id, name }): Promise<TopicResponse> => {
      const topic = name ?? nameOf(id)
      if (topic == null) {
        return { errorCode: KAFKA.unknownTopicId, topicId: id }
      }
      const partitions = await this.#partitionsFor(
        topic,
        allowAutoTopicCreation && !isAll && catalog.kafkaDefaults.autoCreateTopics,
        session
      )
      if (typeof partitions === 'number') {
        return { errorCode: partitions, name: topic, topicId: id }
      }

      return {
        name: topic,
        topicId: topicId(partitions),
        partitions: await Promise.all(
          partitions.map(async (named, partition) =>
            this.#partition(named, partition, nodes, lookups-- > 0 ? session : undefined)
          )
        )
      }
    }))

    return {
      brokers: [...nodes.values()],
      clusterId: cluster,
      controllerId: nodes.get(self)?.nodeId ?? NO_LEADER,
      topics: answers
    }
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
    if (mayCreate && isAllowed) {
      await this.#options.create(topic, session).catch(() => {}) // clients ask again while the topic is unknown
      return existing()
    }

    // clients that may not use a topic don't learn whether it exists
    return isAllowed || access.may(session.peer, 'find', { name: topic })
      ? KAFKA.unknownTopicOrPartition
      : KAFKA.topicAuthorizationFailed
  }

  async #partition (
    { stream, genesis }: NamedStream,
    partitionIndex: number,
    nodes: ReadonlyMap<string, Broker>,
    session: Session | undefined
  ): Promise<ItemOf<TopicResponse['partitions']>> {
    const master = await this.leaderOf(stream, session)
    const leader = master == null ? undefined : nodes.get(master)?.nodeId
    if (master != null && leader == null && this.#runtime.hub.isUp(master)) {
      this.#logOnce(
        `Kafka clients can't use the streams that ${master} masters. Start it with the same number of --kafka options`
      )
    }
    const { shards } = this.#runtime.shards.tail(stream)?.descriptor ??
      this.#runtime.directory.local({ key: { stream }, limit: 1 })?.tail ?? genesis.descriptor
    const known = shards.flatMap(({ peerId }) => nodes.get(peerId)?.nodeId ?? [])
    const replicas = leader == null || known.includes(leader) ? known : [leader] // the shards have changed

    return {
      errorCode: leader == null ? KAFKA.leaderNotAvailable : KAFKA.none,
      partitionIndex,
      leaderId: leader ?? NO_LEADER,
      replicaNodes: replicas,
      isrNodes: replicas
    }
  }

  #logOnce (problem: string): void {
    if (!this.#problems.has(problem)) {
      addWithin(this.#problems, problem, PROBLEMS_MAX)
      this.#runtime.logger('kafka').error('%s', problem)
    }
  }
}
