/** A whole record as a JSON object, with its position, its key and its headers. */
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { bytesJsonOf, recordFieldsOf } from '../../../chain/records/record-json.js'
import { isJson, isObject, partsOf } from './json-parts.js'
import type { RecordHeader, RecordParts } from '../../../chain/index.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'

/** A writer may send back what a read has returned about a record's origin, and it is ignored. */
const ORIGIN_FIELDS = ['partition', 'height', 'token', 'time', 'recordTime', 'author']
const FIELDS = ['key', 'headers', 'json', 'value', 'tombstone', ...ORIGIN_FIELDS]
const CLOSE = Buffer.from('}')

export function bufferOf (bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

/** Returns the parts of a record's envelope. A value that is JSON keeps its bytes. */
export function encodeEnvelope ({ height, token, timestamp }: StreamRecord, parts: RecordParts): Uint8Array[] {
  const fields = recordFieldsOf({ height, token, timestamp }, parts)
  const { value } = parts
  if (value == null) {
    return [Buffer.from(JSON.stringify({ ...fields, tombstone: true }))]
  }
  if (!isJson(bufferOf(value))) {
    return [Buffer.from(JSON.stringify({ ...fields, value: bytesJsonOf(value) }))]
  }

  return [Buffer.from(`${JSON.stringify(fields).slice(0, -1)},"json":`), value, CLOSE]
}

/** @param bytes - valid JSON @throws {InvalidArgumentError} */
export function decodeEnvelope (bytes: Buffer): RecordParts {
  if (!isObject(bytes)) {
    throw new InvalidArgumentError('it must be an object, such as {"key": "ada", "json": {"item": "book"}}')
  }
  const fields = fieldsOf(bytes)
  const parsed = (name: string): unknown => JSON.parse(fields.get(name)?.toString() ?? 'null')
  const json = fields.get('json')
  const value = bytesOf(parsed('value'), 'its value')
  const tombstone = parsed('tombstone') ?? false
  if (typeof tombstone !== 'boolean' || [json != null, value != null, tombstone].filter(Boolean).length !== 1) {
    throw new InvalidArgumentError('it needs exactly one of "json", "value" and "tombstone": true')
  }

  return { key: bytesOf(parsed('key'), 'its key'), headers: headersOf(parsed('headers') ?? []), value: json ?? value }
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
