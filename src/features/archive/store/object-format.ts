/**
 * The object of a sealed segment (`docs/reference/formats.md`): the header of the segment's file, the segment's packs
 * and frames, the token table, the footer, the footer's length and the magic bytes `CTNA`. Everything after the frames
 * can be computed from the frames, so an object is checked by computing that ending again, and comparing it.
 */
import { BrokenChainError, InvalidProofError, TooLargeError } from '../../../base/errors.js'
import { countOf, joined } from '../../../chain/heights.js'
import { decodeRuns, encodeRuns } from '../../../chain/run-codec.js'
import {
  anchorEndOf,
  anchorPathOf,
  BlockCursor,
  BlockKind,
  bytesEqual,
  concat,
  decodeCertificate,
  encodeCertificate,
  encodeProofBlock,
  erasedRanges,
  follows,
  FRAME_BYTES_MAX,
  framesBytesOf,
  framesOf,
  HASH_BYTES,
  HashTree,
  idToHash,
  LARGE_FRAME_BYTES_MAX,
  VERIFY_AHEAD_BYTES_MIN,
  verifyAhead,
  verifyFrame
} from '../../../chain/index.js'
import { segmentHeaderBytes, wholePages } from '../../../storage/segments/segment-header.js'
import { tokenPagesOf, tokenTableBytes, TokenTableBuilder } from '../../../storage/segments/token-table.js'
import { SegmentFooter } from './footer.pb.js'
import { formatCount } from '../../../base/format-count.js'
import type { Clock } from '../../../base/clock.js'
import type {
  Anchor,
  Certificate,
  CertifiedSeal,
  DescribedSegment,
  Frame,
  Height,
  HeightRange,
  Pack,
  Timestamp
} from '../../../chain/index.js'

/**
 * The maximum size of the frames in one chunk. A single frame, or a pack of compressed frames, may be larger, and is
 * then a chunk of its own.
 */
const CHUNK_BYTES_MAX = FRAME_BYTES_MAX
/** the maximum size of a footer. The entries for the chunks of the largest segment take at most 3.5 MiB */
export const FOOTER_BYTES_MAX = 4 * 1024 * 1024
export const TRAILER_BYTES = 8
const PAGE_LENGTH_BYTES = 4
/** `CTNA` */
const MAGIC = 0x414e5443

/** Consecutive packs and frames of an object, which are loaded and verified together. */
export interface ChunkPlace {
  readonly offset: number
  readonly length: number
  /** the size of its frames, unpacked */
  readonly framesBytes: number
  /** its blocks have the heights `[height, end)` */
  readonly height: Height
  readonly end: Height
  /** the time of its first block */
  readonly timestamp: Timestamp
  /** links the chunk's last block to the segment's certificate */
  readonly anchor: Anchor
}

/**
 * A decoded footer. Its fields are consistent with each other, but haven't been verified against the segment's blocks
 * or signatures.
 */
export interface Footer {
  readonly genesisBytes: Uint8Array
  readonly seal: CertifiedSeal
  /** the heights of the blocks without data */
  readonly erased: readonly HeightRange[]
  /** the height after the last block of kind data */
  readonly dataEnd: Height
  readonly chunks: readonly ChunkPlace[]
  /** the offset of each page of the token table, followed by the offset of the table's end */
  readonly pageOffsets: readonly number[]
  /** the offset of the footer */
  readonly offset: number
}

/**
 * Returns the length of an object's footer, given the object's last bytes (`ending`) and its size.
 *
 * @throws {InvalidProofError}
 */
export function footerLengthOf (ending: Uint8Array, objectBytes: number): number {
  const view = new DataView(ending.buffer, ending.byteOffset, ending.length)
  if (ending.length < TRAILER_BYTES || view.getUint32(ending.length - 4, true) !== MAGIC) {
    throw new InvalidProofError("it doesn't end with CTNA")
  }
  const length = view.getUint32(ending.length - TRAILER_BYTES, true)
  if (length > Math.min(FOOTER_BYTES_MAX, objectBytes - TRAILER_BYTES)) {
    throw new InvalidProofError(`its footer can't have ${length} bytes`)
  }

  return length
}

