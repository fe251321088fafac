import { DeadlineError } from '../../../base/errors.js'
import type { Clock } from '../../../base/clock.js'

interface Timer {
  readonly disarm: () => void
  readonly rejects: Array<(err: Error) => void>
}

/**
 * Limits the time of all writes of one request with a shared timer. A timer for each write would cost more than a small
 * write itself.
 */
export class RequestDeadline {
  readonly #clock: Clock
  /**
   * One timer for each duration. The partitions of a request can have different timeouts, because a write that waits
   * for no other replica gets a longer timeout.
   */
  readonly #timers = new Map<number, Timer>()

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /**
   * Settles like `writing`, unless that takes more than `ms`. All calls with the same `ms` share one timer, which the
   * first of these calls starts.
   *
   * @throws {DeadlineError}
   */
  async within<T> (ms: number, writing: Promise<T>): Promise<T> {
    const { rejects } = this.#timers.get(ms) ?? this.#arm(ms)

    return await new Promise((resolve, reject) => {
      rejects.push(reject)
      writing.then(resolve, reject)
    })
  }

  /** Stops the timers. Call it when all writes have settled. */
  release (): void {
    this.#timers.forEach(({ disarm }) => {
      disarm()
    })
  }

  #arm (ms: number): Timer {
    const rejects: Timer['rejects'] = []
    const disarm = this.#clock.after(ms, () => {
      this.#timers.delete(ms)
      const late = new DeadlineError(`The records were not committed within ${ms} ms`)
      rejects.forEach(reject => {
        reject(late)
      })
    })
    const timer = { disarm, rejects }
    this.#timers.set(ms, timer)

    return timer
  }
}
