/** A group's events, commands and answers to members. */
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'
import type { Run } from '../../../chain/heights.js'

/**
 * `any`: any free member gets the next record; `key`: a key's records are processed in order; `strict`: all records are
 * processed in order
 */
export type GroupOrder = 'any' | 'key' | 'strict'

/** Settings that an admin can change. */
export type GroupChange = Partial<Pick<GroupSettings, 'sessionTimeoutMs' | 'maxDeliveries'>>

export interface GroupSettings {
  /** the stream whose blocks are delivered */
  readonly source: StreamId
  /** The order can't be changed, because blocks that were already completed out of order can't be put back in order. */
  readonly order: GroupOrder
  /** session timeout: how long a member may be silent before its blocks are given to others */
  readonly sessionTimeoutMs: number
  /** the number of failures after which a block becomes a dead letter; 0 means never */
  readonly maxDeliveries: number
  /**
   * This number is added to a lease's number to get the lease's fencing token. It is a timestamp, so tokens still grow
   * after a group was created again, or its stream was recovered.
   */
  readonly fenceBase: number
}

/**
 * A position in the source. It includes the hash of the block below it, so that a group notices if its source was
 * replaced by another stream with the same name.
 */
export interface SourcePosition {
  readonly height: Height
  /** 64 hex digits */
  readonly hash: string
  /**
   * This height is only set in the compacted part of a source. A compaction may drop tombstones before the group has
   * read them. The coordinator then logs an error and counts it in a metric. Dropped tombstones below this height
   * aren't reported, because they don't concern the group, or were reported already.
   */
  readonly horizon?: Height | undefined
}

/** A command in the group's stream. The group's state can be computed from the committed commands alone. */
export type GroupCommand =
  | { readonly type: 'created', readonly settings: GroupSettings, readonly start: SourcePosition }
  /**
   * The group has read the source up to `to`, and has found the data blocks in `runs`. In order `key`, `keys` has the
   * key hash of each of these blocks, or 0 for a block without a key.
   */
  | { readonly type: 'taken', readonly runs: readonly Run[], readonly keys: Int32Array, readonly to: SourcePosition }
  | { readonly type: 'leased', readonly session: string, readonly runs: readonly Run[] }
  | { readonly type: 'acked', readonly runs: readonly Run[] }
  /**
   * These blocks are no longer leased to any member. The next lease may include at most `most` of these blocks; 0 means
   * any number. `isPostponed` is true if a handler chose the delay, so that the failure is no sign of an outage.
   */
  | {
    readonly type: 'released',
    readonly runs: readonly Run[],
    readonly failed: boolean,
    readonly delayMs: number,
    readonly most: number,
    readonly isPostponed?: boolean
  }
  /**
   * A block becomes a dead letter. `token` is empty if the block can no longer be read. `failed` is true if the block
   * failed `maxDeliveries` times, and false if its handler rejected it. `reason` may quote the block, so only
   * `encryptedReason` is stored.
   */
  | {
    readonly type: 'deadLettered',
    readonly height: Height,
    readonly deliveries: number,
    readonly reason?: string,
    readonly encryptedReason?: Uint8Array,
    readonly token: string,
    readonly timestamp: Timestamp,
    readonly failed: boolean
  }
  /** dead letters are redelivered */
  | { readonly type: 'retried', readonly runs: readonly Run[] }
  /** An admin has skipped these blocks, which may be dead letters. */
  | { readonly type: 'skipped', readonly runs: readonly Run[] }
  /**
   * Blocks were trimmed from the source before they were handled. `runs` has those that the group had already read. The
   * unread blocks below `to` were trimmed too, so the group continues reading at `to`.
   */
  | { readonly type: 'trimmed', readonly runs: readonly Run[], readonly to: SourcePosition }
  | { readonly type: 'moved', readonly to: SourcePosition }
  /**
   * These keys have so many waiting blocks that their later blocks leave the state. The later blocks are read again
   * once the earlier ones are done.
   */
  | { readonly type: 'deferred', readonly keys: readonly KeyFrom[] }
  /**
   * The source was searched up to `to` for deferred blocks of the `wanted` keys. `runs` has the blocks that were found,
   * and `keys` has the key hash of each of these blocks.
   */
  | {
    readonly type: 'recalled',
    readonly wanted: Int32Array,
    readonly runs: readonly Run[],
    readonly keys: Int32Array,
    readonly to: Height
  }
  | { readonly type: 'changed', readonly settings: GroupSettings }
  | { readonly type: 'paused', readonly reason: string }
  | { readonly type: 'resumed' }
  /**
   * Several blocks in a row have failed, so the group assumes an outage. After `delayMs` it leases a single block, and
   * it repeats that until a block is acknowledged. `reason` may quote a block, so it isn't stored.
   */
  | { readonly type: 'suspended', readonly reason?: string, readonly delayMs: number }
  /** These dead letters may be victims of an outage, so each is delivered once more. */
  | { readonly type: 'restored', readonly runs: readonly Run[] }
  | { readonly type: 'snapshot', readonly snapshot: GroupSnapshot }

