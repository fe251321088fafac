import type { Height, Receipt, SegmentId, Settings, Shard, StreamId, Timestamp } from '../../chain/index.js'

export interface PeerAddresses {
  readonly peerId: string
  /** multiaddrs with the peer id */
  readonly addresses: readonly string[]
}

/** An entry in the list of a stream's segments. */
export interface SegmentInfo {
  readonly segment: SegmentId
  readonly number: number
  readonly baseHeight: Height
  readonly baseTimestamp: Timestamp
  readonly shards: readonly Shard[]
  /** known to be sealed */
  readonly sealed: boolean
  /** size of its frames: only for the newest segment, if the answering node has it */
  readonly bytes?: number
}

/** How a stream is looked up: by its name, its id, or one of its segments. */
export type LookupKey =
  | { readonly name: string }
  | { readonly stream: StreamId }
  | { readonly segment: SegmentId }

export interface LookupRequest {
  readonly key: LookupKey
  /** first number of the segments to list @default only the open one */
  readonly fromNumber?: number
  /** most segments to list */
  readonly limit: number
}

export interface SealsRequest {
  readonly stream: StreamId
  /** number of the first requested seal's segment */
  readonly from: number
  readonly limit: number
}

/** What a node believes about a stream: a hint that has to be verified. */
export interface LookupAnswer {
  /** id of the node's cluster; only in answers to the call, not within a node's directory */
  readonly cluster?: StreamId
  readonly stream: StreamId
  readonly name: string
  /** the bytes whose hash is the stream's id; empty if the node doesn't have them */
  readonly genesisBytes: Uint8Array
  readonly segments: readonly SegmentInfo[]
  /** the stream's newest segment that the node knows of */
  readonly tail: SegmentInfo
  /** the newest segment's encoded descriptor, if the node has it: contains the stream's present settings */
  readonly descriptorBytes?: Uint8Array
  /** the stream's present permissions, which override those in the descriptor */
  readonly lists?: Pick<Settings, 'writers' | 'readers' | 'admins'>
  readonly master?: PeerAddresses
  /** that master's epoch */
  readonly epoch: number
  readonly locked: boolean
  /**
   * height in the catalog after the last change of members that affects the listed holders; undefined if the node
   * doesn't follow the catalog
   */
  readonly membersAsOf?: number
  /** addresses of the nodes that hold the listed segments */
  readonly peers: readonly PeerAddresses[]
}

export interface CertifyRequest {
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly height: Height
}

/** What a reader needs to prove a block, besides the blocks up to the next leaf. */
export interface CertifiedHeight {
  /** covers the block */
  readonly receipt: Receipt
  /** from the next leaf of the segment's tree to the receipt's root; empty if the receipt ends before that leaf */
  readonly path: readonly Uint8Array[]
}

/** A name, and the stream that a node has reported for it. */
export interface NamedStream {
  readonly name: string
  readonly stream: StreamId
}
