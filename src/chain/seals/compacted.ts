/**
 * A survivor is a data block outside its frame, with everything that its hash covers except its height: the id of its
 * segment, the hash before it, and the block as a proof contains it (`docs/reference/formats.md`).
 */
import { BrokenChainError } from '../../base/errors.js'
import { BlockKind, FRAME_HEADER_BYTES } from '../frames/frame.js'
import { FrameBuilder } from '../frames/frame-builder.js'
import { fillFrame } from '../frames/frame-chain.js'
import { PRODUCER_BYTES, saltBytesOf } from '../frames/frame-layout.js'
import { hashToId } from '../ids.js'
import { allocate, viewOf } from '../platform/native.js'
import { hashedHeader, PROVEN } from '../proofs/proof-blocks.js'
import { HASH_BYTES, sha256 } from '../platform/sha256.js'
import type { Codec } from '../packs/codecs.js'
import type { Block, BlockCursor, Frame } from '../frames/frame.js'
import type { SegmentId } from '../ids.js'
import type { Height, Sequence, Timestamp } from '../numbers.js'

const PREV_HASH_AT = HASH_BYTES
const FIELDS_AT = 2 * HASH_BYTES
const SALT_AT = FIELDS_AT + PROVEN.body
/** bytes of a time or a sequence */
const NUMBER_BYTES = 7
const LENGTH_BYTES = 4

/** Returns the size of the survivor of a block with so many bytes of data. */
export function survivorBytesOf (dataBytes: number): number {
  return SALT_AT + saltBytesOf(dataBytes) + dataBytes
}

/**
 * Encodes the data block at a cursor's position. Its frame must be verified, and its data must not be erased.
 *
 * @param segment - the id of the block's segment, 32 bytes
 * @param memory - large enough for the result, which then aliases it @default newly allocated
 */
export function encodeSurvivor (
  segment: Uint8Array,
  cursor: Pick<BlockCursor, 'sequence' | 'dataBytes' | 'index' | 'salt' | 'data'> & {
    readonly frame: Pick<Frame, 'hashBefore' | 'producer' | 'timestamp'>
  },
  memory?: Uint8Array
): Uint8Array {
  const { frame, sequence, dataBytes, index, salt, data } = cursor
  const length = survivorBytesOf(dataBytes)
  const bytes = memory?.subarray(0, length) ?? allocate(length)
  bytes.set(segment)
  bytes.set(frame.hashBefore(index), PREV_HASH_AT)
  bytes.set(frame.producer, FIELDS_AT)
  writeNumber(bytes, FIELDS_AT + PROVEN.timestamp, NUMBER_BYTES, frame.timestamp)
  writeNumber(bytes, FIELDS_AT + PROVEN.sequence, NUMBER_BYTES, sequence)
  writeNumber(bytes, FIELDS_AT + PROVEN.length, LENGTH_BYTES, dataBytes)
  bytes[FIELDS_AT + PROVEN.kind] = BlockKind.data
  bytes.set(salt, SALT_AT)
  bytes.set(data, length - dataBytes)

  return bytes
}

/** A decoded survivor, whose fields alias its bytes. Its hash is computed on demand: compare it to a trusted one. */
export class Survivor implements Block {
  readonly bytes: Uint8Array
  readonly height: Height
  readonly data: Uint8Array
  /** the codec with which the survivor is stored, so that a copy can be compressed too @internal */
  codec: Codec | undefined

  /** @throws {BrokenChainError} if the bytes aren't a survivor */
  constructor (bytes: Uint8Array, height: Height) {
    const dataBytes = bytes.length < SALT_AT ? 0 : readNumber(bytes, FIELDS_AT + PROVEN.length, LENGTH_BYTES)
    if (bytes.length !== survivorBytesOf(dataBytes) || bytes[FIELDS_AT + PROVEN.kind] !== BlockKind.data) {
      throw new BrokenChainError(`${bytes.length} bytes are not the survivor of a data block`, height)
    }
    this.bytes = bytes
    this.height = height
    this.data = viewOf(bytes.buffer, bytes.byteOffset + bytes.length - dataBytes, dataBytes)
  }

  get kind (): BlockKind {
    return BlockKind.data
  }

  get segment (): SegmentId {
    return hashToId(this.bytes.subarray(0, HASH_BYTES))
  }

  /** Returns true if both survivors have the same `segment`, without encoding that id. @internal */
  sharesSegment (other: Survivor): boolean {
    for (let at = 0; at < HASH_BYTES; at++) {
      if (this.bytes[at] !== other.bytes[at]) {
        return false
      }
    }

    return true
  }

  /** microseconds since 1970, by the master's clock */
  get timestamp (): Timestamp {
    return readNumber(this.bytes, FIELDS_AT + PROVEN.timestamp, NUMBER_BYTES)
  }

  get producer (): Uint8Array {
    return this.bytes.subarray(FIELDS_AT, FIELDS_AT + PRODUCER_BYTES)
  }

  get sequence (): Sequence {
    return readNumber(this.bytes, FIELDS_AT + PROVEN.sequence, NUMBER_BYTES)
  }

  get prevHash (): Uint8Array {
    return this.bytes.subarray(PREV_HASH_AT, FIELDS_AT)
  }

  get hash (): Uint8Array {
    const { bytes, height, prevHash } = this

    return sha256(hashedHeader(bytes.subarray(FIELDS_AT, SALT_AT), height, sha256(bytes.subarray(SALT_AT)), prevHash))
  }

  /** Returns the frame that the block would have on its own, with its hash. */
  toFrame (): Frame {
    const { bytes, data, producer, sequence } = this
    const bytesExpected = FRAME_HEADER_BYTES + bytes.length
    const builder = new FrameBuilder({
      producer,
      sequence,
      largeBytesMax: data.length,
      bytesExpected,
      isShortLived: true
    })
    builder.add(data, 0, bytes.subarray(SALT_AT, bytes.length - data.length))
    const frame = builder.finish()
    fillFrame(frame, this)

    return frame
  }

  /** Returns true if both blocks were in the same segment. */
  isBeside ({ bytes }: Survivor): boolean {
    let at = 0
    while (at < HASH_BYTES && bytes[at] === this.bytes[at]) {
      at++
    }

    return at === HASH_BYTES
  }

  get token (): string {
    return `${this.segment}.${hashToId(this.hash)}`
  }
}

function writeNumber (bytes: Uint8Array, at: number, length: number, value: number): void {
  let rest = value
  for (let index = 0; index < length; index++) {
    bytes[at + index] = rest & 0xff
    rest = Math.floor(rest / 0x100)
  }
}

function readNumber (bytes: Uint8Array, at: number, length: number): number {
  let value = 0
  for (let index = length - 1; index >= 0; index--) {
    value = value * 0x100 + bytes[at + index]!
  }

  return value
}
