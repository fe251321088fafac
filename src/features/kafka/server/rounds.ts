/**
 * Lets the Produce requests of one connection begin together, in rounds, while the node is short of CPU time. A Java
 * producer has five requests in flight, and without rounds nearly every request is replicated separately. The requests
 * of a round share their messages to the followers, their syncs and their wake-ups
 * (docs/decisions/0078-one-scheduler-shares-the-main-thread.md).
 */
import type { Clock } from '../../../base/clock.js'

/**
 * A request of at least this many bytes waits for a round. A smaller request shows that its client has no backlog, so
 * it begins immediately, unless a larger request is already waiting.
 */
export const ROUND_BYTES_MIN = 12 * 1024
/**
 * How long a round waits for the requests that the client sends in reaction to the previous round's responses, in ms.
 */
const REFILL_MS = 2
/**
 * How long a round holds back the next round at most, in ms. A round that takes longer is waiting for something other
 * than CPU time, so holding back the next round wouldn't help.
 */
const ROUND_MS_MAX = 250

export class Rounds {
  readonly #clock: Clock
  readonly #isNeeded: () => boolean
  /** the requests of the next round. Each function begins a request, and resolves when the request has ended */
  readonly #waiting: Array<() => Promise<unknown>> = []
  /** the number of requests that the client had in flight when the last round ended */
  #expected = 0
  #state: 'idle' | 'filling' | 'running' = 'idle'
  #disarm = (): void => {}

  constructor (clock: Clock, isNeeded: () => boolean) {
    this.#clock = clock
    this.#isNeeded = isNeeded
  }

  /** Calls `work` now or in the next round, in the order of the calls, and settles like it. */
  run<T> (bytes: number, work: () => Promise<T>): Promise<T> {
    if (this.#waiting.length === 0 && (bytes < ROUND_BYTES_MIN || !this.#isNeeded())) {
      return work()
    }

    return new Promise((resolve, reject) => {
      this.#waiting.push(async () => await work().then(resolve, reject))
      this.#plan()
    })
  }

  #plan (): void {
    if (this.#state === 'running' || this.#waiting.length === 0) {
      return
    }
    if (this.#waiting.length >= this.#expected) {
      this.#disarm()
      // Deferring lets the other requests that have already arrived join the round.
      this.#disarm = this.#clock.defer(this.#begin)
    } else if (this.#state === 'idle') {
      this.#disarm = this.#clock.after(REFILL_MS, this.#begin)
    }
    this.#state = 'filling'
  }

  readonly #begin = (): void => {
    this.#state = 'running'
    const round = this.#waiting.splice(0).map(begin => begin())
    const { promise: ended, resolve: end } = Promise.withResolvers<unknown>()
    const disarm = this.#clock.after(ROUND_MS_MAX, () => end(undefined))
    void Promise.all(round).then(end)
    void ended.then(() => {
      disarm()
      this.#state = 'idle'
      this.#expected = round.length + this.#waiting.length
      this.#plan()
    })
  }
}
