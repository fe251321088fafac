/** Answers the requests of `kafka-share-groups` on a group's coordinator: list, describe, reset and delete. */
import { inParallel } from '../../../base/in-parallel.js'
import { lagOf } from '../../groups/node/group-lag.js'
import { streamNameOfGroup } from '../group-streams.js'
import { allowedPartition, demandNodeAdmin, groupOperations, mayUseTopic, startOf } from '../topics/topic-access.js'
import { partitionsOf, topicId } from '../topics/topics.js'
import { distinct, distinctPartitions } from '../wire/distinct.js'
import { adminFailure, KAFKA, KafkaError, messageOf } from '../wire/errors.js'
import { PARTITIONS_AT_ONCE } from './native-groups.js'
import { checkShareGroup, shareStreamName, storedShareGroups, topicsOfShareGroup } from './share-catalog.js'
import { partitionsInShare } from './share-members.js'
import { shareSettingsOf } from './share-settings.js'
import type { NamedStream } from '../../../cluster/state/named-stream.js'
import type { Coordinator } from '../groups/coordinator.js'
import type { GroupLookup } from '../groups/group-lookup.js'
import type { ListedGroup, ShareGroupAdmin } from '../groups/groups.js'
import type { GatewayRuntime } from '../runtime.js'
import type { RequestBudget } from '../server/request-budget.js'
import type { Handlers, Session } from '../session.js'
import type { TopicPartition } from '../topics/topic-access.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'
import type { NativeGroups } from './native-groups.js'

/** how long members need to find a new coordinator after their next heartbeat is due, in ms */
const REJOIN_MS = 5_000
/** what asking or moving the native group of one partition costs a client's `RequestBudget` */
const PARTITION_COST_BYTES = 64 * 1024
const NO_OFFSET = { startOffset: -1, lag: -1 }

type DescribedGroup = ItemOf<ResponseOf<'ShareGroupDescribe'>['groups']>
type GroupOffsets = ItemOf<ResponseOf<'DescribeShareGroupOffsets'>['groups']>
type Failure = ReturnType<typeof adminFailure>

export interface ShareAdminOptions {
  readonly lookup: GroupLookup
  readonly natives: NativeGroups
  readonly budget: Pick<RequestBudget, 'charge'>
}

export class ShareAdmin implements ShareGroupAdmin {
  readonly handlers: Handlers<
    'ShareGroupDescribe' | 'DescribeShareGroupOffsets' | 'AlterShareGroupOffsets' | 'DeleteShareGroupOffsets'
  > = {
    ShareGroupDescribe: async ({ groupIds, includeAuthorizedOperations }, session) => ({
      groups: await inParallel([...new Set(groupIds)], PARTITIONS_AT_ONCE, async groupId => ({
        groupId,
        ...await this.#orFailure(this.#describe(groupId, includeAuthorizedOperations, session))
      }))
    }),
    DescribeShareGroupOffsets: async ({ groups }, session) => ({
      groups: await inParallel(distinct(groups, ({ groupId }) => groupId), 1, async asked => ({
        groupId: asked.groupId,
        ...await this.#orFailure(this.#describeOffsets(asked, session))
      }))
    }),
    AlterShareGroupOffsets: async (request, session) => await this.#orFailure(this.#alterOffsets(request, session)),
    DeleteShareGroupOffsets: async (request, session) => await this.#orFailure(this.#deleteOffsets(request, session))
  }

  readonly #runtime: GatewayRuntime
  readonly #options: ShareAdminOptions

  constructor (runtime: GatewayRuntime, options: ShareAdminOptions) {
    this.#runtime = runtime
    this.#options = options
  }

