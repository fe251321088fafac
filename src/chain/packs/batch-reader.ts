/**
 * Converts Kafka's records to blocks, without an object or a view for each record. A Kafka record has its headers after
 * its value, and its lengths are signed numbers. A Catenary record (`records.ts`) has its value last.
 */
import { saltBytesOf } from '../frames/frame-layout.js'
import { dataViewOf } from '../numbers.js'
import { Copier } from '../ranges.js'
import { HAS_TIME, NO_VALUE, TIME_BYTES } from '../records/record-layout.js'
import { TIME_END } from '../records/records.js'
import { putVarint, varintBytes } from './varints.js'
import type { Content } from '../seals/settings.js'

/** the length of a null field, and the time of a record that has none */
export const NONE = -1
const VARINT_BYTES_MAX = 10
/** bytes of a block's length, before its salt */
const BLOCK_LENGTH_BYTES = 4

/** What the records that were read have in common. It saves further passes over them. */
export interface RecordsSummary {
  readonly hasHeaders: boolean
  readonly hasNullKey: boolean
  /** a range that contains the times of all records that have one */
  readonly earliestMs: number
  readonly latestMs: number
}

export interface BatchReaderOptions {
  readonly content: Content
  /** the batch's first timestamp; -1 if its records have no times */
  readonly baseMs: number
  /** creates the error for bytes that aren't records */
  readonly malformed: (what: string, isTime?: boolean) => Error
}

/** Reads the fields of Kafka's records, one after the other. */
export class FieldReader {
  at = 0
  /** false once a field was encoded in another way than `BatchWriter` encodes it */
  isCanonical = true
  protected readonly bytes: Uint8Array
  protected readonly malformed: BatchReaderOptions['malformed']

  constructor (bytes: Uint8Array, malformed: BatchReaderOptions['malformed']) {
    this.bytes = bytes
    this.malformed = malformed
  }

  signed (): number {
    const first = this.bytes[this.at]!
    if (first < 0x80) {
      this.at++
      return first >> 1 ^ 0 - (first & 1)
    }

    return this.#twoOrMore(first)
  }

  #twoOrMore (first: number): number {
    const second = this.bytes[this.at + 1]!
    if (second < 0x80 && second > 0) {
      this.at += 2
      return ((first & 0x7f) >> 1 | second << 6) ^ 0 - (first & 1)
    }

    return this.#anyLength()
  }

  #anyLength (): number {
    const from = this.at
    let value = 0
    let byte: number | undefined = 0x80
    for (let scale = 1; byte >= 0x80; scale *= 0x80) {
      byte = this.bytes[this.at++]
      if (byte == null || this.at - from > VARINT_BYTES_MAX) {
        throw this.malformed(byte == null ? 'it is cut off' : `a number has more than ${VARINT_BYTES_MAX} bytes`)
      }
      value += (byte & 0x7f) * scale
    }
    this.isCanonical &&= byte !== 0
    const signed = (this.bytes[from]! & 1) === 0 ? value / 2 : -(value + 1) / 2

    // V8 keeps the callers' arithmetic in integers only if a number that fits is returned as one.
    return Math.abs(signed) < 2 ** 30 ? signed | 0 : signed
  }
}

/** Reads the uncompressed records of one batch. */
export class BatchReader extends FieldReader implements RecordsSummary {
  /** the index of the next record */
  index = 0
  hasHeaders = false
  hasNullKey = false
  earliestMs = Infinity
  latestMs = -Infinity
  /** the time of the batch's first record */
  firstMs = Number.NaN
  /** the size of the data of the record that `putBlocks` had no space for */
  nextDataBytes = 0
  readonly #hasRecords: boolean
  readonly #baseMs: number

  constructor (records: Uint8Array, { content, baseMs, malformed }: BatchReaderOptions) {
    super(records, malformed)
    this.#hasRecords = content === 'records'
    this.#baseMs = baseMs
  }

