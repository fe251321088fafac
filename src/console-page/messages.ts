/** What the page and its worker send each other. */
import type { SettingRow } from '../client/setting-rows.js'
import type { Recovery, Settings } from '../chain/index.js'
import type { DeadLetter, GroupMember, GroupReport } from '../features/groups/protocol/service.js'
import type { PipelineReport } from '../features/pipelines/client/pipeline-handle.js'
import type { ErasureReport } from '../client/admin/erasure-reports.js'
import type { StreamErasure } from '../client/partitions/stream-erasures.js'
import type { AccessEntry } from '../protocols/admin/service.js'
import type { Series } from '../protocols/observe/service.js'
import type { Place, Search } from './view/address.js'
import type { NodeRow, StreamFacts, StreamRow } from './worker/overview.js'
import type { RatesView } from './worker/write-rates.js'

/** number of commands that the page of the cluster lists */
export const RECENT_EVENTS = 5

/** How a value is known. */
export type Mark =
  /** follows from the stream's id through hashes, and a majority of the responsible nodes has confirmed it */
  | 'verified'
  /** the hash chain is valid, but only one node vouches for it */
  | 'linked'
  /** reported by a node about itself */
  | 'reported'
  /** reported by one node about another */
  | 'peer'
  /** verification failed */
  | 'invalid'

/** Data that failed verification, and the node that sent it. */
export interface Invalid {
  readonly peerId: string
  readonly reason: string
  readonly atMs: number
}

export interface BlockRow {
  readonly partition: number
  readonly height: number
  /** microseconds since 1970 */
  readonly timestamp: number
  readonly key: string | undefined
  /** the beginning of the headers, as in `type: push, source: web` */
  readonly headerPreview: string
  /** the beginning of the value */
  readonly preview: string
  /** length of the value */
  readonly bytes: number
  /** why it has no value; undefined if it has one */
  readonly absent: 'erased' | 'tombstone' | undefined
  readonly token: string
  readonly mark: Mark
}

export interface BlockDetail extends BlockRow {
  /** the value, or its first part */
  readonly value: Uint8Array
  readonly headers: ReadonlyArray<readonly [name: string, value: string]>
  /** the peer id that has signed the record, as verified in this browser */
  readonly author: string | undefined
  readonly producer: string
  readonly sequence: number
  readonly previous: string
}

export interface SegmentBox {
  readonly number: number
  readonly baseHeight: number
  readonly sealed: boolean
  readonly isArchived: boolean
  /** the height after its last block, if a recovery has left a gap after it */
  readonly end?: number | undefined
  /** peer ids of the nodes that should have a copy; none if it is archived */
  readonly nodes: readonly string[]
  /** why it was sealed; undefined unless this page has verified its seal */
  readonly seal: string | undefined
}

/** The latest records of a table's keys. */
export interface TableValues {
  /** the name and the prefix that the page has asked for */
  readonly name: string
  readonly find: string
  /** the number of keys with the prefix; undefined if the table is so large that only the key itself was looked up */
  readonly keys: number | undefined
  /** sorted by key */
  readonly rows: readonly BlockRow[]
  readonly failure?: string
}

/** One partition, or all of them: then heights, segments and the master are those of the first. */
export interface StreamView {
  readonly name: string
  readonly id: string
  /** for several partitions: their number, of how many the page reads the blocks, and the views of these */
  readonly whole?: { readonly partitions: number, readonly read: number, readonly views: readonly StreamView[] }
  /** false if only one node has said that the name means this stream */
  readonly isNameConfirmed: boolean
  readonly settings: Settings
  /** the settings as `stream info` shows them, without the lists of peers */
  readonly settingRows: readonly SettingRow[]
  readonly locked: boolean
  readonly master: string | undefined
  readonly segments: readonly SegmentBox[]
  /** the horizon and the number of survivors, as the newest seal states them; undefined if it was never compacted */
  readonly compacted?: { readonly horizon: number, readonly records: number } | undefined
  /** verified by their seals, the oldest first */
  readonly recoveries: ReadonlyArray<Pick<Recovery, 'id' | 'key' | 'timestamp' | 'cut' | 'resumeAt'>>
  /** the newest blocks, the newest first; for a search from a position, the blocks after it in order */
  readonly rows: readonly BlockRow[]
  readonly end: number
  /** true if it has no data blocks. Otherwise `rows` may be empty because they haven't arrived yet */
  readonly isEmpty: boolean
  /** undefined until a majority has confirmed a block */
  readonly verified: {
    readonly to: number,
    /** number of the segment of the last block */
    readonly segment: number,
    readonly nodes: number,
    readonly of: number,
    readonly atMs: number
  } | undefined
  /** undefined in the first second */
  readonly recordsPerSecond: number | undefined
  /** true if the live tail shows only some of the blocks that were read */
  readonly isSample: boolean
  /** blocks that were left out because the page couldn't keep up */
  readonly skipped: number
  /** undefined in the live tail */
  readonly search: {
    readonly done: boolean,
    /** true if the search has ended because the page can't show more blocks */
    readonly isFull: boolean,
    readonly blocks: number,
    readonly bytes: number,
    readonly at: number | undefined
  } | undefined
}

