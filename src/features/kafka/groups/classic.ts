/**
 * The rules of Kafka's classic consumer groups, without I/O. A rebalance has two phases. First, all members join, and
 * one of them becomes the leader. Then the leader assigns the partitions, and each member fetches its assignment with
 * SyncGroup.
 *
 * `step` changes the state, and returns the answers for all requests that the event settles. These may include earlier
 * requests that were waiting.
 */
import { equals } from 'uint8arrays/equals'
import { KAFKA } from '../wire/errors.js'
import type { ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'

export const MEMBERS_MAX = 1_000
/** the maximum number of protocols that a member may offer. Real clients offer two or three */
export const PROTOCOLS_MAX = 32
/** the maximum time between giving a new member its id and the member's join with that id, in ms */
const INVITED_MS_MAX = 60_000
export const SESSION_MS_MIN = 1_000
export const SESSION_MS_MAX = 30 * 60_000
/**
 * How long an empty group waits for further members after the first member, in ms, so that members that start together
 * cause only one rebalance.
 */
const FIRST_JOIN_MS = 300
/**
 * The minimum time that members get to ask for their assignments, in ms. It is needed because some clients send a
 * rebalance timeout of 0.
 */
const SYNC_MS_MIN = 1_000
/** the first version of JoinGroup in which a new member first gets an id, and then joins again with that id */
const INVITED_FROM = 4
/** first version of JoinGroup that can tell a leader to keep the assignment */
const SKIPPED_FROM = 9

export interface Protocol {
  readonly name: string
  /** the member's input for the assignment, which only the leader interprets */
  readonly metadata: Uint8Array
}

export interface Member {
  readonly id: string
  /** a name that stays the same when the member restarts */
  readonly instance?: string
  readonly client: string
  readonly host: string
  sessionMs: number
  rebalanceMs: number
  protocols: readonly Protocol[]
  assignment: Uint8Array
  /** the number of the member's JoinGroup request that waits for the end of the join phase */
  joining?: number
  /** the version of the JoinGroup request in `joining` */
  joinVersion: number
  /** the number of the member's SyncGroup request that waits for the leader's assignment */
  syncing?: number
  /** true if the member has yet to ask for its assignment in this generation */
  isSyncDue?: boolean
  /** when the member last sent a request */
  heardMs: number
}

/** `joining`: members are joining; `syncing`: the leader computes the assignment */
export type Phase = 'empty' | 'joining' | 'syncing' | 'stable'

export interface ClassicGroup {
  phase: Phase
  generation: number
  /** the kind of the members, such as `consumer` or `connect` */
  type: string
  /** the name of the protocol by which the leader assigns the partitions */
  protocol: string
  /** the id of the member that computes the assignment */
  leader: string
  readonly members: Map<string, Member>
  /** the ids that were given to new members, each with the time until which its member must join, in ms */
  readonly invited: Map<string, number>
  /**
   * When the present phase ends. In a stable group, this is the time by which all members must have asked for their
   * assignments.
   */
  deadlineMs: number
  /** true if the group was empty before this join phase, which then always lasts until its deadline */
  isFirst: boolean
}

export interface Sender {
  readonly generation: number
  readonly member: string
  readonly instance: string | null
}

export interface Join {
  readonly type: 'join'
  readonly request: number
  readonly version: number
  readonly member: string
  readonly instance: string | null
  readonly client: string
  readonly host: string
  readonly sessionMs: number
  readonly rebalanceMs: number
  readonly kind: string
  readonly protocols: readonly Protocol[]
  /** id for a new member */
  readonly newId: string
}

export type GroupEvent =
  | Join
  | Sender & {
    readonly type: 'sync',
    readonly request: number,
    /** the group's type and protocol, if the member's request includes them */
    readonly kind?: string | null,
    readonly protocol?: string | null,
    readonly assignments: ReadonlyArray<{ readonly member: string, readonly assignment: Uint8Array }>
  }
  | Sender & { readonly type: 'heartbeat', readonly request: number }
  | {
    readonly type: 'leave',
    readonly request: number,
    readonly members: ReadonlyArray<Pick<Sender, 'member' | 'instance'>>
  }
  /** the connection of a waiting request has ended */
  | { readonly type: 'abandoned', readonly request: number }
  | { readonly type: 'tick' }

type ListedMember = ItemOf<ResponseOf<'JoinGroup'>['members']> & ItemOf<ResponseOf<'LeaveGroup'>['members']>

/** The response to a JoinGroup, SyncGroup, Heartbeat or LeaveGroup request, with the number of the request. */
export interface Answer extends Omit<ResponseOf<'JoinGroup'>, 'members'>, ResponseOf<'SyncGroup'> {
  readonly request: number
  readonly members?: readonly ListedMember[]
}

export interface GroupStep {
  readonly answers: readonly Answer[]
  /** true if the group must be saved before the answers are sent */
  readonly isChanged: boolean
}

export function emptyGroup (): ClassicGroup {
  return {
    phase: 'empty',
    generation: 0,
    type: '',
    protocol: '',
    leader: '',
    members: new Map(),
    invited: new Map(),
    deadlineMs: Infinity,
    isFirst: false
  }
}

export function step (group: ClassicGroup, event: GroupEvent, nowMs: number): GroupStep {
  const run = new Run(group, nowMs)
  switch (event.type) {
    case 'join':
      run.join(event)
      break
    case 'sync':
      run.sync(event)
      break
    case 'heartbeat':
      run.heartbeat(event)
      break
    case 'leave':
      run.leave(event)
      break
    case 'abandoned':
      run.abandoned(event)
      break
    case 'tick':
      run.tick()
  }

  return { answers: run.answers, isChanged: run.isChanged }
}

/** Returns the time at which the group needs its next `tick` event, in ms; Infinity if it needs none. */
export function nextTickMs ({ deadlineMs, members, invited }: ClassicGroup): number {
  let next = deadlineMs
  for (const member of members.values()) {
    next = isWaiting(member) ? next : Math.min(next, member.heardMs + member.sessionMs)
  }
  for (const untilMs of invited.values()) {
    next = Math.min(next, untilMs)
  }

  return next
}

/** Returns the error code for a member's request to commit offsets; 0 if the member may commit them. */
export function commitError (group: ClassicGroup, { generation, member, instance }: Sender, nowMs: number): number {
  if (generation < 0 && group.phase === 'empty') {
    return KAFKA.none
  }
  const found = memberOf(group, { generation, member, instance })
  if (typeof found === 'number') {
    return found
  }
  found.heardMs = nowMs

  return group.phase === 'syncing' ? KAFKA.rebalanceInProgress : KAFKA.none
}

/** Returns the member that has sent a request, or the error code if the sender isn't a current member. */
function memberOf (
  { members, generation: current }: ClassicGroup,
  { generation, member, instance }: Sender
): Member | number {
  const found = members.get(member)
  if (instance != null && [...members.values()].some(other => other.instance === instance && other !== found)) {
    return KAFKA.fencedInstanceId
  }
  if (found == null || (instance != null && found.instance !== instance)) {
    return KAFKA.unknownMemberId
  }

  return generation === current ? found : KAFKA.illegalGeneration
}

function isWaiting ({ joining, syncing }: Member): boolean {
  return joining != null || syncing != null
}

class Run {
  readonly answers: Answer[] = []
  isChanged = false
  readonly #group: ClassicGroup
  readonly #nowMs: number

  constructor (group: ClassicGroup, nowMs: number) {
    this.#group = group
    this.#nowMs = nowMs
  }

  join (event: Join): void {
    const { request, version, member: id, instance, sessionMs, newId } = event
    const { members, invited } = this.#group
    const before = instance == null
      ? members.get(id)
      : [...members.values()].find(member => member.instance === instance)
    const error = this.#joinError(event, before)
    if (error !== KAFKA.none) {
      this.#answer(request, { errorCode: error, memberId: id })
      return
    }
    if (id === '' && instance == null && version >= INVITED_FROM) {
      invited.set(newId, this.#nowMs + Math.min(sessionMs, INVITED_MS_MAX))
      this.#answer(request, { errorCode: KAFKA.memberIdRequired, memberId: newId })
      return
    }
    invited.delete(id)

    const isSame = before != null && sameProtocols(before.protocols, event.protocols)
    const member = before == null || id === '' ? this.#admit(event, before) : before
    member.heardMs = this.#nowMs
    const { phase, leader, protocol } = this.#group
    const isReturn = before != null && member !== before
    // Two kinds of joins are answered without a rebalance.
    //
    // The first is the restart of a static member in a stable group. The member keeps its assignment, even if it
    // subscribes differently, as long as the group's protocol stays the same. In any other phase, a restart needs a
    // rebalance, because an assignment that is being computed has the member's old id.
    //
    // The second is a repeated join with unchanged protocols. The exception is the leader of a stable group, because it
    // joins again in order to cause a rebalance.
    const isSettled = isReturn
      ? phase === 'stable' && electProtocol([...members.values()]) === protocol
      : isSame && (phase === 'syncing' || (phase === 'stable' && leader !== member.id))
    if (isSettled) {
      this.#answer(request, this.#joined(member, version, isReturn ? before.id : undefined))
      return
    }

    if (member.joining != null) {
      this.#answer(member.joining, { errorCode: KAFKA.rebalanceInProgress, memberId: member.id })
    }
    Object.assign(member, {
      protocols: event.protocols,
      sessionMs: event.sessionMs,
      rebalanceMs: rebalanceMsOf(event),
      joining: request,
      joinVersion: version
    })
    this.#rebalance()
    this.#endJoinIfComplete()
  }

  sync ({ request, assignments, kind, protocol, ...sender }: GroupEvent & { type: 'sync' }): void {
    const group = this.#group
    const member = memberOf(group, sender)
    if (typeof member === 'number' || group.phase === 'joining') {
      this.#answer(request, { errorCode: typeof member === 'number' ? member : KAFKA.rebalanceInProgress })
      return
    }
    if ((kind ?? group.type) !== group.type || (protocol ?? group.protocol) !== group.protocol) {
      this.#answer(request, { errorCode: KAFKA.inconsistentGroupProtocol })
      return
    }
    member.heardMs = this.#nowMs
    member.syncing = request
    member.isSyncDue = false
    if (group.phase === 'syncing' && member.id === group.leader) {
      const parts = new Map(assignments.map(({ member, assignment }) => [member, assignment]))
      for (const one of group.members.values()) {
        one.assignment = parts.get(one.id) ?? new Uint8Array(0)
      }
      group.phase = 'stable'
      this.isChanged = true
    }
    if (group.phase === 'stable') {
      for (const one of group.members.values()) {
        this.#answerSync(one, { protocolType: group.type, protocolName: group.protocol, assignment: one.assignment })
      }
      if (![...group.members.values()].some(({ isSyncDue }) => isSyncDue === true)) {
        group.deadlineMs = Infinity
      }
    }
  }

  heartbeat ({ request, ...sender }: GroupEvent & { type: 'heartbeat' }): void {
    const member = memberOf(this.#group, sender)
    if (typeof member === 'number') {
      this.#answer(request, { errorCode: member })
      return
    }
    member.heardMs = this.#nowMs
    this.#answer(request, { errorCode: this.#group.phase === 'joining' ? KAFKA.rebalanceInProgress : KAFKA.none })
  }

  leave ({ request, members }: GroupEvent & { type: 'leave' }): void {
    const { invited, members: known } = this.#group
    const results = members.map(({ member, instance }): ListedMember => {
      const found = known.get(member) ??
        (member === '' && instance != null ? [...known.values()].find(one => one.instance === instance) : undefined)
      const isFenced = instance != null && found?.instance !== instance &&
        [...known.values()].some(one => one.instance === instance)
      if (isFenced) {
        return { memberId: member, groupInstanceId: instance, errorCode: KAFKA.fencedInstanceId }
      }
      if (found == null || (instance != null && found.instance !== instance)) {
        const errorCode = invited.delete(member) ? KAFKA.none : KAFKA.unknownMemberId
        return { memberId: member, groupInstanceId: instance, errorCode }
      }
      this.#remove([found])
      return { memberId: member, groupInstanceId: instance, errorCode: KAFKA.none }
    })
    this.#answer(request, { members: results })
    this.#endJoinIfComplete() // The join phase may have waited for a member in `invited` that has now left.
  }

  abandoned ({ request }: GroupEvent & { type: 'abandoned' }): void {
    for (const member of this.#group.members.values()) {
      if (member.joining === request || member.syncing === request) {
        // The member no longer waits for an answer, so its session timeout starts now.
        member.heardMs = this.#nowMs
        member.syncing = undefined
        member.joining = undefined
      }
    }
  }

  tick (): void {
    const { members, invited } = this.#group
    for (const [id, untilMs] of invited) {
      if (untilMs <= this.#nowMs) {
        invited.delete(id)
      }
    }
    const silent = [...members.values()].filter(member =>
      !isWaiting(member) && member.heardMs + member.sessionMs <= this.#nowMs
    )
    if (silent.length > 0) {
      this.#remove(silent)
    }
    this.#endJoinIfComplete()
    if (this.#group.deadlineMs > this.#nowMs) {
      return
    }
    if (this.#group.phase === 'joining') {
      this.#endJoin()
      return
    }
    const late = [...members.values()].filter(({ isSyncDue }) => isSyncDue === true)
    this.#group.deadlineMs = Infinity
    if (late.length > 0) {
      this.#remove(late)
    }
  }

  #joinError ({ member: id, instance, sessionMs, kind, protocols }: Join, before: Member | undefined): number {
    const { members, invited, type } = this.#group
    const all = [...members.values()]
    if (sessionMs < SESSION_MS_MIN || sessionMs > SESSION_MS_MAX) {
      return KAFKA.invalidSessionTimeout
    }
    if (instance != null && before != null && id !== '' && before.id !== id) {
      return KAFKA.fencedInstanceId
    }
    if (id !== '' && before == null && !invited.has(id)) {
      return KAFKA.unknownMemberId
    }
    if (
      protocols.length === 0 || protocols.length > PROTOCOLS_MAX || kind === '' ||
      (all.length > 0 &&
        (kind !== type || !protocols.some(({ name }) => all.every(member => supports(member, name)))))
    ) {
      return KAFKA.inconsistentGroupProtocol
    }
    const places = members.size + (invited.has(id) ? 0 : invited.size)

    return before == null && places >= MEMBERS_MAX ? KAFKA.groupMaxSizeReached : KAFKA.none
  }

  /**
   * Adds a member. If a static member has restarted, the new member replaces the member from before the restart, and
   * fences it.
   */
  #admit (event: Join, before: Member | undefined): Member {
    const group = this.#group
    const member: Member = {
      id: event.member === '' ? event.newId : event.member,
      instance: event.instance ?? undefined,
      client: event.client,
      host: event.host,
      sessionMs: event.sessionMs,
      rebalanceMs: rebalanceMsOf(event),
      protocols: event.protocols,
      assignment: before?.assignment ?? new Uint8Array(0),
      joinVersion: event.version,
      heardMs: this.#nowMs
    }
    if (before != null) {
      for (const request of [before.joining, before.syncing]) {
        if (request != null) {
          this.#answer(request, { errorCode: KAFKA.fencedInstanceId })
        }
      }
      group.members.delete(before.id)
      group.leader = group.leader === before.id ? member.id : group.leader
      this.isChanged = true
    }
    group.members.set(member.id, member)
    group.type = event.kind

    return member
  }

  #remove (gone: readonly Member[]): void {
    const group = this.#group
    for (const { id, joining, syncing } of gone) {
      group.members.delete(id)
      for (const request of [joining, syncing]) {
        if (request != null) {
          this.#answer(request, { errorCode: KAFKA.unknownMemberId })
        }
      }
    }
    if (group.members.size === 0) {
      this.#end()
    } else {
      this.#rebalance()
      this.#endJoinIfComplete()
    }
  }

  /** Makes all members join again. */
  #rebalance (): void {
    const group = this.#group
    if (group.phase === 'joining') {
      return
    }
    group.isFirst = group.phase === 'empty'
    group.phase = 'joining'
    group.deadlineMs = this.#nowMs + (group.isFirst ? FIRST_JOIN_MS : this.#longestRebalanceMs())
    for (const member of group.members.values()) {
      this.#answerSync(member, { errorCode: KAFKA.rebalanceInProgress })
    }
  }

  #endJoinIfComplete (): void {
    const { phase, isFirst, members, invited } = this.#group
    const haveJoined = (): boolean =>
      invited.size === 0 && [...members.values()].every(({ joining }) => joining != null)
    if (phase === 'joining' && !isFirst && haveJoined()) {
      this.#endJoin()
    }
  }

  #endJoin (): void {
    const group = this.#group
    for (const { id, joining, instance } of [...group.members.values()]) {
      if (joining == null && instance == null) {
        group.members.delete(id)
      }
    }
    const members = [...group.members.values()]
    if (members.length === 0) {
      this.#end()
      return
    }

    group.generation++
    group.phase = 'syncing'
    group.deadlineMs = this.#nowMs + Math.max(SYNC_MS_MIN, this.#longestRebalanceMs())
    group.protocol = electProtocol(members)
    // A static member stays in the group while it restarts, so some members may not have joined in this rebalance. Such
    // a member only becomes the leader if no member has joined.
    const joined = members.filter(({ joining }) => joining != null)
    group.leader = joined.some(({ id }) => id === group.leader) ? group.leader : (joined[0] ?? members[0]!).id
    for (const member of members) {
      member.isSyncDue = true
    }
    for (const member of joined) {
      const request = member.joining!
      member.joining = undefined
      member.heardMs = this.#nowMs
      this.#answer(request, this.#joined(member, member.joinVersion))
    }
  }

  /** Makes the group empty, after its last member has gone. */
  #end (): void {
    Object.assign(this.#group, {
      phase: 'empty',
      protocol: '',
      leader: '',
      deadlineMs: Infinity,
      generation: this.#group.generation + 1
    })
    this.isChanged = true
  }

  /**
   * Returns the successful answer to a member's JoinGroup request.
   *
   * @param formerId - the member's old id, if the member has restarted and the assignment stays as it is
   */
  #joined ({ id }: Member, version: number, formerId?: string): Omit<Answer, 'request'> {
    const isReturn = formerId != null
    const { generation, type, protocol, leader, members } = this.#group
    const isLeader = leader === id && (!isReturn || version >= SKIPPED_FROM)

    return {
      generationId: generation,
      protocolType: type,
      protocolName: protocol,
      // A restarted leader that uses an old version of JoinGroup can't be told to skip the assignment, and would
      // compute a new one. So the answer names its former id as the leader, which makes the client act as an ordinary
      // member.
      leader: leader === id && !isLeader ? formerId : leader,
      skipAssignment: isLeader && isReturn,
      memberId: id,
      members: isLeader
        ? [...members.values()].map(({ id, instance, protocols }): ListedMember => ({
          memberId: id,
          groupInstanceId: instance ?? null,
          metadata: protocols.find(({ name }) => name === protocol)?.metadata ?? new Uint8Array(0)
        }))
        : []
    }
  }

  #answerSync (member: Member, fields: Omit<Answer, 'request'>): void {
    if (member.syncing != null) {
      this.#answer(member.syncing, fields)
      member.syncing = undefined
      member.heardMs = this.#nowMs
    }
  }

  #answer (request: number, fields: Omit<Answer, 'request'>): void {
    this.answers.push({ ...fields, request })
  }

  #longestRebalanceMs (): number {
    return Math.max(...[...this.#group.members.values()].map(({ rebalanceMs }) => rebalanceMs))
  }
}

