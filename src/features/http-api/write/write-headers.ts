/** The headers of a request that writes. */
import { isUtf8 } from 'node:buffer'
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { isMediaType } from '../../../chain/records/media-type.js'
import { ID_LENGTH_MAX } from '../../../client/write/write-options.js'
import { headerOf } from '../call.js'
import type { Call } from '../call.js'

/** Epochs and the numbers of requests are below this, so that all sequences of a producer are safe integers. */
const PRODUCER_NUMBER_END = 2 ** 36 - 1
const NO_EXPIRY = "Streams don't expire. Give the stream a retention, or remove it"
const NO_FORKS = "Streams can't be forked. Copy the stream with a pipeline"
/** the headers of the protocol that Catenary doesn't support, each with the reason and what to use instead */
export const REFUSED_HEADERS: Readonly<Record<string, string>> = {
  'stream-ttl': NO_EXPIRY,
  'stream-expires-at': NO_EXPIRY,
  'stream-forked-from': NO_FORKS,
  'stream-fork-offset': NO_FORKS,
  'stream-fork-sub-offset': NO_FORKS,
  'stream-seq': 'Use If-Match, Idempotency-Key or Producer-Id instead'
}

export interface ProducerHeaders {
  /** the peer id of the caller, so that no user can continue or fence the producer of another */
  readonly user: string
  readonly id: string
  readonly epoch: number
  readonly seq: number
}

export interface WriteHeaders {
  /** the body's media type, without its parameters */
  readonly mediaType: string | undefined
  /** true if the request locks the stream */
  readonly closes: boolean
  /** the value of `Idempotency-Key` */
  readonly id: string | undefined
  /** the offset in `If-Match` */
  readonly expected: string | undefined
  readonly producer: ProducerHeaders | undefined
}

/** @throws {InvalidArgumentError} naming the header */
export function writeHeadersOf (call: Call): WriteHeaders {
  for (const [name, reason] of Object.entries(REFUSED_HEADERS)) {
    if (headerOf(call, name) != null) {
      throw new InvalidArgumentError(`The header ${name} is not supported. ${reason}`)
    }
  }
  const id = idOf(call)
  const expected = unquoted(headerOf(call, 'if-match'))
  const producer = producerOf(call)
  if (producer != null && (id ?? expected) != null) {
    throw new InvalidArgumentError("Producer-Id can't be combined with Idempotency-Key or If-Match. Use one of them")
  }
  const closes = headerOf(call, 'stream-closed')?.toLowerCase() === 'true'

  return { mediaType: mediaTypeIn(call), closes, id, expected, producer }
}

function mediaTypeIn (call: Call): string | undefined {
  const given = headerOf(call, 'content-type')
  const type = given?.split(';')[0]!.trim().toLowerCase()
  if (type == null || type === '') {
    return undefined
  }
  if (!isMediaType(type)) {
    throw new InvalidArgumentError(`The Content-Type ${shown(given)} is not a media type, such as application/json`)
  }

  return type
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
      `A producer needs Producer-Id, and Producer-Epoch and Producer-Seq with whole numbers below ${PRODUCER_NUMBER_END}. If the epoch is a time, count seconds`
    )
  }

  return { user: call.caller.peer, id, epoch: Number(epoch), seq: Number(seq) }
}

function isProducerNumber (text: string | undefined): boolean {
  return text != null && /^\d+$/.test(text) && Number(text) < PRODUCER_NUMBER_END
}

function unquoted (text: string | undefined): string | undefined {
  return text?.replace(/^"(.*)"$/, '$1')
}
