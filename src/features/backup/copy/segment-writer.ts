/** Adds frames to what a backup has of a segment. */
import { writeSegmentObject } from '../../archive/store/write-segment-object.js'
import { systemClock } from '../../../base/clock.js'
import { BlockKind, Codec, concat, erasableRangeOf, withoutData } from '../../../chain/index.js'
import { bytesOfParts, toParts } from '../../../storage/segments/packed-format.js'
import { readParts, writePart } from '../folder/open-parts.js'
import type { Certificate, DescribedSegment, Frame, Height, HeightRange } from '../../../chain/index.js'
import type { BackupFolder } from '../folder/backup-folder.js'
import type { OpenPart, SegmentPlace, StreamFiles } from '../folder/stream-files.js'

/**
 * Frames are buffered in memory up to this size, because an upload reads them twice. A segment of the default size
 * fits.
 */
const BUFFER_BYTES = 64 * 1024 * 1024
const PIECE_BYTES = 1024 * 1024
/** Each run adds one file (a part) to a segment that is still open. Once it has this many parts, they are merged. */
const PARTS_MAX = 64

export interface SegmentWriterOptions {
  readonly files: StreamFiles
  readonly segment: DescribedSegment
  readonly timeline: string | undefined
  readonly genesisBytes: Uint8Array
  readonly signal: AbortSignal
  /** the codec of the frames in the segment's existing parts, which don't record it @default unknown */
  readonly earlierCodec?: Codec | undefined
  /**
   * `within` returns the heights in a range whose data is left out of all new files. For a companion, which has the
   * survivors of another stream's compaction, they are heights in that compacted stream @default none
   */
  readonly erased?: { readonly within: (range: HeightRange) => readonly HeightRange[], readonly isCompanion: boolean }
  /** the maximum bytes of frames in memory. Further frames are written to temporary files @default 64 MiB */
  readonly bufferBytes?: number
}

/**
 * Appends frames to the parts that the backup already has of a segment. The frames are only stored permanently once
 * `finish` resolves.
 */
export class SegmentWriter {
  readonly number: number
  /** the height after the last frame */
  end: Height
  readonly #folder: BackupFolder
  readonly #options: SegmentWriterOptions
  readonly #place: SegmentPlace
  readonly #existing: readonly OpenPart[]
  readonly #temporary: OpenPart[] = []
  /**
   * The frames that aren't in a part (a file) yet. `#pieces` has full buffers of concatenated frames, and `#frames` has
   * copies of the frames that will form the next such buffer.
   */
  #pieces: Uint8Array[] = []
  #frames: Uint8Array[] = []
  #bufferedBytes = 0
  #framesBytes = 0
  #isSealed = false
  /** the compression codecs with which the data frames arrived; undefined stands for frames that weren't packed */
  readonly #codecs = new Set<Codec | undefined>()

  constructor (folder: BackupFolder, options: SegmentWriterOptions) {
    const { files, segment, timeline } = options
    this.#folder = folder
    this.#options = options
    this.number = segment.descriptor.number
    this.#place = { number: this.number, timeline }
    this.#existing = files.beginningOf(segment, timeline)
    this.end = this.#endOfParts
    if (this.#existing.length > 0 && options.earlierCodec != null) {
      this.#codecs.add(options.earlierCodec)
    }
  }

  /** Returns the codec with which the segment's frames are packed; undefined if they arrived unpacked. */
  commonCodec (): Codec | undefined {
    const [first, ...others] = this.#options.segment.descriptor.settings.compression === 'zstd'
      ? [Codec.zstd]
      : this.#codecs

    return others.length > 0 ? Codec.none : first
  }

  async write (frames: readonly Frame[]): Promise<void> {
    for (const { bytes, end, kind, codec } of frames) {
      if (kind === BlockKind.data) {
        this.#codecs.add(codec)
      }
      if (this.#bufferedBytes > 0 && this.#bufferedBytes + bytes.length > (this.#options.bufferBytes ?? BUFFER_BYTES)) {
        this.#temporary.push(await this.#writePart([], 'part'))
        this.#pieces = []
        this.#bufferedBytes = 0
      }
      this.#frames.push(new Uint8Array(this.#withoutErased(bytes)))
      this.#bufferedBytes += bytes.length
      this.#framesBytes += bytes.length
      this.#isSealed = kind === BlockKind.seal
      this.end = end
      if (this.#framesBytes >= PIECE_BYTES) {
        this.#endPiece()
      }
    }
  }

