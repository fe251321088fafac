/**
 * The heights whose data must no longer exist, and the requests that have named them. A cluster collects both for its
 * whole life, so they aren't part of the catalog's encoded state. A node keeps them on its disk, and reads the pages of
 * heights that a call needs.
 */
import { LRUCache } from 'lru-cache'
import { BusyError } from '../../base/errors.js'
import { firstIndex, firstIndexIn } from '../../base/first-index.js'
import { joined } from '../../chain/heights.js'
import { decodeRuns, encodeRuns } from '../../chain/run-codec.js'
import { DueErasure, ErasedIndex, ErasedPage } from '../pb/erased-heights.pb.js'
import type { Run } from '../../chain/heights.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { ErasedSlice } from '../pb/erased-heights.pb.js'

/** A page covers this many heights, so it has at most half as many runs. */
export const PAGE_HEIGHTS = 65_536
/** The decoded pages in memory have at most this many runs, which take about 3 MiB. */
const CACHED_RUNS_MAX = 65_536
const INDEX_PREFIX = 'erased-index/'
/** the beginning of the keys of the requests in a `PageStore` */
export const REQUEST_PREFIX = 'erased-request/'

export type { DueErasure }

/** What the catalog's state keeps of a stream's due erasures. */
export interface ErasedSummary {
  readonly count: number
  /** the last height in the catalog at which one of them became due */
  readonly lastDue: Height
  /** the height after the highest erased height */
  readonly end: Height
  /** the result of `digestOfErasures` for all of them */
  readonly digest: Uint8Array
}

/** The database that has the pages. A value that is damaged or lost counts as missing. */
export interface PageStore {
  list(prefix: string): Promise<Array<[key: string, value: Uint8Array]>>
  /** It can only be called after `list` or `write` has resolved. */
  getSync(key: string): Uint8Array | undefined
  write(changes: ReadonlyArray<readonly [key: string, value: Uint8Array]>, durable: boolean): Promise<void>
}

interface Page {
  readonly number: number
  /** the highest `due` of the slices on the disk; undefined if there are none */
  savedDue: Height | undefined
  /** the slices that aren't on the disk, in the order in which they became due */
  readonly unsaved: ErasedSlice[]
}

/**
 * Without a call of `load`, it only has the heights that were added, which are those of the catalog's blocks that this
 * process has applied.
 */
