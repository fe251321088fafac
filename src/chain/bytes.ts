/** Byte helpers for the chain: they work on `Uint8Array`, as fast as the platform allows. */
export {
  allocate,
  allocateShared,
  bytesEqual,
  concat,
  fromBase64,
  fromBase64Url,
  fromHex,
  fromText,
  toBase64,
  toBase64Url,
  toHex,
  toText
} from './platform/native.js'

export function isZero (bytes: Uint8Array, from = 0, to = bytes.length): boolean {
  for (let at = from; at < to; at++) {
    if (bytes[at] !== 0) {
      return false
    }
  }

  return true
}
