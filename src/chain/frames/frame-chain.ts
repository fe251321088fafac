/** Computes the hash chain through a frame. The master fills it in; everyone else verifies it. */
import { BlockCursor } from './frame.js'
import { encodeProofBlock, hashedHeader } from '../proofs/proof-blocks.js'
import { leavesBelow, PREFIX_WORDS } from './block-chain.js'
import { InvariantError } from '../../base/errors.js'
import { bytesEqual } from '../bytes.js'
import { areHashesWanted, linksLater, linksOf } from './frame-hashes.js'
import { AT } from './frame-layout.js'
import { allocate } from '../platform/native.js'
import { dataViewOf, writeUint64 } from '../numbers.js'
import { HASH_BYTES, sha256 } from '../platform/sha256.js'
import { formatCount } from '../../base/format-count.js'
import type { Frame } from './frame.js'
import type { Height, Timestamp } from '../numbers.js'

/** Smaller frames are hashed before another thread would have begun. */
export const VERIFY_AHEAD_BYTES_MIN = 64 * 1024

/** The position that a master assigns to a frame. */
export interface FramePosition {
  readonly height: Height
  readonly timestamp: Timestamp
  readonly prevHash: Uint8Array
}

/**
 * Writes the position and the resulting `lastHash` into the frame's header, and keeps the prefixes of its blocks'
 * hashes.
 *
 * @throws {InvariantError} if the position doesn't fit its fields
 */
export function fillFrame (frame: Frame, place: FramePosition): void {
  if (!isPlace(place, frame.count)) {
    throw new InvariantError(
      `no place for ${
        formatCount(frame.count, 'record')
      }: height ${place.height}, time ${place.timestamp}, ${place.prevHash.length} bytes of prevHash`
    )
  }

  writeUint64(frame.view, AT.height, place.height)
  writeUint64(frame.view, AT.timestamp, place.timestamp)
  frame.bytes.set(place.prevHash, AT.prevHash)
  const { prefixes, lastHash, leaves } = frame.dataHash == null
    ? linksOf(frame.bytes, place.height, frame.count)
    : linksOfLarge(frame)
  frame.bytes.set(lastHash, AT.lastHash)
  frame.prefixes = prefixes
  frame.leaves = leaves
}

/** Hashes the data of a large frame in another thread, so that `fillFrame` returns immediately. */
export async function hashAhead (frame: Frame): Promise<void> {
  const cursor = new BlockCursor(frame)
  cursor.next()
  const { buffer, byteOffset, length } = cursor.salt
  const salted = new Uint8Array(buffer as ArrayBuffer, byteOffset, length + cursor.dataBytes)
  frame.dataHash = new Uint8Array(await crypto.subtle.digest('SHA-256', salted))
}

function linksOfLarge (frame: Frame): ReturnType<typeof linksOf> {
  const cursor = new BlockCursor(frame)
  cursor.next()
  const lastHash = sha256(hashedHeader(encodeProofBlock(cursor, false), frame.height, cursor.dataHash, frame.prevHash))
  const prefixes = Uint32Array.from({ length: PREFIX_WORDS }, (_, word) => dataViewOf(lastHash).getUint32(4 * word))

  return { lastHash, prefixes, leaves: lastHash.subarray(0, leavesBelow(frame.end, frame.height) * HASH_BYTES) }
}

/**
 * Returns true if the frame's chain, computed block by block from its `prevHash`, ends in its `lastHash`. If so, it
 * keeps the prefixes of the hashes. The caller checks that the frame follows on the previous one (`follows`).
 */
export function verifyFrame (frame: Frame): boolean {
  if (frame.prefixes == null) {
    const { prefixes, lastHash, leaves } = linksOf(frame.bytes, frame.height, frame.count, undefined, frame.hints)
    if (!bytesEqual(frame.lastHash, lastHash)) {
      return false
    }
    frame.prefixes = prefixes
    frame.leaves = leaves
  }

  return true
}

/** Like `verifyFrame`, but keeps the whole hashes, which would otherwise be computed again when one is used. */
export function verifyFrameWithHashes (frame: Frame): boolean {
  const hashes = allocate(frame.count * HASH_BYTES)
  const { prefixes, lastHash, leaves } = linksOf(frame.bytes, frame.height, frame.count, hashes)
  const isValid = bytesEqual(frame.lastHash, lastHash)
  if (isValid) {
    Object.assign(frame, { prefixes, leaves, hashes })
  }

  return isValid
}

/** Like `verifyFrame`, for readers: it keeps the whole hashes for as long as the process uses those of its frames. */
export function verifyReadFrame (frame: Frame): boolean {
  return frame.prefixes == null && areHashesWanted() ? verifyFrameWithHashes(frame) : verifyFrame(frame)
}

/**
 * Does the work of `verifyFrame` in another thread if the frame is large, so that a later call returns immediately.
 * Leaves everything else to that call: small frames, invalid ones, and platforms without threads. The frame must not
 * change meanwhile.
 */
export async function verifyAhead (frame: Frame): Promise<void> {
  if (frame.length < VERIFY_AHEAD_BYTES_MIN || frame.prefixes != null) {
    return
  }
  const links = await linksLater(frame.bytes, frame.height, frame.count)
  if (links != null && bytesEqual(frame.lastHash, links.lastHash)) {
    frame.prefixes = links.prefixes
    frame.leaves = links.leaves
    frame.hashes = links.hashes
  }
}

/** Returns why `frame` can't follow on a block with this hash, height and time; undefined if it can. */
export function follows (frame: Frame, end: Height, lastHash: Uint8Array, timestamp: Timestamp): string | undefined {
  if (frame.height !== end) {
    return `height ${frame.height} doesn't follow on ${end}`
  }
  if (!bytesEqual(frame.prevHash, lastHash)) {
    return 'prevHash is not the hash of the block before'
  }
  if (frame.timestamp < timestamp) {
    return `time ${frame.timestamp} is before ${timestamp}`
  }

  return undefined
}

function isPlace ({ height, timestamp, prevHash }: FramePosition, count: number): boolean {
  return Number.isSafeInteger(height + count) && height >= 0 &&
    Number.isSafeInteger(timestamp) && timestamp >= 0 && prevHash.length === HASH_BYTES
}
