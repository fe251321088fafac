/** The headers of a request that changes something. */
import { isUtf8 } from 'node:buffer'
import { hash } from 'node:crypto'
import { MIMEType } from 'node:util'
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { isMediaType, JSON_TYPE } from '../../../chain/records/media-type.js'
import { ID_LENGTH_MAX } from '../../../client/write/write-options.js'
import { headerOf } from '../call.js'
import { isExpiryTime } from '../format/expiry-time.js'
import { checkIsOffset } from '../format/offset.js'
import { checkAccepted } from './accepted.js'
import type { Call } from '../call.js'

/** the maximum length of `Stream-Seq`, in bytes */
const STREAM_SEQ_BYTES_MAX = 256
/** A hash with this many characters has 132 bits. */
const HASH_CHARACTERS = 22
/** Whole records may come as JSON Lines, which has no registered media type. These are the usual ones. */
const LINES_TYPES = ['application/jsonl', 'application/x-ndjson']
const TTL = /^(?:0|[1-9]\d{0,9})$/

export interface ProducerHeaders {
  /** a hash of the producer's id and its user, so that no user can continue or fence the producer of another */
  readonly name: string
  readonly epoch: number
  readonly seq: number
}

export interface WriteHeaders {
  /** the body's media type, without its parameters */
  readonly mediaType?: string | undefined
  /** the parameter `charset` of that type */
  readonly charset?: string | undefined
  /** the value of `Idempotency-Key` */
  readonly id?: string | undefined
  /** the offset in `If-Match` */
  readonly expected?: string | undefined
  /** true if the request closes its key */
  readonly closes?: boolean
  readonly producer?: ProducerHeaders | undefined
  /** the value of `Stream-Seq` */
  readonly seq?: string | undefined
  readonly ttlSeconds?: number | undefined
  readonly expiresAt?: string | undefined
}

/** @throws {InvalidArgumentError} naming a header that is invalid, or a header or parameter that isn't accepted */
export function writeHeadersOf (call: Call): WriteHeaders {
  checkAccepted(call)
  const id = idOf(call)
  const expected = unquoted(headerOf(call, 'if-match'))
  const producer = producerOf(call)
  const seq = headerOf(call, 'stream-seq')
  if (expected != null) {
    checkIsOffset(expected)
  }
  if (producer != null && id != null) {
    throw new InvalidArgumentError("Producer-Id can't be combined with Idempotency-Key. Use one of them")
  }
  if (seq != null && (seq.length === 0 || seq.length > STREAM_SEQ_BYTES_MAX)) {
    throw new InvalidArgumentError(`Stream-Seq must have 1 to ${STREAM_SEQ_BYTES_MAX} bytes`)
  }
  const closes = headerOf(call, 'stream-closed')?.toLowerCase() === 'true'

  return { ...contentTypeIn(call), id, expected, closes, producer, seq, ...expiryIn(call) }
}

/** Returns a short hash of some texts, for a header that belongs to all of them. */
export function shortHashOf (...texts: readonly string[]): string {
  return hash('sha256', JSON.stringify(texts), 'base64url').slice(0, HASH_CHARACTERS)
}

function expiryIn (call: Call): Pick<WriteHeaders, 'ttlSeconds' | 'expiresAt'> {
  const ttl = headerOf(call, 'stream-ttl')
  const expiresAt = headerOf(call, 'stream-expires-at')
  if (ttl != null && expiresAt != null) {
    throw new InvalidArgumentError("Stream-TTL can't be combined with Stream-Expires-At. Use one of them")
  }
  if (ttl != null && !TTL.test(ttl)) {
    throw new InvalidArgumentError(`Stream-TTL is ${shown(ttl)}, and must be a whole number of seconds, such as 3600`)
  }
  if (expiresAt != null && !isExpiryTime(expiresAt)) {
    throw new InvalidArgumentError(
      `Stream-Expires-At is ${shown(expiresAt)}, and must be a time such as 2030-01-31T12:00:00Z`
    )
  }

  return { ttlSeconds: ttl == null ? undefined : Number(ttl), expiresAt }
}

function contentTypeIn (call: Call): Pick<WriteHeaders, 'mediaType' | 'charset'> {
  const given = headerOf(call, 'content-type')
  const type = given?.split(';')[0]!.trim().toLowerCase()
  if (type == null || type === '') {
    return {}
  }
  if (!isMediaType(type)) {
    throw new InvalidArgumentError(`The Content-Type ${shown(given)} is not a media type, such as application/json`)
  }
  const parameters = given!.includes(';') ? new MIMEType(given!.replace(/^[^;]*/, () => type)).params : undefined
  const mediaType = call.hasEnvelopes && LINES_TYPES.includes(type) ? JSON_TYPE : type

  return { mediaType, charset: parameters?.get('charset') ?? undefined }
}

function idOf (call: Call): string | undefined {
  const given = unquoted(headerOf(call, 'idempotency-key'))
  if (given == null) {
    return undefined
  }
  // Node.js reads headers as Latin-1, and the same id must match that of a native client.
  const bytes = Buffer.from(given, 'latin1')
  const id = bytes.toString()
  if (!isUtf8(bytes) || id.length === 0 || id.length > ID_LENGTH_MAX) {
    throw new InvalidArgumentError(`Idempotency-Key must have 1 to ${ID_LENGTH_MAX} characters of UTF-8`)
  }

  return id
}

function producerOf (call: Call): ProducerHeaders | undefined {
  const [id, epoch, seq] = ['id', 'epoch', 'seq'].map(part => headerOf(call, `producer-${part}`))
  if ((id ?? epoch ?? seq) == null) {
    return undefined
  }
  if (id == null || id === '' || !isProducerNumber(epoch) || !isProducerNumber(seq)) {
    throw new InvalidArgumentError(
      'A producer needs Producer-Id, and Producer-Epoch and Producer-Seq with whole numbers below 2^53'
    )
  }

  return { name: shortHashOf(call.caller.peer, id), epoch: Number(epoch), seq: Number(seq) }
}

function isProducerNumber (text: string | undefined): boolean {
  return text != null && /^\d+$/.test(text) && Number.isSafeInteger(Number(text))
}

function unquoted (text: string | undefined): string | undefined {
  return text?.replace(/^"(.*)"$/, '$1')
}
