/**
 * The seals of a stream in a backup. A recovery lets the chain of seals branch, so they form a tree. Each run of the
 * backup uses one path from its root.
 */
import { listSealPages } from '../../archive/store/layout.js'
import { readSealPage } from '../../archive/store/seal-pages.js'
import { inParallel } from '../../../base/in-parallel.js'
import { hashToId } from '../../../chain/index.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { CertifiedSeal, SegmentId, StreamId } from '../../../chain/index.js'

const PAGES_AT_ONCE = 4

export class StoredSeals {
  readonly #stream: StreamId
  /** the seals, by the id of the next segment that each names. Their signatures aren't verified */
  readonly #seals: ReadonlyMap<SegmentId, CertifiedSeal>

  private constructor (stream: StreamId, seals: readonly CertifiedSeal[]) {
    this.#stream = stream
    this.#seals = new Map(seals.map(seal => [hashToId(seal.certificate.hash), seal]))
  }

  /** Reads all pages, and ignores damaged ones. */
  static async read (store: ObjectStore, stream: StreamId): Promise<StoredSeals> {
    const pages = await listSealPages(store, stream)
    const seals = await inParallel(pages.reverse(), PAGES_AT_ONCE, async page => await readSealPage(store, page) ?? [])

    return new StoredSeals(stream, seals.flat())
  }

  get all (): CertifiedSeal[] {
    return [...this.#seals.values()]
  }

  /** Returns the seal that names a segment. */
  naming (segment: SegmentId): CertifiedSeal | undefined {
    return this.#seals.get(segment)
  }

  /** Returns the seals that lead from the stream's first segment to this one; undefined if one of them is missing. */
  before (segment: SegmentId): CertifiedSeal[] | undefined {
    const seals: CertifiedSeal[] = []
    for (let at = segment; at !== this.#stream;) {
      const seal = this.#seals.get(at)
      if (seal == null || seals.length === this.#seals.size) {
        return undefined
      }
      seals.push(seal)
      at = seal.certificate.segment
    }

    return seals.reverse()
  }
}
