/** Converts requests of Kafka's consumer protocol into calls of a `ConsumerGroup`, and the results into responses. */
import { KAFKA, KafkaError } from '../wire/errors.js'
import { awaitPartitions, mayUseTopic, topicAsked } from '../topics/topic-access.js'
import { isTopicName } from '../../../access/topic-name.js'
import { ASSIGNORS, isAssignorName, partitionId } from './assignors.js'
import { AWAY, JOIN } from './consumer.js'
import { byTopic } from './consumer-codec.js'
import { HEARTBEAT_EVERY_MS } from '../topics/config-definitions.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'
import type { Session } from '../session.js'
import type { GrantsRuntime } from '../topics/topic-access.js'
import type { Partition } from './assignors.js'
import type { ConsumerGroup, Heartbeat, HeartbeatAnswer } from './consumer.js'
import type { SubscribedTopics } from './subscribed-topics.js'

/**
 * The maximum number of characters of a member's id and of its instance id. A longer `client.id` is truncated to this
 * length.
 */
const ID_LENGTH_MAX = 255
const NEW_ID_BYTES = 16
/** Kafka's number for the type of a member that uses the consumer protocol */
const OF_CONSUMER_PROTOCOL = 1

const MESSAGES: Readonly<Record<number, string>> = {
  [KAFKA.unknownMemberId]: 'The group has no such member. Join it again',
  [KAFKA.fencedMemberEpoch]: "The epoch is not the member's. Give up all partitions, and join again",
  [KAFKA.fencedInstanceId]: 'Another member has taken over the instance id',
  [KAFKA.unreleasedInstanceId]: 'Another member has the instance id. It must leave or expire first',
  [KAFKA.groupMaxSizeReached]: 'The group has too many members'
}

type Request = RequestOf<'ConsumerGroupHeartbeat'>
export type DescribedConsumerGroup = ItemOf<ResponseOf<'ConsumerGroupDescribe'>['groups']>
type DescribedMember = ItemOf<DescribedConsumerGroup['members']>

/**
 * Converts a request to a heartbeat.
 *
 * @throws {KafkaError} if it is invalid, or names a topic that the client may not read
 */
export async function heartbeatOf (runtime: GrantsRuntime, request: Request, session: Session): Promise<Heartbeat> {
  const { memberEpoch: epoch, rebalanceTimeoutMs, serverAssignor, subscribedTopicNames, topicPartitions } = request
  const { peer, version, clientId, host } = session
  // In version 0 of the request, the coordinator chooses the id of a new member.
  const isNew = version === 0 && epoch === JOIN && request.memberId === ''
  const member = isNew ? runtime.clock.randomHex(NEW_ID_BYTES) : request.memberId
  const fault = faultOf({ ...request, memberId: member })
  if (fault != null) {
    throw new KafkaError(KAFKA.invalidRequest, fault)
  }
  if (serverAssignor != null && !isAssignorName(serverAssignor)) {
    throw new KafkaError(KAFKA.unsupportedAssignor, `The assignors are ${Object.keys(ASSIGNORS).join(' and ')}`)
  }

  // Invalid names are dropped, because no topic can ever have them.
  const topics = subscribedTopicNames == null
    ? undefined
    : [...new Set(subscribedTopicNames)].filter(isTopicName).sort()
  if (topics != null && epoch >= JOIN) {
    await demandTopics(runtime, session, 'read', topics)
    await demandTopics(runtime, session, 'find', topics) // Kafka checks DESCRIBE, which a DENY can take from a reader.
  }

  return {
    member,
    epoch,
    instance: request.instanceId ?? undefined,
    client: clientId.slice(0, ID_LENGTH_MAX),
    host: `/${host}`,
    peer,
    rebalanceMs: rebalanceTimeoutMs < 0 ? undefined : rebalanceTimeoutMs,
    topics,
    pattern: epoch < JOIN ? undefined : request.subscribedTopicRegex ?? undefined,
    assignor: serverAssignor ?? undefined,
    owned: topicPartitions == null ? undefined : new Set(
      topicPartitions.flatMap(({ topicId, partitions }) => partitions.map(index => partitionId(topicId, index)))
    )
  }
}

