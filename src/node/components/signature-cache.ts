import { createHash } from 'node:crypto'
import { lruCache } from '../../base/lru-cache.js'
import type { VerifySignature } from '../../chain/index.js'

/** how many valid signatures are remembered. That is enough for the seals of hundreds of segments that end together */
export const CACHED_SIGNATURES_MAX = 2_048

/**
 * Returns a verifier that remembers the latest valid signatures. A node receives the certificate of one seal in several
 * messages, and hashing a signature with its key and its bytes costs much less than verifying it again.
 */
export function withSignatureCache (verify: VerifySignature): VerifySignature {
  const valid = lruCache<string, true>(CACHED_SIGNATURES_MAX)

  return (peerId, bytes, signature) => {
    const head = JSON.stringify([peerId, signature.length])
    const key = createHash('sha256').update(head).update(signature).update(bytes).digest('base64')
    const result = valid.get(key) ?? verify(peerId, bytes, signature)
    if (result === true) {
      valid.set(key, true)
    }

    return result
  }
}
