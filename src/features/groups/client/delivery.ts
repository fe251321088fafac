import { InvalidArgumentError, LeaseLostError } from '../../../base/errors.js'
import { custom, milliseconds, Options } from '../../../base/options.js'
import type { OptionTable } from '../../../base/options.js'
import type { HeightRange, StreamId } from '../../../chain/index.js'
import type { SubscriptionEvent, Settlement } from '../protocol/service.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'

export interface NackOptions {
  /**
   * the delay before redelivery, in ms @default 1000, doubled with each further failure of the record, up to 5 minutes
   */
  readonly delayMs?: number | undefined
  /** reason of the failure; a dead letter keeps the first 200 characters */
  readonly reason?: string | undefined
}

const REASON_LENGTH_MAX = 1_000
/** Validates the reason for a failure. It accepts any length, because the reason is usually an error's message. */
const reasonKind = custom<string>('text', value => typeof value === 'string')
const NACK_OPTIONS = new Options(
  'nack',
  { delayMs: milliseconds(0), reason: reasonKind } satisfies OptionTable<NackOptions>
)

/** Shortens a reason to the part that is sent to the coordinator; returns undefined if it is empty. */
export function toldReason (reason = ''): string | undefined {
  return reason.slice(0, REASON_LENGTH_MAX).toWellFormed() || undefined
}

const SETTLED: Readonly<Record<Settlement, string>> = {
  done: 'acknowledged',
  failed: 'handed back as failed',
  returned: 'released',
  deadLettered: 'rejected',
  trimmed: 'trimmed'
}

export type Lease = Extract<SubscriptionEvent, { type: 'leased' }>

export interface SettleOptions extends NackOptions {
  /** true if a caller waits for the coordinator's decision, so that the report isn't delayed @default false */
  readonly isAwaited?: boolean
}

/** The member that delivers blocks. */
export interface Holder {
  /** the group's own stream */
  readonly groupStream: StreamId
  readonly nowMs: () => number
  /** Settles blocks, each at most once. Resolves when the group has committed the settlement. */
  readonly settle: (
    deliveries: readonly Delivery[],
    how: Settlement,
    options?: SettleOptions
  ) => Promise<{ readonly lost: readonly HeightRange[] }>
  /** Reports unsettled blocks as failed. Never rejects. */
  readonly fail: (deliveries: readonly Delivery[], reason: string | undefined) => Promise<void>
}

/**
 * A record that a group has delivered to this member. No other member gets it until it is settled or its lease is lost.
 * It can be settled once.
 */
export class Delivery<T = unknown> {
  readonly record: StreamRecord<T | null>
  /** the lease with which the member got the block @internal */
  lease: Lease
  /** the hash of the block's key; 0 if the block needn't wait for other blocks @internal */
  readonly key: number
  /**
   * When the block was delivered, or `working()` was last called; -1 until it is delivered. The time is in whole ms,
   * because V8 needs extra memory for a number with a fraction. @internal
   */
  sinceMs = -1
  /** true if this is the current block of its key, so that later blocks of the key wait for it @internal */
  hasTurn = false
  /** true while a handler of `consume` or `consumeBatch` is working on the block @internal */
  isAtHandler = false
  /** @internal */
  readonly holder: Holder
  #lost: LeaseLostError | undefined
  #isRefused = false
  #settled: Promise<unknown> | undefined
  #how: Settlement | undefined
  /**
   * the controller of `signal`. It is created on demand, because each block has a delivery and few callers use the
   * signal
   */
  #ending: AbortController | undefined

  /** @internal */
  constructor (block: StreamRecord<T | null>, lease: Lease, key: number, holder: Holder) {
    this.record = block
    this.lease = lease
    this.key = key
    this.holder = holder
  }

  /** the number of this attempt: 1 for the first delivery, and one more for each delivery that has failed */
  get deliveries (): number {
    return this.lease.deliveries
  }

