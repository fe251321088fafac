/**
 * Drives a coordinator's groups of the consumer protocol: their timers, their regular expressions and their storage.
 */
import { KAFKA, KafkaError } from '../wire/errors.js'
import { ConsumerGroup } from './consumer.js'
import { decodeMember, encodeMember, memberKey } from './consumer-codec.js'
import { payerOf } from './key-charges.js'
import type { Clock } from '../../../base/clock.js'
import type { StreamId } from '../../../chain/index.js'
import type { Change } from '../../../cluster/keyed-log.js'
import type { Answer, Sender } from './classic.js'
import type { ConsumerMember, Heartbeat, HeartbeatAnswer } from './consumer.js'
import type { KeyCharges } from './key-charges.js'
import type { Matches, SubscribedTopics } from './subscribed-topics.js'

/** the maximum number of different regular expressions in a group */
export const PATTERNS_MAX = 16
/** the maximum number of bytes of a stored member, which must fit into a block */
const MEMBER_BYTES_MAX = 896 * 1024
/**
 * The bytes that each member counts against its login's share of the coordinator's storage (`KeyCharges`), besides its
 * stored bytes.
 */
const MEMBER_COST_BYTES = 256
/**
 * The bytes that each partition of a member counts against its login's share of the coordinator's storage. Each
 * partition takes memory, although consecutive partitions are stored as one range.
 */
const PARTITION_COST_BYTES = 16

/** What the groups of the consumer protocol need from their coordinator, and share with its classic groups. */
export interface ConsumerHost {
  readonly clock: Clock
  readonly topics: SubscribedTopics
  readonly charges: KeyCharges
  /** Checks that a group may get a member of the consumer protocol. @throws {KafkaError} */
  admit(group: string, payer: string): void
  /** Returns true if a transaction is about to commit the group's offset in a stream. */
  isPending(group: string, stream: StreamId): boolean
  /**
   * Stores the group's own entry, followed by the changes of its members. If there are no changes, it only waits until
   * the earlier writes are committed.
   *
   * @throws {KafkaError}
   */
  save(group: string, payer: string, changes: readonly Change[]): Promise<void>
}

interface Entry {
  readonly state: ConsumerGroup
  /** the matching topics for each regular expression of the members */
  readonly matches: Map<string, Matches>
  /** settles when the regular expressions of the group's heartbeats so far have been matched */
  matching: Promise<unknown>
  stopTimer: () => void
}

export class ConsumerGroups {
  readonly #host: ConsumerHost
  readonly #groups = new Map<string, Entry>()
  #isStopped = false

  constructor (host: ConsumerHost) {
    this.#host = host
  }

  /** Adds a group from its stored epoch and members. */
  load (group: string, epoch: number, stored: readonly Uint8Array[]): void {
    const members = stored.map(bytes => {
      const member = decodeMember(bytes)
      this.#host.charges.set(memberKey(group, member.id), payerOf(member.subscription.peer), costOf(member, bytes))
      return member
    })
    this.#groups.set(group, entryOf(new ConsumerGroup(epoch, members, this.#host.clock.nowMs())))
    this.#arm(group)
  }

  /** Returns a group if its current or most recent members use the consumer protocol; otherwise undefined. */
  get (group: string): ConsumerGroup | undefined {
    return this.#groups.get(group)?.state
  }

  hasMembers (group: string): boolean {
    return (this.get(group)?.members.size ?? 0) > 0
  }

  /** Forgets a group without members. */
  drop (group: string): void {
    this.#groups.delete(group)
  }

