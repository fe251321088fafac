/**
 * The file of a packed segment (`docs/reference/formats.md`): the header of a data file, the parts, and an ending that
 * replaces the index. A part is a pack, or a frame that compression doesn't make smaller. The ending has the token
 * table, the upper rows of the hash tree, and a directory of all of these. The ending is computed from the parts alone,
 * so it can be rebuilt if it is damaged.
 */
import { crc32c } from '../../base/crc32c.js'
import {
  allocate,
  BlockKind,
  bytesEqual,
  concat,
  fitsBatch,
  follows,
  LARGE_FRAME_BYTES_MAX,
  framesOf,
  headersOf,
  isPack,
  kindOf,
  LEAF_EVERY,
  Pack,
  packFrames,
  parseFrame,
  parsePack,
  PREFIX_WORDS,
  rangesWithin,
  readUint64,
  unpackFrames,
  verifyAhead,
  verifyFrame,
  withoutData,
  writeUint64
} from '../../chain/index.js'
import { CorruptSegmentError, InvalidFrameError } from '../../base/errors.js'
import { OpenIndex } from './segment-index.js'
import { startOf } from './segment-recovery.js'
import { TOKEN_CHUNKS_MAX, tokenPagesOf, TokenTableBuilder } from './token-table.js'
import type { Clock } from '../../base/clock.js'
import type { Codec, Frame, Height, HeightRange, Settings, Timestamp } from '../../chain/index.js'
import type { DiskFile, ReadableFile } from '../disk/disk.js'
import type { SealPlace, SegmentHeader } from '../segment-store.js'

/** Small frames are merged into packs of this many bytes of frames. Larger packs gain little, and slow down lookups. */
export const MERGED_BYTES = 256 * 1024
/** `CTNK` */
const MAGIC = 0x4b4e5443
/** the size of the file's last fields: the number of parts, the checksum of the directory, and the magic number */
const TRAILER_BYTES = 12
/**
 * Each row of the directory has a length and a checksum. The row of a part is longer, because it also describes the
 * part's frames.
 */
const ROW_BYTES = 8
const PART_ROW_BYTES = 24
/** the offset after the length field, which is the same in a pack and in a frame */
const LENGTH_END = 12
/**
 * The maximum number of the hash tree's lowest rows that are left out of the file. The stored rows then take a quarter
 * of a byte per block.
 */
const OMITTED_ROWS_MAX = 4

/** Bytes of the file that are read and checked together. */
export interface Extent {
  readonly offset: number
  readonly length: number
  /** CRC-32C */
  readonly checksum: number
}

export interface Part extends Extent {
  /** the part's blocks have the heights `[height, end)` */
  readonly height: Height
  readonly end: Height
  /** the offset that the part's frames would have in an unpacked data file */
  readonly framesOffset: number
  readonly framesBytes: number
  /** the time of its last frame */
  readonly timestamp: Timestamp
}

export interface PackedDirectory {
  readonly parts: readonly Part[]
  /** the pages of the token table */
  readonly pages: readonly Extent[]
  readonly tree: Extent
  /** the checksum of the directory. It changes when an erasure replaces the file */
  readonly checksum: number
}

/** A part that was read. */
export interface ReadPart {
  readonly part: Part
  readonly stored: Pack | Frame
  /** the part's frames: `bytes` has them concatenated, and `frames` parsed */
  readonly bytes: Uint8Array
  readonly frames: readonly Frame[]
}

/**
 * Returns the description of the part that follows `before`, or of the segment's first part if `before` is undefined.
 */
export function partAfter (
  before: Part | undefined,
  header: SegmentHeader,
  row: Pick<Part, 'length' | 'checksum' | 'framesBytes' | 'timestamp'> & { readonly count: number }
): Part {
  const { length, checksum, framesBytes, timestamp } = row
  const height = before?.end ?? header.descriptor.baseHeight
  const offset = before == null ? startOf(header).offset : endOf(before)
  const framesOffset = before == null ? offset : before.framesOffset + before.framesBytes

  return { offset, length, checksum, height, end: height + row.count, framesOffset, framesBytes, timestamp }
}

