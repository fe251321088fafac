/**
 * The rules of groups of Kafka's consumer protocol (KIP-848), without I/O. Members send heartbeats, and the coordinator
 * assigns the partitions.
 *
 * The coordinator computes a target, which says who should own each partition. A partition moves in two steps: its
 * owner is told to give it up (`revoking`), and the owner confirms that it has done so. Only then is the partition
 * `assigned` to the next member. So at most one member has a partition in its `assigned` or `revoking`. This rule alone
 * keeps two members from reading the same partition. So the target needn't be stored: a new coordinator computes its
 * own.
 */
import { KAFKA } from '../wire/errors.js'
import { ASSIGNORS } from './assignors.js'
import { MEMBERS_MAX, SESSION_MS_MAX } from './classic.js'
import { SESSION_MS } from '../topics/config-definitions.js'
import type { AssignorName, Partition, Topic } from './assignors.js'

/** the special epochs that a member sends to join, to leave, and to leave temporarily as a static member */
export const JOIN = 0
export const LEAVE = -1
export const AWAY = -2

/** What a member subscribes to, and on whose behalf. */
export interface Subscription {
  readonly peer: string
  readonly topics: readonly string[]
  /** a regular expression for the names of further topics; empty if there is none */
  readonly pattern: string
}

export interface ConsumerMember {
  readonly id: string
  /** a name that stays the same when the member restarts */
  readonly instance?: string | undefined
  readonly client: string
  readonly host: string
  subscription: Subscription
  assignor?: AssignorName | undefined
  rebalanceMs: number
  epoch: number
  previousEpoch: number
  /** true if this static member has left, and its partitions are kept for the next member with its instance id */
  isAway: boolean
  /** the member's partitions, each with the epoch in which the member got it */
  readonly assigned: Map<Partition, number>
  /** the partitions that the member was told to give up, and may still be using */
  readonly revoking: Map<Partition, number>
}

/** A member, with the state that is only kept in memory. */
export interface LiveMember extends ConsumerMember {
  heardMs: number
  revokingSinceMs: number
  target: ReadonlySet<Partition>
  /** the topics for which the member's `target` was computed */
  topics: readonly Topic[]
  /**
   * False from when the coordinator has loaded this member from storage until the member's next heartbeat. During that
   * time, this node may not know the member's credential, so it can't check the member's permissions.
   */
  isLoggedIn: boolean
}

export interface Heartbeat {
  readonly member: string
  readonly epoch: number
  readonly instance: string | undefined
  readonly client: string
  readonly host: string
  readonly peer: string
  /** This field and the following fields are undefined if they haven't changed since the last heartbeat. */
  readonly rebalanceMs: number | undefined
  readonly topics: readonly string[] | undefined
  readonly pattern: string | undefined
  readonly assignor: AssignorName | undefined
  /** the partitions that the member is using */
  readonly owned: ReadonlySet<Partition> | undefined
}

export interface HeartbeatAnswer {
  readonly errorCode: number
  readonly epoch?: number
  readonly assigned?: readonly Partition[]
}

/** What a group needs to know of the cluster. */
export interface Surroundings {
  /** a value that changes whenever `topicsOf` may return a different result */
  readonly version: unknown
  /** Returns the existing topics that a member subscribes to and may read. */
  topicsOf(member: Pick<LiveMember, 'subscription' | 'isLoggedIn' | 'host'>): readonly Topic[]
  /** Returns true if a transaction is about to commit an offset in the partition. */
  isPending(partition: Partition): boolean
}

export class ConsumerGroup {
  /** the highest epoch that was given to any member */
  epoch: number
  readonly members = new Map<string, LiveMember>()
  /** the partitions that any member has in its `assigned` or `revoking` */
  readonly #taken = new Set<Partition>()
  /** the ids of the members to save or delete, in the order of their changes */
  readonly #changed = new Set<string>()
  #isTargetStale = true
  #version: unknown

  /** Creates a group, or restores a stored group. Restored members needn't join again, and their timeouts restart. */
  constructor (epoch = 0, members: Iterable<ConsumerMember> = [], nowMs = 0) {
    this.epoch = epoch
    for (const member of members) {
      this.members.set(member.id, { ...member, ...liveState(nowMs), isLoggedIn: false })
      for (const partition of [...member.assigned.keys(), ...member.revoking.keys()]) {
        this.#taken.add(partition)
      }
    }
  }

  /** the assignor that the largest number of members ask for; `uniform` in a tie */
  get assignor (): AssignorName {
    const votes = Array.from(this.members.values(), ({ assignor }) => assignor)
    const count = (name: AssignorName): number => votes.filter(vote => vote === name).length

    return count('range') > count('uniform') ? 'range' : 'uniform'
  }

