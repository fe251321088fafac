import { InvalidArgumentError, LeaseLostError } from '../../../base/errors.js'
import { custom, milliseconds, Options } from '../../../base/options.js'
import type { OptionTable } from '../../../base/options.js'
import type { HeightRange, StreamId } from '../../../chain/index.js'
import type { SubscriptionEvent, Settlement } from '../protocol/service.js'
import type { StreamBlock } from '../../../client/read/block.js'

export interface NackOptions {
  /** delay before redelivery, in ms @default 1000, doubled each time, at most 5 minutes */
  readonly delayMs?: number | undefined
  /** reason of the failure; a dead letter keeps the first 200 characters */
  readonly reason?: string | undefined
}

const REASON_LENGTH_MAX = 1_000
/** without a length limit, since it is usually an error's message */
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
  /** a caller waits for the decision @default false */
  readonly isAwaited?: boolean
}

/** The member that delivers blocks. */
export interface Holder {
  /** the group's own stream */
  readonly groupStream: StreamId
  readonly nowMs: () => number
  /** Settles blocks, once each. Resolves when that is committed. */
  readonly settle: (
    deliveries: readonly Delivery[],
    how: Settlement,
    options?: SettleOptions
  ) => Promise<{ readonly lost: readonly HeightRange[] }>
  /** Reports unsettled blocks as failed. Never rejects. */
  readonly fail: (deliveries: readonly Delivery[], reason: string | undefined) => Promise<void>
}

/**
 * A block that a group has delivered to this member. No other member gets it until it is settled or its lease is lost.
 * It can be settled once.
 */
export class Delivery {
  readonly block: StreamBlock
  /** its lease, for the member that delivers it @internal */
  lease: Lease
  /** hash of its key; 0 if the order doesn't depend on keys @internal */
  readonly key: number
  /** when it was delivered or `working()` was called, in whole ms, which need no extra memory; -1 before @internal */
  sinceMs = -1
  /** it may be delivered now, and later blocks of its key wait for it @internal */
  hasTurn = false
  /** a handler that the group calls is working on it @internal */
  isAtHandler = false
  /** @internal */
  readonly holder: Holder
  #lost: LeaseLostError | undefined
  #isRefused = false
  #settled: Promise<unknown> | undefined
  #how: Settlement | undefined
  /** created on demand, because there is a delivery for each block and few callers use the signal */
  #ending: AbortController | undefined

  /** @internal */
  constructor (block: StreamBlock, lease: Lease, key: number, holder: Holder) {
    this.block = block
    this.lease = lease
    this.key = key
    this.holder = holder
  }

  /** number of deliveries that failed, plus this one */
  get deliveries (): number {
    return this.lease.deliveries
  }

  /**
   * A fencing token: it grows each time the block, or in an ordered group its key, is delivered. A store that saves it
   * with each effect and rejects smaller values ignores members that have lost the block without noticing.
   */
  get fence (): number {
    return this.lease.fence
  }

  /**
   * Aborts when other members may get the block, because the group took it back or its handler takes longer than
   * `maxHandleMs`. A handler that uses the signal should stop then: the block is delivered again even if it returns,
   * unless it has called `ack()`.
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

  /** true if another member may have the block */
  get isLost (): boolean {
    return this.#lost != null
  }

  get isSettled (): boolean {
    return this.#settled != null
  }

  /**
   * Acknowledges the block. Resolves once that is committed, also if another member got the block meanwhile and has
   * finished it. @throws {LeaseLostError} if that member still has it
   */
  async ack (): Promise<void> {
    await this.#once('done')
  }

  /** Reports a failure: the block is redelivered after a delay. */
  async nack (options?: NackOptions): Promise<void> {
    const { delayMs, reason } = NACK_OPTIONS.of(options)
    await this.#once('failed', { delayMs, reason: toldReason(reason) })
  }

  /** Returns the block to the group as if it had not been delivered. */
  async release (): Promise<void> {
    await this.#once('returned')
  }

  /** Makes the block a dead letter, without further deliveries. */
  async term (reason: string): Promise<void> {
    await this.#once('deadLettered', { reason: toldReason(reasonKind.needed.check(reason, 'term: reason')) })
  }

  /** Restarts the time limit `maxHandleMs` of a handler that needs longer. */
  working (): void {
    this.sinceMs = Math.floor(this.holder.nowMs())
  }

  /** Marks the block as lost to another member. @internal */
  lose (reason: string): void {
    this.#lost ??= new LeaseLostError(this.block.height, reason)
    this.#ending?.abort(this.#lost)
  }

  /** true if its handler has been asked to stop @internal */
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
      new LeaseLostError(this.block.height, 'the group has handed it to another member, or was moved')
  }

  /** Records that the block was settled; resolves with the decision. @internal */
  settleWith (settled: Promise<unknown>, how: Settlement): void {
    this.#settled = settled
    this.#how = how
  }

  /** Records that the settlement came too late. @internal */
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
        `block ${this.block.height} can't be ${SETTLED[how]}: it was already ${SETTLED[this.#how]}`
      )
    }
    if (this.#settled == null) {
      // a caller that doesn't wait for the result has no use for an error
      this.holder.settle([this], how, { ...options, isAwaited: true }).catch(() => {})
    }
    await this.#settled
    if (this.#isRefused) {
      throw this.lossReason
    }
  }
}
