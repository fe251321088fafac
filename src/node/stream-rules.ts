import type { SegmentOwner, ShardAppendResult } from '../actors/shard/segment-owner.js'
import type { Allowance } from '../actors/lifecycle/change-rules.js'
import type { VotingShard } from '../actors/lifecycle/seal-voter.js'
import type { ChangeKind, Height, StreamId } from '../chain/index.js'
import type { SettingsChange } from '../protocols/admin/service.js'
import type { AppendRequest } from '../protocols/append/service.js'

/** What an admin asks a stream's master to do. With `isDryRun`, applying it only checks it. */
export type StreamChange =
  | { readonly type: 'lock' }
  | { readonly type: 'trim', readonly before: Height }
  | { readonly type: 'settings', readonly change: SettingsChange, readonly isDryRun: boolean }

/** What a feature adds to the changes and appends that a stream's master accepts. */
export interface StreamRules {
  /** Throws to refuse the change, or returns the result of `apply`, with its own work before and after. */
  change?<T>(owner: SegmentOwner, change: StreamChange, apply: () => Promise<T>): Promise<T>
  /** Returns what a shard may vote for without an admin's request. It must not rely on the stream's master. */
  allowance?(shard: VotingShard, changes: readonly ChangeKind[]): Promise<Allowance>
  /** Throws to refuse more partitions for a stream, before any is created. */
  checkGrowth?(stream: StreamId): Promise<void>
  /** Delays the seal with which a partition states a higher count. It must not reject while the node runs. */
  beforeFence?(stream: StreamId, partitions: number): Promise<void>
  /** Handles the appends that have `expectKey`. Other appends pass through no hook. */
  appendIf?(owner: SegmentOwner, request: AppendRequest): Promise<ShardAppendResult>
}
