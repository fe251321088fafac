/**
 * Replaces `sha256.ts` in browsers and on other platforms without Node: WebCrypto only hashes asynchronously, which is
 * too slow for a long chain.
 */
import { sha256 as digest } from '@noble/hashes/sha2.js'
import { toHex } from '../bytes.js'

export const HASH_BYTES = 32

export function sha256 (bytes: Uint8Array): Uint8Array {
  return digest(bytes)
}

export function sha256Hex (bytes: Uint8Array): string {
  return toHex(digest(bytes))
}

export function sha256Into (bytes: Uint8Array, target: Uint8Array, at: number): void {
  target.set(digest(bytes), at)
}
