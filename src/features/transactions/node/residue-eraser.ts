/**
 * Deletes this node's trimmed segments of the coordinators' streams, which contain copies of other streams' records.
 * When an erasure is due, this job asks each coordinator to trim its stream. It reports the data as not yet erased
 * until the coordinator's older segments are gone from this node.
 */
import { waitingFor } from '../../../actors/maintenance/data-place.js'
import { KeyedJob } from '../../../actors/runtime/keyed-job.js'
import { withDeadline } from '../../../base/deadline.js'
import { BusyError } from '../../../base/errors.js'
import { kindOf } from '../../../chain/index.js'
import { TRANSACTION_STREAMS } from '../rules/coordinator-streams.js'
import { callMaster } from '../client/transactions.js'
import type { DataPlace, PlaceEntry } from '../../../actors/maintenance/data-place.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { SealedSegments } from '../../../actors/sealed/sealed-segments.js'
import type { SegmentList } from '../../../actors/sealed/segment-list.js'
import type { ShardManager } from '../../../actors/lifecycle/shard-manager.js'
import type { Trimmer } from '../../../actors/maintenance/trimmer.js'
import type { Clock } from '../../../base/clock.js'
import type { Events } from '../../../base/events.js'
import type { Logger } from '../../../base/log.js'
import type { Height, SegmentId, StreamId } from '../../../chain/index.js'
import type { CoreClient } from '../../../client/core-client.js'
import type { CatalogActor, NamedStream } from '../../../cluster/catalog.js'
import type { CleanPart } from '../protocol/transaction.pb.js'
import type { Storage } from '../../../storage/segment-store.js'
import type { StreamHeads } from '../../../actors/sealed/stream-heads.js'

const LOOK_EVERY_MS = 5_000
/** how long one call waits for the coordinators before a search, in ms. After that, its client repeats the call */
const SEARCH_WAIT_MS = 2_000

export interface ResidueEraserOptions {
  readonly catalog: Pick<CatalogActor, 'byName' | 'copyGraph' | 'nameOf' | 'end' | 'lastDue'>
  readonly client: CoreClient
  readonly storage: Pick<Storage, 'quarantined' | 'removeQuarantined' | 'wipeJournal'>
  readonly sealedSegments: Pick<SealedSegments, 'held'>
  readonly segments: Pick<SegmentList, 'get'>
  readonly shards: Pick<ShardManager, 'owners'>
  readonly trimmer: Pick<Trimmer, 'removeTrimmed'>
  readonly heads: Pick<StreamHeads, 'confirm'>
  readonly events: Pick<Events<{ 'erasure:due': unknown, 'segment:held': { readonly segment: SegmentId } }>, 'on'>
  readonly clock: Clock
  readonly log: Logger
}

/** A coordinator's stream that may have erased data on this node. */
interface Residue {
  readonly named: NamedStream
  /** the streams for which the data was staged */
  readonly targets: readonly StreamId[]
  /** the height in the catalog from which the erasures aren't applied to it yet */
  readonly asOf: Height
}

export class ResidueEraser extends KeyedJob<StreamId> implements DataPlace {
  readonly #options: ResidueEraserOptions
  /** for each coordinator's stream, the point before which this node has destroyed all segments */
  readonly #erased = new Map<StreamId, CleanPart>()

  constructor (options: ResidueEraserOptions) {
    super('staged records', { everyMs: LOOK_EVERY_MS }, options)
    this.#options = options
    options.events.on('erasure:due', () => {
      this.wake()
    })
    options.events.on('segment:held', ({ segment }) => {
      if (kindOf(options.catalog.nameOf(options.segments.get(segment)?.stream ?? '') ?? '').name === 'coordinator') {
        // The segment's owner only ends later in this turn of the event loop, so the job wakes after that.
        options.clock.defer(() => {
          this.wake()
        })
      }
    })
  }

