import type { Clock } from '../../../../base/clock.js'

/**
 * How long a request waits for long work, in ms. This is well below the sender's timeout, and the sender then asks
 * again.
 */
const WAIT_MS = 1_000

/** Returns the result of work if it ends soon, and otherwise undefined. The work continues. */
export async function resultSoon<T> (work: Promise<T>, clock: Clock): Promise<T | undefined> {
  const { promise, resolve, reject } = Promise.withResolvers<T | undefined>()
  const stop = clock.after(WAIT_MS, () => {
    resolve(undefined)
  })
  work.then(resolve, reject)

  return await promise.finally(stop)
}