  /** the group's state, by Kafka's name for it */
  get state (): 'Empty' | 'Reconciling' | 'Stable' {
    const isSettled = ({ assigned, revoking, target }: LiveMember): boolean =>
      revoking.size === 0 && assigned.size === target.size && [...target].every(partition => assigned.has(partition))

    if (this.members.size === 0) {
      return 'Empty'
    }

    return !this.#isTargetStale && [...this.members.values()].every(isSettled) ? 'Stable' : 'Reconciling'
  }

  /** the time at which `expire` has to be called next, in ms; Infinity if nothing can expire */
  get nextExpiryMs (): number {
    return Math.min(...Array.from(this.members.values(), expiryOf))
  }

  /** Returns the ids of the members that have changed or left since the last call. Save them before any answer. */
  takeChanged (): string[] {
    const changed = [...this.#changed]
    this.#changed.clear()

    return changed
  }

  heartbeat (request: Heartbeat, surroundings: Surroundings, nowMs: number): HeartbeatAnswer {
    const { epoch } = request
    const member = epoch === JOIN ? this.#join(request, nowMs) : this.#senderOf(request)
    if (typeof member === 'number') {
      return { errorCode: member }
    }
    if (epoch === LEAVE || epoch === AWAY) {
      epoch === LEAVE ? this.remove(member) : this.#markAway(member, nowMs)
      return { errorCode: KAFKA.none, epoch }
    }
    if (epoch !== JOIN && (member.isAway || (epoch !== member.epoch && epoch !== member.previousEpoch))) {
      return { errorCode: KAFKA.fencedMemberEpoch }
    }

    member.heardMs = nowMs
    this.#subscribe(member, request)
    // A heartbeat with the previous epoch is late, or its sender has missed a response. It therefore can't confirm the
    // newest revocation.
    if (epoch === JOIN || epoch === member.epoch) {
      const { owned } = request
      this.#release(member, [...member.revoking.keys()].filter(partition => owned?.has(partition) === false))
      this.#updateTarget(surroundings)
      if (this.#reconcile(member, surroundings, nowMs) || epoch === JOIN) {
        member.previousEpoch = member.epoch
        member.epoch = ++this.epoch
        member.assigned.forEach((since, partition) => member.assigned.set(partition, since || member.epoch))
        this.#changed.add(member.id)
      }
    }

    return {
      errorCode: KAFKA.none,
      epoch: member.epoch,
      assigned: epoch === member.epoch ? undefined : [...member.assigned.keys()]
    }
  }

  /** Removes the members that are silent, or haven't given up their partitions in time. */
  expire (nowMs: number): void {
    for (const member of this.members.values()) {
      if (expiryOf(member) <= nowMs) {
        this.remove(member)
      }
    }
  }

  remove ({ id, assigned, revoking }: ConsumerMember): void {
    for (const partition of [...assigned.keys(), ...revoking.keys()]) {
      this.#taken.delete(partition)
    }
    this.members.delete(id)
    this.#changed.add(id)
    this.#isTargetStale = true
  }

  withInstance (instance: string | undefined): LiveMember | undefined {
    return instance == null ? undefined : [...this.members.values()].find(member => member.instance === instance)
  }

  /**
   * Returns the error code for a member's commit of offsets; 0 if the commit is allowed. A member that sends an earlier
   * epoch may still commit for the partitions that it has owned since that epoch.
   */
  commitError (id: string, epoch: number, partitions: readonly Partition[]): number {
    const member = this.members.get(id)
    if (member == null) {
      return KAFKA.unknownMemberId
    }
    const isOwn = (partition: Partition): boolean =>
      (member.assigned.get(partition) ?? member.revoking.get(partition) ?? Infinity) <= epoch

    return epoch === member.epoch || (epoch < member.epoch && partitions.every(isOwn))
      ? KAFKA.none
      : KAFKA.staleMemberEpoch
  }

  #senderOf ({ member: id, instance }: Heartbeat): LiveMember | number {
    const member = this.members.get(id)
    if (member != null && (instance == null || member.instance === instance)) {
      return member
    }

    return this.withInstance(instance) == null ? KAFKA.unknownMemberId : KAFKA.fencedInstanceId
  }

