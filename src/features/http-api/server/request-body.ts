/** Receives the body of a request, within limits of size, memory and time. */
import { onAbort } from '../../../base/abort.js'
import { TooLargeError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { concat, LARGE_BLOCK_BYTES_MAX } from '../../../chain/index.js'
import { HttpError } from '../problem.js'
import { reserveMemory } from './waits.js'
import type { IncomingMessage } from 'node:http'
import type { Clock } from '../../../base/clock.js'
import type { RequestMemory } from '../../logins/server/request-memory.js'
import type { Call } from '../call.js'

/** the maximum size of a body: the largest record, and some room for what surrounds it */
export const BODY_BYTES_MAX = LARGE_BLOCK_BYTES_MAX + 64 * 1024
/** how long a body may take to arrive once its memory is reserved, in ms */
export const BODY_MS = 30_000
/**
 * So many bytes of a refused body are still read. Many clients only look at the response once they have sent their
 * body, and would otherwise report a broken connection instead of the reason.
 */
const DISCARDED_BYTES_MAX = 4 * BODY_BYTES_MAX
/** Each chunk of a body takes memory besides its bytes, so this many chunks are joined. */
const CHUNKS_MAX = 1024

export function hasBody ({ headers }: IncomingMessage): boolean {
  return headers['transfer-encoding'] != null || Number(headers['content-length'] ?? 0) > 0
}

/**
 * Calls `use` with the body, whose memory stays reserved until `use` has settled.
 *
 * @throws {TooLargeError} {@link HttpError} {@link BusyError}
 */
export async function withBody<T> (
  call: Call,
  memory: RequestMemory,
  clock: Clock,
  use: (body: Buffer) => Promise<T>
): Promise<T> {
  const { request, reply, caller: { client } } = call
  if (!hasBody(request)) {
    return await use(Buffer.alloc(0))
  }
  const { 'content-encoding': encoding = 'identity', 'content-length': length = BODY_BYTES_MAX } = request.headers
  if (encoding.toLowerCase() !== 'identity') {
    throw new HttpError(415, `The body has the encoding ${shown(encoding)}. Send it uncompressed`, {
      'accept-encoding': 'identity'
    })
  }
  const bytes = Number(length)
  if (bytes > BODY_BYTES_MAX) {
    throw new TooLargeError('The body', bytes, BODY_BYTES_MAX)
  }
  let release = await reserveMemory(memory, { client, bytes }, clock, reply.signal)
  try {
    const body = await receive(call, clock)
    if (body.length < bytes) {
      const releaseUnknown = release
      release = memory.take(client, body.length)
      releaseUnknown()
    }
    return await use(body)
  } finally {
    release()
  }
}

/** Drops whatever is left of a request's body, so that its connection can be used again. */
export function discardBody (request: IncomingMessage): void {
  if (request.complete) {
    return
  }
  let bytes = 0
  request.on('data', (chunk: Buffer) => {
    bytes += chunk.length
    if (bytes > DISCARDED_BYTES_MAX) {
      request.socket.destroy()
    }
  })
}

async function receive ({ request, reply }: Call, clock: Clock): Promise<Buffer> {
  const received = Promise.withResolvers<void>()
  const joined: Uint8Array[] = []
  let chunks: Uint8Array[] = []
  let bytes = 0
  const onData = (chunk: Buffer): void => {
    bytes += chunk.length
    if (bytes > BODY_BYTES_MAX) {
      received.reject(new TooLargeError('The body', bytes, BODY_BYTES_MAX))
    } else if (chunks.push(chunk) === CHUNKS_MAX) {
      joined.push(concat(chunks))
      chunks = []
    }
  }
  const disarm = clock.after(BODY_MS, () => {
    const reason = `The body has not arrived within ${BODY_MS / 1000} s. Send smaller requests`
    received.reject(new HttpError(408, reason, { connection: 'close' }))
  })
  const stopListening = onAbort(reply.signal, () => received.reject(reply.signal.reason))
  request.on('data', onData).once('end', received.resolve)
  if (request.headers.expect != null && request.httpVersion === '1.1') {
    reply.askForBody()
  }
  try {
    await received.promise
  } finally {
    request.off('data', onData)
    disarm()
    stopListening()
  }
  const body = concat([...joined, ...chunks])

  return Buffer.from(body.buffer, body.byteOffset, body.length)
}
