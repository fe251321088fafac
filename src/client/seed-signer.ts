/**
 * Signs with the Ed25519 key of a seed, using Node's own cryptography. A browser's build uses `web-seed-signer.ts`
 * instead.
 */
import { createPrivateKey, createPublicKey, sign } from 'node:crypto'
import { concat, fromBase64Url, fromHex, peerIdOfKey } from '../chain/index.js'
import type { Signer } from '../chain/index.js'

/** header of a 32-byte Ed25519 private key in PKCS #8 */
const PKCS8_PREFIX = fromHex('302e020100300506032b657004220420')

/** @param seed - the 32 bytes of the private key */
export function signerOfSeed (seed: Uint8Array): Signer {
  const key = createPrivateKey({ key: Buffer.from(concat([PKCS8_PREFIX, seed])), format: 'der', type: 'pkcs8' })
  const { x } = createPublicKey(key).export({ format: 'jwk' })

  return { peerId: peerIdOfKey(fromBase64Url(x!)), sign: bytes => sign(null, bytes, key) }
}
