import type { ObjectStore } from '../../archive/store/object-store.js'
import type { Height, HeightRange, Recovery, Settings, Signer, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { Runs } from './runs.js'

export interface RestoreOptions {
  /** number of the run. A stream that it lacks is taken from an earlier one @default the newest one */
  readonly run?: number | undefined
  /**
   * names or ids of the streams to restore, with their groups and pipelines. A purged stream returns only if it is
   * named here
   *
   * @default all streams of the cluster that lack a majority or segments
   */
  readonly streams?: readonly string[] | undefined
  /**
   * Creates copies with this text before their names instead, also in another cluster. A copy has a new id, new times
   * and tokens, and no groups. The text may be empty.
   *
   * @default none
   */
  readonly prefix?: string | undefined
  /**
   * The URL or the directory of the cluster's archive, which all nodes must have as their `archive`. The cluster takes
   * it over. Its segments stay there, and streams keep those that are more recent than the backup.
   *
   * @default none
   */
  readonly archive?: string | undefined
  /**
   * Takes the archive although the client has `trustKeys`, as in a drill. The original cluster must be gone, or the
   * archive must be a copy.
   *
   * @default false
   */
  readonly takeOver?: boolean | undefined
  /**
   * requests the erasure of the blocks whose data the archive lacks, and that the catalog doesn't know @default false
   */
  readonly acceptErased?: boolean | undefined
  /**
   * names or ids of streams that keep all their archived segments, for input that can't be repeated. Other streams end
   * before the first segment with a record of a transaction that the backup lacks
   *
   * @default none
   */
  readonly acceptTorn?: readonly string[] | undefined
  /** sign the recoveries, each stream's with the first key that it names @default the client's key */
  readonly recoveryKeys?: readonly Signer[] | undefined
  /** removes the retention of the recovered streams, which would trim what is too old by now @default false */
  readonly keepAll?: boolean | undefined
  /** heights to add to each gap @default 0 */
  readonly skip?: number | undefined
  /** most bytes to read from the backup per second @default unlimited */
  readonly bytesPerSecond?: number | undefined
  /** called before anything changes, unless there is nothing to do or these are copies; it may throw to stop */
  readonly onPlan?: ((plan: RestorePlan) => void | Promise<void>) | undefined
  readonly onProgress?: ((progress: RestoreProgress) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

/** A partition, or an internal stream. */
export interface StreamPart {
  readonly name: string
  readonly stream: StreamId
  /** the name of the user's stream that it is part of; empty if it serves the whole cluster, as for Kafka's groups */
  readonly partOf: string
}

export interface PlannedStream extends StreamPart {
  /**
   * - `recover`: its last segment has lost its majority, and gets a recovery's seal;
   * - `return`: it is purged, and is named again before that;
   * - `add`: it is a partition that was added after the backup, and is named before that. It is empty if `cut` is 0;
   * - `complete`: it only gets the segments that no node has.
   */
  readonly action: 'recover' | 'return' | 'add' | 'complete'
  /** the run that it comes from; undefined if none has it, so that only what the nodes have remains */
  readonly run: number | undefined
  /** the height after its last remaining block */
  readonly cut: Height
  /** size of the backed-up segments that its retention will trim immediately, in bytes */
  readonly trimmedBytes: number
  /** number of its segments that stay in the archive */
  readonly archived: number
  /** number of archived blocks after `cut` that are left out, because transactions after the backup wrote to them */
  readonly cutOff: number
  /** true if it may have only its part of a transaction, or lack it, because others end at another moment */
  readonly mayTear: boolean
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
  /** everything that was acknowledged before this time is in the run */
  readonly moment: Date
  readonly streams: readonly PlannedStream[]
  readonly skipped: readonly SkippedStream[]
  /** set if the run may have parts of transactions: why, and the newest run that is complete and consistent */
  readonly torn?: { readonly reason: string, readonly consistentRun: number | undefined } | undefined
  /** the archived streams that the catalog lacks, and that aren't restored */
  readonly unknown: ReadonlyArray<Pick<StreamPart, 'name' | 'stream'>>
}

export interface RestoreProgress {
  /** number of partitions and internal streams that are completely restored, and of all */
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
  /** the lists that a purged stream had. They are empty now, because later revocations didn't reach them */
  readonly formerLists?: Pick<Settings, 'writers' | 'readers' | 'admins'>
}

export interface RestoreReport extends Omit<RestorePlan, 'streams' | 'unknown'> {
  /** includes the streams of groups and pipelines, and those of an earlier call that this one repeats */
  readonly streams: readonly RestoredStream[]
  /** why files of the backup could not be used */
  readonly damage: readonly string[]
  /** the backup that follows recoveries: its number, or why there is none */
  readonly backup?: { readonly run: number } | { readonly omitted: string }
}

/** What the steps of a restore share. */
export interface Restoring {
  readonly client: CoreClient
  readonly runs: Runs
  readonly archive: ObjectStore | undefined
  readonly options: RestoreOptions
  readonly signal: AbortSignal
  /** Reports bytes that were read from the backup, and waits until they fit into the rate. */
  readonly onRead: (bytes: number) => Promise<void>
  /** Reports how many streams are restored. */
  readonly onDone: (streams: number, of: number) => void
}
