/** Coordinates the groups whose state is in one stream, as long as this node is the stream's master. */
import { onAbort } from '../../../base/abort.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { ConnectionRule } from '../transactions/connection-rule.js'
import { commitError, emptyGroup, nextTickMs, step } from './classic.js'
import { MEMBER } from './consumer-codec.js'
import { ConsumerGroups } from './consumer-groups.js'
import { decodeOffset, encodeOffset, SEPARATOR } from './offset-codec.js'
import { KafkaGroup } from './pb/kafka-group.pb.js'
import { PendingOffsets } from './pending-offsets.js'
import { payerOf, KeyCharges } from './key-charges.js'
import { assignedPartitions, subscribedTopics } from './subscriptions.js'
import { ShareMembers } from '../share/share-members.js'
import type { Clock } from '../../../base/clock.js'
import type { StreamId } from '../../../chain/index.js'
import type { CommittedPosition } from '../../groups/rules/types.js'
import type { CommitOffsetsRequest, TransactionNumber } from '../../transactions/protocol/transaction.pb.js'
import type { ProducerRequest } from '../../transactions/rules/transaction-state.js'
import type { Session } from '../session.js'
import type { Answer, ClassicGroup, GroupEvent, Member, Sender } from './classic.js'
import type { Change, KeyedLog } from '../../../cluster/keyed-log.js'
import type { OffsetClock } from './offset-clock.js'
import type { Offset } from './offset-codec.js'
import type { Inquire } from './pending-offsets.js'
import type { SubscribedTopics } from './subscribed-topics.js'

/**
 * The bytes that each group counts against its login's share of the coordinator's storage (`KeyCharges`), besides its
 * members. This limits one stream to 15,360 groups.
 */
const GROUP_COST_BYTES = 1024
/**
 * The bytes that a member or an offset counts against its login's share of the coordinator's storage, besides the bytes
 * of its strings.
 */
const ENTRY_COST_BYTES = 64
/** the maximum number of bytes of a group's members with their assignments, which must fit into a block */
export const GROUP_BYTES_MAX = 896 * 1024
const CLEAN_EVERY_MS = 60_000

/** An event without the number of its request, which the coordinator assigns. */
export type Request = {
  [Type in GroupEvent['type']]: Omit<GroupEvent & { type: Type }, 'request'>
}['join' | 'sync' | 'heartbeat' | 'leave']

/** The sender of offsets, with its open transaction. */
export interface TransactionalSender extends Sender, ProducerRequest {
  readonly transaction: TransactionNumber
  readonly session: Session
}

interface Entry {
  readonly state: ClassicGroup
  readonly offsets: Map<StreamId, Offset>
  /** when the group's last member left, in ms since 1970; 0 if the group has members or never had any */
  emptySinceMs: number
  /** the login that the group is charged to; see `payerOf` */
  payer: string
  stopTimer: () => void
}

export class Coordinator {
  /** the members of the groups that use the consumer protocol. The members of classic groups are in `#groups` */
  readonly consumers: ConsumerGroups
  /** the members of share groups, whose ids no other group may have */
  readonly shares: ShareMembers
  readonly pending: PendingOffsets
  readonly #isStoredShareGroup: (group: string) => boolean
  readonly #connections: ConnectionRule
  readonly #log: KeyedLog
  readonly #clock: Clock
  readonly #offsetClock: OffsetClock
  readonly #topicOf: (stream: StreamId) => string | undefined
  readonly #charges = new KeyCharges()
  readonly #groups = new Map<string, Entry>()
  /** how to answer the requests that wait, by their numbers */
  readonly #waiting = new Map<number, (answer: Answer) => void>()
  readonly #stopCleaning: () => void
  #requests = 0
  #isStopped = false

