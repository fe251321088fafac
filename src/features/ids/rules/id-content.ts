/** Compares what was written under an id with what a repeat would write. */
import { bytesEqual, FRAME_BLOCKS_MAX, isZero } from '../../../chain/index.js'
import { CONTENT_HASH_BYTES, contentHashOf, listCountOf } from '../../../chain/records/record-list.js'

/** What is known about the records of an id. It is computed from the records for each search, and never stored. */
export interface IdContent {
  /** the number of records of the list; 1 for a single record */
  readonly total: number
  /** the content hash of each record of the batch, in order. It is zero for a record that is gone */
  readonly hashes: Uint8Array
}

/** A record of a list, and its place in that list, from 0. */
export type ListItem = readonly [place: number, data: Uint8Array]

/** Returns how many records a record with an id claims for its batch, up to the most that a batch can have. */
export function listLengthOf (first: Uint8Array): number {
  return Math.min(listCountOf(first), FRAME_BLOCKS_MAX)
}

/** @param items - the records of a list that still exist, in order, beginning with the record that has the id */
export function idContentOf (items: readonly ListItem[], indexedHeaders: readonly string[]): IdContent {
  const [, first] = items[0]!
  const [lastPlace] = items.at(-1)!
  const hashes = new Uint8Array((lastPlace + 1) * CONTENT_HASH_BYTES)
  for (const [place, data] of items) {
    hashes.set(contentHashOf(data, indexedHeaders), place * CONTENT_HASH_BYTES)
  }

  return { total: listCountOf(first), hashes }
}

/** Returns true if two lists have different lengths, or differ in a record that both still have. */
export function contentsDiffer (first: IdContent, repeat: IdContent): boolean {
  if (first.total !== repeat.total) {
    return true
  }
  const end = Math.min(first.hashes.length, repeat.hashes.length)
  for (let at = 0; at < end; at += CONTENT_HASH_BYTES) {
    const hash = first.hashes.subarray(at, at + CONTENT_HASH_BYTES)
    if (!isZero(hash) && !bytesEqual(hash, repeat.hashes.subarray(at, at + CONTENT_HASH_BYTES))) {
      return true
    }
  }

  return false
}
