/** Keeps how much growing totals have grown within the last hour, in a fixed amount of memory. */
import { SeriesHistory } from './series-history.js'
import type { Series } from '../protocols/observe/service.js'
import type { SeriesHistoryOptions } from './series-history.js'

export class GrowthHistory {
  readonly #history: SeriesHistory
  #totals: ReadonlyMap<string, number> = new Map()

  constructor (options: Omit<SeriesHistoryOptions, 'missing'>) {
    this.#history = new SeriesHistory({ ...options, missing: 0 })
  }

  /** Records totals. What has grown since the last call counts for the time in between. */
  record (nowMs: number, totals: ReadonlyMap<string, number>): void {
    this.#history.record(nowMs, intervals => {
      const before = this.#totals
      // a stream that returns later has grown elsewhere
      this.#totals = totals

      return [...totals].map(([key, total]) => [key, (total - (before.get(key) ?? total)) / intervals] as const)
        .filter(([, growth]) => growth > 0)
    })
  }

  /** Returns the growth in each interval that ended after a time, of all keys that grew. */
  read (afterMs = 0): Series {
    return this.#history.read(afterMs)
  }
}
