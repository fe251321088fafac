/** Replaces `signatures.ts` in browsers. */
import { publicKeyFromRaw } from '@libp2p/crypto/keys'
import { publicKeyOf, verifyWithWebCrypto } from '../chain/index.js'
import type { VerifySignature } from '../chain/index.js'

/** Uses WebCrypto. Browsers withhold it from pages without TLS, where libp2p verifies in JavaScript instead. */
export const verifySignature: VerifySignature = async (peerId, bytes, signature) => {
  if ('subtle' in globalThis.crypto) {
    return await verifyWithWebCrypto(peerId, bytes, signature)
  }
  const key = publicKeyOf(peerId)
  try {
    return key != null && await publicKeyFromRaw(key).verify(bytes, signature)
  } catch {
    return false // the signature has another length
  }
}
