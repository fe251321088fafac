/**
 * The last sequence of each producer and the height of its block, to recognise retries. It is a function of the
 * producers that the previous segment handed over and of the log, frame by frame: all masters with the same log have
 * the same table.
 */
import { isCoordinatorProducer } from '../index.js'
import type { Height, ProducerEntry, Sequence } from '../index.js'
import type { LogTable } from './log-table.js'

/**
 * The newest so many producers of coordinators of transactions are never evicted by others. A coordinator learns from
 * the table what its predecessor has written, however long ago that was.
 */
const COORDINATORS_MAX = 64

/** A producer's last block. */
export interface LastBlock {
  readonly sequence: Sequence
  readonly height: Height
}

export class ProducersTable {
  readonly #base: readonly ProducerEntry[]
  readonly #limit: number
  /**
   * The least recently active producer comes first, and is evicted first. Each open shard has this table, and an
   * `lruCache` would take kilobytes even for one producer.
   */
  #last = new Map<string, LastBlock>()
  /** undefined until a coordinator has written */
  #coordinators: Map<string, LastBlock> | undefined
  /** the producer that has written last */
  #newestId: string | undefined
  /** number of the log's rows that are in the table */
  #rows = 0

  /** Remembers at most `limit` producers. */
  constructor (base: readonly ProducerEntry[], limit: number) {
    this.#base = [...base].sort(byHeight)
    this.#limit = limit
    this.#reset()
  }

  get size (): number {
    return this.#last.size + (this.#coordinators?.size ?? 0)
  }

  get (id: string): LastBlock | undefined {
    return this.#last.get(id) ?? this.#coordinators?.get(id)
  }

  /** the producers that the previous segment has handed over, in the order of their heights */
  get handedOver (): readonly ProducerEntry[] {
    return this.#base
  }

  /** Like `get`, but also finds a producer that was evicted in this segment. */
  find (id: string, log: LogTable): LastBlock | undefined {
    const last = this.get(id)
    if (last != null) {
      return last
    }
    const row = log.rowOfSequence(id, Infinity)

    return row === -1 ? this.#base.find(entry => entry.id === id) : lastBlockOfRow(log, row)
  }

  /** Returns an entry for each frame below a height, after those that were handed over, whether evicted or not. */
  below (height: Height, log: LogTable): ProducerEntry[] {
    const entries = this.#base.filter(entry => entry.height < height)
    for (let row = 0; row < log.rows && log.boundary(row + 1) <= height; row++) {
      const id = log.producer(row)
      if (id != null) {
        entries.push({ id, ...lastBlockOfRow(log, row) })
      }
    }

    return entries
  }

  /** Returns true if a producer whose last block is at this height or above may have been evicted. */
  mayHaveEvicted (from: Height): boolean {
    return this.size >= this.#limit && (this.#last.values().next().value?.height ?? 0) > from
  }

  /** Adds the frames that were appended to the log since the last call. */
  follow (log: LogTable): void {
    for (; this.#rows < log.rows; this.#rows++) {
      const id = log.producer(this.#rows)
      if (id != null) {
        this.#set(id, lastBlockOfRow(log, this.#rows))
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
    copy.#last = new Map(this.#last)
    copy.#coordinators = this.#coordinators && new Map(this.#coordinators)
    copy.#newestId = this.#newestId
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

  #set (id: string, last: LastBlock): void {
    if (isCoordinatorProducer(id)) {
      this.#coordinators ??= new Map()
      this.#setNewest(this.#coordinators, id, last, COORDINATORS_MAX)
    } else {
      this.#setNewest(this.#last, id, last, this.#limit)
    }
    if (this.#coordinators != null && this.size > this.#limit) {
      evictOldest(this.#last.size > 0 ? this.#last : this.#coordinators)
    }
  }

  #setNewest (producers: Map<string, LastBlock>, id: string, last: LastBlock, sizeMax: number): void {
    // In V8, deleting and adding the same key again and again takes time in proportion to the map's size.
    if (id !== this.#newestId) {
      producers.delete(id)
    }
    producers.set(id, last)
    this.#newestId = id
    if (producers.size > sizeMax) {
      evictOldest(producers)
    }
  }
}

function evictOldest (producers: Map<string, LastBlock>): void {
  producers.delete(producers.keys().next().value!)
}

/** Returns the height from which on a table lacks no producer. Its entries are in the order of their heights. */
export function completeFrom (entries: readonly ProducerEntry[]): Height {
  return entries.find(({ id }) => !isCoordinatorProducer(id))?.height ?? 0
}

function lastBlockOfRow (log: LogTable, row: number): LastBlock {
  return { sequence: log.lastSequence(row), height: log.boundary(row + 1) - 1 }
}

function byHeight (a: ProducerEntry, b: ProducerEntry): number {
  return a.height - b.height || (a.id < b.id ? -1 : 1)
}
