/**
 * TLS 1.3 as libp2p specifies it (`/tls/1.0.0`), directly on the TCP socket. `@libp2p/tls` runs it over libp2p's stream
 * of that socket, so that all encrypted data passes through JavaScript again, in pieces of a TLS record. The protocol
 * on the wire is the same, and that package creates and verifies the certificates; it also handles all connections
 * without a TCP socket (docs/decisions/0022-tls-runs-directly-on-the-tcp-socket.md).
 */
import { constants } from 'node:crypto'
import { Socket } from 'node:net'
import { connect, createSecureContext, TLSSocket } from 'node:tls'
import { ConnectionClosedError, serviceCapabilities, UnexpectedPeerError } from '@libp2p/interface'
import { tls } from '@libp2p/tls'
import { generateCertificate, toMessageStream, verifyPeerCertificate } from '@libp2p/tls/utils'
import { systemClock } from '../../base/clock.js'
import { unlessAborted } from '../../base/abort.js'
import { batchRecords } from './batch-records.js'
import type { SecureContext } from 'node:tls'
import type {
  ConnectionEncrypter,
  MessageStream,
  SecureConnectionOptions,
  SecuredConnection,
  StreamMuxerFactory
} from '@libp2p/interface'
import type { TLSComponents } from '@libp2p/tls'
import type { AbstractMessageStream } from '@libp2p/utils'
import type { Uint8ArrayList } from 'uint8arraylist'

/** the ALPN value if no muxer is negotiated in the handshake */
const NO_MUXER = 'libp2p'

/** Without stateless tickets or a cache, no session is resumed: a peer proves its key in every handshake. */
const SETTINGS = { minVersion: 'TLSv1.3', maxVersion: 'TLSv1.3', secureOptions: constants.SSL_OP_NO_TICKET } as const

/** The properties of a TCP connection that aren't in its interface. */
interface SocketConnection extends MessageStream {
  readonly socket: Socket
  /** data that was received but not consumed yet */
  readonly readBuffer: Uint8ArrayList
}

/** by how much a clock was set back for it to matter: certificates are valid from an hour before their creation */
const CLOCK_BACK_MS = 60_000

/**
 * Bytes of plain text that a connection accepts at a time: with less, each message waits until the previous one is
 * written.
 */
const WRITE_BUFFER_BYTES = 1024 * 1024

export function directTls (): (components: TLSComponents) => ConnectionEncrypter {
  return components => new DirectTls(components)
}

class DirectTls implements ConnectionEncrypter {
  readonly protocol: string
  readonly [Symbol.toStringTag] = '@catenary/direct-tls'
  readonly [serviceCapabilities] = ['@libp2p/connection-encryption']
  readonly #components: TLSComponents
  readonly #indirect: ConnectionEncrypter
  #context: Promise<SecureContext> | undefined
  /** by the wall clock, ms since 1970 */
  #madeAtMs = 0

  constructor (components: TLSComponents) {
    this.#components = components
    this.#indirect = tls()(components)
    this.protocol = this.#indirect.protocol
  }

