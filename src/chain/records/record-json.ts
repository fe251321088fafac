/** The one JSON form of a record, which the HTTP API, the command line, the library and the verifiers share. */
import { toBase64 } from '../bytes.js'
import { UTF_8 } from './block-text.js'
import type { Height, Timestamp } from '../numbers.js'
import type { RecordParts } from './records.js'

/** Bytes as text if they are UTF-8, and otherwise in base64. */
export type BytesJson = string | { readonly base64: string }

/** A record as JSON. It has exactly one of the fields `json`, `value`, `tombstone` and `erased`. */
export interface RecordJson {
  /** only in a stream with several partitions */
  readonly partition?: number
  readonly height: Height
  readonly token: string
  /** when the record was written, by the master's clock, in ISO 8601 */
  readonly time: string
  /** the record's own time, if its writer has set one, in ms since 1970 */
  readonly recordTime?: number
  /** the peer id of the key that has signed the record, if the signature was verified */
  readonly author?: string
  readonly key: BytesJson | null
  /** pairs of a name and a value, in their order */
  readonly headers: ReadonlyArray<readonly [string, BytesJson | null]>
  /** the value, if it is JSON */
  readonly json?: unknown
  /** any other value */
  readonly value?: BytesJson
  readonly tombstone?: true
  readonly erased?: true
}

/** What a record's JSON has besides its parts. */
export interface RecordOrigin {
  readonly partition?: number | undefined
  readonly height: Height
  readonly token: string
  readonly timestamp: Timestamp
  readonly author?: string | undefined
}

/** `JSON.parse` may round a number with this many digits. */
const LONG_NUMBER = /\d{16}/

/** Returns all fields but the value. */
export function recordFieldsOf (origin: RecordOrigin, { key, headers, time }: RecordParts): RecordJson {
  const { partition, height, token, timestamp, author } = origin

  return {
    ...partition == null ? {} : { partition },
    height,
    token,
    time: new Date(timestamp / 1000).toISOString(),
    ...time == null ? {} : { recordTime: time },
    ...author == null ? {} : { author },
    key: key == null ? null : bytesJsonOf(key),
    headers: headers.map(({ name, value }) => [name, value == null ? null : bytesJsonOf(value)])
  }
}

/** Returns a record as an object. A value with a number that parsing could round stays text, in the field `value`. */
export function recordJsonOf (origin: RecordOrigin, parts: RecordParts): RecordJson {
  const fields = recordFieldsOf(origin, parts)
  if (parts.value == null) {
    return { ...fields, tombstone: true }
  }
  const value = bytesJsonOf(parts.value)
  const json = typeof value === 'string' && !LONG_NUMBER.test(value) ? parsed(value) : undefined

  return json === undefined ? { ...fields, value } : { ...fields, json }
}

/**
 * Returns a record as one line of JSON. A value that is JSON keeps its text, with spaces in place of line breaks.
 *
 * @param more - further fields, which come first
 */
export function recordLineOf (origin: RecordOrigin, parts: RecordParts, more: object = {}): string {
  const fields = { ...more, ...recordFieldsOf(origin, parts) }
  if (parts.value == null) {
    return JSON.stringify({ ...fields, tombstone: true })
  }
  const value = bytesJsonOf(parts.value)
  if (typeof value !== 'string' || parsed(value) === undefined) {
    return JSON.stringify({ ...fields, value })
  }

  return `${JSON.stringify(fields).slice(0, -1)},"json":${value.replaceAll(/[\r\n]/g, ' ')}}`
}

export function bytesJsonOf (bytes: Uint8Array): BytesJson {
  try {
    return UTF_8.decode(bytes)
  } catch {
    return { base64: toBase64(bytes) }
  }
}

/** Returns undefined unless the text is JSON. */
function parsed (text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