/**
 * Chooses among the protocols that all members support. Each member votes for the first of these in its own list, and
 * the protocol with the most votes wins.
 */
function electProtocol (members: readonly Member[]): string {
  const common = (members[0]?.protocols ?? []).map(({ name }) => name).filter(name =>
    members.every(member => supports(member, name))
  )
  const votes = members.map(({ protocols }) => protocols.find(({ name }) => common.includes(name))?.name)

  return common.reduce((best, name) => count(votes, name) > count(votes, best) ? name : best, common[0] ?? '')
}

function count (votes: ReadonlyArray<string | undefined>, name: string): number {
  return votes.filter(vote => vote === name).length
}

function supports ({ protocols }: Member, name: string): boolean {
  return protocols.some(protocol => protocol.name === name)
}

function sameProtocols (some: readonly Protocol[], others: readonly Protocol[]): boolean {
  return some.length === others.length &&
    some.every(({ name, metadata }, index) => name === others[index]!.name && equals(metadata, others[index]!.metadata))
}

/** Returns a member's rebalance timeout. Older clients send none, and use their session timeout instead. */
function rebalanceMsOf ({ rebalanceMs, sessionMs }: Join): number {
  return Math.min(rebalanceMs < 0 ? sessionMs : rebalanceMs, SESSION_MS_MAX)
}
