/**
 * Performs the server's side of TLS handshakes on sockets that libp2p has accepted. It uses a `tls.Server` that never
 * listens, because only the sockets of such a server report an invalid record with a public event.
 */
import { getDefaultHighWaterMark, setDefaultHighWaterMark } from 'node:stream'
import { createServer } from 'node:tls'
import { unlessAborted } from '../../base/abort.js'
import type { Socket } from 'node:net'
import type { Server, TlsOptions, TLSSocket } from 'node:tls'

export class InboundTls {
  readonly #server: Server
  readonly #highWaterMark: number
  /** Whom to tell when a handshake is complete, by the endpoints of its socket. */
  readonly #waiting = new Map<string, (socket: TLSSocket) => void>()

  /** @param highWaterMark - the number of bytes that each socket buffers */
  constructor (options: TlsOptions, highWaterMark: number) {
    this.#highWaterMark = highWaterMark
    this.#server = createServer(options, socket => {
      socket.on('error', () => socket.destroy())
      const complete = this.#waiting.get(endpointsOf(socket))
      if (complete == null) {
        socket.destroy()
      } else {
        complete(socket)
      }
    })
  }

  /**
   * Resolves with the TLS socket on top of a TCP socket. Destroying the TCP socket ends the handshake.
   *
   * @throws if the handshake fails, which closes the socket, or if the signal aborts
   */
  async accept (plain: Socket, signal: AbortSignal | undefined): Promise<TLSSocket> {
    const { promise, resolve, reject } = Promise.withResolvers<TLSSocket>()
    const endpoints = endpointsOf(plain)
    const onClose = (): void => {
      reject(new Error('The connection was closed during the TLS handshake'))
    }
    this.#waiting.set(endpoints, resolve)
    plain.once('close', onClose)
    try {
      this.#begin(plain)
      return await unlessAborted(promise, signal)
    } finally {
      plain.off('close', onClose)
      if (this.#waiting.get(endpoints) === resolve) {
        this.#waiting.delete(endpoints)
      }
    }
  }

  /** A server has no option for the buffers of its TLS sockets, so the default is changed while it creates one. */
  #begin (plain: Socket): void {
    const usual = getDefaultHighWaterMark(false)
    setDefaultHighWaterMark(false, this.#highWaterMark)
    try {
      this.#server.emit('connection', plain)
    } finally {
      setDefaultHighWaterMark(false, usual)
    }
  }
}

/** Identifies a connection: a TLS socket has the same endpoints as the socket below it. */
function endpointsOf ({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`
}
