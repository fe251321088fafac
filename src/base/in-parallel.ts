import PQueue from 'p-queue'

/**
 * Calls `work` for each item, for several of them concurrently. Resolves with the results in the order of the items.
 * After an error no further item is begun, and the others are awaited.
 */
export async function inParallel<T, R> (
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<R>
): Promise<R[]> {
  const queue = new PQueue({ concurrency })
  queue.on('error', () => {
    queue.clear()
  })
  try {
    return await queue.addAll(items.map(item => async () => await work(item)))
  } finally {
    await queue.onIdle()
  }
}