export class ErasedHeights {
  readonly #summaries: ReadonlyMap<StreamId, ErasedSummary>
  /** the pages of each stream, ascending */
  readonly #pages = new Map<StreamId, Page[]>()
  /** the requests that aren't on the disk, by their stream and their place in the order in which they became due */
  readonly #unsaved = new Map<StreamId, Map<number, DueErasure>>()
  /** the streams whose earlier heights are missing, each with the summary of those heights */
  readonly #lacking = new Map<StreamId, ErasedSummary>()
  readonly #cache = new LRUCache<Page, readonly Run[]>({
    maxSize: CACHED_RUNS_MAX,
    sizeCalculation: ({ length }) => length + 1
  })

  #store: PageStore | undefined

  /** @param summaries - the present summary of each stream with erased heights */
  constructor (summaries: ReadonlyMap<StreamId, ErasedSummary>) {
    this.#summaries = summaries
  }

  /** the streams whose earlier heights this node doesn't have, until `refill` is called for them */
  get lacking (): StreamId[] {
    return [...this.#lacking.keys()]
  }

  /** Finds the pages on a node's disk. Call it before anything is added. */
  async load (store: PageStore): Promise<void> {
    this.#store = store
    const indexes = new Map(this.#summaries.size === 0 ? [] : await store.list(INDEX_PREFIX))
    for (const [stream, summary] of this.#summaries) {
      const { pages, lastDue, count } = ErasedIndex.decode(indexes.get(INDEX_PREFIX + stream) ?? new Uint8Array(0))
      if (count >= summary.count) {
        this.#pages.set(stream, pages.map((number, at) => ({ number, savedDue: lastDue[at]!, unsaved: [] })))
      } else {
        this.#lacking.set(stream, summary)
      }
    }
  }

  /** Reads all pages, and returns true if none is damaged or missing. */
  isComplete (): boolean {
    for (const [stream, pages] of this.#pages) {
      for (const page of pages) {
        this.#slicesOf(stream, page)
      }
    }

    return this.#lacking.size === 0
  }

  /** Begins with the heights of another instance, and shares its store. Call it before anything is added. */
  copyFrom (other: ErasedHeights): void {
    this.#store = other.#store
    for (const [stream, pages] of other.#pages) {
      this.#pages.set(stream, copiesOf(pages))
    }
    for (const [stream, requests] of other.#unsaved) {
      this.#unsaved.set(stream, new Map(requests))
    }
  }

  /** Adds the request that a stream's summary has just counted. It does no I/O. */
  add (stream: StreamId, erasure: DueErasure): void {
    this.#unsavedOf(stream).set(this.#summaries.get(stream)!.count - 1, erasure)
    for (const [number, runs] of byPage(decodeRuns(erasure.runs))) {
      this.#addSlice(stream, number, { due: erasure.due, runs: encodeRuns(runs) })
    }
  }

  /**
   * Returns a stream's due request, given its place in the order in which they became due.
   *
   * @throws {BusyError} if this node lacks it
   */
  request (stream: StreamId, index: number): DueErasure {
    const unsaved = this.#unsaved.get(stream)?.get(index)
    if (unsaved != null) {
      return unsaved
    }
    const bytes = this.#lacking.has(stream) ? undefined : this.#store?.getSync(requestKeyOf(stream, index))
    if (bytes == null || bytes.length === 0) {
      this.#noteLacking(stream)
      throw lackingError(stream)
    }

    return DueErasure.decode(bytes)
  }

  /** Returns the number of a stream's requests that became due below a height. @throws as `request` does */
  countBelow (stream: StreamId, due: Height): number {
    const count = this.#summaries.get(stream)?.count ?? 0
    // Most callers only want the newest requests, which a node has even while it lacks the others.
    let span = 1
    while (span < count && this.request(stream, count - span).due >= due) {
      span *= 2
    }
    const first = Math.max(0, count - span)

    return first + firstIndex(count - first, index => this.request(stream, first + index).due >= due)
  }

  /**
   * Returns the first height in the catalog, from `since` on, at which some heights of a range became due; Infinity if
   * there is none. @throws as `within` does
   */
  firstDue (stream: StreamId, range: Run, since: Height): Height {
    let first = Infinity
    for (const page of this.#pagesIn(stream, range, since)) {
      const slice = this.#slicesSince(stream, page, since).find(({ runs }) =>
        decodeRuns(runs).some(({ from, to }) => from < range.to && range.from < to)
      )
      first = Math.min(first, slice?.due ?? Infinity)
    }

    return first
  }

  /**
   * Yields the erased heights within a range, ascending. It only reads a page when the caller gets to it.
   *
   * @param since - leaves out the heights that became due below this height in the catalog
   * @throws {BusyError} if this node lacks heights that may be among them
   */
  *within (stream: StreamId, { from, to }: Run, since = 0): Generator<Run, void, undefined> {
    for (const page of this.#pagesIn(stream, { from, to }, since)) {
      const runs = this.#runsOf(stream, page, since)
      for (let at = firstIndexIn(runs, run => run.to > from); at < runs.length && runs[at]!.from < to; at++) {
        yield { from: Math.max(from, runs[at]!.from), to: Math.min(to, runs[at]!.to) }
      }
    }
  }

  /** Returns what `within` yields, as the fewest runs. */
  runsIn (stream: StreamId, range: Run, since = 0): Run[] {
    return joined(this.within(stream, range, since))
  }

  /** Writes what was added to the disk, where it is durable when this resolves. @throws {StorageError} */
  async save (): Promise<void> {
    const changes: Array<[string, Uint8Array]> = []
    const afterWrite: Array<() => void> = []
    for (const [stream, requests] of this.#unsaved) {
      const pages = this.#pages.get(stream) ?? []
      const changed = requests.size === 0 ? [] : pages.filter(({ unsaved }) => unsaved.length > 0)
      const contents = changed.map(page => this.#slicesOf(stream, page))
      if (requests.size === 0 || this.#lacking.has(stream)) {
        continue
      }
      const { count } = this.#summaries.get(stream)!
      const index = { pages: pages.map(({ number }) => number), lastDue: pages.map(lastDueOf), count }
      changes.push([INDEX_PREFIX + stream, ErasedIndex.encode(index)])
      for (const [at, page] of changed.entries()) {
        const last = page.unsaved.at(-1)!
        changes.push([pageKeyOf(stream, page), ErasedPage.encode({ slices: contents[at]! })])
        afterWrite.push(() => markSaved(page, last))
      }
      for (const [number, request] of requests) {
        changes.push([requestKeyOf(stream, number), DueErasure.encode(request)])
        afterWrite.push(() => requests.delete(number))
      }
    }
    if (changes.length > 0) {
      await this.#store!.write(changes, true)
    }
    afterWrite.forEach(call => call())
  }

  /**
   * Takes the heights and requests of a lacking stream from a replay that began at the catalog's genesis.
   *
   * @param end - the height at which the replay ends. The stream must have been lacking since before that height
   */
  refill (stream: StreamId, replayed: ErasedHeights, end: Height): void {
    const own = this.#pages.get(stream) ?? []
    this.#pages.set(stream, copiesOf(replayed.#pages.get(stream) ?? []))
    for (const [index, request] of replayed.#unsavedOf(stream)) {
      this.#unsavedOf(stream).set(index, request)
    }
    this.#lacking.delete(stream)
    for (const { number, unsaved } of own) {
      for (const slice of unsaved.filter(({ due }) => due >= end)) {
        this.#addSlice(stream, number, slice)
      }
    }
  }

  #unsavedOf (stream: StreamId): Map<number, DueErasure> {
    const requests = this.#unsaved.get(stream) ?? new Map<number, DueErasure>()
    this.#unsaved.set(stream, requests)

    return requests
  }

  /** Returns the pages that may have heights of a range that became due from `since` on. */
  #pagesIn (stream: StreamId, { from, to }: Run, since: Height): Page[] {
    const lacking = this.#lacking.get(stream)
    if (lacking != null && since <= lacking.lastDue && from < Math.min(to, lacking.end)) {
      throw lackingError(stream)
    }
    if (from >= Math.min(to, this.#summaries.get(stream)?.end ?? 0)) {
      return []
    }
    const pages = this.#pages.get(stream) ?? []
    const first = firstIndexIn(pages, ({ number }) => (number + 1) * PAGE_HEIGHTS > from)
    const end = firstIndexIn(pages, ({ number }) => number * PAGE_HEIGHTS >= to)

    return pages.slice(first, end).filter(page => lastDueOf(page) >= since)
  }

  #slicesSince (stream: StreamId, page: Page, since: Height): ErasedSlice[] {
    const slices = since > (page.savedDue ?? -1) ? page.unsaved : this.#slicesOf(stream, page)
    if (slices == null) {
      throw lackingError(stream)
    }

    return slices.filter(({ due }) => due >= since)
  }

  #noteLacking (stream: StreamId): void {
    if (!this.#lacking.has(stream)) {
      this.#lacking.set(stream, this.#summaries.get(stream)!)
    }
  }

  #addSlice (stream: StreamId, number: number, slice: ErasedSlice): void {
    const pages = this.#pages.get(stream) ?? []
    this.#pages.set(stream, pages)
    const at = firstIndexIn(pages, page => page.number >= number)
    if (pages[at]?.number !== number) {
      pages.splice(at, 0, { number, savedDue: undefined, unsaved: [] })
    }
    pages[at]!.unsaved.push(slice)
    this.#cache.delete(pages[at]!)
  }

  #runsOf (stream: StreamId, page: Page, since: Height): readonly Run[] {
    const cached = since === 0 ? this.#cache.get(page) : undefined
    if (cached != null) {
      return cached
    }
    const wanted = this.#slicesSince(stream, page, since).flatMap(slice => decodeRuns(slice.runs))
    const runs = joined(wanted.sort((a, b) => a.from - b.from))
    if (since === 0) {
      this.#cache.set(page, runs)
    }

    return runs
  }

  /** Returns undefined if the page on the disk is damaged. Its stream is then lacking. */
  #slicesOf (stream: StreamId, page: Page): ErasedSlice[] | undefined {
    if (page.savedDue == null) {
      return [...page.unsaved]
    }
    const { slices } = ErasedPage.decode(this.#store!.getSync(pageKeyOf(stream, page)) ?? new Uint8Array(0))
    if ((slices.at(-1)?.due ?? -1) >= page.savedDue) {
      return [...slices.filter(({ due }) => due <= page.savedDue!), ...page.unsaved]
    }
    this.#noteLacking(stream)

    return undefined
  }
}

