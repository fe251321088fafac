import portable from 'crc-32/crc32c.js'
import { addon } from './addon.js'

/**
 * the fast implementation in `native/crc32c.c`; undefined without the addon, or if the processor has no instruction for
 * CRC-32C
 */
const native = addon.checksums as { crc32c(bytes: Uint8Array, before: number): number } | undefined

/**
 * Returns the CRC-32C of the bytes (RFC 3720, section 12.1), as an unsigned number.
 *
 * @param before - the checksum of earlier data. The result then covers that data followed by `bytes`
 */
export function crc32c (bytes: Uint8Array, before = 0): number {
  return native?.crc32c(bytes, before) ?? portable.buf(bytes, before) >>> 0
}
