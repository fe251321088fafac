/**
 * Reads and writes Kafka's record batches, the form in which a pack holds blocks. A Kafka record has its headers after
 * its value, and its lengths are signed numbers. A Catenary record (`records.ts`) has its value last.
 */
import { crc32c } from '../platform/native.js'
import type { Content } from '../seals/settings.js'

export const BATCH_HEADER_BYTES = 61
/** the offset after a batch's length field. The length counts the bytes from here on */
export const LENGTH_END = 12
/** the offset of the attributes in a batch, where the part covered by the checksum begins */
export const CRC_END = 21
export const BATCH_MAGIC = 2
/**
 * the largest difference between the times of two records in a batch, in ms. Some clients misread batches with a larger
 * difference
 */
export const TIME_SPAN_MS_MAX = 2 ** 31 - 1

const NO_VALUE = 1
const HAS_TIME = 2
const TIME_BYTES = 6
const TIME_END = 2 ** 48
/**
 * the maximum number of bytes by which a block's data grows when it becomes a Kafka record, apart from the growth of
 * long headers: see `LONG_FIELD_BYTES`
 */
const RECORD_EXTRA_BYTES = 48
/**
 * A header's name or value can take one more byte in a batch than in a Catenary record, but only if it has at least
 * this many bytes.
 */
const LONG_FIELD_BYTES = 64

/** Reads the fields of Kafka's records, one after the other. */
export class RecordReader {
  readonly bytes: Uint8Array
  /** the current record's time, in ms; undefined if the record has none */
  time: number | undefined
  /**
   * the offsets `[from, to)` of the current record's key and value in `bytes`. `keyFrom` is -1 for a null key, and
   * `valueFrom` for a null value
   */
  keyFrom = 0
  keyTo = 0
  valueFrom = 0
  valueTo = 0
  headers = 0
  at = 0
  /** where the current record ends */
  #end = 0
  readonly #malformed: (what: string, isTime?: boolean) => Error

  /** @param malformed - creates the error for bytes that aren't records */
  constructor (bytes: Uint8Array, malformed: (what: string, isTime?: boolean) => Error) {
    this.#malformed = malformed
    // The bytes are wrapped in a plain `Uint8Array`, because `subarray` takes several times as long on a Buffer.
    this.bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  get length (): number {
    return this.bytes.length
  }

  /** Reads the next record, which must have this index. Afterwards, `at` is the position of the record's headers. */
  read (index: number, baseTime: number): void {
    if (index > 0) {
      this.#skipHeaders()
    }
    const length = this.signed()
    this.#end = this.at + length
    this.at++
    const time = baseTime + this.signed()
    const offset = this.signed()
    if (length < 0 || this.#end > this.bytes.length || offset !== index) {
      throw this.#malformed(`record ${index} has offset ${offset} and ${length} bytes`)
    }
    if (time < -1 || time >= TIME_END) {
      throw this.#malformed(`record ${index} has an invalid time: ${time}`, true)
    }
    this.time = baseTime === -1 || time === -1 ? undefined : time
    this.keyFrom = this.field()
    this.keyTo = this.at
    this.valueFrom = this.field()
    this.valueTo = this.at
    this.headers = this.signed()
    if (this.headers < 0 || this.headers > this.#end - this.at) {
      throw this.#malformed(`record ${index} has ${this.headers} headers in ${this.#end - this.at} bytes`)
    }
  }

  /**
   * Returns the record's value, for a stream of bytes. Throws if the record has a key or headers, or no value, because
   * such a stream can't store that.
   */
  onlyValue (index: number): Uint8Array {
    if (this.keyFrom !== -1 || this.valueFrom === -1 || this.headers > 0) {
      throw this.#malformed(`the topic is a stream of bytes, and record ${index} has a key, headers or no value`)
    }

    return this.bytes.subarray(this.valueFrom, this.valueTo)
  }

  /** Checks that the last record ends where the data does. */
  end (): void {
    this.#skipHeaders()
    if (this.at !== this.bytes.length) {
      throw this.#malformed(`${this.bytes.length - this.at} bytes follow the last record`)
    }
  }

  signed (): number {
    const value = this.unsigned()

    return value % 2 === 0 ? value / 2 : -(value + 1) / 2
  }

  unsigned (): number {
    let byte = this.bytes[this.at++]!
    let value = byte & 0x7f
    for (let scale = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = this.bytes[this.at++]!
      value += (byte & 0x7f) * scale
    }
    if (this.at > this.bytes.length) {
      throw this.#malformed('it is cut off')
    }

    return value
  }

  /**
   * Moves past a field that is preceded by its length. Returns the offset of the field's content; -1 if the field is
   * null.
   */
  field (): number {
    const length = this.signed()
    if (length < 0) {
      return -1
    }
    const from = this.at
    this.at += length
    if (this.at > this.#end) {
      throw this.#malformed('a field is longer than its record')
    }

    return from
  }

  #skipHeaders (): void {
    for (; this.headers > 0; this.headers--) {
      this.field()
      this.field()
    }
    if (this.at !== this.#end) {
      throw this.#malformed(`a record ends at byte ${this.at}, not at ${this.#end}`)
    }
  }
}

