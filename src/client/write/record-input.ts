/** The types of data that can be written as one block. */
import { checkRecord, encodeRecord, encodeValue, fromText } from '../../chain/index.js'
import { shown } from '../../base/options.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { ValueEncoder } from '../../chain/records/value-encoder.js'
import type { Content } from '../../chain/index.js'

/**
 * A record's data: the bytes of any view or buffer, as they are in memory, or text, as UTF-8. Other values are
 * rejected, and so is text that UTF-8 can't represent. In a stream of records, bytes and text become the value of a
 * record that has no key and no headers.
 */
export type RecordInput = string | ArrayBufferView | ArrayBufferLike | RecordData

type Bytes = string | ArrayBufferView | ArrayBufferLike

/** A record with its parts, which a stream with `content: 'bytes'` refuses. Text is written as UTF-8. */
export interface RecordData {
  /** the record's key. A record without a key differs from a record with an empty key */
  readonly key?: Bytes | undefined
  /**
   * The record's headers, which keep their order. In a list of pairs, names may repeat. A header whose value is
   * null has no value. In an object, a header whose value is undefined is left out, as in JSON.
   */
  readonly headers?: Readonly<Record<string, Bytes | null | undefined>> | Iterable<HeaderData> | undefined
  /** null or omitted: a tombstone, which deletes the key's previous value. Setting it to undefined is an error */
  readonly value?: Bytes | null
  /** the record's own time, in milliseconds since 1970, for instance when its event happened @default none */
  readonly time?: number | undefined
}

export type HeaderData = readonly [name: string, value: Bytes | null] | {
  readonly name: string,
  readonly value?: Bytes | null
}

/**
 * Encodes a value as JSON text, for a record's data or a record's key or value: `append(json({ id: 7 }))`.
 * `block.json()` decodes it.
 *
 * @throws {InvalidArgumentError} if JSON can't represent it: undefined, a function, a bigint or an object that contains
 * itself
 */
export function json (value: unknown): string {
  let text: string | undefined
  try {
    text = JSON.stringify(value)
  } catch (err) {
    throw new InvalidArgumentError(`json: ${(err as Error).message}`, { cause: err })
  }
  if (text === undefined) {
    throw new InvalidArgumentError(`json: the value is ${shown(value)}, for which JSON has no text`)
  }

  return text
}

class StoredData {
  constructor (readonly bytes: Uint8Array) {}
}

/**
 * Marks bytes that already have the form in which their stream stores them. A stream of records then takes them as an
 * encoded record, and not as a value.
 *
 * @internal
 */
export function asStored (bytes: Uint8Array): RecordInput {
  return new StoredData(bytes) as RecordInput
}

/** Converts data to the bytes that the stream's content type requires. */
export type ToBytes = (data: RecordInput) => Uint8Array

export function bytesFor (content: Content | undefined): ToBytes {
  return content === 'records' ? recordBytesOf : bytesOf
}

/** Like `bytesFor`, for a caller that copies or drops each result before its next call. That is faster. */
export function transientBytesFor (content: Content | undefined): ToBytes {
  if (content !== 'records') {
    return bytesOf
  }
  let encoder: ValueEncoder | undefined

  return data => {
    if (!isValueData(data)) {
      return recordBytesOf(data)
    }
    encoder ??= new ValueEncoder()

    return encoder.encode(checkedValue(data))
  }
}

/** Leaves valid text as it is, so that it is only copied once. */
function checkedValue (data: Bytes): Uint8Array | string {
  return typeof data === 'string' && data.isWellFormed() ? data : bytesOf(data)
}

/**
 * Returns the data's bytes. They share memory with the data, unless it is text.
 *
 * @throws {InvalidArgumentError} if the data can't be written
 */
export function bytesOf (data: RecordInput): Uint8Array {
  return data instanceof Uint8Array && data.length > 0 ? data : otherBytes(data)
}

function otherBytes (data: unknown): Uint8Array {
  if (typeof data === 'string') {
    if (!data.isWellFormed()) {
      throw new InvalidArgumentError('data is text with half of a surrogate pair, which UTF-8 has no bytes for')
    }
    return fromText(data)
  }
  if (data instanceof StoredData) {
    return data.bytes
  }

  if (isRecordData(data)) {
    throw new InvalidArgumentError(
      "data is a record, but the stream holds bytes. To write records, create a stream without content: 'bytes'"
    )
  }

  const view = ArrayBuffer.isView(data) ? data : undefined
  const buffer = view?.buffer ?? data
  if (!isArrayBuffer(buffer)) {
    const advice = typeof data === 'object' && data !== null ? '. To store it as JSON, call JSON.stringify first' : ''
    throw new InvalidArgumentError(
      `data is ${shown(data)}, not bytes (any view of them, or an ArrayBuffer) or text${advice}`
    )
  }
  try {
    // A new view is created even for a `Uint8Array`, because only the constructor detects a buffer that was transferred
    // to another thread.
    return view == null ? new Uint8Array(buffer) : new Uint8Array(buffer, view.byteOffset, view.byteLength)
  } catch (err) {
    throw new InvalidArgumentError('data is detached: its buffer was transferred', { cause: err })
  }
}

