/**
 * A companion has the survivors of earlier compactions until it is trimmed, and no search sees them. That trim may have
 * failed, and a locked table has no master that would repeat it. So after each erasure, a node that has a companion's
 * records asks for the trim, and reports them as left until it knows the result.
 */
import { waitingFor } from '../../../../actors/maintenance/data-place.js'
import { forgetPurged } from '../../../../actors/runtime/forget-purged.js'
import { Job } from '../../../../actors/runtime/job.js'
import { inParallel } from '../../../../base/in-parallel.js'
import { fromText, toText } from '../../../../chain/index.js'
import { askToTend } from '../../client/compaction.js'
import type { DataPlace, PlaceEntry } from '../../../../actors/maintenance/data-place.js'
import type { Height, StreamId } from '../../../../chain/index.js'
import type { NamedStream } from '../../../../cluster/state/streams.js'
import type { Core } from '../../../../node/feature.js'

const RETRY_EVERY_MS = 10_000
const TRIMS_AT_ONCE = 8

export type FormerSurvivorsOptions = Pick<
  Core,
  'catalog' | 'client' | 'clock' | 'events' | 'heads' | 'log' | 'sealedSegments' | 'shards' | 'storage'
>

export class FormerSurvivors extends Job implements DataPlace {
  readonly #options: FormerSurvivorsOptions
  /** for each companion, the end of the catalog before this node last had it trimmed. It is also on the disk */
  readonly #trimmedAt = new Map<StreamId, Height>()

  constructor (options: FormerSurvivorsOptions) {
    super('former survivors', RETRY_EVERY_MS, options)
    this.#options = options
    forgetPurged(options.events, this.#trimmedAt)
    options.events.on('erasure:due', () => {
      this.wake()
    })
  }

  entries (): PlaceEntry[] {
    return this.#untrimmed().map(({ stream, purgeAt }) => {
      const detail = `a table's former values are ${purgeAt == null ? 'being trimmed' : 'deleted when it is purged'}`
      return { ...waitingFor(stream, detail, { since: this.#trimmedAt.get(stream) ?? 0 }), until: purgeAt }
    })
  }

  protected async run (signal: AbortSignal): Promise<void> {
    for (const companion of this.#untrimmed().filter(({ stream }) => !this.#trimmedAt.has(stream))) {
      await this.#load(companion)
    }
    const existing = this.#untrimmed().filter(({ purgeAt }) => purgeAt == null)
    await inParallel(existing, TRIMS_AT_ONCE, async companion => await this.#trim(companion, signal))
  }

  async #load ({ stream, height }: NamedStream): Promise<void> {
    const value = await this.#options.storage.getValue(valueNameOf(stream))
    const trimmedAt = value == null ? 0 : Number(toText(value))
    // The trim doesn't count if the companion has been purged and restored since.
    this.#trimmedAt.set(stream, trimmedAt > height ? trimmedAt : 0)
  }

  async #trim ({ stream, name }: NamedStream, signal: AbortSignal): Promise<void> {
    const { catalog: { end }, client, heads, log, storage } = this.#options
    try {
      await askToTend(await client.openPartition(stream, { signal }), false, signal)
      if (await heads.confirm(stream)) {
        await storage.putValue(valueNameOf(stream), fromText(String(end)))
        this.#trimmedAt.set(stream, end)
      }
    } catch (err) {
      log('could not trim %s, will retry: %e', name, err)
    }
  }

  /** Returns the companions with records on this node whose tables have had an erasure since the last trim. */
  #untrimmed (): NamedStream[] {
    const { catalog, sealedSegments, shards } = this.#options
    if (catalog.lastDue.size === 0) {
      return []
    }

    return [...catalog.allStreams.byId.values()].filter(({ stream, genesis }) =>
      genesis.companionOf != null && (catalog.lastDueOf(stream) ?? -1) >= (this.#trimmedAt.get(stream) ?? 0) &&
      (sealedSegments.held.of(stream).length > 0 || shards.ownersOf(stream).length > 0)
    )
  }
}

function valueNameOf (companion: StreamId): string {
  return `survivors-trimmed/${companion}`
}