/** Notes that a page's slices up to one of them are on the disk. */
function markSaved (page: Page, last: ErasedSlice): void {
  page.savedDue = last.due
  page.unsaved.splice(0, page.unsaved.indexOf(last) + 1)
}

function requestKeyOf (stream: StreamId, index: number): string {
  return `${REQUEST_PREFIX}${stream}/${index}`
}

function copiesOf (pages: readonly Page[]): Page[] {
  return pages.map(page => ({ ...page, unsaved: [...page.unsaved] }))
}

function lastDueOf ({ savedDue, unsaved }: Page): Height {
  return Math.max(savedDue ?? 0, unsaved.at(-1)?.due ?? 0)
}

function pageKeyOf (stream: StreamId, { number }: Page): string {
  return `erased/${stream}/${number}`
}

function lackingError (stream: StreamId): BusyError {
  return new BusyError(`This node is still reading from the catalog which records of stream ${stream} are erased`)
}

/** Cuts ascending runs at the boundaries of the pages. */
function byPage (runs: readonly Run[]): Map<number, Run[]> {
  const pages = new Map<number, Run[]>()
  for (const { from, to } of runs) {
    for (let number = Math.floor(from / PAGE_HEIGHTS); number * PAGE_HEIGHTS < to; number++) {
      const own = pages.get(number) ?? []
      pages.set(number, own)
      own.push({ from: Math.max(from, number * PAGE_HEIGHTS), to: Math.min(to, (number + 1) * PAGE_HEIGHTS) })
    }
  }

  return pages
}
