/**
 * A frame contains the blocks of one append, side by side. Its bytes are the same on disk, between nodes and for
 * readers (`docs/reference/formats.md`). A producer makes it with `FrameBuilder`, the master fills in its position in
 * the chain with `fillFrame`, and everyone else checks it with `verifyFrame`.
 */
import { InvariantError } from '../../base/errors.js'
import { bytesEqual, isZero } from '../bytes.js'
import { hashesOf, noteHashesUsed } from './frame-hashes.js'
import {
  AT,
  FLAG_ERASED,
  FLAG_SEQUENCES,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  LENGTH_ERASED,
  LENGTH_MASK,
  PRODUCER_BYTES,
  SALT_BYTES_MIN,
  saltBytesOf
} from './frame-layout.js'
import { quickBytes, viewOf } from '../platform/native.js'
import { readUint64 } from '../numbers.js'
import { HASH_BYTES, sha256 } from '../platform/sha256.js'
import type { Codec } from '../packs/codecs.js'
import type { Height, Sequence, Timestamp } from '../numbers.js'
import type { Pack } from '../packs/pack-layout.js'

export {
  FRAME_BLOCKS_MAX,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  LARGE_BLOCK_BYTES_MAX,
  LARGE_FRAME_BYTES_MAX,
  PRODUCER_BYTES,
  saltBytesOf
} from './frame-layout.js'

export enum BlockKind {
  data = 1,
  seal = 2,
  producers = 4
}

/** most bytes of a block's data that fit a frame of 1 MiB, with or without its own sequence */
export const BLOCK_BYTES_MAX = FRAME_BYTES_MAX - FRAME_HEADER_BYTES - 12 - SALT_BYTES_MIN

export const NO_PRODUCER: Uint8Array = new Uint8Array(PRODUCER_BYTES)
export const ZERO_HASH: Uint8Array = new Uint8Array(HASH_BYTES)

/** One block, as a view into its frame: `data`, `hash` and `prevHash` alias the frame's memory. */
export interface Block {
  readonly kind: BlockKind
  readonly height: Height
  readonly timestamp: Timestamp
  readonly producer: Uint8Array
  readonly sequence: Sequence
  readonly prevHash: Uint8Array
  readonly hash: Uint8Array
  /** empty if it was erased */
  readonly data: Uint8Array
}

export class Frame {
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly kind: BlockKind
  readonly count: number
  /** true if every block carries its own sequence */
  readonly sequences: boolean
  /** true if the data of at least one block is erased */
  readonly hasErased: boolean
  /**
   * the first 8 bytes of each block's hash, as two big-endian words, once `fillFrame` or `verifyFrame` has computed the
   * chain
   */
  prefixes: Uint32Array | undefined
  /** the hashes of its blocks before each multiple of 16 in height, side by side; known with `prefixes` */
  leaves: Uint8Array | undefined
  /**
   * what its sender claims that `leaves` will be. Hints make the verification faster, and never change its result
   * @internal
   */
  hints: Uint8Array | undefined
  /** the whole hashes of its blocks, side by side, once they were computed; read them with `hashesOf` */
  hashes: Uint8Array | undefined
  /** how its records were compressed when they arrived; undefined if they needn't be packed @internal */
  codec: Codec | undefined
  /** a checked pack of this frame alone, if there is one @internal */
  pack: Pack | undefined
  /** the `dataHash` of a large frame's block, after `hashAhead` @internal */
  dataHash: Uint8Array | undefined

  /** Doesn't check `bytes`: use `parseFrame` for untrusted bytes. */
  constructor (bytes: Uint8Array) {
    this.bytes = quickBytes(bytes)
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.kind = this.view.getUint8(AT.kind)
    this.count = this.view.getUint32(AT.count, true)
    this.sequences = (this.view.getUint8(AT.flags) & FLAG_SEQUENCES) !== 0
    this.hasErased = (this.view.getUint8(AT.flags) & FLAG_ERASED) !== 0
  }

  /** bytes of the frame, including header and padding */
  get length (): number {
    return this.bytes.length
  }