  stop (): void {
    this.#isStopped = true
    this.#groups.forEach(({ stopTimer }) => {
      stopTimer()
    })
  }

  /** Returns the topics that a group's members subscribe to; undefined until their expressions are matched. */
  subscribedBy (group: string): ReadonlySet<string> | undefined {
    const { state, matches } = this.#groups.get(group)!
    const subscriptions = Array.from(state.members.values(), ({ subscription }) => subscription)

    return subscriptions.some(({ pattern }) => pattern !== '' && !matches.has(pattern)) ? undefined : new Set([
      ...subscriptions.flatMap(({ topics }) => topics),
      ...[...patternsOf(state)].flatMap(pattern => matches.get(pattern)!.names)
    ])
  }

  /**
   * Processes a member's heartbeat. Resolves once the state that the answer reports is committed.
   *
   * @throws {KafkaError}
   */
  async heartbeat (group: string, request: Heartbeat): Promise<HeartbeatAnswer> {
    const { topics } = this.#host
    const fresh = entryOf(new ConsumerGroup())
    // The matches of a regular expression are recent enough if they belong to the snapshot of the catalog that is taken
    // here, or are computed during this call. If the loop below always demanded the newest snapshot, a catalog that
    // keeps changing could make it run forever.
    const { snapshot } = topics
    const computed = new WeakSet<Matches>()
    const isOutdated = (found: Matches | undefined): boolean =>
      found == null || (found.snapshot !== snapshot && found.snapshot !== topics.snapshot && !computed.has(found))

    for (;;) {
      const entry = this.#groups.get(group) ?? fresh
      const { matches } = entry
      const patterns = patternsWith(entry.state, request)
      const outdated = [...patterns].find(pattern => isOutdated(matches.get(pattern)))
      if (outdated == null) {
        matches.forEach((_, pattern) => patterns.has(pattern) || matches.delete(pattern))
        return await this.#step(group, entry, request)
      }
      // Only one expression is matched at a time, so that concurrent heartbeats can reuse each other's results.
      const matching = entry.matching.then(async () => {
        const before = matches.get(outdated)
        const found = isOutdated(before) ? await topics.match(outdated, before) : before!
        matches.set(outdated, found)
        computed.add(found)
      })
      entry.matching = matching.catch(() => {/* the caller gets the error from the await below */})
      await matching
    }
  }

  /** Removes members on an operator's request, as LeaveGroup does. @throws {KafkaError} */
  async remove (
    group: string,
    leaving: ReadonlyArray<Pick<Sender, 'member' | 'instance'>>
  ): Promise<Answer['members']> {
    const { state } = this.#groups.get(group)!
    const codes = leaving.map(({ member: id, instance }) => {
      const member = instance == null ? state.members.get(id) : state.withInstance(instance)
      if (member == null || (id !== '' && id !== member.id)) {
        return member == null ? KAFKA.unknownMemberId : KAFKA.fencedInstanceId
      }
      state.remove(member)
      return KAFKA.none
    })
    await this.#save(group)

    return leaving.map(({ member, instance }, index) => ({
      memberId: member,
      groupInstanceId: instance,
      errorCode: codes[index]
    }))
  }

  /**
   * Returns the error code for a commit of offsets in a group that has members; 0 if the sender may commit for these
   * streams.
   */
  commitError (group: string, { member, generation }: Sender, streams: Iterable<StreamId>): number {
    const { topics } = this.#host

    return this.get(group)!.commitError(member, generation, Array.from(streams, stream => topics.partitionOf(stream)))
  }

  async #step (group: string, entry: Entry, request: Heartbeat): Promise<HeartbeatAnswer> {
    const { topics, clock } = this.#host
    const payer = payerOf(request.peer)
    this.#host.admit(group, payer)
    const { state, matches } = entry
    const answer = state.heartbeat(request, {
      version: [...matches.values()].every(({ snapshot }) => snapshot === topics.snapshot) ? topics.snapshot : {},
      topicsOf: topics.resolver(matches),
      isPending: partition => this.#host.isPending(group, topics.streamOf(partition)!)
    }, clock.nowMs())
    const { changes, refused } = this.#takeChanges(group, state)
    if (state.members.size > 0) {
      this.#groups.set(group, entry)
    }
    if (this.#groups.has(group)) {
      this.#arm(group)
      if (changes.length > 0 || answer.assigned != null) {
        await this.#host.save(group, payer, changes)
      }
    }
    if (refused.includes(request.member)) {
      throw new KafkaError(KAFKA.groupMaxSizeReached, 'The member is too large, or the login has too many members')
    }

    return answer
  }

  /** Encodes the members that have changed. Removes those that are too large, or whose login has no space left. */
  #takeChanges (group: string, state: ConsumerGroup): { readonly changes: Change[], readonly refused: string[] } {
    const { charges } = this.#host
    const refused: string[] = []
    const changes = state.takeChanged().map((id): Change => {
      const key = memberKey(group, id)
      const member = state.members.get(id)
      if (member != null) {
        const bytes = encodeMember(member)
        const payer = payerOf(member.subscription.peer)
        if (bytes.length <= MEMBER_BYTES_MAX && charges.admits(payer, [[key, costOf(member, bytes)]])) {
          charges.set(key, payer, costOf(member, bytes))
          return [key, bytes]
        }
        state.remove(member)
        refused.push(id)
      }
      charges.delete(key)
      return [key, undefined]
    })
    state.takeChanged()

    return { changes, refused }
  }

  async #save (group: string): Promise<void> {
    const { changes } = this.#takeChanges(group, this.get(group)!)
    this.#arm(group)
    await this.#host.save(group, '', changes)
  }

  /** Sets the timer for a group's next expiry. */
  #arm (group: string): void {
    const { clock } = this.#host
    const entry = this.#groups.get(group)!
    const atMs = entry.state.nextExpiryMs
    entry.stopTimer()
    entry.stopTimer = atMs === Infinity || this.#isStopped
      ? () => {}
      : clock.after(Math.max(1, atMs - clock.nowMs()), () => {
        entry.state.expire(clock.nowMs())
        this.#save(group).catch(() => {/* the coordinator is stopped */})
      })
  }
}

function entryOf (state: ConsumerGroup): Entry {
  return { state, matches: new Map(), matching: Promise.resolve(), stopTimer: () => {} }
}

function patternsOf ({ members }: ConsumerGroup, except?: string): Set<string> {
  const patterns = new Set<string>()
  for (const { id, subscription: { pattern } } of members.values()) {
    if (pattern !== '' && id !== except) {
      patterns.add(pattern)
    }
  }

  return patterns
}

/**
 * Returns the group's regular expressions, including that of a heartbeat.
 *
 * @throws {KafkaError} if the heartbeat's expression exceeds the group's limit
 */
function patternsWith (state: ConsumerGroup, { member, pattern = '' }: Heartbeat): Set<string> {
  if (pattern !== '' && patternsOf(state, member).add(pattern).size > PATTERNS_MAX) {
    throw new KafkaError(KAFKA.invalidRegularExpression, `A group has at most ${PATTERNS_MAX} regular expressions`)
  }

  return pattern === '' ? patternsOf(state) : patternsOf(state).add(pattern)
}

function costOf ({ assigned, revoking }: ConsumerMember, { length }: Uint8Array): number {
  return MEMBER_COST_BYTES + length + (assigned.size + revoking.size) * PARTITION_COST_BYTES
}
