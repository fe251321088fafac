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
/** the most time that `allow` can save up, in ms */
const ALLOWED_MS_MAX = 8

export interface Pace {
  /** the rest after a piece, as a multiple of the piece's time */
  readonly restFactor: number
  /** how long the rests apply after an append, in ms. Parked items are returned at least this often */
  readonly writersMs: number
}

export interface PacerOptions<Item> {
  readonly clock: Clock
  readonly pace: Pace
  /** is called with the parked items when the rest has ended, or may no longer apply */
  readonly onRested: (items: readonly Item[]) => void
}

export class Pacer<Item> {
  readonly pace: Pace
  readonly #clock: Clock
  readonly #onRested: (items: readonly Item[]) => void
  /** what waits for the end of the rest, in the order of arrival */
  readonly #parked = new Set<Item>()
  #restEndMs = -Infinity
  /** the time for which the next pieces may run without causing a rest */
  #allowedMs = 0
  /** the number of pieces that have begun */
  #pieces = 0
  #disarm = (): void => {}

  constructor ({ clock, pace, onRested }: PacerOptions<Item>) {
    this.#clock = clock
    this.pace = pace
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

  /** Lets later pieces run for this long without causing a rest, in ms. */
  allow (ms: number): void {
    this.#allowedMs = Math.min(ALLOWED_MS_MAX, this.#allowedMs + ms)
  }

  /** Records that a piece begins. Returns the function to call at its end. */
  begin (): () => void {
    const beganMs = this.#clock.nowMs()
    const owedMs = Math.min(REST_MS_MIN, Math.max(0, this.#restEndMs - beganMs))
    const piece = ++this.#pieces
    this.#restEndMs = beganMs + PIECE_MS_MAX

    return () => {
      if (piece === this.#pieces) {
        const tookMs = this.#clock.nowMs() - beganMs
        const freeMs = Math.min(tookMs, this.#allowedMs)
        const restMs = Math.min(REST_MS_MAX, this.pace.restFactor * (tookMs - freeMs))
        this.#allowedMs -= freeMs
        this.#restEndMs = beganMs + tookMs + restMs + owedMs
        this.#arm()
      }
    }
  }

  #arm (): void {
    this.#disarm()
    if (this.#parked.size > 0) {
      const restMs = Math.max(0, Math.floor(this.#restEndMs - this.#clock.nowMs()))
      this.#disarm = this.#clock.after(Math.min(restMs, this.pace.writersMs), () => {
        const items = [...this.#parked]
        this.#parked.clear()
        this.#onRested(items)
      })
    }
  }
}
