/**
 * Verifies peers' signatures with the keys in their ids. Uses Node's own cryptography, so that programs that only read
 * and verify don't load libp2p. Key objects are cached, because creating one costs as much as using it.
 */
import { createPublicKey, verify } from 'node:crypto'
import { lruCache } from '../../base/lru-cache.js'
import { toBase64Url } from '../bytes.js'
import { publicKeyOf } from '../ids.js'
import type { KeyObject } from 'node:crypto'

/** most cached public keys: more than a cluster has nodes, but few enough that an attacker can't exhaust memory */
const PUBLIC_KEYS_MAX = 4096

type VerifyInThread = (peerId: string, bytes: Uint8Array, signature: Uint8Array) => Promise<boolean>

const publicKeys = lruCache<string, KeyObject>(PUBLIC_KEYS_MAX)

/**
 * Verifies a signature with the public key that an Ed25519 peer id contains. Also returns false if the id is invalid.
 */
export function isSignedBy (peerId: string, bytes: Uint8Array, signature: Uint8Array): boolean {
  const key = keyOf(peerId)

  return key != null && verify(null, bytes, key, signature)
}

/** Works like `isSignedBy`, in Node's thread pool. Browsers lack it. */
export const isSignedByInThread: VerifyInThread | undefined = (peerId, bytes, signature) =>
  new Promise(resolve => {
    const key = keyOf(peerId)
    if (key == null) {
      resolve(false)
    } else {
      verify(null, bytes, key, signature, (err, isValid) => resolve(err == null && isValid))
    }
  })

function keyOf (peerId: string): KeyObject | undefined {
  const known = publicKeys.get(peerId)
  const raw = known == null ? publicKeyOf(peerId) : undefined
  if (raw == null) {
    return known
  }

  const key = createPublicKey({
    format: 'jwk',
    key: { kty: 'OKP', crv: 'Ed25519', x: toBase64Url(raw) }
  })
  publicKeys.set(peerId, key)

  return key
}
