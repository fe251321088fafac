/**
 * The last sequence of each producer and the height of its block, to recognise retries. It is a function of the
 * producers that the previous segment handed over and of the log, frame by frame: all masters with the same log have
 * the same table.
 */
import { lruCache } from '../base/lru-cache.js'
import { isCoordinatorProducer } from '../chain/index.js'
import type { LRUCache } from '../base/lru-cache.js'
import type { Height, ProducerEntry, Sequence } from '../chain/index.js'
import type { LogTable } from './log-table.js'

/**
 * The newest so many producers of coordinators of transactions are never evicted by others. A coordinator learns from
 * the table what its predecessor has written, however long ago that was.
 */
const COORDINATORS_MAX = 64

interface Last {
  readonly sequence: Sequence
  readonly height: Height
}

export class ProducersTable {
  readonly #base: readonly ProducerEntry[]
  readonly #limit: number
  /** The least recently active producer is evicted first. */
  readonly #last: LRUCache<string, Last>
  /** undefined until a coordinator has written */
  #coordinators: LRUCache<string, Last> | undefined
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
    return this.#last.size + (this.#coordinators?.size ?? 0)
  }

  get (id: string): Last | undefined {
    return this.#last.peek(id) ?? this.#coordinators?.peek(id)
  }

  /** Returns true if a producer whose last block is at this height or above may have been evicted. */
  mayHaveEvicted (from: Height): boolean {
    return this.size >= this.#limit && (this.#last.rvalues().next().value?.height ?? 0) > from
  }

  /** Adds the frames that were appended to the log since the last call. */
  follow (log: LogTable): void {
    for (; this.#rows < log.rows; this.#rows++) {
      const id = log.producer(this.#rows)
      if (id != null) {
        this.#set(id, { sequence: log.lastSequence(this.#rows), height: log.boundary(this.#rows + 1) - 1 })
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
    return [...this.#last, ...this.#coordinators ?? []].map(([id, last]) => ({ id, ...last })).sort(byHeight)
  }

  clone (): ProducersTable {
    const copy = new ProducersTable(this.#base, this.#limit)
    copy.#last.clear()
    copy.#coordinators = undefined
    for (const producers of [this.#last, this.#coordinators]) {
      producers?.rforEach((last, id) => {
        copy.#set(id, last)
      })
    }
    copy.#rows = this.#rows

    return copy
  }

  #reset (): void {
    this.#rows = 0
    this.#last.clear()
    this.#coordinators = undefined
    for (const { id, sequence, height } of this.#base) {
      this.#set(id, { sequence, height })
    }
  }

  #set (id: string, last: Last): void {
    const producers = isCoordinatorProducer(id) ? this.#coordinators ??= lruCache(COORDINATORS_MAX) : this.#last
    producers.set(id, last)
    if (this.#coordinators != null && this.size > this.#limit) {
      ;(this.#last.size > 0 ? this.#last : this.#coordinators).pop()
    }
  }
}

function byHeight (a: ProducerEntry, b: ProducerEntry): number {
  return a.height - b.height || (a.id < b.id ? -1 : 1)
}
