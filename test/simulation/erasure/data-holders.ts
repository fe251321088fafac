/** Everything that can have a record's bytes in the simulation of erasures, even if the cluster no longer uses it. */
import { packsIn } from '../../cluster/data-files.js'
import type { MemoryStore } from '../../features/archive/memory-store.js'
import type { Machine } from '../node/machine.js'

/** A file, an entry of a database, an object, or an earlier version of an object. */
export interface HeldBytes {
  /** a text by which a report names the place: a node's peer id, a backup's location, or "the archive" */
  readonly place: string
  readonly path: string
  readonly data: Uint8Array
  /** when the lock of an object or a version ends, in ms since 1970 */
  readonly lockedUntilMs?: number | undefined
}

export class DataHolders {
  /** the disks of all nodes that there have ever been */
  readonly machines = new Set<Machine>()
  /** the archive and all backups that there have ever been, by the names that reports give them */
  readonly stores = new Map<string, MemoryStore>()

  /** Returns what contains any of these texts, also in compressed form. */
  with (texts: readonly string[]): Array<HeldBytes & { readonly text: string }> {
    return texts.length === 0 ? [] : [...this.#all()].flatMap(held => {
      const bytes = Buffer.from(held.data.buffer, held.data.byteOffset, held.data.length)
      const parts = [bytes, ...packsIn(bytes)]
      return texts.filter(text => parts.some(part => part.includes(text))).map(text => ({ ...held, text }))
    })
  }

  *#all (): Generator<HeldBytes, void, undefined> {
    for (const { peerId: place, disk } of this.machines) {
      for (const [path, { memory, size }] of disk.files) {
        yield { place, path, data: memory.subarray(0, size) }
      }
      for (const [path, data] of disk.values) {
        yield { place, path, data }
      }
    }
    for (const [place, { objects, versions }] of this.stores) {
      for (const [path, { data, lock }] of objects) {
        yield { place, path, data, lockedUntilMs: lock?.untilMs }
      }
      for (const { key, version, data, lock } of versions) {
        yield { place, path: `${key}, version ${version}`, data, lockedUntilMs: lock?.untilMs }
      }
    }
  }
}
