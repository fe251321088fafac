import { ArchiveUnavailableError, InvalidArgumentError } from '../../../base/errors.js'
import { ArchiveCache } from '../store/archive-cache.js'
import { ArchivedStore } from '../store/archived-store.js'
import { checkMarker } from '../store/layout.js'
import { readSealPages } from '../store/seal-pages.js'
import type { ColdReader, ColdStorage, ColdStore, SealedSegment } from '../../../actors/sealed/cold-storage.js'
import type { CertifiedSeal, DescribedSegment, HeightRange } from '../../../chain/index.js'
import type { ObjectStore } from '../store/object-store.js'
import type { ArchiveRuntime } from './archive-runtime.js'

/** Serves a node's readers from the archive. It closes the store when it is stopped. */
export class ColdArchive implements ColdStorage {
  readonly name = 'reads from the archive'
  readonly #runtime: ArchiveRuntime
  readonly #store: ObjectStore
  readonly #cache: ArchiveCache

  constructor (runtime: ArchiveRuntime, store: ObjectStore) {
    this.#runtime = runtime
    const { catalog, catalogStream, cluster, events, verify, clock, nodeOptions } = runtime
    this.#store = store
    this.#cache = new ArchiveCache({
      store,
      verify,
      clock,
      bytesPerSecond: nodeOptions.archiveBytesPerSecond,
      notDue: async archived => {
        const { segment: { stream, descriptor }, seal: { certificate } } = archived
        const range = { from: descriptor.baseHeight, to: certificate.end }
        const notDue = (): HeightRange[] => archived.notDue(catalog.erasedIn(stream, range))
        if (notDue().length > 0) {
          await catalogStream.catchUp()
        }
        return notDue()
      },
      // The location's `catenary.json` is checked first, so that a wrong location isn't reported as a lost segment.
      explainMissing: async (_, signal) => {
        await checkMarker(store, { format: 'archive', cluster, signal }).catch((err: unknown) => {
          throw err instanceof InvalidArgumentError ? new ArchiveUnavailableError(store.location, err.message) : err
        })
        return undefined
      },
      onDamaged: ({ stream, descriptor: { number } }, { reason }) => {
        events.emit('archive:damaged', { stream, number, reason })
      }
    })
    events.on('caches:drop', () => {
      this.#cache.clear()
    })
  }

  open (segment: SealedSegment, reader: ColdReader): ColdStore {
    return new ArchivedStore(this.#cache, segment, reader, this.#runtime.clock)
  }

  async seals (
    { stream, segment, descriptor: { number } }: DescribedSegment,
    signal: AbortSignal
  ): Promise<readonly CertifiedSeal[]> {
    return (await readSealPages(this.#store, { stream, segment, number }, { signal }).next()).value ?? []
  }

  stop (): void {
    this.#cache.close()
    this.#store.close()
  }
}