/** Returns the offset after an extent. */
export function endOf ({ offset, length }: Extent): number {
  return offset + length
}

/** Returns the unpacked frames of a part, concatenated. @throws {InvalidFrameError} */
export function framesIn (stored: Pack | Frame): Uint8Array {
  return stored instanceof Pack ? unpackFrames(stored) : stored.bytes
}

/**
 * Merges consecutive frames into packs. Frames that fit a Kafka batch never share a pack with frames that don't. Frames
 * stay unpacked if a pack wouldn't be smaller. A seal always stays unpacked, because the Kafka gateway reads the seal
 * during a Fetch, to find the height at which the next segment begins.
 */
export function toParts (bytes: Uint8Array, { content = 'bytes' }: Settings, codec: Codec): Array<Pack | Frame> {
  const formOf = (frame: Frame) => frame.kind === BlockKind.seal ? 'seal' : fitsBatch(frame)
  const runs: Array<{ readonly form: 'seal' | boolean, readonly frames: Frame[], readonly from: number, to: number }> =
    []
  for (const frame of headersOf(bytes)) {
    const form = formOf(frame)
    const run = runs.at(-1)
    if (run?.form === form && run.to - run.from + frame.length <= MERGED_BYTES) {
      run.frames.push(frame)
      run.to += frame.length
    } else {
      const from = run?.to ?? 0
      runs.push({ form, frames: [frame], from, to: from + frame.length })
    }
  }

  return runs.flatMap<Pack | Frame>(({ form, frames, from, to }) => {
    const pack = form === 'seal' ? undefined : packFrames(bytes.subarray(from, to), { content, codec })
    return pack ?? frames
  })
}

/**
 * Returns the bytes of a part, with the data of the blocks at the heights in `ranges` erased. The ranges must be
 * ascending. If the part has no such data, its bytes are returned unchanged. A new pack doesn't store the seed of a
 * frame with an erased block, because the seed would reveal that block's salt.
 */
export function partWithoutData (part: Pack | Frame, settings: Settings, ranges: readonly HeightRange[]): Uint8Array {
  const isCompanion = kindOf(settings.name).holds === 'survivors'
  const frames = isCompanion || rangesWithin(ranges, part.height, part.end).length > 0 ? framesIn(part) : undefined
  const erased = frames && withoutData(frames, ranges, isCompanion)
  if (erased == null || erased === frames) {
    return part.bytes
  }

  return part instanceof Pack ? bytesOfParts(toParts(erased, settings, part.codec)) : erased
}

/** Concatenates packs and frames. */
export function bytesOfParts (parts: ReadonlyArray<Pack | Frame>): Uint8Array {
  return concat(parts.map(({ bytes }) => bytes))
}

/**
 * Yields the parts of a file up to the seal, without using the file's directory. Checks the checksums of packs and the
 * structure of frames, but not their hashes. Each part is read separately, so that other work can run in between.
 *
 * @throws {CorruptSegmentError} where the next part is invalid or missing; the disk's errors
 */
export async function* walkParts (file: ReadableFile, header: SegmentHeader): AsyncIterable<ReadPart> {
  let { offset } = startOf(header)
  let head = Buffer.alloc(LENGTH_END)
  await file.read(head, offset)
  for (let part: Part | undefined, last: Frame | undefined; last?.kind !== BlockKind.seal; offset = endOf(part)) {
    const length = head.readUInt32LE(LENGTH_END - 4)
    // The read includes the length field of the next part, which saves a second read.
    const memory = Buffer.alloc(Math.min(length, LARGE_FRAME_BYTES_MAX) + LENGTH_END)
    const read = await file.read(memory, offset)
    head = memory.subarray(-LENGTH_END)
    let stored: Pack | Frame, bytes: Uint8Array, frames: Frame[]
    try {
      const available = memory.subarray(0, Math.min(read, length))
      stored = isPack(available) ? parsePack(available) : parseFrame(available)
      bytes = framesIn(stored)
      frames = [...framesOf(bytes)]
    } catch (err) {
      throw err instanceof InvalidFrameError ? new CorruptSegmentError(file.path, err.message, offset) : err
    }
    last = frames.at(-1)!
    const row = { length, checksum: crc32c(stored.bytes), framesBytes: bytes.length, count: stored.count }
    part = partAfter(part, header, { ...row, timestamp: last.timestamp })
    yield { part, stored, bytes, frames }
  }
}

