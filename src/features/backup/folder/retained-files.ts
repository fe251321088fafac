/** The deleted files of a backup of which its bucket still keeps versions, usually because of an object lock. */
import { streamPrefix } from '../../archive/store/layout.js'
import { deletedVersions, lockEndsOf } from '../../archive/store/retained.js'
import { inParallel } from '../../../base/in-parallel.js'
import type { ListedObject, ObjectStore } from '../../archive/store/object-store.js'
import type { StreamId } from '../../../chain/index.js'

const STREAMS_AT_ONCE = 16
/** Locks whose periods differ by less than this are from the same default of the bucket. An upload takes some time. */
const SAME_PERIOD_MS = 60_000
/** Up to this number of versions, the lock of each one is read. */
const LOCKS_READ_MAX = 64

/** For each stream that has any, the versions that the bucket keeps of its deleted files, the oldest first. */
export type RetainedFiles = ReadonlyMap<StreamId, readonly ListedObject[]>

/**
 * Deletes the versions of deleted files as far as the bucket allows, and returns those that are left.
 *
 * @param only - the stream whose files are meant @default all streams
 */
export async function removeRetained (store: ObjectStore, only?: StreamId): Promise<RetainedFiles> {
  const prefix = only == null ? 'streams/' : streamPrefix(only)
  const listed: ListedObject[] = []
  for await (const file of store.list(prefix, { versions: true })) {
    listed.push(file)
  }
  const versions = deletedVersions(listed).sort((a, b) => a.modifiedMs - b.modifiedMs)
  const retained = new Map<StreamId, readonly ListedObject[]>()
  const byStream = Map.groupBy(versions, ({ key }) => key.split('/')[1]!)
  await inParallel([...byStream], STREAMS_AT_ONCE, async ([stream, own]) => {
    // Locks end in the order of the uploads, so the first refusal saves the requests for all later files.
    for (const [index, { key }] of own.entries()) {
      if (await store.remove(key) === 'retained') {
        retained.set(stream, own.slice(index))
        return
      }
    }
  })

  return retained
}

/**
 * Returns when the last lock of some versions ends, in milliseconds since 1970. A standby has too many versions to read
 * all their locks. So if two distant versions are locked for the same period, those between them count as such too.
 *
 * @param versions - at least one, the oldest first
 */
export async function lastLockEndOf (store: ObjectStore, versions: readonly ListedObject[]): Promise<number> {
  if (versions.length <= LOCKS_READ_MAX) {
    return Math.max(...await lockEndsOf(store, versions))
  }
  const oldest = versions[0]!
  const newest = versions.at(-1)!
  const [oldestMs, newestMs] = await lockEndsOf(store, [oldest, newest]) as [number, number]
  const changeMs = Math.abs((newestMs - newest.modifiedMs) - (oldestMs - oldest.modifiedMs))
  if (oldestMs === newestMs || changeMs < SAME_PERIOD_MS) {
    return Math.max(oldestMs, newestMs)
  }
  const middle = versions.length >>> 1
  const olderMs = await lastLockEndOf(store, versions.slice(0, middle + 1))

  return Math.max(olderMs, await lastLockEndOf(store, versions.slice(middle)))
}

export function countRetained (retained: RetainedFiles): number {
  return [...retained.values()].reduce((sum, { length }) => sum + length, 0)
}
