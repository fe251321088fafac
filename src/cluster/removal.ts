/**
 * Ends the times in which something can be undone: the node that is the catalog's master records there that removed
 * streams are permanently deleted, and that erasures are due. Then every node deletes its data of these streams.
 * Until then, they only keep the disk space that they have written.
 */
import { idToHash } from '../chain/index.js'
import { Job } from '../actors/runtime/job.js'
import { ShardSelection } from '../actors/runtime/shard-selection.js'
import type { SelectableShard, SelectableShards } from '../actors/runtime/shard-selection.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { StreamId } from '../chain/index.js'
import { unlessAborted } from '../base/abort.js'
import type { ClockCheck } from '../actors/maintenance/clock-check.js'
import type { Events } from '../base/events.js'
import type { Role } from '../replication/types.js'
import type { SegmentStore } from '../storage/segment-store.js'
import type { CatalogActor } from './catalog.js'
import type { CatalogWriter } from './catalog-writer.js'

const LOOK_EVERY_MS = 5_000

/** This node's shard of an open segment. */
interface ResizableShard extends SelectableShard {
  readonly stream: StreamId
  readonly store: Pick<SegmentStore, 'shrink' | 'extend'>
}

export interface RemovalOptions {
  readonly cluster: StreamId
  readonly catalog: Pick<CatalogActor, 'allStreams' | 'isErasureDueBy'>
  readonly shards: SelectableShards<ResizableShard> & {
    tail(stream: StreamId): { readonly role: Role } | undefined,
    /** the streams of which this node has any data */
    readonly streams: ReadonlySet<StreamId>,
    /** Deletes this node's data of a stream. */
    purge(stream: StreamId): Promise<void>
  }
  /** decides when the time is over */
  readonly clockCheck: Pick<ClockCheck, 'confirm'>
  readonly catalogStream: Pick<CatalogWriter, 'submit'> & { catchUp(): Promise<void> }
  /** `stream:purged`: once for each purged stream, whether this node had any of its data or not */
  readonly events: Events<
    { 'catalog:changed': unknown, 'stream:named': { readonly stream: StreamId }, 'stream:purged': StreamId }
  >
  readonly clock: Clock
  readonly log: Logger
}

export class Removal extends Job {
  readonly #options: RemovalOptions
  /** the purged streams that were reported */
  readonly #announced = new Set<StreamId>()
  /** the stores of removed streams */
  readonly #shrunk = new WeakSet()
  /** the shards of streams that are removed, or have just been restored */
  readonly #toResize: ShardSelection<ResizableShard>
  /** number of removed streams at the last run */
  #removed = 0

  constructor (options: RemovalOptions) {
    super('removal of streams', LOOK_EVERY_MS, options)
    this.#options = options
    this.#toResize = new ShardSelection<ResizableShard>(
      options,
      ({ stream, store }) => this.#isRemoved(stream) || this.#shrunk.has(store)
    )
    options.events.on('catalog:changed', () => {
      const { purged, byId, byName } = options.catalog.allStreams
      if (purged.size !== this.#announced.size || byId.size - byName.size !== this.#removed) {
        this.wake()
      }
    })
    options.events.on('stream:named', ({ stream }) => {
      this.#announced.delete(stream) // it has returned from a backup
    })
  }

  protected async run (): Promise<void> {
    const { cluster, catalog, shards, events } = this.#options
    await this.#resizeShards()
    if (shards.tail(cluster)?.role === 'master') {
      await this.#purgeDue()
      await this.#eraseDue()
    }

    const { purged } = catalog.allStreams
    if (purged.size !== this.#announced.size) {
      // The catalog forgets the oldest ids.
      for (const stream of this.#announced) {
        if (!purged.has(stream)) {
          this.#announced.delete(stream)
        }
      }
      for (const stream of purged) {
        if (!this.#announced.has(stream)) {
          this.#announced.add(stream)
          events.emit('stream:purged', stream)
        }
      }
    }
    if (purged.size > 0) {
      for (const stream of shards.streams) {
        if (purged.has(stream) && !this.signal.aborted) {
          await this.#deleteShards(stream)
        }
      }
    }
  }

  /** Deletes this node's shards of a purged stream. After a failure, the next run tries again. */
  async #deleteShards (stream: StreamId): Promise<void> {
    const { catalog, catalogStream, shards, log } = this.#options
    try {
      // for a node that lags behind, a stream that has returned from a backup looks purged
      await unlessAborted(catalogStream.catchUp(), this.signal)
      if (catalog.allStreams.purged.has(stream)) {
        await shards.purge(stream)
        log('deleted stream %s', stream)
      }
    } catch (err) {
      log('could not delete stream %s yet: %e', stream, err)
    }
  }

  /**
   * Gives back the disk space that removed streams have reserved but not written, and takes it again for restored ones.
   */
  async #resizeShards (): Promise<void> {
    const { catalog, log } = this.#options
    const { byId, byName } = catalog.allStreams
    this.#removed = byId.size - byName.size
    for (const { stream, store } of this.#toResize.owners()) {
      this.signal.throwIfAborted()
      try {
        if (this.#isRemoved(stream)) {
          this.#shrunk.add(store)
          await store.shrink()
        } else {
          await store.extend()
          this.#shrunk.delete(store)
        }
      } catch (err) {
        log('could not resize the open segment of stream %s: %e', stream, err)
      }
    }
  }

  #isRemoved (stream: StreamId): boolean {
    return this.#options.catalog.allStreams.byId.get(stream)?.purgeAt != null
  }

  /** With a wrong clock, it could end the time in which an erasure can be canceled. */
  async #eraseDue (): Promise<void> {
    const { catalog, clockCheck, catalogStream, clock, log } = this.#options
    if (!catalog.isErasureDueBy(clock.nowMicros()) || !await clockCheck.confirm()) {
      return
    }
    try {
      await unlessAborted(catalogStream.submit({ erasuresDue: {} }), this.signal)
    } catch (err) {
      log('could not record that erasures are due: %e', err)
    }
  }

  async #purgeDue (): Promise<void> {
    const { catalog, clockCheck, catalogStream, clock, log } = this.#options
    if (this.#removed === 0) {
      return
    }
    const due = [...catalog.allStreams.byId.values()].filter(({ purgeAt }) =>
      purgeAt != null && purgeAt <= clock.nowMicros()
    ).sort((a, b) => a.name.length - b.name.length)
    if (due.length === 0 || !await clockCheck.confirm()) {
      return
    }
    for (const { stream, name } of due) {
      this.signal.throwIfAborted()
      // partitions and groups are purged with their stream, whose name is shorter
      if (!catalog.allStreams.byId.has(stream)) {
        continue
      }
      try {
        await unlessAborted(catalogStream.submit({ streamPurged: { streamId: idToHash(stream) } }), this.signal)
      } catch (err) {
        log('could not purge %s yet: %e', name, err)
      }
    }
  }
}
