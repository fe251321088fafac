/**
 * The form of a bucket's pairs in a file: for each pair, its hash in 7 bytes, and the distance from the previous
 * ordinal as a varint. Most pairs take 8 or 9 bytes. Zeros fill the last word.
 */
import { invariant } from '../../base/errors.js'
import { PAIR_WORDS } from './key-pairs.js'

export const HASH_BYTES = 7
const VARINT_BYTES_MAX = 5
const WORD_BYTES = 4

/** @param pairs - in the order of their ordinals */
export function packPairs (pairs: Uint32Array): Uint32Array {
  const bytesMax = pairs.length / PAIR_WORDS * (HASH_BYTES + VARINT_BYTES_MAX)
  const view = new DataView(new ArrayBuffer(bytesMax))
  let length = 0
  let previous = 0
  for (let at = 0; at < pairs.length; at += PAIR_WORDS) {
    view.setUint32(length, pairs[at]!, true)
    view.setUint32(length + WORD_BYTES, pairs[at + 1]!, true) // The varint replaces its last byte, which is zero.
    length += HASH_BYTES
    let distance = pairs[at + 2]! - previous
    invariant(distance >= 0, () => `a bucket's ordinals fall by ${-distance}`)
    previous = pairs[at + 2]!
    for (; distance >= 0x80; distance >>>= 7) {
      view.setUint8(length++, distance | 0x80)
    }
    view.setUint8(length++, distance)
  }

  return new Uint32Array(view.buffer, 0, Math.ceil(length / WORD_BYTES))
}

/** @param words - a result of `packPairs` */
export function unpackPairs (words: Uint32Array): Uint32Array {
  const view = new DataView(words.buffer, words.byteOffset, words.byteLength)
  const pairs = new Uint32Array(PAIR_WORDS * Math.floor(words.byteLength / (HASH_BYTES + 1)))
  let length = 0
  let ordinal = 0
  for (let at = 0; at + HASH_BYTES < words.byteLength; length += PAIR_WORDS) {
    pairs[length] = view.getUint32(at, true)
    pairs[length + 1] = view.getUint32(at + WORD_BYTES, true) & 0xff_ffff
    at += HASH_BYTES
    for (let unit = 1, hasMore = true; hasMore; unit *= 0x80) {
      const byte = view.getUint8(at++)
      ordinal += (byte & 0x7f) * unit
      hasMore = byte >= 0x80
    }
    pairs[length + 2] = ordinal
  }

  return pairs.subarray(0, length)
}
