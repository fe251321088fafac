/** Keeps a value for each interval of the last hour, in a fixed amount of memory. */
import { lruCache } from '../base/lru-cache.js'
import type { LRUCache } from '../base/lru-cache.js'
import type { Series } from '../protocols/observe/service.js'

export interface SeriesHistoryOptions {
  /** length of an interval */
  readonly everyMs: number
  /** number of intervals that are kept */
  readonly intervals: number
  /** number of keys that are kept: beyond it, the one that was recorded longest ago is dropped */
  readonly keysMax: number
  /** stands for the intervals in which a key has no value @default NaN */
  readonly missing?: number
}

interface Ring {
  /** by number of the interval, modulo their number */
  readonly values: Float32Array
  /** the last interval in which it has a value */
  last: number
}

/** Intervals begin at multiples of their length since 1970, so that those of several nodes can be combined. */
export class SeriesHistory {
  readonly #options: SeriesHistoryOptions
  readonly #rings: LRUCache<string, Ring>
  /** the first interval that is known, and the one after the last */
  #from = 0
  #to = 0

  constructor (options: SeriesHistoryOptions) {
    this.#options = options
    this.#rings = lruCache(options.keysMax)
  }

  /**
   * Records values for the intervals that have ended since the last call. The first call only starts the history, and
   * so does the first one after the clock was set.
   *
   * @param read - gets the number of these intervals, which is 0 at the start. Isn't called until an interval has ended
   */
  record (nowMs: number, read: (intervals: number) => Iterable<readonly [string, number]>): void {
    const { everyMs, intervals, missing = NaN } = this.#options
    const to = Math.floor(nowMs / everyMs)
    if (this.#to === 0 || to < this.#to || to >= this.#to + intervals) {
      this.#rings.clear()
      this.#from = to
      this.#to = to
      read(0)
    }
    if (to === this.#to) {
      return
    }
    const fill = ({ values }: Ring, value: number): void => {
      for (let interval = this.#to; interval < to; interval++) {
        values[interval % intervals] = value
      }
    }
    for (const [key, ring] of [...this.#rings]) {
      if (ring.last < to - intervals) {
        this.#rings.delete(key)
      }
      fill(ring, missing)
    }
    for (const [key, value] of read(to - this.#to)) {
      const ring = this.#rings.get(key) ?? { values: new Float32Array(intervals).fill(missing), last: 0 }
      this.#rings.set(key, ring)
      ring.last = to - 1
      fill(ring, value)
    }
    this.#to = to
    this.#from = Math.max(this.#from, to - intervals)
  }

  /** Returns the intervals that ended after a time, of all keys that have a value in one of them. */
  read (afterMs = 0): Series {
    const { everyMs, intervals } = this.#options
    const from = Math.min(this.#to, Math.max(this.#from, Math.floor(afterMs / everyMs)))
    const count = this.#to - from
    const values = new Map<string, Float32Array>()
    for (const [key, ring] of [...this.#rings].reverse()) {
      if (ring.last >= from) {
        values.set(key, new Float32Array(count).map((_, at) => ring.values[(from + at) % intervals]!))
      }
    }

    return { endMs: this.#to * everyMs, everyMs, count, values }
  }
}
