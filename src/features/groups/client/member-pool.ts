/**
 * Lets one consumer take blocks from several partitions. Each partition has a group of its own, so the consumer has one
 * `Member` in each partition that it serves.
 *
 * Every consumer is a member in partition 0, so the member list of partition 0 names all consumers. Each consumer reads
 * that list regularly, and computes from it which other partitions it serves. The consumers needn't agree: if two of
 * them serve the same partition for a while, the leases still give each block to only one of them.
 */
import { Cancellation, onAbort, unlessAborted } from '../../../base/abort.js'
import { nextTurn } from '../../../base/clock.js'
import { pause, withDeadline } from '../../../base/deadline.js'
import { ClosedError, DeadlineError } from '../../../base/errors.js'
import { listedSession } from '../protocol/session.js'
import { ANEW_MS, BUSY_MS, TURN_MS } from './group-options.js'
import { warnOfPause } from './group-membership.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import type { Clock } from '../../../base/clock.js'
import type { GroupPause } from '../rules/types.js'
import type { GroupMember } from '../protocol/service.js'
import type { Delivery } from './delivery.js'
import type { GroupMembership, MemberPlan, Supply } from './group-membership.js'
import type { Member, Patience } from './member.js'
import type { Partitions } from '../../../client/partitions/partitions.js'

/** how often a consumer reads the list of members, in ms */
export const ASSIGN_EVERY_MS = 2_000
/** A consumer that couldn't read the list of members for this long, in ms, serves all partitions. */
const ALONE_AFTER_MS = 10_000
/** A consumer counts as having long jobs for this long after it last had one, in ms. */
const LONG_JOBS_MS = 10_000
/**
 * The session id of every `MemberPool` ends with this suffix. The partitions are only divided among the sessions with
 * this suffix, because any other member of partition 0's group reads only that partition.
 */
const SESSION_SUFFIX = '706f6f6c'

/** Returns the partitions that a consumer serves, given the sessions of all consumers. */
export function shareOf (session: string, sessions: readonly string[], count: number): number[] {
  const all = [...new Set([session, ...sessions])].sort()
  const index = all.indexOf(session)

  return Array.from({ length: count }, (_, partition) => partition).filter(partition =>
    partition === 0 || partition % all.length === index || partition === index % count
  )
}

export interface MemberPoolOptions {
  readonly partitions: Partitions
  readonly group: string
  readonly how: MemberPlan
  readonly membershipOf: (partition: number) => GroupMembership
  /** returns the members of the group in partition 0, which every consumer joins */
  readonly members: (signal: AbortSignal) => Promise<readonly GroupMember[]>
}

/** The membership in one partition. */
interface Seat {
  /** aborts when the member in this partition accepts no more blocks */
  readonly serving: Cancellation
  readonly membership: GroupMembership
  readonly joining: Promise<void>
  member?: Member
  leaving?: Promise<void>
}

export class MemberPool implements Supply {
  readonly #options: MemberPoolOptions
  readonly #clock: Clock
  readonly #session: string
  readonly #ending: Cancellation
  readonly #seats = new Map<number, Seat>()
  /** the members that accept blocks */
  readonly #serving = new Set<Member>()
  /** the serving members that may have blocks, in the order in which they are asked */
  readonly #ready = new Set<Member>()
  readonly #pauses = new Map<number, GroupPause>()
  readonly #assigning: Promise<void>
  #changed: PromiseWithResolvers<void> | undefined
  #left: Promise<void> | undefined
  /** number of callers that wait for blocks */
  #waiting = 0
  #takenMs: number
  /**
   * True if the last call for blocks returned none. If blocks arrive after that, they are kept for the caller's next
   * call for `maxHandleMs` instead of `idleMs`, before they go back to the group.
   */
  #isOwed = true
  /** true if the members have given their blocks back, because no caller took them */
  #wasStuck = false
  /** when the members last found that no caller takes blocks */
  #stuckMs = -Infinity
  /** for each consumer that accepts no blocks, since when the list of members has shown that */
  #stuckSince = new Map<string, number>()
  #turnedMs = 0

