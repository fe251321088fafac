/** Varints of up to 32 bits: seven bits in each byte, the lowest first. Both kinds of records have them. */

const { clz32 } = Math
/** the length of a varint, by the number of its leading zero bits */
const LENGTHS = Uint8Array.from({ length: 33 }, (_, zeros) => Math.max(1, Math.ceil((32 - zeros) / 7)))

/** Returns the number of bytes of a varint. With a table, this is short enough for V8 to always inline it. */
export function varintBytes (value: number): number {
  return LENGTHS[clz32(value)]!
}

/** Writes a varint, and returns the offset after it. */
export function putVarint (bytes: Uint8Array, from: number, value: number): number {
  let at = from
  let left = value
  for (; (left & ~0x7f) !== 0; left >>>= 7) {
    bytes[at++] = left | 0x80
  }
  bytes[at] = left

  return at + 1
}

/** Returns the bits with which Kafka writes a signed number of 32 bits as a varint. */
export function zigzag (value: number): number {
  return value << 1 ^ value >> 31
}
