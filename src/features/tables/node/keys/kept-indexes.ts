/**
 * Each shard of an indexed stream's newest segment keeps the key indexes of all archived segments, so that a search
 * only needs the archive for the records that it returns. This job compares the kept indexes with that rule. It deletes
 * those that no node needs any longer, applies erasures to the others, and builds the missing ones from the archive.
 */
import { waitingFor } from '../../../../actors/maintenance/data-place.js'
import { forgetPurged } from '../../../../actors/runtime/forget-purged.js'
import { KeyedJob } from '../../../../actors/runtime/keyed-job.js'
import { Backoffs } from '../../../../base/backoff.js'
import { nextTurn } from '../../../../base/clock.js'
import { SUMMARY_SEGMENTS } from '../../../../storage/segments/key-summaries.js'
import { isArchiveFailure } from './archive-loads.js'
import { indexedNamesOf } from './index-pairs.js'
import { keepsArchivedIndexes } from './key-indexer.js'
import type { DataPlace, PlaceEntry } from '../../../../actors/maintenance/data-place.js'
import type { ShardCatalog } from '../../../../actors/ports.js'
import type { JobOptions } from '../../../../actors/runtime/job.js'
import type { WorkOutcome } from '../../../../actors/runtime/keyed-job.js'
import type { SealHistory } from '../../../../actors/sealed/seal-history.js'
import type { SealedSegments } from '../../../../actors/sealed/sealed-segments.js'
import type { SegmentFilterEvents } from '../../../../actors/sealed/segment-filter.js'
import type { ListedSegment, SegmentList } from '../../../../actors/sealed/segment-list.js'
import type { CatenaryError } from '../../../../base/errors.js'
import type { Events } from '../../../../base/events.js'
import type { Height, SegmentId, StreamId } from '../../../../chain/index.js'
import type { KeyBuckets, Storage } from '../../../../storage/segment-store.js'
import type { HashedSelector } from './candidates.js'
import type { IndexHandover } from './index-handover.js'
import type { IndexedNames } from './index-pairs.js'
import type { KeyIndexer } from './key-indexer.js'

const SCHEDULE = { everyMs: 1_000, concurrency: 4, retry: { firstMs: 500, maxMs: 5_000 } }
/** the pauses of a segment whose index couldn't be built. The other segments are tried meanwhile */
const BUILD_RETRY = { firstMs: 500, maxMs: 10_000 }

export interface KeptIndexesOptions extends JobOptions {
  /** peer id of this node */
  readonly self: string
  readonly keyIndexer: Pick<KeyIndexer, 'formOf' | 'indexArchived' | 'searchSummary' | 'timesOfSummary' | 'wake'>
  readonly handover: Pick<IndexHandover, 'isNeeded'>
  readonly storage: Pick<Storage, 'keys'>
  readonly segments: Pick<SegmentList, 'streams' | 'has' | 'of' | 'newest' | 'firstKept' | 'getKept' | 'page'>
  readonly sealedSegments: Pick<SealedSegments, 'record' | 'serves'>
  readonly sealHistory: Pick<SealHistory, 'fill' | 'addToList'>
  readonly catalog: Pick<ShardCatalog, 'archivedBelow' | 'end' | 'erasedIn' | 'lastDueOf' | 'lastRecoveryOf' | 'level'>
  readonly events: Pick<Events<SegmentFilterEvents & { 'archive:changed': undefined, 'erasure:due': Height }>, 'on'>
}

