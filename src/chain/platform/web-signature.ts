import { publicKeyOf } from '../ids.js'
import type { VerifySignature } from '../seals/certificate.js'

/**
 * Verifies signatures with the platform's WebCrypto: for browsers and other platforms without a faster way. Also
 * returns false if the peer id contains no Ed25519 key.
 *
 * @throws {DOMException} on a platform whose WebCrypto doesn't support Ed25519
 */
export const verifyWithWebCrypto: VerifySignature = async (peerId, bytes, signature) => {
  const key = publicKeyOf(peerId)
  if (key == null) {
    return false
  }
  const { subtle } = globalThis.crypto
  const imported = await subtle.importKey('raw', Uint8Array.from(key), 'Ed25519', false, ['verify'])

  return await subtle.verify('Ed25519', imported, Uint8Array.from(signature), Uint8Array.from(bytes))
}