  /** height of the first block */
  get height (): Height {
    return readUint64(this.view, AT.height)
  }

  /** height after the last block */
  get end (): Height {
    return this.height + this.count
  }

  get timestamp (): Timestamp {
    return readUint64(this.view, AT.timestamp)
  }

  /** aliases the frame */
  get producer (): Uint8Array {
    return this.bytes.subarray(AT.producer, AT.producer + PRODUCER_BYTES)
  }

  /** sequence of the first block, 0 if the blocks have no numbers */
  get sequence (): Sequence {
    return readUint64(this.view, AT.sequence)
  }

  /** sequence of the last block, 0 if the blocks have no numbers */
  get lastSequence (): Sequence {
    if (this.sequences) {
      const cursor = new BlockCursor(this)
      while (cursor.next()) {
        // continue to the last one
      }
      return cursor.sequence
    }

    const first = this.sequence

    return first === 0 ? 0 : first + this.count - 1
  }

  /** hash of the block before the first one; aliases the frame */
  get prevHash (): Uint8Array {
    return this.bytes.subarray(AT.prevHash, AT.prevHash + HASH_BYTES)
  }

  /** hash of the last block; aliases the frame */
  get lastHash (): Uint8Array {
    return this.bytes.subarray(AT.lastHash, AT.lastHash + HASH_BYTES)
  }

  /**
   * Returns the hash of block `index`. It aliases the frame's hashes, which the first call computes and keeps.
   *
   * @throws {InvariantError} if the frame was neither filled nor verified, or was changed since
   */
  hashOf (index: number): Uint8Array {
    return this.hashesOf(index, index + 1)
  }

  /** Returns the hash of the block before the one at an index; before the first one, that is the frame's `prevHash`. */
  hashBefore (index: number): Uint8Array {
    return index === 0 ? this.prevHash : this.hashOf(index - 1)
  }

  /** Like `hashOf`, for the blocks `[from, to)`: their hashes, side by side. */
  hashesOf (from: number, to: number): Uint8Array {
    this.#checkKnown()
    noteHashesUsed()
    this.hashes ??= this.#wholeHashes()

    return this.hashes.subarray(from * HASH_BYTES, to * HASH_BYTES)
  }

  /**
   * Iterates over the blocks, as views.
   *
   * @throws {InvariantError} if the frame was neither filled nor verified
   */
  *blocks (): Generator<FrameBlock, void, undefined> {
    for (const cursor = this.cursor(); cursor.next();) {
      yield new FrameBlock(cursor)
    }
  }

  /**
   * Returns a cursor before the first block, for callers that create their own objects from the blocks.
   *
   * @throws {InvariantError} if the frame was neither filled nor verified
   */
  cursor (): BlockCursor {
    this.#checkKnown()

    return new BlockCursor(this)
  }

  /** Iterates over the data of each block, as views. Needs no hashes. */
  *data (): Generator<Uint8Array, void, undefined> {
    for (const cursor = new BlockCursor(this); cursor.next();) {
      yield cursor.data
    }
  }

  #wholeHashes (): Uint8Array {
    const hashes = hashesOf(this.bytes, this.count)
    if (!bytesEqual(hashes.subarray(-HASH_BYTES), this.lastHash)) {
      throw new InvariantError(`the frame at height ${this.height} was written to after its hashes were checked`)
    }

    return hashes
  }

  #checkKnown (): void {
    if (this.prefixes == null) {
      throw new InvariantError(`the frame at height ${this.height} was neither filled nor verified`)
    }
  }
}

/** Moves from block to block of a frame without allocating an object for each. */
export class BlockCursor {
  readonly frame: Frame
  /** index of the current block in its frame, -1 before the first */
  index = -1
  height: Height
  sequence: Sequence
  // not `#private`, because a reader creates objects from a cursor for millions of blocks a second
  private readonly firstSequence: Sequence
  private readonly memory: ArrayBufferLike
  private readonly memoryAt: number
  /** offsets of the salt, the data, and the next block */
  private saltAt = 0
  private dataAt = 0
  private nextAt = FRAME_HEADER_BYTES
  private lengthField = 0

