/**
 * Finds the references under which people answer a request. The nodes' erasure of copies gets no answer itself,
 * because it names no person. It is answered once the erasures are that it may have followed from.
 */
import { firstIndexIn } from '../../base/first-index.js'
import { referenceOf } from '../../cluster/state/erasures.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { CopyGraph } from '../../cluster/copy-graph.js'
import type { CoveredRequest } from './covered-request.js'

export class PersonReferences {
  readonly #graph: CopyGraph
  readonly #recentOf: (stream: StreamId) => readonly CoveredRequest[]
  /** each stream's due requests, in the order in which they became due */
  readonly #due = new Map<StreamId, readonly CoveredRequest[]>()
  /** by the heights of the nodes' requests */
  readonly #ofCopies = new Map<Height, readonly string[]>()

  /** @param recentOf - returns a stream's requests that are neither merged nor canceled */
  constructor (graph: CopyGraph, recentOf: (stream: StreamId) => readonly CoveredRequest[]) {
    this.#graph = graph
    this.#recentOf = recentOf
  }

  /** Merged originals are left out. The report of their own stream still asks for their answers. */
  of (request: CoveredRequest): readonly string[] {
    const { stream, height, copiesSince } = request
    if (copiesSince == null) {
      return [referenceOf(request)]
    }
    if (!this.#ofCopies.has(height)) {
      const originals = this.#graph.to(stream).filter(({ kind }) => kind !== 'transactions')
        .flatMap(copier => this.#dueIn(copier.source, Math.max(copiesSince, copier.height), height))
      this.#ofCopies.set(height, [...new Set(originals.flatMap(original => this.of(original)))])
    }

    return this.#ofCopies.get(height)!
  }

  #dueIn (stream: StreamId, since: Height, below: Height): readonly CoveredRequest[] {
    const all = this.#due.get(stream) ??
      this.#recentOf(stream).filter(({ due }) => due != null).sort((a, b) => a.due! - b.due!)
    this.#due.set(stream, all)

    return all.slice(firstIndexIn(all, ({ due }) => due! >= since), firstIndexIn(all, ({ due }) => due! >= below))
  }
}
