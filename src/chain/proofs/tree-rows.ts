/** Hashes the leaves and nodes of a Merkle tree (RFC 6962), a row at a time. */
import { dataViewOf } from '../numbers.js'
import { copyHash, ranges, ROW_WORDS } from '../ranges.js'
import { HASH_BYTES } from '../platform/sha256.js'

/** the first byte of what is hashed */
const LEAF = 0
const NODE = 1
/** most messages that are hashed in one call */
const GROUP = 256

const input = new Uint8Array(GROUP * (1 + 2 * HASH_BYTES))
const inputView = dataViewOf(input)
const rows = new Uint32Array(GROUP * ROW_WORDS)

/** Writes the leaf hash of each entry of 32 bytes. */
export function hashLeaves (entries: Uint8Array, hashes: Uint8Array): void {
  hashRow(LEAF, HASH_BYTES, entries, hashes)
}

/** Writes the hash of the node above each two hashes. `hashes` may begin where `children` does. */
export function hashNodes (children: Uint8Array, hashes: Uint8Array): void {
  hashRow(NODE, 2 * HASH_BYTES, children, hashes)
}

function hashRow (prefix: number, messageBytes: number, messages: Uint8Array, hashes: Uint8Array): void {
  const source = dataViewOf(messages)
  const count = Math.floor(messages.length / messageBytes)
  for (let done = 0; done < count; done += GROUP) {
    const group = Math.min(GROUP, count - done)
    for (let index = 0; index < group; index++) {
      const to = index * (1 + messageBytes)
      input[to] = prefix
      for (let at = 0; at < messageBytes; at += HASH_BYTES) {
        copyHash(source, (done + index) * messageBytes + at, inputView, to + 1 + at)
      }
      rows[index * ROW_WORDS] = to
      rows[index * ROW_WORDS + 1] = 1 + messageBytes
      rows[index * ROW_WORDS + 2] = (done + index) * HASH_BYTES
    }
    ranges.hash(input, rows, hashes, group)
  }
}
