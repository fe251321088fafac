/**
 * Decides from when on a person's search in a target counts. A record can be copied until its erasure is due. So the
 * search has to follow every erasure of the person's records on the way to that target, also those by the nodes.
 */
import { firstIndexIn } from '../../base/first-index.js'
import { referenceOf } from '../../cluster/state/erasures.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { CopyGraph } from '../../cluster/copy-graph.js'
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
      upstream.add(copier.source)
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
      // In a cycle, the person's search is among these requests too. So the searches end with one that finds nothing.
      const requests = requestsOf(stream).filter(({ blocks }) => blocks > 0 || !path.inCycle.has(stream))
      this.#delays.set(stream, delaysOf(requests))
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
      for (const target of this.#targetsOf(source, lastDue.get(source)!)) {
        const due = this.#lastCopiesDue(target, lastDue.get(source)!)
        if (due > lastDue.get(target)!) {
          lastDue.set(target, due)
          changed.push(target)
        }
      }
    }

    return Math.max(...lastDue.values())
  }

  /** Returns the streams on the path in which the nodes look for the copies of a source's erasure at this height. */
  #targetsOf (source: StreamId, at: Height): StreamId[] {
    return this.#graph.from(source).filter(({ kind, height }) => kind !== 'transactions' && height <= at)
      .flatMap(copier => this.#graph.partitionsOf(copier))
      .filter(target => this.#delays.has(target))
  }

  /** Returns when the nodes last erased copies that may be those of originals up to a height in the catalog, or -1. */
  #lastCopiesDue (target: StreamId, originalsDue: Height): Height {
    const { ofCopies } = this.#delays.get(target)!

    return ofCopies[firstIndexIn(ofCopies, ({ since }) => since > originalsDue) - 1]?.due ?? -1
  }
}

function delaysOf (requests: readonly CoveredRequest[]): Delays {
  const byReference = new Map<string, Height>()
  const ofCopies: Array<{ since: Height, due: Height }> = []
  for (const request of requests) {
    const { copiesSince, due = Infinity } = request
    const reference = referenceOf(request)
    if (copiesSince == null) {
      byReference.set(reference, Math.max(due, byReference.get(reference) ?? -1))
    } else {
      ofCopies.push({ since: copiesSince, due })
    }
  }
  let highest = -1
  for (const entry of ofCopies.sort((a, b) => a.since - b.since)) {
    highest = Math.max(highest, entry.due)
    entry.due = highest
  }

  return { byReference, ofCopies }
}