  /** Names the target streams for which the coordinators' streams may still have staged data whose erasure is due. */
  async entries (): Promise<PlaceEntry[]> {
    return (await this.#left()).flatMap(({ named, targets, asOf }) => {
      const { held = [] } = this.#erased.get(named.stream) ?? {}
      return targets.map(target => {
        const since = held.includes(target) ? 0 : asOf
        return waitingFor(target, 'the records that transactions have staged are being deleted', { since })
      })
    })
  }

  /**
   * Resolves once a target has the results that transactions have committed before their originals were erased.
   *
   * @throws {BusyError} if a coordinator doesn't answer, or can't write such a transaction
   */
  async beforeSearch (target: StreamId): Promise<void> {
    const { catalog, clock } = this.#options
    const sources = catalog.copyGraph().to(target)
      .flatMap(({ kind, source }) => kind === 'transactions' && catalog.lastDue.has(source) ? source : [])
    if (sources.length === 0) {
      return
    }
    const late = (): Error =>
      new BusyError("The stream can't be searched while committed transactions may still be written to it")
    const parts = await withDeadline(
      clock,
      SEARCH_WAIT_MS,
      { late },
      async signal => await Promise.all(this.#streams().map(async ({ stream }) => await this.#clean(stream, signal)))
    )
    if (parts.some(({ held }) => held.some(stream => sources.includes(stream)))) {
      throw late()
    }
  }

  protected async due (): Promise<StreamId[]> {
    const streams = this.#streams()
    if (streams.length === 0) {
      return []
    }
    await this.#options.trimmer.removeTrimmed(new Set(streams.map(({ stream }) => stream)))

    return (await this.#left()).map(({ named }) => named.stream)
  }

  protected describe (coordinator: StreamId): string {
    return `erase the staged records in ${this.#options.catalog.nameOf(coordinator)}`
  }

  protected async work (coordinator: StreamId, signal: AbortSignal): Promise<WorkOutcome> {
    const { catalog, storage, trimmer, heads } = this.#options
    const asOf = catalog.end
    const part = (await this.#oldestSegments()).has(coordinator)
      ? await this.#clean(coordinator, signal)
      : { asOf, from: Infinity, held: [] }
    await heads.confirm(coordinator) // The stream may have moved away from this node before the trim.
    await trimmer.removeTrimmed(new Set([coordinator]))
    for (const { name, header } of await storage.quarantined()) {
      if (header?.stream === coordinator && header.descriptor.number < part.from && part.from < Infinity) {
        await storage.removeQuarantined(name)
      }
    }
    if (((await this.#oldestSegments()).get(coordinator) ?? Infinity) >= part.from && await storage.wipeJournal()) {
      this.#erased.set(coordinator, part)
    }

    return 'done'
  }

  /** Makes a coordinator apply all erasures that are due. */
  async #clean (coordinator: StreamId, signal: AbortSignal): Promise<CleanPart> {
    const { catalog: { end: asOf }, client } = this.#options

    return await callMaster(
      client.context,
      coordinator,
      async (calls, peer, signal) => await calls.cleanCoordinator(peer, { coordinator, asOf }, signal),
      signal
    )
  }

  /**
   * Returns the coordinators' streams that may have data on this node whose erasure is due, each with the target
   * streams of that data.
   */
  async #left (): Promise<Residue[]> {
    const { lastDue } = this.#options.catalog
    const streams = lastDue.size === 0 ? [] : this.#streams()
    const oldest = streams.length === 0 ? undefined : await this.#oldestSegments()

    return streams.flatMap(named => {
      const part = this.#erased.get(named.stream)
      const asOf = part == null || (oldest!.get(named.stream) ?? Infinity) < part.from ? named.height : part.asOf
      const targets = [...lastDue].flatMap(([target, due]) => due >= asOf || part?.held.includes(target) ? target : [])
      return targets.length === 0 ? [] : { named, targets, asOf }
    })
  }

  /** Returns, for each coordinator's stream, the number of the oldest segment of which this node has a file. */
  async #oldestSegments (): Promise<Map<StreamId, number>> {
    const { storage, sealedSegments, shards } = this.#options
    const quarantined = (await storage.quarantined()).flatMap(({ header }) =>
      header == null ? [] : { stream: header.stream, number: header.descriptor.number }
    )
    const streams = new Set(this.#streams().map(({ stream }) => stream))
    const oldest = new Map<StreamId, number>()
    const held = [...streams].flatMap(stream => sealedSegments.held.of(stream)[0] ?? [])
    for (const files of [quarantined, held, Array.from(shards.owners, ({ record }) => record)]) {
      for (const { stream, number } of files) {
        if (streams.has(stream)) {
          oldest.set(stream, Math.min(number, oldest.get(stream) ?? Infinity))
        }
      }
    }

    return oldest
  }

  #streams (): NamedStream[] {
    return TRANSACTION_STREAMS.flatMap(name => this.#options.catalog.byName(name) ?? [])
  }
}