  /**
   * A fencing token, which grows each time the record is delivered. In an ordered group, it also never decreases from
   * one record of a key to the next. If a database saves the token with each change and rejects smaller tokens, a
   * member that has lost the record without noticing can't overwrite newer results.
   */
  get fence (): number {
    return this.lease.fence
  }

  /**
   * Aborts when other members may get the record, because the group has taken it back, or the handler takes longer than
   * `maxHandleMs`. A handler that uses this signal should then stop. Unless the handler has called `ack()`, the record
   * is delivered again even if the handler returns normally.
   */
  get signal (): AbortSignal {
    if (this.#ending == null) {
      this.#ending = new AbortController()
      if (this.isLost) {
        this.#ending.abort(this.#lost)
      }
    }

    return this.#ending.signal
  }

  /** true if another member may have the record */
  get isLost (): boolean {
    return this.#lost != null
  }

  get isSettled (): boolean {
    return this.#settled != null
  }

  /**
   * Acknowledges the record, and resolves once the group has committed the acknowledgement. It also resolves if another
   * member got the record meanwhile and has finished it.
   *
   * @throws {LeaseLostError} if another member has the record now
   */
  async ack (): Promise<void> {
    await this.#once('done')
  }

  /** Reports a failure: the record is redelivered after a delay. */
  async nack (options?: NackOptions): Promise<void> {
    const { delayMs, reason } = NACK_OPTIONS.of(options)
    await this.#once('failed', { delayMs, reason: toldReason(reason) })
  }

  /** Returns the record to the group as if it had not been delivered. */
  async release (): Promise<void> {
    await this.#once('returned')
  }

  /**
   * Makes the record a dead letter, without further deliveries. A group that has no room for another dead letter pauses
   * instead, and later delivers the record again.
   *
   * @throws {LeaseLostError} if the group has taken the record back, for example because the session has expired
   */
  async term (reason: string): Promise<void> {
    await this.#once('deadLettered', { reason: toldReason(reasonKind.needed.check(reason, 'term: reason')) })
  }

  /** Restarts the time limit `maxHandleMs` of a handler that needs longer. */
  working (): void {
    this.sinceMs = Math.floor(this.holder.nowMs())
  }

  /** Marks the block as lost to another member. @internal */
  lose (reason: string): void {
    this.#lost ??= new LeaseLostError(this.record.height, reason)
    this.#ending?.abort(this.#lost)
  }

  /** true if the handler uses `signal`, and that signal has aborted @internal */
  get isAborted (): boolean {
    return this.#ending?.signal.aborted === true
  }

  /** Marks the block as this member's again, with a newer lease. @internal */
  renew (lease: Lease): void {
    this.lease = lease
    this.#lost = undefined
    this.#isRefused = false
    this.working()
  }

  /** the error for a settlement that came too late @internal */
  get lossReason (): Error {
    return this.#lost ??
      new LeaseLostError(this.record.height, 'the group has taken it back, or was moved')
  }

  /** Records how the block was settled. `settled` resolves with the coordinator's decision. @internal */
  settleWith (settled: Promise<unknown>, how: Settlement): void {
    this.#settled = settled
    this.#how = how
  }

  /** Records that the group has refused the settlement, because it came too late. @internal */
  refuse (): void {
    this.#isRefused = true
  }

  /** @internal */
  get isRefused (): boolean {
    return this.#isRefused
  }

  async #once (how: Settlement, options?: NackOptions): Promise<void> {
    if (this.#how != null && this.#how !== how) {
      throw new InvalidArgumentError(
        `record ${this.record.height} can't be ${SETTLED[how]}: it was already ${SETTLED[this.#how]}`
      )
    }
    if (this.#settled == null) {
      // An error is ignored here, because `await this.#settled` below throws the same error.
      this.holder.settle([this], how, { ...options, isAwaited: true }).catch(() => {})
    }
    await this.#settled
    if (this.#isRefused) {
      throw this.lossReason
    }
  }
}
