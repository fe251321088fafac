/**
 * Limits one kind of long work to a share of the time: one piece runs, and then the work rests for a multiple of the
 * time that the piece has taken. A short request needs several turns of the event loop on each node, and would
 * otherwise wait for a piece of long work in every turn.
 */
import type { Clock } from '../../base/clock.js'

/**
 * A piece counts as running for at most this long, in ms. A piece that takes longer probably waits for something other
 * than CPU time, so the next piece needn't wait for it.
 */
const PIECE_MS_MAX = 2_000
/** Timers aren't finer than this, in ms. Shorter rests add up until they are worth a timer. */
const REST_MS_MIN = 1
/** the longest rest, in ms */
const REST_MS_MAX = 1_000

export interface PacerOptions<Item> {
  readonly clock: Clock
  /** the rest after a piece, as a multiple of the piece's time */
  readonly restFactor: number
  /** is called with the parked items when the next piece may begin */
  readonly onRested: (items: readonly Item[]) => void
}

export class Pacer<Item> {
  readonly #clock: Clock
  readonly #restFactor: number
  readonly #onRested: (items: readonly Item[]) => void
  /** what waits for the end of the rest, in the order of arrival */
  readonly #parked = new Set<Item>()
  #restEndMs = -Infinity
  /** the number of pieces that have begun */
  #pieces = 0
  #disarm = (): void => {}

  constructor ({ clock, restFactor, onRested }: PacerOptions<Item>) {
    this.#clock = clock
    this.#restFactor = restFactor
    this.#onRested = onRested
  }

  /** true while a piece of paced work runs, and during the pause after it */
  get isResting (): boolean {
    return this.#restEndMs - this.#clock.nowMs() >= REST_MS_MIN
  }

  /** Keeps an item until the rest has ended. */
  park (item: Item): void {
    this.#parked.add(item)
    if (this.#parked.size === 1) {
      this.#arm()
    }
  }

  /** Records that a piece begins. Returns the function to call at its end, with the least time that it counts as. */
  begin (): (leastMs: number) => void {
    const beganMs = this.#clock.nowMs()
    const owedMs = Math.min(REST_MS_MIN, Math.max(0, this.#restEndMs - beganMs))
    const piece = ++this.#pieces
    this.#restEndMs = beganMs + PIECE_MS_MAX

    return leastMs => {
      if (piece === this.#pieces) {
        const tookMs = Math.max(leastMs, this.#clock.nowMs() - beganMs)
        const restMs = Math.min(REST_MS_MAX, this.#restFactor * tookMs)
        this.#restEndMs = beganMs + tookMs + restMs + owedMs
        this.#arm()
      }
    }
  }

  #arm (): void {
    this.#disarm()
    if (this.#parked.size > 0) {
      this.#disarm = this.#clock.after(Math.max(0, Math.floor(this.#restEndMs - this.#clock.nowMs())), () => {
        const items = [...this.#parked]
        this.#parked.clear()
        this.#onRested(items)
      })
    }
  }
}