export class KeptIndexes extends KeyedJob<StreamId> implements DataPlace {
  readonly #options: KeptIndexesOptions
  /** the streams whose indexes have to be compared with their segments */
  readonly #changed = new Set<StreamId>()
  /** each stream's archived segments that still need an index, the newest first */
  readonly #missing = new Map<StreamId, Set<ListedSegment>>()
  /** each stream's `archivedBelow` when it was last compared */
  readonly #comparedBelow = new Map<StreamId, number>()
  /** No index of a stream has the hashes of records that became due below this height in the catalog. */
  readonly #erasedTo = new Map<StreamId, Height>()
  /** the streams that have moved to other nodes, which don't have all indexes yet */
  readonly #handingOver = new Set<StreamId>()
  /** how the archive has failed a stream's latest build */
  readonly #failures = new Map<StreamId, CatenaryError>()
  readonly #buildPauses: Backoffs<SegmentId>
  /** the cluster's level when the streams were last looked at. A higher one may need other indexes */
  #level: number | undefined

  constructor (options: KeptIndexesOptions) {
    super('key indexes of archived segments', SCHEDULE, options)
    this.#options = options
    this.#buildPauses = new Backoffs(options.clock, BUILD_RETRY)
    const { events } = options
    forgetPurged(events, this.#missing, this.#comparedBelow, this.#erasedTo, this.#failures)
    events.on('segment:changed', ({ stream }) => this.#noteChange(stream))
    events.on('stream:purged', stream => this.#noteChange(stream))
    events.on('archive:changed', () => this.#noteArchived())
    events.on('erasure:due', () => this.wake())
  }

  override start (): void {
    for (const stream of this.#options.storage.keys.streamsWithKept) {
      this.#changed.add(stream)
    }
    this.#noteArchived()
    super.start()
  }

  /**
   * Returns the buckets of an archived segment's index that a selector needs; undefined if this node lacks that index.
   *
   * @throws {StorageError}
   */
  async search (
    { stream, segment }: ListedSegment,
    { hashes, hasHeaders }: HashedSelector,
    names: IndexedNames
  ): Promise<KeyBuckets | undefined> {
    const buckets = await this.#options.storage.keys.search(segment, hasHeaders ? names.tag : undefined, hashes)
    if (buckets == null && !this.#missing.has(stream)) {
      this.#noteChange(stream) // The search may have found the file damaged.
    }

    return buckets
  }

  /** Returns the error of the archive that keeps this node from building a stream's missing indexes, if any. */
  failureOf (stream: StreamId): CatenaryError | undefined {
    return this.#missing.has(stream) ? this.#failures.get(stream) : undefined
  }

  /** Returns the streams whose kept indexes may still have hashes of erased records. */
  entries (): PlaceEntry[] {
    const { storage, catalog } = this.#options
    const entries: PlaceEntry[] = []
    for (const stream of storage.keys.streamsWithKept) {
      if (catalog.lastDueOf(stream) != null && this.#hasUnneeded(stream)) {
        entries.push(waitingFor(stream, 'key indexes of archived segments are being deleted'))
      } else if (this.#isBehindErasures(stream)) {
        const since = this.#erasedTo.get(stream) ?? 0
        entries.push(waitingFor(stream, 'key indexes of archived segments are being rewritten', { since }))
      }
    }

    return entries
  }

  protected due (): StreamId[] {
    const { storage, catalog: { level } } = this.#options
    const withIndexes = [...storage.keys.streamsWithKept]
    const isRaised = level > (this.#level ?? level)
    this.#level = level
    // The deletion of a copy leaves its index on any node, and no event follows that.
    for (const stream of withIndexes.filter(stream => isRaised || !this.#keeps(stream))) {
      this.#changed.add(stream)
    }
    const erasing = withIndexes.filter(stream => this.#isBehindErasures(stream))

    return [...this.#changed, ...this.#missing.keys(), ...erasing]
  }

  protected describe (stream: StreamId): string {
    return `keep the key indexes of the archived segments of ${stream}`
  }

  /** Builds at most one index, so that an erasure never waits for the whole archive to be read. */
  protected async work (stream: StreamId, signal: AbortSignal): Promise<WorkOutcome> {
    await this.#loadErasedTo(stream)
    if (this.#changed.delete(stream)) {
      await this.#compare(stream, signal).catch((err: unknown) => {
        this.#changed.add(stream)
        throw err
      })
    }
    if (this.#options.storage.keys.hasKept(stream, Infinity) && this.#isBehindErasures(stream)) {
      await this.#erase(stream, signal)
    }

    return this.#handingOver.has(stream) ? 'unfinished' : await this.#buildNext(stream)
  }

  #noteChange (stream: StreamId): void {
    const { storage, catalog } = this.#options
    if (storage.keys.hasKept(stream, Infinity) || (catalog.archivedBelow(stream) > 0 && this.#keeps(stream))) {
      this.#changed.add(stream)
    }
  }

  #noteArchived (): void {
    const { segments, catalog } = this.#options
    for (const stream of segments.streams) {
      if (catalog.archivedBelow(stream) !== (this.#comparedBelow.get(stream) ?? 0)) {
        this.#noteChange(stream)
      }
    }
  }

  #keeps (stream: StreamId): boolean {
    return keepsArchivedIndexes(this.#options, stream)
  }

  /** Returns the number of the first segment whose index this node needs. */
  #firstNeeded (stream: StreamId): number {
    const isNeeded = this.#keeps(stream) || this.#handingOver.has(stream)

    return isNeeded ? this.#options.segments.firstKept(stream)?.number ?? 0 : Infinity
  }

  #hasUnneeded (stream: StreamId): boolean {
    const first = this.#firstNeeded(stream)

    return first > 0 && this.#options.storage.keys.hasKept(stream, first)
  }

  #isBehindErasures (stream: StreamId): boolean {
    return (this.#options.catalog.lastDueOf(stream) ?? -1) >= (this.#erasedTo.get(stream) ?? 0)
  }

  async #loadErasedTo (stream: StreamId): Promise<void> {
    const { storage, catalog } = this.#options
    if (this.#erasedTo.has(stream)) {
      return
    }
    const stored = await storage.keys.erasedTo(stream)
    const { end } = catalog
    // After a crash, this node may know less of the catalog than before, and then builds indexes with erased records.
    if (stored > end) {
      await storage.keys.markErased(stream, end)
    }
    this.#erasedTo.set(stream, Math.min(stored, end))
  }

  /** Deletes the indexes that this node no longer needs, and finds the ones that it lacks. */
  async #compare (stream: StreamId, signal: AbortSignal): Promise<void> {
    const { storage, segments, catalog, keyIndexer, clock } = this.#options
    await this.#checkHandover(stream)
    const first = this.#firstNeeded(stream)
    await storage.keys.removeKept(stream, first)
    this.#missing.delete(stream)
    const below = catalog.archivedBelow(stream)
    if (first >= below || !this.#keeps(stream) || this.#awaitsRecovery(stream)) {
      return
    }
    await this.#list(stream, first, below, signal)
    const missing: ListedSegment[] = []
    for (let from = first - first % SUMMARY_SEGMENTS; from < below; from += SUMMARY_SEGMENTS) {
      const group = segments.page(stream, from, Math.min(SUMMARY_SEGMENTS, below - from))
      missing.push(...await this.#withoutIndex(stream, from, group))
      await nextTurn(clock)
    }
    this.#comparedBelow.set(stream, below)
    if (missing.length > 0) {
      this.#missing.set(stream, new Set(missing.reverse()))
    } else {
      keyIndexer.wake() // It builds the summaries.
    }
  }

  async #checkHandover (stream: StreamId): Promise<void> {
    const { storage, handover } = this.#options
    const hasLeft = !this.#keeps(stream) && storage.keys.hasKept(stream, Infinity) && !this.#awaitsRecovery(stream)
    if (hasLeft && await handover.isNeeded(stream)) {
      this.#handingOver.add(stream)
    } else {
      this.#handingOver.delete(stream)
    }
  }

  /** Returns true while this node lists a history that a recovery has cut off. The archive has another one. */
  #awaitsRecovery (stream: StreamId): boolean {
    const { segments, catalog } = this.#options
    const recovery = catalog.lastRecoveryOf(stream)?.recovery
    const newest = segments.newest(stream)

    return recovery != null && newest != null && newest.baseHeight < recovery.resumeAt
  }

  /** Adds the archived segments to this node's list, by which searches, summaries and erasures find them. */
  async #list (stream: StreamId, first: number, below: number, signal: AbortSignal): Promise<void> {
    const { segments, sealHistory } = this.#options
    await sealHistory.fill(stream, below, signal)
    if (segments.has(stream) && segments.of(stream)[below - first]?.number !== below) {
      await sealHistory.addToList(stream, first, below + 1)
    }
  }