/** Decodes the footer of a segment's object. @throws {CatenaryError} if it is malformed, or exceeds a limit */
export function decodeFooter (bytes: Uint8Array, { descriptor, descriptorBytes }: DescribedSegment): Footer {
  const footer = SegmentFooter.decode(bytes)
  const certificate = decodeCertificate(footer.certificateBytes)
  let offset = segmentHeaderBytes(descriptorBytes.length)
  let framesEnd = offset
  const chunks = footer.chunks.map(
    ({ length, savedBytes, height, timestamp, blocksBytes, path }, index): ChunkPlace => {
      const framesBytes = length + savedBytes
      const next = footer.chunks[index + 1]
      const end = next?.height ?? certificate.end
      if (
        length === 0 || framesBytes > (end === height + 1 ? LARGE_FRAME_BYTES_MAX : CHUNK_BYTES_MAX) ||
        framesEnd + framesBytes > descriptor.capacity ||
        end <= height || timestamp > (next?.timestamp ?? timestamp) || path.length % HASH_BYTES !== 0
      ) {
        throw new InvalidProofError(`its footer describes an impossible chunk of ${length} bytes at height ${height}`)
      }
      offset += length
      framesEnd += framesBytes
      const anchor = { blocksBytes, path: hashesIn(path) }

      return { offset: offset - length, length, framesBytes, height, end, timestamp, anchor }
    }
  )
  const blocks = certificate.end - descriptor.baseHeight
  const erased = decodeRuns(footer.erased)
  if (
    chunks[0]?.height !== descriptor.baseHeight || footer.dataEnd >= certificate.end ||
    footer.pageLengths.length !== tokenPagesOf(blocks) * PAGE_LENGTH_BYTES ||
    (erased.length > 0 && (erased[0]!.from < descriptor.baseHeight || erased.at(-1)!.to > footer.dataEnd))
  ) {
    throw new InvalidProofError(`its footer doesn't describe the heights of segment ${descriptor.number}`)
  }
  const pageOffsets = [wholePages(offset)]
  const lengths = new DataView(footer.pageLengths.buffer, footer.pageLengths.byteOffset, footer.pageLengths.length)
  for (let at = 0; at < lengths.byteLength; at += PAGE_LENGTH_BYTES) {
    pageOffsets.push(pageOffsets.at(-1)! + lengths.getUint32(at, true))
  }
  if (
    pageOffsets.at(-1)! - pageOffsets[0]! !== tokenTableBytes(blocks) || new Set(pageOffsets).size < pageOffsets.length
  ) {
    throw new InvalidProofError(`its footer doesn't describe a token table of ${formatCount(blocks, 'record')}`)
  }

  return {
    genesisBytes: footer.genesisBytes,
    seal: { frameBytes: footer.sealFrame, certificate },
    erased,
    dataEnd: footer.dataEnd,
    chunks,
    pageOffsets,
    offset: pageOffsets.at(-1)!
  }
}

function hashesIn (bytes: Uint8Array): Uint8Array[] {
  return Array.from(
    { length: bytes.length / HASH_BYTES },
    (_, at) => bytes.subarray(at * HASH_BYTES, (at + 1) * HASH_BYTES)
  )
}

/**
 * Parses frames, and verifies their hashes. Large frames are hashed in other threads.
 *
 * @throws {InvalidFrameError} {@link BrokenChainError}
 */
export async function verifiedFramesOf (bytes: Uint8Array): Promise<Frame[]> {
  const frames = [...framesOf(bytes)]
  for (const frame of frames) {
    if (frame.length >= VERIFY_AHEAD_BYTES_MIN) {
      await verifyAhead(frame)
    }
    if (!verifyFrame(frame)) {
      throw new BrokenChainError("the hashes don't match the records", frame.height)
    }
  }

  return frames
}

/**
 * Takes all frames of a segment in order, checks them against its certificate, and computes what follows the frames in
 * the segment's object.
 */
export class ObjectEnding {
  readonly #segment: DescribedSegment
  readonly #certificate: Certificate
  readonly #tree = new HashTree()
  readonly #table = new TokenTableBuilder()
  readonly #chunks: Array<{ length: number, framesBytes: number, height: Height, timestamp: Timestamp, end: Height }> =
    []
  /**
   * The encoded blocks of all anchors, by height. An anchor proves a chunk's last block: it leads through some of the
   * following blocks to the segment's certificate. All anchors share this map, because the anchors of neighbouring
   * chunks overlap if these chunks have few blocks.
   */
  readonly #anchorBlocks = new Map<Height, Uint8Array>()
  #anchorEnd = 0
  readonly #erased: HeightRange[] = []
  #dataEnd: Height
  #last: { readonly end: Height, readonly hash: Uint8Array, readonly timestamp: Timestamp }
  #sealFrame: Uint8Array | undefined

  constructor (segment: DescribedSegment, certificate: Certificate) {
    const { baseHeight, baseTimestamp } = segment.descriptor
    this.#segment = segment
    this.#certificate = certificate
    this.#dataEnd = baseHeight
    this.#last = { end: baseHeight, hash: idToHash(segment.segment), timestamp: baseTimestamp }
  }