  /**
   * @param topicOf - returns the topic of a stream, or undefined if the stream no longer exists. Offsets in such a
   * stream are deleted
   */
  constructor (
    log: KeyedLog,
    clock: Clock,
    offsetClock: OffsetClock,
    topics: SubscribedTopics,
    topicOf: (stream: StreamId) => string | undefined,
    inquire: Inquire,
    isStoredShareGroup: (group: string) => boolean
  ) {
    this.shares = new ShareMembers(clock, this.#charges)
    this.#isStoredShareGroup = isStoredShareGroup
    this.#log = log
    this.#clock = clock
    this.#offsetClock = offsetClock
    this.#topicOf = topicOf
    this.#connections = new ConnectionRule(clock, log.liveBytes === 0 ? -Infinity : clock.nowMs())
    const write = async (changes: readonly Change[]): Promise<void> => {
      await this.#write(changes)
    }
    this.pending = new PendingOffsets({ inquire, write, charges: this.#charges, clock })
    this.consumers = this.#consumerGroups(topics)
    const members = Map.groupBy(
      [...log.entries()].filter(([key]) => key.split(SEPARATOR)[1] === MEMBER),
      ([key]) => key.split(SEPARATOR)[0]
    )
    for (const [key, value] of log.entries()) {
      const [name = '', stream] = key.split(SEPARATOR)
      if (stream === '') {
        this.pending.load(key, value)
      } else if (stream == null) {
        const { consumerEpoch, ...stored } = decodeGroup(value, clock.nowMs())
        this.#groups.set(name, { ...this.#entry(name, ''), ...stored })
        this.#charge(name)
        if (consumerEpoch != null) {
          this.consumers.load(name, consumerEpoch, members.get(name)?.map(([, member]) => member) ?? [])
        }
      } else if (stream !== MEMBER) {
        const offset = decodeOffset(value)
        this.#entry(name, offset.payer).offsets.set(stream, offset)
        this.#charges.set(key, offset.payer, offsetBytes(key, offset))
      }
    }
    for (const name of this.#groups.keys()) {
      this.#arm(name)
    }
    this.#stopCleaning = clock.every(CLEAN_EVERY_MS, () => {
      this.#clean()
    })
  }

  /** true if this coordinator was stopped, or its state is outdated */
  get isOver (): boolean {
    return this.#isStopped || this.#log.failure != null
  }

  get log (): KeyedLog {
    return this.#log
  }

  /** Answers all waiting requests with an error that makes members look for the coordinator again. */
  stop (): void {
    this.#isStopped = true
    this.#stopCleaning()
    this.consumers.stop()
    this.pending.stop(new KafkaError(KAFKA.notCoordinator, 'Another node coordinates the group'))
    this.#groups.forEach(({ stopTimer }) => {
      stopTimer()
    })
    this.#waiting.forEach((answer, request) => {
      answer({ request, errorCode: KAFKA.notCoordinator })
    })
    this.#waiting.clear()
  }

  /** Returns the groups' names and states. */
  list (): ReadonlyMap<string, { readonly state: ClassicGroup }> {
    return this.#groups
  }

  isShareGroup (group: string): boolean {
    return !this.#groups.has(group) && (this.shares.find(group) != null || this.#isStoredShareGroup(group))
  }

  /**
   * Handles a request of a member. Resolves with the fields of its response, possibly after other members' requests.
   */
  async request (group: string, event: Request, peer: string, signal: AbortSignal): Promise<Answer> {
    if (this.#isStopped) {
      throw new KafkaError(KAFKA.notCoordinator, 'Another node coordinates the group')
    }
    if (event.type === 'join' && this.consumers.hasMembers(group)) {
      throw new KafkaError(KAFKA.inconsistentGroupProtocol, `Group ${group} has members of the consumer protocol`)
    }
    if (event.type === 'join') {
      this.#refuseShareGroup(group, KAFKA.inconsistentGroupProtocol)
    }
    if (event.type === 'leave' && this.consumers.hasMembers(group)) {
      return { request: 0, members: await this.consumers.remove(group, event.members) }
    }
    const entry = this.#groups.get(group)
    if (entry == null) {
      // The request is tried on an empty group first, so that a refused request doesn't create a group.
      const state = emptyGroup()
      const { answers } = step(state, { ...event, request: 0 }, this.#clock.nowMs())
      if (state.members.size + state.invited.size === 0) {
        return answers[0]!
      }
    }
    const bytes = bytesAfter(entry?.state ?? emptyGroup(), event)
    if (bytes != null) {
      const payer = payerOf(peer)
      if (bytes > GROUP_BYTES_MAX || !this.#charges.admits(payer, [[group, GROUP_COST_BYTES + bytes]])) {
        throw new KafkaError(KAFKA.groupMaxSizeReached, `Group ${group} is too large, or the login has too many groups`)
      }
      this.#entry(group, payer).payer = payer
    }
    const request = ++this.#requests
    const { promise, resolve } = Promise.withResolvers<Answer>()
    this.#waiting.set(request, resolve)
    this.#step(group, { ...event, request })
    const stop = onAbort(signal, () => {
      if (this.#waiting.delete(request)) {
        this.#step(group, { type: 'abandoned', request })
        resolve({ request, errorCode: KAFKA.notCoordinator })
      }
    })
    try {
      return await promise
    } finally {
      stop()
    }
  }

  /**
   * Stores offsets of a group. Returns 0, or an error code if the sender isn't a member or has used up its share of the
   * coordinator's storage.
   */
  async commit (
    group: string,
    sender: Sender & { readonly peer: string },
    offsets: ReadonlyMap<StreamId, Pick<Offset, 'offset' | 'metadata'>>
  ): Promise<number> {
    this.#refuseShareGroup(group)
    const known = this.#groups.get(group)
    const error = this.#commitError(group, sender, offsets.keys())
    if (error !== KAFKA.none || offsets.size === 0) {
      return error
    }
    const payer = payerOf(sender.peer)
    const sizes = Array.from(offsets, ([stream, offset]) => {
      const key = group + SEPARATOR + stream
      return [key, offsetBytes(key, offset)] as const
    })
    if (!this.#charges.admits(payer, known == null ? [...sizes, [group, GROUP_COST_BYTES]] : sizes)) {
      return KAFKA.invalidCommitOffsetSize
    }
    await this.#write(this.#setOffsets(group, this.#stamped(offsets, payer)))

    return KAFKA.none
  }

  /**
   * Stores offsets as pending until their transaction ends. Nothing is awaited between checking the sender's connection
   * and membership and adding the offsets, so that those checks can't become outdated.
   *
   * @throws {KafkaError} if the request may belong to an earlier transaction, or if the sender isn't a member or has
   * used up its share of the coordinator's storage
   */
  async commitInTransaction (
    group: string,
    { id, producer, transaction, session, ...sender }: TransactionalSender,
    offsets: ReadonlyMap<StreamId, Pick<Offset, 'offset' | 'metadata'>>
  ): Promise<void> {
    this.#refuseShareGroup(group)
    this.#connections.check(group + SEPARATOR + id, producer, session)
    // As in Kafka, a producer needn't name a member of the group. Unlike a consumer, a producer may commit even while
    // the members are fetching their assignments.
    const isAnonymous = sender.generation < 0 && sender.member === '' && sender.instance == null
    const error = isAnonymous
      ? KAFKA.none
      : this.#commitError(group, sender, offsets.keys())
    if (error !== KAFKA.none && error !== KAFKA.rebalanceInProgress) {
      // Producers don't know the consumer protocol's error code, so they get the classic code.
      const code = error === KAFKA.staleMemberEpoch ? KAFKA.illegalGeneration : error
      throw new KafkaError(code, `The sender is no member of group ${group} in its current generation`)
    }
    if (offsets.size === 0) {
      return
    }
    const change = this.pending.add(
      group,
      id,
      transaction,
      this.#stamped(offsets, payerOf(session.peer)),
      sender.member
    )
    if (typeof change === 'string') {
      const code = change === 'late' ? KAFKA.invalidTxnState : KAFKA.invalidCommitOffsetSize
      throw new KafkaError(code, `The offsets of ${id} are late, or there is no space for them`)
    }
    await this.#write([change])
  }

  /**
   * Resolves when a member of a classic group may receive its assignment. The member has to wait for pending offsets
   * that could still move its position: all offsets of former members, and the offsets of other members for its
   * partitions.
   *
   * The member must not wait for any other pending offsets, because the client franz-go ends its transaction only after
   * the rebalance. The transaction and the rebalance would wait for each other.
   */
  async untilAssignable (
    group: string,
    { member, assignment }: { readonly member: string, readonly assignment: Uint8Array },
    streamOf: (topic: string, index: number) => StreamId | undefined,
    signal: AbortSignal
  ): Promise<void> {
    const state = this.#groups.get(group)?.state
    if (state == null || !this.pending.has(group)) {
      return
    }
    const assigned = assignedPartitions(state, assignment)
    const own = new Set(assigned?.flatMap(({ topic, indexes }) => indexes.map(index => streamOf(topic, index))))
    await this.pending.settled(
      group,
      (sender, streams) =>
        sender !== member &&
        (!state.members.has(sender) || assigned == null || streams.some(stream => own.has(stream))),
      signal
    )
  }

  /**
   * Makes the pending offsets of a transaction the group's position. Returns false if the transaction has no pending
   * offsets.
   */
  async commitPending ({ group, id, transaction }: CommitOffsetsRequest): Promise<boolean> {
    const taken = this.pending.take(group, id, transaction)
    if (taken != null) {
      await this.#write([...this.#setOffsets(group, taken.offsets), taken.change])
    }

    return taken != null
  }

  #stamped (offsets: ReadonlyMap<StreamId, Pick<Offset, 'offset' | 'metadata'>>, payer: string): Map<StreamId, Offset> {
    const committedMs = this.#offsetClock.stampMs()

    return new Map(Array.from(offsets, ([stream, given]) => [stream, { ...given, committedMs, payer }]))
  }

  #setOffsets (group: string, offsets: ReadonlyMap<StreamId, Offset>): Change[] {
    return Array.from(offsets, ([stream, offset]) => {
      const key = group + SEPARATOR + stream
      this.#entry(group, offset.payer).offsets.set(stream, offset)
      this.#charges.set(key, offset.payer, offsetBytes(key, offset))
      return [key, encodeOffset(offset)]
    })
  }

  /**
   * Deletes a group's offsets in some streams. An offset is kept if a member subscribes to its topic. Returns the
   * streams whose offsets were kept.
   *
   * @throws {KafkaError} if the group doesn't exist, or has members that aren't consumers
   */
  async deleteOffsets (group: string, streams: readonly StreamId[]): Promise<ReadonlySet<StreamId>> {
    const entry = this.#groups.get(group)
    if (entry == null) {
      throw new KafkaError(KAFKA.groupIdNotFound, `There is no group ${group}`)
    }
    if (entry.state.members.size > 0 && entry.state.type !== 'consumer') {
      throw new KafkaError(KAFKA.nonEmptyGroup, `Group ${group} has members`)
    }
    const subscribed = this.#subscribedBy(group)
    const kept = new Set(streams.filter(stream => subscribed?.has(this.#topicOf(stream) ?? '') ?? true))
    await this.#write(this.#dropOffsets(group, streams.filter(stream => !kept.has(stream))))

    return kept
  }

  offsetsOf (group: string): ReadonlyMap<StreamId, Offset> {
    return this.#groups.get(group)?.offsets ?? new Map()
  }

  /** Yields the position of each group in each stream. */
  *positions (): Generator<CommittedPosition, void, undefined> {
    for (const [group, { offsets }] of this.#groups) {
      for (const [stream, { offset }] of offsets) {
        if (offset >= 0) {
          yield { group, stream, height: offset }
        }
      }
    }
  }

  /** Deletes a group with its offsets. Returns 0, or an error code if the group has members or doesn't exist. */
  async delete (group: string): Promise<number> {
    const entry = this.#groups.get(group)
    if (entry == null || entry.state.members.size > 0 || this.consumers.hasMembers(group)) {
      return entry == null ? KAFKA.groupIdNotFound : KAFKA.nonEmptyGroup
    }
    const pending = this.pending.dropGroup(group)
    await this.#write([...pending, ...this.#dropOffsets(group, [...entry.offsets.keys()]), this.#dropGroup(group)])

    return KAFKA.none
  }

  #consumerGroups (topics: SubscribedTopics): ConsumerGroups {
    return new ConsumerGroups({
      clock: this.#clock,
      topics,
      charges: this.#charges,
      admit: (group, payer) => {
        const entry = this.#groups.get(group)
        if (this.#isStopped) {
          throw new KafkaError(KAFKA.notCoordinator, 'Another node coordinates the group')
        }
        this.#refuseShareGroup(group)
        if (entry != null && entry.state.members.size > 0) {
          throw new KafkaError(
            KAFKA.groupIdNotFound,
            `Group ${group} has members of the classic protocol. Stop all of them to switch to the consumer protocol`
          )
        }
        if (entry == null && !this.#charges.admits(payer, [[group, GROUP_COST_BYTES]])) {
          throw new KafkaError(KAFKA.groupMaxSizeReached, 'The login has too many groups')
        }
      },
      isPending: (group, stream) => this.pending.delays(group, stream),
      save: async (group, payer, changes) => {
        const entry = this.#entry(group, payer)
        entry.state.type = 'consumer'
        entry.emptySinceMs = this.consumers.hasMembers(group) ? 0 : this.#offsetClock.stampMs()
        await this.#write(changes.length === 0 ? [] : [this.#groupChange(group), ...changes])
      }
    })
  }

  /** @throws {KafkaError} if a share group has this id */
  #refuseShareGroup (group: string, code: number = KAFKA.groupIdNotFound): void {
    if (this.isShareGroup(group)) {
      throw new KafkaError(code, `Group ${group} is a share group. Use another id`)
    }
  }

  #groupChange (group: string): Change {
    return [group, encodeGroup(this.#groups.get(group)!, this.consumers.get(group)?.epoch)]
  }

  #commitError (group: string, sender: Sender, streams: Iterable<StreamId>): number {
    return this.consumers.hasMembers(group)
      ? this.consumers.commitError(group, sender, streams)
      : commitError(this.#groups.get(group)?.state ?? emptyGroup(), sender, this.#clock.nowMs())
  }

  /** Returns the topics that a group's members subscribe to; undefined if that is unknown. */
  #subscribedBy (group: string): ReadonlySet<string> | undefined {
    return this.consumers.hasMembers(group)
      ? this.consumers.subscribedBy(group)
      : subscribedTopics(this.#groups.get(group)!.state)
  }

  /** Returns a group, and creates it at the payer's expense if it is new. */
  #entry (group: string, payer: string): Entry {
    if (!this.#groups.has(group)) {
      this.#groups.set(group, { state: emptyGroup(), offsets: new Map(), emptySinceMs: 0, payer, stopTimer: () => {} })
      this.#charge(group)
    }

    return this.#groups.get(group)!
  }

  #charge (group: string): void {
    const { state, payer } = this.#groups.get(group)!
    const members = [...state.members.values()]
    this.#charges.set(group, payer, GROUP_COST_BYTES + groupBytes(members, members, state.invited.size))
  }

  #dropOffsets (group: string, streams: readonly StreamId[]): Change[] {
    const { offsets } = this.#groups.get(group)!

    return streams.filter(stream => offsets.delete(stream)).map(stream => {
      this.#charges.delete(group + SEPARATOR + stream)
      return [group + SEPARATOR + stream, undefined]
    })
  }

  #dropGroup (group: string): Change {
    this.#groups.get(group)!.stopTimer()
    this.#groups.delete(group)
    this.consumers.drop(group)
    this.#charges.delete(group)

    return [group, undefined]
  }

  /** Applies an event to a classic group, and sends the answers once any change is stored. */
  #step (group: string, event: GroupEvent): void {
    const entry = this.#groups.get(group)
    if (entry == null) {
      return // The group was deleted, so none of its requests is waiting.
    }
    const { state } = entry
    const { answers, isChanged } = step(state, event, this.#clock.nowMs())
    if (state.members.size > 0) {
      this.consumers.drop(group)
    }
    if (event.type !== 'heartbeat') {
      this.#charge(group)
    }
    this.#arm(group)
    const send = (): void => {
      for (const answer of answers) {
        this.#waiting.get(answer.request)?.(answer)
        this.#waiting.delete(answer.request)
      }
    }
    if (!isChanged) {
      send()
      return
    }
    entry.emptySinceMs = state.members.size === 0 ? this.#offsetClock.stampMs() : 0
    this.#write([this.#groupChange(group)]).then(send, () => {
      this.stop()
    })
  }

  async #write (changes: readonly Change[]): Promise<void> {
    try {
      await this.#log.write(changes)
    } catch (err) {
      this.stop()
      throw new KafkaError(KAFKA.notCoordinator, (err as Error).message)
    }
  }

  /** Sets the timer for a group's next deadline. */
  #arm (group: string): void {
    const entry = this.#groups.get(group)!
    entry.stopTimer()
    const atMs = nextTickMs(entry.state)
    entry.stopTimer = atMs === Infinity || this.#isStopped
      ? () => {}
      : this.#clock.after(Math.max(1, atMs - this.#clock.nowMs()), () => {
        this.#step(group, { type: 'tick' })
      })
  }

  /** Deletes offsets that are no longer needed, and groups that have neither members nor offsets. */
  #clean (): void {
    this.shares.dropUnused()
    const oldestMs = this.#offsetClock.expiredBeforeMs()
    const changes: Change[] = []
    for (const [group, { state, offsets, emptySinceMs }] of this.#groups) {
      const isOld = (committedMs: number): boolean => Math.max(committedMs, emptySinceMs) < oldestMs
      const isAtRest = state.phase === 'empty' || state.phase === 'stable'
      const hasOld = [...offsets.values()].some(({ committedMs }) => isOld(committedMs))
      const subscribed = isAtRest && hasOld ? this.#subscribedBy(group) : undefined
      const unneeded = [...offsets].filter(([stream, { committedMs }]) => {
        const topic = this.#topicOf(stream)
        return topic == null || (isOld(committedMs) && subscribed?.has(topic) === false)
      })
      for (const change of this.#dropOffsets(group, unneeded.map(([stream]) => stream))) {
        changes.push(change)
      }
      if (
        offsets.size === 0 && state.phase === 'empty' && state.invited.size === 0 && !this.consumers.hasMembers(group)
      ) {
        changes.push(this.#dropGroup(group))
      }
    }
    if (changes.length > 0) {
      this.#write(changes).catch(() => {/* the failure has stopped this coordinator */})
    }
  }
}