  /**
   * Adds a member. If it replaces a member with the same id, or an absent member with the same instance id, the new
   * member inherits the replaced member's partitions as its target.
   */
  #join ({ member: id, instance, client, host, peer }: Heartbeat, nowMs: number): LiveMember | number {
    const twin = this.withInstance(instance)
    if (twin != null && twin.id !== id && !twin.isAway) {
      return KAFKA.unreleasedInstanceId
    }
    const replaced = [...new Set([twin, this.members.get(id)])].filter(member => member != null)
    if (replaced.length === 0 && this.members.size >= MEMBERS_MAX) {
      return KAFKA.groupMaxSizeReached
    }
    replaced.forEach(member => {
      this.remove(member)
    })

    const member: LiveMember = {
      id,
      instance,
      client,
      host,
      subscription: { peer, topics: [], pattern: '' },
      rebalanceMs: 0,
      epoch: JOIN,
      previousEpoch: JOIN,
      isAway: false,
      assigned: new Map(),
      revoking: new Map(),
      ...liveState(nowMs),
      target: new Set(replaced.flatMap(({ assigned, target }) => [...assigned.keys(), ...target]))
    }
    this.members.set(id, member)
    this.#isTargetStale = true

    return member
  }

  #markAway (member: LiveMember, nowMs: number): void {
    member.isAway = true
    member.heardMs = nowMs
    this.#release(member, [...member.revoking.keys()])
    this.#changed.add(member.id)
  }

  #subscribe (member: LiveMember, request: Heartbeat): void {
    const before = member.subscription
    const { peer, topics = before.topics, pattern = before.pattern, assignor = member.assignor } = request
    const rebalanceMs = Math.min(request.rebalanceMs ?? member.rebalanceMs, SESSION_MS_MAX)
    const isSame = peer === before.peer && pattern === before.pattern &&
      (topics === before.topics || topics.join() === before.topics.join())
    if (!isSame || !member.isLoggedIn || request.host !== member.host) {
      member.subscription = isSame ? before : { peer, topics, pattern }
      this.#version = undefined
    }
    if (!isSame || assignor !== member.assignor || rebalanceMs !== member.rebalanceMs) {
      this.#isTargetStale ||= assignor !== member.assignor
      this.#changed.add(member.id)
    }
    Object.assign(member, { assignor, rebalanceMs, host: request.host, isLoggedIn: true })
  }

  #release (member: LiveMember, partitions: readonly Partition[]): void {
    for (const partition of partitions) {
      member.revoking.delete(partition)
      this.#taken.delete(partition)
      this.#changed.add(member.id)
    }
  }

  #updateTarget (surroundings: Surroundings): void {
    if (!this.#isTargetStale && this.#version === surroundings.version) {
      return
    }
    const members = [...this.members.values()]
    for (const member of members) {
      const topics = surroundings.topicsOf(member)
      this.#isTargetStale ||= !areSameTopics(topics, member.topics)
      member.topics = topics
    }
    this.#version = surroundings.version
    if (this.#isTargetStale) {
      ASSIGNORS[this.assignor](members.map(member => ({ ...member, assigned: member.assigned.keys() })))
        .forEach((partitions, index) => {
          members[index]!.target = new Set(partitions)
        })
      this.#isTargetStale = false
    }
  }

  /**
   * Revokes and assigns partitions, to bring a member closer to its `target`. Returns true if `assigned` has changed.
   * Newly assigned partitions have the epoch 0, until the caller gives them the member's next epoch.
   */
  #reconcile (member: LiveMember, surroundings: Surroundings, nowMs: number): boolean {
    const { assigned, revoking, target } = member
    const size = assigned.size
    if (revoking.size === 0) {
      member.revokingSinceMs = nowMs
    }
    for (const [partition, since] of assigned) {
      if (!target.has(partition)) {
        assigned.delete(partition)
        revoking.set(partition, since)
      }
    }
    if (revoking.size === 0) {
      for (const partition of target) {
        if (!this.#taken.has(partition) && !surroundings.isPending(partition)) {
          assigned.set(partition, 0)
          this.#taken.add(partition)
        }
      }
    }

    return assigned.size !== size
  }
}

function liveState (nowMs: number): Omit<LiveMember, keyof ConsumerMember> {
  return { heardMs: nowMs, revokingSinceMs: nowMs, target: new Set(), topics: [], isLoggedIn: true }
}

function expiryOf ({ heardMs, revoking, revokingSinceMs, rebalanceMs }: LiveMember): number {
  return Math.min(heardMs + SESSION_MS, revoking.size === 0 ? Infinity : revokingSinceMs + rebalanceMs)
}

function areSameTopics (some: readonly Topic[], others: readonly Topic[]): boolean {
  return some === others || (some.length === others.length &&
    some.every(({ id, partitions }, index) => id === others[index]!.id && partitions === others[index]!.partitions))
}
