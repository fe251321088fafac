import { systemClock } from '../../base/clock.js'
import { collectMaps, hasCollector } from '../../base/garbage.js'

/** the interval between full collections while a map keeps the disk space of a deleted file, in ms */
const COLLECT_EVERY_MS = 15_000
/** A full collection follows this many new maps, because the system limits their number, and V8 doesn't count them. */
const COLLECT_EVERY_MAPS = 4096

/**
 * Tracks which memory maps can still be accessed. A map lives until the garbage collector has freed its last view. Full
 * collections are rare, so this class asks for them while maps of deleted files are alive.
 */
export class LiveMaps {
  /** by path; weak, because a reference would keep the map */
  readonly #maps = new Map<string, Set<WeakRef<object>>>()
  readonly #ofDeletedFiles = new Set<WeakRef<object>>()
  readonly #freed = new FinalizationRegistry<{ path: string, map: WeakRef<object> }>(({ path, map }) => {
    this.#ofDeletedFiles.delete(map)
    if (this.#ofDeletedFiles.size === 0) {
      this.#stopCollecting?.()
      this.#stopCollecting = undefined
    }
    const maps = this.#maps.get(path)
    if (maps?.delete(map) === true && maps.size === 0) {
      this.#maps.delete(path)
    }
  })

  #added = 0
  #stopCollecting: (() => void) | undefined

  /** @param memory - the object that every view of the map keeps alive */
  add (path: string, memory: object): void {
    const map = new WeakRef(memory)
    this.#maps.set(path, (this.#maps.get(path) ?? new Set<WeakRef<object>>()).add(map))
    this.#freed.register(memory, { path, map })
    this.#added++
    if (this.#added % COLLECT_EVERY_MAPS === 0) {
      collectMaps()
    }
  }

  /** Returns a function that tells whether any of the maps that this path has now is still alive. */
  watch (path: string): () => boolean {
    const maps = [...this.#maps.get(path) ?? []]

    return () => maps.some(map => map.deref() != null)
  }

  /** Records that the file at this path was deleted or replaced. */
  deleted (path: string): void {
    for (const map of this.#maps.get(path) ?? []) {
      this.#ofDeletedFiles.add(map)
    }
    if (this.#ofDeletedFiles.size > 0 && hasCollector()) {
      // The timer has to keep this object alive. After its node has stopped, `#freed` would otherwise be collected, and
      // nothing would ever stop the timer.
      this.#stopCollecting ??= systemClock.every(COLLECT_EVERY_MS, () => {
        this.#collectDeleted()
      })
    }
  }

  #collectDeleted (): void {
    if (this.#ofDeletedFiles.size > 0) {
      collectMaps()
    }
  }
}
