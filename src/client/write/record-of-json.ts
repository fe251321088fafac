/** Reads a record in the one JSON form, for `append --records` and the HTTP API. */
import { InvalidArgumentError } from '../../base/errors.js'
import { isArray, isObject, partsOf } from '../../base/json/json-parts.js'
import { measureJson } from '../../base/json/json-scanner.js'
import { shown } from '../../base/options.js'
import { TIME_END } from '../../chain/records/records.js'
import type { RecordHeader, RecordParts } from '../../chain/index.js'

/** the maximum number of headers of a record in JSON. Each takes about 1 KiB of memory until it is encoded */
export const HEADERS_MAX = 1_000
/** No valid field but `json` has more JSON values: a list of pairs, each with a name and an object with base64. */
const FIELD_VALUES_MAX = 1 + 4 * HEADERS_MAX
/** A writer may send back what a read has returned about a record's origin, and it is ignored. */
const ORIGIN_FIELDS = ['partition', 'height', 'token', 'time', 'author']
const FIELDS = ['key', 'headers', 'json', 'value', 'tombstone', 'recordTime', ...ORIGIN_FIELDS]
const QUOTE = 0x22
const BACKSLASH = 0x5c

/**
 * Returns a record whose value keeps the bytes of its JSON.
 *
 * @param bytes - valid JSON
 * @param options.isImport - refuses a `time` that wasn't exported, because it was meant as the record's own
 * @throws {InvalidArgumentError} naming the invalid field
 */
export function recordOfJson (bytes: Buffer, { isImport = false } = {}): RecordParts {
  if (!isObject(bytes)) {
    throw new InvalidArgumentError('it must be an object, such as {"key": "ada", "json": {"item": "book"}}')
  }
  const fields = fieldsOf(bytes)
  checkHeaderCount(fields.get('headers'))
  if (isImport && fields.has('time') && !['recordTime', 'height', 'token'].some(name => fields.has(name))) {
    throw new InvalidArgumentError(
      'its field "time" would be ignored, because that is when a record was written. Call an event\'s time "recordTime"'
    )
  }
  const parsed = (name: string): unknown => parseField(fields.get(name), name)
  const json = fields.get('json')
  const bytesIn = (name: string): Uint8Array | undefined =>
    plainTextIn(fields.get(name)) ?? bytesOf(parsed(name), () => `its ${name}`)
  const value = bytesIn('value')
  const tombstone = parsed('tombstone') ?? false
  if (typeof tombstone !== 'boolean' || [json != null, value != null, tombstone].filter(Boolean).length !== 1) {
    throw new InvalidArgumentError('it needs exactly one of "json", "value" and "tombstone": true')
  }
  const time = plainTextIn(fields.get('recordTime'))?.toString() ?? parsed('recordTime')

  return {
    key: bytesIn('key'),
    headers: headersOf(parsed('headers') ?? []),
    value: json ?? value,
    ...time === null ? {} : { time: recordTimeOf(time) }
  }
}

/** Returns the block of a record in a stream of bytes. @throws {InvalidArgumentError} unless it only has a value */
export function onlyValueOf ({ key, headers, value, time }: RecordParts, { hasId = false } = {}): Uint8Array {
  if (key != null || headers.length > 0 || value == null || time != null || hasId) {
    throw new InvalidArgumentError(
      'the stream holds plain bytes, so it has no keys, headers, tombstones, times or ids. Create a stream without --content bytes'
    )
  }

  return value
}

/** Returns milliseconds since 1970. A time without an offset is refused, because its zone would be a guess. */
function recordTimeOf (field: unknown): number {
  const time = typeof field === 'string' ? millisecondsOf(field) : field
  if (typeof time !== 'number' || !Number.isInteger(time) || time < 0 || time >= TIME_END) {
    throw new InvalidArgumentError(
      `its recordTime is ${
        shown(field)
      }, and must be a time from 1970 to the year 10888 with an offset, such as "2019-01-01T00:00:00Z", or whole milliseconds since 1970`
    )
  }

  return time
}

function millisecondsOf (time: string): number | undefined {
  try {
    return Temporal.Instant.from(time).epochMilliseconds
  } catch {
    return undefined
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
    name = nameOf(part)
    if (!FIELDS.includes(name)) {
      throw new InvalidArgumentError(`it has the unknown field ${shown(name)}. Put your data into the field "json"`)
    }
    if (fields.has(name)) {
      throw new InvalidArgumentError(`it has the field ${shown(name)} twice`)
    }
  }

  return fields
}

/** Comparing a few bytes is several times as fast as parsing them, which only a name with escapes needs. */
function nameOf (quoted: Buffer): string {
  const isSame = (name: string): boolean => {
    let at = 0
    while (at < name.length && name.charCodeAt(at) === quoted[at + 1]) {
      at++
    }
    return at === name.length && quoted.length === at + 2
  }

  return FIELDS.find(isSame) ?? JSON.parse(quoted.toString()) as string
}

/** @throws {InvalidArgumentError} if a record has too many headers, in a list or in an object */
function checkHeaderCount (headers: Buffer | undefined): void {
  // Each header takes at least a byte.
  if (headers == null || headers.length <= HEADERS_MAX || !(isArray(headers) || isObject(headers))) {
    return
  }
  const partsMax = isObject(headers) ? 2 * HEADERS_MAX : HEADERS_MAX
  if (partsOf(headers).drop(partsMax).next().done !== true) {
    throw new InvalidArgumentError(`it has more than ${HEADERS_MAX} headers. Put further data into its value`)
  }
}

/** Returns the bytes between the quotes of a text without escapes, which needs no parser; otherwise undefined. */
function plainTextIn (field: Buffer | undefined): Buffer | undefined {
  return field?.[0] === QUOTE && !field.includes(BACKSLASH) ? field.subarray(1, -1) : undefined
}

/** Returns null for a missing field. @throws {InvalidArgumentError} if parsing would build more than any valid field */
function parseField (field: Buffer | undefined, name: string): unknown {
  if (field == null) {
    return null
  }
  if (field.length > FIELD_VALUES_MAX && measureJson(field)!.values > FIELD_VALUES_MAX) {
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
    return { name, value: bytesOf(value, () => `its header ${shown(name)}`) }
  })
}

/** Undoes `bytesJsonOf`. */
function bytesOf (field: unknown, what: () => string): Uint8Array | undefined {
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
    throw new InvalidArgumentError(`${what()} must be well-formed text, null, or {"base64": "…"} with padding`)
  }

  return bytes
}