/** A growing buffer that is reused to encode one record or batch after the other. */
export class Scratch {
  bytes: Uint8Array = new Uint8Array(1024)
  at = 0

  /**
   * Converts the reader's current record to Catenary's format. The returned bytes are only valid until the next call.
   */
  recordOf (reader: RecordReader): Uint8Array {
    const { bytes, time, keyFrom, keyTo, valueFrom, valueTo, headers } = reader
    const headersFrom = reader.at
    this.at = 0
    this.reserve(keyTo - keyFrom + valueTo - valueFrom + RECORD_EXTRA_BYTES)
    this.bytes[this.at++] = (valueFrom === -1 ? NO_VALUE : 0) + (time == null ? 0 : HAS_TIME)
    if (time != null) {
      let left = time
      for (let index = 0; index < TIME_BYTES; index++) {
        this.bytes[this.at++] = left
        left = Math.floor(left / 0x100)
      }
    }
    this.#optional(bytes, keyFrom, keyTo)
    this.unsigned(headers)
    for (let left = headers; left > 0; left--) {
      const nameFrom = reader.field()
      const nameTo = reader.at
      const from = reader.field()
      this.reserve(reader.at - headersFrom + RECORD_EXTRA_BYTES)
      this.unsigned(nameFrom === -1 ? 0 : nameTo - nameFrom)
      this.copy(bytes, nameFrom === -1 ? nameTo : nameFrom, nameTo)
      this.#optional(bytes, from, reader.at)
    }
    // The reader goes back to the headers, because it validates them when it moves to the next record.
    reader.at = headersFrom
    if (valueFrom !== -1) {
      this.reserve(valueTo - valueFrom)
      this.copy(bytes, valueFrom, valueTo)
    }

    return this.bytes.subarray(0, this.at)
  }

  unsigned (value: number): void {
    let left = value
    for (; left > 0x7f; left = Math.floor(left / 0x80)) {
      this.bytes[this.at++] = (left & 0x7f) | 0x80
    }
    this.bytes[this.at++] = left
  }

  signed (value: number): void {
    this.unsigned(value < 0 ? -value * 2 - 1 : value * 2)
  }

  copy (bytes: Uint8Array, from: number, to: number): void {
    this.bytes.set(bytes.subarray(from, to), this.at)
    this.at += to - from
  }

  reserve (count: number): void {
    if (this.at + count > this.bytes.length) {
      const grown = new Uint8Array(Math.max(this.at + count, this.bytes.length * 2))
      grown.set(this.bytes.subarray(0, this.at))
      this.bytes = grown
    }
  }

  #optional (bytes: Uint8Array, from: number, to: number): void {
    if (from === -1) {
      this.unsigned(0)
    } else {
      this.unsigned(to - from + 1)
      this.copy(bytes, from, to)
    }
  }
}

interface OpenBatch {
  /** the offset at which the batch begins in the output */
  readonly start: number
  readonly offset: number
  readonly count: number
  /** time of the first record, in ms */
  readonly base: number
  readonly latest: number
}

