/**
 * Records: the format of each block's data in a stream of records. Tools can read key, headers and value without
 * knowing the application. `docs/reference/formats.md` describes the bytes.
 */
import { MalformedRecordError } from '../../base/errors.js'
import { allocateShared, bytesEqual, concat, fromText, toText } from '../bytes.js'
import { ID_HEADER } from './record-id.js'
import { sha256 } from '../platform/sha256.js'
import { HAS_TIME, NO_VALUE, TIME_BYTES } from './record-layout.js'
import { dataViewOf } from '../numbers.js'

/** the bytes before the value in a record that has only a value: the attributes, no key and no headers @internal */
export const VALUE_AT = 3
export const TIME_END = 2 ** (8 * TIME_BYTES)
const VARINT_BYTES_MAX = 5
const ONE_BYTE_VARINT_MAX = 0x7f
const ASCII_MAX = 0x7f
/** position of a field that a record doesn't have */
const ABSENT = -1
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export interface RecordHeader {
  /** it may be empty, and several headers may have the same name */
  readonly name: string
  /** undefined if the header has no value, which differs from an empty one */
  readonly value?: Uint8Array
}

/** A decoded record. Its parts alias the input. */
export interface RecordParts {
  /** undefined if the record has no key, which differs from an empty one */
  readonly key?: Uint8Array
  readonly headers: readonly RecordHeader[]
  /** undefined in a tombstone, which deletes the key */
  readonly value?: Uint8Array
  /**
   * the record's own time in milliseconds since 1970, if its producer has set one; the record's `timestamp` records
   * when it was written
   */
  readonly time?: number
}

/**
 * Encodes a record into newly allocated memory. @throws {MalformedRecordError} if a header has an invalid name, or if
 * its time is out of range
 */
export function encodeRecord ({ key, headers, value, time }: RecordParts): Uint8Array {
  if (time != null && (!Number.isSafeInteger(time) || time < 0 || time >= TIME_END)) {
    throw new MalformedRecordError(`time ${time} is not in milliseconds since 1970`, 0)
  }
  const attributes = (value == null ? NO_VALUE : 0) + (time == null ? 0 : HAS_TIME)
  const parts: Uint8Array[] = [
    Uint8Array.of(attributes),
    ...time == null ? [] : [timeBytes(time)],
    ...lengthAndBytes(key),
    varint(headers.length)
  ]
  for (const [index, header] of headers.entries()) {
    if (!header.name.isWellFormed()) {
      throw new MalformedRecordError(`the name of header ${index} is not UTF-8`, 0)
    }
    parts.push(...partsOfHeader(header))
  }
  if (value != null) {
    parts.push(value)
  }

  return concat(parts)
}

/**
 * Encodes a record that has only a value, several times as fast as `encodeRecord`. A small result shares its buffer
 * with other arrays, so it should be released soon. Text must be well-formed.
 *
 * @internal
 */
export function encodeValue (value: Uint8Array | string): Uint8Array {
  if (typeof value === 'string') {
    return fromText(`\0\0\0${value}`)
  }
  const record = allocateShared(VALUE_AT + value.length)
  record[0] = 0
  record[1] = 0
  record[2] = 0
  record.set(value, VALUE_AT)

  return record
}

/**
 * Returns only the value of a record, which aliases the record; undefined for a tombstone.
 *
 * @throws {MalformedRecordError} as `decodeRecord`
 * @internal
 */
export function valueOfRecord (bytes: Uint8Array): Uint8Array | undefined {
  const hasOnlyValue = bytes[0] === 0 && bytes[1] === 0 && bytes[2] === 0
  if (hasOnlyValue) {
    return bytes.subarray(VALUE_AT)
  }
  const cursor = new RecordCursor(bytes)
  cursor.skipOptional('the key')
  for (let left = cursor.headers(), index = 0; index < left; index++) {
    cursor.skipName(index)
    cursor.skipOptional('the value of a header')
  }

  return cursor.value()
}

