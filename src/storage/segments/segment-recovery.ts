/**
 * Creates segments from files, and reopens them after any kind of interruption.
 *
 * Everything below the mark is known to have been synced, so invalid data there is corruption. Above the mark it is
 * cut. It is usually a torn write, but the mark lags, so it may as well be damage to blocks that were acknowledged. The
 * file alone can't tell (Alagappan et al., "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018).
 */
import { allocatePooled } from '../../base/garbage.js'
import { bytesEqual, hashToId, idToHash, parseFrame, verifyFrame } from '../../chain/index.js'
import { CorruptSegmentError } from '../../base/errors.js'
import { failure, isMissing, isUnreadable, refusal, zeroPieces } from '../disk/disk.js'
import { EXTENT_BYTES_MIN } from './file-room.js'
import { checkIndex, writeIndex } from './index-file.js'
import {
  decodeSegmentHeader,
  PAGE_BYTES,
  SEGMENT_HEADER_BYTES_MAX,
  segmentHeaderBytes,
  wholePages
} from './segment-header.js'
import { frameOfOrdinal, OpenIndex } from './segment-index.js'
import { usedBytesFrom, walkFrames } from './segment-walk.js'
import type { Height, SegmentId } from '../../chain/index.js'
import type { Disk, DiskFile, DiskMode, ReadableFile } from '../disk/disk.js'
import type { SealPlace, SegmentHeader } from '../segment-store.js'
import type { SegmentContext } from './segment-context.js'
import type { LogEnd, WalkEnd } from './segment-walk.js'

const COPY_BYTES = 1024 * 1024
/**
 * how many bytes after the last frame must be zero, since a lost page looks like the end. Reading the whole rest of
 * thousands of files would delay a start by minutes
 */
const CLEAN_END_BYTES = 64 * 1024

/** What recovery found in the files. */
export interface SegmentContent {
  readonly header: SegmentHeader
  readonly log: LogEnd
  readonly open?: { readonly file: DiskFile, readonly index: OpenIndex }
  readonly seal?: { readonly place: SealPlace, readonly indexBytes: number }
  readonly cutAtOpen?: { readonly bytes: number, readonly reason: string }
}

/** Returns the position of the first frame, and what it must follow on. */
export function startOf (header: SegmentHeader): LogEnd {
  return {
    offset: segmentHeaderBytes(header.descriptorBytes.length),
    end: header.descriptor.baseHeight,
    lastHash: idToHash(header.segment),
    timestamp: header.descriptor.baseTimestamp,
    sealed: false
  }
}

/**
 * Fills a new file: its beginning, zeros for the first frames, then a hole up to its full size. Returns how many bytes
 * are actually written. Everything is durable when it resolves.
 *
 * @param head - the segment's header @default zeros, for a segment that doesn't exist yet
 * @param firstBytes - how many bytes are written, including the header @default enough for the first frames
 */
export async function writeNewSegment (
  file: DiskFile,
  bytes: number,
  head: Uint8Array = new Uint8Array(0),
  firstBytes = EXTENT_BYTES_MIN
): Promise<number> {
  const writtenBytes = Math.min(firstBytes, bytes)
  await file.write([head, ...zeroPieces(writtenBytes - head.length)], 0)
  await file.truncate(bytes)
  await file.sync()

  return writtenBytes
}

/**
 * Writes the same into a file that was filled without a header, over anything that an interrupted attempt left there.
 * Changes no metadata, which would take the disk several times as long.
 */
export async function writeIntoReserved (file: DiskFile, bytes: number, head: Uint8Array): Promise<number> {
  const writtenBytes = Math.min(EXTENT_BYTES_MIN, bytes)
  await file.writeDurably([head, ...zeroPieces(writtenBytes - head.length)], 0)

  return writtenBytes
}

/** Returns the content of a new file with this header. */
export function emptyContent (file: DiskFile, header: SegmentHeader): SegmentContent {
  return { header, log: startOf(header), open: { file, index: new OpenIndex(header.descriptor.baseHeight) } }
}

/**
 * Opens a segment that isn't sealed: reads all of it and cuts an invalid tail. The rest is durable when it resolves.
 *
 * @param mark - height below which everything is known to have been synced
 * @param beforeCut - called with the end of the valid frames if others may have followed. The file keeps the evidence
 *   until it resolves
 * @throws {CorruptSegmentError} if anything below the mark is missing or damaged
 * @throws {StorageError} for other disk errors
 */