/** A key, and the height from which its blocks are deferred. */
export interface KeyFrom {
  readonly key: number
  readonly from: Height
}

/** A key whose blocks starting at a height are read again later. */
export interface DeferredKey extends KeyFrom {
  /** number of these blocks */
  readonly blocks: number
}

/** Blocks with the same properties except for their heights and keys. */
export interface AlikeRun extends Run {
  /** the hash of each block's key, or 0 for a block without a key. It is only set if the group's order is `key` */
  readonly keys?: Int32Array
  /** number of the last lease, 0 if there was none */
  readonly lease: number
  /** the session that holds the blocks, or held them last */
  readonly session: string
  readonly isLeased: boolean
  readonly failures: number
  /**
   * The maximum number of blocks in their next lease; 0 means any number. It is set for suspects: a member crashed
   * while it held these blocks, and one of them may be the cause.
   */
  readonly most: number
}

export interface EntryRun extends AlikeRun {
  /** the remaining delay before the blocks are delivered again, counted from when the snapshot was written */
  readonly delayMs: number
}

/** A block that failed too often or was rejected, until an admin retries or skips it. */
export interface KeyedDeadLetter {
  readonly height: Height
  /** the hash of the block's key; 0 if it has none */
  readonly key: number
  /** the block's token; empty if the block can no longer be read */
  readonly token: string
  /** when the block became a dead letter, which distinguishes this letter from an earlier one of the same block */
  readonly timestamp: Timestamp
  readonly deliveries: number
  /**
   * Why the block failed, encrypted by `encryptReason`. The encryption key is derived from the block, so this is
   * undefined if the block couldn't be read.
   */
  readonly encryptedReason?: Uint8Array
}

/** A block that failed since the group's last acknowledgement of any block. */
export interface FailedBlock {
  readonly height: Height
  /** how many times the block had failed before the group's last acknowledgement of any block */
  readonly failuresBefore: number
}

/**
 * The state of a group that assumes an outage. It delivers a single block at a time, the probe, until one is
 * acknowledged.
 */
export interface Suspension {
  /** the pause before the next probe */
  readonly delayMs: number
  /**
   * the number of the last lease before the current wait for a probe began. A lease with a higher number is the probe's
   */
  readonly lease: number
  /**
   * The height of a probe that became a dead letter, because it had failed `maxDeliveries` times. The next probe is
   * tried immediately. If that succeeds, the dead letter was the cause of the failures. Otherwise the dead letter is
   * delivered again.
   */
  readonly setAside?: Height
}

export interface GroupSnapshot {
  readonly settings: GroupSettings
  readonly next: SourcePosition
  readonly leases: number
  /** number of the last lease before the group was last moved; undefined if there was none */
  readonly leasesAtMove?: number | undefined
  /** the distinct blocks that have failed since the group's last acknowledgement of any block */
  readonly failedInRow: readonly FailedBlock[]
  readonly suspension?: Suspension
  /** why an admin, or a full list of dead letters, has paused the group; empty if it isn't paused */
  readonly paused: string
  readonly entries: readonly EntryRun[]
  /** the number of blocks that were trimmed, or cut off by a recovery, before they were handled */
  readonly lost: number
  readonly deadLetters: readonly KeyedDeadLetter[]
  readonly deferred: readonly DeferredKey[]
}

export type Settlement = 'done' | 'returned' | 'failed' | 'deadLettered' | 'trimmed'

/**
 * A member's result for some blocks of a lease. In the field `how`, `returned` gives the blocks back without a failure,
 * `failed` counts a failure, `deadLettered` means that the handler has rejected them, and `trimmed` that the source no
 * longer has them.
 */
