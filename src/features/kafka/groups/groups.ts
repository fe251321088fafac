/**
 * Serves consumer groups. A group's state is in one of 16 streams, and the master of that stream is its coordinator. To
 * use a group, a client needs the right `join` on the group's name, or `consume` on all streams.
 */
import { ALL } from '../../../access/rules.js'
import { withDeadline, withTimeout } from '../../../base/deadline.js'
import { NotMasterError } from '../../../base/errors.js'
import { KeyedLog } from '../../../cluster/keyed-log.js'
import { Coordinators } from '../../../cluster/coordinators.js'
import { coordinatorOf } from '../../transactions/rules/coordinator-streams.js'
import { distinct, distinctPartitions } from '../wire/distinct.js'
import { KAFKA, KafkaError, messageOf } from '../wire/errors.js'
import { allowedPartition, groupOperations, knowsGrants } from '../topics/topic-access.js'
import { partitionOf, topicOf } from '../topics/topics.js'
import { allowedCoordinator } from '../transactions/transactional-ids.js'
import { MEMBERS_MAX } from './classic.js'
import { describeConsumers, heartbeatOf, heartbeatResponse } from './consumer-requests.js'
import { Coordinator } from './coordinator.js'
import { GROUP_STREAMS, openStreamOfGroup, streamNameOfGroup } from './group-streams.js'
import { OffsetClock } from './offset-clock.js'
import { offsetsAfterGaps } from './offsets-after-gaps.js'
import { SubscribedTopics } from './subscribed-topics.js'
import { callMaster } from '../../transactions/client/transactions.js'
import type { StreamId } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/catalog.js'
import type { CommittedPosition } from '../../groups/rules/types.js'
import type { CommitOffsetsRequest, Inquiry, TransactionNumber } from '../../transactions/protocol/transaction.pb.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { Metadata } from '../topics/metadata.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { IdsRuntime } from '../transactions/transactional-ids.js'
import type { Answer, Sender } from './classic.js'
import type { DescribedConsumerGroup } from './consumer-requests.js'
import type { Request } from './coordinator.js'
import type { Offset } from './offset-codec.js'

const LOAD_TIMEOUT_MS = 30_000
/** how long a request waits for its coordinator to load the state, in ms */
const LOAD_PATIENCE_MS = 2_000
/** how often this node looks for streams whose master it has become, in ms */
const TAKE_OVER_EVERY_MS = 1_000
/** limit for asking the coordinator of a transaction, in ms */
const INQUIRE_TIMEOUT_MS = 10_000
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
/** the codes that tell a member that it has lost its place in its group */
const EXPELLED: ReadonlyArray<number | undefined> = [
  KAFKA.unknownMemberId,
  KAFKA.illegalGeneration,
  KAFKA.fencedInstanceId
]

type Runtime =
  & IdsRuntime
  & Pick<GatewayRuntime, 'catalog' | 'catalogStream' | 'client' | 'clock' | 'logger' | 'self' | 'shards'>

type GroupApi =
  | 'FindCoordinator'
  | 'JoinGroup'
  | 'SyncGroup'
  | 'Heartbeat'
  | 'LeaveGroup'
  | 'OffsetCommit'
  | 'TxnOffsetCommit'
  | 'OffsetFetch'
  | 'OffsetDelete'
  | 'ListGroups'
  | 'DescribeGroups'
  | 'DeleteGroups'
  | 'ConsumerGroupHeartbeat'
  | 'ConsumerGroupDescribe'
