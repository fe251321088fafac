/** The offsets of the fields of a pack (`docs/reference/formats.md`). */
import { InvalidFrameError } from '../base/errors.js'
import { AT } from './frame-layout.js'

/** `CTNP` */
export const PACK_MAGIC = 0x504e5443
/** bytes of a pack's header */
export const PACK_HEADER_BYTES = 36

/** Length, count and height are where a frame has them. */
export const PACK_AT = {
  form: 4,
  codec: 5,
  isSideCompressed: 6,
  reserved: 7,
  length: AT.length,
  count: AT.count,
  height: AT.height,
  framesBytes: 24,
  sideBytes: 28,
  checksum: 32
} as const

/** what the blocks are in the pack's batch, by the pack's form; form 0 has no batch */
export const FORMS = [undefined, 'bytes', 'records'] as const

/** Returns the most bytes that Kafka's records can take for frames of this length: only long headers grow, by 1/64. */
export function recordsBytesMax (framesBytes: number): number {
  return framesBytes + (framesBytes >>> 6)
}

export function invalidPack (what: string, at: number): InvalidFrameError {
  return new InvalidFrameError(`its pack ${what}`, at)
}
