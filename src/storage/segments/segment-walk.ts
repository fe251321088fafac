/**
 * Reads a data file frame by frame with positioned reads, and checks every link: shared by recovery, scrubbing and
 * rebuilding an index. An unreadable sector causes an error here, whereas it would kill the process when read from a
 * map.
 */
import {
  BlockKind,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  follows,
  frameLengthAt,
  isFrameEnd,
  parseFrame,
  verifyAhead,
  verifyFrame
} from '../../chain/index.js'
import { allocateBuffer } from '../../base/garbage.js'
import { InvalidFrameError } from '../../base/errors.js'
import { ZEROS } from '../disk/disk.js'
import type { Frame, Height, Timestamp } from '../../chain/index.js'
import type { ReadableFile } from '../disk/disk.js'

/** most bytes per read, except for a large frame: enough that most frames of a chunk are complete */
export const CHUNK_BYTES = 2 * FRAME_BYTES_MAX
/** bytes of the first read of a file that may be mostly empty; each further read is four times as large */
const FIRST_CHUNK_BYTES = 16 * 1024
const CHUNK_GROWTH = 4

/** The end of a run of frames, on which the next one must follow. */
export interface LogEnd {
  readonly offset: number
  readonly end: Height
  readonly lastHash: Uint8Array
  readonly timestamp: Timestamp
  /** true if the last frame holds the segment's seal */
  readonly sealed: boolean
}

export interface WalkEnd extends LogEnd {
  /** why the data at `offset` isn't a frame; undefined if there is none */
  readonly fault?: string
}

/** Adjacent valid frames of the file; valid until the next chunk. */
export interface Chunk {
  readonly frames: readonly Frame[]
  /** the memory of all of them */
  readonly bytes: Uint8Array
  /** offset of the first frame */
  readonly offset: number
}

export interface WalkOptions {
  /** whether the data of blocks may be erased @default false */
  readonly isErasable?: boolean | undefined
  /** true to check only the structure and the order of the frames @default false */
  readonly skipsHashes?: boolean
  /**
   * true if the frames may end long before the limit, as in the thousands of files that a start walks @default false
   */
  readonly mayEndEarly?: boolean
}

/** Yields the frames from `start` to the first invalid position or `limit`, chunk by chunk. Returns where they end. */
export async function* walkFrames (
  file: ReadableFile,
  start: LogEnd,
  limit: number,
  options: WalkOptions = {}
): AsyncGenerator<Chunk, WalkEnd, undefined> {
  const firstBytes = options.mayEndEarly === true ? FIRST_CHUNK_BYTES : CHUNK_BYTES
  let memory = Buffer.alloc(0)
  let at: LogEnd = start
  /** the length of the frame at which the last chunk has ended */
  let nextBytes = 0

  while (at.offset < limit) {
    const usual = Math.min(Math.max(firstBytes, memory.length * CHUNK_GROWTH), CHUNK_BYTES)
    const wanted = Math.min(Math.max(usual, nextBytes), limit - at.offset)
    memory = wanted > memory.length ? allocateBuffer(wanted) : memory
    const chunk = memory.subarray(0, await file.read(memory.subarray(0, wanted), at.offset))
    const frames: Frame[] = []
    const { offset } = at
    let fault: string | undefined
    let more = chunk.length === wanted && offset + wanted < limit

    while (true) {
      const left = chunk.subarray(at.offset - offset)
      if (left.length === 0 || (more && needsMore(left))) {
        nextBytes = frameLengthAt(left)
        break
      }
      const frame = await frameHere(left, at, options)
      if (frame == null || typeof frame === 'string') {
        fault = frame
        more = false
        break
      }
      frames.push(frame)
      at = {
        offset: at.offset + frame.length,
        end: frame.end,
        lastHash: frame.lastHash,
        timestamp: frame.timestamp,
        sealed: frame.kind === BlockKind.seal
      }
    }

    // the chunk's memory is reused
    at = { ...at, lastHash: Buffer.from(at.lastHash) }
    if (frames.length > 0) {
      yield { frames, bytes: chunk.subarray(0, at.offset - offset), offset }
    }
    if (!more) {
      return { ...at, fault }
    }
  }

  return at
}

/** Returns true if a frame may begin here whose rest isn't read yet. */
function needsMore (left: Buffer): boolean {
  return left.length < FRAME_HEADER_BYTES || frameLengthAt(left) > left.length
}

/** Returns the frame at this position, undefined if there is no data, or what is wrong with it. */
async function frameHere (
  bytes: Buffer,
  at: LogEnd,
  { isErasable = false, skipsHashes = false }: WalkOptions
): Promise<Frame | string | undefined> {
  if (isFrameEnd(bytes)) {
    return undefined
  }
  if (at.sealed) {
    return 'something follows the seal'
  }

  try {
    const frame = parseFrame(bytes)
    if (frame.hasErased && !isErasable) {
      return "data was erased, which the stream's settings don't allow"
    }

    const gap = follows(frame, at.end, at.lastHash, at.timestamp)
    if (gap != null || skipsHashes) {
      return gap ?? frame
    }
    await verifyAhead(frame)

    return verifyFrame(frame) ? frame : "the hashes don't match the blocks"
  } catch (err) {
    if (err instanceof InvalidFrameError) {
      return err.message
    }
    throw err
  }
}

/** Returns the number of bytes from `offset` to the last one before `limit` that isn't zero. */
export async function usedBytesFrom (file: ReadableFile, offset: number, limit: number): Promise<number> {
  const memory = allocateBuffer(Math.max(0, Math.min(ZEROS.length, limit - offset)))
  let used = 0

  for (let at = offset; at < limit;) {
    const read = await file.read(memory.subarray(0, Math.min(memory.length, limit - at)), at)
    if (read === 0) {
      break
    }
    if (memory.compare(ZEROS, 0, read, 0, read) !== 0) {
      let last = read
      while (memory[last - 1] === 0) {
        last--
      }
      used = at - offset + last
    }
    at += read
  }

  return used
}
