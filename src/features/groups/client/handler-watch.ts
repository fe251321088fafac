import { ABANDONED } from '../rules/reasons.js'
import type { Clock } from '../../../base/clock.js'
import type { Delivery } from './delivery.js'
import type { LeasedBlocks } from './leased-blocks.js'

export interface HandlerWatchOptions {
  readonly leased: Pick<LeasedBlocks, 'delivered' | 'loseOne'>
  readonly clock: Clock
  /** the time limit for handling a block, in ms, which `working()` restarts */
  readonly maxHandleMs: number
  /** Reports blocks to the group as failed. */
  readonly fail: (late: readonly Delivery[], reason: string) => void
}

/** Takes blocks away from handlers that take too long. A single timer serves all deliveries of a member. */
export class HandlerWatch {
  readonly #options: HandlerWatchOptions
  #stopTimer: (() => void) | undefined

  constructor (options: HandlerWatchOptions) {
    this.#options = options
  }

  /** Starts the timer unless it is running. It ends automatically when no handler has a block. */
  start (): void {
    const { clock, maxHandleMs } = this.#options
    this.#stopTimer ??= clock.after(maxHandleMs, this.#look)
  }

  stop (): void {
    this.#stopTimer?.()
  }

  readonly #look = (): void => {
    const { leased, clock, maxHandleMs, fail } = this.#options
    const handedOut = leased.delivered()
    // The clock is read only once, so that each block is either revoked now or watched further.
    const nowMs = clock.nowMs()
    const isLate = ({ sinceMs }: Delivery): boolean => nowMs - sinceMs >= maxHandleMs
    const late = handedOut.filter(isLate)
    if (late.length > 0) {
      const reason = `it wasn't settled within maxHandleMs, ${maxHandleMs} ms, and working() wasn't called`
      // A caller that has fetched several blocks may have got stuck at any of them, so no failure is counted for them.
      const isAbandoned = late.length > 1 && late.every(({ isAtHandler }) => !isAtHandler)
      fail(late, isAbandoned ? ABANDONED : reason)
      for (const delivery of late) {
        leased.loseOne(delivery, reason)
      }
    }
    const next = handedOut.filter(delivery => !isLate(delivery)).reduce(
      (next, { sinceMs }) => Math.min(next, sinceMs),
      Infinity
    )
    this.#stopTimer = next === Infinity ? undefined : clock.after(Math.max(1, next + maxHandleMs - nowMs), this.#look)
  }
}
