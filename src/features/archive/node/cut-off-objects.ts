/**
 * Finds the objects of histories that a recovery or a restore has ended. No erasure can name their records, and they
 * may be the last copy of these, so only an operator deletes them.
 */
import { ArchivedSegment, unlessDamaged } from '../store/archived-segment.js'
import { listSealPages, listStream, parseSegmentObject, sealNameOf, timeOfObjectId } from '../store/layout.js'
import { readSealPage } from '../store/seal-pages.js'
import { inParallel } from '../../../base/in-parallel.js'
import { decodeGenesis } from '../../../chain/index.js'
import { sealedBelow } from './archive-runtime.js'
import type { SegmentObject } from '../store/layout.js'
import type { ObjectStore } from '../store/object-store.js'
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
  /** partition 0 of each stream that the catalog lacked. Only a former history has written them, so it is read once */
  #unnamed: Map<StreamId, StreamId | undefined> | undefined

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

  /** Returns the keys for one partition. Partition 0 also has those of the partitions that a restore has lost. */
  async keysOf (stream: StreamId, signal: AbortSignal): Promise<string[]> {
    const sealed = sealedBelow(this.#runtime, stream)
    const { objects } = await listStream(this.#store, stream, { versions: true, signal })
    const own = new Set(await this.#sweeper.own(stream, objects.filter(({ number }) => number < sealed)))
    const keys = new Set<string>()
    for (const object of objects) {
      if (object.number < sealed ? !own.has(object) : await this.#isBeforeRecovery(object, signal)) {
        keys.add(object.key)
      }
    }
    for (const lost of await this.#lostPartitionsOf(stream, signal)) {
      for await (const { key } of this.#store.list(`streams/${lost}/`, { versions: true, signal })) {
        keys.add(key)
      }
    }

    return [...keys].sort()
  }

  /** Deletes objects of `keysOf`, and first the pages of seals that would lead readers to them. */
  async discard (stream: StreamId, keys: readonly string[], signal: AbortSignal): Promise<void> {
    const pages: string[] = []
    for (const page of await listSealPages(this.#store, stream, { signal })) {
      const number = Math.min(page.first + page.count, sealedBelow(this.#runtime, stream)) - 1
      const hash = (await readSealPage(this.#store, page, { signal }))?.[number - page.first]?.certificate.hash
      if (hash != null && (await this.#sweeper.own(stream, [{ number, seal: sealNameOf(hash) }])).length === 0) {
        pages.push(page.key)
      }
    }
    if (pages.length > 0) {
      // they also have the seals that both histories share
      await this.#objects.writeSeals(stream, this.#runtime.segments.firstNeeded(stream))
    }
    await inParallel([...pages, ...keys], REMOVED_AT_ONCE, async key => await this.#objects.remove(key))
  }

  /** Judges an object whose segment this node doesn't know to be sealed: it may also be one of the current history. */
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

  async #lostPartitionsOf (stream: StreamId, signal: AbortSignal): Promise<StreamId[]> {
    const { catalog, catalogStream } = this.#runtime
    if (catalog.lastRecoveryOf(stream) == null) {
      return []
    }
    if (this.#unnamed == null) {
      const unnamed = new Map<StreamId, StreamId | undefined>()
      for await (const listed of this.#store.list('streams/', { signal })) {
        const object = parseSegmentObject(listed)
        if (object != null && !catalog.isNamed(object.stream) && !unnamed.has(object.stream)) {
          const bytes = await unlessDamaged(ArchivedSegment.genesisIn(this.#store, object, { signal }))
          if (bytes != null) {
            unnamed.set(object.stream, decodeGenesis(bytes).partitionOf)
          }
        }
      }
      await catalogStream.catchUp() // it may have listed a partition that was just added
      this.#unnamed = unnamed
    }

    return [...this.#unnamed].flatMap(([id, whole]) => whole === stream && !catalog.isNamed(id) ? id : [])
  }
}
