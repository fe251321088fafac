/**
 * Decides which of a partition's erasures the entry of a place concerns. That keeps an erasure done while later ones
 * are in progress. An entry may be about a stream with copies, whose erasures became due later than the originals.
 */
import { isPending } from '../../cluster/state/erasures.js'
import { isMerged } from '../../protocols/admin/merged-erasure.js'
import { begunAfter, haveSearched, KEPT_TOMBSTONE } from './covered-request.js'
import { PersonReferences } from './person-references.js'
import { copyPathOf, SearchTimes } from './search-times.js'
import type { PlaceEntry } from '../../actors/maintenance/data-place.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { Erasure } from '../../cluster/state/erasures.js'
import type { CoveredRequest } from './covered-request.js'
import type { MergedRequests } from './merged-requests.js'
import type { CopyPath } from './search-times.js'

/** An entry with the erasures that it concerns, of which there is at least one. */
export interface CoveredEntry {
  readonly entry: PlaceEntry
  readonly erasures: readonly CoveredRequest[]
  /** the height in the catalog from which due erasures are concerned */
  readonly since: Height
  /** the height in the catalog from which they no longer are @default no limit */
  readonly below?: Height
  /** true if the entry doesn't concern all erasures from `since` on */
  readonly isSelective: boolean
}

/** An erasure that a person has requested in a stream with copies, because the nodes couldn't find these. */
interface FollowUp {
  readonly request: CoveredRequest
  readonly original: CoveredRequest
}

/** The erasures that became due from the height `since` in the catalog on, and below the height `below`. */
interface DueRange {
  readonly since: Height
  readonly below: Height
}

/** Returns a partition's erasures that aren't canceled. With a reference, it only returns those that have it. */
export function reportedErasures (catalog: CatalogActor, stream: StreamId, reference?: string): Erasure[] {
  const active = catalog.erasuresOf(stream).filter(({ canceled }) => canceled == null)

  return reference == null ? active : active.filter(erasure => erasure.reference === reference)
}

export class ErasureCoverage {
  /** the partition, and then those that have copies of it, the nearest first */
  readonly streams: readonly StreamId[]
  /** the partition's erasures that the report is about, without canceled ones */
  readonly erasures: readonly Erasure[]
  readonly #catalog: CatalogActor
  readonly #merged: MergedRequests
  readonly #references: PersonReferences
  readonly #root: StreamId
  readonly #covered: ReadonlySet<StreamId>
  readonly #requests = new Map<StreamId, readonly Erasure[]>()
  /** by their streams, and the heights of their two requests */
  readonly #followUps = new Map<string, FollowUp>()

  /** @param reference - only covers the erasures with this reference @default all */
  constructor (catalog: CatalogActor, merged: MergedRequests, root: StreamId, reference?: string) {
    this.#catalog = catalog
    this.#merged = merged
    this.#references = new PersonReferences(catalog.copyGraph(), stream => this.#recentOf(stream))
    this.#root = root
    this.#covered = new Set([root, ...catalog.copyGraph().after([root])])
    this.streams = [...this.#covered]
    this.erasures = reportedErasures(catalog, root, reference)
  }

  /** Returns those entries that concern any of the erasures. */
  select (entries: readonly PlaceEntry[]): CoveredEntry[] {
    // These come first, because the other entries also concern the erasures that settle them.
    const unsettled = this.#settleAll(entries.filter(entry => entry.isSettledByErasure === true))
    const others = entries.filter(entry => entry.isSettledByErasure !== true).map(entry => this.#cover(entry))

    return [...others, ...unsettled].filter(({ erasures }) => erasures.length > 0)
  }

  /** Each follow-up can make further entries count, wherever they are in the list. So it repeats until none is new. */
  #settleAll (entries: readonly PlaceEntry[]): CoveredEntry[] {
    const known = this.#followUps.size
    const unsettled = entries.flatMap(entry => this.#settle(entry))

    return this.#followUps.size === known ? unsettled : this.#settleAll(entries)
  }

  #addFollowUp (request: CoveredRequest, original: CoveredRequest): void {
    this.#followUps.set(`${request.stream} ${request.height} ${original.height}`, { request, original })
  }

  #cover (entry: PlaceEntry): CoveredEntry {
    const { request } = entry
    if (request != null) {
      const erasures = this.#ofRequest(entry.stream ?? this.#root, request)
      return { entry, erasures, since: erasures[0]?.due ?? 0, isSelective: true }
    }
    const { since, below } = this.#rangeInRoot(entry)
    // Of the merged erasures, only the last height at which one became due is known.
    const erasures = this.erasures.filter(one =>
      one.due != null && one.due >= since && (one.due < below || isMerged(one))
    )

    return { entry, erasures, since, below, isSelective: below < Infinity && !erasures.some(isMerged) }
  }

