/** Converts blocks to Kafka's record batches, without an object or a view for each record. */
import { AT, FLAG_SEQUENCES, FRAME_HEADER_BYTES, LENGTH_MASK, saltBytesOf } from '../frames/frame-layout.js'
import { dataViewOf, readUint64 } from '../numbers.js'
import { Copier } from '../ranges.js'
import { HAS_TIME, NO_VALUE, TIME_BYTES } from '../records/record-layout.js'
import { BATCH_HEADER_BYTES, finishBatchAt, TIME_SPAN_MS_MAX, writeBatchHeader } from './batch-header.js'
import { NONE } from './batch-reader.js'
import { putVarint, varintBytes, zigzag } from './varints.js'
import type { BatchFacts } from './batch-header.js'
import type { Height } from '../numbers.js'
import type { Content } from '../seals/settings.js'

/** What a varint of a block counts as if it isn't valid. It is longer than any block. */
const INVALID_LENGTH = 2 ** 28

/**
 * Why a record wasn't added. `full`: the memory has no space for it. `far`: its time is too far from those of the open
 * batch. `invalid`: the block isn't a record.
 */
export type Refusal = 'full' | 'far' | 'invalid'

/**
 * Writes uncompressed batches into memory of a fixed size, from its start. The records are only complete after `flush`
 * or `finish`, and no other writer or reader may be used before that. Its fields describe the open batch.
 */
export class BatchWriter implements BatchFacts {
  /** the number of bytes that are written */
  length = 0
  offset = 0
  count = 0
  baseMs = 0
  latestMs = 0
  /** how many records had a time of their own, in all batches */
  timedCount = 0
  #earliestMs = 0
  /** where each batch begins */
  readonly #starts: number[] = []
  readonly #target: Uint8Array
  readonly #targetView: DataView
  readonly #hasRecords: boolean
  readonly #hasAppendTime: boolean
  #source: Uint8Array
  #sourceView: DataView
  #copier: Copier
  /** the position in the block that is being read */
  #at = 0

  /**
   * @param source - the memory that has the frames or blocks
   * @param hasAppendTime - each record gets its block's time, and all records of a batch must have the same time
   */
  constructor (source: Uint8Array, target: Uint8Array, content: Content, hasAppendTime = false) {
    this.#source = source
    this.#sourceView = dataViewOf(source)
    this.#target = target
    this.#targetView = dataViewOf(target)
    this.#copier = new Copier(source, target)
    this.#hasRecords = content === 'records'
    this.#hasAppendTime = hasAppendTime
  }

  get batchCount (): number {
    return this.#starts.length
  }

  /** Continues with blocks in other memory. */
  readFrom (source: Uint8Array): void {
    this.flush()
    this.#source = source
    this.#sourceView = dataViewOf(source)
    this.#copier = new Copier(source, this.#target)
  }

  /** Begins a batch. `timeMs` is its time if it gets no record. */
  open (offset: Height, timeMs: number): Refusal | undefined {
    if (this.length + BATCH_HEADER_BYTES > this.#target.length) {
      return 'full'
    }
    this.#starts.push(this.length)
    this.length += BATCH_HEADER_BYTES
    this.offset = offset
    this.count = 0
    this.#beginAt(timeMs)

    return undefined
  }

