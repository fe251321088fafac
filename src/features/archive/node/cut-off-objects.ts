/**
 * Finds the objects that a recovery or a restore has cut off from their stream. Their blocks are no longer part of the
 * stream, so no erasure can name them. But the objects may be the last copy of these blocks, so they are only deleted
 * when an operator asks for it.
 */
import { ArchivedSegment, unlessDamaged } from '../store/archived-segment.js'
import { listSealPages, listStream, parseSegmentObject, sealNameOf, timeOfObjectId } from '../store/layout.js'
import { readSealPage } from '../store/seal-pages.js'
import { inParallel } from '../../../base/in-parallel.js'
import { decodeGenesis } from '../../../chain/index.js'
import { sealedBelow } from './archive-runtime.js'
import type { SegmentObject } from '../store/layout.js'
import type { ListedObject, ObjectStore } from '../store/object-store.js'
import type { StreamId } from '../../../chain/index.js'
import type { ArchiveRuntime } from './archive-runtime.js'
import type { ArchiveSweeper } from './archive-sweeper.js'
import type { SegmentObjects } from './segment-objects.js'

/** number of objects that are deleted concurrently */
const REMOVED_AT_ONCE = 8

export class CutOffObjects {
  readonly #runtime: ArchiveRuntime
  readonly #store: ObjectStore
  readonly #objects: SegmentObjects
  readonly #sweeper: Pick<ArchiveSweeper, 'own'>
  /**
   * The archived streams that the catalog doesn't know, each with the id of its partition 0. The archive is searched
   * for such streams only once. Only a former history of the cluster can have uploaded them, so no new ones can appear.
   */
  #unnamed: Map<StreamId, StreamId | undefined> | undefined
  /** all streams of which that search has found an object or a version */
  readonly #stored = new Set<StreamId>()

  constructor (
    runtime: ArchiveRuntime,
    store: ObjectStore,
    objects: SegmentObjects,
    sweeper: Pick<ArchiveSweeper, 'own'>
  ) {
    this.#runtime = runtime
    this.#store = store
    this.#objects = objects
    this.#sweeper = sweeper
  }

  /** Returns the keys of the result of `objectsOf`, in order. */
  async keysOf (stream: StreamId, signal: AbortSignal): Promise<string[]> {
    return [...new Set((await this.objectsOf(stream, signal)).map(({ key }) => key))].sort()
  }

