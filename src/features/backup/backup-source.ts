/** Offers what a backup has of a stream to a recovery. */
import { InvalidBackupError } from '../../base/errors.js'
import { BlockKind, decodeCertificate, fromBase64, restOfFrame } from '../../chain/index.js'
import { foundCatalog } from '../../cluster/state/catalog-state.js'
import { decodeOpenProof } from '../../protocols/open/codec.js'
import { framesOfSegment, sealsOf, segmentsOf } from './backed-up-frames.js'
import { replayCatalog } from './catalog-replay.js'
import { timelineOf } from './manifest.js'
import type { Certificate, CertifiedSeal, Frame, Height, SegmentId } from '../../chain/index.js'
import type { RecoverySource, SourceSegment } from '../../client/admin/stream-source.js'
import type { CatalogState } from '../../cluster/state/catalog-state.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { BackedUpSegment } from './backed-up-frames.js'
import type { BackupFolder } from './backup-folder.js'
import type { BackedUpStream, Manifest } from './manifest.js'
import type { StreamFiles } from './stream-files.js'

/**
 * Returns the source of a stream, or of the catalog, as a run has it. It reads the stream's last two files.
 *
 * @throws {InvalidBackupError} naming a damaged or missing file; so do the source's methods
 */
export async function backupSource (folder: BackupFolder, stream: BackedUpStream): Promise<RecoverySource> {
  const segments = await segmentsOf(folder, stream)
  const seals = await sealsOf(folder, stream)
  const source = new BackupSource(folder, stream, await folder.files(stream.id), segments, seals)
  await source.readEnd()

  return source
}

/**
 * Verifies the catalog of the newest run, and returns its state.
 *
 * @param newest - that run's manifest, if the caller has read it
 * @throws {InvalidBackupError} naming a damaged or missing file
 */
export async function backedUpCatalog (
  folder: BackupFolder,
  signal: AbortSignal,
  newest?: Manifest
): Promise<CatalogState> {
  const { catalog } = newest ?? await folder.manifest()
  const state = foundCatalog(fromBase64(catalog.genesis))
  await replayCatalog(folder, catalog, state, signal)

  return state
}

/** What a segment hands over to its successor. */
export interface SegmentEnd {
  /** undefined if the segment is open */
  readonly sealFrame: Uint8Array | undefined
  readonly producersFrames: Uint8Array[]
  /** hash of its last data block; undefined if it has none */
  readonly lastData: Uint8Array | undefined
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
  /** by index in `#segments`: every holder of a segment asks for its open proof */
  readonly #ends = new Map<number, Promise<SegmentEnd>>()

  constructor (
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

  /** Finds out whether the last segment is sealed, in which case the run's receipt is the certificate of its seal. */
  async readEnd (): Promise<void> {
    const last = this.#segments.length - 1
    const { sealFrame } = last < 0
      ? {}
      : this.#segments[last]!.isLost
      ? await this.#openProofAt(last + 1)
      : await this.#endOf(last)
    if (sealFrame != null) {
      this.#seals.push({ frameBytes: sealFrame, certificate: this.#receipt! })
    }
    this.newest = await this.#openProofAt(sealFrame == null || this.#stream.isLocked ? Math.max(0, last) : last + 1)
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
    const certificate = this.#seals[segment.descriptor.number]?.certificate

    return {
      openProof: await this.#openProofAt(index).catch((err: unknown) => {
        const before = this.#seals[segment.descriptor.number - 1]
        if (!(err instanceof InvalidBackupError) || before == null || index === this.#segments.length - 1) {
          throw err
        }
        // no node had one, because the segment was archived. Only a stream's last segment needs its producers
        return { sealFrame: before.frameBytes, certificate: before.certificate, producersFrames: [] }
      }),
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

  /** Prefers what the verified blocks prove to the stored open proof, of which one node has supplied a part. */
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
    const { sealFrame, producersFrames, lastData: own } = await this.#endOf(index - 1)
    const { lastData, lastDataSegment } = own == null
      ? await this.#openProofAt(index - 1)
      : { lastData: own, lastDataSegment: this.#segments[index - 1]!.segment }
    const { certificate } = this.#seals[firstSegment + index - 1]!

    return { sealFrame, certificate, producersFrames, lastData, lastDataSegment }
  }

  async #endOf (index: number): Promise<SegmentEnd> {
    const end = this.#ends.get(index) ??
      endOf(framesOfSegment(this.#folder, this.#files, this.#segments[index]!, this.#stream))
    this.#ends.set(index, end)

    return await end
  }
}

/** Reads all frames of a segment. */
export async function endOf (frames: AsyncIterable<Frame>): Promise<SegmentEnd> {
  let sealFrame: Uint8Array | undefined
  let producersFrames: Uint8Array[] = []
  let lastData: Uint8Array | undefined
  for await (const { kind, bytes, lastHash } of frames) {
    if (kind === BlockKind.data) {
      producersFrames = []
      lastData = lastHash
    } else if (kind === BlockKind.producers) {
      producersFrames.push(Uint8Array.from(bytes))
    } else if (kind === BlockKind.seal) {
      sealFrame = Uint8Array.from(bytes)
    }
  }

  // copies, because the frames share large buffers
  return { sealFrame, producersFrames, lastData: lastData == null ? undefined : Uint8Array.from(lastData) }
}
