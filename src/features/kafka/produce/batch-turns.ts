/**
 * Processes the batches of one connection in their order. After batches that took long to decompress, the node's other
 * work gets a turn before the next batch. Limiting the work by rejecting such batches would make some clients repeat
 * the whole request forever.
 */
import PQueue from 'p-queue'
import { nextTurn } from '../../../base/clock.js'
import { pause } from '../../../base/deadline.js'
import type { Clock } from '../../../base/clock.js'
import type { RequestBudget } from '../server/request-budget.js'
import type { Session } from '../session.js'

/** decompressed bytes after which other work gets a turn */
const TURN_BYTES = 2 * 1024 * 1024

export class BatchTurns {
  readonly #clock: Clock
  readonly #budget: Pick<RequestBudget, 'pauseMs'>
  #bytes = 0
  readonly #waiting = new PQueue({ concurrency: 1 })

  constructor (clock: Clock, budget: Pick<RequestBudget, 'pauseMs'>) {
    this.#clock = clock
    this.#budget = budget
  }

  /** Counts the work of a conversion, in bytes. */
  count (bytes: number): void {
    this.#bytes += bytes
  }

  /**
   * Calls `write` for a batch, in the order of the batches. Usually the call is immediate. It is delayed if earlier
   * batches still wait, if the client's quota is exceeded, or if the connection has converted so many bytes that other
   * work gets a turn first.
   *
   * @param quotaMs - returns how long the batch still has to wait for its client's quota
   * @throws the signal's reason if the connection is dropped while its client waits for its budget
   */
  async run<T> (session: Session, write: () => Promise<T>, quotaMs = () => 0): Promise<T> {
    if (this.#waiting.size + this.#waiting.pending === 0 && this.#bytes < TURN_BYTES && quotaMs() === 0) {
      return await write()
    }

    // The result is wrapped, so that the next batch only waits until this write has begun, not until it has ended.
    const { result } = await this.#waiting.add(async () => {
      await this.#untilTurn(session)
      for (let ms = quotaMs(); ms > 0; ms = quotaMs()) {
        await pause(this.#clock, ms, session.signal)
      }
      return { result: write() }
    })

    return await result
  }

  async #untilTurn (session: Session): Promise<void> {
    if (this.#bytes < TURN_BYTES) {
      return
    }
    for (let ms = this.#budget.pauseMs(session); ms > 0; ms = this.#budget.pauseMs(session)) {
      await pause(this.#clock, ms, session.signal)
    }
    await nextTurn(this.#clock)
    this.#bytes = 0
  }
}