  /** Returns the erasure that a request is. For a request in a target, returns the erasures that it answers. */
  #ofRequest (stream: StreamId, height: Height): CoveredRequest[] {
    const older = this.#merged.doubtfulSearches(stream)
    if (stream === this.#root) {
      return [...this.erasures.some(isMerged) ? older : [], ...this.erasures].filter(one => one.height === height)
    }
    const isOlder = older.some(one => one.height === height)
    const { reference } = (isOlder ? older : this.#requestsOf(stream)).find(one => one.height === height) ?? {}

    return [...this.#followUps.values()]
      .filter(({ request }) => request.stream === stream)
      .filter(({ request }) => request.reference === reference || (isOlder && isMerged(request)))
      .map(({ original }) => original)
  }

  /** Returns what is left of an entry that a person settles by erasing in its stream too. */
  #settle (entry: PlaceEntry): CoveredEntry[] {
    const covered = this.#cover(entry)
    if (covered.erasures.length === 0) {
      return []
    }
    const { about, trimmedTo } = entry
    const named = this.#catalog.partitionsOf(about!).map(({ stream }) => stream)
    const partitions = named.filter(stream => trimmedTo == null || stream === about)
    const graph = this.#catalog.copyGraph()
    const path = copyPathOf(graph, this.#root, entry.stream!, named)
    const times = new SearchTimes(graph, path, stream => this.#recentOf(stream))
    const originals = covered.erasures
      .flatMap(one => isMerged(one) ? this.#unmerged(one, covered, path, partitions) : one)
    const byReference = Map.groupBy(
      partitions.flatMap(stream => this.#catalog.erasuresOf(stream)),
      ({ reference }) => reference
    )
    const unsettled = new Set<CoveredRequest>()
    const postponed = new Set<CoveredRequest>()
    const pending: CoveredEntry[] = []
    const owed = originals.flatMap(original =>
      this.#references.of(original).map(reference => ({ original, reference }))
    )
    for (const { original, reference } of owed) {
      const all = byReference.get(reference) ?? []
      const alike = all.filter(({ canceled }) => canceled == null)
      // A search makes a request in each partition with records, and none of these may be missing.
      const after = all.reduce((last, { canceled = -1 }) => Math.max(last, canceled), times.after(original))
      if (after === Infinity) {
        postponed.add(original)
      } else if (!haveSearched(begunAfter(alike, after), partitions, trimmedTo)) {
        unsettled.add(original)
      }
      for (const request of alike.filter(({ height }) => height !== original.height)) {
        this.#addFollowUp(request, original)
        if (isPending(request)) {
          const waiting = { state: 'waiting', detail: 'its erasure can be canceled' } as const
          pending.push({
            entry: { ...entry, ...request.isTombstone === true ? KEPT_TOMBSTONE : waiting, until: request.dueAt },
            erasures: [original],
            since: original.due!,
            isSelective: true
          })
        }
      }
    }
    const later = { ...entry, state: 'waiting', detail: 'it needs a search once the pending erasures are due' } as const

    return [
      { ...covered, erasures: [...unsettled], isSelective: true },
      { ...covered, entry: later, erasures: [...postponed], isSelective: true },
      ...pending
    ]
  }

  /**
   * Returns the merged erasures that an entry concerns, except for those whose answers are merged too. It isn't known
   * which answer is whose then, so whatever is left of one of them concerns all merged erasures.
   */
  #unmerged (
    merged: CoveredRequest,
    { entry, since, below = Infinity }: CoveredEntry,
    path: CopyPath,
    partitions: readonly StreamId[]
  ): CoveredRequest[] {
    for (const request of partitions.flatMap(stream => this.#requestsOf(stream).filter(isMerged))) {
      this.#addFollowUp(request, merged)
    }

    return this.#merged.unanswered(path, stream => this.#recentOf(stream), partitions, entry.trimmedTo)
      .filter(({ due }) => due! >= since && due! < below)
  }

  /**
   * Returns the root's due erasures that an entry concerns; `since` is Infinity if there are none. A copy's erasure can
   * precede that of its original, so the range can end later than the entry's own.
   */
  #rangeInRoot (entry: PlaceEntry): DueRange {
    const { below: ownBelow = Infinity } = entry
    if (entry.stream == null) {
      return { since: entry.since ?? 0, below: ownBelow }
    }
    const stream = this.#catalog.byStream(entry.stream)?.genesis.companionOf ?? entry.stream
    if (!this.#covered.has(stream)) {
      return { since: Infinity, below: ownBelow }
    }
    const graph = this.#catalog.copyGraph()
    const sinces = graph.sincesUpstream(stream, this.#narrowed(stream, entry), this.#covered)
    let since = sinces.get(this.#root) ?? Infinity
    let below = [...sinces.keys()].filter(one => one !== this.#root)
      .reduce((last, target) => Math.max(last, graph.target(target)?.foundDueBelow ?? 0), ownBelow)
    // A person's search doesn't see what was erased before, so it depends on all earlier erasures in all partitions.
    const wholeOf = (partition: StreamId): StreamId => graph.target(partition)?.whole ?? partition
    const inWholes = new Map<StreamId, Height>()
    for (const [partition, height] of sinces) {
      inWholes.set(wholeOf(partition), Math.min(height, inWholes.get(wholeOf(partition)) ?? Infinity))
    }
    for (const { request, original } of this.#followUps.values()) {
      const inStream = inWholes.get(wholeOf(request.stream)) ?? Infinity
      if (request.due != null && request.due >= inStream) {
        const due = isMerged(original)
          ? this.#merged.firstAnswered(this.#root, request.stream, inStream)
          : original.due!
        since = Math.min(since, due)
        below = Math.max(below, original.due! + 1)
      }
    }

    return { since, below }
  }

  /** Returns the height at which the first erasure became due that names some of the entry's heights. */
  #narrowed (stream: StreamId, { since = 0, heights }: PlaceEntry): Height {
    return heights == null ? since : this.#catalog.dueErasures.firstDue(stream, heights, since)
  }

  #recentOf (stream: StreamId): Erasure[] {
    return this.#requestsOf(stream).filter(one => !isMerged(one))
  }

  #requestsOf (stream: StreamId): readonly Erasure[] {
    const requests = this.#requests.get(stream) ?? reportedErasures(this.#catalog, stream)
    this.#requests.set(stream, requests)

    return requests
  }
}
