import { LRUCache } from 'lru-cache'

export type { LRUCache }

/**
 * Returns a cache that evicts its least recently used entry when it has more than `entriesMax`. Unlike a `Map`, it
 * iterates from the newest entry to the oldest, and must not be changed during an iteration.
 *
 * It counts with `maxSize`, because `max` allocates memory for all entries in advance. Don't use the library's `ttl`,
 * which bypasses `Clock`.
 *
 * @param onEvicted - is called with each evicted entry after its removal, but not with deleted or replaced ones
 */
export function lruCache<K extends NonNullable<unknown>, V extends NonNullable<unknown>> (
  entriesMax: number,
  onEvicted?: (value: V, key: K) => void
): LRUCache<K, V> {
  return new LRUCache<K, V>({
    maxSize: entriesMax,
    sizeCalculation: () => 1,
    disposeAfter: onEvicted == null ? undefined : (value, key, reason) => {
      if (reason === 'evict') {
        onEvicted(value, key)
      }
    }
  })
}
