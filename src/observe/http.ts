/** Serves health checks and metrics over HTTP. It doesn't depend on nodes. */
import { createServer } from 'node:http'
import { setTimeout as delay } from 'node:timers/promises'
import { addWithin } from '../base/add-within.js'
import { systemClock } from '../base/clock.js'
import { InvalidArgumentError } from '../base/errors.js'
import { SilentConnections } from '../base/silent-connections.js'
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import type { HttpAddress } from './http-address.js'

/**
 * More than the kernel accepts in one turn of the event loop (its backlog of 511), so that a flood of new connections
 * can't close a probe's connection before its request was read. An idle connection costs about 10 KiB.
 */
const CONNECTIONS_MAX = 1_024
/** limit of clients that read the metrics slowly: each may hold the whole text */
const UNREAD_MAX = 32
/** limit of clients that wait until the node can be stopped */
const WAITING_MAX = 32
/** a client has to send its request right after connecting */
const FIRST_BYTE_TIMEOUT_MS = 1_000
const REQUEST_TIMEOUT_MS = 5_000
/** maximum duration of an answer, unless the request asks to wait */
const CONNECTION_TIMEOUT_MS = 15_000
/** maximum of `/can-stop?wait=` */
const WAIT_S_MAX = 600
const ASK_AGAIN_MS = 1_000
const CHECK_EVERY_MS = 500
/** of a request with its headers; larger ones get status 431 */
const HEADER_BYTES_MAX = 16 * 1024

export interface MetricsSource {
  /** Returns all metrics in a format that the client accepts. @param accept - header of the request */
  read(accept?: string): Promise<{ readonly contentType: string, readonly text: string }>
}

export interface HttpOptions extends HttpAddress {
  /** returns the reasons why the node needs a restart, although this process responds @default none */
  readonly unlive?: () => readonly string[]
  /** returns the reasons why the node isn't ready; empty if it is */
  readonly unready: () => readonly string[] | Promise<readonly string[]>
  /**
   * Returns the reasons why stopping the node now would make a stream unavailable; empty if it is safe.
   *
   * @param reserve - if it is safe, keep other nodes from stopping meanwhile
   */
  readonly unstoppable: (reserve: boolean) => readonly string[] | Promise<readonly string[]>
  readonly metrics: MetricsSource
}

/**
 * Serves `/livez`, `/readyz`, `/can-stop` and `/metrics`.
 *
 * A probe must get its answer whatever other clients do, because Kubernetes restarts a node whose probes fail. So each
 * connection serves one request, and when there are too many, one that hasn't sent its request is closed: a new
 * connection is never rejected.
 */
