/**
 * Passes due erasures on to the copies in this cluster's other streams, whether or not their pipelines and groups still
 * exist. The nodes of a target's open segment search that target. If there are fewer than two, other nodes help.
 */
import { KeyedJob } from '../../../actors/runtime/keyed-job.js'
import { compareText } from '../../../base/compare-text.js'
import { TargetSearch } from './target-search.js'
import type { DataPlace, PlaceEntry } from '../../../actors/maintenance/data-place.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { Core } from '../../../node/feature.js'
import type { TargetSearchOptions } from './target-search.js'

const SCHEDULE = { everyMs: 2_000, concurrency: 16, retry: { firstMs: 250, maxMs: 5_000 } }
/** the most memory for the heights of copies, in all indexes of a cell. Irregular copies take about 4 bytes each */
export const INDEX_BYTES_MAX = 64 * 1024 * 1024
/** A target whose search has failed for this long needs an operator, in ms. */
export const FAILING_MS = 10 * 60_000

export class CopyEraser extends KeyedJob<StreamId> implements DataPlace {
  readonly #core: Core
  readonly #searchOptions: TargetSearchOptions
  /** the targets that this cell searches */
  readonly #searches = new Map<StreamId, TargetSearch>()
  /** since when each target's search has failed, by the monotonic clock, and the name of the last error */
  readonly #failures = new Map<StreamId, { readonly sinceMs: number, readonly reason: string }>()

  constructor (core: Core) {
    super('erasing copies', SCHEDULE, { clock: core.clock, pressure: core.pressure, log: core.logger('pipelines') })
    const { catalog, catalogStream, client, clock, members, peers, self, shards } = core
    const searched = core.meter.counter(
      'catenary_erasures_searched_bytes_total',
      'Bytes of streams with copies that this node has read to pass erasures on'
    )
    const indexes = {
      hasRoom: () => [...this.#searches.values()].reduce((sum, one) => sum + one.indexBytes, 0) < INDEX_BYTES_MAX,
      isDue: (stream: StreamId, from: Height) => catalog.firstErasedIn(stream, { from, to: from + 1 }) != null,
      onRead: (bytes: number) => searched.add(bytes)
    }
    this.#core = core
    this.#searchOptions = { catalog, catalogStream, client, clock, members, peers, self, shards, ...indexes }
    core.events.on('erasure:due', () => this.wake())
  }

  /** Names the targets that this cell can't search. The catalog knows of all other outstanding searches. */
  entries (): PlaceEntry[] {
    const { catalog, clock } = this.#core
    const failing = [...this.#failures].filter(([, { sinceMs }]) => clock.nowMs() - sinceMs >= FAILING_MS)

    return failing.flatMap(([about, { reason }]) => {
      const detail = `it can't be searched for copies (${reason}). An operator has to repair or remove it`
      return catalog.copyGraph().open(about).map(({ source: stream, since }): PlaceEntry => (
        { kind: 'stream', state: 'action', stream, about, since, detail }
      ))
    })
  }

  protected override readonly canWait = (): boolean => this.#searches.size > 0

  protected due (): StreamId[] {
    const { catalog, catalogStream } = this.#core
    if (!catalogStream.isRead || catalog.lastDue.size === 0) {
      return []
    }
    const own = new Set([...catalog.copyGraph().after(catalog.lastDue.keys())].filter(id => this.#isSearcher(id)))
    for (const stream of [...this.#searches.keys()].filter(stream => !own.has(stream) && !this.active.has(stream))) {
      this.#searches.delete(stream)
      this.#failures.delete(stream)
    }
    for (const stream of [...own].filter(stream => !this.#searches.has(stream))) {
      this.#searches.set(stream, new TargetSearch(stream, this.#searchOptions))
    }

    return [...own].filter(stream => this.#searches.get(stream)!.hasWork())
  }

  protected describe (stream: StreamId): string {
    return `erase the copies in ${this.#core.catalog.nameOf(stream) ?? stream}`
  }

  protected async work (stream: StreamId, signal: AbortSignal): Promise<WorkOutcome> {
    try {
      const outcome = await this.#searches.get(stream)?.advance(signal) ?? 'done'
      this.#failures.delete(stream)
      return outcome
    } catch (err) {
      const sinceMs = this.#failures.get(stream)?.sinceMs ?? this.#core.clock.nowMs()
      this.#failures.set(stream, { sinceMs, reason: (err as Error).name })
      throw err
    }
  }

  #isSearcher (stream: StreamId): boolean {
    const { catalog, heads, members, peers, self } = this.#core
    if (catalog.byStream(stream)?.purgeAt != null) {
      return false // It can't be read until it is undeleted.
    }
    const nodeOf = (peer: string): string => catalog.member(peer)?.host ?? peer
    const isUp = (peer: string): boolean => peer === self || (members.has(peer) && peers.isUp(peer))
    const shards = heads.of(stream)?.descriptor.shards.map(({ peerId }) => peerId).filter(isUp) ?? []
    if (shards.includes(self)) {
      return true
    }
    const taken = new Set(shards.map(nodeOf))
    const others = members.nodes().map(({ peerId }) => peerId).filter(node => !taken.has(node) && isUp(node))
    const helpers = others.toSorted(compareText).slice(0, Math.max(0, 2 - taken.size))
    // A node that has found copies follows them up, even if the target has moved away.
    const hasFound = catalog.copyGraph().target(stream)?.reports.some(one => one.node === self && one.found.length > 0)

    return helpers.includes(self) || (hasFound === true && !taken.has(self))
  }
}
