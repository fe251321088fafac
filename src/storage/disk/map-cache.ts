/** Caches maps of files, and releases the least recently used ones when there are too many. */
import { collectMaps } from '../../base/garbage.js'
import { lruCache } from '../../base/lru-cache.js'
import type { LRUCache } from '../../base/lru-cache.js'

/** most open maps: the kernel's default is 65,536 per process, and other code needs some */
export const MAPS_MAX = 16_384
/** most bytes of copies that are kept on platforms without maps: a few indexes of full segments */
export const COPIES_BYTES_MAX = 64 * 1024 * 1024
/** Fewer released maps wait for the next garbage collection, instead of causing one. */
const COLLECTED_MAPS_MIN = 32

interface Kept {
  readonly value: unknown
  readonly copiedBytes: number
}

/**
 * Keeps one map per owner. A released map stays valid while anything still references it or a part of it, and is
 * unmapped after that.
 */
export class MapCache {
  readonly #kept: LRUCache<object, Kept>
  #last: object | undefined
  #lastValue: unknown
  #copiedBytes = 0

  constructor (limit = MAPS_MAX, readonly copiesBytesMax = COPIES_BYTES_MAX) {
    this.#kept = lruCache(limit, ({ copiedBytes }) => {
      this.#copiedBytes -= copiedBytes
    })
  }

  get size (): number {
    return this.#kept.size
  }

  /**
   * Returns the owner's map, and creates it with `make` if necessary. An owner always has the same type of value.
   *
   * @param copiedBytes - memory that it takes in this process; 0 for a real map
   */
  get<T> (owner: object, make: () => T, copiedBytes = 0): T {
    if (owner === this.#last) {
      return this.#lastValue as T
    }

    const { value } = this.#kept.get(owner) ?? this.#keep(owner, { value: make(), copiedBytes })
    this.#last = owner
    this.#lastValue = value

    return value as T
  }

  drop (owner: object): void {
    this.#copiedBytes -= this.#kept.peek(owner)?.copiedBytes ?? 0
    this.#kept.delete(owner)
    if (this.#last === owner) {
      this.#last = undefined
      this.#lastValue = undefined
    }
  }

  /** Releases all maps. Their pages count as memory of this process, also if nothing reads them. */
  clear (): void {
    const isWorthCollecting = this.size >= COLLECTED_MAPS_MIN
    this.#kept.clear()
    this.#copiedBytes = 0
    this.#last = undefined
    this.#lastValue = undefined
    if (isWorthCollecting) {
      collectMaps()
    }
  }

  #keep (owner: object, kept: Kept): Kept {
    this.#copiedBytes += kept.copiedBytes
    this.#kept.set(owner, kept)
    while (this.#copiedBytes > this.copiesBytesMax && this.#kept.size > 1) {
      this.#kept.pop()
    }

    return kept
  }
}
