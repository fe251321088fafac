/** Chooses the partition of a record. */

/** number of consecutive records without a key that go to one partition, so that they share frames */
const STICKY_RECORDS = 1024

/** the constants of MurmurHash2, and the seed that Kafka uses */
const SEED = 0x9747b28c
const MULTIPLIER = 0x5bd1e995

/** Returns the partition of a key among `count`, as Kafka's Java client chooses it. */
export function partitionOfKey (key: Uint8Array, count: number): number {
  return (murmur2(key) & 0x7fffffff) % count
}

/**
 * Returns the partition of a record without a key. It depends only on the arguments, so a writer that sends the record
 * again chooses the same one.
 *
 * @param first - a number that differs between writers, so that they don't all begin with partition 0
 */
export function partitionOfSequence (sequence: number, first: number, count: number): number {
  return (first + Math.floor(sequence / STICKY_RECORDS)) % count
}

function murmur2 (bytes: Uint8Array): number {
  const { length } = bytes
  let hash = SEED ^ length
  let at = 0
  for (; at + 4 <= length; at += 4) {
    const word = Math.imul(bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24, MULTIPLIER)
    hash = Math.imul(hash, MULTIPLIER) ^ Math.imul(word ^ word >>> 24, MULTIPLIER)
  }
  if (at < length) {
    for (let shift = 0; at < length; at++, shift += 8) {
      hash ^= bytes[at]! << shift
    }
    hash = Math.imul(hash, MULTIPLIER)
  }
  hash = Math.imul(hash ^ hash >>> 13, MULTIPLIER)

  return hash ^ hash >>> 15
}
