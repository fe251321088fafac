/**
 * A key that is served as a stream has its state in a header of its latest record. The last record of each request has
 * that header, so the state changes atomically with the data. docs/reference/formats.md describes the fields.
 */
import { decodeRecord, encodeRecord, fromText, toText } from '../../../chain/index.js'
import { isMediaType, JSON_TYPE } from '../../../chain/records/media-type.js'
import { hasHeader, headersOfRecord, isTombstone } from '../../../chain/records/records.js'
import { STATE_HEADER } from '../../../chain/records/state-header.js'
import { isExpiryTime } from '../format/expiry-time.js'
import type { Height, Timestamp } from '../../../chain/index.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { ProducerHeaders } from '../write/write-headers.js'

/** the header with the name of a request's producer, by which that producer's last request is found */
export const PRODUCER_HEADER = 'catenary-producer'
/** the value of a record that only has a state */
export const NO_VALUE = fromText('null')
/** A read renews a TTL at most once in this part of it, so every TTL is extended by the same part. */
const TTL_SLACK = 1 / 8
/** A state has about 2 KiB with the longest media type and `Stream-Seq`. */
const STATE_BYTES_MAX = 64 * 1024
const WHOLE_NUMBER = /^\d{1,16}$/

/** What each request of a key takes over from the previous one, or changes. */
export interface KeyTraits {
  readonly mediaType: string
  readonly ttlSeconds: number | undefined
  readonly expiresAt: string | undefined
  /** the latest `Stream-Seq` */
  readonly seq: string | undefined
  readonly isClosed: boolean
}

/** The state that a request writes, before the heights of its records are known. */
export interface NextState extends KeyTraits {
  /** the state before the request's frame; undefined if the request creates the key */
  readonly before: Pick<KeyState, 'created' | 'end'> | undefined
  /** the number of the request's values */
  readonly count: number
  readonly producer: ProducerHeaders | undefined
}

export interface KeyState extends KeyTraits {
  /** the height of the key's first record, which tells the key from a deleted one of the same name */
  readonly created: Height
  /** the height after the key's last value; `created` if it has none */
  readonly end: Height
  /** the key's `end` before this record's frame. It shows whether a trim has removed values of the key */
  readonly previousEnd: Height
  /** the height of the record with this state */
  readonly height: Height
  /** when that record was written, in ms since 1970 */
  readonly writtenMs: number
  /** the producer of the request that has written that record */
  readonly producer: ProducerHeaders | undefined
}

/** Returns an encoded record with a state. */
export function withState (block: Uint8Array, next: NextState): Uint8Array {
  const { before, count, producer } = next
  const record = decodeRecord(block)
  const fields = {
    c: before?.created,
    a: before?.end,
    n: before == null || count === 0 ? count : undefined,
    t: next.mediaType === JSON_TYPE ? undefined : next.mediaType,
    l: next.ttlSeconds,
    x: next.expiresAt,
    s: next.seq,
    z: next.isClosed ? 1 : undefined,
    e: producer?.epoch,
    q: producer?.seq
  }
  const text = Object.entries(fields)
    .flatMap(([name, value]) => value == null ? [] : [`${name}=${encodeURIComponent(value)}`])
    .join('&')
  const headers = [...record.headers, { name: STATE_HEADER, value: fromText(text) }]
  if (producer != null) {
    headers.push({ name: PRODUCER_HEADER, value: fromText(producer.name) })
  }

  return encodeRecord({ ...record, headers })
}

/** Returns a key's state once the last record of a request has its height and time. */
export function placedState (next: NextState, height: Height, timestamp: Timestamp): KeyState {
  const { before, count, mediaType, ttlSeconds, expiresAt, seq, isClosed, producer } = next
  const created = before?.created ?? height - Math.max(0, count - 1)
  const previousEnd = before?.end ?? created
  const end = count === 0 ? previousEnd : height + 1
  const writtenMs = timestamp / 1000

  return { mediaType, ttlSeconds, expiresAt, seq, isClosed, producer, created, end, previousEnd, height, writtenMs }
}

/** Returns the state in a record; undefined if it has none, or an invalid one. Any writer can set the header. */
export function stateIn ({ data, height, timestamp }: StreamRecord): KeyState | undefined {
  if (!hasHeader(data, STATE_HEADER)) {
    return undefined
  }
  const next = parseState(new URLSearchParams(textIn(data, STATE_HEADER)), textIn(data, PRODUCER_HEADER))
  const state = next && placedState(next, height, timestamp)
  const isPossible = state != null && state.created >= 0 && state.created <= state.previousEnd &&
    state.previousEnd <= height

  return isPossible && !isTombstone(data) ? state : undefined
}

/** Returns true for a record that a request without values has written. Readers don't get it. */
export function hasOnlyState (block: StreamRecord): boolean {
  return block.valueBytes?.length === NO_VALUE.length && (stateIn(block)?.end ?? Infinity) <= block.height
}

/** Returns when a key expires unless it is used, in ms since 1970. */
export function expiryOf ({ ttlSeconds, expiresAt, writtenMs }: KeyState): number {
  if (ttlSeconds != null) {
    return writtenMs + ttlSeconds * 1000 * (1 + TTL_SLACK)
  }

  return expiresAt == null ? Infinity : Date.parse(expiresAt)
}

/** Returns the state, unless its key has expired. */
export function unlessExpired (state: KeyState | undefined, nowMs: number): KeyState | undefined {
  return state != null && nowMs < expiryOf(state) ? state : undefined
}

/** Returns true if a read has to renew a key's TTL. */
export function needsRenewal ({ ttlSeconds, writtenMs }: KeyState, nowMs: number): boolean {
  return ttlSeconds != null && nowMs > writtenMs + ttlSeconds * 1000 * TTL_SLACK
}

/** Returns the value of a record's last header with a name. One that is longer than any state counts as empty. */
function textIn (data: Uint8Array, wanted: string): string {
  let value: Uint8Array | undefined
  for (const header of headersOfRecord(data)) {
    if (header.name === wanted) {
      value = header.value
    }
  }

  return value == null || value.length > STATE_BYTES_MAX ? '' : toText(value)
}

function parseState (fields: URLSearchParams, producerName: string): NextState | undefined {
  const [created, end, count, ttlSeconds, epoch, seq] = ['c', 'a', 'n', 'l', 'e', 'q'].map(name =>
    numberIn(fields.get(name))
  )
  const mediaType = fields.get('t') ?? JSON_TYPE
  const expiresAt = fields.get('x') ?? undefined
  const before = created == null || end == null ? undefined : { created, end }
  const hasNumbers = ![created, end, count, ttlSeconds, epoch, seq].some(Number.isNaN) && (before ?? count) != null
  if (!hasNumbers || !isMediaType(mediaType) || (expiresAt != null && !isExpiryTime(expiresAt))) {
    return undefined
  }

  return {
    before,
    count: count ?? 1,
    mediaType,
    ttlSeconds,
    expiresAt,
    seq: fields.get('s') ?? undefined,
    isClosed: fields.has('z'),
    producer: epoch == null || seq == null ? undefined : { name: producerName, epoch, seq }
  }
}

/** Returns NaN for a text that isn't a whole number. */
function numberIn (text: string | null): number | undefined {
  if (text == null) {
    return undefined
  }

  return WHOLE_NUMBER.test(text) ? Number(text) : NaN
}
