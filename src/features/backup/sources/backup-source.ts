/** What a backup has of a stream, for a recovery or a reader. */
import { ArchivedSegment } from '../../archive/store/archived-segment.js'
import { InvalidBackupError } from '../../../base/errors.js'
import { decodeCertificate, fromBase64, namedBySeal, restOfFrame } from '../../../chain/index.js'
import { decodeOpenProof } from '../../../protocols/open/codec.js'
import { framesOfSegment, sealsOf, segmentsOf } from './backed-up-frames.js'
import { timelineOf } from '../folder/manifest.js'
import { endOf, handedOver } from './segment-end.js'
import type { Certificate, CertifiedSeal, Frame, Height, SegmentId } from '../../../chain/index.js'
import type { RecoverySource, SegmentCopy, SourceSegment, StreamSource } from '../../../client/admin/stream-source.js'
import type { OpenProof } from '../../../protocols/open/service.js'
import type { BackedUpSegment } from './backed-up-frames.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { BackedUpStream } from '../folder/manifest.js'
import type { SegmentEnd } from './segment-end.js'
import type { StreamFiles } from '../folder/stream-files.js'

/**
 * Returns a source that serves the seals and segments of a stream, or of the catalog, as one run of the backup has
 * them. It reads the stream's last two files.
 *
 * @throws {InvalidBackupError} naming a damaged or missing file; so do the source's methods
 */
export async function backupSource (folder: BackupFolder, stream: BackedUpStream): Promise<RecoverySource> {
  const source = await BackupSource.open(folder, stream)
  await source.readEnd()

  return source
}

/**
 * Like `backupSource`, but reads no frames before they are asked for. It therefore lacks the proofs with which nodes
 * open segments, which are derived from frames.
 */
export async function backupToRead (folder: BackupFolder, stream: BackedUpStream): Promise<StreamSource<SegmentCopy>> {
  const source = await BackupSource.open(folder, stream)
  await source.readLastSeal()

  return { seals: async (from, limit) => await source.seals(from, limit), segment: async id => source.copyOf(id) }
}

class BackupSource implements RecoverySource {
  readonly name: string
  newest: OpenProof | undefined
  readonly #folder: BackupFolder
  readonly #stream: BackedUpStream
  readonly #files: StreamFiles
  readonly #segments: readonly BackedUpSegment[]
  readonly #seals: CertifiedSeal[]
  readonly #receipt: Certificate | undefined
  /**
   * Caches what each segment hands over to its successor, by the segment's index in `#segments`. The successor's open
   * proof is derived from that, and every node that gets the successor asks for the proof.
   */
  readonly #ends = new Map<number, Promise<SegmentEnd>>()

  private constructor (
    folder: BackupFolder,
    stream: BackedUpStream,
    files: StreamFiles,
    segments: readonly BackedUpSegment[],
    seals: CertifiedSeal[]
  ) {
    this.name = folder.path
    this.#folder = folder
    this.#stream = stream
    this.#files = files
    this.#segments = segments
    this.#seals = seals
    this.#receipt = stream.receipt == null ? undefined : decodeCertificate(fromBase64(stream.receipt))
  }

  static async open (folder: BackupFolder, stream: BackedUpStream): Promise<BackupSource> {
    const segments = await segmentsOf(folder, stream)
    const seals = await sealsOf(folder, stream)

    return new BackupSource(folder, stream, await folder.files(stream.id), segments, seals)
  }

  /** Adds the seal of the run's last segment, if that segment is sealed and has an object. */
  async readLastSeal (): Promise<void> {
    const last = this.#segments.at(-1)
    const object = last && this.#receipt && this.#files.sealed(last.descriptor.number, this.#receipt.hash)
    if (object != null) {
      this.#seals.push((await ArchivedSegment.open(this.#folder.store, object, last!, this.#folder.verify)).seal)
    }
  }