  /**
   * Returns a partition's cut-off objects, and the versions of deleted ones. For partition 0, the result also includes
   * all objects of the stream's partitions that the catalog no longer knows after a restore. Of a lost stream, it has
   * all objects.
   */
  async objectsOf (stream: StreamId, signal: AbortSignal): Promise<ListedObject[]> {
    if (this.isLost(stream)) {
      return await this.#listAll((await this.#purgedPartitions(signal)).get(stream) ?? [], signal)
    }
    const sealed = sealedBelow(this.#runtime, stream)
    const { objects } = await listStream(this.#store, stream, { versions: true, signal })
    const own = new Set(await this.#sweeper.own(stream, objects.filter(({ number }) => number < sealed)))
    const found: ListedObject[] = []
    for (const object of objects) {
      if (object.number < sealed ? !own.has(object) : await this.#isBeforeRecovery(object, signal)) {
        found.push(object)
      }
    }
    if (this.#runtime.catalog.lastRecoveryOf(stream) == null) {
      return found
    }

    return [...found, ...await this.#listAll((await this.#purgedPartitions(signal)).get(stream) ?? [], signal)]
  }

  /** Returns true if the catalog has never known a stream, because it was created after the restored backup. */
  isLost (stream: StreamId): boolean {
    const { catalog } = this.#runtime

    return !catalog.isNamed(stream) && !catalog.isPurged(stream)
  }

  /**
   * Returns the objects and versions of the whole streams that are lost or purged, by the ids of these streams. All
   * objects of a purged stream count, because no node knows which of them were cut off.
   */
  async ofLostStreams (signal: AbortSignal): Promise<Map<StreamId, ListedObject[]>> {
    const found = new Map<StreamId, ListedObject[]>()
    for (const [stream, partitions] of await this.#purgedPartitions(signal)) {
      if (this.isLost(stream)) {
        found.set(stream, await this.#listAll(partitions, signal))
      }
    }
    for (const stream of [...this.#stored].filter(stream => this.#runtime.catalog.isPurged(stream))) {
      found.set(stream, await this.#listAll([stream], signal))
    }

    return found
  }

  /** Returns the part of the result of `ofLostStreams` that is about a purged stream and its lost partitions. */
  async ofPurgedStream (stream: StreamId, signal: AbortSignal): Promise<Map<StreamId, ListedObject[]>> {
    const lost = [...(await this.#purgedPartitions(signal)).keys()].filter(one => this.#unnamed!.get(one) === stream)
    const found = new Map<StreamId, ListedObject[]>()
    for (const partition of [stream, ...lost].filter(one => this.#stored.has(one))) {
      found.set(partition, await this.#listAll([partition], signal))
    }

    return found
  }

  /**
   * Deletes objects that `keysOf` has returned. It first deletes the pages of seals that would lead readers to them.
   */
  async discard (stream: StreamId, keys: readonly string[], signal: AbortSignal): Promise<void> {
    const pages: string[] = []
    // The keys of a lost stream include its pages.
    const listed = this.isLost(stream) ? [] : await listSealPages(this.#store, stream, { signal })
    for (const page of listed) {
      const number = Math.min(page.first + page.count, sealedBelow(this.#runtime, stream)) - 1
      const hash = (await readSealPage(this.#store, page, { signal }))?.[number - page.first]?.certificate.hash
      if (hash != null && (await this.#sweeper.own(stream, [{ number, seal: sealNameOf(hash) }])).length === 0) {
        pages.push(page.key)
      }
    }
    if (pages.length > 0) {
      // The pages that are about to be deleted also have seals from before the point at which the history was cut off.
      // The current history still needs these seals, so they are written to new pages first.
      await this.#objects.writeSeals(stream, this.#runtime.segments.firstNeeded(stream))
    }
    await inParallel([...pages, ...keys], REMOVED_AT_ONCE, async key => await this.#objects.remove(key))
  }

  /**
   * Returns true if an object is from before the stream's last recovery. Call this for a segment whose seal this node
   * doesn't know, so that comparing the seals can't tell whether the object belongs to the current history.
   */
  async #isBeforeRecovery (object: SegmentObject, signal: AbortSignal): Promise<boolean> {
    const last = this.#runtime.catalog.lastRecoveryOf(object.stream)
    if (last == null) {
      return false
    }
    const { recovery, seal } = last
    if (object.number <= recovery.number) {
      return object.number === recovery.number && object.seal !== sealNameOf(seal.certificate.hash)
    }
    const place = await unlessDamaged(ArchivedSegment.placeIn(this.#store, object, { signal }))

    return place == null ? timeOfObjectId(object.id) < recovery.timestamp : place.height < recovery.resumeAt
  }

  async #listAll (streams: readonly StreamId[], signal: AbortSignal): Promise<ListedObject[]> {
    const found: ListedObject[] = []
    for (const stream of streams) {
      for await (const object of this.#store.list(`streams/${stream}/`, { versions: true, signal })) {
        found.push(object)
      }
    }

    return found
  }

  /** Returns the partitions that a restore has lost, by the id of their whole stream. */
  async #purgedPartitions (signal: AbortSignal): Promise<Map<StreamId, StreamId[]>> {
    this.#unnamed ??= await this.#findUnnamed(signal)
    const unnamed = this.#unnamed
    // A lost partition of a purged stream counts as a stream of its own, so that an operator can discard it.
    const wholeOf = (stream: StreamId): StreamId => {
      const whole = unnamed.get(stream)
      return whole == null || this.#runtime.catalog.isPurged(whole) ? stream : whole
    }

    return Map.groupBy([...unnamed.keys()].filter(stream => this.isLost(stream)), wholeOf)
  }

  async #findUnnamed (signal: AbortSignal): Promise<Map<StreamId, StreamId | undefined>> {
    const unnamed = new Map<StreamId, StreamId | undefined>()
    const read = new Set<StreamId>()
    for await (const listed of this.#store.list('streams/', { versions: true, signal })) {
      const object = parseSegmentObject(listed)
      if (object != null) {
        this.#stored.add(object.stream)
      }
      if (object == null || !this.isLost(object.stream) || read.has(object.stream)) {
        continue
      }
      // A partition without a readable object counts as a stream of its own.
      const bytes = object.version == null
        ? await unlessDamaged(ArchivedSegment.genesisIn(this.#store, object, { signal }))
        : undefined
      unnamed.set(object.stream, bytes && decodeGenesis(bytes).partitionOf)
      if (bytes != null) {
        read.add(object.stream)
      }
    }
    // The listing may include a partition that was just added. The catalog catches up, so that this partition isn't
    // mistaken for a lost one.
    await this.#runtime.catalogStream.catchUp()

    return unnamed
  }
}