export class HttpEndpoint {
  readonly name = 'health and metrics'
  readonly #options: HttpOptions
  readonly #server: Server
  /** connections without a complete request */
  readonly #silent = new SilentConnections({
    most: CONNECTIONS_MAX,
    firstByteMs: FIRST_BYTE_TIMEOUT_MS,
    timeoutMs: CONNECTION_TIMEOUT_MS,
    clock: systemClock
  })
  /** connections whose client hasn't read the metrics yet, the oldest first */
  readonly #unread = new Set<Socket>()
  /** connections that wait until the node can be stopped, the oldest first */
  readonly #waiting = new Set<Socket>()
  /** the timer that closes a connection at its maximum duration */
  readonly #ends = new WeakMap<Socket, NodeJS.Timeout>()
  /** the running checks, by whether they reserve: shared by concurrent requests, because each asks other nodes */
  readonly #stopChecks = new Map<boolean, Promise<readonly string[]>>()

  constructor (options: HttpOptions) {
    this.#options = options
    this.#server = createServer({
      requestTimeout: REQUEST_TIMEOUT_MS,
      headersTimeout: REQUEST_TIMEOUT_MS,
      connectionsCheckingInterval: CHECK_EVERY_MS,
      maxHeaderSize: HEADER_BYTES_MAX
    }, (request, response) => {
      if (!this.#silent.delete(request.socket)) {
        hangUp(request.socket) // a second request on the same connection
        return
      }
      this.#closeAfter(request.socket, CONNECTION_TIMEOUT_MS)
      response.shouldKeepAlive = false
      this.#answer(request, response).catch((err: unknown) => {
        send(response, 500, 'text/plain; charset=utf-8', `${(err as Error).message}\n`)
      })
    })
    this.#server.on('connection', socket => {
      this.#connected(socket)
    })
  }

  /** URL of the server; undefined while it doesn't listen */
  get url (): string | undefined {
    const address = this.#server.address() as AddressInfo | null

    return address == null
      ? undefined
      : `http://${address.family === 'IPv6' ? `[${address.address}]` : address.address}:${address.port}`
  }

  /** @throws {InvalidArgumentError} if it can't listen on the address */
  async start (): Promise<void> {
    const { host, port } = this.#options
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', err => {
        reject(
          new InvalidArgumentError(`can't serve health and metrics at ${host ?? '*'}:${port}: ${err.message}`, {
            cause: err
          })
        )
      })
      this.#server.listen(port, host, resolve)
    })
  }

  async stop (): Promise<void> {
    if (!this.#server.listening) {
      return
    }
    const closed = new Promise<void>(resolve => {
      this.#server.close(() => {
        resolve()
      })
    })
    this.#server.closeAllConnections()
    await closed
  }

  #connected (socket: Socket): void {
    this.#silent.add(socket)
    socket.once('close', () => {
      clearTimeout(this.#ends.get(socket))
      this.#unread.delete(socket)
      this.#waiting.delete(socket)
    })
  }

  #closeAfter (socket: Socket, ms: number): void {
    clearTimeout(this.#ends.get(socket))
    this.#ends.set(
      socket,
      setTimeout(() => {
        socket.destroy()
      }, ms)
    )
  }

  /** Waits until the node can be stopped, as long as the query allows, and returns the remaining reasons against it. */
  async #untilStoppable (socket: Socket, { waitMs, reserve }: StopQuery): Promise<readonly string[]> {
    if (waitMs > 0) {
      addWithin(this.#waiting, socket, WAITING_MAX)?.destroy()
      this.#closeAfter(socket, waitMs + CONNECTION_TIMEOUT_MS)
    }
    for (const endsAtMs = performance.now() + waitMs;; await delay(ASK_AGAIN_MS)) {
      const check = this.#stopChecks.get(reserve) ?? Promise.resolve(this.#options.unstoppable(reserve)).finally(() => {
        this.#stopChecks.delete(reserve)
      })
      this.#stopChecks.set(reserve, check)
      const reasons = await check
      if (reasons.length === 0 || performance.now() >= endsAtMs || socket.destroyed) {
        return reasons
      }
    }
  }

  async #answer (request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.setHeader('allow', 'GET, HEAD')
      send(response, 405, 'text/plain; charset=utf-8', 'GET only\n')
      return
    }

    const [path, query] = request.url?.split('?', 2) ?? []
    switch (path) {
      case '/livez':
        sendHealth(request, response, this.#options.unlive?.() ?? [])
        return
      case '/readyz':
        sendHealth(request, response, await this.#options.unready())
        return
      case '/can-stop': {
        const check = parseStopQuery(new URLSearchParams(query))
        if (check == null) {
          send(
            response,
            400,
            'text/plain; charset=utf-8',
            'Invalid query: use wait=SECONDS, and reserve=true or false\n'
          )
        } else {
          sendHealth(request, response, await this.#untilStoppable(request.socket, check))
        }
        return
      }
      case '/metrics': {
        const { contentType, text } = await this.#options.metrics.read(request.headers.accept)
        // the other answers fit into the system's buffers, however many there are at a time
        response.once('prefinish', () => {
          addWithin(this.#unread, request.socket, UNREAD_MAX)?.destroy()
        })
        response.once('finish', () => {
          this.#unread.delete(request.socket)
        })
        send(response, 200, contentType, text)
        return
      }
      default:
        send(response, 404, 'text/plain; charset=utf-8', 'There are /livez, /readyz, /can-stop and /metrics\n')
    }
  }
}

/**
 * Closes a connection that may have sent hundreds of requests in one packet. Node.js creates an error with a stack for
 * each of them, which takes so long that the system rejects new connections meanwhile.
 */
function hangUp (socket: Socket): void {
  if (socket.destroyed) {
    return
  }
  const { stackTraceLimit } = Error
  socket.prependOnceListener('close', () => {
    Error.stackTraceLimit = 0
  })
  socket.once('close', () => {
    Error.stackTraceLimit = stackTraceLimit
  })
  socket.destroy()
}

interface StopQuery {
  readonly waitMs: number
  readonly reserve: boolean
}

/**
 * Parses the query of `/can-stop`; undefined if it is invalid. A typo must not go unnoticed: two nodes whose scripts
 * fail to reserve can stop together.
 */
function parseStopQuery (query: URLSearchParams): StopQuery | undefined {
  const { wait = '0', reserve = 'false', ...unknown } = Object.fromEntries(query)

  return Number(wait) >= 0 && ['true', 'false'].includes(reserve) && Object.keys(unknown).length === 0
    ? { waitMs: Math.min(Number(wait), WAIT_S_MAX) * 1000, reserve: reserve === 'true' }
    : undefined
}

/** Sends the status for probes, and the reasons for people and programs. */
function sendHealth (request: IncomingMessage, response: ServerResponse, reasons: readonly string[]): void {
  const status = reasons.length === 0 ? 200 : 503
  if (request.headers.accept?.includes('application/json') === true) {
    send(response, status, 'application/json', `${JSON.stringify({ ok: reasons.length === 0, reasons })}\n`)
  } else {
    send(
      response,
      status,
      'text/plain; charset=utf-8',
      reasons.length === 0 ? 'ok\n' : reasons.map(reason => `${reason}\n`).join('')
    )
  }
}

function send (response: ServerResponse, status: number, contentType: string, text: string): void {
  response.writeHead(status, {
    'content-type': contentType,
    'content-length': Buffer.byteLength(text),
    'cache-control': 'no-store'
  })
  response.end(text)
}
