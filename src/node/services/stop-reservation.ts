import type { Clock } from '../../base/clock.js'

/** how long a successful check keeps the other nodes from passing theirs, in ms, unless the node stops before */
export const STOP_RESERVED_MS = 60_000

/**
 * A node's right to be the next one that stops. Each node keeps only its own state, so a restart ends a reservation
 * without any message.
 *
 * A node marks itself as a candidate before it asks the others, so of two concurrent candidates at least one is asked
 * while it is a candidate or holds the reservation. A holder always objects. Of two candidates, the one with the lower
 * peer id objects, and the other one withdraws.
 */
export class StopReservation {
  readonly #self: string
  readonly #clock: Pick<Clock, 'nowMs'>
  readonly #attempts = new Set<{ rival?: string }>()
  #untilMs = -Infinity

  constructor (self: string, clock: Pick<Clock, 'nowMs'>) {
    this.#self = self
    this.#clock = clock
  }

  /**
   * Asks the other nodes, and reserves the right to stop unless one objects.
   *
   * @param ask - returns the objections
   * @param yieldedTo - creates the objection for a concurrent candidate that has precedence
   * @returns the objections; none if the right is reserved
   */
  async acquire<T> (ask: () => Promise<readonly T[]>, yieldedTo: (rival: string) => T): Promise<readonly T[]> {
    const attempt: { rival?: string } = {}
    this.#attempts.add(attempt)
    try {
      const objections = await ask()
      if (objections.length > 0 || attempt.rival != null) {
        return objections.length > 0 ? objections : [yieldedTo(attempt.rival!)]
      }
      this.#untilMs = Math.max(this.#untilMs, this.#clock.nowMs() + STOP_RESERVED_MS)
      return []
    } finally {
      this.#attempts.delete(attempt)
    }
  }

  /** Holds the reservation until the process ends, because the node is stopping, with or without a check. */
  keep (): void {
    this.#untilMs = Infinity
  }

  /** Returns true if another node must not stop now. @param isCandidate - that node wants the reservation */
  objectsTo (peer: string, isCandidate: boolean): boolean {
    if (this.#clock.nowMs() < this.#untilMs) {
      return true
    }
    if (!isCandidate) {
      return false
    }
    if (this.#self < peer) {
      return this.#attempts.size > 0
    }
    for (const attempt of this.#attempts) {
      attempt.rival = peer
    }

    return false
  }
}