  /**
   * Writes the next records as blocks, from the offset `from` on, and leaves space for their salts. It stops at the
   * record `until`, or at the first one that would end after `end`. Returns the offset after the last block.
   *
   * @param keepsTimes - false if the blocks get no times of their own
   */
  putBlocks (target: Uint8Array, from: number, end: number, until: number, keepsTimes = true): number {
    const view = dataViewOf(target)
    const copier = new Copier(this.bytes, target)
    const hasRecords = this.#hasRecords
    const mayHaveTimes = keepsTimes && this.#baseMs !== NONE
    let to = from
    for (; this.index < until; this.index++) {
      const start = this.at
      const length = this.signed()
      const recordEnd = this.at + length
      const attributes = this.bytes[this.at++]
      const deltaMs = this.signed()
      const offset = this.signed()
      if (length < 0 || recordEnd > this.bytes.length || offset !== this.index) {
        throw this.malformed(`record ${this.index} has offset ${offset} and ${length} bytes`)
      }
      const timeMs = this.#baseMs + deltaMs
      if (timeMs < this.earliestMs || timeMs > this.latestMs) {
        this.#widenTimes(timeMs)
      }
      const keyBytes = this.#field(recordEnd)
      const keyEnd = this.at
      const valueBytes = this.#field(recordEnd)
      const valueEnd = this.at
      const headers = this.signed()
      const headersAt = this.at
      const headersBytes = headers === 0 && headersAt === recordEnd ? 0 : this.#skipHeaders(headers, recordEnd)
      if (!hasRecords && (keyBytes !== NONE || valueBytes === NONE || headers > 0)) {
        throw this.malformed(`the topic is a stream of bytes, and record ${this.index} has a key, headers or no value`)
      }
      if (attributes !== 0) {
        this.isCanonical = false
      }

      const hasTime = mayHaveTimes && timeMs !== NONE
      let size = Math.max(0, valueBytes)
      if (hasRecords) {
        size += 1 + (hasTime ? TIME_BYTES : 0) + varintBytes(keyBytes + 1) + Math.max(0, keyBytes) +
          varintBytes(headers) + headersBytes
      }
      const dataAt = to + BLOCK_LENGTH_BYTES + saltBytesOf(size)
      if (dataAt + size > end) {
        this.at = start
        this.nextDataBytes = size
        break
      }

      view.setUint32(to, size, true)
      to = dataAt
      if (hasRecords) {
        const valueFlag = valueBytes === NONE ? NO_VALUE : 0
        const timeFlag = hasTime ? HAS_TIME : 0
        target[to++] = valueFlag | timeFlag
        if (hasTime) {
          view.setUint32(to, timeMs, true)
          view.setUint16(to + 4, timeMs / 2 ** 32, true)
          to += TIME_BYTES
        }
        to = putVarint(target, to, keyBytes + 1)
        if (keyBytes === NONE) {
          this.hasNullKey = true
        } else {
          to = copier.add(keyEnd - keyBytes, keyBytes, to)
        }
        to = putVarint(target, to, headers)
        if (headers > 0) {
          this.at = headersAt
          to = this.#putHeaders(headers, target, to, copier)
        }
      }
      if (valueBytes > 0) {
        to = copier.add(valueEnd - valueBytes, valueBytes, to)
      }
    }
    copier.flush()

    return to
  }

  /** Converts the record that `putBlocks` had no space for, and returns its data in new memory. */
  takeData (): Uint8Array {
    const dataAt = BLOCK_LENGTH_BYTES + saltBytesOf(this.nextDataBytes)
    const block = new Uint8Array(dataAt + this.nextDataBytes)
    this.putBlocks(block, 0, block.length, this.index + 1)

    return block.subarray(dataAt)
  }

  /** Begins a new range of times, so that `earliestMs` and `latestMs` describe only the following records. */
  forgetTimes (): void {
    this.earliestMs = Infinity
    this.latestMs = -Infinity
  }

  /** the number of bytes after the records that were read */
  get bytesLeft (): number {
    return this.bytes.length - this.at
  }

  #widenTimes (timeMs: number): void {
    if (timeMs < NONE || timeMs >= TIME_END) {
      throw this.malformed(`record ${this.index} has an invalid time: ${timeMs}`, true)
    }
    if (this.index === 0) {
      this.firstMs = timeMs
    }
    this.earliestMs = Math.min(this.earliestMs, timeMs)
    this.latestMs = Math.max(this.latestMs, timeMs)
  }

  /** Moves past a field that follows its length, and returns that length. */
  #field (recordEnd: number): number {
    const length = this.signed()
    if (length < 0) {
      this.isCanonical &&= length === NONE
      return NONE
    }
    this.at += length
    if (this.at > recordEnd) {
      throw this.malformed('a field is longer than its record')
    }

    return length
  }

  /** Checks that the headers end with their record. Returns the number of bytes that they take in a block. */
  #skipHeaders (count: number, recordEnd: number): number {
    if (count < 0 || count > recordEnd - this.at) {
      throw this.malformed(`record ${this.index} has ${count} headers in ${recordEnd - this.at} bytes`)
    }
    let bytes = 0
    for (let left = count; left > 0; left--) {
      const stated = this.#field(recordEnd)
      const name = Math.max(0, stated)
      const value = this.#field(recordEnd)
      this.isCanonical &&= stated !== NONE
      bytes += varintBytes(name) + name + varintBytes(value + 1) + Math.max(0, value)
    }
    if (this.at !== recordEnd) {
      throw this.malformed(`a record ends at byte ${this.at}, not at ${recordEnd}`)
    }
    this.hasHeaders = true

    return bytes
  }

  #putHeaders (count: number, target: Uint8Array, from: number, copier: Copier): number {
    let to = from
    for (let left = count; left > 0; left--) {
      const name = Math.max(0, this.#field(this.bytes.length))
      to = copier.add(this.at - name, name, putVarint(target, to, name))
      const value = this.#field(this.bytes.length)
      to = putVarint(target, to, value + 1)
      if (value > 0) {
        to = copier.add(this.at - value, value, to)
      }
    }

    return to
  }
}
