/**
 * Hashes the large frames of a node's streams one after the other. Each keeps three nodes busy for tens of ms, so on an
 * overloaded node the next one also waits until it is acknowledged, and then leaves other streams as much time again.
 */
import { hashAhead } from '../../chain/index.js'
import type { Clock } from '../../base/clock.js'
import type { Pressure } from '../../base/pressure.js'
import type { Frame, StreamId } from '../../chain/index.js'

/** An append that takes longer than this, in ms, may wait for something else than CPU time, so its turn ends. */
const TURN_MS_MAX = 500

export class LargeTurns {
  readonly #clock: Clock
  readonly #pressure: Pick<Pressure, 'isOverloaded'>
  /** resolves when the next turn may begin */
  #free = Promise.resolve()
  /** by stream: resolves when its last large frame begins */
  readonly #waiting = new Map<StreamId, Promise<void>>()

  constructor (clock: Clock, pressure: Pick<Pressure, 'isOverloaded'>) {
    this.#clock = clock
    this.#pressure = pressure
  }

  /** Returns what a stream's next append has to wait for, so that it doesn't overtake a large frame. */
  ahead (stream: StreamId): Promise<void> | undefined {
    return this.#waiting.get(stream)
  }

  /** Queues a large frame, which is hashed in another thread before `ahead` resolves. Returns what ends its turn. */
  add (stream: StreamId, frame: Frame): () => void {
    const { promise: ended, resolve: end } = Promise.withResolvers<void>()
    let beganMs = 0
    const begun = this.#free.then(async () => {
      beganMs = this.#clock.nowMs()
      await hashAhead(frame).catch(() => {/* the shard hashes it */})
    })
    this.#waiting.set(stream, begun)
    // one step later than the waiting appends continue, so that no new one overtakes them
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