  constructor (frame: Frame) {
    this.frame = frame
    this.height = frame.height - 1
    this.firstSequence = frame.sequence
    this.memory = frame.bytes.buffer
    this.memoryAt = frame.bytes.byteOffset
    this.sequence = 0
  }

  /** Moves to the next block. Returns false if there is none. */
  next (): boolean {
    const { view, sequences } = this.frame
    if (this.index + 1 >= this.frame.count) {
      return false
    }

    const length = view.getUint32(this.nextAt, true)
    const size = length & LENGTH_MASK
    this.index++
    this.height++
    if (sequences) {
      this.sequence = readUint64(view, this.nextAt + 4)
    } else if (this.firstSequence !== 0) {
      this.sequence = this.firstSequence + this.index
    }
    this.lengthField = length
    this.saltAt = this.nextAt + (sequences ? 12 : 4)
    this.dataAt = this.saltAt + (this.frame.kind === BlockKind.data ? saltBytesOf(size) : 0)
    this.nextAt = this.dataAt + size

    return true
  }

  /** data of the current block, empty if it is erased; aliases the frame */
  get data (): Uint8Array {
    const from = this.isErased ? this.nextAt : this.dataAt

    return viewOf(this.memory, this.memoryAt + from, this.nextAt - from)
  }

  /** where the current block's data begins in the frame's bytes, for a caller that needs no view of it @internal */
  get dataOffset (): number {
    return this.dataAt
  }

  /** length of the data in bytes, before it was erased */
  get dataBytes (): number {
    return this.lengthField & LENGTH_MASK
  }

  /** salt of the current block; empty in control blocks and if the data is erased; aliases the frame */
  get salt (): Uint8Array {
    return this.frame.bytes.subarray(this.isErased ? this.dataAt : this.saltAt, this.dataAt)
  }

  get isErased (): boolean {
    return this.lengthField >= LENGTH_ERASED
  }

  /** hash of salt and data, which remains when they are erased; may alias the frame */
  get dataHash (): Uint8Array {
    return this.isErased
      ? this.frame.bytes.subarray(this.saltAt, this.saltAt + HASH_BYTES)
      : this.frame.dataHash ?? sha256(this.frame.bytes.subarray(this.saltAt, this.nextAt))
  }
}

/** The part of a cursor that describes its current block. */
export interface BlockPlace extends Pick<BlockCursor, 'height' | 'sequence' | 'data' | 'index' | 'isErased'> {
  readonly frame:
    & Pick<Frame, 'kind' | 'timestamp' | 'producer' | 'hashBefore' | 'hashOf'>
    & Partial<Pick<Frame, 'codec'>>
}

/** The block at a cursor's position. Rarely used fields (hashes, producer, time) are computed on demand. */
export class FrameBlock implements Block {
  readonly height: Height
  readonly sequence: Sequence
  readonly data: Uint8Array
  readonly #frame: BlockPlace['frame']
  readonly #index: number

  constructor (cursor: BlockPlace) {
    this.height = cursor.height
    this.sequence = cursor.sequence
    this.data = cursor.data
    this.#frame = cursor.frame
    this.#index = cursor.index
  }

  get kind (): BlockKind {
    return this.#frame.kind
  }

  /** the codec with which the block is stored, so that a copy can be compressed too @internal */
  get codec (): Codec | undefined {
    return this.#frame.codec
  }

  /** microseconds since 1970, by the master's clock */
  get timestamp (): Timestamp {
    return this.#frame.timestamp
  }

  get producer (): Uint8Array {
    return this.#frame.producer
  }

  get prevHash (): Uint8Array {
    return this.#frame.hashBefore(this.#index)
  }

  get hash (): Uint8Array {
    return this.#frame.hashOf(this.#index)
  }
}

/** Returns true if position, time and hashes are zero, as in a frame that a producer sends. */
export function isUnplaced (frame: Frame): boolean {
  return isZero(frame.bytes, AT.height, AT.producer) && isZero(frame.bytes, AT.prevHash, FRAME_HEADER_BYTES)
}
