/**
 * The last sequence of each producer and the height of its block, to recognise retries. It is a function of the
 * producers that the previous segment handed over and of the log, frame by frame: all masters with the same log have
 * the same table.
 */
import { lruCache } from '../base/lru-cache.js'
import type { LRUCache } from '../base/lru-cache.js'
import type { Height, ProducerEntry, Sequence } from '../chain/index.js'
import type { LogTable } from './log-table.js'

interface Last {
  readonly sequence: Sequence
  readonly height: Height
}

export class ProducersTable {
  readonly #base: readonly ProducerEntry[]
  readonly #limit: number
  /** The least recently active producer is evicted first. */
  readonly #last: LRUCache<string, Last>
  /** number of the log's rows that are in the table */
  #rows = 0

  /** Remembers at most `limit` producers. */
  constructor (base: readonly ProducerEntry[], limit: number) {
    this.#base = [...base].sort(byHeight)
    this.#limit = limit
    this.#last = lruCache(limit)
    this.#reset()
  }

  get size (): number {
    return this.#last.size
  }

  get (id: string): Last | undefined {
    return this.#last.peek(id)
  }

  /** Adds the frames that were appended to the log since the last call. */
  follow (log: LogTable): void {
    for (; this.#rows < log.rows; this.#rows++) {
      const id = log.producer(this.#rows)
      if (id != null) {
        this.#last.set(id, { sequence: log.lastSequence(this.#rows), height: log.boundary(this.#rows + 1) - 1 })
      }
    }
  }

  /** Forgets sequences in the part of the log that was cut. */
  cut (log: LogTable): void {
    if (log.rows < this.#rows) {
      this.#reset()
      this.follow(log)
    }
  }

  /** Returns the entries in the order of their heights, then ids. */
  entries (): ProducerEntry[] {
    return Array.from(this.#last, ([id, { sequence, height }]) => ({ id, sequence, height })).sort(byHeight)
  }

  clone (): ProducersTable {
    const copy = new ProducersTable(this.#base, this.#limit)
    copy.#last.clear()
    this.#last.rforEach((last, id) => {
      copy.#last.set(id, last)
    })
    copy.#rows = this.#rows

    return copy
  }

  #reset (): void {
    this.#rows = 0
    this.#last.clear()
    for (const { id, sequence, height } of this.#base) {
      this.#last.set(id, { sequence, height })
    }
  }
}

function byHeight (a: ProducerEntry, b: ProducerEntry): number {
  return a.height - b.height || (a.id < b.id ? -1 : 1)
}
