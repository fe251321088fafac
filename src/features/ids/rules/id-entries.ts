/** The digests of ids, and the entries in which an id log stores them. */
import { HASH_BYTES, ID_BYTES_MAX, idToHash } from '../../../chain/index.js'
import { dataViewOf, readUint64, writeUint64 } from '../../../chain/numbers.js'
import { sha256Into } from '../../../chain/platform/sha256.js'
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'

export const DIGEST_BYTES = 16
const HEIGHT_AT = DIGEST_BYTES + HASH_BYTES
const TIME_AT = HEIGHT_AT + 8
export const ENTRY_BYTES = TIME_AT + 8

/** What remains of a record with an id, even after its erasure. Nothing in it helps to guess the record's data. */
export interface IdEntry {
  readonly digest: Uint8Array
  /** the hash of the record's block */
  readonly hash: Uint8Array
  readonly height: Height
  readonly timestamp: Timestamp
}

/** Computes the digest of an id that has at most `ID_BYTES_MAX` bytes. */
export type DigestOf = (id: Uint8Array) => Uint8Array

/**
 * Returns the function for a stream's digests, which are the first 16 bytes of SHA-256(stream id, id). So an id has the
 * same digest in all partitions of a stream, and another digest in each other stream.
 *
 * @param whole - the id of partition 0
 */
export function digestsFor (whole: StreamId): DigestOf {
  const input = new Uint8Array(HASH_BYTES + ID_BYTES_MAX)
  input.set(idToHash(whole))

  return id => {
    const end = HASH_BYTES + id.length
    const hash = Buffer.allocUnsafe(HASH_BYTES)
    input.set(id, HASH_BYTES)
    sha256Into(input.subarray(0, end), hash, 0)
    input.fill(0, HASH_BYTES, end) // An erasure doesn't reach this buffer.
    return hash.subarray(0, DIGEST_BYTES)
  }
}

/** Returns one of the four 32-bit words of a digest. */
export function wordOf (digest: Uint8Array, index: number): number {
  const at = 4 * index

  return digest[at]! | digest[at + 1]! << 8 | digest[at + 2]! << 16 | digest[at + 3]! << 24
}

export function encodeIdEntries (entries: readonly IdEntry[]): Uint8Array {
  const bytes = new Uint8Array(entries.length * ENTRY_BYTES)
  const view = dataViewOf(bytes)
  for (const [index, { digest, hash, height, timestamp }] of entries.entries()) {
    const at = index * ENTRY_BYTES
    bytes.set(digest, at)
    bytes.set(hash, at + DIGEST_BYTES)
    writeUint64(view, at + HEIGHT_AT, height)
    writeUint64(view, at + TIME_AT, timestamp)
  }

  return bytes
}

/** Returns the complete entries in these bytes, which they alias. */
export function decodeIdEntries (bytes: Uint8Array): IdEntry[] {
  const view = dataViewOf(bytes)
  const entries: IdEntry[] = []
  for (let at = 0; at + ENTRY_BYTES <= bytes.length; at += ENTRY_BYTES) {
    entries.push({
      digest: bytes.subarray(at, at + DIGEST_BYTES),
      hash: bytes.subarray(at + DIGEST_BYTES, at + HEIGHT_AT),
      height: readUint64(view, at + HEIGHT_AT),
      timestamp: readUint64(view, at + TIME_AT)
    })
  }

  return entries
}
