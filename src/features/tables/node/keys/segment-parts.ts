/** Divides the heights of a search among the segments that may have its records, by the stream's summaries. */
import { listedOf } from '../../../../actors/sealed/segment-list.js'
import { withTimeout } from '../../../../base/deadline.js'
import { lruCache } from '../../../../base/lru-cache.js'
import { TransferAwareClock } from '../../../../base/slow-transfers.js'
import { SUMMARY_SEGMENTS } from '../../../../storage/segments/key-summaries.js'
import { candidatesOf, hashSelector, seekInBuckets, seekTerms, STILL_SEARCHING } from './candidates.js'
import { FORWARD_TIMEOUT_MS } from './forwarded-search.js'
import type { ListedSegment, SegmentList } from '../../../../actors/sealed/segment-list.js'
import type { Clock } from '../../../../base/clock.js'
import type { Height, StreamId } from '../../../../chain/index.js'
import type { FindRequest } from '../../../../protocols/find/service.js'
import type { HashedSelector, OrdinalRange } from './candidates.js'
import type { ForwardedSearchOptions } from './forwarded-search.js'
import type { IndexedNames } from './index-pairs.js'
import type { KeyIndexer } from './key-indexer.js'
import type { SearchResults } from './search-results.js'

/** how many segments are cached that this node had to look up in their stream's seals, because it didn't know them */
const UNLISTED_MAX = 65_536

export interface SegmentPartsOptions extends Pick<ForwardedSearchOptions, 'client'> {
  readonly keyIndexer: Pick<KeyIndexer, 'hasSummary' | 'searchSummary' | 'timesOfSummary'>
  readonly segments: Pick<SegmentList, 'numbered' | 'newest'>
  readonly clock: Clock
}

interface SearchedRange extends Pick<FindRequest, 'stream' | 'selector' | 'from' | 'newestFirst'> {
  readonly to: Height
  readonly names: IndexedNames
}

/** The part of a query's range of heights that lies in one segment. */
export interface SegmentPart {
  readonly listed: ListedSegment
  readonly from: Height
  readonly to: Height
}

/** The numbers of the first and the last segment to search. */
export interface Numbers {
  readonly first: number
  readonly last: number
}

export class SegmentParts {
  readonly #options: SegmentPartsOptions
  /** the segments that this node had to look up in their stream's seals, by stream, recovery and number */
  readonly #unlisted = lruCache<string, ListedSegment>(UNLISTED_MAX)

  constructor (options: SegmentPartsOptions) {
    this.#options = options
  }

  /** Yields the parts of the untrimmed segments that may have records of a query, in the query's order. */
  async *of (
    query: SearchedRange,
    numbers: Numbers,
    results: SearchResults
  ): AsyncGenerator<SegmentPart, void, undefined> {
    const { keyIndexer, segments } = this.#options
    const { stream, selector, from, to, newestFirst, names } = query
    if (from >= to) {
      return
    }
    // Most queries begin in the oldest segment, and end in the newest.
    const first = from === 0 ? numbers.first : await this.#numberWith(stream, from, numbers, numbers.first + 1)
    const endsInNewest = (segments.numbered(stream, numbers.last)?.baseHeight ?? Infinity) < to
    const last = endsInNewest ? numbers.last : await this.#numberWith(stream, to - 1, numbers, numbers.last)
    const start = newestFirst ? last : first
    const step = newestFirst ? -SUMMARY_SEGMENTS : SUMMARY_SEGMENTS
    let hashed: HashedSelector | undefined

    for (let base = start - start % SUMMARY_SEGMENTS; base + SUMMARY_SEGMENTS > first && base <= last; base += step) {
      const range = { from: Math.max(0, first - base), to: Math.min(SUMMARY_SEGMENTS, last + 1 - base), newestFirst }
      let ordinals: number[]
      if (keyIndexer.hasSummary(stream, base, names)) {
        hashed ??= hashSelector(selector, { isForSummary: true })
        ordinals = await this.#candidatesIn(query, hashed, base, range)
      } else {
        ordinals = allOf(range)
      }
      for (const ordinal of ordinals) {
        const number = base + ordinal
        const listed = segments.numbered(stream, number) ?? await this.listed(stream, number)
        const next = number === last
          ? undefined
          : segments.numbered(stream, number + 1) ?? await this.listed(stream, number + 1)
        if (listed.baseHeight < to) {
          yield { listed, from: Math.max(from, listed.baseHeight), to: next?.baseHeight ?? to }
        }
      }
      if (results.shouldYield) {
        await results.yield()
      }
    }
  }

  /**
   * Finds the segment that contains a height by a binary search, and returns its number.
   *
   * @param probe - the number to check first.
   */
  async #numberWith (stream: StreamId, height: Height, { first, last }: Numbers, probe: number): Promise<number> {
    let low = first
    let high = last
    for (; low < high; probe = (low + high + 1) >>> 1) {
      if ((await this.listed(stream, probe)).baseHeight <= height) {
        low = probe
      } else {
        high = probe - 1
      }
    }

    return low
  }

  /** Returns the ordinals of the segments that the summary at `base` doesn't rule out. */
  async #candidatesIn (
    { stream, names }: SearchedRange,
    forSummaries: HashedSelector,
    base: number,
    range: OrdinalRange
  ): Promise<number[]> {
    const { keyIndexer } = this.#options
    const buckets = await keyIndexer.searchSummary(stream, base, forSummaries.hashes, names)
    if (buckets == null) {
      return allOf(range)
    }
    const times = forSummaries.hasTimes ? await keyIndexer.timesOfSummary(stream, base, names) : undefined
    const seek = seekTerms(seekInBuckets(buckets), times, 1)
    // Most summaries have none of the wanted records, and this finds that out faster.
    if (forSummaries.clauses.every(clause => clause.some(term => seek(term, range.from, 1) == null))) {
      return []
    }

    return [...candidatesOf(forSummaries, seek, range)].filter(ordinal => ordinal !== STILL_SEARCHING)
  }

  /**
   * Returns a segment from this node's `SegmentList`. If it isn't there, it is looked up in the stream's proven seals.
   */
  async listed (stream: StreamId, number: number): Promise<ListedSegment> {
    const { segments, client, clock } = this.#options
    const name = (): string => `${stream} ${segments.newest(stream)?.lastRecovery?.gaps} ${number}`
    const known = segments.numbered(stream, number) ?? this.#unlisted.get(name())
    if (known != null) {
      return known
    }

    const proven = listedOf(
      await withTimeout(
        new TransferAwareClock(clock),
        FORWARD_TIMEOUT_MS,
        undefined,
        async signal => await client.context.proven.at({ stream, genesisBytes: undefined }, number, signal)
      )
    )
    this.#unlisted.set(name(), proven)

    return proven
  }
}

function allOf ({ from, to, newestFirst }: OrdinalRange): number[] {
  const ordinals: number[] = []
  for (let ordinal = from; ordinal < to; ordinal++) {
    ordinals.push(ordinal)
  }

  return newestFirst ? ordinals.reverse() : ordinals
}
