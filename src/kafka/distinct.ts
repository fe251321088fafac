/** Removes repetitions from requests: a few bytes that are repeated could otherwise cause any amount of work. */

/** Returns the first item with each key. */
export function distinct<T> (items: readonly T[], keyOf: (item: T) => string): T[] {
  const seen = new Set<string>()

  return items.filter(item => seen.size < seen.add(keyOf(item)).size)
}

/** Returns the topics with only the first mention of each partition. */
export function distinctPartitions<P extends number | { readonly partition: number }> (
  topics: ReadonlyArray<{ readonly name: string, readonly partitions: readonly P[] }>
): Array<{ readonly name: string, readonly partitions: readonly P[] }> {
  const seenByTopic = new Map<string, Set<number>>()

  return topics.map(({ name, partitions }) => {
    const seen = seenByTopic.get(name) ?? new Set()
    seenByTopic.set(name, seen)

    return {
      name,
      partitions: partitions.filter(one => seen.size < seen.add(typeof one === 'number' ? one : one.partition).size)
    }
  })
}
