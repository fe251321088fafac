import type { ArchiveSource } from '../sources/archive-source.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { Height, HeightRange, Recovery, Settings, Signer, StreamId } from '../../../chain/index.js'
import type { Recoverer } from '../../../client/admin/recover.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { Manifest } from '../folder/manifest.js'

export interface RestoreOptions {
  /**
   * The number of the run from which the `streams` are taken. It replaces the recorded run of a stream that still waits
   * for its restore. It can't be used without `streams`.
   *
   * @default the recorded run. For a purged stream, the newest run that has all its parts
   */
  readonly run?: number
  /**
   * names or ids of the streams to restore, with their groups and pipelines. A purged stream is only restored if it is
   * named here
   *
   * @default all streams that wait for a restore, or have lost a majority of their copies or some of their segments
   */
  readonly streams?: readonly string[]
  /**
   * The URL or the directory of the cluster's archive, which all nodes must have as their `archive`. The cluster takes
   * the archive over. Archived segments stay there.
   *
   * @default none
   */
  readonly archive?: string | undefined
  /**
   * Once the streams accept writes, read the segments that stay in the archive, and report the damaged ones.
   *
   * @default true
   */
  readonly checkArchive?: boolean
  /** Is called with the number of these segments, before they are read. The restore is otherwise finished by then. */
  readonly onArchiveCheck?: ((segments: number) => void) | undefined
  /**
   * Takes the archive over although the client has `trustKeys`, which suggests that the restore is only a test (a
   * drill). The original cluster must be gone, or the archive must be a copy.
   *
   * @default false
   */
  readonly takeOver?: boolean | undefined
  /**
   * Accepts an archive in which records lack their data although the restored catalog has no erasure of them. That
   * happens if they were erased after the backup was made. The restore requests the erasure of these records again.
   * @default false
   */
  readonly acceptErased?: boolean | undefined
  /**
   * Accepts that the restored streams lack records that the archive has. The objects of these records stay in the
   * archive: see `leftOut` in the plan. It also lets a repair cut off records that an earlier recovery has kept, if
   * neither the backup nor a node has them. @default false
   */
  readonly acceptLoss?: boolean | undefined
  /**
   * The keys that sign the recoveries. For each stream, the restore uses the first of these keys that is one of the
   * stream's recovery keys. @default the client's key
   */
  readonly recoveryKeys?: readonly Signer[] | undefined
  /**
   * If false, the recovered streams lose their retention, which would trim the records that are too old by now.
   * @default true
   */
  readonly retention?: boolean
  /**
   * A recovery leaves a gap in the heights, so that no lost record's height is used again. This option adds the given
   * number of heights to that gap. @default 0
   */
  readonly skip?: number | undefined
  /** most bytes to read from the backup per second @default unlimited */
  readonly bytesPerSecond?: number | undefined
  /**
   * Is called before anything changes, and may throw to stop the restore. It isn't called if there is nothing to
   * do. If the restore has several stages, it is called before each of them.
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
   * - `restore`: it was lost with its cluster, and continues where its run ends;
   * - `return`: it was purged, so it is added to the catalog again, and continues where its run ends;
   * - `recover`: its last segment has lost a majority of its copies, so it continues with the most that any source has;
   * - `complete`: it only gets the segments that no node has.
   *
   * The last two are repairs. They also finish a restore that was interrupted after the stream's recovery.
   */
  readonly action: 'restore' | 'return' | 'recover' | 'complete'
  /** true if the action only finishes an interrupted restore of this stream; otherwise absent */
  readonly isResumed?: boolean
  /**
   * The number of the run from which the stream is restored. It is undefined if no run has the stream, which then only
   * keeps the records that the nodes still have.
   */
  readonly run: number | undefined
  /** the height after the last record that the restored stream keeps */
  readonly cut: Height
  /** size of the backed-up segments that its retention will trim immediately, in bytes */
  readonly trimmedBytes: number
  /** number of its segments that stay in the archive */
  readonly archived: number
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
  /** the records whose erasure is requested again, because the archive lacks their data */
  readonly erased: readonly HeightRange[]
}

export interface SkippedStream {
  readonly name: string
  /** why, and what to do */
  readonly reason: string
}

