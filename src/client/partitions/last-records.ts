/** Finds where each partition has to be read to get the newest records of the whole stream. */
import type { Height, Timestamp } from '../../chain/index.js'

/** Consecutive records of a partition that were written at the same time. */
interface TimedRun {
  readonly partition: number
  readonly timestamp: Timestamp
  readonly from: Height
  to: Height
}

/** Collects the last records of each partition. It keeps them as runs, because there may be very many. */
export class LastRecords {
  readonly #runs = new Map<number, TimedRun[]>()

  /** Adds a partition's records, which must come in their order. */
  add (partition: number, records: Iterable<{ readonly height: Height, readonly timestamp: Timestamp }>): void {
    const runs = this.#runs.get(partition) ?? []
    this.#runs.set(partition, runs)
    for (const { height, timestamp } of records) {
      const run = runs.at(-1)
      if (run?.timestamp === timestamp && run.to === height) {
        run.to++
      } else {
        runs.push({ partition, timestamp, from: height, to: height + 1 })
      }
    }
  }

  /**
   * Returns the heights at which the newest `last` records begin, and whether there were that many.
   *
   * @param ends - by partition. A partition without any of these records begins there
   */
  startsOf (last: number, ends: readonly Height[]): { readonly starts: Height[], readonly isFull: boolean } {
    const starts = ends.slice()
    const newestFirst = [...this.#runs.values()].flat()
      .sort((a, b) => b.timestamp - a.timestamp || b.from - a.from || a.partition - b.partition)
    let left = last
    for (const { partition, from, to } of newestFirst) {
      const count = Math.min(left, to - from)
      starts[partition] = count > 0 ? to - count : starts[partition]!
      left -= count
    }

    return { starts, isFull: left === 0 && last > 0 }
  }
}
