/** Replaces `ed25519.ts` in browsers. It verifies in JavaScript, because WebCrypto only works asynchronously. */
import { ed25519 } from '@noble/curves/ed25519.js'
import { publicKeyOf } from '../ids.js'

/** Verifies a signature of 64 bytes with the public key in a peer id. Also returns false if the id is invalid. */
export function isSignedBy (peerId: string, bytes: Uint8Array, signature: Uint8Array): boolean {
  const key = publicKeyOf(peerId)

  return key != null && ed25519.verify(signature, bytes, key, { zip215: false })
}

export const isSignedByInThread = undefined
