/** The kinds of losses, about each of which every feature is asked before it happens. */
import type { SegmentOwner } from '../actors/shard/segment-owner.js'
import type { Height, StreamId } from '../chain/index.js'
import type { NamedStream } from '../cluster/catalog.js'

/**
 * Some of a stream's present records may be removed. The stream's master announces a trim, which is also how Kafka's
 * DeleteRecords deletes, and a new retention. Any node may announce an erasure or a compaction.
 */
export type RecordLoss =
  | { readonly cause: 'trim', readonly owner: SegmentOwner, readonly before: Height }
  | { readonly cause: 'retention', readonly owner: SegmentOwner }
  | { readonly cause: 'erasure' | 'compaction', readonly stream: StreamId, readonly signal: AbortSignal }

/** A valid command removes a stream. It is announced by the node that has received the command. */
export interface StreamLoss {
  /** the stream that the command names */
  readonly named: NamedStream
  /** that stream, its partitions, and the internal streams that are removed with them */
  readonly removed: readonly NamedStream[]
  /** the peer id of the command's author */
  readonly author: string
  /** true if the author accepts the loss of dead letters that aren't copied yet */
  readonly dropDeadLetters: boolean
}

/** What a feature learns about each kind of loss. */
export interface LossKinds {
  readonly records: RecordLoss
  /** This master's stream gets the durability `interval`, so a power failure may remove acknowledged blocks. */
  readonly durability: SegmentOwner
  readonly stream: StreamLoss
}

/**
 * A feature's answer to each kind of loss. A function saves what the feature needs, or throws to refuse the loss. It
 * must be harmless if the loss doesn't follow, because a dry run calls it too, and another feature may still refuse.
 */
export type Losses = {
  readonly [Kind in keyof LossKinds]: 'unaffected' | ((loss: LossKinds[Kind]) => Promise<void>)
}
