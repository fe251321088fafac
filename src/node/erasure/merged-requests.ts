/**
 * Finds the merged requests that may still need a person. The catalog's state only counts merged requests, so they are
 * read from the disk. That takes longer the older a stream is. So the few that matter are kept until the next merge.
 */
import { countOf } from '../../chain/heights.js'
import { decodeRuns } from '../../chain/run-codec.js'
import { partOf } from '../../cluster/state/catalog-state.js'
import { erasures, referenceOf } from '../../cluster/state/erasures.js'
import { hasMissedRecords, returns } from '../../cluster/state/returns.js'
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import { begunAfter, haveSearched } from './covered-request.js'
import { SearchTimes } from './search-times.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { CoveredRequest } from './covered-request.js'
import type { CopyPath } from './search-times.js'

interface Recalled {
  /** what the requests were selected from */
  readonly inputs: string
  readonly requests: readonly CoveredRequest[]
}

export class MergedRequests {
  readonly #catalog: Pick<CatalogActor, 'copyGraph' | 'dueErasures' | 'state'>
  readonly #recalled = new Map<string, Recalled>()

  constructor (catalog: Pick<CatalogActor, 'copyGraph' | 'dueErasures' | 'state'>) {
    this.#catalog = catalog
  }

  /**
   * Returns the root's merged requests that no merged request in these partitions of a target answers.
   *
   * @param recentOf - returns a stream's requests that are neither merged nor canceled
   */
  unanswered (
    path: CopyPath,
    recentOf: (stream: StreamId) => readonly CoveredRequest[],
    partitions: readonly StreamId[],
    trimmedTo?: Height
  ): readonly CoveredRequest[] {
    const { root, upstream, inCycle } = path
    const late = this.#lateRequests(path, recentOf)
    const counts = [...upstream, ...partitions].map(one => this.#countOf(one))
    const graph = this.#catalog.copyGraph()
    const interruptions = [...upstream].map(stream => graph.target(stream)?.interruptions.at(-1)?.last)
    const [source] = upstream
    const name = `${root} ${source} ${partitions[0]} ${trimmedTo == null}`
    const inputs = JSON.stringify([counts, interruptions, late.map(({ height }) => height), inCycle.size, trimmedTo])

    return this.#recall(name, inputs, () => {
      const answers = Map.groupBy(partitions.flatMap(partition => this.#read(partition)), ({ reference }) => reference)
      const originals = this.#read(root)
      const times = new SearchTimes(graph, path, stream => {
        const merged = stream === root ? originals : this.#read(stream)
        return [...merged, ...late.filter(one => one.stream === stream)]
      })
      // The reports of their originals ask for the answers to the nodes' requests.
      return originals.filter(({ copiesSince }) => copiesSince == null).filter(original => {
        const later = begunAfter(answers.get(referenceOf(original)) ?? [], times.after(original))
        return !haveSearched(later, partitions, trimmedTo)
      })
    })
  }

  /**
   * Returns when the first of the root's merged requests became due that a target's merged requests answer from a
   * height in the catalog on. If they answer none, it returns when the last one became due.
   */
  firstAnswered (root: StreamId, target: StreamId, since: Height): Height {
    const inputs = `${this.#countOf(root)} ${this.#countOf(target)}`
    const [first] = this.#recall(`${root} ${target} since ${since}`, inputs, () => {
      const references = new Set(this.#read(target).filter(({ due }) => due! >= since).map(one => one.reference))
      const originals = this.#read(root)
      return [originals.find(original => references.has(referenceOf(original))) ?? originals.at(-1)!]
    })

    return first!.due!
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
      const searches = this.#read(stream).filter(({ searchedFrom }) => searchedFrom != null)
      return [...new Map(searches.map(search => [referenceOf(search), search])).values()]
        .filter(search => search.searchedFrom === NOTHING_SEARCHED || hasMissedRecords(returned, search))
    })
  }

  /** Returns the few recent requests on a path that may belong to merged ones, and then outdate their answers. */
  #lateRequests (
    { root, upstream }: CopyPath,
    recentOf: (stream: StreamId) => readonly CoveredRequest[]
  ): CoveredRequest[] {
    const { merged } = partOf(this.#catalog.state, erasures)
    const mergedDue = [...upstream].reduce((last, stream) => Math.max(last, merged.get(stream)?.due ?? -1), -1)
    // A recent request in the root needs an answer of its own, and a request without a reference answers nothing.
    const irrelevant = new Set(['', ...recentOf(root).map(({ reference }) => reference)])

    return [...upstream].flatMap(stream => recentOf(stream)).filter(({ copiesSince, reference }) =>
      copiesSince == null ? !irrelevant.has(reference) : copiesSince <= mergedDue
    )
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
      const { runs, by, dueAt, ...request } = this.#catalog.dueErasures.request(stream, index)
      return { ...request, stream, blocks: countOf(decodeRuns(runs)) }
    })
  }

  #countOf (stream: StreamId): number {
    return partOf(this.#catalog.state, erasures).merged.get(stream)?.count ?? 0
  }
}
