/**
 * Validators for the options of a client's calls. The general ones for numbers, choices and texts are in
 * `base/options.ts`.
 */
import { isHashId, isPeerId, parseToken, PARTITIONS_MAX, PEERS_MAX } from '../chain/index.js'
import { custom, listOf, oneOf, whole } from '../base/options.js'
import { parseFuture, parsePast } from '../base/times.js'
import { bytesOf } from './write/record-input.js'
import type { Validator } from '../base/options.js'
import type { Height, SegmentId, StreamId, Timestamp } from '../chain/index.js'
import type { Ack } from '../chain/ack.js'

/**
 * A position in a stream: `start`, `end` (at the moment of the call), a height, a token, or a time. A time is a Date or
 * text: a date such as `2030-01-31`, a time such as `2030-01-31T12:00`, both local unless they end in `Z` or an offset
 * such as `+02:00`, or an age such as `24h` or `7d`. A time selects the first record that isn't older than that time.
 */
export type From = string | number | Date | 'start' | 'end'

/**
 * A block to erase: its token, its height, or the block itself, as returned by a read or an append. A height means the
 * block that is at this height at the moment of the call.
 */
export type RecordToErase = string | Height | { readonly height: Height, readonly token: string }

const TIME_WORDS = 'a Date, microseconds since 1970, or text such as 2030-01-31T12:00 or 24h'

export const height: Validator<Height> = whole(0)
export const partitionNumber = whole(0, PARTITIONS_MAX - 1)
export const token = custom<string>('a token', isToken)
export const heightOrToken = custom<Height | string>('a height or a token', value => isHeight(value) || isToken(value))
export const blockToErase = custom<RecordToErase>('a height, a token or a record', value => {
  const block = typeof value === 'object' && value !== null ? value as { height?: unknown, token?: unknown } : {}
  return isHeight(value) || isToken(value) || (isHeight(block.height) && isToken(block.token))
})
/** validates a position, and converts text that contains a time to a Date */
export const place = custom<From>(
  "'start', 'end', a token, a height, or a time since 1970: a Date, or text such as 2030-01-31T12:00 or 24h",
  isPlace,
  given => typeof given === 'string' ? parsePast(given) ?? given : given
)
/** validates a time in the past. A duration such as `24h` counts back from now */
export const pastTime = custom<Date | Timestamp>(
  TIME_WORDS,
  isTimestamp,
  given => typeof given === 'string' ? parsePast(given) ?? given : given
)
/** validates a time of expiry. A duration such as `24h` counts from now */
export const futureTime = custom<Date | Timestamp>(
  TIME_WORDS,
  isTimestamp,
  given => typeof given === 'string' ? parseFuture(given) ?? given : given
)
export const expectedTail = custom<string>("'empty' or a token", value => value === 'empty' || isToken(value))
/** validates a record's key, and returns a copy of its bytes. Text is converted to UTF-8 */
export const recordKey = custom<Uint8Array>(
  'text or bytes',
  value => value instanceof Uint8Array,
  given =>
    typeof given === 'string' || ArrayBuffer.isView(given) || given instanceof ArrayBuffer
      ? Uint8Array.from(bytesOf(given))
      : given
)
export const clusterId = custom<StreamId>("a cluster's id", isId)
export const segmentId = custom<SegmentId>("a segment's id", isId)
export const peer = custom<string>('an Ed25519 peer id', isPeer)
/** validates a list of peers that get a permission, in which `*` stands for everyone */
export const peersOrAll = listOf(
  custom<string>('an Ed25519 peer id or *', value => value === '*' || isPeer(value)),
  PEERS_MAX
)
export const ack: Validator<Ack> = oneOf('none', 'master', 'quorum', 'all')

function isHeight (value: unknown): boolean {
  return Number.isSafeInteger(value) && value as number >= 0
}

export function isPlace (value: unknown): boolean {
  return value === 'start' || value === 'end' || isToken(value) || isHeight(value) || isTime(value)
}

function isTime (value: unknown): boolean {
  return value instanceof Date && value.getTime() >= 0
}

function isTimestamp (value: unknown): boolean {
  return value instanceof Date ? !Number.isNaN(value.getTime()) : Number.isSafeInteger(value)
}

function isId (value: unknown): boolean {
  return typeof value === 'string' && isHashId(value)
}

function isPeer (value: unknown): boolean {
  return typeof value === 'string' && isPeerId(value)
}

function isToken (value: unknown): boolean {
  try {
    return typeof value === 'string' && parseToken(value) != null
  } catch {
    // Whatever the parser throws, the value isn't a token.
    return false
  }
}

/**
 * Who must confirm the records that a reader returns: a majority of the segment's copies, or just the node that sends
 * them.
 */
export type Trust = 'majority' | 'node'

export const trust = oneOf<Trust>('majority', 'node')
