/**
 * Calls `work` for each item, for several of them concurrently. Resolves with the results in the order of the items.
 * After an error no further item is begun, and the others are awaited.
 */
export async function inParallel<T, R> (
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<R>
): Promise<R[]> {
  const results: R[] = []
  let next = 0
  let hasFailed = false
  const ended = await Promise.allSettled(Array.from({ length: Math.min(concurrency, items.length) }, async () => {
    while (next < items.length && !hasFailed) {
      const index = next++
      try {
        results[index] = await work(items[index]!)
      } catch (err) {
        hasFailed = true
        throw err
      }
    }
  }))
  const failed = ended.find(result => result.status === 'rejected')
  if (failed != null) {
    throw failed.reason
  }

  return results
}
