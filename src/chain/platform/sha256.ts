/** SHA-256 by Node's implementation. A browser build uses `web-sha256.ts` instead (`browser` in `package.json`). */
import { hash } from 'node:crypto'

/** length of a hash in bytes */
export const HASH_BYTES = 32

/** Returns the SHA-256 of `bytes` as a new array. */
export function sha256 (bytes: Uint8Array): Uint8Array {
  return hash('sha256', bytes, 'buffer')
}

/** Returns the SHA-256 of `bytes` in hexadecimal digits. That is faster than `sha256`, which allocates a buffer. */
export function sha256Hex (bytes: Uint8Array): string {
  return hash('sha256', bytes, 'hex')
}

/**
 * Writes the SHA-256 of `bytes` into `target` at `at`. For a Buffer it goes through a latin1 string: Node creates that
 * four times as fast as bytes, because nothing is allocated outside V8's heap.
 */
export function sha256Into (bytes: Uint8Array, target: Uint8Array, at: number): void {
  if (Buffer.isBuffer(target)) {
    // the types only know digest encodings, but Node accepts any encoding of Buffer
    target.write(hash('sha256', bytes, 'latin1' as 'hex'), at, HASH_BYTES, 'latin1')
  } else {
    target.set(hash('sha256', bytes, 'buffer'), at)
  }
}
