/** What the Kafka gateway uses of a coordinator. */
import type { Height, StreamId } from '../../../chain/index.js'
import type { Now, TransactionState } from './transaction-state.js'
import type { Unfinished } from './unfinished.js'

export interface Coordinating {
  /** when its state was loaded, by the monotonic clock; -Infinity if that was empty */
  readonly loadedMs: number
  readonly now: Now
  /** While it is on, wait until it is over before deciding a commit. That fails with a `BusyError` if it takes long. */
  readonly pause: { readonly isOn: boolean, over(): Promise<void> }
  /**
   * Handles a request. Its result or its error is passed on once the state that it has seen is committed, and is known
   * to have been the newest one.
   *
   * @throws {NotMasterError} if that fails, so the request may or may not have taken effect
   */
  answer<T>(work: (state: TransactionState) => T | Promise<T>): Promise<T>
  /** Completes a transaction that was just decided. Call this in the order of the decisions. */
  complete(transaction: Unfinished): void
  /**
   * Resolves when an id has no decided transaction, with the ends of the targets that this coordinator has written.
   * Resolves with undefined if that takes longer than `waitMs`.
   *
   * @throws {NotMasterError} if it stops before
   */
  finished(key: string, waitMs: number): Promise<ReadonlyMap<StreamId, Height> | undefined>
}
