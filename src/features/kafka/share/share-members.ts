/**
 * The members of one coordinator's share groups. They are only in memory, because no record's state depends on them.
 * When another node becomes the coordinator, the members join again.
 */
import { payerOf } from '../groups/key-charges.js'
import { SEPARATOR } from '../groups/offset-codec.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import type { Clock } from '../../../base/clock.js'
import type { KeyCharges } from '../groups/key-charges.js'

/** the maximum number of members of a share group, which is the most that Kafka can be configured to allow */
export const SHARE_MEMBERS_MAX = 1_000
/** what a group or a member counts against its login's share of the coordinator's storage, besides its strings */
const ENTRY_COST_BYTES = 512
/** the same for each topic of a member */
const TOPIC_COST_BYTES = 192
/** how long a group still exists after its offsets were deleted, in ms */
const KEPT_MS = 3_600_000

/** The partitions of a topic that a member has: every `step`th one from `first` on, below `count`. */
export interface TopicShare {
  readonly topicName: string
  readonly topicId: string
  readonly first: number
  readonly step: number
  readonly count: number
}

/** What a member reports about itself. */
export interface ShareSubscriber {
  readonly id: string
  readonly peer: string
  readonly client: string
  readonly host: string
  readonly rack: string | null
  readonly topics: readonly string[]
}

export interface ShareMember extends ShareSubscriber {
  epoch: number
  /** A member still has this epoch if the response with the current one was lost. */
  previousEpoch: number
  assigned: readonly TopicShare[]
  /** when the member expires without a heartbeat, by the monotonic clock */
  untilMs: number
}

export interface ShareGroup {
  epoch: number
  readonly members: Map<string, ShareMember>
  /** until when the group exists even without members, by the monotonic clock */
  keptUntilMs?: number
  /** the members that subscribe to each topic; undefined after a change, until it is needed */
  subscribers?: ReadonlyMap<string, ReadonlyArray<{ readonly id: string }>>
}

export class ShareMembers {
  /** since when this node has been the coordinator, by the monotonic clock */
  readonly sinceMs: number
  readonly #clock: Clock
  readonly #charges: KeyCharges
  readonly #groups = new Map<string, ShareGroup>()

  constructor (clock: Clock, charges: KeyCharges) {
    this.sinceMs = clock.nowMs()
    this.#clock = clock
    this.#charges = charges
  }

  /** Returns the ids of the groups that have members, or recently had some. */
  ids (): string[] {
    return [...this.#groups.keys()]
  }

  /** Returns a group, after removing its expired members. */
  find (groupId: string): ShareGroup | undefined {
    const group = this.#groups.get(groupId)
    const nowMs = this.#clock.nowMs()
    for (const { id, untilMs } of group?.members.values() ?? []) {
      if (untilMs <= nowMs) {
        this.remove(groupId, id)
      }
    }

    return group
  }

  /** Returns Kafka's name for the state of a group. */
  stateOf (groupId: string): 'Stable' | 'Empty' {
    return (this.find(groupId)?.members.size ?? 0) > 0 ? 'Stable' : 'Empty'
  }

  /** Adds a member, or replaces its subscription. @throws {KafkaError} if there is no room for it */
  subscribe (groupId: string, subscriber: ShareSubscriber, sessionMs: number): ShareMember {
    const { id, peer, client, rack, topics } = subscriber
    const group: ShareGroup = this.find(groupId) ?? { epoch: 1, members: new Map() }
    const before = group.members.get(id)
    if (before == null && group.members.size >= SHARE_MEMBERS_MAX) {
      throw new KafkaError(KAFKA.groupMaxSizeReached, `A share group has at most ${SHARE_MEMBERS_MAX} members`)
    }
    const payer = payerOf(peer)
    const bytes = Buffer.byteLength([id, client, rack, ...topics].join()) + topics.length * TOPIC_COST_BYTES
    const sizes = [[keyOf(groupId, ''), ENTRY_COST_BYTES], [keyOf(groupId, id), ENTRY_COST_BYTES + bytes]] as const
    if (!this.#charges.admits(payer, sizes)) {
      throw new KafkaError(KAFKA.groupMaxSizeReached, 'The member has too many topics, or the login too many members')
    }
    for (const [key, size] of sizes) {
      this.#charges.set(key, payer, size)
    }
    const untilMs = this.#clock.nowMs() + sessionMs
    const member = { epoch: 0, previousEpoch: 0, assigned: [], ...before, ...subscriber, untilMs }
    group.members.set(id, member)
    this.#groups.set(groupId, group)
    if (before?.topics.join() !== topics.join()) {
      noteChange(group)
    }

    return member
  }

  /**
   * Deals the partitions of each topic out to its subscribers in turn, and gives a member its share. If a topic has
   * more subscribers than partitions, several get the same partition. Returns true if the member's share has changed.
   *
   * @param topics - those of the member's topics that can be consumed now
   */
  assign (groupId: string, member: ShareMember, topics: ReadonlyArray<Omit<TopicShare, 'first' | 'step'>>): boolean {
    const group = this.#groups.get(groupId)!
    group.subscribers ??= Map.groupBy(
      [...group.members.values()].flatMap(({ id, topics }) => topics.map(topic => ({ id, topic }))),
      ({ topic }) => topic
    )
    const assigned = topics.map(topic => {
      const subscribers = group.subscribers!.get(topic.topicName)!
      const step = Math.min(topic.count, subscribers.length)
      return { ...topic, first: subscribers.findIndex(({ id }) => id === member.id) % step, step }
    })
    const isChanged = JSON.stringify(assigned) !== JSON.stringify(member.assigned)
    if (isChanged && member.epoch === group.epoch) {
      group.epoch++
    }
    member.assigned = assigned
    member.epoch = group.epoch

    return isChanged
  }

  remove (groupId: string, memberId: string): void {
    const group = this.#groups.get(groupId)
    if (group?.members.delete(memberId) === true) {
      this.#charges.delete(keyOf(groupId, memberId))
      noteChange(group)
    }
  }

  /** Lets a group exist for a while without members or offsets, so that an admin can still describe and delete it. */
  keep (groupId: string, peer: string): void {
    const group: ShareGroup = this.#groups.get(groupId) ?? { epoch: 1, members: new Map() }
    group.keptUntilMs = this.#clock.nowMs() + KEPT_MS
    this.#groups.set(groupId, group)
    this.#charges.set(keyOf(groupId, ''), payerOf(peer), ENTRY_COST_BYTES)
  }

  /** Forgets a group unless it has members. */
  dropIfEmpty (groupId: string): void {
    if (this.stateOf(groupId) === 'Empty') {
      this.#groups.delete(groupId)
      this.#charges.delete(keyOf(groupId, ''))
    }
  }

  /** Forgets the groups that have no members, and aren't kept. */
  dropUnused (): void {
    for (const [groupId, { keptUntilMs = -Infinity }] of this.#groups) {
      if (keptUntilMs <= this.#clock.nowMs()) {
        this.dropIfEmpty(groupId)
      }
    }
  }
}

/** Returns the numbers of the partitions in a member's share of a topic. */
export function partitionsInShare ({ first, step, count }: TopicShare): number[] {
  return Array.from({ length: Math.ceil((count - first) / step) }, (_, index) => first + index * step)
}

function noteChange (group: ShareGroup): void {
  group.epoch++
  group.subscribers = undefined
}

/** Returns the key under which a member is charged. With an empty id, it is the key of the group itself. */
function keyOf (groupId: string, memberId: string): string {
  return [groupId, 'share', memberId].join(SEPARATOR)
}
