/** Verifies peers' signatures. Browsers get `web-signatures.ts` instead, which uses their faster WebCrypto. */
import { isSignedBy } from '../chain/platform/ed25519.js'
import type { VerifySignature } from '../chain/index.js'

/**
 * Verifies a signature with the public key that an Ed25519 peer id contains. Also returns false if the id is invalid.
 */
export const verifySignature: VerifySignature = isSignedBy
