/** Offers what a cluster's archive has of a stream to a recovery: usually more recent segments than the backup has. */
import { ArchivedSegment } from '../archive/store/archived-segment.js'
import { listStream, sealNameOf } from '../archive/store/layout.js'
import { prevails, readSealPages } from '../archive/store/seal-pages.js'
import { ArchiveDamagedError, CatenaryError } from '../../base/errors.js'
import { groupBy } from '../../base/group-by.js'
import { firstSegment, namedBySeal, partitionCountOf, restOfFrame, verifySeal } from '../../chain/index.js'
import { endOf } from './backup-source.js'
import type { SegmentObject } from '../archive/store/layout.js'
import type { ObjectStore } from '../archive/store/object-store.js'
import type {
  CertifiedSeal,
  DescribedSegment,
  Frame,
  Height,
  HeightRange,
  SegmentId,
  VerifySignature
} from '../../chain/index.js'
import type { RecoverySource, SourceSegment } from '../../client/admin/stream-source.js'
import type { OpenProof } from '../../protocols/open/service.js'

export interface ArchiveSourceOptions {
  readonly store: ObjectStore
  readonly genesisBytes: Uint8Array
  /** the stream in the backup, whose history the archive has to continue; undefined if no run has it */
  readonly backup: RecoverySource | undefined
  /** the number of the stream's partitions in the catalog. The segments that were written for more are left out */
  readonly partitions: number
  /** the blocks whose erasure is due in the catalog, ascending */
  readonly due: readonly HeightRange[]
  readonly verify: VerifySignature
  readonly signal: AbortSignal
}

export class ArchiveSource implements RecoverySource {
  readonly name: string
  newest: OpenProof | undefined
  readonly #options: ArchiveSourceOptions
  /** the stream's segments, and the seals of all that are sealed: those of the backup, and then the archive's */
  readonly #segments: DescribedSegment[]
  readonly #seals: CertifiedSeal[] = []
  readonly #numbers = new Map<SegmentId, number>()
  #objects = new Map<number, SegmentObject[]>()
  /** Nodes write a page of seals after they have read its segments back, so later objects may be damaged. */
  #verifiedBelow = 0
  readonly #verified = new Map<number, ArchivedSegment | undefined>()

  private constructor (options: ArchiveSourceOptions) {
    this.name = options.store.location
    this.#options = options
    this.#segments = [firstSegment(options.genesisBytes)]
    this.#numbers.set(this.#segments[0]!.segment, 0)
  }

  /** @throws {ArchiveUnavailableError} */
  static async open (options: ArchiveSourceOptions): Promise<ArchiveSource> {
    const source = new ArchiveSource(options)
    await source.list()
    for (const seal of await options.backup?.seals(0, Infinity, options.signal) ?? []) {
      source.#add(seal)
    }
    const backedUp = source.#seals.length
    await source.#followPages()
    await source.#followObjects()
    await source.#endWithObject(backedUp)

    return source
  }

  /** Lists the stream's objects again. */
  async list (): Promise<void> {
    const { store, signal } = this.#options
    const { objects, pages } = await listStream(store, this.#segments[0]!.stream, { signal })
    this.#objects = groupBy(objects, ({ number }) => number)
    this.#verifiedBelow = pages.reduce((most, { first, count }) => Math.max(most, first + count), 0)
  }

  /** Returns the segment with a number in this history. */
  numbered (number: number): DescribedSegment | undefined {
    return this.#segments[number]
  }

  numberOf (segment: SegmentId): number | undefined {
    return this.#numbers.get(segment)
  }

  /** Returns true if a segment has an object that nodes can rely on. It reads only those that none has verified. */
  async has (number: number): Promise<boolean> {
    return this.#objectsOf(number).length > 0 && (number < this.#verifiedBelow || await this.#valid(number) != null)
  }

  /** Returns the blocks of a segment that lack their data, although the catalog has no erasure of them. */
  async notDue (number: number): Promise<HeightRange[]> {
    const opened = (this.#objectsOf(number)[0]?.form ?? 0) === 0 ? undefined : await this.#opened(number)

    return opened?.notDue(this.#options.due) ?? []
  }

  async seals (from: number, limit: number): Promise<readonly CertifiedSeal[]> {
    return this.#seals.slice(from, from + limit)
  }

  async segment (id: SegmentId): Promise<SourceSegment | undefined> {
    const number = this.#numbers.get(id)
    const opened = number == null ? undefined : await this.#opened(number)
    if (number == null || opened == null) {
      return undefined
    }

    return {
      // only a stream's last segment needs the producers of the one before it
      openProof: opened.next == null ? this.newest ?? this.#bareOpenProof(number) : this.#bareOpenProof(number),
      certificate: opened.seal.certificate,
      end: opened.end,
      frames: (from, signal) => framesOf(opened, from, signal)
    }
  }

  #add (seal: CertifiedSeal): void {
    const next = namedBySeal(this.#segments[0]!.stream, seal.frameBytes)
    this.#seals.push(seal)
    if (next != null) {
      this.#numbers.set(next.segment, this.#segments.push(next) - 1)
    }
  }

  /** the segment whose seal isn't known yet; undefined if the stream is locked */
  get #open (): DescribedSegment | undefined {
    return this.#segments[this.#seals.length]
  }

  async #followPages (): Promise<void> {
    const { store, verify, signal } = this.#options
    const open = this.#open
    const pages = open == null ? [] : readSealPages(store, { ...open, number: open.descriptor.number }, { signal })
    for await (const seals of pages) {
      for (const seal of seals) {
        const isValid = this.#open != null && await verifySeal(this.#open, seal, verify).then(() => true, unlessInvalid)
        if (!isValid) {
          return
        }
        this.#add(seal)
      }
    }
  }

  async #followObjects (): Promise<void> {
    for (let open = this.#open; open != null; open = this.#open) {
      let best: ArchivedSegment | undefined
      for (const object of this.#objects.get(open.descriptor.number) ?? []) {
        const opened = await this.#read(object, open, false)
        best = opened != null && (best == null || prevails(opened, best)) ? opened : best
      }
      if (best == null) {
        return
      }
      this.#add(best.seal)
    }
  }

