/** Makes a partition's leader the one member of a native group: it leases records ahead, and reports their results. */
import { withDeadline } from '../../../base/deadline.js'
import { DeadlineError } from '../../../base/errors.js'
import { countOf, joined, without } from '../../../chain/heights.js'
import { SETTLED_MAX } from '../../../chain/pb/options.pb.js'
import { CoordinatorLink } from '../../groups/client/coordinator-link.js'
import { DEAD_LETTERS_FULL } from '../../groups/rules/reasons.js'
import { isConfirmedLeader } from '../topics/topic-access.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { RecordLocks } from './record-locks.js'
import { ShareDeadLetters } from './share-dead-letters.js'
import type { Run } from '../../../chain/heights.js'
import type { LinkedMember } from '../../groups/client/coordinator-link.js'
import type { Part } from '../../groups/client/leased-blocks.js'
import type { GroupPause, Settlement } from '../../groups/rules/types.js'
import type { GatewayRuntime } from '../runtime.js'
import type { SharedPartitionOptions } from './share-dead-letters.js'

/**
 * How many records are leased before a member asks for them, so that no fetch waits for the commit of a lease. The
 * coordinator has to read these records, so their number is chosen such that they have about `bytes`.
 */
const AHEAD = { first: 1_000, least: 16, most: 8_192, bytes: 16 * 1024 * 1024 }
/** the time limit for a heartbeat and for leaving, in ms */
const ANSWER_TIMEOUT_MS = 2_000

/** Records whose result isn't committed yet. */
interface Settling {
  readonly parts: readonly Part[]
  readonly how: Settlement
  /** true if the coordinator may count records as leased to this node that are neither free nor locked here */
  isInDoubt: boolean
}

export class LeaderLink implements LinkedMember {
  readonly locks = new RecordLocks()
  /** the callbacks of the requests that wait for records */
  readonly waiting = new Set<() => void>()
  /** the number of unsettled records that this node accepts, as it was last reported */
  credit = AHEAD.first
  /**
   * When the last successful `confirm` or settlement began, by the monotonic clock. A leader that was frozen or cut off
   * may still have records that its successor's members have accepted since. It had no such records at this time.
   */
  confirmedMs = -Infinity
  readonly #runtime: GatewayRuntime
  readonly #options: SharedPartitionOptions
  readonly #link: CoordinatorLink
  readonly #deadLetters: ShareDeadLetters
  readonly #left = new AbortController()
  readonly #settling = new Set<Settling>()
  #ahead = AHEAD.first
  #isConfirming = false

  constructor (runtime: GatewayRuntime, options: SharedPartitionOptions) {
    const context = { ...options.source.context, stream: options.stream, genesisBytes: undefined }
    this.#runtime = runtime
    this.#options = options
    this.#link = new CoordinatorLink({ context, member: this, left: this.#left.signal })
    this.#deadLetters = new ShareDeadLetters(runtime, options, this.#left.signal)
  }

  /** when the last message was sent that the coordinator has answered, by the monotonic clock */
  get heardMs (): number {
    return this.#link.heardMs
  }

  /** Receives leases until this node leaves. @throws an error that can't be retried, such as the group's deletion */
  async run (): Promise<void> {
    void this.#deadLetters.run()
    try {
      await this.#link.subscribe(() => [...this.#settling].flatMap(({ parts }) => parts))
    } finally {
      this.#left.abort()
      this.lose(this.parts())
    }
  }

  /** Gives all records back, without counting a delivery. Never rejects. */
  async leave (): Promise<void> {
    this.lose(this.parts())
    await this.#inTime(async signal => await this.#link.report([], signal, true))
      .catch(() => {/* the coordinator takes the records back when the subscription ends */})
    this.#left.abort()
  }

  /** Sends a heartbeat, and moves `confirmedMs` if this node has records and is still the leader. Never rejects. */
  async confirm (): Promise<void> {
    if (this.#isConfirming) {
      return
    }
    const askedMs = this.#runtime.clock.nowMs()
    this.#isConfirming = true
    try {
      const [{ hasHeard }, isLeader] = await Promise.all([
        this.#inTime(async signal => await this.#link.report([], signal)),
        this.parts().length > 0 && this.#confirmLeader()
      ])
      if (hasHeard && isLeader) {
        this.confirmedMs = Math.max(this.confirmedMs, askedMs)
        this.notify()
      }
    } catch {
      if (!this.#link.isBehindTransfer) {
        this.#link.resubscribe() // Another node may have replaced a frozen coordinator.
      }
    } finally {
      this.#isConfirming = false
    }
  }

