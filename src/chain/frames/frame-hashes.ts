/** Computes the hashes of a frame's blocks, natively where possible. */
import { InvariantError } from '../../base/errors.js'
import { allocate, allocateShared, nativeChain } from '../platform/native.js'
import { leavesBelow, PREFIX_WORDS, pureChain } from './pure-chain.js'
import { HASH_BYTES } from '../platform/sha256.js'
import type { Height } from '../numbers.js'

export const frameChain = nativeChain ?? pureChain

/** The hashes that nodes keep of a frame. */
export interface Links {
  /** the first 8 bytes of each block's hash, as two big-endian words */
  readonly prefixes: Uint32Array
  readonly lastHash: Uint8Array
  /** the hashes of the blocks before each multiple of 16 in height, side by side */
  readonly leaves: Uint8Array
}

const NO_LEAVES = new Uint8Array(0)
/**
 * number of frames whose whole hashes `linksLater` keeps after those of one were used: more than a read has in flight
 */
export const KEPT_FRAMES = 16

/**
 * Keeping whole hashes slows down readers that never use them by a sixth, and computing them again doubles the hashing
 * of those that use all, such as publishers. So they are kept for as long as the process uses them.
 */
let framesToKeep = 0

/** Records that the whole hashes of a frame are used. */
export function noteHashesUsed (): void {
  framesToKeep = KEPT_FRAMES
}

/** Returns true if the whole hashes of the next frame that is read will probably be used. Call it once per frame. */
export function areHashesWanted (): boolean {
  return framesToKeep > 0 && framesToKeep-- > 0
}

/**
 * Computes the chain from the frame's own header.
 *
 * @param hashes - receives the whole hash of each block
 * @param hints - the frame's `hints`
 */
export function linksOf (
  frame: Uint8Array,
  height: Height,
  count: number,
  hashes?: Uint8Array,
  hints?: Uint8Array
): Links {
  const links = newLinks(height, count)
  link(frame, links.lastHash, links.prefixes, hashes, links.leaves, hints)

  return links
}

/**
 * Like `linksOf`, in another thread, and with the whole hashes if they will probably be used. Returns undefined if the
 * platform has no threads, or the frame isn't valid.
 */
export async function linksLater (
  frame: Uint8Array,
  height: Height,
  count: number
): Promise<(Links & { readonly hashes: Uint8Array | undefined }) | undefined> {
  const { lastHash, prefixes, leaves } = newLinks(height, count)
  const hashes = areHashesWanted() ? allocate(count * HASH_BYTES) : undefined
  const isLinked = await frameChain.linkLater?.(frame, lastHash, prefixes, leaves, hashes)

  return isLinked === true ? { lastHash, prefixes, leaves, hashes } : undefined
}

function newLinks (height: Height, count: number): Links {
  const leavesAt = HASH_BYTES + count * PREFIX_WORDS * Uint32Array.BYTES_PER_ELEMENT
  const leafBytes = leavesBelow(height + count, height) * HASH_BYTES
  const { buffer, byteOffset } = allocateShared(leavesAt + leafBytes)

  return {
    lastHash: new Uint8Array(buffer, byteOffset, HASH_BYTES),
    prefixes: new Uint32Array(buffer, byteOffset + HASH_BYTES, count * PREFIX_WORDS),
    leaves: leafBytes === 0 ? NO_LEAVES : new Uint8Array(buffer, byteOffset + leavesAt, leafBytes)
  }
}

/** Like `linksOf`, but returns the whole hash of each block. */
export function hashesOf (frame: Uint8Array, count: number): Uint8Array {
  const hashes = allocate(count * HASH_BYTES)
  link(frame, new Uint8Array(HASH_BYTES), undefined, hashes)

  return hashes
}

/**
 * Returns the key hash of each block of a frame of records, 0 for blocks without a key. @throws {InvariantError} if
 * they aren't records, which no master accepts
 */
export function keysOf ({ bytes, count }: { readonly bytes: Uint8Array, readonly count: number }): Int32Array {
  const keys = new Int32Array(count)
  if (!frameChain.keys(bytes, keys)) {
    throw new InvariantError('a frame has blocks that are no records')
  }

  return keys
}

function link (
  frame: Uint8Array,
  lastHash: Uint8Array,
  prefixes?: Uint32Array,
  hashes?: Uint8Array,
  leaves?: Uint8Array,
  hints?: Uint8Array
): void {
  if (!frameChain.link(frame, lastHash, prefixes, hashes, leaves, hints)) {
    throw new InvariantError(`${frame.length} bytes were treated as a frame, but their blocks don't match their header`)
  }
}