/** How far the verification of all blocks of a stream is. */
export interface FullCheck {
  /** name of the stream */
  readonly name: string
  /** all blocks below this height are valid */
  readonly height: number
  readonly end: number
  /** the partition that these heights belong to, if there are several */
  readonly partition?: number | undefined
  readonly isDone: boolean
  /** the number of records in the finished partitions whose data is erased */
  readonly erased: number
  /** true if the oldest records of one of those partitions were trimmed or compacted */
  readonly isTrimmed: boolean
  /** why it ended early; undefined if it didn't */
  readonly reason: string | undefined
  /** true if the reason is invalid data, and not, for example, that nodes don't answer */
  readonly isInvalid?: boolean
}

/** The result of verifying a proof file. */
export interface ProvenFile {
  readonly type: 'proven'
  readonly name: string
  /** why it is invalid; undefined if it is valid */
  readonly reason: string | undefined
  readonly stream: string
  readonly from: number
  readonly to: number
  /** the number of records in that range that have their data, that are marked as erased, and that are left out */
  readonly records: number
  readonly erased: number
  readonly leftOut: number
  /** beginning of the first record's value */
  readonly preview: string
}

/** The rows of a list. */
export interface Listing<Row> {
  readonly rows: readonly Row[]
  /** number of entries that are missing, because they could not be read or there are too many */
  readonly unread: number
}

/** The position that a group of Kafka clients has committed in one stream. */
export interface KafkaGroupRow {
  readonly group: string
  /** name of the stream */
  readonly of: string
  /** height of the next block to read */
  readonly offset: number
  /** milliseconds since 1970 */
  readonly committedMs: number
}

export interface GroupRow extends GroupReport {
  /** name of the stream that the group reads */
  readonly of: string
  /** name of the group */
  readonly group: string
}

export interface GroupDetail {
  readonly info: GroupRow
  readonly members: readonly GroupMember[]
  readonly deadLetters: readonly DeadLetter[]
  /** names of the streams to which its members move dead letters */
  readonly deadLetterStreams: readonly string[]
}

/** A pipeline at its last checkpoint. */
export interface PipelineRow extends PipelineReport {
  /** name of the stream that it reads, or its id if that isn't a stream of this cluster */
  readonly source: string
  readonly target: string
}

export interface EventRow {
  /** unique; the height of a command */
  readonly key: string
  /** microseconds since 1970 */
  readonly timestamp: number
  /** a command of the catalog that took effect, or a line of a node's log */
  readonly kind: 'command' | 'log' | 'error'
  /** peer id of the one who signed the command, or of the node */
  readonly by: string
  readonly text: string
  /** the stream that it is about */
  readonly stream: string | undefined
  /** true if it changes the cluster's nodes */
  readonly isAboutNodes?: boolean
  readonly mark: Mark
}

/** The result of verifying that a pipeline has created its blocks from those of its source. */
export interface Lineage {
  readonly state: 'running' | 'valid' | 'invalid' | 'unfinished'
  readonly text: string
}