  /** @param signal - makes the pool accept no more blocks */
  constructor (options: MemberPoolOptions, signal: AbortSignal) {
    this.#options = options
    this.#clock = options.partitions.context.options.clock
    this.#session = this.#clock.randomHex(16).slice(SESSION_SUFFIX.length) + SESSION_SUFFIX
    this.#takenMs = this.#clock.nowMs()
    this.#ending = new Cancellation(signal)
    onAbort(this.#ending.signal, () => {
      this.#notify()
    })
    this.#assigning = this.#keepAssigning(this.#ending.signal).catch((err: Error) => {
      this.#ending.abort(err)
    })
  }

  get hasEnded (): boolean {
    return this.#ending.signal.aborted
  }

  get isSuspended (): boolean {
    return [...this.#pauses.values()].some(({ resumesItself }) => resumesItself)
  }

  demand (blocks: number): void {
    this.#serving.forEach(member => {
      member.demand(blocks)
    })
  }

  next (): Delivery | undefined {
    return this.hasEnded || this.#options.how.ackWhen === 'delivered' || this.#isTurnDue ? undefined : this.#poll(1)[0]
  }

  async take (most: number, patience: Patience = {}): Promise<Delivery[]> {
    const { firstMs = Infinity, moreMs = 0, isOnePartition = false, signal } = patience
    const { ackWhen, concurrency } = this.#options.how
    let untilMs = this.#clock.nowMs() + (this.#wasStuck ? Math.max(ANEW_MS, firstMs) : firstMs)
    if (this.#wasStuck) {
      this.#wasStuck = false
      this.#serving.forEach(member => this.#ready.add(member))
    }
    const taken: Delivery[] = []
    this.#waiting++
    try {
      if (this.#isTurnDue) {
        await nextTurn(this.#clock)
        this.#turnedMs = this.#clock.nowMs()
      }
      while (true) {
        this.#ending.signal.throwIfAborted()
        const only = isOnePartition ? taken[0]?.holder as Member | undefined : undefined
        if (only != null && !this.#ready.has(only) && this.#ready.size > 0) {
          return taken // Other partitions have blocks, and must not wait until this partition gets more.
        }
        const ready = this.#poll(Math.min(most - taken.length, ackWhen === 'delivered' ? concurrency : most), only)
        const given = ackWhen === 'delivered' && ready.length > 0
          ? await (ready[0]!.holder as Member).acknowledgeFirst(ready)
          : ready
        if (taken.length === 0 && given.length > 0) {
          untilMs = this.#clock.nowMs() + moreMs
        }
        taken.push(...given)
        if (taken.length >= most) {
          return taken
        }
        if (this.#ready.size === 0) {
          if (this.#clock.nowMs() >= untilMs || this.#isComplete) {
            return taken
          }
          await this.#change(untilMs, taken.length === 0 ? signal : undefined)
        }
      }
    } finally {
      this.#waiting--
      this.#takenMs = this.#clock.nowMs()
      this.#isOwed = taken.length === 0
    }
  }

  abandon (): void {
    const busy = [...this.#seats.values()].flatMap(({ member }) => member?.isBusy === true ? [member] : [])
    for (const member of busy) {
      member.abandon(busy.length === 1)
    }
  }

  async leave (): Promise<void> {
    this.#left ??= this.#leave()
    await this.#left
  }

  get #isTurnDue (): boolean {
    return this.#clock.nowMs() - this.#turnedMs > TURN_MS
  }

  /** true if all partitions are locked, and all their blocks are done */
  get #isComplete (): boolean {
    return this.#serving.size === this.#options.partitions.count && this.#isShareComplete
  }

  get #isShareComplete (): boolean {
    for (const { isComplete } of this.#serving) {
      if (!isComplete) {
        return false
      }
    }

    return this.#serving.size > 0
  }

  /** Returns up to `most` blocks of the next member that has any. If `only` is given, no other member is asked. */
  #poll (most: number, only?: Member): Delivery[] {
    if (only != null && !this.#ready.has(only)) {
      return []
    }
    const members = only == null ? this.#ready : [only]
    for (const member of members) {
      // A member that delivers blocks reports a change, which adds it again at the end. So the members take turns.
      this.#ready.delete(member)
      let ready: Delivery[]
      try {
        ready = member.poll(most)
      } catch (err) {
        this.#ending.abort(err as Error)
        throw err
      }
      if (ready.length > 0) {
        this.#takenMs = this.#clock.nowMs()
        return ready
      }
    }

    return []
  }

  async #change (untilMs: number, signal: AbortSignal | undefined): Promise<void> {
    this.#changed ??= Promise.withResolvers()
    const changed = this.#changed
    const disarm = untilMs === Infinity ? undefined : this.#clock.after(untilMs - this.#clock.nowMs(), () => {
      this.#notify()
    })
    try {
      await unlessAborted(changed.promise, signal)
    } finally {
      disarm?.()
    }
  }

  #notify (): void {
    this.#changed?.resolve()
    this.#changed = undefined
  }

  #isStuck (): boolean {
    const { maxHandleMs, idleMs = BUSY_MS } = this.#options.how
    const isStuck = this.#waiting === 0 && this.#clock.nowMs() - this.#takenMs > (this.#isOwed ? maxHandleMs : idleMs)
    if (isStuck) {
      this.#wasStuck = true
      this.#stuckMs = this.#clock.nowMs()
    }

    return isStuck
  }

  async #keepAssigning (signal: AbortSignal): Promise<void> {
    const { partitions } = this.#options
    const own = listedSession(this.#session, partitions.context.connector.peerId)
    this.#assign([0])
    let listedMs = this.#clock.nowMs()
    for (let sessions: readonly string[] | undefined;; await pause(this.#clock, ASSIGN_EVERY_MS, signal)) {
      const [listed] = await Promise.all([
        // If the stream has a single partition, the list of members isn't needed, because every consumer serves
        // partition 0.
        partitions.count === 1 ? [] : this.#tried(signal, this.#options.members),
        this.#tried(signal, async signal => partitions.refresh(signal))
      ])
      if (listed != null) {
        sessions = this.#sharingSessions(listed)
        listedMs = this.#clock.nowMs()
      }
      // Without a recent list of members, this consumer serves all partitions. It also does so when its own partitions
      // have ended and all their blocks are done, because it may only end after it has seen the end of every partition.
      if (this.#clock.nowMs() - listedMs >= ALONE_AFTER_MS || this.#isShareComplete) {
        sessions = []
      }
      if (sessions != null) {
        this.#assign(shareOf(own, sessions, partitions.count))
      }
    }
  }

  /**
   * Returns the consumers among which the partitions are divided. A consumer that accepts no blocks is busy with a long
   * job, so it is left out, and this consumer helps with its partitions.
   *
   * If this consumer is busy with long jobs too, it only helps a consumer that is stuck. Otherwise all consumers would
   * keep joining and leaving all partitions.
   */
  #sharingSessions (listed: readonly GroupMember[]): string[] {
    const { maxHandleMs } = this.#options.how
    const nowMs = this.#clock.nowMs()
    const pools = listed.filter(({ session }) => session.endsWith(SESSION_SUFFIX))
    const busy = pools.filter(({ credit }) => credit === 0)
    this.#stuckSince = new Map(busy.map(({ session }) => [session, this.#stuckSince.get(session) ?? nowMs]))
    const hasLongJobs = this.#waiting === 0 && nowMs - this.#stuckMs < LONG_JOBS_MS
    const patienceMs = hasLongJobs ? maxHandleMs : 0

    return pools.map(({ session }) => session)
      .filter(session => nowMs - (this.#stuckSince.get(session) ?? Infinity) < patienceMs)
  }

  /** Returns the result of `work`; undefined if it takes too long, or fails with a retryable error. */
  async #tried<T> (signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T | undefined> {
    const late = (): Error => new DeadlineError('no node has answered in time')

    return await withDeadline(this.#clock, ASSIGN_EVERY_MS, { signal, late }, work).catch((err: unknown) => {
      signal.throwIfAborted()
      if (!isRetryable(err)) {
        throw err
      }
      return undefined
    })
  }

  #assign (share: readonly number[]): void {
    const wanted = new Set(share)
    for (const [partition, seat] of this.#seats) {
      if (!wanted.has(partition)) {
        this.#stopServing(seat)
      }
      // The member only leaves once its handlers are idle. Leaving gives all its blocks back, and another consumer must
      // not get a key while a handler here still works on it.
      if (seat.serving.signal.aborted && seat.member?.isBusy !== true) {
        void this.#vacate(partition, seat)
      }
    }
    for (const partition of share.filter(partition => !this.#seats.has(partition))) {
      this.#seats.set(partition, this.#join(partition))
    }
  }

  #join (partition: number): Seat {
    const { how, membershipOf, partitions } = this.#options
    const serving = new Cancellation(this.#ending.signal)
    const membership = membershipOf(partition)
    const onChange = (member: Member): void => {
      if (this.#serving.has(member)) {
        this.#ready.add(member)
        this.#notify()
      }
    }
    const pool = { session: partition === 0 ? this.#session : undefined, isStuck: () => this.#isStuck(), onChange }
    const onPause = (pause?: GroupPause): void => {
      this.#onPause(partition, pause)
    }
    const joining = membership.join({ ...how, pool, onPause }, serving.signal).then(member => {
      seat.member = member
      if (!serving.signal.aborted) {
        this.#serving.add(member)
        onChange(member)
      }
    }, (err: Error) => {
      if (!serving.signal.aborted && !isRetryable(err)) {
        this.#ending.abort(partitions.named(err, partition))
      }
      serving.abort(err) // An unavailable partition doesn't stop the others. The next assignment tries it again.
    })
    const seat: Seat = { serving, membership, joining }

    return seat
  }

  /** Calls `onPause` when a partition is paused while no other is, and when no partition is paused any longer. */
  #onPause (partition: number, pause: GroupPause | undefined): void {
    const { group, how: { onPause = pause => warnOfPause(group, pause) } } = this.#options
    const [before] = this.#pauses.values()
    if (pause == null) {
      this.#pauses.delete(partition)
    } else {
      this.#pauses.set(partition, pause)
    }
    const [now] = this.#pauses.values()
    if (now?.resumesItself !== before?.resumesItself) {
      onPause(now)
    }
  }

  #stopServing ({ serving, member }: Seat): void {
    if (member != null) {
      this.#serving.delete(member)
      this.#ready.delete(member)
    }
    serving.abort(new ClosedError('another member serves this partition'))
  }

  async #vacate (partition: number, seat: Seat): Promise<void> {
    this.#stopServing(seat)
    seat.leaving ??= seat.joining.then(async () => {
      if (seat.member != null) {
        await seat.membership.leave(seat.member)
      }
      this.#seats.delete(partition)
      if (!this.hasEnded) {
        this.#onPause(partition, undefined)
      }
    })
    await seat.leaving
  }

  async #leave (): Promise<void> {
    this.#ending.abort(new ClosedError('the member has left its group'))
    await this.#assigning
    await Promise.all([...this.#seats].map(async ([partition, seat]) => this.#vacate(partition, seat)))
  }
}
