/**
 * Derives the salts of a frame's blocks from one random seed, in such a way that the XOR of all salts is that seed
 * (`docs/reference/formats.md`).
 *
 * So any node can compute the seed from a complete frame, and a pack stores only the seed instead of all salts. An
 * erasure removes a block's salt. The remaining salts reveal neither that salt nor the seed, so the erased data can't
 * be guessed from its hash.
 */
import { BlockCursor } from './frame.js'
import { FRAME_HEADER_BYTES, SALT_BYTES_MIN, saltBytesOf } from './frame-layout.js'
import { dataViewOf } from '../numbers.js'
import { allocateShared, encryptBlocks } from '../platform/native.js'
import type { Clock } from '../../base/clock.js'
import type { Frame } from './frame.js'

export const SEED_BYTES = SALT_BYTES_MIN

const drawn = new Uint8Array(new ArrayBuffer(SEED_BYTES))
/** the indexes from 0 on, in 16 bytes each, as many as were needed so far */
let indexes = new Uint8Array(0)

/**
 * Returns `count` salts of 16 bytes. Each salt is AES-128(seed, index), except for the last salt, which is chosen so
 * that the XOR of all salts is the seed.
 */
export function saltsOf (seed: Uint8Array, count: number): Uint8Array {
  if (count === 1) {
    return seed
  }
  if (indexes.length < SEED_BYTES * count) {
    indexes = new Uint8Array(2 * SEED_BYTES * count)
    const view = dataViewOf(indexes)
    for (let index = 0; index < 2 * count; index++) {
      view.setUint32(SEED_BYTES * index, index, true)
    }
  }
  const salts = encryptBlocks(seed, indexes.subarray(0, SEED_BYTES * count))
  const lastAt = salts.length - SEED_BYTES
  salts.set(seed, lastAt)
  writeSum(salts, dataViewOf(salts), lastAt)

  return salts
}

/** Returns the XOR of salts of 16 bytes. It is their seed if `saltsOf` has derived them. */
export function sumOf (salts: Uint8Array): Uint8Array {
  const sum = allocateShared(SEED_BYTES)
  writeSum(salts, dataViewOf(sum), 0)

  return sum
}

function writeSum (salts: Uint8Array, target: DataView, to: number): void {
  const view = dataViewOf(salts)
  for (let word = 0; word < SEED_BYTES; word += 4) {
    let sum = 0
    for (let at = word; at < salts.length; at += SEED_BYTES) {
      sum ^= view.getInt32(at, true)
    }
    target.setInt32(to + word, sum, true)
  }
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
  const salts = saltsOf(drawn, count)
  spreadSalts(frame, at, perBlock, salts)
  salts.fill(0)
  drawn.fill(0) // The seed is wiped, because it would reveal the salts of blocks that are erased later.
}

/**
 * Writes one salt of 16 bytes into each block from the offset `from` on. If a block's salt field is longer than 16
 * bytes, the rest of the field is filled with zeros.
 */
export function spreadSalts (frame: Uint8Array, from: number, perBlock: number, salts: Uint8Array): void {
  const target = dataViewOf(frame)
  const source = dataViewOf(salts)
  for (let at = from, saltAt = 0; saltAt < salts.length; saltAt += SEED_BYTES) {
    const size = target.getInt32(at, true)
    at += perBlock
    copySalt(source, saltAt, target, at)
    const dataAt = at + saltBytesOf(size)
    for (at += SEED_BYTES; at < dataAt; at++) {
      frame[at] = 0
    }
    at += size
  }
}

/**
 * Copies the first 16 bytes of each salt of a frame without erased blocks and own sequences. Returns false if a longer
 * salt doesn't end in zeros, so that `spreadSalts` wouldn't restore it.
 */
export function gatherSalts ({ bytes, view }: Frame, salts: Uint8Array): boolean {
  const target = dataViewOf(salts)
  let rest = 0
  for (let at = FRAME_HEADER_BYTES, saltAt = 0; saltAt < salts.length; saltAt += SEED_BYTES) {
    const size = view.getInt32(at, true)
    at += 4
    copySalt(view, at, target, saltAt)
    const dataAt = at + saltBytesOf(size)
    for (at += SEED_BYTES; at < dataAt; at++) {
      rest |= bytes[at]!
    }
    at += size
  }

  return rest === 0
}

function copySalt (source: DataView, from: number, target: DataView, to: number): void {
  target.setBigInt64(to, source.getBigInt64(from, true), true)
  target.setBigInt64(to + 8, source.getBigInt64(from + 8, true), true)
}
