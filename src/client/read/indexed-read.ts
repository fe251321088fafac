/** Pages through the records of one partition that match a selector, by the nodes' key indexes. */
import { abortSignalOf } from '../../base/abort.js'
import { MissedDeletesError, TrimmedError } from '../../base/errors.js'
import { firstKeptBy, startHeightOf } from '../../chain/index.js'
import { FOUND_MAX } from '../../chain/pb/options.pb.js'
import { hasTimes, withoutTimes } from '../../chain/records/selector.js'
import { blocksOfPage, KeyFinder } from './key-finder.js'
import { checkNotLost, WITHOUT_GAP_BLOCKS } from './resumed-read.js'
import { forwardPageOf } from './shared-searches.js'
import { StepwiseSearch } from './stepwise-search.js'
import type { Signal } from '../../base/abort.js'
import type { Height, Recovery } from '../../chain/index.js'
import type { Selector } from '../../chain/records/selector.js'
import type { StreamRecord } from './stream-record.js'
import type { Bound, PositionOptions, ReadOptions } from './read-options.js'
import type { OnExamined, ReaderContext } from './read-plan.js'
import type { From } from '../validators.js'
import type { KeyPage, KeyQuery } from './key-finder.js'
import type { ForwardPage, SharedSearches } from './shared-searches.js'
import type { ReadBatch } from './survivor-batch.js'

/** A read that has received so many bytes continues alone, so that a long history doesn't delay the other reads. */
const SHARED_BYTES_MAX = 128 * 1024
/** Each record counts with this many bytes besides its data, because a page is full at 1,024 records or at 1 MiB. */
const RECORD_EXTRA_BYTES = 1024

/** What a read by selector needs from its partition. */
export interface KeyedSource {
  readonly context: ReaderContext
  heightOf(position: From, options: PositionOptions): Promise<Height>
  heightOfBound(position: From, bound: Bound, signal: AbortSignal): Promise<Height>
  batches(options: ReadOptions): AsyncIterable<ReadBatch>
  recoveries(options: { readonly signal: AbortSignal | undefined }): Promise<readonly Recovery[]>
  countBetween(from: Height, to: Height, options: { readonly signal: AbortSignal }): Promise<number>
  hadOnlyControlBlocks(from: Height, to: Height, signal: AbortSignal): Promise<boolean>
}

/** The options of a read by selector. Its `limit` only keeps the searches small, so the caller has to count too. */
export type SelectedRange = Omit<ReadOptions, 'authors' | 'onRejected' | 'signal'> & {
  readonly onExamined?: OnExamined | undefined
}

/** The next records of a read by selector. No other record below the height `to` matches. */
export interface SelectedBatch {
  readonly blocks: readonly StreamRecord[]
  readonly to: Height
  /** the height up to which the stream was compacted when the reader began. Only a search reports it */
  readonly horizon?: Height | undefined
  /** with `last`: where the read has begun, unless it has found fewer records, so that no earlier one matches */
  readonly previous?: Height | undefined
}

export interface IndexedBatch extends SelectedBatch {
  /** true if the last search of a read has found none of its records */
  readonly isEmptyLastPage?: boolean
}

export type SelectedPlan = SelectedRange & { readonly selector: Selector }

export interface Bounds {
  /** undefined for the start of the stream, wherever a trim has moved it */
  readonly start: Height | undefined
  readonly until: Height | undefined
}

export class IndexedRead {
  /** true once `next` has returned the last batch. Its `to` is the height up to which a majority has confirmed all */
  isOver = false
  readonly #source: KeyedSource
  readonly #searches: SharedSearches
  readonly #plan: SelectedPlan
  readonly #start: Height | undefined
  readonly #until: Height
  readonly #signal: Signal
  readonly #stepwise: StepwiseSearch | undefined
  /** the height from which the next page is searched; undefined for the start of the stream */
  #from: Height | undefined
  /** the height at which the read ends; undefined until the first search has found the stream's end */
  #to: Height | undefined
  /** the height up to which the stream was compacted when the reader began */
  #began: Height = 0
  #previous: Height | undefined
  #bytes = 0
  #count = 0

  constructor (source: KeyedSource, searches: SharedSearches, plan: SelectedPlan, bounds: Bounds, signal: Signal) {
    this.#source = source
    this.#searches = searches
    this.#plan = plan
    this.#start = bounds.start
    this.#until = bounds.until ?? Infinity
    this.#signal = signal
    this.#stepwise = hasTimes(plan.selector) ? new StepwiseSearch(source.context) : undefined
    this.#from = bounds.start
  }

