import type { Certificate, Height, HeightRange, SegmentId, Settings, StreamId, Timestamp } from '../../chain/index.js'

export interface CreateStreamRequest {
  readonly settings: Settings
  /** 32 hex digits: the same for a retry of the same call */
  readonly nonce: string
  /** the stream that this one replaces under the same name, because it can no longer be written to */
  readonly ancestor?: StreamId
}

export interface CatalogSnapshotRequest {
  /** also return the state starting at this byte @default without it */
  readonly from?: number
}

/** size of each part of the catalog's state except the last */
export const SNAPSHOT_PART_BYTES = 12 * 1024 * 1024

/** The catalog's state at the beginning of its newest segment, as a node has it. */
export interface CatalogSnapshotPart {
  /** height after the last block that it includes */
  readonly end: Height
  /** SHA-256 of the encoded state */
  readonly hash: Uint8Array
  /** the requested part of the state: as much as fits an answer */
  readonly state?: Uint8Array
}

export interface ListPage {
  /** only streams whose ids come after this one @default all */
  readonly after?: StreamId
}

/** The settings of a stream that can be changed. Undefined ones stay as they are. */
export type SettingsChange = {
  readonly [K in Exclude<keyof Settings, 'name' | 'content'>]?: Exclude<Settings[K], undefined>
}

export interface ChangeStreamRequest {
  readonly stream: StreamId
  /** a retention of zeros keeps everything */
  readonly change: SettingsChange
}

export interface TrimStreamRequest {
  readonly stream: StreamId
  /** all segments that end before this height are deleted */
  readonly before: Height
}

/** An existing stream. */
export interface StreamCreated {
  readonly stream: StreamId
  readonly genesisBytes: Uint8Array
}

export interface AskAccess {
  /** lists the rules that apply to this peer @default those of everyone */
  readonly peer?: string | undefined
  /** a stream's name, or a prefix that ends in `*` @default all */
  readonly pattern?: string | undefined
}

/** A rule that gives a permission. */
export interface AccessEntry {
  /** a peer id, a group of keys as `@name`, or `*` */
  readonly subject: string
  /** create, append, read, consume, admin or operate */
  readonly right: string
  readonly pattern: string
  readonly until?: Timestamp
  /** peer id of the grantor; undefined for an entry of the stream's own lists */
  readonly by?: string
  /** height in the catalog */
  readonly height: Height
  /**
   * limits for everyone named by the rule together: bytes on all nodes, streams, and rates of writing and reading per
   * second
   */
  readonly quota?: AccessQuota
}

export interface AccessQuota {
  readonly roomBytes?: number
  readonly streams?: number
  readonly bytesPerSecond?: number
  readonly blocksPerSecond?: number
}

export interface StreamSummary {
  readonly name: string
  readonly stream: StreamId
  readonly replication: number
  readonly segmentBytes: number
}

/** A removed stream, which can be restored until `purgeAt`. */
export interface RemovedStream extends StreamSummary {
  readonly purgeAt: Timestamp
}

/** The state of a shard, as reported by its node. */
export interface ShardStatus {
  readonly stream: StreamId
  readonly name: string
  readonly segment: SegmentId
  readonly number: number
  readonly state: 'opened' | 'sealed' | 'quarantined' | 'copying'
  readonly role: 'follower' | 'candidate' | 'master' | 'none'
  readonly epoch: number
  readonly end: number
  readonly durableEnd: number
  readonly commitEnd: number
  /** false if more of the shard's blocks may be committed */
  readonly endKnown: boolean
  /** size of the segment's blocks, if it is open here */
  readonly bytes: number
  /** time of the last block, in this segment or before it; 0 if the segment isn't open here */
  readonly lastTimestamp: Timestamp
  readonly reason?: string
}

/**
 * A stream for which a majority of a segment's shards has signed two histories. Stop using it, and find out whose keys
 * were stolen.
 */
export interface ForkStatus {
  /** name of the stream */
  readonly name: string
  /** the lowest height at which the two are known to differ */
  readonly height: Height
  readonly first: Certificate
  readonly second: Certificate
  readonly foundAt: Timestamp
}

/** A node of the cluster, as another one sees it. */
export interface NodeSeen {
  readonly peerId: string
  /** unique in the cluster; missing only in the report of a node that has just joined */
  readonly name?: string
  /** its id for Kafka clients, counted from 1; missing if the name is */
  readonly number?: number
  readonly addresses: readonly string[]
  readonly connected: boolean
  /** its failure domain @default none reported */
  readonly zone?: string
  /** height in the catalog at which it was ordered to drain, if it was */
  readonly draining?: Height
  /** height in the catalog at which it was declared lost, if it was: other nodes now hold its segments */
  readonly lost?: Height
  /** peer id of the node that has joined under its name, and is taking over its segments */
  readonly replacedBy?: string
}