export interface SettledLease {
  readonly lease: number
  readonly runs: readonly Run[]
  readonly how: Settlement
  /**
   * how long the blocks wait before they are delivered again, in ms @default a delay that increases with each failure;
   * 0 if the blocks didn't fail
   */
  readonly delayMs?: number
  readonly reason: string
}

/** Consecutive blocks of the source. Either all of them are data blocks, or none is. */
export interface SourceBlocks extends Run, Pick<SourcePosition, 'horizon'> {
  readonly isData: boolean
  /** key of each block, 0 for none, if the group's order is `key` */
  readonly keys?: Int32Array
  /** hash of the last block */
  readonly hash: string
}

/** A delivery that a transaction acknowledges. */
export interface HandledBlock {
  readonly height: Height
  readonly fence: number
  /** the hash of the block's key, as an unsigned number */
  readonly key: number
}

export type GroupEvent =
  /** The clock has reached this time. A tick precedes every other event. */
  | { readonly type: 'tick', readonly nowMs: number }
  /**
   * The source's next blocks were read, which directly follow the previous ones. `hasMore` is true if the source
   * already has further blocks.
   */
  | { readonly type: 'source', readonly blocks: readonly SourceBlocks[], readonly hasMore: boolean }
  /** the source has ended: no blocks follow */
  | { readonly type: 'end' }
  /** the source now begins at a later position */
  | { readonly type: 'trim', readonly to: SourcePosition }
  /** a recovery has cut off the source's blocks from `cut` on, and it continues at `to` */
  | { readonly type: 'cut', readonly cut: Height, readonly to: SourcePosition }
  /** A heartbeat of a member that may hold up to `blocks` blocks. `isFirst` is true at the start of a subscription. */
  | { readonly type: 'credit', readonly session: string, readonly blocks: number, readonly isFirst?: boolean }
  /** A member has left the group, or its connection has ended before it could leave. */
  | { readonly type: 'gone', readonly session: string, readonly hasLeft: boolean }
  /** A member reports the results of blocks. If `credit` is given, it is the member's new credit. */
  | {
    readonly type: 'settle',
    readonly id: number,
    readonly session: string,
    readonly leases: readonly SettledLease[],
    readonly credit?: number
  }
  /** deferred blocks were read again */
  | Omit<Extract<GroupCommand, { type: 'recalled' }>, 'type'> & { readonly type: 'recall' }
  /** a transaction that is committed has handled these blocks */
  | { readonly type: 'handled', readonly blocks: readonly HandledBlock[] }
  | { readonly type: 'move', readonly to: SourcePosition }
  /** `retry` delivers these dead letters again. `skip` skips these blocks, whether or not they are dead letters. */
  | { readonly type: 'retry' | 'skip', readonly heights: readonly Height[] }
  | { readonly type: 'change', readonly change: GroupChange & Partial<Pick<GroupSettings, 'fenceBase'>> }
  | { readonly type: 'pause', readonly reason: string }
  | { readonly type: 'resume' }

/** Messages to members, sent once the commands of the same step are committed. */
export type GroupAnswer =
  | {
    readonly type: 'leased',
    readonly session: string,
    readonly lease: number,
    readonly fence: number,
    readonly runs: readonly Run[],
    readonly deliveries: number
  }
  /** The session has lost these blocks. */
  | { readonly type: 'lost', readonly session: string, readonly runs: readonly Run[] }
  /** The source has ended, and all its blocks are done. */
  | { readonly type: 'ended', readonly session: string }
  /** The group's pause has begun or changed. If `pause` is undefined, it has ended. */
  | { readonly type: 'paused', readonly session: string, readonly pause: GroupPause | undefined }
  /**
   * A member's report of results is committed. `lost` lists the reported blocks that another session holds, or has held
   * since, and those whose rejection was refused. The other reported blocks were settled.
   */
  | { readonly type: 'settled', readonly id: number, readonly lost: readonly Run[] }

/** Why a group delivers no records at the moment. */
export interface GroupPause {
  readonly reason: string
  /**
   * True if several records in a row have failed. The group then tries a single record from time to time, and resumes
   * as soon as one succeeds. False if an admin has paused the group, or it has too many dead letters.
   */
  readonly resumesItself: boolean
}

export interface GroupReady {
  readonly commands: readonly GroupCommand[]
  readonly answers: readonly GroupAnswer[]
}

/** The position that a consumer group of Kafka clients has committed in one stream. */
export interface CommittedPosition {
  readonly group: string
  readonly stream: StreamId
  /** the group has processed all blocks below this height */
  readonly height: Height
}
