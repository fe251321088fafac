/**
 * Sends requests to an S3 server. It applies time limits, retries failed requests, limits the size of answers, and adds
 * advice for the operator to errors.
 */
import { Cancellation, unlessAborted } from '../../../base/abort.js'
import { retry } from '../../../base/retry.js'
import { ArchiveUnavailableError } from '../../../base/errors.js'
import { concat, toText } from '../../../chain/index.js'
import { textOf } from './s3-xml.js'
import type { Clock } from '../../../base/clock.js'
import type { ByteRange, GetOptions } from './object-store.js'

const SILENCE_MS = 30_000
const ATTEMPTS = 4
const BACKOFF = { firstMs: 100, maxMs: 2_000 }
/** The pauses add up to more than a second, because Cloudflare's R2 accepts one write per second for each key. */
const UPLOAD_BACKOFF = { firstMs: 500, maxMs: 2_000 }
/** the maximum size of an XML answer. A page of a listing has 1,000 keys of at most 1 KiB */
const DOCUMENT_BYTES_MAX = 8 * 1024 * 1024

const CHECK_KEYS = 'Check AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN'
const CHECK_REGION = "Set AWS_REGION to the bucket's region, and check AWS_ENDPOINT_URL"
const REMEDIES: Readonly<Record<string, string>> = {
  InvalidAccessKeyId: CHECK_KEYS,
  SignatureDoesNotMatch: CHECK_KEYS,
  ExpiredToken: CHECK_KEYS,
  InvalidToken: CHECK_KEYS,
  AuthorizationHeaderMalformed: CHECK_REGION,
  RequestTimeTooSkewed: "Correct this machine's clock",
  InvalidObjectState: 'Restore the object from its storage class, and delete the lifecycle rule that has moved it',
  NoSuchBucket: 'Check the name of the bucket, or create it'
}

/** the codes with which Node.js rejects a certificate of an unknown authority */
const UNTRUSTED = /^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|SELF_SIGNED_CERT/

export interface HttpRequest {
  readonly method: 'GET' | 'PUT' | 'DELETE'
  readonly url: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: AsyncIterable<Uint8Array>
}

export interface HttpResponse {
  readonly status: number
  /** @param name - in lower case */
  readonly header: (name: string) => string | undefined
  readonly chunks: AsyncIterable<Uint8Array>
}

/** Sends requests without following redirects. */
export interface HttpSender {
  /**
   * Resolves once the response's headers have arrived. Aborting the signal also stops the download of the response's
   * body. The caller aborts the signal after every request.
   */
  send(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse>
  close(): void
}

export interface BucketRequest extends HttpRequest, GetOptions {
  /** what the request does, for errors: `read runs/000001.json` */
  readonly purpose: string
  /** the maximum size of the body of a successful answer @default `DOCUMENT_BYTES_MAX` */
  readonly bytesMax?: number | undefined
  /** true if an upload's body can be read again @default false */
  readonly isRepeatable?: boolean
}

export interface BucketAnswer {
  readonly status: number
  readonly isOk: boolean
  /** the error code in the XML body of an error response, such as `NoSuchKey` */
  readonly code: string | undefined
  readonly header: HttpResponse['header']
  readonly body: Uint8Array
}

/** An invalid answer that a repeated request would get again, so that it isn't retried. */
class WrongAnswer extends Error {}

export class BucketClient {
  readonly #location: string
  readonly #sender: HttpSender
  readonly #clock: Clock

  constructor (location: string, sender: HttpSender, clock: Clock) {
    this.#location = location
    this.#sender = sender
    this.#clock = clock
  }

