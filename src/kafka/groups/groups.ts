/**
 * Serves consumer groups. A group's state is in one of 16 streams, and the master of that stream is its coordinator. To
 * use a group, a client needs the right `consume` on the group's name, as if it were the name of a stream.
 */
import { withDeadline, withTimeout } from '../../base/deadline.js'
import { distinct, distinctPartitions } from '../distinct.js'
import { KAFKA, KafkaError } from '../errors.js'
import { partitionOf, topicOf } from '../topics.js'
import { MEMBERS_MAX } from './classic.js'
import { Coordinator } from './coordinator.js'
import { GROUP_STREAMS, openStreamOfGroup, streamNameOfGroup } from './group-streams.js'
import { KeyedLog } from './keyed-log.js'
import type { StreamId } from '../../chain/index.js'
import type { NamedStream } from '../../cluster/catalog.js'
import type { CommittedPosition } from '../../groups/types.js'
import type { Message } from '../codec.js'
import type { Metadata } from '../metadata.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Handlers, Session } from '../session.js'
import type { Answer, Protocol, Sender } from './classic.js'
import type { Request } from './coordinator.js'
import type { LogStream } from './keyed-log.js'

const LOAD_TIMEOUT_MS = 30_000
/** how long a request waits for its coordinator to load the state, in ms */
const LOAD_PATIENCE_MS = 2_000
/** how often this node looks for streams whose master it has become, in ms */
const TAKE_OVER_EVERY_MS = 1_000
const METADATA_LENGTH_MAX = 4_096
/** of a group's name, a member's instance and a group's type; a client's id is cut to it */
const NAME_LENGTH_MAX = 255
const NEW_ID_BYTES = 16
const TRANSACTION = 1

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog' | 'client' | 'clock' | 'logger' | 'shards'>

interface Loaded {
  /** the master's epoch, in which no other node can have written */
  epoch: number
  readonly coordinator: Promise<Coordinator>
  /** undefined while it is loading */
  ready?: Coordinator
}

type GroupRequest = Omit<Sender, 'generation'> & { readonly group: string, readonly generation: number }
interface TopicRequest<P> {
  readonly name: string
  readonly partitions: readonly P[]
}
interface OffsetsRequest {
  readonly group: string
  readonly topics: ReadonlyArray<TopicRequest<number>> | null
}

