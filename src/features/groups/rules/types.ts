/** A group's events, commands and answers to members. */
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'
import type { Run } from '../../../chain/heights.js'

/**
 * `any`: any free member gets the next block; `key`: a key's blocks are processed in order; `strict`: all blocks are
 * processed in order
 */
export type GroupOrder = 'any' | 'key' | 'strict'

/** Settings that an admin can change. */
export type GroupChange = Partial<Pick<GroupSettings, 'sessionTimeoutMs' | 'maxDeliveries'>>

export interface GroupSettings {
  /** the stream whose blocks are delivered */
  readonly source: StreamId
  /** never changes: blocks that were completed out of order can't be put into one */
  readonly order: GroupOrder
  /** session timeout: how long a member may be silent before its blocks are given to others */
  readonly sessionTimeoutMs: number
  /** after so many failures a block becomes a dead letter; 0: never */
  readonly maxDeliveries: number
  /** added to a lease's number to get its fencing token: larger in a group that was created again or recovered */
  readonly fenceBase: number
}

/**
 * A position in the source, with the hash of the block below it: another stream with the same name has another hash
 * there.
 */
export interface SourcePosition {
  readonly height: Height
  /** 64 hex digits */
  readonly hash: string
  /** among the survivors of a compacted source: deletes below this height don't concern the group, or were reported */
  readonly horizon?: Height | undefined
}

/** A committed command. The group's state follows from these alone. */
export type GroupCommand =
  | { readonly type: 'created', readonly settings: GroupSettings, readonly start: SourcePosition }
  /**
   * data blocks below `to.height` were read; `keys` are theirs in their order, 0 for none, if the group's order is
   * `key`
   */
  | { readonly type: 'taken', readonly runs: readonly Run[], readonly keys: Int32Array, readonly to: SourcePosition }
  | { readonly type: 'leased', readonly session: string, readonly runs: readonly Run[] }
  | { readonly type: 'acked', readonly runs: readonly Run[] }
  /**
   * `most`: most of these blocks in their next lease; 0: any number. `isPostponed`: a handler chose the delay, so the
   * failure doesn't suggest that other blocks fail as well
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
   * `token` is the block's, empty if it can no longer be read. `failed`: the block failed `maxDeliveries` times, its
   * handler didn't reject it. `reason` may quote the block, so only `encryptedReason` is stored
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
  /** an admin has skipped these blocks, dead letters or not */
  | { readonly type: 'skipped', readonly runs: readonly Run[] }
  /** the source has trimmed these, and everything from the group's position up to `to`, before they were handled */
  | { readonly type: 'trimmed', readonly runs: readonly Run[], readonly to: SourcePosition }
  | { readonly type: 'moved', readonly to: SourcePosition }
  /**
   * these keys have so many waiting blocks that the later ones leave the state: they are read again once the earlier
   * ones are done
   */
  | { readonly type: 'deferred', readonly keys: readonly KeyFrom[] }
  /** deferred blocks of these keys were read again up to a height: `runs` were found, and `keys` are theirs */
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
   * Several blocks in a row failed and none was acknowledged, so the blocks aren't the cause. After `delayMs` the group
   * hands out a single block, until one is acknowledged. `reason` may quote a block, so it isn't stored
   */
  | { readonly type: 'suspended', readonly reason?: string, readonly delayMs: number }
  /** dead letters that failed only while nothing succeeded: each is delivered once more */
  | { readonly type: 'restored', readonly runs: readonly Run[] }
  /** transactions that acknowledge blocks may write to these streams too */
  | { readonly type: 'targets', readonly targets: readonly StreamId[] }
  | { readonly type: 'snapshot', readonly snapshot: GroupSnapshot }

/** A key, and the height from which its blocks are meant. */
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
  /** key of each block, 0 for none, if the group's order is `key` */
  readonly keys?: Int32Array
  /** number of the last lease, 0 if there was none */
  readonly lease: number
  /** the session that holds them, or held them last */
  readonly session: string
  readonly isLeased: boolean
  readonly failures: number
  /**
   * most blocks of the next lease; 0: any number. A member died while holding them, and one of them may be the cause
   */
  readonly most: number
}

export interface EntryRun extends AlikeRun {
  /** remaining delay, counted from when this was written */
  readonly delayMs: number
}

/** A block that failed too often or was rejected, until an admin retries or skips it. */
export interface KeyedDeadLetter {
  readonly height: Height
  /** 0 for none */
  readonly key: number
  /** of the block, empty if it can't be read any longer */
  readonly token: string
  /** when it became a dead letter: distinguishes it from an earlier one of the same block */
  readonly timestamp: Timestamp
  readonly deliveries: number
  /** see `encryptReason`; undefined if the block couldn't be read */
  readonly encryptedReason?: Uint8Array
}