/** Like `walkParts`, but verifies the whole chain. */
export async function* verifiedParts (file: ReadableFile, header: SegmentHeader): AsyncIterable<ReadPart> {
  let last: Pick<Frame, 'end' | 'lastHash' | 'timestamp'> = startOf(header)
  for await (const read of walkParts(file, header)) {
    for (const frame of read.frames) {
      await verifyAhead(frame)
      const fault = frame.hasErased && header.descriptor.settings.erasable !== true
        ? "data was erased, which the stream's settings don't allow"
        : follows(frame, last.end, last.lastHash, last.timestamp) ??
          (verifyFrame(frame) ? undefined : "the hashes don't match the blocks")
      if (fault != null) {
        throw new CorruptSegmentError(file.path, fault, read.part.offset)
      }
      last = frame
    }
    yield read
  }
}

/** @throws {CorruptSegmentError} unless a file ends with the expected seal */
export function checkSeal (path: string, found: Pick<SealPlace, 'lastHash'>, { lastHash }: SealPlace): void {
  if (!bytesEqual(found.lastHash, lastHash)) {
    throw new CorruptSegmentError(path, 'the last block is not the seal that it was', 0)
  }
}

/**
 * Returns how many consecutive parts form one chunk of the token table. Parts have to be grouped if there are many,
 * because the table can only distinguish `TOKEN_CHUNKS_MAX` chunks.
 */
export function partsPerChunk (parts: readonly Part[]): number {
  return Math.ceil(parts.length / TOKEN_CHUNKS_MAX)
}

/**
 * Returns the lowest row of the hash tree that is stored. A reader computes the rows below it, for which it has to read
 * about one pack of frames.
 */
export function lowestRowOf (parts: readonly Part[]): number {
  const last = parts.at(-1)!
  const leafBytes = LEAF_EVERY * (last.framesOffset + last.framesBytes) / (last.end - parts[0]!.height)

  return Math.max(0, Math.min(OMITTED_ROWS_MAX, 31 - Math.clz32(MERGED_BYTES / leafBytes)))
}

/**
 * Writes the file's ending (token table, hash tree and directory) after the parts, and syncs the file. `index` must
 * describe the frames in these parts. Returns the file's size in bytes.
 */
export async function writeEnding (
  file: DiskFile,
  parts: readonly Part[],
  index: OpenIndex,
  clock: Pick<Clock, 'defer'>
): Promise<number> {
  const tokens = new TokenTableBuilder()
  parts.forEach(({ height, end }, number) => {
    const from = height - index.baseHeight
    const to = end - index.baseHeight
    tokens.add(
      index.prefixes.subarray(from * PREFIX_WORDS, to * PREFIX_WORDS),
      Math.floor(number / partsPerChunk(parts))
    )
  })
  const lookups = [...await tokens.finish(clock), concat(index.tree.rows.slice(lowestRowOf(parts)))]

  const directory = allocate(parts.length * PART_ROW_BYTES + lookups.length * ROW_BYTES + TRAILER_BYTES)
  const view = new DataView(directory.buffer, directory.byteOffset, directory.length)
  let at = 0
  const put = (...numbers: number[]): void => {
    for (const number of numbers) {
      view.setUint32(at, number, true)
      at += 4
    }
  }
  for (const { length, checksum, framesBytes, height, end, timestamp } of parts) {
    put(length, checksum, framesBytes, end - height)
    writeUint64(view, at, timestamp)
    at += 8
  }
  lookups.forEach(bytes => put(bytes.length, crc32c(bytes)))
  put(parts.length, crc32c(directory.subarray(0, at)), MAGIC)

  const ending = concat([...lookups, directory])
  const offset = endOf(parts.at(-1)!)
  await file.write([ending], offset)
  await file.truncate(offset + ending.length)
  await file.sync()

  return offset + ending.length
}