  /**
   * Stores the frames durably: as the segment's object if they end with its seal, and otherwise as a part.
   *
   * @param certificate - the seal's certificate, if the last frame is a seal
   * @throws {BrokenChainError} if the certificate doesn't cover the frames; {@link InvalidBackupError} if an earlier
   *   part is damaged
   */
  async finish (certificate: Certificate | undefined): Promise<void> {
    const { files, segment, genesisBytes, signal } = this.#options
    const kept = this.#isSealed ? [] : unmerged(this.#existing)
    const parts = [...this.#existing.slice(kept.length), ...this.#temporary]
    if (this.#isSealed) {
      const options = { segment, genesisBytes, certificate: certificate!, clock: systemClock, signal }
      await this.#folder.retrying(async () =>
        await writeSegmentObject(this.#folder.store, {
          ...options,
          frames: () => this.#packed(this.#piecesAfter(parts))
        })
      )
    } else {
      await this.#writePart(parts, 'frames')
    }
    await this.#folder.remove([...files.partsAt(this.#place).filter(part => !kept.includes(part)), ...this.#temporary])
  }

  /** Deletes the temporary parts, which may have filled the disk. */
  async abandon (): Promise<void> {
    await this.#folder.remove(this.#temporary).catch(() => {/* the next run deletes the parts */})
  }

  get #endOfParts (): Height {
    return (this.#temporary.at(-1) ?? this.#existing.at(-1))?.end ?? this.#options.segment.descriptor.baseHeight
  }

  /** Writes one new part with the frames of `parts`, followed by the frames in memory. */
  async #writePart (parts: readonly OpenPart[], kind: 'frames' | 'part'): Promise<OpenPart> {
    const heights = { ...this.#place, from: parts[0]?.from ?? this.#endOfParts, end: this.end }

    return await writePart(this.#folder, this.#options.files.stream, heights, kind, () => this.#piecesAfter(parts))
  }

  async *#piecesAfter (parts: readonly OpenPart[]): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const { bytes } of readParts(this.#folder, parts)) {
      this.#options.signal.throwIfAborted()
      // In a bucket with locks, a file that was written with erased data couldn't be deleted afterwards.
      yield this.#withoutErased(bytes)
    }
    this.#endPiece()
    yield* this.#pieces
  }

  #withoutErased (frames: Uint8Array): Uint8Array {
    const { within, isCompanion } = this.#options.erased ?? {}
    const heights = within?.(erasableRangeOf(frames, isCompanion)) ?? []

    return heights.length === 0 ? frames : withoutData(frames, heights, isCompanion)
  }

  /** Packs (compresses) the frames of a segment again if they were packed on the nodes. */
  async *#packed (pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
    const { settings } = this.#options.segment.descriptor
    const codec = this.commonCodec()
    for await (const piece of pieces) {
      yield codec == null ? piece : bytesOfParts(toParts(piece, settings, codec))
    }
  }

  #endPiece (): void {
    if (this.#frames.length > 0) {
      this.#pieces.push(this.#frames.length === 1 ? this.#frames[0]! : concat(this.#frames))
    }
    this.#frames = []
    this.#framesBytes = 0
  }
}

/**
 * Returns the first parts, which stay as they are when a part is added. A merge leaves out each leading part that is
 * larger than all later parts together, because a standby would otherwise upload a whole segment every few minutes.
 */
function unmerged (parts: readonly OpenPart[]): readonly OpenPart[] {
  if (parts.length + 1 < PARTS_MAX) {
    return parts
  }
  const bytesAfter = (index: number): number => parts.slice(index + 1).reduce((sum, { bytes }) => sum + bytes, 0)

  return parts.slice(0, parts.findIndex(({ bytes }, index) => bytes <= bytesAfter(index)))
}