/** The records of a partition that the archive has from after the restored run. */
export interface LaterRecords extends Pick<StreamPart, 'name' | 'stream'> {
  /** false if the partition was created after the newest run, so that the restored cluster doesn't know it */
  readonly isRestored: boolean
  /** the number of these records, including erased ones */
  readonly records: number
  /** a command line for a POSIX shell that appends these records again after the restore */
  readonly command: string
}

/** The peer ids that a purged stream has listed in its run. It doesn't get these permissions back. */
export interface FormerLists extends Pick<StreamPart, 'name'>, Pick<Settings, 'writers' | 'readers' | 'admins'> {}

export interface RestorePlan {
  /** the number of the restored run; undefined if streams are only repaired */
  readonly run: number | undefined
  /**
   * The restored streams have everything that was acknowledged before this time. It is undefined if no such time is
   * known: if a run has a hole, a stream is skipped, only stopped nodes were backed up, or `run` is undefined.
   */
  readonly moment: Date | undefined
  readonly streams: readonly PlannedStream[]
  readonly skipped: readonly SkippedStream[]
  /**
   * Is set if the run may have only some records of a transaction: the reason for that, and the number of the newest
   * run that has all streams and no partial transaction.
   */
  readonly torn?: { readonly reason: string, readonly consistentRun: number | undefined } | undefined
  /** the number of partitions and internal streams that later stages will plan; absent in the last stage */
  readonly later?: number
  /** the archived records that aren't restored */
  readonly leftOut: readonly LaterRecords[]
  readonly formerLists: readonly FormerLists[]
  /** is set if 0.4.0 has written the archive. It is then only read, and the nodes get its segments */
  readonly copiesArchive?: true
}

export interface RestoreProgress {
  /** how many partitions and internal streams are completely restored (`streams`), out of how many in total (`of`) */
  readonly streams: number
  readonly of: number
  /** bytes that were read from the backup */
  readonly bytes: number
}

export interface RestoredStream extends StreamPart, Pick<PlannedStream, 'isResumed'> {
  readonly action: PlannedStream['action']
  /** its last recovery; undefined if it has had none */
  readonly recovery: Recovery | undefined
  /** the heights of segments that neither a node, the archive nor the backup has intact. Reads of them fail */
  readonly missing: readonly HeightRange[]
}

export interface RestoreReport extends Omit<RestorePlan, 'streams' | 'later'> {
  /** the streams that this call has restored or repaired, including those of groups and pipelines */
  readonly streams: readonly RestoredStream[]
  /** the names of the streams that this call has restored, and for which {@link PlannedStream.maySkip} is true */
  readonly maySkip: readonly string[]
  /** why files of the backup or of the archive could not be used, or why a stream has kept its retention */
  readonly damage: readonly string[]
  /**
   * After a migration from 0.4.0, the names of the streams with results of a pipeline whose source is purged or
   * unknown. No erasure in another stream reaches these results. It is absent if there are none.
   */
  readonly untraced?: readonly string[]
  /** the backup that was made after the recoveries: the number of its run, or why none was made */
  readonly backup?: { readonly run: number } | { readonly omitted: string }
}

/** What the steps of a restore share. */
export interface Restoring {
  readonly client: CoreClient
  /** serves all streams, so that they share one wait for members that are starting */
  readonly recoverer: Recoverer
  /** the catalog's state when the call began */
  readonly state: CatalogState
  readonly folder: BackupFolder
  /** Returns the state of the catalog in a run. */
  readonly catalogOf: (run: Manifest) => Promise<CatalogState>
  readonly archive: ObjectStore | undefined
  /** true if the archive is only read, so that no segment can stay there */
  readonly copiesArchive: boolean
  readonly options: RestoreOptions
  readonly signal: AbortSignal
  /** Reports bytes that were read from the backup, and waits until they fit into the rate. */
  readonly onRead: (bytes: number) => Promise<void>
  /** collects the problems for {@link RestoreReport.damage} */
  readonly damage: Set<string>
  /** collects the segments that stay in the archive */
  readonly archived: Map<StreamId, ArchivedRange>
}

/** The segments of a partition with the numbers `[from, below)`. */
interface ArchivedRange {
  readonly name: string
  readonly source: Pick<ArchiveSource, 'isDamaged'>
  readonly from: number
  readonly below: number
}
