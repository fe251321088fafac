import { signerOfSeed } from '../../client/seed-signer.js'

const KEY_BYTES = 32

/**
 * The peer id of clients that don't log in. Its key consists of zeros and isn't secret, so these clients may only do
 * what is granted to everyone.
 */
export const ANONYMOUS = signerOfSeed(new Uint8Array(KEY_BYTES)).peerId