/** A block that failed since the last acknowledgement. */
export interface FailedBlock {
  readonly height: Height
  /** how often it had failed before that */
  readonly failuresBefore: number
}

/** The state of a group that delivers a single block at a time, until one is acknowledged. */
export interface Suspension {
  /** pause before the next block */
  readonly delayMs: number
  /** number of the last lease before this pause: a later one is the single block's */
  readonly lease: number
  /**
   * A single block that became a dead letter because it had failed `maxDeliveries` times before. If the next one, which
   * is tried immediately, succeeds, this one caused the failures; otherwise it comes back
   */
  readonly setAside?: Height
}

export interface GroupSnapshot {
  readonly settings: GroupSettings
  readonly next: SourcePosition
  readonly leases: number
  /** number of the last lease before the group was last moved; undefined if there was none */
  readonly leasesAtMove?: number | undefined
  readonly targets?: readonly StreamId[] | undefined
  /** different blocks that failed since the last acknowledgement */
  readonly failedInRow: readonly FailedBlock[]
  readonly suspension?: Suspension
  /** why an admin, or a full list of dead letters, has paused the group; empty if it isn't paused */
  readonly paused: string
  readonly entries: readonly EntryRun[]
  /** blocks that were trimmed, or cut off by a recovery, before they were handled */
  readonly lost: number
  readonly deadLetters: readonly KeyedDeadLetter[]
  readonly deferred: readonly DeferredKey[]
}

export type Settlement = 'done' | 'returned' | 'failed' | 'deadLettered' | 'trimmed'

/**
 * The result of blocks of a lease: `failed` counts as a failure, `deadLettered` was rejected by the member, `trimmed`
 * is no longer in the source.
 */
export interface SettledLease {
  readonly lease: number
  readonly runs: readonly Run[]
  readonly how: Settlement
  /** how long they wait before they are delivered again @default increases with each failure; 0 if they didn't fail */
  readonly delayMs?: number
  readonly reason: string
}

/** Consecutive blocks of the source: either all data, or none. */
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
  /** the hash of its key, as an unsigned number */
  readonly key: number
}

export type GroupEvent =
  /** the present time; comes before all other events of that time */
  | { readonly type: 'tick', readonly nowMs: number }
  /** more of the source, directly after the previous blocks; `hasMore`: the next blocks already exist */
  | { readonly type: 'source', readonly blocks: readonly SourceBlocks[], readonly hasMore: boolean }
  /** the source has ended: no blocks follow */
  | { readonly type: 'end' }
  /** the source now begins at a later position */
  | { readonly type: 'trim', readonly to: SourcePosition }
  /** a recovery has cut off the source's blocks from `cut` on, and it continues at `to` */
  | { readonly type: 'cut', readonly cut: Height, readonly to: SourcePosition }
  /** a heartbeat of a member that may hold up to `blocks` blocks; `isFirst`: it has received nothing yet */
  | { readonly type: 'credit', readonly session: string, readonly blocks: number, readonly isFirst?: boolean }
  /** a member left, or its connection ended without that */
  | { readonly type: 'gone', readonly session: string, readonly hasLeft: boolean }
  /** all leases that one message of a member settles, and its new credit @default unchanged */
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
  /** a transaction that writes to these streams is about to be decided */
  | { readonly type: 'writing', readonly targets: readonly StreamId[] }
  | { readonly type: 'move', readonly to: SourcePosition }
  /** dead letters are redelivered, or any block is skipped */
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
  /** the session no longer holds these */
  | { readonly type: 'lost', readonly session: string, readonly runs: readonly Run[] }
  /** the source has ended, and all of it is done */
  | { readonly type: 'ended', readonly session: string }
  /** the group's pause has begun, changed or, without `pause`, ended */
  | { readonly type: 'paused', readonly session: string, readonly pause: GroupPause | undefined }
  /** `lost`: blocks that another session has by now, or has had since; everything else was settled as requested */
  | { readonly type: 'settled', readonly id: number, readonly lost: readonly Run[] }

/** Why a group delivers no blocks at the moment. */
export interface GroupPause {
  readonly reason: string
  /**
   * `true`: blocks failed in a row, and the group resumes as soon as a single one, which it tries from time to time,
   * succeeds. `false`: an admin has to resume it
   */
  readonly resumesItself: boolean
}

export interface GroupReady {
  readonly commands: readonly GroupCommand[]
  readonly answers: readonly GroupAnswer[]
}

/** How far a group of Kafka clients is in one stream. */
export interface CommittedPosition {
  readonly group: string
  readonly stream: StreamId
  /** all below it is done */
  readonly height: Height
}