/** Returns about how many bytes a member takes when it is stored, without its assignment. */
function bytesOf (
  { id, instance = '', client, host, protocols }: Pick<Member, 'id' | 'instance' | 'client' | 'host' | 'protocols'>
): number {
  return protocols.reduce(
    (sum, { name, metadata }) => sum + ENTRY_COST_BYTES / 4 + Buffer.byteLength(name) + metadata.length,
    ENTRY_COST_BYTES + Buffer.byteLength(id + instance + client + host)
  )
}

function groupBytes (
  members: ReadonlyArray<Parameters<typeof bytesOf>[0]>,
  assignments: ReadonlyArray<Pick<Member, 'assignment'>>,
  invited: number
): number {
  return members.reduce((sum, member) => sum + bytesOf(member), invited * ENTRY_COST_BYTES) +
    assignments.reduce((sum, { assignment }) => sum + assignment.length, 0)
}

/**
 * Returns the size in bytes that a group's members and assignments would have after a request; undefined if the request
 * can't add anything.
 */
function bytesAfter ({ members, invited }: ClassicGroup, event: Request): number | undefined {
  const all = event.type === 'heartbeat' ? [] : [...members.values()]
  if (event.type === 'join') {
    const { member, instance, newId } = event
    const before = all.find(one => one.id === member || (instance != null && one.instance === instance))
    const joining = { ...event, id: member === '' ? newId : member, instance: instance ?? undefined }
    return groupBytes([...all.filter(one => one !== before), joining], all, invited.size - Number(invited.has(member)))
  }

  return event.type === 'sync' && event.assignments.length > 0
    ? groupBytes(all, event.assignments, invited.size)
    : undefined
}

