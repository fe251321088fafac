import { joined, union } from '../../chain/heights.js'
import type { Run } from '../../chain/heights.js'
import type { StreamId } from '../../chain/index.js'

/**
 * The heights whose data must not exist any longer, by stream. New runs are only sorted in when the heights are read.
 * Otherwise a replay of the catalog would copy all of a stream's runs for each of its erasures.
 */
export class DueHeights {
  readonly #streams = new Map<StreamId, { runs: readonly Run[], readonly added: Array<readonly Run[]> }>()

  add (stream: StreamId, runs: readonly Run[]): void {
    const entry = this.#streams.get(stream) ?? { runs: [], added: [] }
    entry.added.push(runs)
    this.#streams.set(stream, entry)
  }

  delete (stream: StreamId): void {
    this.#streams.delete(stream)
  }

  /** Returns a stream's ascending runs; undefined if it has none. It is the same list until heights are added. */
  get (stream: StreamId): readonly Run[] | undefined {
    const entry = this.#streams.get(stream)
    if (entry != null && entry.added.length > 0) {
      entry.runs = union(entry.runs, joined(entry.added.splice(0).flat().sort((a, b) => a.from - b.from)))
    }

    return entry?.runs
  }

  *[Symbol.iterator] (): Generator<[StreamId, readonly Run[]], void, undefined> {
    for (const stream of this.#streams.keys()) {
      yield [stream, this.get(stream)!]
    }
  }
}
