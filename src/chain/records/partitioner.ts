/** Chooses the partition of a record. */
import { idOfRecord, keyRangeOfRecord } from './records.js'

/** number of consecutive records without a key that go to one partition, so that they share frames */
const STICKY_RECORDS = 1024

/** the constants of MurmurHash2, and the seed that Kafka uses */
const SEED = 0x9747b28c
const MULTIPLIER = 0x5bd1e995

/** Returns the partition of a key among `count`, as Kafka's Java client chooses it. */
export function partitionOfKey (key: Uint8Array, count: number): number {
  return murmur2(key, 0, key.length) % count
}

/** Returns the partition of an encoded record's key; undefined if it has none. */
export function partitionOfRecord (record: Uint8Array, count: number): number | undefined {
  const key = keyRangeOfRecord(record)

  return key == null ? undefined : murmur2(record, key.from, key.to) % count
}

/** Returns the partition of a record with an id. Without a key, the id decides, so that all repeats meet there. */
export function partitionOfId (record: Uint8Array, count: number): number {
  return partitionOfRecord(record, count) ?? partitionOfKey(idOfRecord(record)!, count)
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

/** Returns the lower 31 bits of the hash of the bytes in `[from, to)`. */
function murmur2 (bytes: Uint8Array, from: number, to: number): number {
  let hash = SEED ^ (to - from)
  let at = from
  for (; at + 4 <= to; at += 4) {
    const word = Math.imul(bytes[at]! | bytes[at + 1]! << 8 | bytes[at + 2]! << 16 | bytes[at + 3]! << 24, MULTIPLIER)
    hash = Math.imul(hash, MULTIPLIER) ^ Math.imul(word ^ word >>> 24, MULTIPLIER)
  }
  if (at < to) {
    for (let shift = 0; at < to; shift += 8) {
      hash ^= bytes[at++]! << shift
    }
    hash = Math.imul(hash, MULTIPLIER)
  }
  hash = Math.imul(hash ^ hash >>> 13, MULTIPLIER)

  return (hash ^ hash >>> 15) & 0x7fffffff
}
