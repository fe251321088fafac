/**
 * Lets a node's large frames take turns, across all its streams, and hashes each of these frames in another thread.
 *
 * A large frame keeps three nodes busy for tens of milliseconds. So on an overloaded node, the next large frame waits
 * until the previous frame is acknowledged, and then once more for as long as that frame has taken. That leaves at
 * least half of the time to other appends.
 */
import { hashAhead } from '../../chain/index.js'
import type { Clock } from '../../base/clock.js'
import type { Pressure } from '../../base/pressure.js'
import type { Frame, StreamId } from '../../chain/index.js'

/**
 * The longest time that the next large frame waits for the previous frame's acknowledgement, in ms. An append that
 * takes longer probably waits for something other than CPU time, so the next frame needn't wait for it.
 */
const TURN_MS_MAX = 500

export class LargeTurns {
  readonly #clock: Clock
  readonly #pressure: Pick<Pressure, 'isOverloaded'>
  /** resolves when the next turn may begin */
  #free = Promise.resolve()
  /** for each stream with waiting large frames: resolves when the last of them is hashed, and may be appended */
  readonly #waiting = new Map<StreamId, Promise<void>>()

  constructor (clock: Clock, pressure: Pick<Pressure, 'isOverloaded'>) {
    this.#clock = clock
    this.#pressure = pressure
  }

  /** Returns what a stream's next append has to wait for, so that it doesn't overtake a large frame. */
  ahead (stream: StreamId): Promise<void> | undefined {
    return this.#waiting.get(stream)
  }

  /**
   * Queues a large frame, which is hashed in another thread before `ahead` resolves. Returns the function that ends the
   * frame's turn.
   */
  add (stream: StreamId, frame: Frame): () => void {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    let beganMs = 0
    const begun = this.#free.then(async () => {
      beganMs = this.#clock.nowMs()
      await hashAhead(frame).catch(() => {/* the shard then hashes the frame itself */})
    })
    this.#waiting.set(stream, begun)
    // The stream's entry in `#waiting` is deleted one microtask after the waiting appends have continued. Otherwise a
    // new append could find no entry, and overtake them.
    void begun.then().then(() => this.#waiting.get(stream) === begun && this.#waiting.delete(stream))
    this.#free = begun.then(async () => {
      if (!this.#pressure.isOverloaded) {
        return
      }
      const disarm = this.#clock.after(TURN_MS_MAX, end)
      await ended
      disarm()
      await new Promise<void>(resolve => this.#clock.after(this.#clock.nowMs() - beganMs, resolve))
    })

    return end
  }
}