  /**
   * Returns the segments that lack an index of the present form, among those of one summary. After a start, that
   * takes a read of each file, unless their summary is there: it is removed whenever one of them changes.
   */
  async #withoutIndex (stream: StreamId, first: number, group: readonly ListedSegment[]): Promise<ListedSegment[]> {
    const { storage, segments, sealedSegments, keyIndexer } = this.#options
    const names = indexedNamesOf(segments.newest(stream)?.settings)
    const form = keyIndexer.formOf(stream)
    const isSummarized = await keyIndexer.searchSummary(stream, first, [], names) != null &&
      (!form.hasTimes || await keyIndexer.timesOfSummary(stream, first, names) != null)
    const missing: ListedSegment[] = []
    for (const listed of group) {
      const { segment, number } = listed
      // The `KeyIndexer` builds the indexes of this node's copies.
      if (
        number >= first + SUMMARY_SEGMENTS || sealedSegments.serves(segment) || storage.keys.has(segment, form)
      ) {
        continue
      }
      const isThere = isSummarized
        ? storage.keys.has(segment)
        : await storage.keys.search(segment, names.tag, []) != null && storage.keys.has(segment, form)
      if (!isThere) {
        missing.push(listed)
      }
    }

    return missing
  }

  /**
   * Applies the new erasures to the indexes of the segments that they name. It includes the segments of which this node
   * still has a copy, because that copy may be deleted before the `Eraser` gets to it.
   */
  async #erase (stream: StreamId, signal: AbortSignal): Promise<void> {
    const { storage, segments, catalog, clock } = this.#options
    const since = this.#erasedTo.get(stream) ?? 0
    const { end } = catalog
    const list = [...segments.of(stream)]
    for (const [at, { segment, baseHeight }] of list.entries()) {
      signal.throwIfAborted()
      const heights = { from: baseHeight, to: list[at + 1]?.baseHeight ?? Number.MAX_SAFE_INTEGER }
      const erased = catalog.erasedIn(stream, heights, since)
      if (erased.length > 0) {
        await storage.keys.erase(segment, baseHeight, erased)
      } else if (at % SUMMARY_SEGMENTS === 0) {
        await nextTurn(clock)
      }
    }
    await storage.keys.markErased(stream, end)
    this.#erasedTo.set(stream, end)
    this.#noteChange(stream) // An index that couldn't be written again was removed.
  }

  async #buildNext (stream: StreamId): Promise<WorkOutcome> {
    const { segments, keyIndexer } = this.#options
    const missing = this.#missing.get(stream)
    if (missing == null) {
      return 'done'
    }
    const listed = [...missing].find(({ segment }) => this.#buildPauses.isDue(segment))
    if (listed == null) {
      return 'unfinished'
    }
    try {
      if (segments.getKept(listed.segment) != null && this.#keeps(stream)) {
        await keyIndexer.indexArchived(listed)
      }
    } catch (err) {
      this.#buildPauses.fail(listed.segment)
      if (isArchiveFailure(err)) {
        this.#failures.set(stream, err)
      }
      // The other segments come first from now on, because this one may have a damaged object.
      missing.delete(listed)
      missing.add(listed)
      throw err
    }
    this.#buildPauses.reset(listed.segment)
    this.#failures.delete(stream)
    missing.delete(listed)
    if (missing.size === 0) {
      this.#missing.delete(stream)
      this.#noteChange(stream)
    }

    return 'more'
  }
}
