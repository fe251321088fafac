import type { Clock } from '../../../../base/clock.js'

/**
 * How long a request waits for the result of a compaction or an audit, in ms. After that, the sender gets no result,
 * and asks again. The time is well below the sender's timeout.
 */
const WAIT_MS = 1_000

/** Returns the result of `work` if it settles within `WAIT_MS`, and otherwise undefined. The work isn't canceled. */
export async function resultSoon<T> (work: Promise<T>, clock: Clock): Promise<T | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  const stop = clock.after(WAIT_MS, () => {
    resolve(undefined)
  })
  work.then(resolve, reject)

  return await promise.finally(stop)
}