  /** Returns the next batch. There is at least one. */
  async next (): Promise<IndexedBatch> {
    let page: ForwardPage | undefined
    if (this.#to == null) {
      // The first search also returns the stream's end. `last`, `until` and times need that end beforehand.
      const needsEnd = this.#plan.last != null || this.#until !== Infinity || this.#stepwise != null
      page = needsEnd ? undefined : await this.#findNext()
      const first = page ?? await this.#findEnd()
      this.#to = Math.min(this.#until, first.end)
      this.#began = this.#plan.horizon ?? (this.#isResumed ? 0 : first.horizon)
      if (needsEnd || this.#start != null) {
        await this.#findStart(first, this.#to)
      }
    }

    for (; (this.#from ?? 0) < this.#to; page = undefined) {
      page ??= await this.#findNext()
      if (this.#from != null && this.#from < page.horizon) {
        await checkKept(this.#source, this.#from, this.#began, abortSignalOf(this.#signal))
      }
      if (this.#to < Math.min(this.#until, page.horizon)) {
        // Meanwhile, the stream was compacted beyond the end of this read. The compaction may have removed a key's
        // records below that end in favour of a later record. So the end is moved forward to include that record.
        const { end } = await this.#findEnd()
        if (end > this.#to) {
          this.#to = Math.min(this.#until, end)
          continue
        }
      }
      return this.#batchOf(page)
    }
    this.isOver = true

    return { blocks: [], to: this.#from ?? 0, horizon: this.#began }
  }

  /** true if the read continues an earlier one, and so may have missed deletes */
  get #isResumed (): boolean {
    const { from, after, last } = this.#plan

    return after != null || (this.#start != null && last == null && from !== 0 && !(from instanceof Date))
  }

  #batchOf (page: ForwardPage): IndexedBatch {
    const { found, hasMore, next } = page
    const to = Math.max(this.#from ?? 0, next)
    this.#from = to
    this.#count += found.length
    this.#bytes += found.reduce((sum, { survivor }) => sum + survivor.data.length + RECORD_EXTRA_BYTES, 0)
    this.isOver = !hasMore
    const isEmptyLastPage = found.length === 0 && !hasMore

    return { blocks: blocksOfPage(page), to, horizon: this.#began, previous: this.#previous, isEmptyLastPage }
  }

  /** Checks the bounds against the first page. With `last`, it then finds where the read begins. */
  async #findStart (first: KeyPage, to: Height): Promise<void> {
    const source = this.#source
    const start = this.#start
    const signal = abortSignalOf(this.#signal)
    const { last } = this.#plan
    if (start != null) {
      await checkNotLost(source, start, first.end, signal)
    }
    if (this.#until < first.horizon || first.end - this.#until >= WITHOUT_GAP_BLOCKS) {
      await source.heightOf(this.#until, { signal })
    }
    if (last == null) {
      return
    }
    if (start != null && start < first.horizon) {
      await checkKept(source, start, this.#began, signal)
    }
    const { height, missing } = await this.#startOfLast(last, to)
    this.#from = height
    this.#previous = missing === 0 && last > 0 && height > (start ?? 0) ? height : undefined
  }

  /** Returns the height of the first of the newest `last` records below the height `to`, and how many it lacks. */
  async #startOfLast (last: number, to: Height): Promise<{ readonly height: Height, readonly missing: number }> {
    let height = to
    let missing = last
    for (let hasMore = true; missing > 0 && hasMore;) {
      const page = await this.#findNewest(Math.min(missing, FOUND_MAX), height)
      height = page.found.at(-1)?.survivor.height ?? height
      missing -= page.found.length
      this.#plan.onExamined?.(page.found.reduce((sum, { survivor }) => sum + survivor.data.length, 0))
      hasMore = page.hasMore
    }

    return { height, missing }
  }

  #findNext (): Promise<ForwardPage> {
    const wanted = this.#plan.limit || Infinity
    // The caller continues beyond its limit if it has rejected some records.
    const limit = Math.min(this.#count < wanted ? wanted - this.#count : wanted, FOUND_MAX)
    const isLong = this.#bytes >= SHARED_BYTES_MAX
    const query = this.#queryOf({ from: this.#from ?? 0, to: this.#to, limit, newestFirst: false, isLong })
    if (this.#stepwise != null) {
      return this.#stepwise.find({ ...query, to: this.#to! }, this.#signal).then(forwardPageOf)
    }

    return isLong ? this.#searches.findAlone(query, this.#signal) : this.#searches.find(query, this.#signal)
  }

  #findNewest (limit: number, to: Height): Promise<KeyPage> {
    const query = { ...this.#queryOf({ from: Math.min(this.#start ?? 0, to), limit, newestFirst: true }), to }

    return this.#stepwise?.find(query, this.#signal) ?? new KeyFinder(this.#source.context, query).find(this.#signal)
  }

  /** Without its times, a selector finds its newest record without a scan, and no record after that one matches. */
  #findEnd (): Promise<KeyPage> {
    const selector = withoutTimes(this.#plan.selector)
    const query = { ...this.#queryOf({ from: 0, limit: 1, newestFirst: true }), selector }

    return new KeyFinder(this.#source.context, query).find(this.#signal)
  }

  #queryOf ({ from, to, limit, newestFirst, isLong }: Omit<KeyQuery, 'selector' | 'fresh' | 'trust'>): KeyQuery {
    const { selector, fresh, node, trust = this.#source.context.options.trust, onExamined } = this.#plan

    return { selector, fresh, trust, node, onExamined, from, to, limit, newestFirst, isLong }
  }
}

/**
 * Checks by the stream's seals that a reader in the compacted part has missed nothing, neither through a trim nor
 * through dropped tombstones.
 *
 * @param began - the height up to which the stream was compacted when the reader began
 * @throws {TrimmedError} {@link MissedDeletesError}
 */
async function checkKept (source: KeyedSource, height: Height, began: Height, signal: AbortSignal): Promise<void> {
  const { context } = source
  const { descriptor, segment } = await context.proven.newest(context, signal)
  const start = startHeightOf(descriptor)
  if (height < start && !await source.hadOnlyControlBlocks(height, start, signal)) {
    throw new TrimmedError(context.stream, start, firstKeptBy(descriptor, segment)!.id)
  }
  if ((descriptor.compacted?.deletesEnd ?? 0) > Math.max(began, height, start)) {
    throw new MissedDeletesError(context.stream, height)
  }
}