/** @throws {KafkaError} unless the client has a right on all topics */
export async function demandTopics (
  runtime: GrantsRuntime,
  session: Session,
  right: 'read' | 'find',
  topics: readonly string[]
): Promise<void> {
  const forbidden = (): string[] => topics.filter(topic => !mayUseTopic(runtime, session, right, topic))
  if (!await awaitPartitions(runtime, session, right, forbidden().map(topic => ({ topic, partition: 0 })))) {
    throw new KafkaError(KAFKA.coordinatorNotAvailable, "This node can't read the catalog")
  }
  const [denied] = forbidden()
  if (denied != null) {
    const { message } = runtime.access.refusal(session, right, topicAsked(runtime, session, denied))
    throw new KafkaError(KAFKA.topicAuthorizationFailed, message)
  }
}

/** Returns what is wrong with a request; undefined if it is valid. */
function faultOf (request: Request): string | undefined {
  const { groupId, memberId, memberEpoch: epoch, instanceId } = request
  const isId = (id: string): boolean => id !== '' && id.length <= ID_LENGTH_MAX && !id.includes('\0')
  if (groupId === '' || !isId(memberId) || !isId(instanceId ?? memberId)) {
    return `The ids of the group, the member and its instance must have 1 to ${ID_LENGTH_MAX} characters`
  }
  if (epoch < AWAY || (epoch === AWAY && instanceId == null)) {
    return `The epoch ${epoch} is invalid${epoch === AWAY ? ' without an instance id' : ''}`
  }
  const hasSubscription = request.subscribedTopicNames != null || request.subscribedTopicRegex != null

  return epoch === JOIN && (!hasSubscription || request.rebalanceTimeoutMs < 0)
    ? 'A member that joins needs a subscription and a rebalance timeout'
    : undefined
}

export function heartbeatResponse (
  { member }: Heartbeat,
  { errorCode, epoch, assigned }: HeartbeatAnswer
): ResponseOf<'ConsumerGroupHeartbeat'> {
  return errorCode !== KAFKA.none ? { errorCode, errorMessage: MESSAGES[errorCode] } : {
    memberId: member,
    memberEpoch: epoch,
    heartbeatIntervalMs: HEARTBEAT_EVERY_MS,
    assignment: assigned == null ? null : { topicPartitions: byTopic(assigned) }
  }
}

/** @throws {KafkaError} if the group has partitions of a topic that the client may not know of */
export function describeConsumers (
  { access }: Pick<GrantsRuntime, 'access'>,
  { snapshot: { byId } }: SubscribedTopics,
  group: ConsumerGroup,
  session: Session
): DescribedConsumerGroup {
  const assignmentOf = (partitions: Iterable<Partition>): DescribedMember['assignment'] => ({
    topicPartitions: byTopic(partitions).flatMap(topic => {
      const first = byId.get(topic.topicId)
      if (first != null && !access.may(session, 'find', { stream: first.stream })) {
        throw new KafkaError(
          KAFKA.topicAuthorizationFailed,
          `The group reads a topic on which ${session.principal} lacks DESCRIBE`
        )
      }
      return first == null ? [] : [{ ...topic, topicName: first.name }]
    })
  })

  return {
    groupState: group.state,
    groupEpoch: group.epoch,
    assignmentEpoch: group.epoch,
    assignorName: group.assignor,
    members: Array.from(group.members.values(), (member): DescribedMember => ({
      memberId: member.id,
      instanceId: member.instance,
      memberEpoch: member.isAway ? AWAY : member.epoch,
      clientId: member.client,
      clientHost: member.host,
      subscribedTopicNames: member.subscription.topics,
      subscribedTopicRegex: member.subscription.pattern === '' ? null : member.subscription.pattern,
      assignment: assignmentOf(member.assigned.keys()),
      targetAssignment: assignmentOf(member.target),
      memberType: OF_CONSUMER_PROTOCOL
    }))
  }
}
