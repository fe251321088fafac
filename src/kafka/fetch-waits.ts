/**
 * How long Fetch requests wait for new records. Consumers ask for half a second at a time, and a thousand idle ones
 * would keep a third of a core busy: those that have found nothing for a while are answered less often.
 */

/** longest wait that a client can ask for, in ms */
export const WAIT_MS_MAX = 30_000
/** how long a consumer must have found nothing, in ms */
export const IDLE_AFTER_MS = 10_000
/**
 * how long its requests wait then, in ms: a consumer that moves to another position first waits for its last response
 */
export const IDLE_WAIT_MS = 5_000
/** these waits end at multiples of this time, in ms: waking the node for each costs more than the response itself */
export const IDLE_TICK_MS = 250

export class FetchWaits {
  /** by connection: the positions of its last request, and since when they are the same */
  readonly #idle = new WeakMap<AbortSignal, { readonly positions: string, readonly sinceMs: number }>()

  /**
   * Returns how long a request may wait, in ms.
   *
   * @param positions - all offsets that the request reads from, as text
   * @param askedMs - what the client asked for
   */
  of (connection: AbortSignal, positions: string, askedMs: number, nowMs: number): number {
    const waitMs = Math.min(Math.max(0, askedMs), WAIT_MS_MAX)
    const idle = this.#idle.get(connection)
    if (idle?.positions !== positions) {
      this.#idle.set(connection, { positions, sinceMs: nowMs })
      return waitMs
    }

    return waitMs === 0 || nowMs - idle.sinceMs < IDLE_AFTER_MS
      ? waitMs
      : Math.max(waitMs, IDLE_WAIT_MS - nowMs % IDLE_TICK_MS)
  }
}