const RECORD_FIELDS = ['key', 'headers', 'value', 'time']

export function isRecordData (data: unknown): data is RecordData {
  const fields = fieldsOf(data)

  return fields.length > 0 && fields.every(name => RECORD_FIELDS.includes(name))
}

/** Returns an object's property names; none for bytes, lists and other values. */
function fieldsOf (data: unknown): string[] {
  return typeof data !== 'object' || data === null || ArrayBuffer.isView(data) || isArrayBuffer(data) ||
      Array.isArray(data)
    ? []
    : Object.keys(data)
}

/** Returns true for text and bytes, which a stream of records takes as a value. */
export function isValueData (data: unknown): data is Bytes {
  return typeof data === 'string' || ArrayBuffer.isView(data) || isArrayBuffer(data)
}

/**
 * Encodes a record or a value, or checks a record that is already encoded.
 *
 * @throws {InvalidArgumentError} {@link MalformedRecordError}
 */
function recordBytesOf (data: RecordInput): Uint8Array {
  if (data instanceof StoredData) {
    checkRecord(data.bytes)
    return data.bytes
  }
  if (isValueData(data)) {
    return encodeValue(checkedValue(data))
  }
  if (!isRecordData(data)) {
    const unknown = fieldsOf(data).find(name => !RECORD_FIELDS.includes(name))
    const problem = unknown == null
      ? `data is ${shown(data)}, not text, bytes or a record such as { key, value }`
      : `data: unknown field ${unknown} in a record: expected ${RECORD_FIELDS.join(', ')}`
    throw new InvalidArgumentError(`${problem}. To store it as JSON, pass json(data)`)
  }

  const part = (value: unknown, name: string): Uint8Array | undefined => {
    try {
      return value == null ? undefined : bytesOf(value)
    } catch (err) {
      throw err instanceof InvalidArgumentError
        ? new InvalidArgumentError(`${name}: ${err.message}`, { cause: err })
        : err
    }
  }
  const { key, headers, value, time } = data
  if (value === undefined && 'value' in data) {
    throw new InvalidArgumentError('value must not be undefined. To delete the key, pass null')
  }

  return encodeRecord({
    key: part(key, 'key'),
    headers: writtenHeadersOf(headers).map(([name, value]) => ({ name, value: part(value, `header ${name}`) })),
    value: part(value, 'value'),
    time
  })
}

/** Returns the headers that a record gets, as a list. */
export function writtenHeadersOf (headers: RecordData['headers']): ReturnType<typeof pairsOf> {
  if (headers === undefined) {
    return []
  }
  const pairs = pairsOf(headers)

  return Symbol.iterator in headers ? pairs : pairs.filter(([, value]) => value !== undefined)
}

/** Returns a record's headers as a list, in whichever form they were given. */
export function pairsOf (headers: unknown): ReadonlyArray<readonly [name: string, value: unknown]> {
  if (typeof headers !== 'object' || headers === null || ArrayBuffer.isView(headers)) {
    throw new InvalidArgumentError(`headers: they are ${shown(headers)}, not an object, a Map or a list`)
  }

  return !(Symbol.iterator in headers)
    ? Object.entries(headers)
    : Array.from(headers as Iterable<unknown>, (header, index) => {
      const [name, value] = Array.isArray(header)
        ? header as unknown[]
        : [(header as { name?: unknown } | null)?.name, (header as { value?: unknown } | null)?.value]
      if (typeof name !== 'string' || (Array.isArray(header) && header.length > 2)) {
        throw new InvalidArgumentError(
          `headers: number ${index} is ${shown(header)}, not [name, value] or { name, value }`
        )
      }
      return [name, value]
    })
}

/**
 * Like `instanceof`, but also accepts a buffer from another JavaScript realm, such as an iframe or a test's sandbox.
 */
function isArrayBuffer (value: unknown): value is ArrayBuffer {
  return ['[object ArrayBuffer]', '[object SharedArrayBuffer]'].includes(Object.prototype.toString.call(value))
}
