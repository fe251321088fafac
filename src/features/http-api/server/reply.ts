/** Sends one response, no faster than its client accepts it. */
import { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { ClosedError } from '../../../base/errors.js'
import type { ServerResponse } from 'node:http'
import type { Clock } from '../../../base/clock.js'
import type { ResponseHeaders } from '../problem.js'

/** A client that accepts no bytes for this long is disconnected, in ms. */
export const STALL_MS = 30_000
/** Bytes are written in pieces of this size, so that a slow client can be told from one that has stopped. */
const PIECE_BYTES = 64 * 1024

/** No cache may keep a response, because an erasure can't reach a cache. And no response may run as a page. */
const SAFE_HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': "sandbox; default-src 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff'
}

export class Reply {
  readonly #response: ServerResponse
  readonly #socket: Socket
  readonly #clock: Clock
  readonly #closed = new AbortController()
  #headers: ResponseHeaders = SAFE_HEADERS
  /** resolves the wait of a write that the client hasn't accepted yet */
  #wake: (() => void) | undefined
  #isFinished = false

  constructor (response: ServerResponse, clock: Clock) {
    this.#response = response
    this.#socket = response.req.socket
    this.#clock = clock
    response.on('drain', () => this.#wake?.())
    response.once('finish', () => {
      this.#isFinished = true
      this.#wake?.()
    })
    response.once('close', () => this.#onClose())
  }

  /** aborts if the connection ends before the response is complete */
  get signal (): AbortSignal {
    return this.#closed.signal
  }

  /** the status that was sent; undefined until then */
  get status (): number | undefined {
    return this.#response.headersSent ? this.#response.statusCode : undefined
  }

  /** true if this process has bytes of the response that the operating system hasn't accepted */
  get hasUnsent (): boolean {
    return !this.#isFinished && (this.#wake != null || this.#socket.writableLength > 0)
  }

  /** Adds headers to whichever response follows. */
  addHeaders (headers: ResponseHeaders): void {
    this.#headers = { ...this.#headers, ...headers }
  }

  /** Asks a client that has sent `Expect: 100-continue` for its body. */
  askForBody (): void {
    this.#response.writeContinue()
  }

  /** Sends a whole response. */
  async send (status: number, headers: ResponseHeaders = {}, body?: Uint8Array): Promise<void> {
    this.begin(status, body == null ? headers : { ...headers, 'content-length': body.length })
    if (body != null && body.length > PIECE_BYTES) {
      await this.write([body])
      await this.end()
    } else {
      await this.end(body)
    }
  }

  begin (status: number, headers: ResponseHeaders): void {
    this.#response.writeHead(status, { ...this.#headers, ...headers })
  }

  /** Resolves once the client is ready for more. @throws {ClosedError} if the connection has ended */
  async write (parts: readonly Uint8Array[]): Promise<void> {
    for (const piece of piecesOf(parts)) {
      this.signal.throwIfAborted()
      if (!this.#response.write(piece)) {
        await this.#accepted()
      }
    }
  }

  /** Resolves once the operating system has the whole response. @throws {ClosedError} if the connection has ended */
  async end (last?: Uint8Array): Promise<void> {
    this.signal.throwIfAborted()
    this.#response.end(last)
    while (this.hasUnsent) {
      await this.#accepted()
    }
  }

  /**
   * Ends the connection, so that the client can't take a part of the response for the whole. A proxy that speaks
   * HTTP/1.0 would take an orderly close for the response's end, so the connection is reset.
   */
  cutOff (): void {
    const socket = this.#socket
    if (socket instanceof Socket && !(socket instanceof TLSSocket) && !socket.destroyed) {
      socket.resetAndDestroy()
    } else {
      socket.destroy()
    }
    this.#onClose()
  }

  #onClose (): void {
    if (!this.#isFinished) {
      this.#closed.abort(new ClosedError('The connection has ended before the response was complete'))
      this.#wake?.()
    }
  }

  async #accepted (): Promise<void> {
    this.signal.throwIfAborted()
    const disarm = this.#clock.after(STALL_MS, () => this.cutOff())
    await new Promise<void>(resolve => {
      this.#wake = resolve
    })
    this.#wake = undefined
    disarm()
    this.signal.throwIfAborted()
  }
}

/** Joins small parts, and cuts large ones without copying them. */
function* piecesOf (parts: readonly Uint8Array[]): Generator<Uint8Array> {
  let small: Uint8Array[] = []
  let smallBytes = 0
  for (const part of parts) {
    if (smallBytes > 0 && smallBytes + part.length > PIECE_BYTES) {
      yield Buffer.concat(small)
      small = []
      smallBytes = 0
    }
    if (part.length <= PIECE_BYTES) {
      small.push(part)
      smallBytes += part.length
      continue
    }
    for (let at = 0; at < part.length; at += PIECE_BYTES) {
      yield part.subarray(at, at + PIECE_BYTES)
    }
  }
  if (smallBytes > 0) {
    yield Buffer.concat(small)
  }
}