  /** Adapts the number of leased records after an acquisition, given the average size of its records. */
  leaseAhead (recordBytes: number): void {
    this.#ahead = Math.max(AHEAD.least, Math.min(AHEAD.most, Math.floor(AHEAD.bytes / recordBytes)))
    const credit = this.#wantedCredit()
    if (credit - this.credit >= this.#ahead / 2) {
      this.credit = credit
      this.#link.heartbeatSoon()
    }
  }

  /**
   * Reports the result of records that were taken out of `locks`, and resolves once it is committed. After a failure,
   * the records are delivered again, unless the result was committed anyway.
   *
   * @throws {KafkaError} if the native group had taken one of the records back
   */
  async settle (parts: readonly Part[], how: Settlement, reason = ''): Promise<void> {
    if (parts.length === 0) {
      return
    }
    const settling = { parts, how, isInDoubt: false }
    this.#settling.add(settling)
    try {
      if (how === 'deadLettered') {
        await this.#deadLetters.add(parts, async some => await this.#report(some, how, reason))
      } else {
        await this.#report(parts, how, reason)
      }
    } catch (err) {
      settling.isInDoubt = true
      throw err
    } finally {
      this.#settling.delete(settling)
      if (settling.isInDoubt) {
        this.#link.resubscribe() // The coordinator then repeats all leases.
      }
    }
  }

  /** Works like `settle`, for a result that no client waits for. */
  settleSoon (parts: readonly Part[], how: Settlement): void {
    this.settle(parts, how).catch(() => {/* the records are leased again, and then get the same result */})
  }

  parts (): Part[] {
    return this.locks.all()
  }

  take (lease: Part['lease']): void {
    let runs = lease.runs
    this.lose(runs)
    // After this node's session has expired, it can get records again whose acceptance is on its way.
    for (const settling of this.#settling) {
      if (settling.how === 'done') {
        const others = without(runs, settling.parts)
        settling.isInDoubt ||= countOf(others) < countOf(runs)
        runs = others
      }
    }
    this.locks.addFree(runs.map(({ from, to }) => ({ from, to, lease })))
  }

  lose (runs: readonly Run[]): void {
    this.locks.takeFree(runs)
    this.locks.takeLocked(runs)
  }

  /** Gives the free records back when the group pauses, so that members stop receiving records. */
  pause (pause: GroupPause | undefined): void {
    this.#deadLetters.isFull = pause?.reason === DEAD_LETTERS_FULL
    if (pause != null) {
      this.settleSoon(this.locks.takeFree(this.parts()), 'returned')
    }
  }

  notify (): void {
    if (this.locks.hasFree) {
      this.waiting.forEach(wake => {
        wake()
      })
    }
  }

  end (): void {
    // Kafka's members keep polling a locked topic, and an admin may still move the group back.
  }

  async #report (parts: readonly Part[], how: Settlement, reason: string): Promise<void> {
    const delayMs = how === 'failed' ? 0 : undefined
    for (let at = 0; at < parts.length; at += SETTLED_MAX) {
      const byLease = Map.groupBy(parts.slice(at, at + SETTLED_MAX), ({ lease }) => lease.lease)
      const leases = Array.from(byLease, ([lease, own]) => ({ lease, runs: joined(own), how, delayMs, reason }))
      this.credit = this.#wantedCredit()
      const askedMs = this.#runtime.clock.nowMs()
      const { hasHeard, lost } = await this.#link.report(leases, this.#left.signal)
      // Only the current coordinator can commit, and its subscription has reported all lost records before the answer.
      this.confirmedMs = hasHeard ? Math.max(this.confirmedMs, askedMs) : -Infinity
      if (lost.length > 0) {
        throw new KafkaError(KAFKA.invalidRecordState, `The group has taken offset ${lost[0]!.from} back`)
      }
    }
  }

  /** Returns a credit that always has room for the records that are being released, so that they return immediately. */
  #wantedCredit (): number {
    const released = countOf([...this.#settling].flatMap(({ parts, how }) => how === 'failed' ? parts : []))

    return this.locks.countLocked() + Math.max(this.#ahead, this.locks.countFree() + released)
  }

  async #confirmLeader (): Promise<boolean> {
    const { shards } = this.#runtime
    const { id } = this.#options.source
    const owner = shards.tail(id)

    return shards.hasLockedEnd(id) || (owner != null && await isConfirmedLeader(owner))
  }

  async #inTime<T> (work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const late = (): Error => new DeadlineError(`The coordinator of share group ${this.#options.group} did not answer`)

    return await withDeadline(this.#runtime.clock, ANSWER_TIMEOUT_MS, { late, signal: this.#left.signal }, work)
  }
}