export async function recoverOpen (
  disk: Disk,
  path: string,
  segment: SegmentId,
  mark: Height,
  beforeCut: (end: Height) => Promise<void>
): Promise<SegmentContent> {
  return await withFile(disk, `${path}.data`, 'write', async file => {
    const header = await readSegmentHeader(file)
    checkSegment(file, header, segment)
    const index = new OpenIndex(header.descriptor.baseHeight)
    const size = await file.size()
    const log = await walkInto(index, file, header, size)
    if (log.end < mark) {
      throw new CorruptSegmentError(
        file.path,
        `${log.fault ?? 'no frame'} at height ${log.end}, though synced up to ${mark}`,
        log.offset
      )
    }

    const reason = log.fault ??
      (log.sealed ? undefined : await whyNotClean(file, log.offset, size, header.descriptor.capacity))
    if (reason != null && !log.sealed) {
      await beforeCut(log.end)
    }
    await writeAgain(file, index, mark, log)
    const cutAtOpen = reason == null ? undefined : { bytes: await usedBytesFrom(file, log.offset, size), reason }
    // a power cut may have kept later pages and lost earlier ones: data after the end must never be read as a frame
    await file.truncate(log.offset)
    await file.truncate(wholePages(header.descriptor.capacity))
    await file.sync()

    return { keepFile: true, content: { header, log, open: { file, index }, cutAtOpen } }
  })
}

/** Returns why frames may have followed the log, although none begins at its end. */
async function whyNotClean (
  file: DiskFile,
  offset: number,
  size: number,
  capacity: number
): Promise<string | undefined> {
  if (size <= offset && size < capacity) {
    return 'the file is truncated'
  }

  return await usedBytesFrom(file, offset, Math.min(size, offset + CLEAN_END_BYTES)) > 0
    ? 'data follows a gap'
    : undefined
}

/**
 * Opens a sealed segment: checks its header, its size and its seal, and the index, which is rebuilt if it is damaged.
 * The scrubber checks the frames in between.
 *
 * @throws {CorruptSegmentError | StorageError}
 */
export async function recoverSealed (context: SegmentContext, path: string, place: SealPlace): Promise<SegmentContent> {
  return await withFile(context.disk, `${path}.data`, 'read', async file => {
    const header = await readSegmentHeader(file)
    checkSegment(file, header, place.segment)
    const size = await file.size()
    if (size !== wholePages(place.endOffset)) {
      throw new CorruptSegmentError(
        file.path,
        `${size} bytes are not the ${wholePages(place.endOffset)} it was sealed with`,
        size
      )
    }
    const timestamp = await readSeal(file, place)

    const indexBytes = await checkIndex(context.disk, `${path}.index`, place) ??
      await makeIndex(context, path, file, header, place)

    const log = { offset: place.endOffset, end: place.end, lastHash: place.lastHash, timestamp, sealed: true }

    return { keepFile: false, content: { header, log, seal: { place, indexBytes } } }
  })
}

/**
 * Returns the length of a sealed segment's index in bytes; rebuilds it from the data if it is damaged.
 *
 * @throws {CorruptSegmentError | StorageError}
 */
export async function wholeIndex (
  context: SegmentContext,
  path: string,
  header: SegmentHeader,
  place: SealPlace
): Promise<{ bytes: number, made: boolean }> {
  const bytes = await checkIndex(context.disk, `${path}.index`, place)
  if (bytes != null) {
    return { bytes, made: false }
  }

  const make = async (file: DiskFile): Promise<number> => await makeIndex(context, path, file, header, place)

  return { bytes: await usingFile(context.disk, `${path}.data`, 'read', make), made: true }
}

async function makeIndex (
  context: SegmentContext,
  path: string,
  file: DiskFile,
  header: SegmentHeader,
  place: SealPlace
): Promise<number> {
  const index = new OpenIndex(place.baseHeight)
  const { offset, fault } = await walkInto(index, file, header, place.endOffset)
  if (offset !== place.endOffset) {
    throw new CorruptSegmentError(file.path, fault ?? 'frames are missing', offset)
  }

  return await writeIndex(context, `${path}.index`, index, place)
}