  /** Ends the open batch, which covers the offsets below `to`. */
  close (to: Height): void {
    writeBatchHeader(this.#targetView, this.#starts.at(-1)!, this, to)
  }

  /**
   * Converts the frame at this offset of the source to batches of its own: to one, unless its records' times are too
   * far apart. It writes nothing if it returns a refusal.
   */
  convertFrame (start: number): Refusal | undefined {
    const { length, batchCount } = this
    const height = readUint64(this.#sourceView, start + AT.height)
    const refusal = this.open(height, this.#timeOfFrame(start)) ?? this.addFrame(start)
    if (refusal == null) {
      this.close(height + this.#sourceView.getUint32(start + AT.count, true))
    } else {
      this.length = length
      this.#starts.length = batchCount
    }

    return refusal
  }

  /**
   * Adds the blocks of the frame at this offset of the source. A record whose time is too far away begins a new batch.
   * Erased blocks are left out as Kafka's log cleaner does it: the batch still covers their offsets.
   */
  addFrame (start: number): Refusal | undefined {
    const view = this.#sourceView
    const timeMs = this.#timeOfFrame(start)
    const height = readUint64(view, start + AT.height)
    const count = view.getUint32(start + AT.count, true)
    const perBlock = (view.getUint8(start + AT.flags) & FLAG_SEQUENCES) === 0 ? 4 : 12
    for (let index = 0, at = start + FRAME_HEADER_BYTES; index < count; index++) {
      const flagged = view.getInt32(at, true)
      const size = flagged & LENGTH_MASK
      const dataAt = at + perBlock + saltBytesOf(size)
      const isErased = flagged < 0
      let refusal = isErased ? undefined : this.add(dataAt, size, timeMs, height + index - this.offset)
      if (refusal === 'far') {
        this.close(height + index)
        refusal = this.open(height + index, timeMs) ?? this.add(dataAt, size, timeMs, 0)
      }
      if (refusal != null) {
        return refusal
      }
      at = dataAt + size
    }

    return undefined
  }

  /**
   * Adds the block whose data is at this offset of the source.
   *
   * @param blockMs - the record's time, unless it has its own
   * @param offsetDelta - its offset, relative to that of the batch
   */
  add (dataAt: number, size: number, blockMs: number, offsetDelta: number): Refusal | undefined {
    const end = dataAt + size
    let timeMs = blockMs
    let attributes = 0
    let keyBytes = NONE
    let keyEnd = dataAt
    let headers = 0
    let headersAt = dataAt
    let headersBytes = 1
    this.#at = dataAt
    if (this.#hasRecords) {
      attributes = this.#source[this.#at++]!
      if ((attributes & HAS_TIME) !== 0) {
        this.#at += TIME_BYTES
        if (this.#at <= end && !this.#hasAppendTime) {
          timeMs = this.#sourceView.getUint32(dataAt + 1, true) + this.#sourceView.getUint16(dataAt + 5, true) * 2 ** 32
        }
      }
      keyBytes = this.#unsigned() - 1
      this.#at += Math.max(0, keyBytes)
      keyEnd = this.#at
      headers = this.#unsigned()
      headersAt = this.#at
      headersBytes = headers === 0 ? 1 : this.#skipHeaders(headers, end)
    }
    const valueAt = this.#at
    const valueBytes = (attributes & NO_VALUE) === 0 ? end - valueAt : NONE
    if (attributes > (NO_VALUE | HAS_TIME) || valueAt > end || (valueBytes === NONE && valueAt < end)) {
      return 'invalid'
    }
    if ((this.count === 0 || timeMs < this.#earliestMs || timeMs > this.latestMs) && !this.#widenTimes(timeMs)) {
      return 'far'
    }

    const target = this.#target
    const time = zigzag(timeMs - this.baseMs)
    const offset = zigzag(offsetDelta)
    const key = zigzag(keyBytes)
    const value = zigzag(valueBytes)
    const length = 1 + varintBytes(time) + varintBytes(offset) + varintBytes(key) + Math.max(0, keyBytes) +
      varintBytes(value) + Math.max(0, valueBytes) + headersBytes
    if (this.length + varintBytes(zigzag(length)) + length > target.length) {
      return 'full'
    }
    let to = putVarint(target, this.length, zigzag(length))
    target[to++] = 0
    to = putVarint(target, putVarint(target, to, time), offset)
    to = putVarint(target, to, key)
    if (keyBytes > 0) {
      to = this.#copier.add(keyEnd - keyBytes, keyBytes, to)
    }
    to = putVarint(target, to, value)
    if (valueBytes > 0) {
      to = this.#copier.add(valueAt, valueBytes, to)
    }
    if (headers === 0) {
      target[to] = 0
      this.length = to + 1
    } else {
      this.length = this.#putHeaders(headersAt, headers, to)
    }
    this.count++
    this.timedCount += (attributes & HAS_TIME) === 0 ? 0 : 1

    return undefined
  }

  /** Completes the records. */
  flush (): void {
    this.#copier.flush()
  }

  /** Completes the batches, which must be closed, and returns them. */
  finish (attributes = 0): Uint8Array {
    this.flush()
    this.#starts.forEach((start, index) => {
      finishBatchAt(this.#target, this.#targetView, start, this.#starts[index + 1] ?? this.length, attributes)
    })

    return this.#target.subarray(0, this.length)
  }

  #timeOfFrame (start: number): number {
    return Math.floor(readUint64(this.#sourceView, start + AT.timestamp) / 1000)
  }

  #beginAt (timeMs: number): void {
    this.baseMs = timeMs
    this.#earliestMs = timeMs
    this.latestMs = timeMs
  }

  /** Returns false, and changes nothing, if the open batch can't have a record of this time. */
  #widenTimes (timeMs: number): boolean {
    if (this.count === 0) {
      this.#beginAt(timeMs)
      return true
    }
    const earliestMs = Math.min(this.#earliestMs, timeMs)
    const latestMs = Math.max(this.latestMs, timeMs)
    if (latestMs - earliestMs > (this.#hasAppendTime ? 0 : TIME_SPAN_MS_MAX)) {
      return false
    }
    this.#earliestMs = earliestMs
    this.latestMs = latestMs

    return true
  }

  #unsigned (): number {
    const first = this.#source[this.#at++]!

    return first < 0x80 ? first : this.#restOfUnsigned(first)
  }

  /** A varint that is longer than it must be is invalid, because the block couldn't be restored from its record. */
  #restOfUnsigned (first: number): number {
    let value = first & 0x7f
    for (let shift = 7; shift < 28; shift += 7) {
      const byte = this.#source[this.#at++] ?? 0
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) {
        return byte === 0 ? INVALID_LENGTH : value
      }
    }

    return INVALID_LENGTH
  }

  /**
   * Returns the number of bytes that the headers take in a batch, with their number. If they are invalid, it stops
   * after `end`.
   */
  #skipHeaders (count: number, end: number): number {
    let bytes = varintBytes(zigzag(count))
    for (let left = count; left > 0 && this.#at <= end; left--) {
      const name = this.#unsigned()
      this.#at += name
      const value = this.#unsigned() - 1
      this.#at += Math.max(0, value)
      bytes += fieldBytes(name) + fieldBytes(value)
    }

    return bytes
  }

  #putHeaders (from: number, count: number, start: number): number {
    let to = putVarint(this.#target, start, zigzag(count))
    this.#at = from
    for (let left = count; left > 0; left--) {
      const name = this.#unsigned()
      to = this.#putField(this.#at, name, to)
      this.#at += name
      const value = this.#unsigned() - 1
      to = this.#putField(this.#at, value, to)
      this.#at += Math.max(0, value)
    }

    return to
  }

  #putField (from: number, length: number, at: number): number {
    const to = putVarint(this.#target, at, zigzag(length))

    return length > 0 ? this.#copier.add(from, length, to) : to
  }
}

/** Returns the number of bytes that a field of this length takes in a batch. */
function fieldBytes (length: number): number {
  return length === NONE ? 1 : varintBytes(length << 1) + length
}
