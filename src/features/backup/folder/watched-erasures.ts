/**
 * The erasures whose data a bucket may still have in versions of deleted files. A version can't be read, so each one
 * counts that was uploaded before the backup had applied the erasure. The file `watched-erasures` has these times.
 */
import { timeOfObjectId } from '../../archive/store/layout.js'
import { lockEndsOf } from '../../archive/store/retained.js'
import { systemClock } from '../../../base/clock.js'
import { groupBy } from '../../../base/group-by.js'
import { fromText, toText } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { countsAsKept } from './manifest.js'
import { removeRetained } from './retained-files.js'
import type { ListedObject } from '../../archive/store/object-store.js'
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'
import type { LeftInBackup } from '../../../chain/pb/catalog.pb.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { BackupFolder } from './backup-folder.js'

const KEY = 'watched-erasures'
/** matches the names of the files with records */
const ID_OF_FILE = /-([0-9a-f]{30})\.(?:segment|frames|part)$/

/**
 * The erasures of one stream that one run has applied. With the cluster's id as its stream, an entry is about all
 * erasures after a restore, and about the files of all streams.
 */
export interface WatchedErasures {
  readonly stream: StreamId
  /** the streams whose files had the data: the stream itself, and its companions */
  readonly files: readonly StreamId[]
  /** they became due at this height in the catalog, or later */
  readonly since: Height
  readonly appliedAt: Timestamp
}

/** Begins to watch erasures that have just been applied to the files. */
export async function watchErasures (
  folder: BackupFolder,
  applied: ReadonlyArray<Omit<WatchedErasures, 'appliedAt'>>
): Promise<void> {
  if (applied.length > 0) {
    const appliedAt = systemClock.nowMicros()
    await writeWatched(folder, [...await readWatched(folder), ...applied.map(one => ({ ...one, appliedAt }))])
  }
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
 * @param unsearched - the streams whose older runs are still to expire. Their files will become versions then
 */
export async function retainedErasures (
  folder: BackupFolder,
  unsearched: ReadonlySet<StreamId>
): Promise<LeftInBackup[]> {
  const watched = await readWatched(folder)
  const stillWatched: WatchedErasures[] = []
  const left: LeftInBackup[] = []
  for (const [stream, own] of groupBy(watched, ({ stream }) => stream)) {
    const streams = stream === folder.cluster ? [undefined] : own.flatMap(({ files }) => files)
    const versions = await versionsWithRecords(folder, streams)
    const waiting = own.filter(({ appliedAt }) => versions.length > 0 && uploadTimeOf(versions[0]!) < appliedAt)
    stillWatched.push(...unsearched.has(stream) ? own : waiting)
    if (waiting.length > 0) {
      const newest = versions.findLast(version => uploadTimeOf(version) < waiting.at(-1)!.appliedAt)!
      const [firstMs, lastMs] = await lockEndsOf(folder.store, [versions[0]!, newest]) as [number, number]
      const isLocked = firstMs * 1000 > systemClock.nowMicros()
      left.push({ stream, since: waiting[0]!.since, lockedUntil: isLocked ? Math.max(firstMs, lastMs) * 1000 : 0 })
    }
  }
  if (stillWatched.length < watched.length) {
    await writeWatched(folder, stillWatched)
  }

  return left
}

/** Returns the versions that can't be deleted yet, the oldest first. @param streams - undefined stands for all */
async function versionsWithRecords (
  folder: BackupFolder,
  streams: ReadonlyArray<StreamId | undefined>
): Promise<ListedObject[]> {
  const versions: Array<readonly ListedObject[]> = []
  for (const stream of new Set(streams)) {
    versions.push([...(await removeRetained(folder.store, stream)).values()].flat())
  }

  return versions.flat().filter(({ key }) => ID_OF_FILE.test(key)).sort((a, b) => uploadTimeOf(a) - uploadTimeOf(b))
}

/** The time is by the clock of the backup's process, like `appliedAt`. */
function uploadTimeOf ({ key }: ListedObject): Timestamp {
  return timeOfObjectId(ID_OF_FILE.exec(key)![1]!)
}

/** Returns them in the order in which they were applied. @throws {InvalidBackupError} if the file is damaged */
async function readWatched (folder: BackupFolder): Promise<WatchedErasures[]> {
  const content = await folder.readChecked(KEY)
  if (content instanceof Error) {
    throw content
  }

  return content == null ? [] : JSON.parse(toText(content)) as WatchedErasures[]
}

async function writeWatched (folder: BackupFolder, watched: readonly WatchedErasures[]): Promise<void> {
  await folder.writeChecked(KEY, fromText(JSON.stringify(watched)))
}
