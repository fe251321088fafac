import { systemClock } from '../../base/clock.js'
import { InvalidArgumentError, invariant } from '../../base/errors.js'
import { isZero } from '../bytes.js'
import {
  BlockCursor,
  BlockKind,
  Frame,
  FRAME_BLOCKS_MAX,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  NO_PRODUCER,
  PRODUCER_BYTES
} from './frame.js'
import { AT, FLAG_SEQUENCES, MAGIC, padded, saltBytesOf } from './frame-layout.js'
import { allocate, allocateShared } from '../platform/native.js'
import { dataViewOf, writeUint64 } from '../numbers.js'
import { drawSalts } from './salts.js'
import type { Clock } from '../../base/clock.js'
import type { Sequence } from '../numbers.js'

export interface FrameBuilderOptions {
  readonly kind?: BlockKind
  readonly producer?: Uint8Array
  /** first sequence; 0 or undefined if the blocks have no numbers, or each carries its own */
  readonly sequence?: Sequence
  /** every block carries its own sequence, passed to `add` */
  readonly sequences?: boolean
  /** most bytes of the frame, at most `FRAME_BYTES_MAX` */
  readonly bytesMax?: number
  /** a first block with up to so many bytes of data may exceed `bytesMax`, and then stays alone @default none may */
  readonly largeBytesMax?: number | undefined
  /** bytes allocated at first; more blocks need a copy @default 1024 */
  readonly bytesExpected?: number
  /** the frame is released soon, so a small one may share its buffer with other arrays @default false */
  readonly isShortLived?: boolean
  /** provides the seed of the data blocks' salts @default the system's randomness */
  readonly clock?: Pick<Clock, 'fillRandom'>
}

const INITIAL_BYTES = 1024

/** Packs blocks into a frame, as a producer sends it. */
export class FrameBuilder {
  count = 0
  readonly #options: FrameBuilderOptions
  readonly #bytesMax: number
  readonly #perBlock: number
  readonly #isSalted: boolean
  #bytes: Uint8Array
  #view: DataView
  #at = FRAME_HEADER_BYTES
  #sequence: Sequence
  #lastSequence: Sequence = 0
  #finished = false
  /** The blocks from this index and offset on have no salts yet. */
  #unsalted = 0
  #unsaltedAt = FRAME_HEADER_BYTES

  /** @throws {InvalidArgumentError} if the options contradict one another */
  constructor (options: FrameBuilderOptions = {}) {
    const {
      producer = NO_PRODUCER,
      sequence = 0,
      sequences = false,
      bytesMax = FRAME_BYTES_MAX,
      bytesExpected = INITIAL_BYTES
    } = options
    if (producer.length !== PRODUCER_BYTES) {
      throw new InvalidArgumentError(`a producer id has ${PRODUCER_BYTES} bytes, not ${producer.length}`)
    }
    if (isZero(producer) === (sequences || sequence !== 0)) {
      throw new InvalidArgumentError('blocks are numbered by a producer, or have neither producer nor sequence')
    }
    if (!Number.isSafeInteger(sequence + FRAME_BLOCKS_MAX) || sequence < 0) {
      throw new InvalidArgumentError(`sequence ${sequence} can't begin a frame`)
    }
    if (bytesMax > FRAME_BYTES_MAX) {
      throw new InvalidArgumentError(`${bytesMax} bytes are over a frame's limit of ${FRAME_BYTES_MAX}`)
    }

    this.#options = options
    this.#bytesMax = bytesMax
    this.#perBlock = sequences ? 12 : 4
    this.#isSalted = (options.kind ?? BlockKind.data) === BlockKind.data
    this.#sequence = sequences ? 0 : sequence
    const bytes = Math.min(bytesExpected, bytesMax)
    this.#bytes = options.isShortLived === true
      ? allocateShared(Math.max(FRAME_HEADER_BYTES, bytes))
      : allocate(Math.max(INITIAL_BYTES, bytes))
    this.#bytes.fill(0, 0, Math.min(INITIAL_BYTES, this.#bytes.length))
    this.#view = dataViewOf(this.#bytes)
  }