/**
 * Verifies the parts of a file, computes the file's ending (token table, hash tree and directory) from them, and writes
 * that ending. It changes nothing else, so it can be interrupted and repeated.
 *
 * @param pace - is called after each part, with the size of its frames in bytes
 * @throws {CorruptSegmentError}; the disk's errors
 */
export async function rebuildEnding (
  file: DiskFile,
  header: SegmentHeader,
  clock: Pick<Clock, 'defer'>,
  pace?: (bytes: number) => Promise<void> | undefined
): Promise<SealPlace> {
  const { segment, descriptor: { baseHeight } } = header
  const index = new OpenIndex(baseHeight)
  const parts: Part[] = []
  let { offset: endOffset, end, lastHash } = startOf(header)
  let sealOffset = 0
  for await (const { part, frames } of verifiedParts(file, header)) {
    for (const frame of frames) {
      index.add(frame, endOffset)
      sealOffset = endOffset
      endOffset += frame.length
      end = frame.end
      lastHash = frame.lastHash
    }
    parts.push(part)
    await pace?.(part.framesBytes)
  }
  await writeEnding(file, parts, index, clock)

  return { segment, baseHeight, end, sealOffset, endOffset, lastHash: Uint8Array.from(lastHash) }
}

/**
 * Reads the directory of a file with this size. Returns undefined if the directory is damaged, or doesn't belong to
 * this segment.
 *
 * @param read - returns the available part of the bytes `[from, to)`
 */
export function readDirectory (
  read: (from: number, to: number) => Buffer,
  size: number,
  header: SegmentHeader,
  place: SealPlace
): PackedDirectory | undefined {
  const trailerAt = size - TRAILER_BYTES
  const trailer = read(Math.max(0, trailerAt), size)
  if (trailer.length < TRAILER_BYTES || trailer.readUInt32LE(8) !== MAGIC) {
    return undefined
  }
  const partsBytes = trailer.readUInt32LE(0) * PART_ROW_BYTES
  const checksum = trailer.readUInt32LE(4)
  const offset = trailerAt - partsBytes - (tokenPagesOf(place.end - place.baseHeight) + 1) * ROW_BYTES
  const rows = offset < 0 ? undefined : read(offset, trailerAt)
  if (rows?.length !== trailerAt - offset || crc32c(rows) !== checksum) {
    return undefined
  }

  const view = new DataView(rows.buffer, rows.byteOffset, rows.length)
  const rowAt = (at: number): Omit<Extent, 'offset'> => ({
    length: rows.readUInt32LE(at),
    checksum: rows.readUInt32LE(at + 4)
  })
  const parts: Part[] = []
  for (let at = 0; at < partsBytes; at += PART_ROW_BYTES) {
    const framesBytes = rows.readUInt32LE(at + 8)
    const count = rows.readUInt32LE(at + 12)
    parts.push(
      partAfter(parts.at(-1), header, { ...rowAt(at), framesBytes, count, timestamp: readUint64(view, at + 16) })
    )
  }
  const last = parts.at(-1)
  if (last == null) {
    return undefined
  }
  const treeAt = rows.length - ROW_BYTES
  const pages: Extent[] = []
  for (let at = partsBytes; at < treeAt; at += ROW_BYTES) {
    pages.push({ offset: endOf(pages.at(-1) ?? last), ...rowAt(at) })
  }
  const tree = { offset: endOf(pages.at(-1) ?? last), ...rowAt(treeAt) }

  return endOf(tree) === offset && last.end === place.end && last.framesOffset + last.framesBytes === place.endOffset
    ? { parts, pages, tree, checksum }
    : undefined
}
