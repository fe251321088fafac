/**
 * Serves consumer groups. A group's state is in one of 16 streams, and the master of that stream is its coordinator. To
 * use a group, a client needs the right `join` on the group's name, or `consume` on all streams.
 */
import { ALL } from '../../access/rules.js'
import { withDeadline, withTimeout } from '../../base/deadline.js'
import { distinct, distinctPartitions } from '../distinct.js'
import { KAFKA, KafkaError } from '../errors.js'
import { allowedPartition, GROUP_OPERATIONS, knowsGrants } from '../topic-access.js'
import { topicOf } from '../topics.js'
import { MEMBERS_MAX } from './classic.js'
import { Coordinator } from './coordinator.js'
import { GROUP_STREAMS, openStreamOfGroup, streamNameOfGroup } from './group-streams.js'
import { KeyedLog } from './keyed-log.js'
import type { StreamId } from '../../chain/index.js'
import type { NamedStream } from '../../cluster/catalog.js'
import type { CommittedPosition } from '../../groups/types.js'
import type { RequestOf, ResponseOf } from '../apis.js'
import type { Metadata } from '../metadata.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../schema.js'
import type { Handlers, Session } from '../session.js'
import type { Answer, Sender } from './classic.js'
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
/** the types of coordinators */
const [GROUP, TRANSACTION] = [0, 1]
/** as Kafka reports a partition without a committed offset */
const NO_OFFSET = { committedOffset: -1, metadata: '' }
/** how often a request looks whether this node has become the coordinator, in ms */
const STARTING_EVERY_MS = 20

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog' | 'client' | 'clock' | 'logger' | 'self' | 'shards'>

interface Loaded {
  /** the master's epoch, in which no other node can have written */
  epoch: number
  readonly coordinator: Promise<Coordinator>
  /** undefined while it is loading */
  ready?: Coordinator
}

type GroupApi =
  | 'FindCoordinator'
  | 'JoinGroup'
  | 'SyncGroup'
  | 'Heartbeat'
  | 'LeaveGroup'
  | 'OffsetCommit'
  | 'OffsetFetch'
  | 'OffsetDelete'
  | 'ListGroups'
  | 'DescribeGroups'
  | 'DeleteGroups'
type FoundCoordinator = ItemOf<ResponseOf<'FindCoordinator'>['coordinators']>
type DescribedGroup = ItemOf<ResponseOf<'DescribeGroups'>['groups']>
type OffsetsTopic = ItemOf<RequestOf<'OffsetFetch'>['topics']>
type GroupOffsets = ItemOf<ResponseOf<'OffsetFetch'>['groups']>
type PartitionOffset = ItemOf<ItemOf<GroupOffsets['topics']>['partitions']>

