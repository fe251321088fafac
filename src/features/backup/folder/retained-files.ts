/** The deleted files of a backup of which its bucket still keeps versions, usually because of an object lock. */
import { streamPrefix } from '../../archive/store/layout.js'
import { deletedVersions } from '../../archive/store/retained.js'
import { groupBy } from '../../../base/group-by.js'
import { inParallel } from '../../../base/in-parallel.js'
import type { ListedObject, ObjectStore } from '../../archive/store/object-store.js'
import type { StreamId } from '../../../chain/index.js'

const STREAMS_AT_ONCE = 16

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
  await inParallel([...groupBy(versions, ({ key }) => key.split('/')[1]!)], STREAMS_AT_ONCE, async ([stream, own]) => {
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

export function countRetained (retained: RetainedFiles): number {
  return [...retained.values()].reduce((sum, { length }) => sum + length, 0)
}
