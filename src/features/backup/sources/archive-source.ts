/**
 * Reads what an archive has of one stream. Offline readers and restores both use this class, so that they choose the
 * same history if the archive has several.
 */
import { ArchivedSegment, unlessDamaged } from '../../archive/store/archived-segment.js'
import { listSegment, listStream, sealNameOf } from '../../archive/store/layout.js'
import { prevails, readSealPages } from '../../archive/store/seal-pages.js'
import { ArchiveDamagedError, CatenaryError, UpgradeNeededError } from '../../../base/errors.js'
import { firstSegment, hashToId, namedBySeal, restOfFrame, verifySeal } from '../../../chain/index.js'
import { without } from '../../../chain/heights.js'
import { endOf, handedOver } from './segment-end.js'
import type { SegmentObject } from '../../archive/store/layout.js'
import type { ObjectStore } from '../../archive/store/object-store.js'
import type { ForkOptions } from '../../archive/store/seal-pages.js'
import type {
  CertifiedSeal,
  DescribedSegment,
  Frame,
  Height,
  HeightRange,
  SegmentId,
  VerifySignature
} from '../../../chain/index.js'
import type { RecoverySource, SourceSegment, StreamSource } from '../../../client/admin/stream-source.js'
import type { OpenProof } from '../../../protocols/open/service.js'

export interface ArchiveReaderOptions extends ForkOptions {
  readonly store: ObjectStore
  readonly genesisBytes: Uint8Array
  readonly verify: VerifySignature
}

export interface ArchiveSourceOptions extends ArchiveReaderOptions {
  /** the stream in the backup, whose history the archive has to continue; undefined if no run has it */
  readonly backup: RecoverySource | undefined
  /** the height after the stream's last block in the backup */
  readonly end: Height
  /** true if the stream must end where the backup ends, so that the archive's later segments are left out */
  readonly endsWithBackup: boolean
  /** the blocks whose erasure is due in the catalog, ascending */
  readonly due: readonly HeightRange[]
  readonly signal: AbortSignal
}

export class ArchiveSource implements RecoverySource {
  readonly name: string
  newest: OpenProof | undefined
  damage: ArchiveDamagedError | undefined
  /** the seals of the archived segments that are left out because of `endsWithBackup` */
  laterSeals: readonly CertifiedSeal[] = []
  /**
   * The blocks of the backup's open segment that lack their data in an object of that segment, although the catalog has
   * no erasure of them. The object may belong to a history that is left out, because all histories share these blocks.
   */
  erasedInOpen: HeightRange[] = []
  readonly #options: ArchiveReaderOptions
  readonly #due: readonly HeightRange[]
  readonly #first: DescribedSegment
  /** the stream's seals: first those in the backup, and then those in the archive */
  readonly #seals: CertifiedSeal[] = []
  readonly #numbers = new Map<SegmentId, number>()
  /**
   * The stream's objects by segment number; undefined until `list` is called. Until then, the objects of a segment are
   * listed when they are needed.
   */
  #objects: Map<number, SegmentObject[]> | undefined
  /**
   * The seals of the segments below this number are in the archive's pages of seals, which nodes only write after they
   * have verified the segments' objects. The objects of later segments may never have been verified, so they may be
   * damaged.
   */
  #verifiedBelow = 0
  readonly #verified = new Map<number, ArchivedSegment | undefined>()

  private constructor (options: ArchiveReaderOptions, due: readonly HeightRange[]) {
    this.name = options.store.location
    this.#options = options
    this.#due = due
    this.#first = firstSegment(options.genesisBytes)
    this.#numbers.set(this.#first.segment, 0)
  }

  /** Opens a stream for a reader, which has to verify the seals that it uses. @throws {ArchiveUnavailableError} */
  static async toRead (options: ArchiveReaderOptions): Promise<StreamSource> {
    const source = new ArchiveSource(options, [])
    await source.#followPages(() => true)
    await source.#followObjects()

    return source
  }