export class Groups {
  readonly handlers: Handlers<GroupApi> = {
    FindCoordinator: async (request, session) => await this.#find(request, session),
    JoinGroup: async (request, session) => await this.#join(request, session),
    SyncGroup: async (request, session) => await this.#sync(request, session),
    Heartbeat: async (request, session) =>
      await this.#settle(request.groupId, { type: 'heartbeat', ...senderOf(request) }, session, KAFKA.none),
    LeaveGroup: async (request, session) => await this.#leave(request, session),
    OffsetCommit: async (request, session) => await this.#commit(request, session),
    OffsetFetch: async (request, session) => await this.#fetch(request, session),
    OffsetDelete: async (request, session) => await this.#deleteOffsets(request, session),
    ListGroups: async (request, session) => await this.#list(request, session),
    DescribeGroups: async (request, session) => await this.#describe(request, session),
    DeleteGroups: async (request, session) => await this.#delete(request, session)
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
    { key, keyType, coordinatorKeys }: RequestOf<'FindCoordinator'>,
    session: Session
  ): Promise<ResponseOf<'FindCoordinator'>> {
    const keys = session.version >= 4 ? coordinatorKeys : [key]
    const coordinators = await Promise.all(keys.map(async (key): Promise<FoundCoordinator> => {
      try {
        if (keyType === TRANSACTION) {
          throw new KafkaError(
            KAFKA.transactionalIdAuthorizationFailed,
            'Transactions are not supported. A pipeline reads and writes exactly once'
          )
        }
        if (keyType !== GROUP) {
          throw new KafkaError(KAFKA.invalidRequest, `There are no coordinators of type ${keyType}`)
        }
        await this.#check(key, session)
        const { stream } = this.#streamOf(key) ?? { stream: (await openStreamOfGroup(this.#runtime.client, key)).id }
        const leader = await this.#metadata.leaderOf(stream, session)
        const node = leader == null ? undefined : this.#metadata.nodes(session.listener).get(leader)
        if (node == null) {
          throw new KafkaError(KAFKA.coordinatorNotAvailable, 'The coordinator of the group is not available')
        }
        return { key, nodeId: node.nodeId, host: node.host, port: node.port }
      } catch (err) {
        return {
          key,
          nodeId: -1,
          port: -1,
          errorCode: err instanceof KafkaError ? err.code : KAFKA.coordinatorNotAvailable,
          errorMessage: (err as Error).message
        }
      }
    }))
    const { key: _, ...first } = coordinators[0] ?? {}

    return session.version >= 4 ? { coordinators } : first
  }

  async #join (request: RequestOf<'JoinGroup'>, session: Session): Promise<ResponseOf<'JoinGroup'>> {
    const { groupId, memberId, groupInstanceId, protocolType, protocols } = request
    if (Math.max(protocolType.length, groupInstanceId?.length ?? 0) > NAME_LENGTH_MAX) {
      return { errorCode: KAFKA.invalidRequest }
    }
    const client = session.clientId.slice(0, NAME_LENGTH_MAX)
    const event: Request = {
      type: 'join',
      member: memberId,
      instance: groupInstanceId,
      sessionMs: request.sessionTimeoutMs,
      rebalanceMs: request.rebalanceTimeoutMs,
      kind: protocolType,
      // copied, because a view would keep the whole request in memory
      protocols: protocols.map(({ name, metadata }) => ({ name, metadata: new Uint8Array(metadata) })),
      newId: `${client === '' ? 'member' : client}-${this.#runtime.clock.randomHex(NEW_ID_BYTES)}`,
      client,
      host: `/${session.host}`,
      version: session.version
    }

