/** Settles a member's leases: collects settlements, and reports each once to the group's coordinator. */
import { Cancellation } from '../../../base/abort.js'
import { ClosedError } from '../../../base/errors.js'
import { countOf, isIn, joined } from '../../../chain/heights.js'
import { isRetryableForKnownStream } from '../../../client/routing/attempts.js'
import type { Clock } from '../../../base/clock.js'
import type { Run } from '../../../chain/heights.js'
import type { SettledLease, Settlement } from '../protocol/service.js'
import type { CoordinatorLink, Decision, Subscriber } from './coordinator-link.js'
import type { Delivery, NackOptions } from './delivery.js'
import type { Part } from './leased-blocks.js'

/**
 * Each report costs a replicated write, so settlements are collected for this long, in ms. They are sent immediately if
 * a caller waits for them, or if they cover `GATHERED_PART` of the member's credit (the number of unsettled blocks that
 * it accepts).
 */
const GATHER_MS = 20
const GATHERED_PART = 1 / 8
/**
 * the maximum number of parts (ranges of leased blocks) in one request, and the maximum bytes of its failure reasons
 */
const ASKED_PARTS_MAX = 4_096
const ASKED_REASONS_MAX = 256 * 1024

/** A settlement in progress. */
interface Settling {
  readonly parts: readonly Part[]
  /**
   * The deliveries of these blocks, in order. The list is empty unless a handler, or later blocks of the same keys,
   * wait for the decision.
   */
  readonly deliveries: readonly Delivery[]
  readonly how: Settlement
  readonly options: NackOptions
  readonly answer: PromiseWithResolvers<Decision>
}

export interface SettlementsOptions {
  readonly link: CoordinatorLink
  readonly member: Subscriber
  readonly clock: Clock
  /** the time limit for sending one report of settlements to the coordinator and getting its answer, in ms */
  readonly deadlineMs: number
  /** aborts when the member has left */
  readonly left: AbortSignal
  /** aborts when the client is closed: no more requests are sent */
  readonly closed?: AbortSignal
}

export class Settlements {
  readonly #options: SettlementsOptions
  #settling: Settling[] = []
  /** settlements in the current report */
  #sending: readonly Settling[] = []
  #reporting: Cancellation | undefined
  /** true once the member is leaving the group. `leave` then reports all remaining settlements */
  #isLeaving = false
  /** when the last report was sent to the coordinator */
  #reportedMs = -Infinity
  /** cancels the timer that delays the next report while more settlements are collected */
  #gathering: (() => void) | undefined

  constructor (options: SettlementsOptions) {
    this.#options = options
  }