/**
 * Yields the headers of a record. A record can have millions, which would fill a node's memory as a list.
 *
 * @throws {MalformedRecordError} if its headers can't be read
 * @internal
 */
export function* headersOfRecord (bytes: Uint8Array): Generator<RecordHeader, void, undefined> {
  const cursor = new RecordCursor(bytes)
  cursor.skipOptional('the key')
  for (let left = cursor.headers(), index = 0; index < left; index++) {
    yield { name: cursor.name(index), value: cursor.optional('the value of a header') }
  }
}

/**
 * Returns the bytes that a header has in a record.
 *
 * @internal
 */
export function encodeHeader (header: RecordHeader): Uint8Array {
  return concat(partsOfHeader(header))
}

function partsOfHeader (header: RecordHeader): Uint8Array[] {
  const name = fromText(header.name)

  return [varint(name.length), name, ...lengthAndBytes(header.value)]
}

/** @throws {MalformedRecordError} with the error and its offset */
export function decodeRecord (bytes: Uint8Array): RecordParts {
  const headers: RecordHeader[] = []
  const cursor = new RecordCursor(bytes)
  const time = timeOfRecord(bytes)
  const key = cursor.optional('the key')
  for (let left = cursor.headers(), index = 0; index < left; index++) {
    headers.push({ name: cursor.name(index), value: cursor.optional(`the value of header ${index}`) })
  }

  return { key, headers, value: cursor.value(), ...time == null ? {} : { time } }
}

/**
 * Checks that bytes are a record, as a master does for all data appended to a stream of records. @throws
 * {MalformedRecordError} as `decodeRecord`
 */
export function checkRecord (bytes: Uint8Array): void {
  idOfRecord(bytes)
}

/**
 * Checks a record, and returns its id, which is the value of its last header `catenary-id`. The id aliases the record.
 *
 * @throws {MalformedRecordError} as `decodeRecord`
 */
export function idOfRecord (bytes: Uint8Array): Uint8Array | undefined {
  const cursor = new RecordCursor(bytes)
  let id: Uint8Array | undefined
  cursor.skipOptional('the key')
  for (let left = cursor.headers(), index = 0; index < left; index++) {
    const nameAt = cursor.skipName(index)
    if (isName(ID_HEADER, bytes, nameAt, cursor.at)) {
      id = cursor.optional('the value of a header')
    } else {
      cursor.skipOptional('the value of a header')
    }
  }
  cursor.skipValue()

  return id
}

/**
 * Returns true if these bytes are a valid record with a value, at most a short key, and no headers. Most records are,
 * and a master then needs neither a view nor a cursor to check them.
 *
 * @internal
 */
export function isPlainRecord (bytes: Uint8Array, from: number, length: number): boolean {
  const attributes = bytes[from]
  if (attributes !== 0 && attributes !== HAS_TIME) {
    return false
  }
  const keyAt = from + 1 + (attributes === HAS_TIME ? TIME_BYTES : 0)
  // This is the key's length plus one, or 0 without a key.
  const keyField = bytes[keyAt] ?? 0
  const headersAt = keyAt + Math.max(1, keyField)

  return keyField <= ONE_BYTE_VARINT_MAX && headersAt < from + length && bytes[headersAt] === 0
}

/**
 * Returns true if a record has a header with this ASCII name, without decoding the record.
 *
 * @throws {MalformedRecordError} if its headers can't be read
 * @internal
 */
export function hasHeader (bytes: Uint8Array, name: string): boolean {
  const cursor = new RecordCursor(bytes)
  cursor.skipOptional('the key')
  for (let left = cursor.headers(), index = 0; index < left; index++) {
    const nameAt = cursor.skipName(index)
    if (isName(name, bytes, nameAt, cursor.at)) {
      return true
    }
    cursor.skipOptional('the value of a header')
  }

  return false
}

