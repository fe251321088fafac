/** Bounds the connections of HTTP clients, and runs the requests of each connection one after the other. */
import { addressGroupOf } from '../../../base/address-group.js'
import { FairBoundedSet } from '../../../base/fair-bounded-set.js'
import type { Socket } from 'node:net'
import type { Clock } from '../../../base/clock.js'

/** the maximum number of connections. Beyond it, the client with the most connections loses its oldest one */
export const HTTP_CONNECTIONS_MAX = 10_000
/** the maximum number of connections on which no client with any permission has sent a request */
export const HTTP_STRANGERS_MAX = 512
/**
 * How long a connection may take to send the headers of its next request, in ms. Most load balancers keep an idle
 * connection for 60 s, and would lose a request if the node closed that connection first.
 */
export const IDLE_MS = 75_000
/** the same time for a known proxy. Google Cloud's load balancer keeps an idle connection for 600 s */
export const PROXY_IDLE_MS = 620_000
/** the maximum number of requests that a client may send ahead of their responses */
export const PIPELINED_MAX = 32
/** The operating system tests a connection after this much silence, so that vanished readers are noticed, in ms. */
const KEEPALIVE_MS = 30_000

export interface HttpConnection {
  readonly socket: Socket
  /** the address of the client, or of its proxy */
  readonly host: string
  /** true if no third party can read what is sent: the connection uses TLS, or doesn't leave this machine */
  readonly isPrivate: boolean
  /** when it was opened, by the monotonic clock */
  readonly openedMs: number
  /** how long it stays open without a request, in ms */
  readonly idleMs: number
}

export interface ConnectionKind extends Pick<HttpConnection, 'isPrivate'> {
  readonly isProxy: boolean
  /** true if the connection's client has a permission without a login */
  readonly hasPermission: boolean
}

interface OpenConnection extends HttpConnection {
  /** the request in progress, and those that wait for it */
  readonly requests: Array<() => Promise<void>>
  stopIdleTimer: () => void
}

export class HttpConnections {
  readonly #clock: Clock
  readonly #bySocket = new Map<Socket, OpenConnection>()
  readonly #all = new FairBoundedSet<Socket>(HTTP_CONNECTIONS_MAX, 'oldest')
  readonly #strangers = new FairBoundedSet<Socket>(HTTP_STRANGERS_MAX, 'newest')

  constructor (clock: Clock) {
    this.#clock = clock
  }

  get size (): number {
    return this.#all.size
  }

  add (socket: Socket, { isPrivate, isProxy, hasPermission }: ConnectionKind): void {
    const host = socket.remoteAddress ?? ''
    const openedMs = this.#clock.nowMs()
    const idleMs = isProxy ? PROXY_IDLE_MS : IDLE_MS
    const stopIdleTimer = this.#closeWhenIdle({ socket, idleMs })
    const connection = { socket, host, isPrivate, openedMs, idleMs, requests: [], stopIdleTimer }
    this.#bySocket.set(socket, connection)
    socket.setNoDelay(true)
    socket.setKeepAlive(true, KEEPALIVE_MS)
    socket.once('close', () => {
      connection.stopIdleTimer()
      this.#bySocket.delete(socket)
      this.#all.delete(socket)
      this.#strangers.delete(socket)
    })
    // A proxy that loses a connection takes the node for dead, so strangers must not displace its connections.
    if (!isProxy && !hasPermission) {
      this.#evict(this.#strangers.add(socket, addressGroupOf(host)))
    }
    this.#evict(this.#all.add(socket, addressGroupOf(host)))
  }

  /** Counts a connection for the client that has just sent a request on it, and no longer as a stranger's. */
  assign ({ socket }: HttpConnection, client: string): void {
    const group = this.#all.groupOf(socket)
    this.#strangers.delete(socket)
    if (group != null && group !== client) {
      this.#all.delete(socket)
      this.#all.add(socket, client)
    }
  }

  /** Calls `answer`, which must not reject, once the connection's earlier requests are answered. */
  enqueue (socket: Socket, answer: (connection: HttpConnection) => Promise<void>): void {
    const connection = this.#bySocket.get(socket)
    if (connection == null || connection.requests.length > PIPELINED_MAX) {
      socket.destroy()
      return
    }
    connection.requests.push(async () => await answer(connection))
    if (connection.requests.length === 1) {
      void this.#answerAll(connection)
    }
  }

  /** Resolves once no request is in progress, and closes each connection as soon as it has none. */
  async drain (): Promise<void> {
    await Promise.all([...this.#bySocket.keys()].map(async socket => {
      await new Promise(resolve => {
        socket.once('close', resolve)
        this.enqueue(socket, async () => socket.destroySoon())
      })
    }))
  }

  closeAll (): void {
    for (const socket of this.#bySocket.keys()) {
      socket.destroy()
    }
  }

  async #answerAll (connection: OpenConnection): Promise<void> {
    const { requests, socket } = connection
    connection.stopIdleTimer()
    while (requests.length > 0 && !socket.destroyed) {
      await requests[0]!()
      requests.shift()
    }
    if (!socket.destroyed) {
      connection.stopIdleTimer = this.#closeWhenIdle(connection)
    }
  }

  #closeWhenIdle ({ socket, idleMs }: Pick<HttpConnection, 'socket' | 'idleMs'>): () => void {
    return this.#clock.after(idleMs, () => socket.destroy())
  }

  #evict (socket: Socket | undefined): void {
    if (socket != null) {
      this.#all.delete(socket)
      socket.destroy()
    }
  }
}
