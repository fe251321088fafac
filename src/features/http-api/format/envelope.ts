/** A whole record as a JSON object, with its position, its key and its headers. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { bytesJsonOf, recordFieldsOf } from '../../../chain/records/record-json.js'
import { headersOfRecord, keyOfRecord, timeOfRecord } from '../../../chain/records/records.js'
import { isArray, isObject, partsOf } from './json-parts.js'
import { isJson, measureJson } from './json-scanner.js'
import type { RecordHeader, RecordParts, Settings } from '../../../chain/index.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'

/** the maximum number of headers of a record in a request. Each takes about 1 KiB of memory until it is encoded */
export const HEADERS_MAX = 1_000
/** No valid field but `json` has more JSON values: a list of pairs, each with a name and an object with base64. */
const FIELD_VALUES_MAX = 1 + 4 * HEADERS_MAX
/** The headers of a stored record become bytes whenever their text has this many characters. */
const TEXT_LENGTH_MAX = 64 * 1024
/** A writer may send back what a read has returned about a record's origin, and it is ignored. */
const ORIGIN_FIELDS = ['partition', 'height', 'token', 'time', 'author']
const FIELDS = ['key', 'headers', 'json', 'value', 'tombstone', 'recordTime', ...ORIGIN_FIELDS]
const CLOSE = Buffer.from('}')

export function bufferOf (bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** Returns the parts of a record's envelope. A value that is JSON keeps its bytes. */
export function encodeEnvelope (record: StreamRecord, { content }: Pick<Settings, 'content'>): Uint8Array[] {
  const { height, token, timestamp, data, valueBytes: value } = record
  const isRecord = content === 'records'
  const own = isRecord ? { key: keyOfRecord(data), time: timeOfRecord(data) } : {}
  const { headers: _, ...fields } = recordFieldsOf({ height, token, timestamp }, { ...own, headers: [] })
  const parts: Uint8Array[] = []
  let text = `${JSON.stringify(fields).slice(0, -1)},"headers":[`
  if (isRecord) {
    let separator = ''
    for (const header of headersOfRecord(data)) {
      text += separator + JSON.stringify([header.name, header.value == null ? null : bytesJsonOf(header.value)])
      separator = ','
      if (text.length >= TEXT_LENGTH_MAX) {
        parts.push(Buffer.from(text))
        text = ''
      }
    }
  }
  if (value == null) {
    parts.push(Buffer.from(`${text}],"tombstone":true}`))
  } else if (isJson(value)) {
    parts.push(Buffer.from(`${text}],"json":`), value, CLOSE)
  } else {
    parts.push(Buffer.from(`${text}],"value":`), Buffer.from(JSON.stringify(bytesJsonOf(value))), CLOSE)
  }

  return parts
}

/** @param bytes - valid JSON @throws {InvalidArgumentError} */
export function decodeEnvelope (bytes: Buffer): RecordParts {
  if (!isObject(bytes)) {
    throw new InvalidArgumentError('it must be an object, such as {"key": "ada", "json": {"item": "book"}}')
  }
  const fields = fieldsOf(bytes)
  checkHeaderCount(fields.get('headers'))
  const parsed = (name: string): unknown => parseField(fields.get(name), name)
  const json = fields.get('json')
  const value = bytesOf(parsed('value'), 'its value')
  const tombstone = parsed('tombstone') ?? false
  if (typeof tombstone !== 'boolean' || [json != null, value != null, tombstone].filter(Boolean).length !== 1) {
    throw new InvalidArgumentError('it needs exactly one of "json", "value" and "tombstone": true')
  }
  const time = parsed('recordTime')
  if (time !== null && typeof time !== 'number') {
    throw new InvalidArgumentError('its recordTime must be a number of milliseconds since 1970, such as 1546300800000')
  }

  return {
    key: bytesOf(parsed('key'), 'its key'),
    headers: headersOf(parsed('headers') ?? []),
    value: json ?? value,
    ...time === null ? {} : { time }
  }
}

/** Returns the bytes of each field's value. */
function fieldsOf (object: Buffer): Map<string, Buffer> {
  const fields = new Map<string, Buffer>()
  let name: string | undefined
  for (const part of partsOf(object)) {
    if (name != null) {
      fields.set(name, part)
      name = undefined
      continue
    }
    name = JSON.parse(part.toString()) as string
    if (!FIELDS.includes(name)) {
      throw new InvalidArgumentError(`it has the unknown field ${shown(name)}. Put your data into the field "json"`)
    }
    if (fields.has(name)) {
      throw new InvalidArgumentError(`it has the field ${shown(name)} twice`)
    }
  }

  return fields
}

/** @throws {InvalidArgumentError} if a record has too many headers, in a list or in an object */
function checkHeaderCount (headers: Buffer | undefined): void {
  if (headers == null || !(isArray(headers) || isObject(headers))) {
    return
  }
  const partsMax = isObject(headers) ? 2 * HEADERS_MAX : HEADERS_MAX
  if (partsOf(headers).drop(partsMax).next().done !== true) {
    throw new InvalidArgumentError(`it has more than ${HEADERS_MAX} headers. Put further data into its value`)
  }
}

/** Returns null for a missing field. @throws {InvalidArgumentError} if parsing would build more than any valid field */
function parseField (field: Buffer | undefined, name: string): unknown {
  if (field == null) {
    return null
  }
  if (measureJson(field)!.values > FIELD_VALUES_MAX) {
    throw new InvalidArgumentError(
      `its field ${shown(name)} has arrays or objects in place of text. Put such data into the field "json"`
    )
  }

  return JSON.parse(field.toString())
}

function headersOf (headers: unknown): RecordHeader[] {
  if (typeof headers !== 'object') {
    throw new InvalidArgumentError('its headers must be an object, or a list of pairs')
  }
  const pairs: unknown[] = Array.isArray(headers) ? headers : Object.entries(headers!)

  return pairs.map(pair => {
    const [name, value] = Array.isArray(pair) && pair.length === 2 ? pair as unknown[] : []
    if (typeof name !== 'string') {
      throw new InvalidArgumentError(
        'each of its headers must be a pair of a name and a value, such as ["type", "paid"]'
      )
    }
    return { name, value: bytesOf(value, `its header ${shown(name)}`) }
  })
}

/** Undoes `bytesJsonOf`. */
function bytesOf (field: unknown, what: string): Uint8Array | undefined {
  if (field === null) {
    return undefined
  }
  if (typeof field === 'string' && field.isWellFormed()) {
    return Buffer.from(field)
  }
  const { base64 } = field as { readonly base64?: unknown }
  const bytes = typeof base64 === 'string' && Object.keys(field!).length === 1
    ? Buffer.from(base64, 'base64')
    : undefined
  if (bytes == null || bytes.toString('base64') !== base64) {
    throw new InvalidArgumentError(`${what} must be well-formed text, null, or {"base64": "…"} with padding`)
  }

  return bytes
}