/**
 * Returns the bytes of a record's headers that have one of these ASCII names. They alias the record.
 *
 * @throws {MalformedRecordError} if its headers can't be read
 * @internal
 */
export function encodedHeadersOf (bytes: Uint8Array, names: readonly string[]): Uint8Array[] {
  return headerRangesOf(bytes, names).map(({ from, to }) => bytes.subarray(from, to))
}

/** Like `encodedHeadersOf`, but returns where the headers are: that is faster than views. @internal */
export function headerRangesOf (bytes: Uint8Array, names: readonly string[]): Array<{ from: number, to: number }> {
  const cursor = new RecordCursor(bytes)
  const headers = []
  cursor.skipOptional('the key')
  for (let left = cursor.headers(), index = 0; index < left; index++) {
    const from = cursor.at
    const nameAt = cursor.skipName(index)
    const isWanted = names.some(name => isName(name, bytes, nameAt, cursor.at))
    cursor.skipOptional('the value of a header')
    if (isWanted) {
      headers.push({ from, to: cursor.at })
    }
  }

  return headers
}

function isName (name: string, bytes: Uint8Array, from: number, to: number): boolean {
  if (to - from !== name.length) {
    return false
  }
  let at = from
  while (at < to && bytes[at] === name.charCodeAt(at - from)) {
    at++
  }

  return at === to
}

/** Returns only the key of a record, if it has one. @throws {MalformedRecordError} if it can't be read */
export function keyOfRecord (bytes: Uint8Array): Uint8Array | undefined {
  return new RecordCursor(bytes).optional('the key')
}

/** Returns true if a record has this key. @throws as `keyOfRecord` */
export function hasKey (bytes: Uint8Array, key: Uint8Array): boolean {
  const own = keyOfRecord(bytes)

  return own != null && bytesEqual(own, key)
}

/** Returns where the key of a record is, if it has one: that is faster than a view. @throws as `keyOfRecord` */
export function keyRangeOfRecord (bytes: Uint8Array): { readonly from: number, readonly to: number } | undefined {
  const cursor = new RecordCursor(bytes)
  const from = cursor.skipOptional('the key')

  return from === ABSENT ? undefined : { from, to: cursor.at }
}

/** Returns true if a record that was checked has no value. */
export function isTombstone (bytes: Uint8Array): boolean {
  return (bytes[0]! & NO_VALUE) !== 0
}

/** Returns only the time of a record that was checked, if it has one. */
export function timeOfRecord (bytes: Uint8Array, at = 0): number | undefined {
  if ((bytes[at]! & HAS_TIME) === 0) {
    return undefined
  }
  let time = 0
  for (let index = TIME_BYTES; index > 0; index--) {
    time = time * 0x100 + bytes[at + index]!
  }

  return time
}

/** Returns the hash by which keys are compared: the first 4 bytes of the key's SHA-256, or 1 if these are zero. */
export function hashOfKey (key: Uint8Array): number {
  return hashOfDigestAt(dataViewOf(sha256(key)), 0)
}

/** Like `hashOfKey`, given the place of the key's SHA-256. @internal */
export function hashOfDigestAt (digests: DataView, at: number): number {
  return digests.getInt32(at) || 1
}

/**
 * Reads the fields in order, without copying any. The methods that skip a field check it and return where its content
 * begins. They allocate nothing, because a master checks every record.
 */
class RecordCursor {
  readonly #bytes: Uint8Array
  readonly #attributes: number
  #at = 1

  /** Begins after the attributes and the time. */
  constructor (bytes: Uint8Array) {
    const attributes = bytes[0]
    if (attributes == null) {
      throw new MalformedRecordError('it is empty', 0)
    }
    if (attributes > NO_VALUE + HAS_TIME) {
      throw new MalformedRecordError(`attributes 0x${attributes.toString(16)} that are not known`, 0)
    }
    this.#bytes = bytes
    this.#attributes = attributes
    if ((attributes & HAS_TIME) !== 0) {
      this.#skip(TIME_BYTES, 'the time')
    }
  }

