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
  queue.addEventListener('error', () => {
    queue.clear()
  })
  try {
    return await queue.addAll(items.map(item => async () => await work(item)))
  } finally {
    await queue.onIdle()
  }
}

/** Throws the error of the first result of `Promise.allSettled` that has one. */
export function throwFirstFailure (results: ReadonlyArray<PromiseSettledResult<unknown>>): void {
  const failed = results.find(result => result.status === 'rejected')
  if (failed != null) {
    throw failed.reason
  }
}
