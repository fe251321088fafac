/**
 * Converts between ids and their hashes, and remembers the recent ones. Nearly every message names a stream or a
 * segment. A remembered id is also the same string each time, which a `Map` finds without hashing it again.
 */
import { bytesEqual } from '../bytes.js'
import { hashToId, idToHash } from '../ids.js'

const RECENT_MAX = 256

interface RecentId {
  readonly id: string
  readonly hash: Uint8Array
}

/** by the first byte of the hash */
const ids = Array.from<RecentId | undefined>({ length: RECENT_MAX })
const hashes = new Map<string, Uint8Array>()

/** Works like `idToHash`, but callers share the result, and must not change it. */
export function sharedHashOf (id: string): Uint8Array {
  let hash = hashes.get(id)
  if (hash == null) {
    hash = idToHash(id)
    if (hashes.size === RECENT_MAX) {
      hashes.clear()
    }
    hashes.set(id, hash)
  }

  return hash
}

/** Works like `hashToId`. */
export function sharedIdOf (hash: Uint8Array): string {
  let recent = ids[hash[0]!]
  if (recent == null || !bytesEqual(recent.hash, hash)) {
    recent = { id: hashToId(hash), hash: new Uint8Array(hash) }
    ids[hash[0]!] = recent
  }

  return recent.id
}
