/** Removes repetitions from requests: a few bytes that are repeated could otherwise cause any amount of work. */

/** Returns the first item with each key. */
export function distinct<T> (items: readonly T[], keyOf: (item: T) => string): T[] {
  const seen = new Set<string>()

  return items.filter(item => seen.size < seen.add(keyOf(item)).size)
}

/** Returns the keys that several items have. */
export function repeatedKeys<T> (items: readonly T[], keyOf: (item: T) => string): Set<string> {
  const seen = new Set<string>()

  return new Set(items.map(keyOf).filter(key => seen.size === seen.add(key).size))
}

/**
 * Returns a filter for the partitions of one request. Given a topic and some of its partitions, the filter returns
 * those that the request hasn't mentioned before.
 */
export function distinctPartitions<P> (
  indexOf: (partition: P) => number
): (topic: string, partitions: readonly P[]) => P[] {
  const seenByTopic = new Map<string, Set<number>>()

  return (topic, partitions) => {
    const seen = seenByTopic.get(topic) ?? new Set()
    seenByTopic.set(topic, seen)

    return partitions.filter(partition => seen.size < seen.add(indexOf(partition)).size)
  }
}
