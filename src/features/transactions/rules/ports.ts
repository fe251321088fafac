/** What the Kafka gateway uses of a coordinator. */
import type { Height, StreamId } from '../../../chain/index.js'
import type { Now, TransactionState } from './transaction-state.js'
import type { Unfinished } from './unfinished.js'

export interface Coordinating {
  /** when the coordinator's state was loaded, by the monotonic clock; -Infinity if the state was empty */
  readonly loadedMs: number
  readonly now: Now
  /**
   * The pause of commits for a backup. While `isOn` is true, await `over` before deciding a commit. `over` rejects with
   * a `BusyError` if the pause takes long.
   */
  readonly pause: { readonly isOn: boolean, over(): Promise<void> }
  /**
   * Handles a request. Its result or error is only passed on once the state that `work` has seen is committed, and is
   * known to have been the newest state.
   *
   * @throws {NotMasterError} if this node can't confirm that it had the newest state. The request may or may not have
   * taken effect
   */
  answer<T>(work: (state: TransactionState) => T | Promise<T>): Promise<T>
  /** Completes a transaction that was just decided. Call this in the order of the decisions. */
  complete(transaction: Unfinished): void
  /**
   * Waits until an id's decided transaction is written. Resolves with the end heights of the targets that this
   * coordinator has written to, or with undefined after `waitMs`.
   *
   * @throws {NotMasterError} if the coordinator stops first
   */
  finished(key: string, waitMs: number): Promise<ReadonlyMap<StreamId, Height> | undefined>
}