/** Writes the header of a batch that covers the Kafka offsets below `to`. */
export function endBatch (
  { bytes, at }: Pick<Scratch, 'bytes' | 'at'>,
  { start, offset, count, base, latest }: OpenBatch,
  to: number,
  attributes = 0
): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset + start, at - start)
  view.setBigInt64(0, BigInt(offset))
  view.setInt32(12, -1) // leader epoch
  view.setInt8(16, BATCH_MAGIC)
  view.setInt32(23, to - offset - 1)
  view.setBigInt64(27, BigInt(base))
  view.setBigInt64(35, BigInt(latest))
  view.setBigInt64(43, -1n) // The batch has no producer, epoch or sequence.
  view.setInt16(51, -1)
  view.setInt32(53, -1)
  view.setInt32(57, count)
  finishBatch(bytes.subarray(start, at), attributes)
}

/** Writes the length, the attributes and the checksum of a batch that is otherwise complete. */
export function finishBatch (batch: Uint8Array, attributes: number): void {
  const view = new DataView(batch.buffer, batch.byteOffset, batch.length)
  view.setInt32(8, batch.length - LENGTH_END)
  view.setInt16(CRC_END, attributes)
  view.setUint32(17, crc32c(batch.subarray(CRC_END)))
}

/**
 * Adds a block's data, which must be valid, to a batch as a Kafka record. `time` and `offset` are relative to those of
 * the batch's first record.
 */
export function addRecord (output: Scratch, data: Uint8Array, content: Content, time: number, offset: number): void {
  output.reserve(data.length + Math.ceil(data.length / LONG_FIELD_BYTES) + RECORD_EXTRA_BYTES)
  const reader = new FieldReader(data)
  if (content === 'records') {
    const attributes = reader.unsigned()
    reader.at = (attributes & HAS_TIME) === 0 ? 1 : 1 + TIME_BYTES
    reader.optional()
    const { from: keyFrom, to: keyTo } = reader
    const headers = reader.unsigned()
    const headersFrom = reader.at
    let headersBytes = 0
    for (let left = headers; left > 0; left--) {
      const name = reader.unsigned()
      reader.at += name
      reader.optional()
      headersBytes += sizeOf(name) + name +
        (reader.from === -1 ? 1 : sizeOf(reader.to - reader.from) + reader.to - reader.from)
    }
    const valueFrom = (attributes & NO_VALUE) === 0 ? reader.at : -1
    output.signed(
      1 + sizeOf(time) + sizeOf(offset) + sizeOfField(keyFrom, keyTo) + sizeOfField(valueFrom, data.length) +
        sizeOf(headers) + headersBytes
    )
    output.unsigned(0)
    output.signed(time)
    output.signed(offset)
    addField(output, data, keyFrom, keyTo)
    addField(output, data, valueFrom, data.length)
    output.signed(headers)
    reader.at = headersFrom
    for (let left = headers; left > 0; left--) {
      const name = reader.unsigned()
      addField(output, data, reader.at, reader.at + name)
      reader.at += name
      reader.optional()
      addField(output, data, reader.from, reader.to)
    }
  } else {
    output.signed(1 + sizeOf(time) + sizeOf(offset) + 1 + sizeOfField(0, data.length) + 1)
    output.unsigned(0)
    output.signed(time)
    output.signed(offset)
    output.signed(-1)
    addField(output, data, 0, data.length)
    output.signed(0)
  }
}

/** Reads a Catenary record, which the master has checked. */
class FieldReader {
  readonly #bytes: Uint8Array
  at = 0
  /** the range of the optional field that was read last. `from` is -1 if that field is absent */
  from = 0
  to = 0

  constructor (bytes: Uint8Array) {
    this.#bytes = bytes
  }

  unsigned (): number {
    let value = 0
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = this.#bytes[this.at++]!
      value += (byte & 0x7f) * scale
    }

    return value
  }

  optional (): void {
    const length = this.unsigned()
    this.from = length === 0 ? -1 : this.at
    this.at += Math.max(0, length - 1)
    this.to = this.at
  }
}

function addField (output: Scratch, data: Uint8Array, from: number, to: number): void {
  if (from === -1) {
    output.signed(-1)
  } else {
    output.signed(to - from)
    output.copy(data, from, to)
  }
}

function sizeOfField (from: number, to: number): number {
  return from === -1 ? 1 : sizeOf(to - from) + to - from
}

/** Returns how many bytes a signed number takes as a varint. */
function sizeOf (value: number): number {
  let size = 1
  for (let left = value < 0 ? -value * 2 - 1 : value * 2; left > 0x7f; left = Math.floor(left / 0x80)) {
    size++
  }

  return size
}
