/**
 * An object is retained if it is no longer needed, but the bucket still keeps a version of it. The reason is an object
 * lock, or a policy that forbids deleting versions. A listing with versions shows such objects, so they need no state.
 */
import { inParallel } from '../../../base/in-parallel.js'
import type { ListedObject, ObjectLock, ObjectStore, StoreOptions } from './object-store.js'

const REQUESTS_AT_ONCE = 8
/** the latest time that a report can have, in the year 2255. A lock may end later */
const LATEST_MS = Math.floor(Number.MAX_SAFE_INTEGER / 1000)
/**
 * An object that replaces a locked one is locked for at least this long, in ms. It doesn't get the bucket's default
 * lock, because each erasure would then keep the other records of the segment for the whole period again.
 */
const REPLACEMENT_LOCK_MS = 24 * 3_600_000

/** Returns the versions in a listing whose objects are deleted. */
export function deletedVersions<T extends ListedObject> (listed: readonly T[]): T[] {
  const current = new Set(listed.filter(({ version }) => version == null).map(({ key }) => key))

  return listed.filter(({ key }) => !current.has(key))
}

/**
 * Returns for each object or version when its lock ends, in milliseconds since 1970. The time is 0 if it has no lock,
 * or the bucket doesn't show the lock.
 */
export async function lockEndsOf (
  store: ObjectStore,
  objects: readonly ListedObject[],
  options?: StoreOptions
): Promise<number[]> {
  const locks = await inParallel(objects, REQUESTS_AT_ONCE, async object => await store.lockOf(object, options))

  return locks.map(lock => Math.min(lock?.untilMs ?? 0, LATEST_MS))
}

/** Returns the lock for an object that replaces one with this lock; undefined for the bucket's default. */
export function replacementLock (replaced: ObjectLock | undefined, nowMs: number): ObjectLock | undefined {
  return replaced && { mode: replaced.mode, untilMs: Math.max(replaced.untilMs, nowMs + REPLACEMENT_LOCK_MS) }
}
