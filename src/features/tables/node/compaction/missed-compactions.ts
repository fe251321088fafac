/**
 * An erasure can't name the earlier values that a compaction has dropped, so each node deletes its compacted segments
 * instead. But a node that was away, or from which a stream has moved, may not know of the compaction. It must ask
 * before it states that the data is gone.
 */
import { forgetPurged } from '../../../../actors/runtime/forget-purged.js'
import { inParallel } from '../../../../base/in-parallel.js'
import type { Height, StreamId } from '../../../../chain/index.js'
import type { Core } from '../../../../node/feature.js'

const LOOKUPS_AT_ONCE = 8

export type MissedCompactionsOptions = Pick<Core, 'catalog' | 'events' | 'heads' | 'sealedSegments' | 'shards'>

export class MissedCompactions {
  readonly #options: MissedCompactionsOptions
  /** for each stream, the end of the catalog when this node last asked where the stream begins */
  readonly #askedAt = new Map<StreamId, Height>()
  #isAsking = false

  constructor (options: MissedCompactionsOptions) {
    this.#options = options
    forgetPurged(options.events, this.#askedAt)
  }

  /** Names the streams whose segments here may have been compacted before an erasure, and begins to find that out. */
  async left (): Promise<string[]> {
    const { catalog } = this.#options
    const unsure = [...catalog.lastDue].flatMap(([stream, due]) => {
      const companion = catalog.companionOf(stream)
      return companion == null ? [] : [stream, companion].filter(one => this.#mustAsk(one, due))
    })
    if (unsure.length > 0 && !this.#isAsking) {
      void this.#ask(unsure)
    }

    return unsure.map(stream => `${stream}/segments that may be compacted`)
  }

  #mustAsk (stream: StreamId, due: Height): boolean {
    const { heads, sealedSegments, shards } = this.#options
    const isInformed = heads.isInformed(stream) || (this.#askedAt.get(stream) ?? 0) > due
    const hasData = sealedSegments.held.of(stream).length > 0 || shards.ownersOf(stream).length > 0

    return hasData && !isInformed
  }

  /** Never rejects. After a failed lookup, the next call of `left` asks again. */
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