function offsetBytes (key: string, { metadata = '' }: Pick<Offset, 'metadata'>): number {
  return ENTRY_COST_BYTES + Buffer.byteLength(key + metadata)
}

function encodeGroup ({ state, emptySinceMs, payer }: Entry, consumerEpoch: number | undefined): Uint8Array {
  const { generation, type, protocol, leader, members } = state

  return KafkaGroup.encode({
    consumerEpoch,
    emptySinceMs,
    payer,
    generation,
    type,
    protocol,
    leader,
    members: Array.from(members.values(), member => ({ ...member, protocols: [...member.protocols] }))
  })
}

/**
 * Decodes a stored group as stable, or as empty if it has no members. So after a change of the coordinator, no member
 * has to join again, and each member has its whole session timeout to send a heartbeat.
 */
function decodeGroup (
  bytes: Uint8Array,
  nowMs: number
): Pick<Entry, 'state' | 'emptySinceMs' | 'payer'> & Pick<KafkaGroup, 'consumerEpoch'> {
  const { members, emptySinceMs, payer, consumerEpoch, ...group } = KafkaGroup.decode(bytes)
  const state: ClassicGroup = {
    ...emptyGroup(),
    ...group,
    phase: members.length === 0 ? 'empty' : 'stable',
    members: new Map(members.map(member => [member.id, { ...member, joinVersion: 0, heardMs: nowMs }]))
  }

  return { state, emptySinceMs, payer, consumerEpoch }
}