    return await this.#settle(groupId, event, session, KAFKA.coordinatorLoadInProgress)
  }

  async #sync (request: RequestOf<'SyncGroup'>, session: Session): Promise<ResponseOf<'SyncGroup'>> {
    const assignments = request.assignments.map(({ memberId, assignment }) => ({
      member: memberId,
      assignment: new Uint8Array(assignment)
    }))
    const event: Request = { type: 'sync', ...senderOf(request), assignments }

    return await this.#settle(request.groupId, event, session, KAFKA.rebalanceInProgress)
  }

  async #leave (
    { groupId, memberId, members }: RequestOf<'LeaveGroup'>,
    session: Session
  ): Promise<ResponseOf<'LeaveGroup'>> {
    if (members.length > MEMBERS_MAX) {
      return { errorCode: KAFKA.invalidRequest }
    }
    const leaving = session.version >= 3
      ? members.map(({ memberId, groupInstanceId }) => ({ member: memberId, instance: groupInstanceId }))
      : [{ member: memberId, instance: null }]
    const event: Request = { type: 'leave', members: leaving }
    const answer = await this.#settle(groupId, event, session, KAFKA.coordinatorLoadInProgress)

    return session.version >= 3 ? answer : { errorCode: answer.errorCode ?? answer.members?.[0]?.errorCode }
  }

  /** Passes a member's request on. @param loading - error code while the coordinator loads the group */
  async #settle (group: string, event: Request, session: Session, loading: number): Promise<Omit<Answer, 'request'>> {
    if (group === '') {
      return { errorCode: KAFKA.invalidGroupId } // it can only have offsets
    }
    try {
      const coordinator = await this.#coordinator(group, session)
      const { request: _, ...answer } = await coordinator.request(group, event, session.peer, session.signal)
      return answer
    } catch (err) {
      const code = this.#codeOf(err)
      return { errorCode: code === KAFKA.coordinatorLoadInProgress ? loading : code }
    }
  }

  async #commit (request: RequestOf<'OffsetCommit'>, session: Session): Promise<ResponseOf<'OffsetCommit'>> {
    const { groupId, topics } = request
    const { peer } = session
    const sender = { ...senderOf({ ...request, generationId: request.generationIdOrMemberEpoch }), peer }
    const offsets = new Map<StreamId, { readonly offset: number, readonly metadata?: string }>()
    const errors = topics.map(({ name, partitions }) => {
      return partitions.map(({ partitionIndex, committedOffset: offset, committedMetadata: metadata }) => {
        const named = allowedPartition(this.#runtime, peer, 'read', { topic: name, partition: partitionIndex })
        if (typeof named === 'number') {
          return named
        }
        if (!Number.isSafeInteger(offset)) {
          return KAFKA.offsetOutOfRange
        }
        if ((metadata?.length ?? 0) > METADATA_LENGTH_MAX) {
          return KAFKA.offsetMetadataTooLarge
        }
        offsets.set(named.stream, { offset, metadata: metadata ?? undefined })
        return KAFKA.none
      })
    })
    const error = await this.#coordinator(groupId, session).then(async coordinator =>
      sender.generation >= 0 && !coordinator.list().has(groupId)
        ? session.version >= 9 ? KAFKA.groupIdNotFound : KAFKA.illegalGeneration
        : await coordinator.commit(groupId, sender, offsets)
    ).catch((err: unknown) => this.#codeOf(err))

    return {
      topics: topics.map(({ name, partitions }, topic) => ({
        name,
        partitions: partitions.map(({ partitionIndex }, index) => ({
          partitionIndex,
          errorCode: errors[topic]![index]! === KAFKA.none ? error : errors[topic]![index]!
        }))
      }))
    }
  }

  async #deleteOffsets (
    { groupId, topics }: RequestOf<'OffsetDelete'>,
    session: Session
  ): Promise<ResponseOf<'OffsetDelete'>> {
    const found = topics.map(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition }) =>
        allowedPartition(this.#runtime, session.peer, 'read', { topic, partition })
      )
    )
    try {
      const streams = found.flat().flatMap(named => typeof named === 'number' ? [] : [named.stream])
      const kept = await (await this.#coordinator(groupId, session)).deleteOffsets(groupId, streams)
      const errorOf = (named: NamedStream | number): number =>
        typeof named === 'number' ? named : kept.has(named.stream) ? KAFKA.groupSubscribedToTopic : KAFKA.none

      return {
        topics: topics.map(({ name, partitions }, topic) => ({
          name,
          partitions: partitions.map(({ partitionIndex }, index) => ({
            partitionIndex,
            errorCode: errorOf(found[topic]![index]!)
          }))
        }))
      }
    } catch (err) {
      return { errorCode: this.#codeOf(err) }
    }
  }

  async #fetch (request: RequestOf<'OffsetFetch'>, session: Session): Promise<ResponseOf<'OffsetFetch'>> {
    const asked = session.version >= 8 ? distinct(request.groups, ({ groupId }) => groupId) : [request]
    const groups = await Promise.all(asked.map(async ({ groupId, topics }): Promise<GroupOffsets> => {
      try {
        const offsets = (await this.#coordinator(groupId, session)).offsetsOf(groupId)
        return { groupId, topics: this.#offsets(topics ?? this.#topicsWith(offsets, session), offsets, session) }
      } catch (err) {
        const errorCode = this.#codeOf(err)
        // version 1 has an error for each partition only
        return {
          groupId,
          errorCode,
          topics: (session.version > 1 ? [] : topics ?? []).map(({ name, partitionIndexes }) => ({
            name,
            partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, ...NO_OFFSET, errorCode }))
          }))
        }
      }
    }))

    return session.version >= 8 ? { groups } : { topics: groups[0]?.topics, errorCode: groups[0]?.errorCode }
  }

  #offsets (
    topics: readonly OffsetsTopic[],
    offsets: ReturnType<Coordinator['offsetsOf']>,
    { peer }: Session
  ): GroupOffsets['topics'] {
    const unseen = distinctPartitions<number>(index => index)

    return topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: unseen(name, partitionIndexes).map((partitionIndex): PartitionOffset => {
        const named = allowedPartition(this.#runtime, peer, 'read', { topic: name, partition: partitionIndex })
        if (typeof named === 'number') {
          const errorCode = named === KAFKA.unknownTopicOrPartition ? KAFKA.none : named
          return { partitionIndex, ...NO_OFFSET, errorCode }
        }
        const { offset = -1, metadata = '' } = offsets.get(named.stream) ?? {}
        return { partitionIndex, committedOffset: offset, metadata }
      })
    }))
  }

  /** Returns the partitions for which a group has offsets, and that the client may read. */
  #topicsWith (offsets: ReturnType<Coordinator['offsetsOf']>, { peer }: Session): OffsetsTopic[] {
    const topics = new Map<string, number[]>()
    for (const stream of offsets.keys()) {
      const found = topicOf(this.#runtime.catalog, stream)
      if (found != null && this.#runtime.access.may(peer, 'read', { stream })) {
        topics.set(found.topic, [...topics.get(found.topic) ?? [], found.partition])
      }
    }

    return Array.from(topics, ([name, partitionIndexes]) => ({ name, partitionIndexes }))
  }

  async #list (
    { statesFilter, typesFilter }: RequestOf<'ListGroups'>,
    session: Session
  ): Promise<ResponseOf<'ListGroups'>> {
    const here = await Promise.all(
      this.#streams().map(async named =>
        // other nodes list the others
        await this.#load(named).then(coordinator => [...coordinator.list()], () => [])
      )
    )
    const groups = here.flat().filter(([group]) => this.#may(group, session)).map(([group, { state }]) => ({
      groupId: group,
      protocolType: state.type,
      groupState: PHASES[state.phase],
      groupType: 'classic'
    }))
    const [states, types] = [statesFilter, typesFilter].map(all => new Set(all.map(one => one.trim().toLowerCase())))
    const isIn = (wanted: ReadonlySet<string>, one: string): boolean =>
      wanted.size === 0 || wanted.has(one.toLowerCase())

    return {
      groups: groups.filter(({ groupState, groupType }) => isIn(states!, groupState) && isIn(types!, groupType))
    }
  }

  async #describe (
    { groups, includeAuthorizedOperations }: RequestOf<'DescribeGroups'>,
    session: Session
  ): Promise<ResponseOf<'DescribeGroups'>> {
    const allowed = includeAuthorizedOperations ? { authorizedOperations: GROUP_OPERATIONS } : {}

    return {
      groups: await Promise.all([...new Set(groups)].map(async (groupId): Promise<DescribedGroup> => {
        try {
          const found = (await this.#coordinator(groupId, session)).list().get(groupId)
          if (found == null) {
            const error = { errorCode: KAFKA.groupIdNotFound, errorMessage: `Group ${groupId} not found.` }
            return { groupId, groupState: 'Dead', ...session.version >= 6 ? error : allowed }
          }
          const { phase, type, protocol, members } = found.state
          return {
            groupId,
            groupState: PHASES[phase],
            protocolType: type,
            protocolData: protocol,
            ...allowed,
            members: [...members.values()].map((member): ItemOf<DescribedGroup['members']> => ({
              memberId: member.id,
              groupInstanceId: member.instance,
              clientId: member.client,
              clientHost: member.host,
              memberMetadata: member.protocols.find(({ name }) => name === protocol)?.metadata,
              memberAssignment: member.assignment
            }))
          }
        } catch (err) {
          return { groupId, errorCode: this.#codeOf(err) }
        }
      }))
    }
  }

  async #delete ({ groupsNames }: RequestOf<'DeleteGroups'>, session: Session): Promise<ResponseOf<'DeleteGroups'>> {
    return {
      results: await Promise.all([...new Set(groupsNames)].map(async groupId => {
        try {
          return { groupId, errorCode: await (await this.#coordinator(groupId, session)).delete(groupId) }
        } catch (err) {
          return { groupId, errorCode: this.#codeOf(err) }
        }
      }))
    }
  }

  #may (group: string, { peer }: Session): boolean {
    const { access } = this.#runtime

    return access.may(peer, 'join', { name: group }) || access.may(peer, 'consume', { name: ALL })
  }

  async #check (group: string, session: Session): Promise<void> {
    if (group.length > NAME_LENGTH_MAX || group.includes('\0')) {
      throw new KafkaError(KAFKA.invalidGroupId, 'The name of the group is invalid')
    }
    if (!this.#may(group, session) && !await knowsGrants(this.#runtime, session.peer, 'join', group)) {
      throw new KafkaError(KAFKA.coordinatorNotAvailable, 'This node has not loaded the permissions yet')
    }
    if (!this.#may(group, session)) {
      throw new KafkaError(
        KAFKA.groupAuthorizationFailed,
        `${session.peer} may not use group ${group}. Grant it join on this name`
      )
    }
  }

  /** Returns the coordinator of a group. @throws {KafkaError} if it is another node, or the state isn't loaded yet */
  async #coordinator (group: string, session: Session): Promise<Coordinator> {
    await this.#check(group, session)
    const { clock } = this.#runtime
    // another node may have named this one before it knows that itself
    const untilMs = clock.nowMs() + LOAD_PATIENCE_MS
    while (this.#mayBeStarting(group) && clock.nowMs() < untilMs && !session.signal.aborted) {
      await clock.delay(STARTING_EVERY_MS, session.signal)
    }
    const named = this.#streamOf(group)
    if (named == null) {
      throw new KafkaError(KAFKA.notCoordinator, 'The group has no coordinator yet')
    }
    const late = (): Error => new KafkaError(KAFKA.coordinatorLoadInProgress, 'The coordinator is loading its groups')

    return await withDeadline(clock, LOAD_PATIENCE_MS, { late }, async () => await this.#load(named))
  }

  /** Returns true if this node may be the group's coordinator in a moment. */
  #mayBeStarting (group: string): boolean {
    const { self, shards } = this.#runtime
    const named = this.#streamOf(group)
    const owner = named == null ? undefined : shards.tail(named.stream)
    if (named == null || owner != null) {
      return owner == null || (owner.role === 'master' && !owner.isServed)
    }
    const { descriptor, createdAt } = named.genesis
    const isNew = this.#runtime.clock.nowMicros() - createdAt < LOAD_TIMEOUT_MS * 1000

    return isNew && descriptor.shards[descriptor.master]?.peerId === self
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
      this.#runtime.logger('kafka').error('could not load the groups of stream %s: %e', stream, err)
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
      // a removed stream has no topic, but may be restored
      const topicName = (stream: StreamId): string | undefined =>
        topicOf(catalog, stream)?.topic ?? catalog.byStream(stream)?.name
      return new Coordinator(await KeyedLog.load(log, clock, signal), clock, topicName)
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

function senderOf (
  request: Pick<RequestOf<'Heartbeat'>, 'generationId' | 'memberId' | 'groupInstanceId'>
): Sender {
  return { generation: request.generationId, member: request.memberId, instance: request.groupInstanceId }
}

/** Kafka's names for the phases of a group */
const PHASES = {
  empty: 'Empty',
  joining: 'PreparingRebalance',
  syncing: 'CompletingRebalance',
  stable: 'Stable'
} as const
