/** The header of a pack (`docs/reference/formats.md`). */
import { InvalidFrameError } from '../../base/errors.js'
import { AT } from '../frames/frame-layout.js'
import { quickBytes } from '../platform/native.js'
import { readUint64 } from '../numbers.js'
import type { Codec } from './codecs.js'
import type { Height } from '../numbers.js'
import type { Content } from '../pb/field-types.js'

/** `CTNP` */
export const PACK_MAGIC = 0x504e5443
/** bytes of a pack's header */
export const PACK_HEADER_BYTES = 36

/**
 * The offsets of the fields in a pack's header. Length, count and height have the same offsets as in a frame's header.
 */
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

/**
 * the content type of a pack's Kafka batch, by the number in the header's field `form`. A pack of form 0 has no batch
 */
export const FORMS = [undefined, 'bytes', 'records'] as const

/** A pack, with the fields of its header. */
export class Pack {
  /** the encoded pack. It is always shorter than its frames, so every size limit for frames also holds for packs */
  readonly bytes: Uint8Array
  /** height of the first block */
  readonly height: Height
  /** number of blocks */
  readonly count: number
  /** the size of the frames once they are unpacked */
  readonly framesBytes: number
  /** how the producer had compressed the records */
  readonly codec: Codec
  /** the content type of the blocks in the pack's Kafka batch; undefined if the pack has no batch */
  readonly content: Content | undefined
  /** the CRC-32C of the frames that came out of this pack, if this process has unpacked it to store it */
  framesChecksum: number | undefined

  /** Doesn't check `bytes`: use `parsePack` for untrusted bytes. */
  constructor (bytes: Uint8Array) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.bytes = quickBytes(bytes)
    this.height = readUint64(view, PACK_AT.height)
    this.count = view.getUint32(PACK_AT.count, true)
    this.framesBytes = view.getUint32(PACK_AT.framesBytes, true)
    this.codec = view.getUint8(PACK_AT.codec)
    this.content = FORMS[view.getUint8(PACK_AT.form)]
  }

  /** bytes of the pack, including its header */
  get length (): number {
    return this.bytes.length
  }

  /** height after the last block */
  get end (): Height {
    return this.height + this.count
  }
}

/**
 * Returns the maximum number of bytes that frames of this length can take as Kafka records. Only records with long
 * headers grow in that conversion, by at most 1/64.
 */
export function recordsBytesMax (framesBytes: number): number {
  return framesBytes + (framesBytes >>> 6)
}

export function invalidPack (what: string, at: number): InvalidFrameError {
  return new InvalidFrameError(`its pack ${what}`, at)
}