  isStored (group: string): boolean {
    return topicsOfShareGroup(this.#runtime.catalog, group).length > 0
  }

  list (coordinator: Coordinator, streamName: string): ListedGroup[] {
    const { shares } = coordinator
    const stored = storedShareGroups(this.#runtime.catalog).filter(group => streamNameOfGroup(group) === streamName)

    return [...new Set([...stored, ...shares.ids()])].filter(group => coordinator.isShareGroup(group))
      .map(groupId => ({ groupId, protocolType: 'share', groupState: shares.stateOf(groupId), groupType: 'share' }))
  }

  async delete (coordinator: Coordinator, group: string, session: Session): Promise<void> {
    await this.#demandEmpty(coordinator, group, session)
    await this.#deleteOn(coordinator, group, topicsOfShareGroup(this.#runtime.catalog, group), session)
    coordinator.shares.dropIfEmpty(group)
  }

  async #describe (groupId: string, withOperations: boolean, session: Session): Promise<DescribedGroup> {
    const { lookup } = this.#options
    const coordinator = await lookup.monitored(groupId, session)
    if (coordinator?.isShareGroup(groupId) !== true) {
      await lookup.confirm(groupId, coordinator)
      throw notFound(groupId)
    }
    const group = coordinator.shares.find(groupId)
    const members = [...group?.members.values() ?? []]
    if (members.some(({ topics }) => topics.some(topic => !mayUseTopic(this.#runtime, session, 'find', topic)))) {
      const message = `The group reads a topic on which ${session.principal} lacks DESCRIBE`
      throw new KafkaError(KAFKA.topicAuthorizationFailed, message)
    }

    return {
      groupState: coordinator.shares.stateOf(groupId),
      groupEpoch: group?.epoch ?? 1,
      assignmentEpoch: group?.epoch ?? 1,
      assignorName: 'simple',
      members: members.map((member): ItemOf<DescribedGroup['members']> => ({
        memberId: member.id,
        rackId: member.rack,
        memberEpoch: member.epoch,
        clientId: member.client,
        clientHost: member.host,
        subscribedTopicNames: member.topics,
        assignment: {
          topicPartitions: member.assigned.map(share => ({
            topicId: share.topicId,
            topicName: share.topicName,
            partitions: partitionsInShare(share)
          }))
        }
      })),
      authorizedOperations: withOperations ? groupOperations(this.#runtime, session, groupId) : undefined
    }
  }

  async #describeOffsets (
    { groupId, topics }: ItemOf<RequestOf<'DescribeShareGroupOffsets'>['groups']>,
    session: Session
  ): Promise<GroupOffsets> {
    const { catalog } = this.#runtime
    await this.#options.lookup.monitored(groupId, session)
    const asked = topics ?? topicsOfShareGroup(catalog, groupId)
      .filter(topic => mayUseTopic(this.#runtime, session, 'find', topic))
      .map(topicName => ({ topicName, partitions: [...partitionsOf(catalog, topicName).keys()] }))
    const unseen = distinctPartitions<number>(index => index)
    const described = []
    for (const { topicName: topic, partitions } of asked) {
      const offsets = await inParallel(unseen(topic, partitions), PARTITIONS_AT_ONCE, async partition => ({
        partitionIndex: partition,
        ...NO_OFFSET,
        ...await this.#offsetIn(groupId, { topic, partition }, session).catch(failureOf)
      }))
      described.push({ ...this.#identify(topic, session), partitions: offsets })
    }

    return { topics: described }
  }

  async #offsetIn (group: string, asked: TopicPartition, session: Session): Promise<typeof NO_OFFSET> {
    const { catalog } = this.#runtime
    const { natives, budget } = this.#options
    if (allowedPartition(this.#runtime, session, 'find', asked) === KAFKA.unknownTopicOrPartition) {
      return NO_OFFSET
    }
    const partition = this.#demandPartition(asked, 'find', session)
    this.#demandUndenied(group, asked.topic, 'read', session)
    const own = catalog.byName(shareStreamName(partition.name, group))
    const first = catalog.byName(shareStreamName(asked.topic, group))
    const isAdded = first != null && partition.height > first.height
    if (own == null && !isAdded) {
      return NO_OFFSET
    }
    budget.charge(session, PARTITION_COST_BYTES)
    if (own == null) {
      // A group has no state on an added partition until a member fetches from it. It will then read all its records.
      return await this.#lagFromStart(partition, session)
    }
    const native = await natives.on(group, partition)
    const { floor, end, lagRecords } = await native.info({ signal: session.signal })
    const startOffset = Math.max(floor, startOf(this.#runtime, partition.stream))

    return { startOffset, lag: Math.min(lagRecords, Math.max(0, end - startOffset)) }
  }

  /** Returns a partition's start, and the number of its records. */
  async #lagFromStart ({ stream }: NamedStream, { signal }: Session): Promise<typeof NO_OFFSET> {
    const { client, clock } = this.#runtime
    const source = await client.openPartition(stream, { signal })
    const { end } = await source.tail({ fresh: true, signal })
    const startOffset = Math.min(end, startOf(this.#runtime, stream))
    const { lagRecords } = await lagOf(source, { floor: startOffset, isLeft: () => true }, end, clock, { signal })

    return { startOffset, lag: lagRecords }
  }

  /** As in Kafka, this creates the group if it doesn't exist. */
  async #alterOffsets (
    { groupId, topics }: RequestOf<'AlterShareGroupOffsets'>,
    session: Session
  ): Promise<ResponseOf<'AlterShareGroupOffsets'>> {
    const coordinator = await this.#options.lookup.coordinator(groupId, session)
    checkShareGroup(groupId)
    await this.#demandEmpty(coordinator, groupId, session)
    if (coordinator.list().has(groupId)) {
      throw notFound(groupId)
    }
    const unseen = distinctPartitions<ItemOf<ItemOf<typeof topics>['partitions']>>(one => one.partitionIndex)
    const responses = []
    for (const { topicName: topic, partitions } of topics) {
      const results = await inParallel(unseen(topic, partitions), PARTITIONS_AT_ONCE, async asked => {
        const { partitionIndex, startOffset } = asked
        const moving = this.#move(groupId, { topic, partition: partitionIndex }, startOffset, session)
        return { partitionIndex, ...await moving.then(() => ({}), failureOf) }
      })
      responses.push({ ...this.#identify(topic, session), partitions: results })
    }

    return { responses }
  }

  async #move (group: string, asked: TopicPartition, offset: number, session: Session): Promise<void> {
    const { natives, budget } = this.#options
    const partition = this.#demandPartition(asked, 'read', session)
    this.#demandUndenied(group, asked.topic, 'alter', session)
    demandNodeAdmin(this.#runtime, { name: asked.topic, stream: partition.stream }, KAFKA.policyViolation)
    budget.charge(session, PARTITION_COST_BYTES)
    const source = await this.#runtime.client.openPartition(partition.stream)
    const { end } = await source.tail({ fresh: true, signal: session.signal })
    if (offset < 0 || offset > end) {
      throw new KafkaError(KAFKA.offsetOutOfRange, `The offset must be from 0 to ${end}, but is ${offset}`)
    }
    await natives.create(group, this.#demandPartition({ ...asked, partition: 0 }, 'read', session), session)
    await natives.open(group, partition)
    const native = await natives.on(group, partition)
    const start = Math.max(offset, partition.kafkaStart ?? 0)
    // The coordinator checks this too, but its node may have no gateway that could move the dead letters.
    await this.#runtime.deadLetters.secure(this.#streamsOf(group, [partition]), start)
    await native.reset(start, { signal: session.signal })
  }

  async #deleteOffsets (
    { groupId, topics }: RequestOf<'DeleteShareGroupOffsets'>,
    session: Session
  ): Promise<ResponseOf<'DeleteShareGroupOffsets'>> {
    const { lookup, natives } = this.#options
    const coordinator = await lookup.coordinator(groupId, session, 'removeGroup')
    await this.#demandEmpty(coordinator, groupId, session)
    if (!coordinator.isShareGroup(groupId)) {
      throw notFound(groupId)
    }
    const responses = []
    for (const topic of new Set(topics.map(({ topicName }) => topicName))) {
      try {
        this.#demandPartition({ topic, partition: 0 }, 'read', session)
        if (!natives.exists(groupId, topic)) {
          throw new KafkaError(KAFKA.unknownTopicOrPartition, `Group ${groupId} has no offsets in topic ${topic}`)
        }
        await this.#deleteOn(coordinator, groupId, [topic], session)
        coordinator.shares.keep(groupId, session.peer)
        responses.push(this.#identify(topic, session))
      } catch (err) {
        responses.push({ topicName: topic, ...failureOf(err) })
      }
    }

    return { responses }
  }

  /** Deletes a group's state on topics. That state includes the dead letters that haven't reached their topic yet. */
  async #deleteOn (
    coordinator: Coordinator,
    group: string,
    topics: readonly string[],
    session: Session
  ): Promise<void> {
    const { catalog, deadLetters } = this.#runtime
    for (const topic of topics) {
      this.#demandUndenied(group, topic, 'remove', session)
    }
    const streams = this.#streamsOf(group, topics.flatMap(topic => partitionsOf(catalog, topic)))
    this.#options.budget.charge(session, streams.length * PARTITION_COST_BYTES)
    // Each topic's removal checks this too, but a refusal must leave the group on all topics.
    await deadLetters.secure(streams)
    await this.#demandEmpty(coordinator, group, session) // A member may have joined meanwhile.
    await this.#options.natives.delete(group, topics, session)
  }

  /** Returns the streams with a group's state on these partitions. */
  #streamsOf (group: string, partitions: readonly NamedStream[]): NamedStream[] {
    return partitions.flatMap(({ name }) => this.#runtime.catalog.byName(shareStreamName(name, group)) ?? [])
  }

  /**
   * Checks that a group has no members. A new coordinator doesn't know the members of an older group, so it first
   * gives them time to join again.
   *
   * @throws {KafkaError}
   */
  async #demandEmpty (coordinator: Coordinator, group: string, { signal }: Session): Promise<void> {
    const { catalog, clock } = this.#runtime
    const { shares } = coordinator
    const ageMs = clock.nowMs() - shares.sinceMs
    const waitMs = shareSettingsOf(catalog, group).heartbeatMs + REJOIN_MS - ageMs
    const isOlder = topicsOfShareGroup(catalog, group).some(topic =>
      clock.nowMicros() - catalog.byName(shareStreamName(topic, group))!.genesis.createdAt > ageMs * 1000
    )
    if (waitMs > 0 && isOlder && shares.stateOf(group) === 'Empty') {
      await clock.delay(waitMs, signal)
    }
    await this.#options.lookup.confirm(group, coordinator)
    if (shares.stateOf(group) !== 'Empty' || signal.aborted) {
      throw new KafkaError(KAFKA.nonEmptyGroup, `Group ${group} has members. Stop them first`)
    }
  }

  /** @throws {KafkaError} if the partition doesn't exist, or the client lacks the right */
  #demandPartition (asked: TopicPartition, right: 'find' | 'read', session: Session): NamedStream {
    const found = allowedPartition(this.#runtime, session, right, asked)
    if (found === KAFKA.topicAuthorizationFailed) {
      throw new KafkaError(found, this.#runtime.access.refusal(session, right, { name: asked.topic }).message)
    }
    if (found === KAFKA.unknownTopicOrPartition) {
      throw new KafkaError(found, `Partition ${asked.partition} of topic ${asked.topic} does not exist`)
    }

    return found
  }

  /** @throws {KafkaError} if the client is a key, and a DENY stops its native call to the group's own stream */
  #demandUndenied (group: string, topic: string, right: 'read' | 'alter' | 'remove', session: Session): void {
    try {
      this.#runtime.access.demandUndeniedToKey(session, right, { name: shareStreamName(topic, group) })
    } catch (err) {
      throw new KafkaError(KAFKA.topicAuthorizationFailed, messageOf(err))
    }
  }

  /** Returns a topic's name, and its id if the client may know of the topic. */
  #identify (topic: string, session: Session): { topicName: string, topicId: string | undefined } {
    const first = allowedPartition(this.#runtime, session, 'find', { topic, partition: 0 })

    return { topicName: topic, topicId: typeof first === 'number' ? undefined : topicId([first]) }
  }

  /** Returns the answer about a group, or the error for the whole group. */
  async #orFailure<T> (answer: Promise<T>): Promise<T | Failure> {
    return await answer.catch((err: unknown) => ({
      errorCode: this.#options.lookup.codeOf(err),
      errorMessage: messageOf(err)
    }))
  }
}

function failureOf (err: unknown): Failure {
  return adminFailure(err, KAFKA.invalidRequest)
}

function notFound (group: string): KafkaError {
  return new KafkaError(KAFKA.groupIdNotFound, `Group ${group} not found, or it is not a share group.`)
}