  /** Finds out whether the last segment is sealed, in which case the run's receipt is the certificate of its seal. */
  async readEnd (): Promise<void> {
    const last = this.#segments.length - 1
    const segment = this.#segments[last]
    let sealFrame: Uint8Array | undefined
    if (segment?.isLost === true) {
      sealFrame = (await this.#openProofAt(last + 1)).sealFrame
    } else if (segment != null) {
      sealFrame = (await this.#endOf(last)).sealFrame
    }
    if (sealFrame != null) {
      this.#seals.push({ frameBytes: sealFrame, certificate: this.#receipt! })
    }
    const hasNext = sealFrame != null && namedBySeal(this.#stream.id, sealFrame) != null
    this.newest = await this.#openProofAt(hasNext ? last + 1 : Math.max(0, last))
  }

  async seals (from: number, limit: number): Promise<readonly CertifiedSeal[]> {
    return this.#seals.slice(from, from + limit)
  }

  async segment (id: SegmentId): Promise<SourceSegment | undefined> {
    const index = this.#segments.findIndex(({ segment }) => segment === id)
    const segment = this.#segments[index]
    if (segment == null || segment.isLost) {
      return undefined
    }

    return {
      ...this.copyOf(id)!,
      openProof: await this.#openProofAt(index).catch((err: unknown) => {
        const before = this.#seals[segment.descriptor.number - 1]
        if (!(err instanceof InvalidBackupError) || before == null || index === this.#segments.length - 1) {
          throw err
        }
        // The backup has no open proof of this segment, because the segment was archived, and no node had such a proof.
        // A proof that lacks the producers of the previous segment is enough, because only a stream's last segment
        // needs these producers.
        return { sealFrame: before.frameBytes, certificate: before.certificate, producersFrames: [] }
      })
    }
  }

  /** Like `segment`, but it also returns a segment that the run lacks. Reading the frames of such a segment fails. */
  copyOf (id: SegmentId): SegmentCopy | undefined {
    const segment = this.#segments.find(({ segment }) => segment === id)
    const certificate = segment && this.#seals[segment.descriptor.number]?.certificate

    return segment && {
      ...certificate == null ? { receipt: this.#receipt } : { certificate },
      end: segment.end,
      frames: (from, signal) => this.#framesFrom(segment, from, signal)
    }
  }

  async *#framesFrom (segment: BackedUpSegment, from: Height, signal: AbortSignal): AsyncGenerator<Frame> {
    for await (const frame of framesOfSegment(this.#folder, this.#files, segment, this.#stream)) {
      signal.throwIfAborted()
      if (frame.end > from) {
        yield frame.height < from ? restOfFrame(frame, from) : frame
      }
    }
  }

  /**
   * Returns a segment's open proof: what it takes over from its predecessor. The proof is derived from the verified
   * blocks if possible. The stored proof is only the fallback, because a single node has supplied it, and a part of it
   * can't be verified.
   */
  async #openProofAt (index: number): Promise<OpenProof> {
    try {
      return await this.#derivedOpenProof(index)
    } catch (err) {
      const number = this.#stream.firstSegment + index
      const stored = err instanceof InvalidBackupError
        ? await this.#folder.openProof(this.#stream.id, { number, timeline: timelineOf(this.#stream, number) })
        : undefined
      if (stored == null) {
        throw err
      }
      return stored
    }
  }

  async #derivedOpenProof (index: number): Promise<OpenProof> {
    const { name, openProof, genesis, firstSegment } = this.#stream
    if (firstSegment + index === 0) {
      return { genesisBytes: fromBase64(genesis), producersFrames: [] }
    }
    if (index === 0) {
      if (openProof == null) {
        throw new InvalidBackupError(`segment ${firstSegment} of ${name} has no open proof. Restore an earlier run`)
      }
      return decodeOpenProof(fromBase64(openProof))
    }
    const end = await this.#endOf(index - 1)
    const rest = await handedOver(this.#segments[index - 1]!.segment, end, () => this.#openProofAt(index - 1))

    return { sealFrame: end.sealFrame, certificate: this.#seals[firstSegment + index - 1]!.certificate, ...rest }
  }

  async #endOf (index: number): Promise<SegmentEnd> {
    const end = this.#ends.get(index) ??
      endOf(framesOfSegment(this.#folder, this.#files, this.#segments[index]!, this.#stream))
    this.#ends.set(index, end)

    return await end
  }
}