  /** bytes of the frame if it were finished now */
  get length (): number {
    return padded(this.#at)
  }

  /**
   * Copies `data` into the frame. Returns false, and does nothing, if it doesn't fit.
   *
   * @param salt - of a block that was in another frame @default a new one
   * @throws {InvalidArgumentError} if `sequence` is required and doesn't grow, or the builder is finished
   */
  add (data: Uint8Array, sequence: Sequence = 0, salt?: Uint8Array): boolean {
    const saltAt = this.#at + this.#perBlock
    const dataAt = saltAt + (this.#isSalted ? saltBytesOf(data.length) : 0)
    const end = dataAt + data.length
    const mayExceed = this.count === 0 && data.length <= (this.#options.largeBytesMax ?? -1)
    if ((padded(end) > this.#bytesMax && !mayExceed) || this.count === FRAME_BLOCKS_MAX) {
      return false
    }
    if (this.#finished) {
      throw new InvalidArgumentError('the frame is finished')
    }

    this.#reserve(padded(end))
    this.#view.setUint32(this.#at, data.length, true)
    if (this.#options.sequences === true) {
      this.#addSequence(sequence)
    }
    if (salt != null) {
      this.#drawSalts()
      this.#bytes.set(salt, saltAt)
      this.#unsalted = this.count + 1
      this.#unsaltedAt = end
    }
    this.#bytes.set(data, dataAt)
    this.#at = end
    this.count++

    return true
  }

  /**
   * Lets `write` write blocks without their own sequences after the present ones. It receives the frame's memory, and
   * the offsets between which it may write. It leaves space for the salts, and returns the number of blocks and where
   * they end.
   */
  addWritten (
    write: (bytes: Uint8Array, at: number, limit: number) => { readonly count: number, readonly end: number }
  ): void {
    const room = Math.min(this.#bytes.length, this.#bytesMax)
    const { count, end } = write(this.#bytes, this.#at, room - room % 8)
    invariant(!this.#finished && this.count + count <= FRAME_BLOCKS_MAX, () => `a frame can't get ${count} more blocks`)
    this.#at = end
    this.count += count
  }

  /**
   * Returns the frame, with zeros for its position in the chain. The builder can't be used again, since the frame takes
   * over its memory.
   *
   * @throws {InvalidArgumentError} if there is no block in it, or it is already finished
   */
  finish (): Frame {
    if (this.count === 0 || this.#finished) {
      throw new InvalidArgumentError(this.#finished ? 'the frame is finished' : 'a frame has at least one block')
    }

    this.#finished = true
    this.#drawSalts()
    const length = this.length
    this.#bytes.fill(0, this.#at, length)
    this.#view.setUint32(0, MAGIC, true)
    this.#view.setUint8(AT.kind, this.#options.kind ?? BlockKind.data)
    this.#view.setUint8(AT.flags, this.#options.sequences === true ? FLAG_SEQUENCES : 0)
    this.#view.setUint32(AT.length, length, true)
    this.#view.setUint32(AT.count, this.count, true)
    this.#bytes.set(this.#options.producer ?? NO_PRODUCER, AT.producer)
    writeUint64(this.#view, AT.sequence, this.#sequence)

    return new Frame(this.#bytes.subarray(0, length))
  }

  #drawSalts (): void {
    if (this.#isSalted && this.count > this.#unsalted) {
      const { clock = systemClock } = this.#options
      drawSalts(this.#bytes, this.#unsaltedAt, this.count - this.#unsalted, this.#perBlock, clock)
    }
  }

  #addSequence (sequence: Sequence): void {
    if (!Number.isSafeInteger(sequence) || sequence <= this.#lastSequence) {
      throw new InvalidArgumentError(`sequence ${sequence} doesn't grow from ${this.#lastSequence}`)
    }
    if (this.count === 0) {
      this.#sequence = sequence
    }
    this.#lastSequence = sequence
    writeUint64(this.#view, this.#at + 4, sequence)
  }

  #reserve (length: number): void {
    if (length <= this.#bytes.length) {
      return
    }

    const grown = allocate(Math.max(length, Math.min(this.#bytesMax, this.#bytes.length * 2)))
    grown.set(this.#bytes.subarray(0, this.#at))
    this.#bytes = grown
    this.#view = dataViewOf(grown)
  }
}

/**
 * Splits a frame without a position into its first `count` blocks and the rest, as two frames in their own memory. A
 * producer does that when it learns that the first blocks were written before.
 */
export function splitFrame (frame: Frame, count: number): [Frame, Frame] {
  const { kind, producer, sequences, length: bytesExpected } = frame
  const cursor = new BlockCursor(frame)
  const part = (count: number): Frame => {
    cursor.next()
    const builder = new FrameBuilder({
      kind,
      producer,
      sequence: sequences ? 0 : cursor.sequence,
      sequences,
      bytesExpected
    })
    builder.add(cursor.data, cursor.sequence, cursor.salt)
    while (builder.count < count) {
      cursor.next()
      builder.add(cursor.data, cursor.sequence, cursor.salt)
    }

    return builder.finish()
  }

  return [part(count), part(frame.count - count)]
}
