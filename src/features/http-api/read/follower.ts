/** One read at the end of each partition, which all live readers of that partition share. */
import { ClosedError } from '../../../base/errors.js'
import { keyOfRecord } from '../../../chain/index.js'
import { bufferOf } from '../format/envelope.js'
import { PAGE_BYTES, weightOf } from './page.js'
import { findLoss } from '../../../client/read/resumed-read.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { HttpRuntime } from '../runtime.js'
import type { Page } from './page.js'

/** Pages, and a follower without readers, are kept this long for long polls that are on their way back, in ms. */
export const RECENT_MS = 2_000
/** the maximum number of recent pages of a partition */
const RECENT_PAGES_MAX = 256
/** The node admits about this many small responses in one turn of its event loop. */
const READERS_PER_TURN = 30
/** The reader of a key learns this often how far the partition has come without that key, in ms. */
const PROGRESS_MS = 5_000

type Runtime = Pick<HttpRuntime, 'clock' | 'events' | 'heads'>

export interface RecentPage extends Page {
  /** the end of the previous page */
  readonly from: Height
  readonly bytes: number
  readonly readMs: number
  /** the result of `blocksByKey` */
  byKey?: ReadonlyMap<string, readonly StreamRecord[]>
}

/** A reader's place among the readers of a follower. */
export interface Subscription {
  /**
   * Returns the first height from a position on at which the follower may have read a record for the reader. The reader
   * then has to handle all records from there up to the follower's present end.
   */
  skip(position: Height): Height
  leave(): void
}

interface Subscriber {
  readonly onChange: () => void
  /** the follower's end when the reader has joined, or has last skipped */
  since: Height
  /** the start of the first page since then that has the reader's key */
  firstMatch: Height | undefined
}

export class PartitionFollower {
  /** the height after the last record that was read */
  end: Height
  /** true once the partition is locked, and all its records are read */
  isClosed = false
  /** the error that has ended the read */
  failure: Error | undefined
  readonly #runtime: Runtime
  readonly #partition: Partition
  readonly #stopping = new AbortController()
  /** the readers by the names of their keys. The readers without a key need every page */
  readonly #readers = new Map<string | undefined, Set<Subscriber>>()
  #recent: RecentPage[] = []
  #recentBytes = 0
  #usedMs = 0
  /** when all readers were last woken, and the end at that time */
  #progress: { readonly ms: number, readonly end: Height }

  constructor (runtime: Runtime, partition: Partition, from: Height) {
    this.#runtime = runtime
    this.#partition = partition
    this.end = from
    this.#progress = { ms: runtime.clock.nowMs(), end: from }
    void this.#follow()
  }

  /**
   * Adds a reader.
   *
   * @param onChange - is called when a page for the reader has arrived, and when the read has ended
   * @param key - the name of the only key that the reader wants. Pages without that key then cost the reader nothing
   */
  join (onChange: () => void, key: string | undefined): Subscription {
    const reader: Subscriber = { onChange, since: this.end, firstMatch: undefined }
    const readers = this.#readers.get(key) ?? new Set()
    readers.add(reader)
    this.#readers.set(key, readers)

    return {
      skip: position => {
        const { since, firstMatch = this.end } = reader
        reader.since = this.end
        reader.firstMatch = undefined
        return position < since ? position : Math.max(position, firstMatch)
      },
      leave: () => {
        readers.delete(reader)
        if (readers.size === 0) {
          this.#readers.delete(key)
        }
        this.#usedMs = this.#runtime.clock.nowMs()
      }
    }
  }