/** @throws {CorruptSegmentError} if the file doesn't begin with an intact header */
export async function readSegmentHeader (file: ReadableFile): Promise<SegmentHeader> {
  // most headers have one page; the first page contains the actual length
  const first = Buffer.alloc(PAGE_BYTES)
  const read = await file.read(first, 0)
  const length = read < PAGE_BYTES ? read : first.readUInt32LE(8)
  if (length <= PAGE_BYTES || length > SEGMENT_HEADER_BYTES_MAX) {
    return decodeSegmentHeader(first.subarray(0, read), file.path)
  }
  const all = Buffer.alloc(length)

  return decodeSegmentHeader(all.subarray(0, await file.read(all, 0)), file.path)
}

/** Converts the disk's error about a file that should exist and be readable into the node's error. */
export function diskFault (file: string, err: unknown): Error {
  if (isMissing(err)) {
    return new CorruptSegmentError(file, 'the file is missing', 0)
  }
  if (isUnreadable(err)) {
    return new CorruptSegmentError(file, `can't be read: ${(err as Error).message}`, 0)
  }

  return (err as NodeJS.ErrnoException).code === 'EIO' ? failure(file, err) : refusal(file, err)
}

async function walkInto (index: OpenIndex, file: DiskFile, header: SegmentHeader, limit: number): Promise<WalkEnd> {
  const walk = walkFrames(file, startOf(header), limit, {
    isErasable: header.descriptor.settings.erasable,
    mayEndEarly: true
  })
  let step = await walk.next()
  for (; step.done !== true; step = await walk.next()) {
    let { offset } = step.value
    for (const frame of step.value.frames) {
      index.add(frame, offset)
      offset += frame.length
    }
  }

  return step.value
}

/**
 * Writes everything above the mark again. After a failed sync the system may consider these pages clean: the next sync
 * would succeed without writing them.
 */
async function writeAgain (file: DiskFile, index: OpenIndex, mark: Height, log: LogEnd): Promise<void> {
  if (log.end <= Math.max(mark, index.baseHeight)) {
    return
  }

  let offset = index.offsetAt(frameOfOrdinal(index, Math.max(0, mark - index.baseHeight)))
  const memory = allocatePooled(Math.min(COPY_BYTES, log.offset - offset))
  while (offset < log.offset) {
    const piece = memory.subarray(
      0,
      await file.read(memory.subarray(0, Math.min(memory.length, log.offset - offset)), offset)
    )
    await file.write([piece], offset)
    offset += piece.length
  }
}

/** Checks the seal's frame, and returns its time. */
async function readSeal (file: DiskFile, place: SealPlace): Promise<number> {
  const bytes = Buffer.alloc(place.endOffset - place.sealOffset)
  await file.read(bytes, place.sealOffset)
  try {
    const frame = parseFrame(bytes)
    if (
      frame.length === bytes.length && frame.end === place.end && verifyFrame(frame) &&
      bytesEqual(frame.lastHash, place.lastHash)
    ) {
      return frame.timestamp
    }
  } catch (err) {
    throw new CorruptSegmentError(file.path, (err as Error).message, place.sealOffset)
  }
  throw new CorruptSegmentError(file.path, `no frame that ends with ${hashToId(place.lastHash)}`, place.sealOffset)
}

function checkSegment (file: DiskFile, header: SegmentHeader, segment: SegmentId): void {
  if (header.segment !== segment) {
    throw new CorruptSegmentError(file.path, `it is the file of ${header.segment}`, 48)
  }
}

/** Opens a file for the time of a call. @throws {CorruptSegmentError | StorageError} */
export async function usingFile<T> (
  disk: Disk,
  path: string,
  mode: DiskMode,
  use: (file: DiskFile) => Promise<T>
): Promise<T> {
  let file: DiskFile | undefined
  try {
    file = await disk.open(path, mode)
    return await use(file)
  } catch (err) {
    throw diskFault(path, err)
  } finally {
    await file?.close()
  }
}

async function withFile (
  disk: Disk,
  path: string,
  mode: 'read' | 'write',
  recover: (file: DiskFile) => Promise<{ keepFile: boolean, content: SegmentContent }>
): Promise<SegmentContent> {
  let file: DiskFile | undefined
  let keep = false
  try {
    file = await disk.open(path, mode)
    const { content, keepFile } = await recover(file)
    keep = keepFile

    return content
  } catch (err) {
    throw diskFault(path, err)
  } finally {
    if (!keep) {
      await file?.close()
    }
  }
}
