/** Lets backups, restores and offline readers find a store in memory under a path, so that they can be replayed. */
import { basename, resolve } from 'node:path'
import { DirectoryStore } from '../../src/features/archive/store/directory-store.js'
import type { ObjectStore } from '../../src/features/archive/store/object-store.js'

const METHODS = ['put', 'get', 'list', 'remove', 'lockOf'] as const
const mounted = new Map<string, ObjectStore>()

type Method = (this: ObjectStore, ...args: unknown[]) => unknown

// These tools take a location, and have no option for a store.
for (const name of METHODS) {
  const methods = DirectoryStore.prototype as unknown as Record<typeof name, Method>
  const onDisk = methods[name]
  methods[name] = function (...args) {
    const store = mounted.get(this.location)

    return store == null ? onDisk.apply(this, args) : (store[name] as Method).apply(store, args)
  }
}

/** Replaces the directory at a path by a store, until the returned function is called. */
export function mountStore (path: string, store: ObjectStore): () => void {
  mounted.set(resolve(path), store)

  return () => {
    mounted.delete(resolve(path))
  }
}

/** Gives `work` another location for a directory, so that a catalog that records a backup names no temporary path. */
export async function withAlias<T> (path: string, work: (location: string) => Promise<T>): Promise<T> {
  const location = `/backups/${basename(path)}`
  const unmount = mountStore(location, new DirectoryStore(path))
  try {
    return await work(location)
  } finally {
    unmount()
  }
}
