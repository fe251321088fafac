/** Answers ShareGroupHeartbeat on a group's coordinator, and creates the group on the topics that it lacks. */
import { withDeadline } from '../../../base/deadline.js'
import { BusyError } from '../../../base/errors.js'
import { demandTopics } from '../groups/consumer-requests.js'
import { NAME_LENGTH_MAX } from '../groups/group-lookup.js'
import { mayUseTopic } from '../topics/topic-access.js'
import { isTopicName } from '../../../access/topic-name.js'
import { partitionOf, topicId } from '../topics/topics.js'
import { KAFKA, KafkaError, messageOf } from '../wire/errors.js'
import { checkShareGroup } from './share-catalog.js'
import { partitionsInShare } from './share-members.js'
import { shareSettingsOf } from './share-settings.js'
import type { NamedStream } from '../../../cluster/state/named-stream.js'
import type { Coordinator } from '../groups/coordinator.js'
import type { GroupLookup } from '../groups/group-lookup.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Handlers, Session } from '../session.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { NativeGroups } from './native-groups.js'
import type { ShareMember } from './share-members.js'

/** the epochs with which a member joins and leaves */
const JOIN = 0
const LEAVE = -1
/** how long a heartbeat waits for the creation of native groups, in ms. A creation that has begun continues */
const CREATE_PATIENCE_MS = 2_000
/** the interval of a member's heartbeats while its group is being created on one of its topics, in ms */
const CREATING_HEARTBEAT_MS = 500

type Request = RequestOf<'ShareGroupHeartbeat'>
type Response = ResponseOf<'ShareGroupHeartbeat'>

export class ShareHeartbeats {
  readonly handlers: Handlers<'ShareGroupHeartbeat'>
  readonly #runtime: GatewayRuntime
  readonly #natives: NativeGroups

  constructor (runtime: GatewayRuntime, lookup: GroupLookup, natives: NativeGroups) {
    this.#runtime = runtime
    this.#natives = natives
    this.handlers = {
      ShareGroupHeartbeat: async (request, session) => {
        const { groupId } = request
        try {
          await lookup.check(groupId, session)
          checkHeartbeat(request)
          checkShareGroup(groupId)
          return await lookup.ask(groupId, session, async found => await this.#heartbeat(found, request, session))
        } catch (err) {
          return { errorCode: lookup.codeOf(err), errorMessage: messageOf(err) }
        }
      }
    }
  }

  async #heartbeat (coordinator: Coordinator, request: Request, session: Session): Promise<Response> {
    const { groupId, memberId, memberEpoch, subscribedTopicNames } = request
    const known = memberOf(coordinator, request, session)
    if (memberEpoch === LEAVE) {
      coordinator.shares.remove(groupId, memberId)
      return { memberId, memberEpoch }
    }
    // Invalid names are dropped, because no topic can ever have them.
    const topics = [...new Set(subscribedTopicNames ?? known?.topics)].filter(isTopicName).sort()
    if (subscribedTopicNames != null) {
      await demandTopics(this.#runtime, session, 'find', topics)
    }
    await this.#createMissing(groupId, topics, session)

    return this.#answer(coordinator, request, topics, session)
  }

  /** Keeps a member in its group, and returns its partitions if it doesn't know them yet. */
  #answer (coordinator: Coordinator, request: Request, topics: readonly string[], session: Session): Response {
    const { catalog } = this.#runtime
    const { groupId, memberId, memberEpoch, rackId, subscribedTopicNames } = request
    const { heartbeatMs, sessionMs } = shareSettingsOf(catalog, groupId)
    const known = memberOf(coordinator, request, session) // The group may have changed while the request was waiting.
    const member = coordinator.shares.subscribe(groupId, {
      id: memberId,
      peer: session.peer,
      client: session.clientId.slice(0, NAME_LENGTH_MAX),
      host: `/${session.host}`,
      rack: rackId ?? known?.rack ?? null,
      topics
    }, sessionMs)
    const isBehind = memberEpoch !== member.epoch
    member.previousEpoch = memberEpoch
    const existing = this.#existing(topics)
    // A topic that the member may not read is assigned too, so that its fetch reports the missing permission.
    const ready = existing.filter(topic => !this.#isMissing(groupId, topic, session)).map(first => ({
      topicName: first.name,
      topicId: topicId([first]),
      count: catalog.partitionCount(first.stream)
    }))
    const isChanged = coordinator.shares.assign(groupId, member, ready)
    const response = {
      memberId,
      memberEpoch: member.epoch,
      heartbeatIntervalMs: ready.length < existing.length ? CREATING_HEARTBEAT_MS : heartbeatMs
    }
    if (!isChanged && !isBehind && subscribedTopicNames == null) {
      return response
    }
    const topicPartitions = member.assigned.map(one => ({ topicId: one.topicId, partitions: partitionsInShare(one) }))

    return { ...response, assignment: { topicPartitions } }
  }

  /** @throws {KafkaError} if a topic can't get the group. After any other failure, the next heartbeat tries again */
  async #createMissing (group: string, topics: readonly string[], session: Session): Promise<void> {
    const missing = this.#existing(topics).filter(topic => this.#isMissing(group, topic, session))
    if (missing.length === 0) {
      return
    }
    const patience = new BusyError('The creation continues')
    try {
      await withDeadline(this.#runtime.clock, CREATE_PATIENCE_MS, { late: () => patience }, async signal => {
        for (const topic of missing) {
          if (!signal.aborted && !this.#natives.isCreatingOn(topic.name)) {
            await this.#natives.create(group, topic, session)
          }
        }
      })
    } catch (err) {
      if (err instanceof KafkaError) {
        throw err
      }
      if (err !== patience) {
        this.#runtime.refusals.count('attempts to create a share group', JSON.stringify(messageOf(err, session)))
      }
    }
  }

  /** Returns true if a topic lacks the group, and this client may create it there. */
  #isMissing (group: string, { name }: NamedStream, session: Session): boolean {
    return !this.#natives.exists(group, name) && mayUseTopic(this.#runtime, session, 'read', name)
  }

  /** Returns partition 0 of those topics that exist. */
  #existing (topics: readonly string[]): NamedStream[] {
    return topics.flatMap(topic => partitionOf(this.#runtime.catalog, topic, 0) ?? [])
  }
}

