import type { Height, SegmentId, Shard, StreamId } from '../../chain/index.js'
import type { ReadFrom } from '../../protocols/read/service.js'
import type { ClientContext } from '../client-context.js'
import type { Trust } from '../validators.js'
import type { VerifiedBatch } from './stream-record.js'

export interface ReaderContext extends Omit<ClientContext, 'calls'> {
  readonly stream: StreamId
  readonly genesisBytes: Uint8Array | undefined
  /**
   * the first height that is kept, if this client has trimmed the stream itself. Reads use it to reject nodes that
   * don't know of the trim yet
   */
  readonly kept?: { height: Height }
  /** who must confirm the blocks that are read @default the client's */
  readonly trust?: Trust | undefined
  /**
   * reads fail with a `PartitionsChangedError` at the first segment that was written when the stream had more
   * partitions than this
   * @default no limit
   */
  readonly partitions?: number | undefined
  /**
   * set while reading a companion, the stream that holds the survivors of another stream's compaction. It is the
   * context of that other stream, whose erasures apply to the companion too
   */
  readonly companionOf?: ReaderContext | undefined
  /**
   * the maximum number of bytes that a node sends before the reader has consumed them
   * @default the read protocol's window
   */
  readonly windowBytes?: number | undefined
}

/**
 * Is called with the number of bytes that a read has made the nodes examine, and doesn't return. A gateway reads with
 * its node's key, and charges these bytes to its own client.
 */
export type OnExamined = (bytes: number) => void

/** A read's position in one node's copy of a segment. */
export interface NodePlace {
  readonly height: Height
  readonly segment: SegmentId
  readonly node: string
  /** true if the stream has had a recovery before this segment */
  readonly isRecovered: boolean
}

export interface ReadPlan {
  readonly from: ReadFrom
  /** segment of `from`, if known */
  readonly segment?: SegmentId
  /** begin with the block after the one at `from` */
  readonly isAfter?: boolean
  /** last batch of an earlier read, which ends at `from`: this read continues after it, on the same chain */
  readonly behind?: VerifiedBatch
  /** height to stop before */
  readonly until?: Height
  /** maximum number of data blocks; 0: unlimited */
  readonly limit: number
  /** whether blocks whose data was erased are returned too, and count against `limit` @default false */
  readonly withErased?: boolean
  /** how long to wait at the tail for more blocks, in ms; 0: not at all; Infinity: without limit */
  readonly waitMs: number
  /** how current the read must be: see `wanted` in `ReadConsistencyOptions` */
  readonly fresh: boolean | 'decided' | undefined
  /** how long the read may make no progress before it fails, in ms @default the client's */
  readonly giveUpMs?: number
  /** peer id of the node to ask first */
  readonly node?: string
  /** shards of the segment where the read begins, if known */
  readonly shards?: readonly Shard[]
  readonly signal?: AbortSignal
  /** gets each failure of a node, and returns true if the read should end there without an error @default never */
  readonly endsWith?: ((err: unknown) => boolean) | undefined
  /** called for each node that is read from, once the position at which that node begins is confirmed */
  readonly onPlace?: (place: NodePlace) => void
}