  /** offset of the next field */
  get at (): number {
    return this.#at
  }

  headers (): number {
    return this.#varint('number', 'headers')
  }

  name (index: number): string {
    return toText(this.#since(this.skipName(index)))
  }

  optional (what: string): Uint8Array | undefined {
    const from = this.skipOptional(what)

    return from === ABSENT ? undefined : this.#since(from)
  }

  value (): Uint8Array | undefined {
    const from = this.skipValue()

    return from === ABSENT ? undefined : this.#since(from)
  }

  skipName (index: number): number {
    const from = this.#skip(this.#varint('length', 'a name'), 'the name of a header')
    if (!isText(this.#bytes, from, this.#at)) {
      throw new MalformedRecordError(`the name of header ${index} is not UTF-8`, from)
    }

    return from
  }

  /** Skips an optional field, which is preceded by its length plus one. */
  skipOptional (what: string): number {
    const length = this.#varint('length', what)

    return length === 0 ? ABSENT : this.#skip(length - 1, what)
  }

  /** Skips the rest of the bytes. */
  skipValue (): number {
    const left = this.#bytes.length - this.#at
    if ((this.#attributes & NO_VALUE) === 0) {
      return this.#skip(left, 'the value')
    }
    if (left > 0) {
      throw new MalformedRecordError(`${left} bytes after a tombstone, which has no value`, this.#at)
    }

    return ABSENT
  }

  #since (from: number): Uint8Array {
    return this.#bytes.subarray(from, this.#at)
  }

  #skip (length: number, what: string): number {
    const from = this.#at
    if (length > this.#bytes.length - from) {
      throw new MalformedRecordError(`${what} has ${length} bytes, and ${this.#bytes.length - from} are left`, from)
    }
    this.#at += length

    return from
  }

  #varint (measure: 'length' | 'number', of: string): number {
    const from = this.#at
    let value = 0
    let scale = 1
    for (let index = 0; index < VARINT_BYTES_MAX; index++) {
      const byte = this.#bytes[this.#at++]
      if (byte == null) {
        throw new MalformedRecordError(`it ends within the ${measure} of ${of}`, from)
      }
      value += (byte & ASCII_MAX) * scale
      scale *= 0x80
      if (byte <= ASCII_MAX) {
        if ((byte === 0 && index > 0) || value > 0xffffffff) {
          throw new MalformedRecordError(`the ${measure} of ${of} is not written as it must be`, from)
        }
        return value
      }
    }

    throw new MalformedRecordError(`the ${measure} of ${of} has more than ${VARINT_BYTES_MAX} bytes`, from)
  }
}

function isText (bytes: Uint8Array, from: number, to: number): boolean {
  let at = from
  while (at < to && bytes[at]! <= ASCII_MAX) {
    at++
  }
  if (at === to) {
    return true
  }
  try {
    utf8.decode(bytes.subarray(at, to))
    return true
  } catch {
    return false
  }
}

function timeBytes (time: number): Uint8Array {
  const bytes = new Uint8Array(TIME_BYTES)
  let rest = time
  for (let index = 0; index < TIME_BYTES; index++) {
    bytes[index] = rest
    rest = Math.floor(rest / 0x100)
  }

  return bytes
}

function lengthAndBytes (bytes: Uint8Array | undefined): Uint8Array[] {
  return bytes == null ? [varint(0)] : [varint(bytes.length + 1), bytes]
}

/** Encodes an integer, least significant bits first, 7 bits per byte, in the fewest bytes possible. */
function varint (value: number): Uint8Array {
  const bytes: number[] = []
  while (value > ASCII_MAX) {
    bytes.push((value % 0x80) | 0x80)
    value = Math.floor(value / 0x80)
  }

  return Uint8Array.of(...bytes, value)
}
