/** Types that `crc-32` lacks. */
declare module 'crc-32/crc32c.js' {
  /** returns a signed number */
  export function buf (bytes: Uint8Array, seed?: number): number
}