  async secureInbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return isOnSocket(connection)
      ? await this.#secure(connection, true, options)
      : await this.#indirect.secureInbound(connection, options)
  }

  async secureOutbound (connection: MessageStream, options?: SecureConnectionOptions): Promise<SecuredConnection> {
    return isOnSocket(connection)
      ? await this.#secure(connection, false, options)
      : await this.#indirect.secureOutbound(connection, options)
  }

  async #secure (
    connection: SocketConnection,
    isServer: boolean,
    options: SecureConnectionOptions = {}
  ): Promise<SecuredConnection> {
    // from now on nothing else may read from the socket
    connection.pause()
    const { signal, remotePeer: expected } = options
    const muxers = this.#components.upgrader.getStreamMuxers()
    const names = options.skipStreamMuxerNegotiation === true ? [] : [...muxers.keys()]
    const secureContext = await this.#ownContext()
    signal?.throwIfAborted()

    const shared = {
      secureContext,
      highWaterMark: WRITE_BUFFER_BYTES,
      // certificates are self-signed: `verifyPeerCertificate` checks the extension that identifies the peer
      rejectUnauthorized: false
    } as const
    const plain = takeSocket(connection)
    const socket = isServer
      ? new TLSSocket(plain, {
        ...shared,
        isServer: true,
        requestCert: true,
        ALPNCallback: ({ protocols }) =>
          protocols.find(name => names.includes(name)) ?? (protocols.includes(NO_MUXER) ? NO_MUXER : undefined)
      })
      : connect({ ...shared, socket: plain, ALPNProtocols: [...names, NO_MUXER] })

    const abort = (err: Error): void => {
      connection.abort(err)
    }
    // a server socket that no `tls.Server` has created reports invalid records only with this internal event
    socket.on('error', abort).on('_tlsError', abort)

    try {
      await handshake(socket, signal)
      const remotePeer = await verifyPeerCertificate(socket.getPeerCertificate().raw, undefined, connection.log)
      if (expected != null && !remotePeer.equals(expected)) {
        throw new UnexpectedPeerError(`a different peer answered: ${remotePeer.toString()}`)
      }
      const secured = toMessageStream(connection, socket) as AbstractMessageStream
      batchRecords(socket, records => {
        secured.onData(records)
      })

      return { remotePeer, connection: corked(secured, socket), streamMuxer: muxerOf(socket, muxers) }
    } catch (err) {
      socket.destroy()
      connection.abort(err as Error)
      throw err
    }
  }

  /**
   * Returns the certificate and settings that all connections share, since creating them costs more than a handshake.
   * If the certificate was created while the clock was ahead, peers would reject it, so a new one replaces it.
   */
  async #ownContext (): Promise<SecureContext> {
    const nowMs = systemClock.nowMicros() / 1000
    if (nowMs < this.#madeAtMs - CLOCK_BACK_MS) {
      this.#context = undefined
    }
    if (this.#context == null) {
      this.#madeAtMs = nowMs
    }
    this.#context ??= generateCertificate(this.#components.privateKey)
      .then(certificate => createSecureContext({ ...certificate, ...SETTINGS }))
      .catch((err: unknown) => {
        this.#context = undefined
        throw err
      })

    return await this.#context
  }
}

function isOnSocket (connection: MessageStream): connection is SocketConnection {
  const { socket, readBuffer } = connection as Partial<SocketConnection>

  return socket instanceof Socket && readBuffer != null
}

/**
 * Returns the socket, after putting back data that libp2p has read but not used.
 *
 * @throws {ConnectionClosedError} if it has closed: TLS would wait for it to connect until the handshake times out
 */
function takeSocket ({ socket, readBuffer }: SocketConnection): Socket {
  if (socket.destroyed) {
    throw new ConnectionClosedError('The connection was closed before the TLS handshake')
  }
  // libp2p decides from this socket's state whether a reset is safe, but from now on only the TLS socket has that
  // state. An unsafe reset leaks the file descriptor, and the process then hangs when it exits.
  socket.resetAndDestroy = () => socket.destroy()
  socket.removeAllListeners('data')
  if (readBuffer.byteLength > 0) {
    socket.unshift(readBuffer.slice())
    readBuffer.consume(readBuffer.byteLength)
  }

  return socket
}

/**
 * Combines data that is sent in the same turn into one write: yamux sends a header and its data separately. Node.js
 * copies the data for that, which costs less than waking the receiver for the header.
 */
function corked (stream: AbstractMessageStream, socket: TLSSocket): MessageStream {
  const sendData = stream.sendData.bind(stream)
  stream.sendData = data => {
    socket.cork()
    try {
      return sendData(data)
    } finally {
      socket.uncork()
    }
  }

  return stream
}

async function handshake (socket: TLSSocket, signal: AbortSignal | undefined): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  // Node.js emits this event before the handshake is complete: continue in a later turn
  const onSecure = (): void => {
    systemClock.defer(resolve)
  }
  const onClose = (): void => {
    reject(new Error('The connection was closed during the TLS handshake'))
  }
  socket.once('secure', onSecure).once('error', reject).once('close', onClose)

  try {
    await unlessAborted(promise, signal)
  } finally {
    socket.off('secure', onSecure).off('error', reject).off('close', onClose)
  }
}

function muxerOf (socket: TLSSocket, muxers: Map<string, StreamMuxerFactory>): StreamMuxerFactory | undefined {
  return typeof socket.alpnProtocol === 'string' ? muxers.get(socket.alpnProtocol) : undefined
}
