/** Adds up the histories of all nodes, because a stream's master changes. */
import { HISTORY_INTERVALS } from '../../protocols/observe/intervals.js'
import type { Series } from '../../protocols/observe/service.js'

/** Blocks or bytes per second in each interval, the oldest first. */
export interface RatesView {
  /** when the last interval ended, in ms since 1970 */
  readonly endMs: number
  readonly everyMs: number
  /** of all streams */
  readonly total: Float32Array
  /** of the streams that were written to, by id */
  readonly streams: ReadonlyMap<string, Float32Array>
}

export class WriteRates {
  /** blocks or bytes by interval, modulo their number */
  readonly #streams = new Map<string, Float32Array>()
  #everyMs = 1
  /** the first interval that a node knows, and the one after the last */
  #from = Infinity
  #to = 0

  add ({ endMs, everyMs, count, values: streams }: Series): void {
    const to = endMs / everyMs
    const from = to - count
    if (count === 0 || count > HISTORY_INTERVALS) {
      return
    }
    this.#everyMs = everyMs
    // the places of the oldest intervals are used again
    for (const values of this.#streams.values()) {
      for (let interval = Math.max(this.#to, to - HISTORY_INTERVALS); interval < to; interval++) {
        values[interval % HISTORY_INTERVALS] = 0
      }
    }
    this.#to = Math.max(this.#to, to)
    this.#from = Math.max(Math.min(this.#from, from), this.#to - HISTORY_INTERVALS)
    for (const [stream, written] of streams) {
      const values = this.#streams.get(stream) ?? new Float32Array(HISTORY_INTERVALS)
      this.#streams.set(stream, values)
      written.forEach((value, at) => {
        if (from + at >= this.#from) {
          values[(from + at) % HISTORY_INTERVALS]! += value
        }
      })
    }
  }

  /**
   * @param shown - the streams to include: those of groups and pipelines aren't counted anywhere else either
   * @param untilMs - leaves out later intervals, which not all nodes have reported yet
   */
  read (shown: ReadonlyArray<{ readonly id: string }>, untilMs = Infinity): RatesView {
    const to = Math.min(this.#to, Math.floor(untilMs / this.#everyMs))
    const length = Math.max(0, to - this.#from)
    const seconds = this.#everyMs / 1000
    const total = new Float32Array(length)
    const streams = new Map<string, Float32Array>()
    for (const { id: stream } of shown.filter(({ id }) => this.#streams.has(id))) {
      const values = this.#streams.get(stream)!
      const rates = Float32Array.from({ length }, (_, at) => values[(this.#from + at) % HISTORY_INTERVALS]! / seconds)
      if (rates.some(rate => rate > 0)) {
        streams.set(stream, rates)
        rates.forEach((rate, at) => {
          total[at]! += rate
        })
      }
    }

    return { endMs: to * this.#everyMs, everyMs: this.#everyMs, total, streams }
  }
}
