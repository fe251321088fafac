/**
 * Salts of blocks that a producer sends again. Its frame may have other salts than the blocks in the stream, for
 * instance after a restart, so the node returns the stored ones and the producer computes the hashes with them.
 */
import { InvalidFrameError } from '../../base/errors.js'
import { concat } from '../bytes.js'
import { eraseBlock, withErasedFlag } from './erased-form.js'
import { BlockCursor } from './frame.js'
import { HASH_BYTES } from '../platform/sha256.js'
import { joined } from '../heights.js'
import { formatCount } from '../../base/format-count.js'
import type { HeightRange } from './erased-form.js'
import type { Frame } from './frame.js'
import type { Height } from '../numbers.js'

/** Salts of consecutive blocks. */
export interface StoredSalts {
  /** the salt of each block, or the hash of its data if that was erased, one after the other */
  readonly salts: Uint8Array
  /** a bit for each block, lowest first, which is set if its data was erased; shorter if the last ones aren't */
  readonly erased: Uint8Array
}

/** Collects the salts of consecutive stored blocks. */
export class SaltCollector {
  readonly #parts: Uint8Array[] = []
  readonly #erased: number[] = []
  #bytes = 0

  /** number of bytes so far */
  get bytes (): number {
    return this.#bytes
  }

  add (stored: BlockCursor): void {
    const part = stored.isErased ? stored.dataHash : stored.salt
    if (stored.isErased) {
      this.#erased.push(this.#parts.length)
    }
    this.#parts.push(part)
    this.#bytes += part.length
  }

  finish (): StoredSalts {
    const erased = new Uint8Array(Math.ceil(((this.#erased.at(-1) ?? -1) + 1) / 8))
    for (const index of this.#erased) {
      erased[index >> 3]! |= 1 << index % 8
    }

    return { salts: concat(this.#parts), erased }
  }
}

/**
 * Returns the frame with the stored salts, and with the erased form of erased blocks, in the same memory.
 *
 * @throws {InvalidFrameError} if the salts aren't those of the frame's blocks
 */
export function withStoredSalts (frame: Frame, { salts, erased }: StoredSalts): Frame {
  let at = 0
  let hasErased = false

  for (const cursor = new BlockCursor(frame); cursor.next();) {
    const isErased = hasBit(erased, cursor.index)
    const { salt } = cursor
    const length = isErased ? HASH_BYTES : salt.length
    const part = salts.subarray(at, at + length)
    at += length
    if (part.length < length) {
      throw new InvalidFrameError(`there is no stored salt of block ${cursor.index}`, at)
    }
    if (isErased) {
      eraseBlock(cursor, part)
      hasErased = true
    } else {
      salt.set(part)
    }
  }
  if (at !== salts.length) {
    throw new InvalidFrameError(
      `stored salts of ${salts.length} bytes aren't those of ${formatCount(frame.count, 'record')}`,
      0
    )
  }

  return hasErased ? withErasedFlag(frame) : frame
}

/** Returns the heights of the erased ones among `count` blocks that begin at `height`, ascending. */
export function erasedRangesIn ({ erased }: StoredSalts, height: Height, count: number): HeightRange[] {
  const indexes = Array.from({ length: count }, (_, index) => index).filter(index => hasBit(erased, index))

  return joined(indexes.map(index => ({ from: height + index, to: height + index + 1 })))
}

function hasBit (bits: Uint8Array, index: number): boolean {
  return ((bits[index >> 3] ?? 0) & (1 << index % 8)) !== 0
}