export type ToWorker =
  /** `pinned`: id of the only cluster that the page may show */
  | { readonly type: 'connect', readonly base: string, readonly pinned: string | undefined }
  /** reads what this page shows */
  | { readonly type: 'watch', readonly place: Place }
  /** stops a search; the state of the cluster is still followed */
  | { readonly type: 'stop' }
  /** reads nothing, because the page is hidden */
  | { readonly type: 'rest' }
  | { readonly type: 'block', readonly stream: string, readonly token: string, readonly whole: boolean }
  | { readonly type: 'prove', readonly stream: string, readonly token: string }
  /** collects all records of a search in a file, until the user opens another page */
  | { readonly type: 'export', readonly stream: string, readonly search: Search }
  /** verifies every block of a stream from its genesis, until the user opens another page */
  | { readonly type: 'check', readonly name: string }
  | { readonly type: 'lineage', readonly target: string, readonly name: string }
  /** verifies a proof file, which needs no cluster */
  | { readonly type: 'verify', readonly name: string, readonly file: Uint8Array }
  /** finds the stream of a token */
  | { readonly type: 'find', readonly token: string }

export type FromWorker =
  | { readonly type: 'ready' }
  | { readonly type: 'exported', readonly stream: string, readonly file: Blob }
  | {
    readonly type: 'connected',
    readonly cluster: string,
    readonly peerId: string,
    readonly dashboard: string | undefined
  }
  /** the server belongs to another cluster than the pinned one, so the page hasn't connected */
  | { readonly type: 'other-cluster', readonly cluster: string, readonly pinned: string }
  | {
    readonly type: 'cluster',
    readonly nodes: readonly NodeRow[],
    readonly streams: readonly StreamRow[],
    /** the write rates of the last hour; undefined if they haven't changed */
    readonly rates: RatesView | undefined
  }
  | { readonly type: 'metrics', readonly peerId: string, readonly metrics: Series }
  /** of all groups, in seconds */
  | { readonly type: 'lags', readonly lags: Series }
  | { readonly type: 'byte-rates', readonly rates: RatesView }
  | { readonly type: 'key-names', readonly names: ReadonlyArray<readonly [peerId: string, name: string]> }
  /** the user's rights, by the name of the stream */
  | { readonly type: 'permissions', readonly permissions: Readonly<Partial<Record<string, string>>> }
  /** only those that may have changed */
  | { readonly type: 'facts', readonly facts: readonly StreamFacts[] }
  | { readonly type: 'values', readonly values: TableValues }
  /** the newest commands of the catalog, the newest first, and the streams with an unusual erasure within 24 hours */
  | { readonly type: 'recent', readonly events: readonly EventRow[], readonly unusuallyErased: readonly string[] }
  /** by partition, for those with an erasure that isn't canceled */
  | { readonly type: 'erasure-reports', readonly stream: string, readonly reports: ReadonlyMap<number, ErasureReport> }
  /** `due`: the erasures that a majority lists as due */
  | {
    readonly type: 'erasures',
    readonly stream: string,
    readonly erasures: readonly StreamErasure[],
    readonly due: readonly StreamErasure[]
  }
  | { readonly type: 'lineage', readonly key: string, readonly lineage: Lineage }
  /** the page's key lacks a permission for a part of the page */
  | { readonly type: 'missing', readonly what: 'rates', readonly command: string }
  /** `of`: these are only the groups of one stream */
  | { readonly type: 'groups', readonly of?: string } & Listing<GroupRow>
  | { readonly type: 'kafka-groups' } & Listing<KafkaGroupRow>
  | { readonly type: 'group', readonly detail: GroupDetail }
  | { readonly type: 'pipelines' } & Listing<PipelineRow>
  /** `from`: the height from which the catalog was read */
  | { readonly type: 'events', readonly events: readonly EventRow[], readonly from: number }
  | { readonly type: 'access', readonly stream: string, readonly entries: readonly AccessEntry[] }
  | { readonly type: 'stream', readonly view: StreamView }
  | { readonly type: 'block', readonly block: BlockDetail }
  /** a proof file, as `catenary append --proof` writes it */
  | { readonly type: 'proof', readonly height: number, readonly file: Uint8Array }
  | ProvenFile
  | { readonly type: 'check', readonly check: FullCheck }
  | { readonly type: 'found', readonly name: string, readonly token: string }
  | { readonly type: 'invalid', readonly found: readonly Invalid[] }
  | { readonly type: 'checked', readonly blocks: number }
  | {
    readonly type: 'failed',
    /** what couldn't be shown */
    readonly where: 'connection' | 'cluster' | 'page' | 'block' | 'proof' | 'export',
    readonly name: string,
    readonly message: string,
    /** the command that grants the missing permission, if that is the reason */
    readonly command: string | undefined
  }