type GroupRight = 'join' | 'monitor'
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
    TxnOffsetCommit: async (request, session) => await this.#commitInTransaction(request, session),
    OffsetFetch: async (request, session) => await this.#fetch(request, session),
    OffsetDelete: async (request, session) => await this.#deleteOffsets(request, session),
    ListGroups: async (request, session) => await this.#list(request, session),
    DescribeGroups: async (request, session) => await this.#describe(request, session),
    ConsumerGroupHeartbeat: async (request, session) => await this.#consumerHeartbeat(request, session),
    ConsumerGroupDescribe: async (request, session) => await this.#describeConsumers(request, session),
    DeleteGroups: async (request, session) => await this.#delete(request, session)
  }

  readonly #runtime: Runtime
  readonly #metadata: Metadata
  readonly #topics: SubscribedTopics
  readonly #coordinators: Coordinators<Coordinator>
  #stopTakingOver = (): void => {}

  constructor (runtime: Runtime, metadata: Metadata) {
    this.#runtime = runtime
    this.#metadata = metadata
    this.#topics = new SubscribedTopics(runtime)
    const { client, clock, catalog, shards } = runtime
    // a removed stream has no topic, but may be restored. An unknown one may be newer than this node's catalog
    const topicName = (stream: StreamId): string | undefined =>
      topicOf(catalog, stream)?.topic ?? catalog.byStream(stream)?.name ?? (this.#isUnknown(stream) ? '' : undefined)
    const offsetClock = new OffsetClock(clock)
    this.#coordinators = new Coordinators({
      shards,
      clock,
      loadTimeoutMs: LOAD_TIMEOUT_MS,
      load: async (stream, signal) =>
        new Coordinator(
          await KeyedLog.load(await client.openPartition(stream, { signal }), clock, signal),
          clock,
          offsetClock,
          this.#topics,
          topicName,
          async (id, abort) => await this.#inquire(id, abort)
        ),
      onError: (err, stream) => {
        runtime.logger('kafka').error('could not load the groups of stream %s: %e', stream, err)
      }
    })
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
    this.#coordinators.stop()
  }

  /** Returns the positions of the groups that this node coordinates. */
  positions (): CommittedPosition[] {
    return this.#coordinators.running.flatMap(([, coordinator]) => [...coordinator.positions()])
  }

  /**
   * Makes the pending offsets of a committed transaction their group's position.
   *
   * @throws {NotMasterError} if this node isn't the group's coordinator, or no longer is
   */
  async commitPending (request: CommitOffsetsRequest): Promise<void> {
    const { stream } = request
    const coordinator = await this.#coordinators.get(stream)
    const isWritten = await coordinator.commitPending(request).catch(() => {
      throw new NotMasterError(stream)
    })
    if (!isWritten) {
      await this.#coordinators.confirm(stream, coordinator.log)
    }
  }

  async #find (
    { key, keyType, coordinatorKeys }: RequestOf<'FindCoordinator'>,
    session: Session
  ): Promise<ResponseOf<'FindCoordinator'>> {
    const keys = session.version >= 4 ? coordinatorKeys : [key]
    const coordinators = await Promise.all(keys.map(async (key): Promise<FoundCoordinator> => {
      try {
        if (keyType !== GROUP && keyType !== TRANSACTION) {
          throw new KafkaError(KAFKA.invalidRequest, `There are no coordinators of type ${keyType}`)
        }
        const stream = keyType === GROUP
          ? await this.#allowedStream(key, session)
          : await allowedCoordinator(this.#runtime, key, session.peer)
        const leader = stream == null ? this.#runtime.self : await this.#metadata.leaderOf(stream, session)
        const node = leader == null ? undefined : this.#metadata.nodes(session.listener).get(leader)
        if (node == null) {
          throw new KafkaError(KAFKA.coordinatorNotAvailable, 'The coordinator is not available')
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
      newId: `${groupInstanceId ?? (client === '' ? 'member' : client)}-${this.#runtime.clock.randomHex(NEW_ID_BYTES)}`,
      client,
      host: `/${session.host}`,
      version: session.version
    }

    return await this.#settle(groupId, event, session, KAFKA.coordinatorLoadInProgress)
  }

  async #sync (request: RequestOf<'SyncGroup'>, session: Session): Promise<ResponseOf<'SyncGroup'>> {
    const { protocolType: kind, protocolName: protocol } = request
    const assignments = request.assignments.map(({ memberId, assignment }) => ({
      member: memberId,
      assignment: new Uint8Array(assignment)
    }))
    const event: Request = { type: 'sync', ...senderOf(request), assignments, kind, protocol }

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
      const { request: _, ...answer } = await coordinator.request(group, event, session.peer, session.leaving)
      if (EXPELLED.includes(answer.errorCode)) {
        await this.#confirm(group, coordinator)
      }
      if (event.type === 'sync' && (answer.errorCode ?? KAFKA.none) === KAFKA.none) {
        const synced = { member: event.member, assignment: answer.assignment ?? new Uint8Array(0) }
        const streamOf = (topic: string, index: number): StreamId | undefined =>
          partitionOf(this.#runtime.catalog, topic, index)?.stream
        await coordinator.untilAssignable(group, synced, streamOf, session.leaving).catch(() => {
          throw new NotMasterError(group)
        })
      }
      return answer
    } catch (err) {
      const code = this.#codeOf(err)
      return { errorCode: code === KAFKA.coordinatorLoadInProgress ? loading : code }
    }
  }

  async #commit (request: RequestOf<'OffsetCommit'>, session: Session): Promise<ResponseOf<'OffsetCommit'>> {
    const { groupId, topics } = request
    const sender = { ...senderOf({ ...request, generationId: request.generationIdOrMemberEpoch }), peer: session.peer }

    return await this.#store(
      topics,
      session,
      async offsets =>
        await this.#ask(
          groupId,
          session,
          async coordinator =>
            sender.generation >= 0 && !coordinator.list().has(groupId)
              ? session.version >= 9 ? KAFKA.groupIdNotFound : KAFKA.illegalGeneration
              : session.version < 9 && coordinator.consumers.get(groupId)?.members.has(sender.member) === true
              ? KAFKA.unsupportedVersion
              : await coordinator.commit(groupId, sender, offsets),
          isError
        )
    )
  }

  async #commitInTransaction (
    request: RequestOf<'TxnOffsetCommit'>,
    session: Session
  ): Promise<ResponseOf<'TxnOffsetCommit'>> {
    const { transactionalId: id, groupId, topics } = request
    const producer = { id: request.producerId, epoch: request.producerEpoch }

    return await this.#store(topics, session, async offsets => {
      const coordinator = await this.#coordinator(groupId, session)
      const found = await allowedCoordinator(this.#runtime, id, session.peer).then(async () => await this.#inquire(id))
        .catch((err: unknown) => {
          throw err instanceof KafkaError ? err : new KafkaError(KAFKA.coordinatorNotAvailable, (err as Error).message)
        })
      if (found.producer?.id !== producer.id) {
        return KAFKA.invalidProducerIdMapping
      }
      if (found.producer.epoch !== producer.epoch) {
        return KAFKA.invalidProducerEpoch
      }
      if (found.unfinished == null || !found.groups.includes(groupId)) {
        return KAFKA.invalidTxnState
      }
      const sender = { ...senderOf(request), id, producer, transaction: found.unfinished, session }
      await coordinator.commitInTransaction(groupId, sender, offsets).catch(async (err: unknown) => {
        await this.#confirm(groupId, coordinator)
        throw err
      })
      return KAFKA.none
    })
  }

  /** Checks the offsets of a request. @param store - stores the valid ones, and returns their error code */
  async #store (
    topics: RequestOf<'TxnOffsetCommit'>['topics'],
    { peer }: Session,
    store: (offsets: ReadonlyMap<StreamId, Pick<Offset, 'offset' | 'metadata'>>) => Promise<number>
  ): Promise<ResponseOf<'OffsetCommit'>> {
    const offsets = new Map<StreamId, Pick<Offset, 'offset' | 'metadata'>>()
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
    const error = await store(offsets).catch((err: unknown) => this.#codeOf(err))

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

  async #inquire (id: string, abort?: TransactionNumber): Promise<Inquiry> {
    const { client, clock, services } = this.#runtime
    const coordinator = await services.transaction.findCoordinator(coordinatorOf(id))

    return await withTimeout(
      clock,
      INQUIRE_TIMEOUT_MS,
      undefined,
      async signal =>
        await callMaster(
          client.context,
          coordinator,
          async (calls, peer, signal) => await calls.inquireTransaction(peer, { coordinator, id, abort }, signal),
          signal
        )
    )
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
      const kept = await this.#ask(
        groupId,
        session,
        async coordinator => await coordinator.deleteOffsets(groupId, streams)
      )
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
        const coordinator = await this.#monitored(groupId, session)
        if (coordinator == null) {
          const none = { offsets: new Map<StreamId, Offset>(), unstable: new Set<StreamId>(), reported: () => -1 }
          return { groupId, topics: this.#offsets(topics ?? [], none, session) }
        }
        if (request.requireStable) {
          await coordinator.pending.refresh(groupId)
        }
        if ([...coordinator.offsetsOf(groupId).keys()].some(stream => this.#isUnknown(stream))) {
          await this.#runtime.catalogStream.catchUp().catch(() => {
            throw new KafkaError(KAFKA.coordinatorLoadInProgress, "This node can't read the catalog")
          })
        }
        const reported = await offsetsAfterGaps(this.#runtime, coordinator.offsetsOf(groupId), session)
        const offsets = coordinator.offsetsOf(groupId)
        const unstable = request.requireStable ? coordinator.pending.streamsOf(groupId) : new Set<StreamId>()
        const asked = topics ?? this.#topicsWith(new Set([...offsets.keys(), ...unstable]), session)
        const found = this.#offsets(asked, { offsets, unstable, reported }, session)
        await this.#confirm(groupId, coordinator)
        return { groupId, topics: found }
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
    { offsets, unstable, reported }: {
      readonly offsets: ReadonlyMap<StreamId, Offset>,
      readonly unstable: ReadonlySet<StreamId>,
      readonly reported: (stream: StreamId, offset: number) => number
    },
    { peer }: Session
  ): GroupOffsets['topics'] {
    const unseen = distinctPartitions<number>(index => index)

    return topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: unseen(name, partitionIndexes).map((partitionIndex): PartitionOffset => {
        const named = allowedPartition(this.#runtime, peer, 'find', { topic: name, partition: partitionIndex })
        if (typeof named === 'number') {
          const errorCode = named === KAFKA.unknownTopicOrPartition ? KAFKA.none : named
          return { partitionIndex, ...NO_OFFSET, errorCode }
        }
        if (unstable.has(named.stream)) {
          return { partitionIndex, ...NO_OFFSET, errorCode: KAFKA.unstableOffsetCommit }
        }
        const { offset = -1, metadata = '' } = offsets.get(named.stream) ?? {}
        return { partitionIndex, committedOffset: reported(named.stream, offset), metadata }
      })
    }))
  }

  /** Returns the partitions with these streams that the client may find. */
  #topicsWith (streams: Iterable<StreamId>, { peer }: Session): OffsetsTopic[] {
    const topics = new Map<string, number[]>()
    for (const stream of streams) {
      const found = topicOf(this.#runtime.catalog, stream)
      if (found != null && this.#runtime.access.may(peer, 'find', { stream })) {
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
        await this.#load(named).then(listedBy, () => [])
      )
    )
    const groups = here.flat().filter(({ groupId }) => this.#may(groupId, session, 'monitor'))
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
    return {
      groups: await Promise.all([...new Set(groups)].map(async (groupId): Promise<DescribedGroup> => {
        try {
          const coordinator = await this.#monitored(groupId, session)
          const allowed = includeAuthorizedOperations ? this.#operations(groupId, session) : {}
          const found = coordinator?.list().get(groupId)
          if (found == null || coordinator?.consumers.get(groupId) != null) {
            await this.#confirm(groupId, coordinator)
            const error = { errorCode: KAFKA.groupIdNotFound, errorMessage: `Group ${groupId} not found.` }
            return { groupId, groupState: 'Dead', ...session.version >= 6 ? error : allowed }
          }
          const { phase, type, members } = found.state
          const protocol = phase === 'stable' ? found.state.protocol : ''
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

  async #consumerHeartbeat (
    request: RequestOf<'ConsumerGroupHeartbeat'>,
    session: Session
  ): Promise<ResponseOf<'ConsumerGroupHeartbeat'>> {
    try {
      return await this.#ask(request.groupId, session, async ({ consumers }) => {
        const heartbeat = await heartbeatOf(this.#runtime, request, session)
        return heartbeatResponse(heartbeat, await consumers.heartbeat(request.groupId, heartbeat))
      })
    } catch (err) {
      return { errorCode: this.#codeOf(err), errorMessage: messageOf(err) }
    }
  }

  async #describeConsumers (
    { groupIds, includeAuthorizedOperations }: RequestOf<'ConsumerGroupDescribe'>,
    session: Session
  ): Promise<ResponseOf<'ConsumerGroupDescribe'>> {
    return {
      groups: await Promise.all([...new Set(groupIds)].map(async (groupId): Promise<DescribedConsumerGroup> => {
        try {
          const coordinator = await this.#monitored(groupId, session)
          const allowed = includeAuthorizedOperations ? this.#operations(groupId, session) : {}
          const group = coordinator?.consumers.get(groupId)
          if (group == null) {
            await this.#confirm(groupId, coordinator)
            throw new KafkaError(KAFKA.groupIdNotFound, `Group ${groupId} not found, or it is a classic group.`)
          }
          return { groupId, ...describeConsumers(this.#runtime, this.#topics, group, session.peer), ...allowed }
        } catch (err) {
          return { groupId, errorCode: this.#codeOf(err), errorMessage: messageOf(err) }
        }
      }))
    }
  }

  async #delete ({ groupsNames }: RequestOf<'DeleteGroups'>, session: Session): Promise<ResponseOf<'DeleteGroups'>> {
    return {
      results: await Promise.all([...new Set(groupsNames)].map(async groupId => {
        try {
          return {
            groupId,
            errorCode: await this.#ask(groupId, session, async one => await one.delete(groupId), isError)
          }
        } catch (err) {
          return { groupId, errorCode: this.#codeOf(err) }
        }
      }))
    }
  }

  #operations (group: string, session: Session): { authorizedOperations: number } {
    return { authorizedOperations: groupOperations(this.#may(group, session, 'join')) }
  }

  #may (group: string, { peer }: Session, right: GroupRight): boolean {
    const { access } = this.#runtime

    return access.may(peer, right, { name: group }) || access.may(peer, 'consume', { name: ALL })
  }

  /** @throws {KafkaError} if the name is invalid, or the client may not use the group */
  async check (group: string, session: Session, right: GroupRight = 'join'): Promise<void> {
    if (group.length > NAME_LENGTH_MAX || group.includes('\0')) {
      throw new KafkaError(KAFKA.invalidGroupId, 'The name of the group is invalid')
    }
    if (!this.#may(group, session, right) && !await knowsGrants(this.#runtime, session.peer, right, group)) {
      throw new KafkaError(KAFKA.coordinatorNotAvailable, "This node can't read the catalog")
    }
    if (!this.#may(group, session, right)) {
      throw new KafkaError(
        KAFKA.groupAuthorizationFailed,
        `${session.peer} may not use group ${group}. Grant it ${right} on this name`
      )
    }
  }

  /** Returns the stream with a group's state, and creates it if necessary, but not for a monitor. */
  async #allowedStream (group: string, session: Session): Promise<StreamId | undefined> {
    return await this.#isMissingForMonitor(group, session)
      ? undefined
      : this.#streamOf(group)?.stream ?? (await openStreamOfGroup(this.#runtime.client, group)).id
  }

  /** Like `#coordinator`, for requests that only report. Without a stream, any node reports that the group is empty. */
  async #monitored (group: string, session: Session): Promise<Coordinator | undefined> {
    return await this.#isMissingForMonitor(group, session)
      ? undefined
      : await this.#coordinator(group, session, 'monitor')
  }

  /** Returns true if a group has no stream yet, and the client may only monitor it. @throws {KafkaError} as `check` */
  async #isMissingForMonitor (group: string, session: Session): Promise<boolean> {
    const isMissing = (): boolean => this.#streamOf(group) == null && !this.#may(group, session, 'join')
    await this.check(group, session, 'monitor')
    if (isMissing()) {
      await this.#runtime.catalogStream.catchUp().catch(() => {
        throw new KafkaError(KAFKA.coordinatorNotAvailable, "This node can't read the catalog")
      })
    }

    return isMissing()
  }

  /** Returns the coordinator of a group. @throws {KafkaError} if it is another node, or the state isn't loaded yet */
  async #coordinator (group: string, session: Session, right: GroupRight = 'join'): Promise<Coordinator> {
    await this.check(group, session, right)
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

  /** Asks a group's coordinator, and confirms its refusals: one that was replaced lacks newer groups and members. */
  async #ask<T> (
    group: string,
    session: Session,
    ask: (coordinator: Coordinator) => T | Promise<T>,
    isRefusal: (answer: T) => boolean = () => false
  ): Promise<T> {
    const coordinator = await this.#coordinator(group, session)
    let isRefused = true
    try {
      const answer = await ask(coordinator)
      isRefused = isRefusal(answer)
      return answer
    } finally {
      if (isRefused) {
        await this.#confirm(group, coordinator)
      }
    }
  }

  /** Returns true if this node's catalog has neither a stream nor its purge. */
  #isUnknown (stream: StreamId): boolean {
    return this.#runtime.catalog.byStream(stream) == null && this.#runtime.catalog.whyGone(stream) == null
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
    return await this.#coordinators.get(stream)
  }

  /** Resolves once what a coordinator has answered is committed, and no other node can have changed it before. */
  async #confirm (group: string, coordinator: Coordinator | undefined): Promise<void> {
    if (coordinator != null) {
      await this.#coordinators.confirm(this.#streamOf(group)!.stream, coordinator.log)
    }
  }

  #codeOf (err: unknown): number {
    if (err instanceof KafkaError) {
      return err.code
    }
    if (!(err instanceof NotMasterError)) {
      this.#runtime.logger('kafka').error('could not process a request for a group: %e', err)
    }

    return KAFKA.notCoordinator
  }

  /** Returns the streams with the state of all groups, as far as they exist. */
  #streams (): NamedStream[] {
    return GROUP_STREAMS.map(name => this.#runtime.catalog.byName(name)).filter(named => named != null)
  }

  #streamOf (group: string): NamedStream | undefined {
    return this.#runtime.catalog.byName(streamNameOfGroup(group))
  }
}

function isError (code: number): boolean {
  return code !== KAFKA.none
}

function listedBy (coordinator: Coordinator): Array<Required<ItemOf<ResponseOf<'ListGroups'>['groups']>>> {
  return Array.from(coordinator.list(), ([groupId, { state }]) => {
    const consumers = coordinator.consumers.get(groupId)

    return {
      groupId,
      protocolType: state.type,
      groupState: consumers?.state ?? PHASES[state.phase],
      groupType: consumers == null ? 'classic' : 'consumer'
    }
  })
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