export class Groups {
  readonly handlers: Handlers = {
    FindCoordinator: async (request, session) => await this.#find(request as never, session),
    JoinGroup: async (request, session) => await this.#join(request as never, session),
    SyncGroup: async (request, session) => {
      const { assignments, ...sender } = request as unknown as GroupRequest & {
        readonly assignments: ReadonlyArray<{ readonly member: string, readonly assignment: Uint8Array }>
      }
      return await this.#settle(
        sender.group,
        {
          type: 'sync',
          ...sender,
          assignments: assignments.map(({ member, assignment }) => ({ member, assignment: new Uint8Array(assignment) }))
        },
        session,
        KAFKA.rebalanceInProgress
      )
    },
    Heartbeat: async (request, session) => {
      const sender = request as unknown as GroupRequest
      return await this.#settle(sender.group, { type: 'heartbeat', ...sender }, session, KAFKA.none)
    },
    LeaveGroup: async (request, session) => await this.#leave(request as never, session),
    OffsetCommit: async (request, session) => await this.#commit(request as never, session),
    OffsetFetch: async (request, session) => await this.#fetch(request as never, session),
    ListGroups: async (request, session) => await this.#list(request as never, session),
    DescribeGroups: async (request, session) => await this.#describe(request as never, session),
    DeleteGroups: async (request, session) => await this.#delete(request as never, session)
  }

  readonly #runtime: Runtime
  readonly #metadata: Metadata
  readonly #loaded = new Map<StreamId, Loaded>()
  #stopTakingOver = (): void => {}

  constructor (runtime: Runtime, metadata: Metadata) {
    this.#runtime = runtime
    this.#metadata = metadata
  }

  /**
   * Loads groups as soon as this node coordinates them, before any member asks: the session timeouts of their members
   * start then. A client that comes back late, as a new member, would otherwise have to wait for its own old session.
   */
  start (): void {
    this.#stopTakingOver = this.#runtime.clock.every(TAKE_OVER_EVERY_MS, () => {
      for (const named of this.#streams()) {
        this.#load(named).catch(() => {/* another node coordinates them, or this one tries again */})
      }
    })
  }

  /** Ends all waiting requests with an error that makes members look for the next coordinator. */
  stop (): void {
    this.#stopTakingOver()
    this.#loaded.forEach(({ ready }) => {
      ready?.stop()
    })
    this.#loaded.clear()
  }

  /** Returns the positions of the groups that this node coordinates. */
  positions (): CommittedPosition[] {
    return [...this.#loaded.values()].flatMap(({ ready }) =>
      ready == null || ready.isOver ? [] : [...ready.positions()]
    )
  }

  async #find (
    { key, keyType, keys }: { readonly key: string, readonly keyType: number, readonly keys: readonly string[] },
    session: Session
  ): Promise<Message> {
    const found = await Promise.all((session.version >= 4 ? keys : [key]).map(async key => {
      try {
        if (keyType === TRANSACTION) {
          throw new KafkaError(
            KAFKA.transactionalIdAuthorizationFailed,
            'Transactions are not supported. A pipeline reads and writes exactly once'
          )
        }
        this.#check(key, session)
        const { stream } = this.#streamOf(key) ?? { stream: (await openStreamOfGroup(this.#runtime.client, key)).id }
        const leader = await this.#metadata.leaderOf(stream, session)
        const node = leader == null ? undefined : this.#metadata.nodes(session.listener).get(leader)
        if (node == null) {
          throw new KafkaError(KAFKA.coordinatorNotAvailable, 'The coordinator of the group is not available')
        }
        return { key, node: node.node, host: node.host, port: node.port }
      } catch (err) {
        return {
          key,
          node: -1,
          port: -1,
          error: err instanceof KafkaError ? err.code : KAFKA.coordinatorNotAvailable,
          message: (err as Error).message
        }
      }
    }))

    return { ...found[0], coordinators: found }
  }

  async #join (
    { group, type: kind, protocols, ...request }: {
      readonly group: string,
      readonly sessionMs: number,
      readonly rebalanceMs: number,
      readonly member: string,
      readonly instance: string | null,
      readonly type: string,
      readonly protocols: readonly Protocol[]
    },
    session: Session
  ): Promise<Message> {
    const { clock } = this.#runtime
    if (Math.max(kind.length, request.instance?.length ?? 0) > NAME_LENGTH_MAX) {
      return { error: KAFKA.invalidRequest }
    }
    const client = session.clientId.slice(0, NAME_LENGTH_MAX)
    const newId = `${client === '' ? 'member' : client}-${clock.randomHex(NEW_ID_BYTES)}`
    // copied, because a view would keep the whole request in memory
    const own = protocols.map(({ name, metadata }) => ({ name, metadata: new Uint8Array(metadata) }))

    return await this.#settle(
      group,
      {
        type: 'join',
        ...request,
        kind,
        protocols: own,
        newId,
        client,
        host: `/${session.host}`,
        version: session.version
      },
      session,
      KAFKA.coordinatorLoadInProgress
    )
  }

  async #leave (
    { group, member, members }: {
      readonly group: string,
      readonly member: string,
      readonly members: ReadonlyArray<{ readonly member: string, readonly instance: string | null }>
    },
    session: Session
  ): Promise<Message> {
    const leaving = session.version >= 3 ? members : [{ member, instance: null }]
    if (leaving.length > MEMBERS_MAX) {
      return { error: KAFKA.invalidRequest }
    }
    const answer = await this.#settle(
      group,
      { type: 'leave', members: leaving },
      session,
      KAFKA.coordinatorLoadInProgress
    )
    const results = (answer.members ?? []) as ReadonlyArray<{ readonly error: number }>

    return session.version >= 3 ? answer : { error: answer.error ?? results[0]?.error }
  }

  /** Passes a member's request on. @param loading - error code while the coordinator loads the group */
  async #settle (group: string, event: Request, session: Session, loading: number): Promise<Message> {
    try {
      const coordinator = await this.#coordinator(group, session)
      const { request: _, ...answer }: Answer = await coordinator.request(group, event, session.signal)
      return answer as Message
    } catch (err) {
      const code = this.#codeOf(err)
      return { error: code === KAFKA.coordinatorLoadInProgress ? loading : code }
    }
  }

  async #commit (
    { group, topics, ...sender }: GroupRequest & {
      readonly topics: ReadonlyArray<
        TopicRequest<{ readonly partition: number, readonly offset: number, readonly metadata: string | null }>
      >
    },
    session: Session
  ): Promise<Message> {
    const { access, catalog } = this.#runtime
    const offsets = new Map<StreamId, { readonly offset: number, readonly metadata?: string }>()
    const errors = topics.map(({ name, partitions }) => {
      return partitions.map(({ partition, offset, metadata }) => {
        const stream = partitionOf(catalog, name, partition)?.stream
        if (stream == null || !access.may(session.peer, 'read', { stream })) {
          return stream == null && access.may(session.peer, 'describe')
            ? KAFKA.unknownTopicOrPartition
            : KAFKA.topicAuthorizationFailed
        }
        if (offset < 0 || !Number.isSafeInteger(offset)) {
          return KAFKA.offsetOutOfRange
        }
        if ((metadata?.length ?? 0) > METADATA_LENGTH_MAX) {
          return KAFKA.offsetMetadataTooLarge
        }
        offsets.set(stream, { offset, metadata: metadata ?? undefined })
        return KAFKA.none
      })
    })
    const error = await this.#coordinator(group, session).then(async coordinator =>
      await coordinator.commit(group, sender, offsets)
    ).catch((err: unknown) => this.#codeOf(err))

    return {
      topics: topics.map(({ name, partitions }, topic) => ({
        name,
        partitions: partitions.map(({ partition }, index) => ({
          partition,
          error: errors[topic]![index]! === KAFKA.none ? error : errors[topic]![index]!
        }))
      }))
    }
  }

  async #fetch (
    { groups, ...single }: OffsetsRequest & { readonly groups: readonly OffsetsRequest[] },
    session: Session
  ): Promise<Message> {
    const asked = session.version >= 8 ? distinct(groups, ({ group }) => group) : [single]
    const answers = await Promise.all(asked.map(async ({ group, topics }) => {
      try {
        const offsets = (await this.#coordinator(group, session)).offsetsOf(group)
        return { group, topics: this.#offsets(topics ?? this.#topicsWith(offsets), offsets, session) }
      } catch (err) {
        const error = this.#codeOf(err)
        // version 1 has an error for each partition only
        return {
          group,
          error,
          topics: (topics ?? []).map(({ name, partitions }) => ({
            name,
            partitions: partitions.map(partition => ({ partition, offset: -1, error }))
          }))
        }
      }
    }))

    return { ...answers[0], groups: answers }
  }

  #offsets (
    topics: ReadonlyArray<TopicRequest<number>>,
    offsets: ReturnType<Coordinator['offsetsOf']>,
    { peer }: Session
  ): Message[] {
    const { access, catalog } = this.#runtime

    return distinctPartitions(topics).map(({ name, partitions }) => {
      return {
        name,
        partitions: partitions.map(partition => {
          const named = partitionOf(catalog, name, partition)
          if (named == null || !access.may(peer, 'read', { stream: named.stream })) {
            return { partition, offset: -1, error: named == null ? KAFKA.none : KAFKA.topicAuthorizationFailed }
          }
          const { ancestor } = named.genesis
          // a recovered stream has other heights: its consumers read everything again rather than missing something
          const isRecovered = ancestor != null && offsets.has(ancestor)
          const { offset = isRecovered ? 0 : -1, metadata = '' } = offsets.get(named.stream) ?? {}
          return { partition, offset, metadata }
        })
      }
    })
  }

  /** Returns the partitions for which a group has offsets. */
  #topicsWith (offsets: ReturnType<Coordinator['offsetsOf']>): Array<TopicRequest<number>> {
    const topics = new Map<string, number[]>()
    for (const stream of offsets.keys()) {
      const found = topicOf(this.#runtime.catalog, stream)
      if (found != null) {
        topics.set(found.topic, [...topics.get(found.topic) ?? [], found.partition])
      }
    }

    return Array.from(topics, ([name, partitions]) => ({ name, partitions }))
  }

  async #list ({ states }: { readonly states: readonly string[] }, session: Session): Promise<Message> {
    const here = await Promise.all(
      this.#streams().map(async named =>
        // other nodes list the others
        await this.#load(named).then(coordinator => [...coordinator.list()], () => [])
      )
    )
    const groups = here.flat().filter(([group]) => this.#may(group, session)).map(([group, { state }]) => ({
      group,
      type: state.type,
      state: PHASES[state.phase],
      kind: 'classic'
    }))
    const wanted = new Set(states.map(state => state.toLowerCase()))

    return { groups: groups.filter(({ state }) => wanted.size === 0 || wanted.has(state.toLowerCase())) }
  }

  async #describe ({ groups }: { readonly groups: readonly string[] }, session: Session): Promise<Message> {
    return {
      groups: await Promise.all([...new Set(groups)].map(async group => {
        try {
          const found = (await this.#coordinator(group, session)).list().get(group)
          if (found == null) {
            return { group, state: 'Dead' }
          }
          const { phase, type, protocol, members } = found.state
          return {
            group,
            state: PHASES[phase],
            type,
            protocol,
            members: [...members.values()].map(({ id, instance = null, client, host, protocols, assignment }) => ({
              member: id,
              instance,
              client,
              host,
              assignment,
              metadata: protocols.find(({ name }) => name === protocol)?.metadata
            }))
          }
        } catch (err) {
          return { group, error: this.#codeOf(err) }
        }
      }))
    }
  }

  async #delete ({ groups }: { readonly groups: readonly string[] }, session: Session): Promise<Message> {
    return {
      results: await Promise.all(groups.map(async group => ({
        group,
        error: await this.#coordinator(group, session).then(async coordinator => await coordinator.delete(group)).catch(
          (err: unknown) => this.#codeOf(err)
        )
      })))
    }
  }

  #may (group: string, { peer }: Session): boolean {
    return this.#runtime.access.may(peer, 'consume', { name: group })
  }

  #check (group: string, session: Session): void {
    if (group === '' || group.length > NAME_LENGTH_MAX || group.includes('\0')) {
      throw new KafkaError(KAFKA.invalidGroupId, 'The name of the group is invalid')
    }
    if (!this.#may(group, session)) {
      throw new KafkaError(
        KAFKA.groupAuthorizationFailed,
        `${session.peer} may not use group ${group}. Grant it consume on this name`
      )
    }
  }

  /** Returns the coordinator of a group. @throws {KafkaError} if it is another node, or the state isn't loaded yet */
  async #coordinator (group: string, session: Session): Promise<Coordinator> {
    this.#check(group, session)
    const named = this.#streamOf(group)
    if (named == null) {
      throw new KafkaError(KAFKA.notCoordinator, 'The group has no coordinator yet')
    }
    const late = (): Error => new KafkaError(KAFKA.coordinatorLoadInProgress, 'The coordinator is loading its groups')

    return await withDeadline(this.#runtime.clock, LOAD_PATIENCE_MS, { late }, async () => await this.#load(named))
  }

  async #load ({ stream }: NamedStream): Promise<Coordinator> {
    const owner = this.#runtime.shards.tail(stream)
    const loaded = this.#loaded.get(stream)
    if (owner?.role !== 'master' || !owner.isServed) {
      this.#drop(stream)
      throw new KafkaError(KAFKA.notCoordinator, 'Another node coordinates the group')
    }
    if (
      loaded?.epoch === owner.epoch && loaded.ready?.isOver !== true &&
      loaded.ready?.log.isBehind(owner.dataEnd) !== true
    ) {
      return await loaded.coordinator
    }

    // the master may have changed twice: another coordinator may have written meanwhile
    const next: Loaded = { epoch: owner.epoch, coordinator: this.#reload(stream, loaded?.ready) }
    this.#loaded.set(stream, next)
    try {
      next.ready = await next.coordinator
      if (this.#loaded.get(stream) !== next) {
        next.ready.stop() // the gateway has stopped, or the master has changed meanwhile
      }
      return next.ready
    } catch (err) {
      if (this.#loaded.get(stream) === next) {
        this.#loaded.delete(stream)
      }
      this.#runtime.logger('kafka')('could not load the groups of stream %s: %e', stream, err)
      throw new KafkaError(KAFKA.notCoordinator, (err as Error).message)
    }
  }

  async #reload (stream: StreamId, before: Coordinator | undefined): Promise<Coordinator> {
    const { client, clock, catalog } = this.#runtime

    return await withTimeout(clock, LOAD_TIMEOUT_MS, undefined, async signal => {
      if (before?.isOver === false && await before.log.isCurrent(signal)) {
        return before
      }
      before?.stop()
      const log: LogStream = await client.openStream(stream, { signal })
      return new Coordinator(await KeyedLog.load(log, clock, signal), clock, stream => catalog.byStream(stream) == null)
    })
  }

  #codeOf (err: unknown): number {
    if (err instanceof KafkaError) {
      return err.code
    }
    this.#runtime.logger('kafka').error('could not process a request for a group: %e', err)

    return KAFKA.notCoordinator
  }

  #drop (stream: StreamId): void {
    this.#loaded.get(stream)?.ready?.stop()
    this.#loaded.delete(stream)
  }

  /** Returns the streams with the state of all groups, as far as they exist. */
  #streams (): NamedStream[] {
    return GROUP_STREAMS.map(name => this.#runtime.catalog.byName(name)).filter(named => named != null)
  }

  #streamOf (group: string): NamedStream | undefined {
    return this.#runtime.catalog.byName(streamNameOfGroup(group))
  }
}

/** Kafka's names for the phases of a group */
const PHASES = {
  empty: 'Empty',
  joining: 'PreparingRebalance',
  syncing: 'CompletingRebalance',
  stable: 'Stable'
} as const
