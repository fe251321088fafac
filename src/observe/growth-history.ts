/** Keeps how much was added to each key within the last hour, in a fixed amount of memory. */
import { SeriesHistory } from './series-history.js'
import type { Series } from '../protocols/observe/service.js'
import type { SeriesHistoryOptions } from './series-history.js'

export class GrowthHistory {
  readonly #history: SeriesHistory
  /** what was added since the last interval that has been recorded */
  #added = new Map<string, number>()

  constructor (options: Omit<SeriesHistoryOptions, 'missing'>) {
    this.#history = new SeriesHistory({ ...options, missing: 0 })
  }

  add (key: string, amount: number): void {
    this.#added.set(key, (this.#added.get(key) ?? 0) + amount)
  }

  /** Spreads what was added evenly over the intervals that have ended since the last call. */
  record (nowMs: number): void {
    this.#history.record(nowMs, intervals => {
      const added = this.#added
      this.#added = new Map()

      return [...added].map(([key, amount]) => [key, amount / intervals] as const)
    })
  }

  /** Returns the growth in each interval that ended after a time, of all keys that grew. */
  read (afterMs = 0): Series {
    return this.#history.read(afterMs)
  }
}