  /** Returns the pages from a height on; undefined if some of them are no longer in memory, or may be trimmed. */
  pagesFrom (height: Height): readonly RecentPage[] | undefined {
    if (height < (this.#recent[0]?.from ?? this.end)) {
      return undefined
    }
    const pages = this.#recent.slice(this.#recent.findLastIndex(({ end }) => end <= height) + 1)
    const first = pages[0]?.blocks.find(block => block.height >= height)
    // A node without a copy of the stream doesn't learn of trims, but a trim can only remove sealed records.
    const mayBeSealed = first != null &&
      this.#runtime.heads.mayHaveEnded(this.#partition.id, { baseHeight: first.height })

    return mayBeSealed ? undefined : pages
  }

  /** Returns true if the follower has begun at this height, or has recently read the record before it. */
  continuesAt (height: Height): boolean {
    return height === this.end || this.#recent.some(({ from }) => from === height)
  }

  /** Drops old pages. Returns true if the follower has had no reader for as long. */
  expire (): boolean {
    const oldMs = this.#runtime.clock.nowMs() - RECENT_MS
    while (this.#recent[0] != null && this.#recent[0].readMs <= oldMs) {
      this.#dropOldest()
    }

    return this.#readers.size === 0 && this.#usedMs <= oldMs
  }

  /** Wakes all readers now and then. The offset of a reader without records would otherwise fall behind a trim. */
  reportProgress (): void {
    const ms = this.#runtime.clock.nowMs()
    if (ms >= this.#progress.ms + PROGRESS_MS && this.end > this.#progress.end) {
      this.#progress = { ms, end: this.end }
      this.#wakeAll()
    }
  }

  dropPages (): void {
    this.#recent = []
    this.#recentBytes = 0
  }

  stop (): void {
    this.#stopping.abort(new ClosedError('The node no longer follows the stream'))
  }

  /**
   * Ends the read if a recovery below the height `end` has lost the record before its position. A new reader would
   * otherwise be moved to that position, although it has got no lost record.
   */
  async failIfLost (end: Height, signal: AbortSignal): Promise<void> {
    const loss = await findLoss(this.#partition, this.end, end, signal)
    if (loss != null) {
      this.failure = loss
      this.#stopping.abort(loss)
    }
  }

  async #follow (): Promise<void> {
    try {
      for await (
        const batch of this.#partition.batches({ from: this.end, follow: true, signal: this.#stopping.signal })
      ) {
        this.#add([...batch.records()])
      }
      this.isClosed = true
    } catch (err) {
      this.failure ??= err as Error
    }
    this.#wakeAll()
  }

  #add (blocks: Page['blocks']): void {
    if (blocks.length === 0) {
      return
    }
    const bytes = blocks.reduce((sum, block) => sum + weightOf(block), 0)
    const from = this.end
    this.end = blocks.at(-1)!.height + 1
    while (
      this.#recent.length >= RECENT_PAGES_MAX || (this.#recent.length > 0 && this.#recentBytes + bytes > PAGE_BYTES)
    ) {
      this.#dropOldest()
    }
    const page = { blocks, from, end: this.end, bytes, readMs: this.#runtime.clock.nowMs(), encodings: new Map() }
    this.#recent.push(page)
    this.#recentBytes += bytes
    const readers = this.#readersOf(page)
    for (const reader of readers) {
      reader.firstMatch ??= from
    }
    this.#wake(readers)
  }

  #readersOf (page: RecentPage): Subscriber[] {
    const hasKeyReaders = this.#readers.size > Number(this.#readers.has(undefined))
    const keys = hasKeyReaders ? blocksByKey(page).keys() : []

    return [undefined, ...keys].flatMap(key => [...this.#readers.get(key) ?? []])
  }

  #dropOldest (): void {
    this.#recentBytes -= this.#recent.shift()!.bytes
  }

  #wakeAll (): void {
    this.#wake([...this.#readers.values()].flatMap(readers => [...readers]))
  }

  /** Wakes a few readers in each turn of the event loop, so that the first ones needn't wait until all are awake. */
  #wake (readers: Subscriber[]): void {
    for (const { onChange } of readers.splice(0, READERS_PER_TURN)) {
      onChange()
    }
    if (readers.length > 0) {
      this.#runtime.clock.defer(() => this.#wake(readers))
    }
  }
}

export class PartitionFollowers {
  readonly #runtime: Runtime
  readonly #followers = new Map<StreamId, PartitionFollower>()
  #stopExpiring: (() => void) | undefined

  constructor (runtime: Runtime) {
    this.#runtime = runtime
    // The second event drops a page that was on its way during the first one.
    for (const event of ['erasure:due', 'caches:drop'] as const) {
      runtime.events.on(event, () => {
        for (const follower of this.#followers.values()) {
          follower.dropPages()
        }
      })
    }
  }

  /** Returns a partition's follower, if it has one that works. */
  find (partition: StreamId): PartitionFollower | undefined {
    const follower = this.#followers.get(partition)

    return follower?.failure == null ? follower : undefined
  }

  /** Returns a partition's follower, which the caller has to join immediately. A new one begins at `from`. */
  of (partition: Partition, from: Height): PartitionFollower {
    const follower = this.find(partition.id) ?? new PartitionFollower(this.#runtime, partition, from)
    this.#followers.set(partition.id, follower)
    this.#stopExpiring ??= this.#runtime.clock.every(RECENT_MS / 2, () => this.#expire())

    return follower
  }

  stop (): void {
    this.#stopExpiring?.()
    for (const follower of this.#followers.values()) {
      follower.stop()
    }
  }

  #expire (): void {
    for (const [partition, follower] of this.#followers) {
      follower.reportProgress()
      if (follower.expire()) {
        follower.stop()
        this.#followers.delete(partition)
      }
    }
    if (this.#followers.size === 0) {
      this.#stopExpiring?.()
      this.#stopExpiring = undefined
    }
  }
}

/** Returns a text with one character for each byte of a key. */
export function nameOfKey (key: Uint8Array): string {
  return bufferOf(key).toString('latin1')
}

/** Returns the records of a page by the names of their keys. All readers share the result. */
export function blocksByKey (page: RecentPage): ReadonlyMap<string, readonly StreamRecord[]> {
  if (page.byKey == null) {
    const byKey = new Map<string, StreamRecord[]>()
    for (const block of page.blocks) {
      const key = block.isErased ? undefined : keyOfRecord(block.data)
      if (key != null) {
        const name = nameOfKey(key)
        const blocks = byKey.get(name) ?? []
        blocks.push(block)
        byKey.set(name, blocks)
      }
    }
    page.byKey = byKey
  }

  return page.byKey
}