  /** Drops the last seals until a valid object opens the newest segment, but none that the backup has. */
  async #endWithObject (backedUp: number): Promise<void> {
    const { backup, partitions } = this.#options
    for (let sealed = this.#seals.length; sealed > backedUp && this.newest == null; sealed--) {
      this.#seals.length = sealed
      const last = this.#segments[sealed] ?? this.#segments[sealed - 1]!
      const { number, settings } = last.descriptor
      if (partitionCountOf(settings) <= partitions && await this.#valid(sealed - 1) != null) {
        this.newest = await this.#openProofAt(number, backedUp)
      }
      this.#segments.length = Math.min(this.#segments.length, this.newest == null ? sealed : Infinity)
    }
    this.#seals.length = this.newest == null ? backedUp : this.#seals.length
    this.newest ??= backup?.newest
  }

  /** Derives a segment's open proof from the object before it; undefined if that is missing or damaged. */
  async #openProofAt (number: number, backedUp: number): Promise<OpenProof | undefined> {
    const { backup, signal } = this.#options
    if (number === backedUp) {
      return backup?.newest ?? this.#bareOpenProof(0)
    }
    const before = await this.#valid(number - 1)
    if (before == null) {
      return undefined
    }
    const { producersFrames, lastData: own } = await endOf(framesOf(before, 0, signal))
    const { lastData, lastDataSegment } = own == null
      ? await this.#openProofAt(number - 1, backedUp) ?? {}
      : { lastData: own, lastDataSegment: before.segment.segment }

    return { ...this.#bareOpenProof(number), producersFrames, lastData, lastDataSegment }
  }

  #bareOpenProof (number: number): OpenProof {
    const before = this.#seals[number - 1]

    return before == null
      ? { genesisBytes: this.#options.genesisBytes, producersFrames: [] }
      : { sealFrame: before.frameBytes, certificate: before.certificate, producersFrames: [] }
  }

  /** Returns the objects with a segment's seal, the greatest first. */
  #objectsOf (number: number): SegmentObject[] {
    const hash = this.#seals[number]?.certificate.hash

    return hash == null ? [] : (this.#objects.get(number) ?? []).filter(({ seal }) => seal === sealNameOf(hash))
  }

  /** Returns the greatest object of a segment that is valid in every byte. */
  async #valid (number: number): Promise<ArchivedSegment | undefined> {
    if (!this.#verified.has(number)) {
      this.#verified.set(number, await this.#greatest(number, true))
    }

    return this.#verified.get(number)
  }

  /** Like `#valid`, but it may have verified only the footer. */
  async #opened (number: number): Promise<ArchivedSegment | undefined> {
    return this.#verified.has(number) ? this.#verified.get(number) : await this.#greatest(number, false)
  }

  async #greatest (number: number, isWhole: boolean): Promise<ArchivedSegment | undefined> {
    for (const object of this.#objectsOf(number)) {
      const opened = await this.#read(object, this.#segments[number]!, isWhole)
      if (opened != null) {
        return opened
      }
    }

    return undefined
  }

  /** Returns undefined if the object is damaged, or belongs to another segment. */
  async #read (
    object: SegmentObject,
    segment: DescribedSegment,
    isWhole: boolean
  ): Promise<ArchivedSegment | undefined> {
    const { store, verify, signal } = this.#options
    try {
      const opened = await ArchivedSegment.open(store, object, segment, verify, { signal })
      if (isWhole) {
        await opened.verify({ signal })
      }
      return opened
    } catch (err) {
      if (!(err instanceof ArchiveDamagedError)) {
        throw err
      }
      return undefined
    }
  }
}

async function* framesOf (segment: ArchivedSegment, from: Height, signal: AbortSignal): AsyncGenerator<Frame> {
  for await (const { frames } of segment.verifiedChunks({ from, signal })) {
    yield* frames.filter(({ end }) => end > from).map(frame => frame.height < from ? restOfFrame(frame, from) : frame)
  }
}

function unlessInvalid (err: unknown): false {
  if (!(err instanceof CatenaryError)) {
    throw err
  }
  return false
}
