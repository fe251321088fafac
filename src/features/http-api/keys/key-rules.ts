/** Decides what a request does to a key in a given state, by the protocol's rules. It does no I/O. */
import { JSON_TYPE } from '../../../chain/records/media-type.js'
import { formatOffset } from '../format/offset.js'
import { CURL_ADVICE } from '../write/intake.js'
import { needsRenewal } from './key-state.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { ResponseHeaders } from '../problem.js'
import type { ProducerHeaders, WriteHeaders } from '../write/write-headers.js'
import type { KeyState, KeyTraits } from './key-state.js'

export const NO_SUCH_KEY = "The key doesn't exist, or has expired. Create it with PUT"

export interface KeyRequest {
  readonly kind: 'create' | 'append' | 'delete' | 'renew'
  readonly headers: WriteHeaders
  /** the encoded records of the body */
  readonly values: readonly Uint8Array[]
  /** true if the body has whole records, which suit a key of any media type */
  readonly hasEnvelopes: boolean
}

export interface KeyVerdict {
  readonly status: number
  /** what the request writes; undefined if it writes nothing */
  readonly next?: KeyTraits | 'deleted'
  /** why the request is refused */
  readonly reason?: string
  readonly headers?: ResponseHeaders
}

/** What a request meets. */
export interface KeyCircumstances {
  readonly partition: StreamId
  /** undefined if the key is absent, deleted or expired */
  readonly state: KeyState | undefined
  /** true if the key has expired by this node's clock, and has no tombstone */
  readonly hasExpired: boolean
  /** the last request of the request's producer; undefined if the key has none */
  readonly last: ProducerHeaders | undefined
  readonly nowMs: number
}

export function judgeRequest (request: KeyRequest, circumstances: KeyCircumstances): KeyVerdict {
  const { state, hasExpired, nowMs } = circumstances
  if (request.kind === 'create') {
    return judgeCreation(request, state)
  }
  if (request.kind === 'delete' && hasExpired) {
    // Only a tombstone is final. A node whose clock is behind, or an append that is under way, can still renew the key.
    return { status: 404, reason: NO_SUCH_KEY, next: 'deleted' }
  }
  if (state == null) {
    return { status: 404, reason: NO_SUCH_KEY }
  }
  if (request.kind === 'renew') {
    return needsRenewal(state, nowMs) ? { status: 204, next: state } : { status: 204 }
  }

  return request.kind === 'delete' ? { status: 204, next: 'deleted' } : judgeAppend(request, state, circumstances)
}

/**
 * Returns true if a request can be the one that has written a state. A master compares a repeat without its state.
 *
 * @param from - the height of the first record that was written together with the state
 */
export function hasLeft (request: KeyRequest, state: KeyState, from: Height): boolean {
  const { kind, values, headers: { mediaType, seq = state.seq, closes = false } } = request
  const hasValues = state.end > state.height
  if (hasValues !== (values.length > 0) || (kind === 'create') !== (state.created === from)) {
    return false
  }
  if (kind === 'create') {
    return judgeCreation(request, state).reason == null
  }
  const hasSameType = !hasValues || request.hasEnvelopes || mediaType === state.mediaType

  return hasSameType && closes === state.isClosed && seq === state.seq
}

/** Returns the headers that report a key's end, and whether it is closed. */
export function keyPositionHeaders (partition: StreamId, state: KeyState): ResponseHeaders {
  return { 'stream-next-offset': endOffsetOf(partition, state), ...state.isClosed ? { 'stream-closed': 'true' } : {} }
}

function endOffsetOf (partition: StreamId, { end, created }: KeyState): string {
  return formatOffset(partition, { height: end, horizon: 0, created })
}

function judgeCreation ({ headers, hasEnvelopes }: KeyRequest, state: KeyState | undefined): KeyVerdict {
  const { mediaType = JSON_TYPE, ttlSeconds, expiresAt, closes: isClosed = false } = headers
  if (state == null) {
    return { status: 201, next: { mediaType, ttlSeconds, expiresAt, isClosed, seq: undefined } }
  }
  if (!hasEnvelopes && mediaType !== state.mediaType) {
    return {
      status: 409,
      reason: `The key exists with the type ${state.mediaType}, and not ${mediaType}. ${CURL_ADVICE}`
    }
  }
  if (ttlSeconds !== state.ttlSeconds || timeOf(expiresAt) !== timeOf(state.expiresAt)) {
    return { status: 409, reason: 'The key exists with another Stream-TTL or Stream-Expires-At. HEAD returns them' }
  }
  if (isClosed !== state.isClosed) {
    return { status: 409, reason: `The key exists, and is ${state.isClosed ? 'closed' : 'not closed'}` }
  }

  return { status: 200 }
}

function judgeAppend (request: KeyRequest, state: KeyState, { partition, last }: KeyCircumstances): KeyVerdict {
  const { headers: { mediaType, producer, seq, expected, closes = false }, values, hasEnvelopes } = request
  const earlier = producer && last && judgeEarlier(producer, last)
  if (earlier != null) {
    return earlier
  }
  const isMatch = expected == null || expected === endOffsetOf(partition, state)
  if (state.isClosed) {
    const isRepeat = values.length === 0 && producer == null && isMatch
    return isRepeat ? { status: 204 } : { status: 409, reason: 'The key is closed, so it takes no further records' }
  }
  if (values.length > 0 && !hasEnvelopes && mediaType !== state.mediaType) {
    return { status: 409, reason: `The key takes ${state.mediaType}, and not ${mediaType}. ${CURL_ADVICE}` }
  }
  const gap = producer && judgeGap(producer, last)
  if (gap != null) {
    return gap
  }
  if (seq != null && state.seq != null && seq <= state.seq) {
    return { status: 409, reason: 'Stream-Seq must be greater than that of the previous request, compared as text' }
  }
  if (!isMatch) {
    const reason = 'The key no longer ends at the offset in If-Match. Read its new records, and decide again'
    return { status: 412, reason }
  }

  return {
    status: producer != null && values.length > 0 ? 200 : 204,
    next: { ...state, seq: seq ?? state.seq, isClosed: closes },
    headers: producer == null ? {} : headersOfProducer(producer)
  }
}

/** Returns the verdict for a request that doesn't come after its producer's last one. */
function judgeEarlier ({ epoch, seq }: ProducerHeaders, last: ProducerHeaders): KeyVerdict | undefined {
  if (epoch < last.epoch) {
    const reason = `The producer has continued with epoch ${last.epoch}, so this one must stop`
    return { status: 403, reason, headers: { 'producer-epoch': last.epoch } }
  }

  return epoch === last.epoch && seq <= last.seq ? { status: 204, headers: headersOfProducer(last) } : undefined
}

/** Returns the verdict for a request that comes after a missing one. */
function judgeGap ({ epoch, seq }: ProducerHeaders, last: ProducerHeaders | undefined): KeyVerdict | undefined {
  const next = epoch === last?.epoch ? last.seq + 1 : 0
  if (seq === next) {
    return undefined
  }
  if (last != null && epoch > last.epoch) {
    return { status: 400, reason: `A new epoch must begin with Producer-Seq 0, and not with ${seq}` }
  }

  return {
    status: 409,
    reason: `The producer's request ${next} is missing. Send it before request ${seq}`,
    headers: { 'producer-expected-seq': next, 'producer-received-seq': seq }
  }
}

function headersOfProducer ({ epoch, seq }: ProducerHeaders): ResponseHeaders {
  return { 'producer-epoch': epoch, 'producer-seq': seq }
}

function timeOf (text: string | undefined): number | undefined {
  return text == null ? undefined : Date.parse(text)
}
