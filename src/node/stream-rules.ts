import type { JudgedAppend, SegmentOwner, ShardAppendResult } from '../actors/shard/segment-owner.js'
import type { Allowance } from '../actors/lifecycle/change-rules.js'
import type { VotingShard } from '../actors/lifecycle/seal-voter.js'
import type { RetentionBoundary } from '../actors/maintenance/trimmer.js'
import type { ChangeKind, Height, StreamId } from '../chain/index.js'
import type { SettingsChange } from '../protocols/admin/service.js'
import type { AppendRequest, HeldIds } from '../protocols/append/service.js'

/** What an admin asks a stream's master to do. With `isDryRun`, the change is only checked. */
export type StreamChange =
  | { readonly type: 'lock' }
  | { readonly type: 'trim', readonly before: Height }
  | { readonly type: 'settings', readonly change: SettingsChange, readonly isDryRun: boolean }

/** Passes a frame to the owner of its segment, with the check of its conditions. */
export type WriteFrame = (owner: SegmentOwner, request: JudgedAppend) => Promise<ShardAppendResult>

/** What the rules for ids need to know of a request besides its records. */
export type IdsRequest = Omit<AppendRequest, 'frame' | 'follows'>

/** Handles the appends whose records have ids. */
export interface IdRules {
  /** Returns true if a frame without ids must be passed to `append` too, because its producer's last frame waits. */
  holdsBack(request: AppendRequest): boolean
  /** Looks for a conflict among the ids of some records, and holds them. The caller must end the hold. */
  hold(owner: SegmentOwner, request: IdsRequest, records: readonly Uint8Array[]): Promise<HeldIds>
  /** Calls `write` unless an id is in use. @throws {RepeatedIdsError} */
  append(owner: SegmentOwner, request: AppendRequest, write: WriteFrame): Promise<ShardAppendResult>
}

/** What a feature adds to the changes and appends that a stream's master accepts. */
export interface StreamRules {
  /**
   * Wraps a change of a stream. It throws to refuse the change. Otherwise it must call `apply` and return the result,
   * and may do its own work before and after. What a change may lose belongs in `NodeFeature.losses` instead.
   */
  change?<T>(owner: SegmentOwner, change: StreamChange, apply: () => Promise<T>): Promise<T>
  /**
   * Returns the changes of a stream that a shard may vote for without an admin's request. The answer must not rely on
   * the stream's master.
   */
  allowance?(shard: VotingShard, changes: readonly ChangeKind[]): Promise<Allowance>
  /** Throws to refuse more partitions for a stream, before any is created. */
  checkGrowth?(stream: StreamId): Promise<void>
  /**
   * Called before a partition's master seals its segment because partitions were added. That seal waits for the
   * returned promise, which must not reject while the node runs.
   */
  beforeFence?(stream: StreamId, partitions: number): Promise<void>
  /**
   * Called on any node before a person searches a stream for an erasure. It resolves once the stream has all results of
   * the erased records that the feature will still write to it, and rejects with a retryable error if that takes long.
   */
  beforeSearch?(stream: StreamId): Promise<void>
  /**
   * Returns false if a retention must keep the records before a position for now. The feature then begins to save what
   * it needs of these records. It is called on the stream's master, which asks again for a later seal. This isn't
   * one of the `Losses`, because a seal can't wait for an answer.
   */
  mayExpire?(owner: SegmentOwner, before: RetentionBoundary): boolean
  /** Handles the appends that have a condition on records (`expectKey` or `ifNone`). `caller` is a peer id. */
  appendIf?(owner: SegmentOwner, request: JudgedAppend, caller: string): Promise<ShardAppendResult>
  readonly ids?: IdRules
}
