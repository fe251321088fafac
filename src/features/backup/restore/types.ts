import type { ObjectStore } from '../../archive/store/object-store.js'
import type { Height, HeightRange, Recovery, Signer, StreamId } from '../../../chain/index.js'
import type { Recoverer } from '../../../client/admin/recover.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Runs } from './runs.js'

export interface RestoreOptions {
  /**
   * The number of the run. A stream that this run lacks is taken from an earlier run, so groups and pipelines may skip
   * work: see `maySkip`.
   *
   * @default the newest run that has all streams, or all that `streams` names. A running cluster's damaged streams each
   *   come from the newest run that has them
   */
  readonly run?: number
  /**
   * names or ids of the streams to restore, with their groups and pipelines. A purged stream is only restored if it is
   * named here
   *
   * @default all streams of the cluster that have lost a majority of their shards, or some of their segments
   */
  readonly streams?: readonly string[]
  /**
   * The URL or the directory of the cluster's archive, which all nodes must have as their `archive`. The cluster takes
   * the archive over. Archived segments stay there, and streams also keep the archived segments that are newer than the
   * backup.
   *
   * @default none
   */
  readonly archive?: string | undefined
  /**
   * Takes the archive over although the client has `trustKeys`, which suggests that the restore is only a test (a
   * drill). The original cluster must be gone, or the archive must be a copy.
   *
   * @default false
   */
  readonly takeOver?: boolean | undefined
  /**
   * Accepts an archive in which blocks lack their data although the restored catalog has no erasure of them. That
   * happens if they were erased after the backup was made. The restore requests the erasure of these blocks again.
   * @default false
   */
  readonly acceptErased?: boolean | undefined
  /**
   * The names or ids of streams that keep all their archived segments, even if the cluster then has only some records
   * of a transaction. Use it for input that can't be repeated. Other streams end before the first segment with a record
   * of a transaction that the backup lacks.
   *
   * @default none
   */
  readonly acceptTorn?: readonly string[] | undefined
  /**
   * The keys that sign the recoveries. For each stream, the restore uses the first of these keys that is one of the
   * stream's recovery keys. @default the client's key
   */
  readonly recoveryKeys?: readonly Signer[] | undefined
  /**
   * Removes the retention of the recovered streams, which would otherwise trim the blocks that are too old by now.
   * @default false
   */
  readonly keepAll?: boolean | undefined
  /**
   * A recovery leaves a gap in the heights, so that no lost block's height is used again. This option adds the given
   * number of heights to that gap. @default 0
   */
  readonly skip?: number | undefined
  /** most bytes to read from the backup per second @default unlimited */
  readonly bytesPerSecond?: number | undefined
  /**
   * Is called before anything changes, and may throw to stop the restore. It isn't called for copies, or if there is
   * nothing to do. If the restore has several stages, it is called before each of them.
   */
  readonly onPlan?: ((plan: RestorePlan) => void | Promise<void>) | undefined
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

/** A partition, or an internal stream. */
export interface StreamPart {
  readonly name: string
  readonly stream: StreamId
  /**
   * the name of the user's stream that this one belongs to; empty if it serves the whole cluster, as for Kafka's groups
   */
  readonly partOf: string
}

export interface PlannedStream extends StreamPart {
  /**
   * What the restore does with the stream:
   * - `recover`: its last segment has lost a majority of its shards, so a recovery key seals that segment;
   * - `return`: it was purged, so it is added to the catalog again, and then recovered;
   * - `add`: it is a partition that was added after the backup, so it is added to the catalog, and then recovered. It
   *   is empty if `cut` is 0;
   * - `complete`: it only gets the segments that no node has.
   */
  readonly action: 'recover' | 'return' | 'add' | 'complete'
  /**
   * The number of the run from which the stream is restored. It is undefined if no run has the stream, which then only
   * keeps the blocks that the nodes still have.
   */
  readonly run: number | undefined
  /** the height after the last block that the restored stream keeps */
  readonly cut: Height
  /** size of the backed-up segments that its retention will trim immediately, in bytes */
  readonly trimmedBytes: number
  /** number of its segments that stay in the archive */
  readonly archived: number
  /**
   * the number of archived blocks after `cut` that are left out, because their segments have records of transactions
   * from after the backup, or follow such a segment
   */
  readonly cutOff: number
  /**
   * True if this stream may have the records of a transaction while other streams lack theirs, or the reverse, because
   * the streams are restored to different moments.
   */
  readonly mayTear: boolean
  /**
   * True if this stream may be set back further than the groups and pipelines that write to it. They don't repeat that
   * work, so its results and dead letters are lost.
   */
  readonly maySkip: boolean
  /** the blocks whose erasure is requested again, because the archive lacks their data */
  readonly erased: readonly HeightRange[]
}

export interface SkippedStream {
  readonly name: string
  /** why, and what to do */
  readonly reason: string
}

export interface RestorePlan {
  readonly run: number
  /**
   * The restored streams have everything that was acknowledged before this time. It is undefined if no such time is
   * known: if a run has a hole, a stream is in no run or is skipped, or only stopped nodes were backed up.
   */
  readonly moment: Date | undefined
  /** Is set if the restore has passed over the newest run: its number, and the streams and heights that it lacks. */
  readonly newer?: { readonly run: number, readonly lacks: readonly string[] } | undefined
  readonly streams: readonly PlannedStream[]
  readonly skipped: readonly SkippedStream[]
  /**
   * Is set if the run may have only some records of a transaction: the reason for that, and the number of the newest
   * run that has all streams and no partial transaction.
   */
  readonly torn?: { readonly reason: string, readonly consistentRun: number | undefined } | undefined
  /** the number of partitions and internal streams that later stages will plan; absent in the last stage */
  readonly later?: number
  /** the archived streams that the catalog lacks, and that aren't restored */
  readonly unknown: ReadonlyArray<Pick<StreamPart, 'name' | 'stream'>>
}

export interface RestoreProgress {
  /** how many partitions and internal streams are completely restored (`streams`), out of how many in total (`of`) */
  readonly streams: number
  readonly of: number
  /** bytes that were read from the backup */
  readonly bytes: number
}

export interface RestoredStream extends StreamPart {
  /** its last recovery; undefined for a copy, and for a stream that needed none */
  readonly recovery: Recovery | undefined
  /** the heights of segments that neither a node, the archive nor the backup has intact. Reads of them fail */
  readonly missing: readonly HeightRange[]
}

export interface RestoreReport extends Omit<RestorePlan, 'streams' | 'unknown' | 'later'> {
  /**
   * the restored streams, including those of groups and pipelines, and those that an interrupted earlier call has
   * restored
   */
  readonly streams: readonly RestoredStream[]
  /** the names of the streams that this call has restored, and for which {@link PlannedStream.maySkip} is true */
  readonly maySkip: readonly string[]
  /** why files of the backup could not be used */
  readonly damage: readonly string[]
  /** the backup that was made after the recoveries: the number of its run, or why none was made */
  readonly backup?: { readonly run: number } | { readonly omitted: string }
}

/** What the steps of a restore share. */
export interface Restoring {
  readonly client: CoreClient
  /** asks the members about all streams, so that the streams share one wait for members that are starting */
  readonly surveyor: Pick<Recoverer, 'expectStartingMembers' | 'survey' | 'missing'>
  readonly runs: Runs
  readonly archive: ObjectStore | undefined
  readonly options: RestoreOptions
  readonly signal: AbortSignal
  /** Reports bytes that were read from the backup, and waits until they fit into the rate. */
  readonly onRead: (bytes: number) => Promise<void>
  /** Reports how many streams are restored. */
  readonly onDone: (streams: number, of: number) => void
}
