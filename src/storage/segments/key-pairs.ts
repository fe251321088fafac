/**
 * The pairs of a hash and an ordinal, which key indexes and their summaries consist of. A hash has 53 bits, so that it
 * is an exact number. A pair is three words: the hash's first 32 bits, its other 21 bits, and the ordinal.
 */

export const PAIR_WORDS = 3
/** the hash that no key and no header has. Its ordinals may have any hash */
export const ANY_HASH = 0
const SECOND_WORD_RANGE = 2 ** 21

/** Returns the hash of a key or a header, given its SHA-256 in hex: the first 53 bits, or 1 if these are zero. */
export function indexHashOf (digest: string): number {
  return indexHashOfWords(Number.parseInt(digest.slice(0, 8), 16), Number.parseInt(digest.slice(8, 16), 16))
}

/** Like `indexHashOf`, given the first two big-endian words of the SHA-256. */
export function indexHashOfWords (first: number, second: number): number {
  return first * SECOND_WORD_RANGE + (second >>> 11) || 1
}

export function firstWordOf (hash: number): number {
  return Math.floor(hash / SECOND_WORD_RANGE)
}

/** Returns the hash of the pair that begins at a word. */
export function hashAt (pairs: Uint32Array, at: number): number {
  return pairs[at]! * SECOND_WORD_RANGE + pairs[at + 1]!
}

/** Returns the ordinal of the pair that begins at a word. */
export function ordinalAt (pairs: Uint32Array, at: number): number {
  return pairs[at + 2]!
}

export function pairOf (hash: number, ordinal: number): [number, number, number] {
  return [firstWordOf(hash), secondWordOf(hash), ordinal]
}

/** Writes the pair that begins at a word. */
export function setPair (pairs: Uint32Array, at: number, hash: number, ordinal: number): void {
  pairs[at] = firstWordOf(hash)
  pairs[at + 1] = secondWordOf(hash)
  pairs[at + 2] = ordinal
}

function secondWordOf (hash: number): number {
  return hash & SECOND_WORD_RANGE - 1
}

/** Divides all hashes into `count` equal ranges, and returns the number of the range with this first word. */
export function rangeOfWord (firstWord: number, count: number): number {
  return Math.floor(firstWord / 2 ** 32 * count)
}

/** Returns a copy of the pairs for which `keeps` returns true. It gets the word at which a pair begins. */
export function filterPairs (pairs: Uint32Array, keeps: (at: number) => boolean): Uint32Array {
  const kept = new Uint32Array(pairs.length)
  let length = 0
  for (let at = 0; at < pairs.length; at += PAIR_WORDS) {
    if (keeps(at)) {
      copyPair(pairs, at, kept, length)
      length += PAIR_WORDS
    }
  }

  return kept.subarray(0, length)
}

export function copyPair (source: Uint32Array, from: number, target: Uint32Array, to: number): void {
  target[to] = source[from]!
  target[to + 1] = source[from + 1]!
  target[to + 2] = source[from + 2]!
}