export interface AskHeld {
  /** the node whose segments are listed */
  readonly peer: string
  /** the last segment of the previous page */
  readonly after?: SegmentId
}

export interface AskObstacles {
  /** the node that is to stop @default the one that is called */
  readonly peer?: string
  /** if there is no obstacle, that node reserves the right to stop */
  readonly reserve: boolean
  /** peer ids of the members that it isn't connected to */
  readonly away: readonly string[]
}

/** A reason why a node can't be stopped now. */
export interface StopObstacle {
  /**
   * `no-majority`: an open segment couldn't be written to. `last-copy`: a sealed segment couldn't be read. `reserved`:
   * another node is about to stop. `no-answer`: a node hasn't answered
   */
  readonly reason: 'no-majority' | 'last-copy' | 'reserved' | 'no-answer'
  /** name of the affected stream; empty if the reason isn't about a segment */
  readonly stream: string
  /** number of the segment */
  readonly number: number
  /** peer ids of the nodes that cause it; empty if the segment has no master */
  readonly nodes: readonly string[]
}

/** A segment that a node holds or should hold, as far as another one knows. */
export interface HeldSegment {
  readonly segment: SegmentId
  /** name of the stream */
  readonly name: string
  readonly number: number
  /** true unless it is known to be sealed */
  readonly isOpen: boolean
  /** the answering node has all of it, or a shard of it while it is open */
  readonly isHere: boolean
  /** how many nodes should hold it; 0 if it was trimmed */
  readonly copies: number
  /** how many shards it was opened with */
  readonly shards: number
  /** size of its file on the answering node */
  readonly bytes: number
  /** the answering node is the one in question, and has none of it */
  readonly lacks: boolean
}

/** Requests a signed list of those of the given sealed segments that a node holds. */
export interface AttestRequest {
  readonly segments: readonly SegmentId[]
  /** 32 hex digits that were never used before */
  readonly nonce: string
}

export interface NodeStatus {
  readonly peerId: string
  readonly cluster: StreamId
  readonly addresses: readonly string[]
  readonly startedAtMs: number
  /** the cluster's nodes, and whether this one is connected to them */
  readonly nodes: readonly NodeSeen[]
  readonly roomBytes: number
  /** total number of shards, of which `shards` may be a part */
  readonly sealed: number
  readonly shards: readonly ShardStatus[]
  readonly forks: readonly ForkStatus[]
  /** height after the last block of the catalog that the node has read */
  readonly catalogEnd?: Height
  /** the time by which the node would judge a command now, microseconds since 1970 */
  readonly nowMicros?: Timestamp
  /** the active tickets; only for operators of the cluster */
  readonly tickets?: readonly TicketSeen[]
  /** true if the node has a listener for Kafka clients @default false */
  readonly servesKafka?: boolean
}

/** A ticket with which nodes can still join. */
export interface TicketSeen {
  /** peer id of its key */
  readonly key: string
  /** how many more nodes it admits */
  readonly uses: number
  /** microseconds since 1970 */
  readonly until: Timestamp
  /** peer id of the node that the new one replaces */
  readonly replaces?: string
  /** peer id of the issuer @default the cluster's join secret */
  readonly by?: string
}

/** The progress of a run that verifies all sealed segments. */
export interface ScrubProgress {
  readonly running: boolean
  /** segments read so far, and their total number */
  readonly segments: number
  readonly of: number
  readonly bytes: number
  /** shards that the run quarantined */
  readonly damaged: number
  /** indexes that the run rebuilt */
  readonly indexesMade: number
}

export interface ScrubRequest {
  /** start a run unless one is in progress; otherwise only return the progress */
  readonly start: boolean
  /** verify only this segment, soon: a reader found it damaged */
  readonly segment?: SegmentId
}

/** Selects erasures of a stream. */
export interface ListErasuresRequest {
  readonly stream: StreamId
  /** only those that were requested after this height in the catalog @default all */
  readonly after?: Height
  /** only those of blocks at these heights @default all */
  readonly heights?: HeightRange
}

/** A request to destroy the data of a stream's blocks, and what became of it. */
export interface Erasure {
  /** height of the request in the cluster's catalog, which identifies the erasure */
  readonly height: Height
  /** heights of the blocks, ascending; empty if it was canceled */
  readonly ranges: readonly HeightRange[]
  /** number of blocks */
  readonly blocks: number
  /** peer id of the requester */
  readonly by: string
  /** the requester's own reference, or an empty text */
  readonly reference: string
  /** microseconds since 1970 */
  readonly requestedAt: Timestamp
  /** when it becomes due, unless it is canceled before; microseconds since 1970 */
  readonly dueAt: Timestamp
  /**
   * height in the catalog at which it became due: no node serves the data from there on. Files with an `erasedTo` above
   * this height don't contain it
   */
  readonly due?: Height
  /** height in the catalog at which it was canceled */
  readonly canceled?: Height
}
