/**
 * Computes the erased heights that a node lacks, by a replay of the whole catalog. A new node lacks them because it
 * starts from a snapshot, which only has their hashes. So does a node whose disk has damaged them.
 */
import { Job } from '../actors/runtime/job.js'
import { BrokenChainError } from '../base/errors.js'
import { bytesEqual } from '../chain/index.js'
import { applyFrame } from './catalog-store.js'
import { foundCatalog, partOf } from './state/catalog-state.js'
import { erasures } from './state/erasures.js'
import type { Clock } from '../base/clock.js'
import type { Events } from '../base/events.js'
import type { Logger } from '../base/log.js'
import type { Height, VerifySignature } from '../chain/index.js'
import type { CoreClient } from '../client/core-client.js'
import type { CatalogActor, CatalogEvents } from './catalog.js'
import type { CatalogState } from './state/catalog-state.js'

const LOOK_EVERY_MS = 2_000

export interface ErasedHeightsFillerOptions {
  readonly catalog: Pick<CatalogActor, 'state'>
  readonly client: Pick<CoreClient, 'openPartition'>
  readonly events: Pick<Events<CatalogEvents>, 'emit' | 'on'>
  readonly verify: VerifySignature
  readonly clock: Clock
  readonly log: Logger
}

export class ErasedHeightsFiller extends Job {
  readonly #options: ErasedHeightsFillerOptions

  constructor (options: ErasedHeightsFillerOptions) {
    super('erased heights', LOOK_EVERY_MS, options)
    this.#options = options
    options.events.on('catalog:read', () => {
      this.wake()
    })
  }

  protected async run (signal: AbortSignal): Promise<void> {
    const { catalog: { state }, events, log } = this.#options
    const { heights, summaries } = partOf(state, erasures)
    const digests = new Map(heights.lacking.map(stream => [stream, summaries.get(stream)!.digest]))
    if (digests.size === 0) {
      return
    }
    const { end } = state
    const replayed = partOf(await this.#replay(end, signal), erasures)
    for (const [stream, digest] of digests) {
      // Removed nodes could have signed another beginning of the catalog.
      if (!bytesEqual(replayed.summaries.get(stream)?.digest ?? new Uint8Array(0), digest)) {
        throw new BrokenChainError(`the catalog's records have other erasures of stream ${stream} than its state`, end)
      }
      heights.refill(stream, replayed.heights, end)
    }
    log('read the erased heights of %d streams from the catalog', digests.size)
    events.emit('erasure:due', end - 1)
    await heights.save()
  }

  async #replay (end: Height, signal: AbortSignal): Promise<CatalogState> {
    const { catalog, client, verify } = this.#options
    const state = foundCatalog(catalog.state.genesisBytes)
    const stream = await client.openPartition(state.cluster, { signal })
    for await (const { frames } of stream.frames({ from: 0, until: end, signal })) {
      for (const frame of frames) {
        await applyFrame(state, frame, verify, { until: end })
      }
    }

    return state
  }
}
