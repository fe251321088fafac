/**
 * The variant of `seed-signer.ts` for browsers. It uses a JavaScript implementation of Ed25519, because WebCrypto can
 * only derive a seed's public key asynchronously.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { peerIdOfKey } from '../chain/index.js'
import type { Signer } from '../chain/index.js'

export function signerOfSeed (seed: Uint8Array): Signer {
  return { peerId: peerIdOfKey(ed25519.getPublicKey(seed)), sign: bytes => ed25519.sign(bytes, seed) }
}
