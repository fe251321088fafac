/** Iterates over consecutive frames, as files, reads and copies contain them. */
import { InvalidFrameError } from '../../base/errors.js'
import { Frame, FRAME_HEADER_BYTES } from './frame.js'
import { AT } from './frame-layout.js'
import { frameLengthAt, parseFrame } from './frame-parser.js'
import { allocate } from '../platform/native.js'
import { readUint64, writeUint64 } from '../numbers.js'
import { HASH_BYTES } from '../platform/sha256.js'
import type { Height } from '../numbers.js'

/**
 * Parses the frames in `bytes`, which they alias. Checks their structure, not their hashes.
 *
 * @throws {InvalidFrameError}
 */
export function* framesOf (bytes: Uint8Array): Generator<Frame, void, undefined> {
  for (let at = 0; at < bytes.length;) {
    const frame = parseFrame(bytes.subarray(at))
    at += frame.length
    yield frame
  }
}

/**
 * Iterates over frames that were checked when they were written: it only reads where each frame ends, and touches no
 * memory except their headers.
 *
 * @throws {InvalidFrameError} if a frame is incomplete
 */
export function* headersOf (bytes: Uint8Array): Generator<Frame, void, undefined> {
  for (let at = 0; at < bytes.length;) {
    const length = lengthAt(bytes, at)
    yield new Frame(bytes.subarray(at, at + length))
    at += length
  }
}

/**
 * Returns the height after the last frame in `bytes`, reading only the headers.
 *
 * @throws {InvalidFrameError} if there is no frame, or other data after the last one
 */
export function endOfFrames (bytes: Uint8Array): Height {
  return lastFrameOf(bytes).end
}

/** Like `endOfFrames`, but returns the last frame. */
export function lastFrameOf (bytes: Uint8Array): Frame {
  let last = -1

  for (let at = 0; at < bytes.length; at += lengthAt(bytes, at)) {
    last = at
  }
  if (last === -1) {
    throw new InvalidFrameError('no frame', 0)
  }

  return new Frame(bytes.subarray(last))
}

/**
 * Returns the frames in `bytes` from the one that contains `from` to the last one that ends at or before `to`, as far
 * as they fit `maxBytes`. With `needsOne`, the first one may exceed that.
 */
export function framesWithin (
  bytes: Uint8Array,
  from: Height,
  to: Height,
  maxBytes: number,
  needsOne = true
): Uint8Array {
  let start = 0
  let length = 0
  for (const frame of headersOf(bytes)) {
    if (frame.end <= from) {
      start += frame.length
    } else if (frame.end > to || ((length > 0 || !needsOne) && length + frame.length > maxBytes)) {
      break
    } else {
      length += frame.length
    }
  }

  return bytes.subarray(start, start + length)
}

/** bytes of one frame's entry in a list of `frameHashesOf` */
export const FRAME_HASH_BYTES = 8 + HASH_BYTES

/**
 * Lists the end (8 bytes, little-endian) and the last hash of each frame in `bytes`, reading only the headers.
 *
 * @throws {InvalidFrameError} if a frame is incomplete
 */
export function frameHashesOf (bytes: Uint8Array): Uint8Array {
  const starts: number[] = []
  for (let at = 0; at < bytes.length; at += lengthAt(bytes, at)) {
    starts.push(at)
  }
  const hashes = allocate(starts.length * FRAME_HASH_BYTES)
  const source = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const target = new DataView(hashes.buffer, hashes.byteOffset, hashes.length)
  starts.forEach((at, index) => {
    const entry = index * FRAME_HASH_BYTES
    writeUint64(target, entry, readUint64(source, at + AT.height) + source.getUint32(at + AT.count, true))
    for (let word = 0; word < HASH_BYTES; word += 4) {
      target.setUint32(entry + 8 + word, source.getUint32(at + AT.lastHash + word))
    }
  })

  return hashes
}

function lengthAt (bytes: Uint8Array, at: number): number {
  const length = at + FRAME_HEADER_BYTES <= bytes.length ? frameLengthAt(bytes, at) : 0
  if (length === 0 || at + length > bytes.length) {
    throw new InvalidFrameError('no whole frame', at)
  }

  return length
}