/** @throws {KafkaError} if a heartbeat is invalid, whatever the state of its group is */
function checkHeartbeat ({ groupId, memberId, memberEpoch, rackId, subscribedTopicNames }: Request): void {
  if ([groupId, memberId, rackId].some(id => id != null && (id === '' || id.length > NAME_LENGTH_MAX))) {
    throw new KafkaError(
      KAFKA.invalidRequest,
      `The ids of the group, the member and its rack must have 1 to ${NAME_LENGTH_MAX} characters`
    )
  }
  if (memberEpoch < LEAVE) {
    throw new KafkaError(KAFKA.invalidRequest, `The epoch ${memberEpoch} is invalid`)
  }
  if (memberEpoch === JOIN && (subscribedTopicNames ?? []).length === 0) {
    throw new KafkaError(KAFKA.invalidRequest, 'A member that joins must subscribe to a topic')
  }
}

/** Returns the sender of a heartbeat; undefined if it is new. @throws {KafkaError} if it has no place in the group */
function memberOf (coordinator: Coordinator, request: Request, { peer }: Session): ShareMember | undefined {
  const { groupId, memberId, memberEpoch } = request
  if (coordinator.list().has(groupId)) {
    throw new KafkaError(KAFKA.groupIdNotFound, `Group ${groupId} is not a share group. Use another id`)
  }
  const member = coordinator.shares.find(groupId)?.members.get(memberId)
  if (member == null && memberEpoch === JOIN) {
    return undefined
  }
  if (member?.peer !== peer) {
    throw new KafkaError(KAFKA.unknownMemberId, 'The group has no such member. Join it again')
  }
  if (![JOIN, LEAVE, member.epoch, member.previousEpoch].includes(memberEpoch)) {
    throw new KafkaError(KAFKA.fencedMemberEpoch, "The epoch is not the member's. Join the group again")
  }

  return member
}
