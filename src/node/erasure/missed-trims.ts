/**
 * An erasure can't name the records that a trim or a compaction has dropped, so each node deletes those segments
 * instead. But a node that was away, or from which a stream has moved, may not know of the trim. It must ask before it
 * states that the data is gone.
 */
import { waitingFor } from '../../actors/maintenance/data-place.js'
import { forgetPurged } from '../../actors/runtime/forget-purged.js'
import { inParallel } from '../../base/in-parallel.js'
import type { ShardManager } from '../../actors/lifecycle/shard-manager.js'
import type { DataPlace, PlaceEntry } from '../../actors/maintenance/data-place.js'
import type { SealedSegments } from '../../actors/sealed/sealed-segments.js'
import type { StreamHeads } from '../../actors/sealed/stream-heads.js'
import type { Events } from '../../base/events.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'

const LOOKUPS_AT_ONCE = 8

export interface MissedTrimsOptions {
  readonly catalog: Pick<CatalogActor, 'companionOf' | 'end' | 'isPurged' | 'lastDue' | 'unsearchedBelow'>
  readonly events: Pick<Events<{ 'stream:purged': StreamId }>, 'on'>
  readonly heads: Pick<StreamHeads, 'confirm' | 'isInformed'>
  readonly sealedSegments: Pick<SealedSegments, 'held'>
  readonly shards: Pick<ShardManager, 'ownersOf'>
}

export class MissedTrims implements DataPlace {
  readonly #options: MissedTrimsOptions
  /** for each stream, the end of the catalog when this node last asked where the stream begins */
  readonly #askedAt = new Map<StreamId, Height>()
  #isAsking = false

  constructor (options: MissedTrimsOptions) {
    this.#options = options
    forgetPurged(options.events, this.#askedAt)
  }

  /** Names the streams whose segments here may have been trimmed before an erasure, and begins to find that out. */
  entries (): PlaceEntry[] {
    const { catalog } = this.#options
    const unsure = [...catalog.lastDue].flatMap(([stream, due]) => {
      const companion = catalog.companionOf(stream)
      if (companion != null) {
        return [stream, companion].filter(one => this.#mustAsk(one, due))
      }
      return catalog.unsearchedBelow(stream) > 0 && this.#mustAsk(stream, due) ? [stream] : []
    })
    if (unsure.length > 0 && !this.#isAsking) {
      void this.#ask(unsure)
    }
    const purged = [...catalog.lastDue.keys()].filter(stream => catalog.isPurged(stream) && this.#hasData(stream))

    return [
      ...unsure.map(stream => waitingFor(stream, 'it is being checked which files are trimmed')),
      ...purged.map(stream => waitingFor(stream, 'the files of the removed stream are being deleted'))
    ]
  }

  #mustAsk (stream: StreamId, due: Height): boolean {
    const isInformed = this.#options.heads.isInformed(stream) || (this.#askedAt.get(stream) ?? 0) > due

    return this.#hasData(stream) && !isInformed
  }

  #hasData (stream: StreamId): boolean {
    const { sealedSegments, shards } = this.#options

    return sealedSegments.held.of(stream).length > 0 || shards.ownersOf(stream).length > 0
  }

  /** Never rejects. After a failed lookup, the next call of `entries` asks again. */
  async #ask (streams: readonly StreamId[]): Promise<void> {
    const { catalog: { end }, heads } = this.#options
    this.#isAsking = true
    await inParallel(streams, LOOKUPS_AT_ONCE, async stream => {
      if (await heads.confirm(stream)) {
        this.#askedAt.set(stream, end)
      }
    })
    this.#isAsking = false
  }
}
