/**
 * Finds the merged requests that may still need a person. The catalog's state only counts merged requests, so they are
 * read from the disk. That takes longer the older a stream is. So the few that matter are kept until the next merge.
 */
import { partOf } from '../../cluster/state/catalog-state.js'
import { erasures } from '../../cluster/state/erasures.js'
import { hasMissedRecords, returns } from '../../cluster/state/returns.js'
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { Erasure } from '../../cluster/state/erasures.js'

/** What a report has to know of a request. */
export type CoveredRequest = Pick<Erasure, 'height' | 'stream' | 'reference' | 'requestedAt' | 'due' | 'searchedFrom'>

interface Recalled {
  /** what the requests were selected from */
  readonly inputs: string
  readonly requests: readonly CoveredRequest[]
}

/**
 * Returns the reference under which a person repeats or answers a request. Requests without a reference must not share
 * one, because an erasure would then settle the lines about another person.
 */
export function referenceOf ({ height, reference }: CoveredRequest): string {
  return reference === '' ? `erasure-${height}` : reference
}

/**
 * Only a search covers the records that its stream has lost. A list of heights leaves them in files and backups.
 *
 * @param trimmedTo - only accepts a search that has followed a trim to this height
 */
export function isSearch ({ searchedFrom }: CoveredRequest, trimmedTo: Height = 0): boolean {
  return searchedFrom != null && searchedFrom >= trimmedTo
}

/**
 * Returns a function with the height in the catalog after which a person has to search a target for an original. Until
 * an erasure is due, its records can still be copied.
 *
 * @param isInCycle - true if the originals' stream gets copies of itself. Each answer there is an original too, so only
 *   the first erasure of a reference counts. Otherwise the last answer would always need another one
 */
export function searchableAfter (
  originals: readonly CoveredRequest[],
  isInCycle: boolean
): (original: CoveredRequest) => Height {
  if (!isInCycle) {
    return ({ due }) => due!
  }
  const firstDue = new Map<string, Height>()
  for (const original of originals) {
    const reference = referenceOf(original)
    firstDue.set(reference, Math.min(original.due ?? Infinity, firstDue.get(reference) ?? Infinity))
  }

  return original => firstDue.get(referenceOf(original))!
}

export class MergedRequests {
  readonly #catalog: Pick<CatalogActor, 'dueErasures' | 'state'>
  readonly #recalled = new Map<string, Recalled>()

  constructor (catalog: Pick<CatalogActor, 'dueErasures' | 'state'>) {
    this.#catalog = catalog
  }

  /** Returns a stream's merged requests that no merged request in these partitions of a target answers. */
  unanswered (
    stream: StreamId,
    partitions: readonly StreamId[],
    isInCycle: boolean,
    trimmedTo?: Height
  ): readonly CoveredRequest[] {
    const counts = [stream, ...partitions].map(one => this.#countOf(one))
    const name = `${stream} ${partitions[0]} ${trimmedTo == null}`

    return this.#recall(name, `${counts.join()} ${isInCycle} ${trimmedTo}`, () => {
      const newest = new Map<string, CoveredRequest>()
      const requests = partitions.flatMap(partition => this.#read(partition))
      for (const request of requests.filter(one => isSearch(one, trimmedTo))) {
        if (request.height > (newest.get(request.reference)?.height ?? -1)) {
          newest.set(request.reference, request)
        }
      }
      const originals = this.#read(stream)
      const after = searchableAfter(originals, isInCycle)
      return originals.filter(original => (newest.get(referenceOf(original))?.height ?? -1) <= after(original))
    })
  }

  /**
   * Returns a stream's merged searches that were made while it was removed, or whose unsearched records have
   * returned. Of those with one reference, only the last counts.
   */
  doubtfulSearches (stream: StreamId): readonly CoveredRequest[] {
    const { state } = this.#catalog
    const { searchedFrom: highest = 0 } = partOf(state, erasures).merged.get(stream) ?? {}
    const returned = partOf(state, returns)
    const returnedAt = returned.get(stream)?.at(-1)?.last
    if (highest === 0 || (highest !== NOTHING_SEARCHED && returnedAt == null)) {
      return []
    }

    return this.#recall(stream, `${this.#countOf(stream)} ${returnedAt}`, () => {
      const searches = this.#read(stream).filter(one => isSearch(one))
      return [...new Map(searches.map(search => [referenceOf(search), search])).values()]
        .filter(search => search.searchedFrom === NOTHING_SEARCHED || hasMissedRecords(returned, search))
    })
  }

  #recall (name: string, inputs: string, select: () => readonly CoveredRequest[]): readonly CoveredRequest[] {
    if (this.#recalled.get(name)?.inputs !== inputs) {
      this.#recalled.set(name, { inputs, requests: select() })
    }

    return this.#recalled.get(name)!.requests
  }

  /** The merged requests of a stream are those that became due first. */
  #read (stream: StreamId): CoveredRequest[] {
    return Array.from({ length: this.#countOf(stream) }, (_, index) => {
      const { height, reference, requestedAt, due, searchedFrom } = this.#catalog.dueErasures.request(stream, index)
      return { height, stream, reference, requestedAt, due, searchedFrom }
    })
  }

  #countOf (stream: StreamId): number {
    return partOf(this.#catalog.state, erasures).merged.get(stream)?.count ?? 0
  }
}