  /** the number of blocks whose data is erased, among the blocks that were added so far */
  get form (): number {
    return countOf(this.#erased)
  }

  /**
   * Adds packs and frames as they are stored, without keeping any reference to their buffers.
   *
   * @param frames - all frames in these parts, verified
   * @throws {BrokenChainError}
   */
  add (parts: ReadonlyArray<Pack | Frame>, frames: readonly Frame[]): void {
    let next = 0
    for (const frame of frames) {
      const fault = follows(frame, this.#last.end, this.#last.hash, this.#last.timestamp)
      if (fault != null) {
        throw new BrokenChainError(fault, frame.height)
      }
      if (frame.hasErased && this.#segment.descriptor.settings.erasable !== true) {
        throw new BrokenChainError("data was erased, which the stream's settings don't allow", frame.height)
      }
      if (frame.height === parts[next]?.height) {
        this.#addToChunk(parts[next++]!, frame.timestamp)
      }
      this.#addToAnchor(frame)
      this.#tree.append(frame.leaves!)
      this.#table.add(frame.prefixes!, this.#chunks.length - 1)
      if (frame.hasErased) {
        for (const range of erasedRanges(frame)) {
          this.#erased.push(range)
        }
      }
      this.#dataEnd = frame.kind === BlockKind.data ? frame.end : this.#dataEnd
      this.#sealFrame = frame.kind === BlockKind.seal ? Uint8Array.from(frame.bytes) : undefined
      this.#last = { end: frame.end, hash: frame.lastHash, timestamp: frame.timestamp }
    }
    this.#last = { ...this.#last, hash: Uint8Array.from(this.#last.hash) }
  }

  #addToChunk (part: Pack | Frame, timestamp: Timestamp): void {
    const { length, height, end } = part
    const framesBytes = framesBytesOf(part)
    const chunk = this.#chunks.at(-1)
    if (chunk != null && chunk.framesBytes + framesBytes <= CHUNK_BYTES_MAX) {
      chunk.length += length
      chunk.framesBytes += framesBytes
      chunk.end = end
    } else {
      this.#anchorEnd = chunk == null ? 0 : anchorEndOf(height, this.#certificate)
      this.#chunks.push({ length, framesBytes, height, timestamp, end })
    }
  }

  #addToAnchor (frame: Frame): void {
    if (frame.height < this.#anchorEnd) {
      for (const cursor = new BlockCursor(frame); cursor.next() && cursor.height < this.#anchorEnd;) {
        this.#anchorBlocks.set(cursor.height, encodeProofBlock(cursor, false))
      }
    }
  }

  /**
   * Returns the parts of the object that follow the last frame.
   *
   * @throws {BrokenChainError} unless the frames end with the seal that the certificate covers
   * @throws {TooLargeError} if the erased ranges don't fit the footer
   */
  async finish (genesisBytes: Uint8Array, clock: Pick<Clock, 'defer'>): Promise<Uint8Array[]> {
    const certificate = this.#certificate
    const { descriptor: { baseHeight }, descriptorBytes } = this.#segment
    if (
      this.#sealFrame == null || this.#last.end !== certificate.end || !bytesEqual(this.#last.hash, certificate.hash) ||
      !bytesEqual(this.#tree.root(), certificate.root)
    ) {
      throw new BrokenChainError(`the batches don't end with the seal at height ${certificate.end - 1}`, this.#last.end)
    }
    const pages = await this.#table.finish(clock)
    const pageLengths = new Uint8Array(pages.length * PAGE_LENGTH_BYTES)
    pages.forEach(({ length }, page) =>
      new DataView(pageLengths.buffer).setUint32(page * PAGE_LENGTH_BYTES, length, true)
    )
    const footer = SegmentFooter.encode({
      genesisBytes,
      sealFrame: this.#sealFrame,
      certificateBytes: encodeCertificate(certificate),
      erased: encodeRuns(joined(this.#erased)),
      dataEnd: this.#dataEnd,
      pageLengths,
      chunks: this.#chunks.map(({ length, framesBytes, height, timestamp, end }) => ({
        length,
        savedBytes: framesBytes - length,
        height,
        timestamp,
        blocksBytes: concat(
          Array.from({ length: anchorEndOf(end, certificate) - end }, (_, at) => this.#anchorBlocks.get(end + at)!)
        ),
        path: concat(anchorPathOf(end, certificate, this.#tree, baseHeight))
      }))
    })
    if (footer.length > FOOTER_BYTES_MAX) {
      throw new TooLargeError("The footer of a segment's object", footer.length, FOOTER_BYTES_MAX)
    }
    const trailer = new Uint8Array(TRAILER_BYTES)
    const view = new DataView(trailer.buffer)
    view.setUint32(0, footer.length, true)
    view.setUint32(4, MAGIC, true)
    const end = this.#chunks.reduce((sum, { length }) => sum + length, segmentHeaderBytes(descriptorBytes.length))

    return [new Uint8Array(wholePages(end) - end), concat(pages), footer, trailer].filter(({ length }) => length > 0)
  }
}
