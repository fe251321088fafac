import { Cancellation, unlessAborted } from './abort.js'
import { DeadlineError } from './errors.js'
import type { Clock } from './clock.js'

export interface FirstAnswerOptions {
  readonly clock: Pick<Clock, 'delay'>
  /** how long a peer may be silent before the next one is asked as well, in ms */
  readonly nextAfterMs: number
  readonly signal?: AbortSignal
}

/**
 * Asks peers one after another until one has the answer. If a peer is silent, the next one is asked concurrently.
 * Resolves with undefined if no peer has the answer.
 *
 * @param ask - resolves with undefined if the peer doesn't have the answer or failed. Its signal aborts once another
 *   peer has answered
 * @throws the signal's reason
 */
export async function firstAnswer<P, T> (
  peers: readonly P[],
  { clock, nextAfterMs, signal }: FirstAnswerOptions,
  ask: (peer: P, signal: AbortSignal) => Promise<T | undefined>
): Promise<T | undefined> {
  const found = Promise.withResolvers<T | undefined>()
  const asking = new Cancellation(signal)
  const asked: Array<Promise<T | undefined>> = []

  try {
    for (const peer of peers) {
      const mine = ask(peer, asking.signal)
      asked.push(mine)
      mine.then(answer => {
        answer == null || found.resolve(answer)
      }, found.reject)
      // oxlint-disable-next-line eslint-js/no-restricted-syntax -- all of these promises are of this one call
      const answer = await Promise.race([found.promise, mine, clock.delay(nextAfterMs, asking.signal)])
      signal?.throwIfAborted()
      if (answer != null) {
        return answer
      }
    }
    void Promise.allSettled(asked).then(() => {
      found.resolve(undefined)
    })

    return await unlessAborted(found.promise, signal)
  } finally {
    asking.abort(new DeadlineError('another node has answered'))
  }
}
