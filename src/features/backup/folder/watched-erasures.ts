/**
 * The erasures whose data a backup may still have, in older runs or in a bucket's versions of deleted files. A version
 * can't be read, so each one counts that was uploaded while a file of the backup could still have the data. The file
 * `watched-erasures` says until when that was.
 */
import { isDeepStrictEqual } from 'node:util'
import { timeOfObjectId } from '../../archive/store/layout.js'
import { lockEndsOf } from '../../archive/store/retained.js'
import { systemClock } from '../../../base/clock.js'
import { InvalidBackupError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { fromText, toText } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { countsAsKept } from './manifest.js'
import { lastLockEndOf, removeRetained } from './retained-files.js'
import type { ListedObject } from '../../archive/store/object-store.js'
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'
import type { LeftInBackup } from '../../../chain/pb/catalog.pb.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { BackupFolder } from './backup-folder.js'
import type { RetainedFiles } from './retained-files.js'

const KEY = 'watched-erasures'
/** matches the names of the files with records */
const ID_OF_FILE = /-([0-9a-f]{30})\.(?:segment|frames|part)$/

/** The streams that the catalog knows. One that has returned was purged, and then restored. */
type ExistingStreams = ReadonlyMap<StreamId, { readonly hasReturned?: boolean | undefined }>

/**
 * The erasures or searches of one stream that one run has applied. With the cluster's id as its stream, an entry is
 * about all erasures after a restore, and about the files of all streams.
 */
export interface WatchedErasures {
  readonly stream: StreamId
  /** the streams whose files had the data: the stream itself, and its companions */
  readonly files: readonly StreamId[]
  /** they became due at this height in the catalog, or later */
  readonly since: Height
  /** they became due below this height */
  readonly below: Height
  /**
   * When no file had the data any longer. It is undefined while the files have records that a search couldn't see,
   * because a file that is rewritten for another erasure keeps those records.
   */
  readonly cleanAt?: Timestamp
}

/** Begins to watch erasures that have just been applied to the files. */
export async function watchErasures (
  folder: BackupFolder,
  applied: ReadonlyArray<Omit<WatchedErasures, 'cleanAt'>>
): Promise<void> {
  if (applied.length > 0) {
    await writeWatched(folder, [...await readWatched(folder), ...applied])
  }
}

/** Returns for each stream the height in the catalog from which its erasures may still wait for older runs. */
export async function unsettledSince (folder: BackupFolder): Promise<Map<StreamId, Height>> {
  const unsettled = (await readWatched(folder)).filter(({ cleanAt }) => cleanAt == null)
  const byStream = Map.groupBy(unsettled, ({ stream }) => stream)

  return new Map([...byStream].map(([stream, own]) => [stream, firstDueOf(own)]))
}

function firstDueOf (watched: readonly WatchedErasures[]): Height {
  return watched.reduce((first, { since }) => Math.min(first, since), Infinity)
}

/**
 * Returns the height in the catalog from which erasures wait for the runs from before a restore; undefined if none do.
 *
 * An interrupted run may have copied the results of a pipeline that the restored catalog doesn't know. The earlier runs
 * share its files, so these are only certain to be deleted once the oldest run is a complete one of the new nodes.
 */
export async function formerRunsSince (folder: BackupFolder, state: CatalogState): Promise<Height | undefined> {
  const { restoredAt } = partOf(state, members)
  if (restoredAt == null) {
    return undefined
  }
  const watched = (await readWatched(folder)).find(({ stream }) => stream === folder.cluster)
  if (watched == null) {
    return undefined
  }
  const oldest = await folder.manifest((await folder.runs())[0])

  return oldest.catalog.end <= restoredAt || !countsAsKept(oldest) ? watched.since : undefined
}

/**
 * Deletes the versions that watched erasures wait for, as far as the bucket allows, and reports the others.
 *
 * @param unsearched - for each stream whose older runs are still to expire, the height in the catalog from which its
 *   erasures wait for that. The files of these runs will become versions then
 */
export async function retainedErasures (
  folder: BackupFolder,
  unsearched: ReadonlyMap<StreamId, Height>,
  existing: ExistingStreams
): Promise<LeftInBackup[]> {
  const now = systemClock.nowMicros()
  const before = await readWatched(folder)
  // With retention and regular erasures, some search of a stream always waits. The earlier erasures must end anyway.
  const waitsForRuns = ({ stream, below }: WatchedErasures): boolean => below > (unsearched.get(stream) ?? Infinity)
  const watched = before.map(one => waitsForRuns(one) ? one : { ...one, cleanAt: one.cleanAt ?? now })
  const mayHaveData = (version: ListedObject, { cleanAt = Infinity }: WatchedErasures): boolean =>
    uploadTimeOf(version) <= cleanAt
  const finder = new VersionFinder(folder, existing)
  const stillWatched: WatchedErasures[] = []
  const left: LeftInBackup[] = []
  for (const [stream, own] of Map.groupBy(watched, ({ stream }) => stream)) {
    const versions = await finder.versionsOf(stream, own.flatMap(({ files }) => files))
    const waiting = own.filter(one => versions.length > 0 && mayHaveData(versions[0]!, one))
    stillWatched.push(...own.filter(one => waitsForRuns(one) || waiting.includes(one)))
    if (waiting.length > 0) {
      const [firstMs] = await lockEndsOf(folder.store, [versions[0]!]) as [number]
      const isLocked = firstMs * 1000 > systemClock.nowMicros()
      const awaited = versions.filter(version => mayHaveData(version, waiting.at(-1)!))
      const lockedUntil = isLocked ? await lastLockEndOf(folder.store, awaited) * 1000 : 0
      left.push({ stream, since: firstDueOf(waiting), lockedUntil })
    }
  }
  if (!isDeepStrictEqual(stillWatched, before)) {
    await writeWatched(folder, stillWatched)
  }

  return left
}

/** Deletes the versions of files with records as far as the bucket allows, and finds the others. */
class VersionFinder {
  readonly #folder: BackupFolder
  readonly #existing: ExistingStreams
  #all: Promise<RetainedFiles> | undefined

  constructor (folder: BackupFolder, existing: ExistingStreams) {
    this.#folder = folder
    this.#existing = existing
  }

  /** Returns the versions that can't be deleted yet, the oldest first. The parameters are as in `WatchedErasures`. */
  async versionsOf (stream: StreamId, files: readonly StreamId[]): Promise<ListedObject[]> {
    const retained = await this.#retainedOf(stream, files)
    const versions = retained.flatMap(([, own]) => own).filter(({ key }) => ID_OF_FILE.test(key))

    return versions.sort((a, b) => uploadTimeOf(a) - uploadTimeOf(b))
  }

  async #retainedOf (
    stream: StreamId,
    files: readonly StreamId[]
  ): Promise<Array<[StreamId, readonly ListedObject[]]>> {
    const { store, cluster } = this.#folder
    const named = this.#existing.get(stream)
    if (stream !== cluster && named != null && named.hasReturned !== true) {
      const each = await inParallel([...new Set(files)], 1, async id => [...await removeRetained(store, id)])
      return each.flat()
    }
    this.#all ??= removeRetained(store)

    // The companion of a purged stream may be unknown by now, and so may the partitions that haven't returned with it.
    // So the files of all purged streams count.
    return [...await this.#all].filter(([id]) => stream === cluster || files.includes(id) || !this.#existing.has(id))
  }
}

/** The time is by the clock of the backup's process, like `cleanAt`. */
function uploadTimeOf ({ key }: ListedObject): Timestamp {
  return timeOfObjectId(ID_OF_FILE.exec(key)![1]!)
}

/** Returns them in the order in which they were applied. @throws {InvalidBackupError} if the file is damaged */
async function readWatched (folder: BackupFolder): Promise<WatchedErasures[]> {
  const content = await folder.readChecked(KEY)
  if (content instanceof Error) {
    // Without the saved catalog, the next run watches all erasures again.
    throw new InvalidBackupError(
      `${folder.pathOf(KEY)} is damaged. Delete it together with catalog.state, and run catenary backup again`,
      { cause: content }
    )
  }

  return content == null ? [] : JSON.parse(toText(content)) as WatchedErasures[]
}

async function writeWatched (folder: BackupFolder, watched: readonly WatchedErasures[]): Promise<void> {
  await folder.writeChecked(KEY, fromText(JSON.stringify(watched)))
}