  /**
   * Returns the server's answer, even if it is an error response. An upload is only repeated after the server has
   * refused it. An upload without an answer may still be in progress, and on some servers two concurrent uploads to the
   * same key damage the object.
   *
   * @throws {ArchiveUnavailableError} if there is no valid answer
   */
  async send (request: BucketRequest): Promise<BucketAnswer> {
    const { method, purpose, isRepeatable = false, signal } = request
    const isUpload = method === 'PUT'
    const attempts = isUpload && !isRepeatable ? 1 : ATTEMPTS
    const isFinal = (err: unknown): boolean =>
      isUpload ? !(err instanceof ArchiveUnavailableError) : err instanceof WrongAnswer
    try {
      return await retry(async attempt => {
        const answer = await this.#attempt(request)
        if (attempt < attempts && isTransient(answer)) {
          throw this.refused(purpose, answer)
        }
        return answer
      }, { ...isUpload ? UPLOAD_BACKOFF : BACKOFF, clock: this.#clock, signal, attempts, isFinal })
    } catch (err) {
      signal?.throwIfAborted()
      throw this.failed(purpose, reasonOf(err as Error), err)
    }
  }

  /** Returns the error for an answer. It leaves out the server's message, which may repeat keys or signatures. */
  refused (purpose: string, answer: BucketAnswer): ArchiveUnavailableError {
    const { status, code } = answer
    const remedy = remedyFor(answer)
    const parts = [`the server answered with status ${status}`, code == null ? '' : ` (${code})`]

    return this.failed(purpose, `${parts.join('')}${remedy == null ? '' : `. ${remedy}`}`)
  }

  failed (purpose: string, reason: string, cause?: unknown): ArchiveUnavailableError {
    return new ArchiveUnavailableError(this.#location, `could not ${purpose}: ${reason}`, { cause })
  }

  close (): void {
    this.#sender.close()
  }

  async #attempt ({ method, url, headers, body, range, into, bytesMax, signal }: BucketRequest): Promise<BucketAnswer> {
    signal?.throwIfAborted()
    const stop = new Cancellation(signal)
    let disarm = (): void => {}
    const noteProgress = (): void => {
      disarm()
      disarm = stop.signal.aborted ? disarm : this.#clock.after(SILENCE_MS, () => {
        stop.abort(new Error(`the server was silent for ${SILENCE_MS / 1000} s`))
      })
    }
    async function* watched (chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
      for await (const chunk of chunks) {
        noteProgress()
        yield chunk
      }
    }

    try {
      noteProgress()
      const sent = this.#sender.send({
        method,
        url,
        headers: { ...headers, ...range == null ? {} : { range: `bytes=${range.from}-${range.to - 1}` } },
        ...body == null ? {} : { body: watched(body) }
      }, stop.signal)
      const response = await unlessAborted(sent, stop.signal)
      const { status } = response
      const isOk = status >= 200 && status < 300
      const bytes = isOk && range != null
        ? await readRange({ ...response, chunks: watched(response.chunks) }, range, into)
        : await readUpTo(watched(response.chunks), (isOk ? bytesMax : undefined) ?? DOCUMENT_BYTES_MAX)
      const code = isOk ? undefined : /^\w{1,64}$/.exec(textOf(toText(bytes), 'Code') ?? '')?.[0]

      return { status, isOk, code, header: response.header, body: bytes }
    } catch (err) {
      throw stop.signal.aborted ? stop.signal.reason : err
    } finally {
      disarm()
      stop.abort(new Error('the request has ended'))
    }
  }
}

/** Returns what an operator should do about an error of the server; undefined if there is no advice. */
function remedyFor ({ status, code = '' }: BucketAnswer): string | undefined {
  if (Object.hasOwn(REMEDIES, code)) {
    return REMEDIES[code]
  }
  if (status === 403) {
    return "Check the credentials, and that the bucket's policy allows this request"
  }
  return status >= 300 && status < 400 ? CHECK_REGION : undefined
}

function isTransient ({ status, code }: BucketAnswer): boolean {
  return (status >= 500 && status !== 501) || status === 429 || code === 'RequestTimeout'
}

/**
 * Returns a readable reason for a network error. `fetch` hides the reason in the error's cause, and the error of a
 * connection to several addresses has only a code.
 */
function reasonOf (err: Error & { readonly code?: string }): string {
  if (UNTRUSTED.test(err.code ?? '')) {
    return `the server's certificate isn't trusted (${err.message}). If a private authority has issued it, set NODE_EXTRA_CA_CERTS to the file with that authority's certificate`
  }

  return err instanceof TypeError && err.cause instanceof Error ? reasonOf(err.cause) : err.message || String(err.code)
}

async function readRange (
  { status, header, chunks }: HttpResponse,
  { from, to }: ByteRange,
  into?: Uint8Array
): Promise<Uint8Array> {
  // If the response has the header `content-range`, that header is checked instead of the status, because rclone's S3
  // server answers a range request with status 200. A browser may hide the header, and then only the status is checked.
  const sent = header('content-range')
  const wrong = (): Error => new WrongAnswer(`the server sent other bytes than ${from} to ${to - 1}`)
  if (sent == null ? status !== 206 && from > 0 : !sent.startsWith(`bytes ${from}-${to - 1}/`)) {
    throw wrong()
  }

  const bytes = into ?? new Uint8Array(to - from)
  let at = 0
  for await (const chunk of chunks) {
    if (at + chunk.length > bytes.length) {
      throw wrong()
    }
    bytes.set(chunk, at)
    at += chunk.length
  }
  if (at < bytes.length) {
    throw wrong()
  }

  return bytes
}

async function readUpTo (chunks: AsyncIterable<Uint8Array>, bytesMax: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    bytes += chunk.length
    if (bytes > bytesMax) {
      throw new WrongAnswer(`the server sent more than ${bytesMax} bytes`)
    }
    parts.push(chunk)
  }

  return concat(parts)
}
