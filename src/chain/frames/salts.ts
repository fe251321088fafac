/**
 * Derives the salts of a frame's blocks from one random seed, in such a way that the XOR of all salts is that seed
 * (`docs/reference/formats.md`).
 *
 * So any node can compute the seed from a complete frame, and a pack stores only the seed instead of all salts. An
 * erasure removes a block's salt. The remaining salts reveal neither that salt nor the seed, so the erased data can't
 * be guessed from its hash.
 */
import { InvariantError } from '../../base/errors.js'
import { BlockCursor } from './frame.js'
import { SALT_BYTES_MIN, saltBytesOf } from './frame-layout.js'
import { encryptBlocks, nativePacks } from '../platform/native.js'
import { formatCount } from '../../base/format-count.js'
import type { Clock } from '../../base/clock.js'
import type { Frame } from './frame.js'

export const SEED_BYTES = SALT_BYTES_MIN

const drawn = new Uint8Array(new ArrayBuffer(SEED_BYTES))

/**
 * Returns `count` salts of 16 bytes. Each salt is AES-128(seed, index), except for the last salt, which is chosen so
 * that the XOR of all salts is the seed.
 */
export function saltsOf (seed: Uint8Array, count: number): Uint8Array {
  const salts = new Uint8Array(SEED_BYTES * count)
  const lastAt = salts.length - SEED_BYTES
  for (let index = 0; index < count - 1; index++) {
    salts[SEED_BYTES * index] = index
    salts[SEED_BYTES * index + 1] = index >>> 8
  }
  if (count > 1) {
    salts.set(encryptBlocks(seed, salts.subarray(0, lastAt)))
  }
  salts.set(seed, lastAt)
  for (let at = 0; at < lastAt; at++) {
    salts[lastAt + at % SEED_BYTES]! ^= salts[at]!
  }

  return salts
}

/**
 * Returns the seed of a frame's salts, which is the XOR of the first 16 bytes of each salt. The result is only a real
 * seed if a `FrameBuilder` has generated all of these salts.
 */
export function seedOf (frame: Frame): Uint8Array {
  const seed = new Uint8Array(SEED_BYTES)
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    const { salt } = cursor
    for (let at = 0; at < SEED_BYTES; at++) {
      seed[at]! ^= salt[at] ?? 0
    }
  }

  return seed
}

/**
 * Draws a random seed, and writes the salts that are derived from it into `count` blocks, the first of which begins at
 * the offset `at`. Each block has `perBlock` bytes before its salt.
 */
export function drawSalts (
  frame: Uint8Array,
  at: number,
  count: number,
  perBlock: number,
  clock: Pick<Clock, 'fillRandom'>
): void {
  clock.fillRandom(drawn, 0, SEED_BYTES)
  if (nativePacks == null || count === 1) {
    spreadSalts(frame, at, perBlock, count === 1 ? drawn : saltsOf(drawn, count))
  } else if (!nativePacks.salt(frame, at, count, perBlock, drawn)) {
    throw new InvariantError(`the salts of ${formatCount(count, 'record')} could not be drawn`)
  }
  drawn.fill(0) // The seed is wiped, because it would reveal the salts of blocks that are erased later.
}

/**
 * Writes one salt of 16 bytes into each block from the offset `from` on. If a block's salt field is longer than 16
 * bytes, the rest of the field is filled with zeros.
 */
export function spreadSalts (frame: Uint8Array, from: number, perBlock: number, salts: Uint8Array): void {
  for (let at = from, saltAt = 0; saltAt < salts.length; saltAt += SEED_BYTES) {
    const size = frame[at]! | frame[at + 1]! << 8 | frame[at + 2]! << 16
    at += perBlock
    for (let index = 0, length = saltBytesOf(size); index < length; index++) {
      frame[at++] = index < SEED_BYTES ? salts[saltAt + index]! : 0
    }
    at += size
  }
}
