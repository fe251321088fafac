import { MORE_PLACES_MAX } from '../../chain/pb/options.pb.js'
import type {
  Anchor,
  Frame,
  Height,
  Receipt,
  SegmentId,
  Sequence,
  StoredSalts,
  StreamId,
  Timestamp
} from '../../chain/index.js'
import type { LastBlock } from '../../chain/log/producers-table.js'
import type { Ack } from '../../chain/ack.js'
import type { KeyCondition, SelectorCondition } from './append.pb.js'
import type { SigningTimes } from '../../chain/records/record-signature.js'

export type { KeyCondition, SelectorCondition }

/** maximum number of positions in an ack */
export const PLACES_MAX = 1 + MORE_PLACES_MAX
/** maximum bytes of salts in an ack, enough for 4,000 blocks. The producer resends the blocks beyond that */
export const STORED_SALTS_BYTES_MAX = 64 * 1024

export interface AppendRequest {
  readonly stream: StreamId
  /** a parsed frame whose height, time and previous hash aren't set yet; the receiver may write them into its memory */
  readonly frame: Frame
  /** for a frame that has arrived as a pack: its stated length, which is known without unpacking it */
  readonly unpackedBytes?: number
  /**
   * bytes of this frame and of those that the caller places right after it, in this process: if the segment can't hold
   * all of them, they go to the next one
   */
  readonly batchBytes?: number
  /** what counts against the peer's quota; only in this process @default the frame */
  readonly used?: { readonly bytes: number, readonly blocks: number }
  /** the Kafka client whose own quota applies too; only in this process */
  readonly client?: { readonly peer: string, readonly principal: string, readonly clientId: string }
  /** true if the frame may exceed the peer's quota, because its request began within the quota; only in this process */
  readonly mayOverdraw?: boolean
  /** if the master doesn't know the producer, it may begin with any sequence; only in this process */
  readonly mayIntroduce?: boolean
  readonly ack: Ack
  /** the sequence before the frame's first one: 0 for a producer's very first frame */
  readonly follows: Sequence
  /** an earlier attempt may have written the frame, at this height or above */
  readonly mayBeFrom?: Height
  /** the producer's last block below `mayBeFrom`, in case the master's table has evicted it; only in this process */
  readonly recalled?: LastBlock | undefined
  /** for copies: their originals were read after the catalog had reached this height @default 0 */
  readonly readSince?: Height | undefined
  /** the producer's name: its id is SHA-256(peer id, name) cut to 16 bytes */
  readonly producerName: string
  /** expected hash of the stream's last data block, `empty` if it has none: otherwise the append fails */
  readonly expectTail?: Uint8Array | 'empty'
  /** the expected heights of the latest records of some keys. The list isn't empty */
  readonly expectKey?: readonly KeyCondition[]
  /** conditions that no record from a height on matches a selector */
  readonly ifNone?: readonly SelectorCondition[] | undefined
  /** the writer relies on the check of ids, and sends all repeats of a record to the same partition */
  readonly hasIds?: boolean | undefined
  /** the hold on the frame's ids, if the frame is a part of a larger batch; only in this process */
  readonly heldIds?: HeldIds | undefined
  /** the caller has just checked the records by the stream's rules, and found no id; only in this process */
  readonly isChecked?: boolean
  /** set by the node for signed records, which the master refuses if readers would reject their time */
  readonly signingTimes?: SigningTimes | undefined
  /** time limit for `ack: 'all'` */
  readonly ackTimeoutMs: number
  /** how long the request may wait for its turn at an overloaded node, in ms @default Infinity */
  readonly timeoutMs?: number
  /** include a receipt in the ack; with `quorum` and `all` */
  readonly proof?: boolean
  /**
   * the number of partitions among which the writer has chosen this one. A stream that has more by now rejects new
   * blocks @default the frame is accepted with any number of partitions
   */
  readonly partitions?: number
  /** the trace span that the append belongs to, in W3C Trace Context format */
  readonly traceparent?: string
}

/** The ids of a batch that needs several frames. Until the hold ends, only the batch's own frames can use them. */
export interface HeldIds {
  /** the index of a record whose id belongs to a record with other data; undefined if there is none */
  readonly conflict: number | undefined
  end(): void
}

/** A frame in a stream: the given one, or the earlier one that has its first sequence. */
export interface StoredFrame extends Pick<Frame, 'sequence' | 'lastSequence'> {
  /**
   * the frame's height; undefined if it is a repeat whose first write was trimmed. The sequences are then those of the
   * given frame up to the producer's last one. They were written, unless the producer has skipped some
   */
  readonly height: Height | undefined
}

/** The position of consecutive blocks of a frame. The producer computes their hashes itself and compares `lastHash`. */
export interface AppendPlace {
  readonly height: Height
  readonly timestamp: Timestamp
  readonly prevHash: Uint8Array
  readonly lastHash: Uint8Array
  /** number of blocks @default all of the frame */
  readonly count?: number
  /** the stored salts of repeated blocks, if they differ from the salts in the request */
  readonly stored?: StoredSalts
}

/**
 * The position of a frame. If the frame begins with blocks that were written before, it contains the positions of as
 * many of these as could be found: the first run here, and further runs in `more`. The rest of the frame has to be sent
 * again.
 */
export interface AppendAck extends AppendPlace {
  readonly segment: SegmentId
  /** all in the same segment; at most `PLACES_MAX - 1` */
  readonly more?: readonly AppendPlace[]
  /** if requested: a receipt of this segment that covers at least these blocks */
  readonly receipt?: Receipt
  /** leads from `lastHash` to a receipt that covers later blocks too. An ack with a receipt has no `more` */
  readonly anchor?: Anchor
  /** number of the segment whose master the node is; only repeated blocks may be in an earlier one @default 0 */
  readonly segmentNumber?: number
  /** an earlier request wrote the blocks @default false */
  readonly isRepeat?: boolean
}

/** What is known of a request before its pack is unpacked. */
export type AppendHead = Omit<AppendRequest, 'frame'>

/** Implements `append/1`, on the node. */
export interface AppendService {
  /**
   * Makes the checks of `append` that need no frame, so that a refused pack is never unpacked. Returns undefined if the
   * request passes them. Otherwise it throws, or returns a promise that rejects once the reason is known.
   */
  checkHead?(request: AppendHead, peer: string): Promise<never> | undefined
  /**
   * Appends one frame of `peer`. Frames of one peer are appended in the order of the calls.
   *
   * @throws {NotMasterError} and the other conditions of `docs/reference/protocol.md`
   */
  append(request: AppendRequest, peer: string): Promise<AppendAck>
}

/** A client's long-lived append stream to a node. */
export interface AppendSession {
  /**
   * Sends the request as soon as the node's window allows it. Acks for the same stream arrive in the order of the
   * calls.
   */
  append(request: AppendRequest): Promise<AppendAck>
  readonly closed: boolean
  /** called when the node reports that it is overloaded, with the number of requests that wait there for their turn */
  onOverload?: (waiting: number) => void
  /** called when the node reports that the frames are still arriving there, or wait for a slow transfer */
  onProgress?: () => void
  /**
   * Closes the session, gracefully unless that takes too long or the signal is aborted. Rejects all pending requests.
   */
  close(signal?: AbortSignal): Promise<void>
}
