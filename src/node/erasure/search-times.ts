/**
 * Decides from when on a person's search in a target counts. It has to follow the last moment at which any stream on
 * the way could still pass the person's records on. That ends with a person's search in that stream, with the nodes'
 * erasure of its copies, or with its purge.
 */
import { firstIndexIn } from '../../base/first-index.js'
import { referenceOf } from '../../cluster/state/erasures.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { CopyGraph } from '../../cluster/copy-graph.js'
import type { Copier } from '../../cluster/state/copiers.js'
import type { CoveredRequest } from './covered-request.js'

/** The streams through which a root's records can reach a target. */
export interface CopyPath {
  readonly root: StreamId
  /** the stream from which the target gets the copies, and those before it, including the root */
  readonly upstream: ReadonlySet<StreamId>
  /** those of them that get copies from the target in turn */
  readonly inCycle: ReadonlySet<StreamId>
}

/** One stream's erasures, as far as they delay a search. */
interface Delays {
  /** for each reference, the last height in the catalog at which an erasure became due; Infinity if one is pending */
  readonly byReference: ReadonlyMap<string, Height>
  /** for each reference, the highest `searchedAt` of its searches in the whole stream */
  readonly searchedAt: ReadonlyMap<string, Height>
  /** the nodes' erasures of copies, ordered by `since`. `due` is the highest value up to that entry */
  readonly ofCopies: ReadonlyArray<{ readonly since: Height, readonly due: Height }>
}

/** @param partitions - those of the target that gets copies from `source` */
export function copyPathOf (
  graph: CopyGraph,
  root: StreamId,
  source: StreamId,
  partitions: readonly StreamId[]
): CopyPath {
  const covered = graph.after([root]).add(root)
  const upstream = new Set([source])
  for (const stream of upstream) {
    for (const copier of graph.to(stream).filter(({ source }) => covered.has(source))) {
      // A person's search only makes requests in some of its stream's partitions.
      const searched = copier.kind === 'transactions' ? graph.partitionsOf(copier) : []
      for (const one of [copier.source, ...searched]) {
        upstream.add(one)
      }
    }
  }

  return { root, upstream, inCycle: upstream.intersection(graph.after(partitions).union(new Set(partitions))) }
}

export class SearchTimes {
  readonly #graph: CopyGraph
  readonly #delays = new Map<StreamId, Delays>()
  /** for each reference, the height at which its first erasure in the root became due */
  readonly #firstDue = new Map<string, Height>()
  readonly #root: StreamId

  /** @param requestsOf - returns a stream's requests, without canceled ones */
  constructor (graph: CopyGraph, path: CopyPath, requestsOf: (stream: StreamId) => readonly CoveredRequest[]) {
    this.#graph = graph
    this.#root = path.root
    for (const stream of path.upstream) {
      this.#delays.set(stream, delaysOf(requestsOf(stream), path.inCycle.has(stream)))
    }
    for (const request of requestsOf(path.root)) {
      const reference = referenceOf(request)
      this.#firstDue.set(reference, Math.min(request.due ?? Infinity, this.#firstDue.get(reference) ?? Infinity))
    }
  }

  /** Returns the height in the catalog after which a search answers an original; Infinity if that isn't known yet. */
  after (original: CoveredRequest): Height {
    const reference = referenceOf(original)
    const lastDue = new Map([[this.#root, this.#firstDue.get(reference) ?? original.due!]])
    for (const [stream, { byReference }] of this.#delays) {
      lastDue.set(stream, Math.max(lastDue.get(stream) ?? -1, byReference.get(reference) ?? -1))
    }
    const changed = [...this.#delays.keys()]
    for (const source of changed) {
      const sourceDue = lastDue.get(source)!
      for (const copier of this.#graph.from(source).filter(({ height }) => height <= sourceDue)) {
        for (const [target, due] of this.#endsOf(copier, sourceDue, reference)) {
          if (due > lastDue.get(target)!) {
            lastDue.set(target, due)
            changed.push(target)
          }
        }
      }
    }

    return Math.max(...lastDue.values())
  }

  /** Returns until when each of a copier's partitions on the path had copies that no person's search has ended. */
  #endsOf (copier: Copier, originalsDue: Height, reference: string): Array<[StreamId, Height]> {
    const targets = this.#graph.partitionsOf(copier).filter(target => this.#delays.has(target))
    if (copier.kind !== 'transactions') {
      return targets.map(target => [target, this.#lastCopiesDue(target, originalsDue)])
    }
    const isSearched = targets.some(target =>
      (this.#delays.get(target)!.searchedAt.get(reference) ?? -1) > originalsDue
    )

    return isSearched
      ? []
      : targets.map(target => [target, this.#graph.target(target)?.interruptions.at(-1)?.last ?? -1])
  }

  /** Returns when the nodes last dealt with the possible copies of originals up to a height in the catalog, or -1. */
  #lastCopiesDue (target: StreamId, originalsDue: Height): Height {
    const { ofCopies } = this.#delays.get(target)!
    const erasedAt = ofCopies[firstIndexIn(ofCopies, ({ since }) => since > originalsDue) - 1]?.due ?? -1
    const interruption = this.#graph.target(target)?.interruptions.findLast(({ value }) => value <= originalsDue)

    return Math.max(erasedAt, interruption?.last ?? -1)
  }
}

/**
 * In a cycle, the person's search is among these requests too. So the searches end with one that finds nothing, in a
 * partition that has lost no records since the search before. A lost record may have been copied in between.
 */
function delaysOf (requests: readonly CoveredRequest[], isInCycle: boolean): Delays {
  const byReference = new Map<string, Height>()
  const searchedAt = new Map<string, Height>()
  const lostBelow = new Map<string, Height>()
  const ofCopies: Array<{ since: Height, due: Height }> = []
  // A tombstone has none of the person's values, so no search has to wait for its erasure.
  const ofValues = requests.filter(({ isTombstone }) => isTombstone !== true)
  for (const request of ofValues.sort((a, b) => a.height - b.height)) {
    const { height, blocks, copiesSince, searchedFrom, due = Infinity } = request
    const reference = referenceOf(request)
    if (copiesSince != null) {
      ofCopies.push({ since: copiesSince, due })
      continue
    }
    if (!isInCycle || blocks > 0 || (searchedFrom ?? 0) > (lostBelow.get(reference) ?? 0)) {
      byReference.set(reference, Math.max(due, byReference.get(reference) ?? -1))
    }
    if (searchedFrom != null) {
      lostBelow.set(reference, searchedFrom)
    }
    if (searchedFrom != null && request.isOfPartition !== true) {
      searchedAt.set(reference, Math.max(request.searchedAt ?? height, searchedAt.get(reference) ?? -1))
    }
  }
  let highest = -1
  for (const entry of ofCopies.sort((a, b) => a.since - b.since)) {
    highest = Math.max(highest, entry.due)
    entry.due = highest
  }

  return { byReference, searchedAt, ofCopies }
}