  /** the blocks whose settlement is still waiting to be sent, or waiting for the coordinator's answer */
  get parts (): Part[] {
    return [...this.#settling, ...this.#sending].flatMap(({ parts }) => parts)
  }

  /**
   * Settles blocks, and resolves once the settlement is committed. If another member has one of the blocks by then, the
   * block's delivery is marked as refused before the promise resolves.
   */
  async settle (
    parts: readonly Part[],
    how: Settlement,
    { deliveries = [], options = {} }: { readonly deliveries?: readonly Delivery[], readonly options?: NackOptions } =
      {}
  ): Promise<Decision> {
    if (parts.length === 0) {
      return { hasHeard: true, lost: [] }
    }
    const most = Math.max(1, Math.min(ASKED_PARTS_MAX, Math.floor(ASKED_REASONS_MAX / reasonBytesOf(options))))
    if (parts.length > most) {
      const settled: Array<Promise<Decision>> = []
      for (let at = 0, from = 0; at < parts.length; at += most) {
        const some = parts.slice(at, at + most)
        const to = from + countOf(some)
        settled.push(this.settle(some, how, { deliveries: deliveries.slice(from, to), options }))
        from = to
      }
      await Promise.allSettled(settled)
      const decisions = await Promise.all(settled)
      return { hasHeard: decisions.every(({ hasHeard }) => hasHeard), lost: decisions.flatMap(({ lost }) => lost) }
    }
    const answer = Promise.withResolvers<Decision>()
    this.#settling.push({ parts, deliveries, how, options, answer })
    if (this.#settling.length === 1) {
      // The report is sent in a microtask, so that it includes the other settlements that are made synchronously.
      Promise.resolve().then(() => {
        this.#flush()
      }, () => {})
    }
    return await answer.promise
  }

  /**
   * Gives blocks back to the group, and resolves once that is committed or has failed. The result is true if the member
   * already knows which other blocks the coordinator has revoked together with these.
   */
  async giveBack (waiting: readonly Part[]): Promise<boolean> {
    return await this.settle(waiting, 'returned').then(({ hasHeard }) => hasHeard, () => false)
  }

  /**
   * Reports the remaining settlements and leaves the group. Settlements that were already sent but not answered are
   * sent again, because the answer to the first request may come too late.
   */
  async leave (signal: AbortSignal): Promise<void> {
    const reporting = this.#reporting
    this.#settling.unshift(...this.#sending)
    this.#isLeaving = true
    try {
      do {
        const settling = this.#nextSettling()
        await this.#report(settling, signal, this.#settling.length === 0)
      } while (this.#settling.length > 0)
    } finally {
      this.#isLeaving = false
      reporting?.abort(new ClosedError('it is reported again', { retryable: false }))
      this.#flush() // This rejects the settlements that couldn't be reported.
    }
  }

  /** Cancels the timer that waits for more settlements. */
  close (): void {
    this.#gathering?.()
  }

  /** Sends one request at a time, with all settlements collected meanwhile. */
  #flush (): void {
    if (this.#isLeaving || this.#sending.length > 0 || this.#settling.length === 0 || this.#gathers()) {
      return
    }
    const { clock, deadlineMs, member, left, closed } = this.#options
    const settling = this.#nextSettling()
    this.#sending = settling
    this.#reportedMs = clock.nowMs()
    const limit = new Cancellation(clock.timeout(deadlineMs), closed)
    this.#reporting = limit
    this.#report(settling, limit.signal).catch((err: unknown) => {
      // The report has failed, so its blocks are given back, and other members can get them. A member that is leaving
      // skips this, because `leave` sends all unanswered settlements again.
      if (!left.aborted && !this.#isLeaving && isRetryableForKnownStream(err)) {
        const behind = member.isKeyTogether ? this.#settling.splice(0) : []
        behind.forEach(({ answer }) => {
          answer.reject(err)
        })
        for (const { parts, deliveries } of [...settling, ...behind]) {
          this.settle(parts, 'returned', { deliveries }).catch(() => {})
        }
      }
    }).finally(() => {
      limit.release()
      this.#sending = []
      this.#flush()
    })
  }

  /** Returns true if the next report should wait for more settlements. In that case, a timer sends the report later. */
  #gathers (): boolean {
    const { clock, member } = this.#options
    const leftMs = this.#reportedMs + GATHER_MS - clock.nowMs()
    const isWaitedFor = this.#settling.some(({ deliveries }) => deliveries.length > 0)
    if (
      leftMs <= 0 || isWaitedFor ||
      this.#settling.reduce((sum, { parts }) => sum + countOf(parts), 0) >= member.credit * GATHERED_PART
    ) {
      return false
    }
    this.#gathering ??= clock.after(leftMs, () => {
      this.#gathering = undefined
      this.#flush()
    })

    return true
  }

  /** Returns as many settlements as fit into one request. */
  #nextSettling (): Settling[] {
    let parts = 0
    let reasons = 0
    let count = 0
    for (const { parts: { length }, options } of this.#settling) {
      parts += length
      // In the worst case, each part (a range of blocks) is in a separate lease, so the request repeats the reason for
      // each part.
      reasons += length * reasonBytesOf(options)
      if (count > 0 && (parts > ASKED_PARTS_MAX || reasons > ASKED_REASONS_MAX)) {
        break
      }
      count++
    }

    return this.#settling.splice(0, count)
  }

  /**
   * Sends one report, and passes the decision to the callers that wait for it.
   *
   * @param leaves - only given while the member is leaving the group, and true for its last report
   */
  async #report (settling: readonly Settling[], signal: AbortSignal, leaves?: boolean): Promise<void> {
    const { link, member } = this.#options
    try {
      member.settles(settling.reduce((sum, { parts, how }) => how === 'returned' ? sum : sum + countOf(parts), 0))
      const decision = await link.report(leasesOf(settling), signal, leaves)
      for (const { deliveries, answer } of settling) {
        for (const delivery of deliveries) {
          if (decision.lost.length > 0 && isIn(decision.lost, delivery.record.height)) {
            delivery.refuse()
          }
          member.passOn(delivery)
        }
        answer.resolve(decision)
      }
      member.notify()
    } catch (err) {
      settling.forEach(({ answer }) => {
        answer.reject(err)
      })
      throw err
    }
  }
}

/** Returns an upper limit for the size of a failure's reason in UTF-8, in bytes. */
function reasonBytesOf ({ reason = '' }: NackOptions): number {
  return reason.length * 3
}

/** Merges equal settlements of the same lease. */
function leasesOf (settling: readonly Settling[]): SettledLease[] {
  const leases = new Map<string, SettledLease & { readonly runs: Run[] }>()
  for (const { parts, how, options: { delayMs, reason = '' } } of settling) {
    for (const { from, to, lease: { lease } } of parts) {
      const name = `${lease} ${how} ${delayMs ?? ''} ${reason}`
      const settled = leases.get(name) ?? { lease, how, delayMs, reason, runs: [] }
      settled.runs.push({ from, to })
      leases.set(name, settled)
    }
  }

  return [...leases.values()].map(settled => ({
    ...settled,
    runs: joined(settled.runs.sort((a, b) => a.from - b.from))
  }))
}