  /**
   * Opens a stream for a restore, up to the last segment from which the nodes can continue the stream.
   *
   * @throws {ArchiveUnavailableError}
   */
  static async open (options: ArchiveSourceOptions): Promise<ArchiveSource> {
    const source = new ArchiveSource(options, options.due)
    await source.list()
    const backedUp = await options.backup?.seals(0, Infinity, options.signal) ?? []
    backedUp.forEach(seal => source.#add(seal))
    await source.#findErasedInOpen(options.end)
    await source.#followPages(async seal => await source.#endsOpen(seal))
    await source.#followObjects()
    if (options.endsWithBackup) {
      source.laterSeals = source.#seals.splice(backedUp.length)
    }
    await source.#endWithObject(options.backup, backedUp.length)

    return source
  }

  /** Lists the stream's objects again. */
  async list (): Promise<void> {
    const { store, signal } = this.#options
    const { objects, pages } = await listStream(store, this.#first.stream, { signal })
    this.#objects = Map.groupBy(objects, ({ number }) => number)
    this.#verifiedBelow = pages.reduce((most, { first, count }) => Math.max(most, first + count), 0)
  }

  /** Returns the segment that has this number in the history that this source follows. */
  numbered (number: number): DescribedSegment | undefined {
    const before = this.#seals[number - 1]

    return number === 0 ? this.#first : before && namedBySeal(this.#first.stream, before.frameBytes)
  }

  numberOf (segment: SegmentId): number | undefined {
    return this.#numbers.get(segment)
  }

  /** Returns true if a segment has a valid object. It only reads the object if no node has verified it before. */
  async has (number: number): Promise<boolean> {
    return (await this.#objectsOf(number)).length > 0 &&
      (number < this.#verifiedBelow || await this.#valid(number) != null)
  }

  /** Returns true if a segment has objects, but none that is valid in every byte. It reads them. */
  async isDamaged (number: number): Promise<boolean> {
    if (await this.#greatest(number, true) != null) {
      return false
    }
    // The nodes may have replaced or deleted the object since the listing, for an erasure or a trim.
    const { store, signal } = this.#options
    this.#objects?.set(number, (await listSegment(store, this.#first.stream, number, { signal })).objects)

    return (await this.#objectsOf(number)).length > 0 && await this.#greatest(number, true) == null
  }

  /** Returns true if no object can be that of a segment. It reads no object. */
  async lacks (number: number): Promise<boolean> {
    const isKnown = number < this.#seals.length
    const objects = isKnown ? await this.#objectsOf(number) : await this.#objectsAt(number)

    return objects.length === 0
  }

  /** Returns the blocks of a segment that lack their data, although the catalog has no erasure of them. */
  async notDue (number: number): Promise<HeightRange[]> {
    const opened = ((await this.#objectsOf(number))[0]?.form ?? 0) === 0 ? undefined : await this.#opened(number)

    return opened?.notDue(this.#due) ?? []
  }

  async seals (from: number, limit: number): Promise<readonly CertifiedSeal[]> {
    return this.#seals.slice(from, from + limit)
  }

  async segment (id: SegmentId): Promise<SourceSegment | undefined> {
    const number = this.#numbers.get(id)
    const opened = number == null || number >= this.#seals.length ? undefined : await this.#opened(number)
    if (number == null || opened == null) {
      return undefined
    }

    return {
      // An open proof lets a node open a segment. Only the open proof of the stream's last segment needs the table of
      // producers from the previous segment. The other segments get a bare proof without that table.
      openProof: opened.next == null ? this.newest ?? this.#bareOpenProof(number) : this.#bareOpenProof(number),
      certificate: opened.seal.certificate,
      end: opened.end,
      frames: (from, signal) => framesOf(opened, from, signal)
    }
  }

  #add (seal: CertifiedSeal): void {
    this.#numbers.set(hashToId(seal.certificate.hash), this.#seals.push(seal))
  }

  /** the segment after the last known seal; undefined if that seal locks the stream */
  get #open (): DescribedSegment | undefined {
    return this.numbered(this.#seals.length)
  }

  async #endsOpen (seal: CertifiedSeal): Promise<boolean> {
    const open = this.#open
    // If a seal can only be read by a newer version of Catenary, the restore must fail. Treating the seal as invalid
    // would make the restored stream end there.
    const onError = (err: Error) => err instanceof UpgradeNeededError ? Promise.reject(err) : unlessInvalid(err)

    return open != null && await verifySeal(open, seal, this.#options.verify).then(() => true, onError) === true
  }

  async #findErasedInOpen (end: Height): Promise<void> {
    const open = this.#open
    const objects = open == null ? [] : await this.#objectsAt(open.descriptor.number)
    for (const object of objects.filter(({ form }) => form > 0)) {
      const opened = await unlessDamaged(this.#unlessForeign(object, open!))
      this.erasedInOpen.push(...without(opened?.notDue(this.#due) ?? [], [{ from: end, to: Infinity }]))
    }
  }

  async #followPages (accepts: (seal: CertifiedSeal) => boolean | Promise<boolean>): Promise<void> {
    const { store, onFork, follows, signal } = this.#options
    const open = this.#open
    if (open == null) {
      return
    }
    const from = { ...open, number: open.descriptor.number }
    for await (const seals of readSealPages(store, from, { onFork, follows, signal })) {
      for (const seal of seals) {
        if (!await accepts(seal)) {
          return
        }
        this.#add(seal)
      }
    }
  }

  async #followObjects (): Promise<void> {
    for (let open = this.#open; open != null; open = this.#open) {
      const errors: ArchiveDamagedError[] = []
      let best: ArchivedSegment | undefined
      for (const object of await this.#objectsAt(open.descriptor.number)) {
        const opened = await unlessDamaged(this.#unlessForeign(object, open), errors)
        if (opened == null || this.#options.follows?.(opened.seal, object.number) === false) {
          continue
        }
        if (best != null && object.seal !== best.object.seal) {
          this.#options.onFork?.(object.number)
        }
        best = best == null || prevails(opened, best) ? opened : best
      }
      if (best == null) {
        this.damage = errors[0]
        return
      }
      this.#add(best.seal)
    }
  }

  /**
   * Drops seals from the end of the history until nodes could open the newest segment. For that, they need a valid
   * object of the segment before it. The seals that the backup has are never dropped.
   */
  async #endWithObject (backup: RecoverySource | undefined, backedUp: number): Promise<void> {
    for (let sealed = this.#seals.length; sealed > backedUp && this.newest == null; sealed--) {
      this.#seals.length = sealed
      const last = this.numbered(sealed) ?? this.numbered(sealed - 1)!
      if (await this.#valid(sealed - 1) != null) {
        this.newest = await this.#openProofAt(last.descriptor.number, backedUp, backup?.newest)
      }
    }
    this.#seals.length = this.newest == null ? backedUp : this.#seals.length
    this.newest ??= backup?.newest
  }

  /**
   * Derives the proof with which a node opens a segment (its open proof) from the object of the previous segment.
   * Returns undefined if that object is missing or damaged.
   *
   * @param known - the open proof of the segment with the number `backedUp`
   */
  async #openProofAt (number: number, backedUp: number, known: OpenProof | undefined): Promise<OpenProof | undefined> {
    if (number === backedUp) {
      return known ?? this.#bareOpenProof(0)
    }
    const before = await this.#valid(number - 1)
    if (before == null) {
      return undefined
    }
    const end = await endOf(framesOf(before, 0, this.#options.signal))
    const rest = await handedOver(before.segment.segment, end, () => this.#openProofAt(number - 1, backedUp, known))

    return { ...this.#bareOpenProof(number), ...rest }
  }

  #bareOpenProof (number: number): OpenProof {
    const before = this.#seals[number - 1]

    return before == null
      ? { genesisBytes: this.#options.genesisBytes, producersFrames: [] }
      : { sealFrame: before.frameBytes, certificate: before.certificate, producersFrames: [] }
  }

  /** Returns all objects with this segment number, whichever history they belong to. The best object comes first. */
  async #objectsAt (number: number): Promise<SegmentObject[]> {
    const { store, signal } = this.#options

    return this.#objects == null
      ? (await listSegment(store, this.#first.stream, number, { signal })).objects
      : this.#objects.get(number) ?? []
  }

  /**
   * Returns the objects with this segment number that belong to the history that this source follows, as their seal
   * shows. The best object comes first.
   */
  async #objectsOf (number: number): Promise<SegmentObject[]> {
    const hash = this.#seals[number]?.certificate.hash

    return hash == null ? [] : (await this.#objectsAt(number)).filter(({ seal }) => seal === sealNameOf(hash))
  }

  /** Returns the best object of a segment that is valid in every byte. */
  async #valid (number: number): Promise<ArchivedSegment | undefined> {
    if (!this.#verified.has(number)) {
      this.#verified.set(number, await this.#greatest(number, true))
    }

    return this.#verified.get(number)
  }

  /**
   * Like `#valid`, returns the best usable object of a segment. But unless `#valid` has been called for the segment,
   * only the object's footer is verified.
   */
  async #opened (number: number): Promise<ArchivedSegment | undefined> {
    return this.#verified.has(number) ? this.#verified.get(number) : await this.#greatest(number, false)
  }

  async #greatest (number: number, isWhole: boolean): Promise<ArchivedSegment | undefined> {
    for (const object of await this.#objectsOf(number)) {
      const opened = await unlessDamaged(this.#read(object, this.numbered(number)!, isWhole))
      if (opened != null) {
        return opened
      }
    }

    return undefined
  }

  /**
   * Opens an object as the given segment. Returns undefined if the object belongs to another history.
   *
   * @throws {ArchiveDamagedError}
   */
  async #unlessForeign (object: SegmentObject, segment: DescribedSegment): Promise<ArchivedSegment | undefined> {
    const { store, signal } = this.#options

    return await this.#read(object, segment, false).catch(async (err: unknown) => {
      if (
        err instanceof ArchiveDamagedError &&
        (await ArchivedSegment.placeIn(store, object, { signal })).segment !== segment.segment
      ) {
        return undefined
      }
      throw err
    })
  }

  async #read (object: SegmentObject, segment: DescribedSegment, isWhole: boolean): Promise<ArchivedSegment> {
    const { store, verify, signal } = this.#options
    const opened = await ArchivedSegment.open(store, object, segment, verify, { signal })
    if (isWhole) {
      await opened.verify({ signal })
    }

    return opened
  }
}

async function* framesOf (segment: ArchivedSegment, from: Height, signal?: AbortSignal): AsyncGenerator<Frame> {
  for await (const { frames } of segment.verifiedChunks({ from, signal })) {
    yield* frames.filter(({ end }) => end > from).map(frame => frame.height < from ? restOfFrame(frame, from) : frame)
  }
}

/** Handles the failure of a check: returns undefined if the input is invalid, and throws any other error. */
export function unlessInvalid (err: unknown): undefined {
  if (!(err instanceof CatenaryError)) {
    throw err
  }
}
