/**
 * Accepts connections on one address, both with and without TLS. A connection's first byte shows whether it uses TLS.
 */
import { createServer } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { InvalidArgumentError } from '../../../base/errors.js'
import { SilentConnections } from '../../../base/silent-connections.js'
import { firstExpiryMs, issuerOfAnother, readCertificate } from './certificate-files.js'
import { isLoopback } from '../../../node/start/listener.js'
import { alertRecord, serverSecretIn, writeBelowTls } from './tls-alert.js'
import type { Socket } from 'node:net'
import type { Server as TlsServer, TLSSocket } from 'node:tls'
import type { Clock } from '../../../base/clock.js'
import type { Logger } from '../../../base/log.js'
import type { HttpAddress } from '../../../observe/http-address.js'
import type { CertificateFiles } from '../../../node/start/options.js'
import type { GatewayCertificate } from './certificate-files.js'

/** how long a client may take to send its first byte and, with TLS, to complete its handshake, in ms */
const OPENING_MS = 10_000
/** the maximum number of connections that are still waiting for their first byte or their handshake */
export const UNOPENED_MAX = 512
const RELOAD_MS = 60_000
/**
 * The first byte of a TLS handshake. A Kafka request begins with its length, whose first byte is always smaller, and an
 * HTTP request begins with a letter. So they can't be confused with a handshake.
 */
const HANDSHAKE = 22

export interface AcceptorOptions {
  /** names the clients in errors and in the log, such as `Kafka clients` */
  readonly clients: string
  /** Without a host, the acceptor listens on all addresses. */
  readonly listener: HttpAddress
  readonly certificate: CertificateFiles | undefined
  /** the file with the CAs that issue client certificates @default clients aren't asked for a certificate */
  readonly clientCa?: string | undefined
  /** whether connections without TLS are closed @default false */
  readonly requiresTls?: boolean | undefined
  /** is called with the client's address for each connection that is closed because it has no TLS */
  readonly onWithoutTls?: (host: string) => void
  /** returns the TLS alert with which a client's certificate is refused; undefined to accept it @default accepts all */
  readonly checkCertificate?: (socket: TLSSocket) => number | undefined
  /**
   * is called whenever the certificate or the CAs were loaded, with the time at which each of the two expires, in ms
   * since 1970
   */
  readonly onLoaded?: (expiriesMs: ReadonlyMap<string, number>) => void
  /** @param isPrivate - true if no third party can read what is sent */
  readonly onConnection: (socket: Socket, isPrivate: boolean) => void
  /** is called for each TCP connection */
  readonly onAccepted?: () => void
  readonly clock: Clock
  readonly log: Logger
}

/** The methods of an acceptor that a gateway uses. */
export type Accepting = Pick<Acceptor, 'start' | 'close' | 'stop'>

export class Acceptor {
  readonly #options: AcceptorOptions
  readonly #server = createServer(socket => {
    this.#accept(socket)
  })
  readonly #tls: TlsServer
  readonly #sockets = new Set<Socket>()
  /** connections without a first byte or in their handshake */
  readonly #opening: SilentConnections
  /** the TCP sockets on which a TLS handshake is running, by the client's address and port */
  readonly #handshakes = new Map<string, Socket>()
  /** the secrets of running handshakes, with which an alert is encrypted */
  readonly #secrets = new WeakMap<TLSSocket, Buffer>()
  #stopReloading = (): void => {}
  #closed: Promise<void> = Promise.resolve()

  constructor (options: AcceptorOptions) {
    this.#options = options
    this.#opening = new SilentConnections({
      most: UNOPENED_MAX,
      firstByteMs: OPENING_MS,
      timeoutMs: OPENING_MS,
      clock: options.clock
    })
    // A client may connect without a certificate, so TLS rejects none. The gateway checks the certificates that it
    // gets.
    this.#tls = createTlsServer({ requestCert: options.clientCa != null, rejectUnauthorized: false }, socket => {
      socket.on('error', () => {
        socket.destroy() // after an invalid TLS record, Node.js leaves the socket open
      })
      this.#secured(socket)
    })
    if (options.clientCa != null) {
      this.#tls.on('keylog', (line, socket) => {
        const secret = serverSecretIn(line)
        if (secret != null) {
          this.#secrets.set(socket, secret)
        }
      })
    }
    this.#tls.on('tlsClientError', (err, socket) => {
      options.log.trace('the TLS handshake with %s failed: %e', socket.remoteAddress, err)
    })
  }

  /** @throws {InvalidArgumentError} if the acceptor can't listen on its address, or can't use the certificate */
  async start (): Promise<void> {
    const { clients, listener: { host, port }, certificate, clientCa, clock, log } = this.#options
    if (certificate != null) {
      let present = await readCertificate(certificate, clientCa)
      this.#use(present)
      this.#stopReloading = clock.every(RELOAD_MS, () => {
        readCertificate(certificate, clientCa).then(next => {
          if (next.cert !== present.cert || next.key !== present.key || next.ca !== present.ca) {
            present = next
            this.#use(next)
            log('using the new certificate in %s', certificate.cert)
          }
        }).catch((err: unknown) => {
          log.error('%e', err)
        })
      })
    }
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', err => {
        reject(
          new InvalidArgumentError(`Could not serve ${clients} at ${host ?? '*'}:${port}: ${err.message}`, {
            cause: err
          })
        )
      })
      this.#server.listen(port, host, resolve)
    })
  }

  /** Accepts no more connections. */
  close (): void {
    this.#stopReloading()
    if (this.#server.listening) {
      this.#closed = new Promise(resolve => {
        this.#server.close(() => {
          resolve()
        })
      })
    }
  }

  /** Ends all connections that are still open. */
  async stop (): Promise<void> {
    this.close()
    this.#sockets.forEach(socket => {
      socket.destroy()
    })
    await this.#closed
  }

  #use (certificate: GatewayCertificate): void {
    const { clientCa, onLoaded, log } = this.#options
    const { cert, ca } = certificate
    this.#tls.setSecureContext(certificate)
    const expiriesMs = new Map([['node', firstExpiryMs(cert)]])
    if (ca != null) {
      expiriesMs.set('client_ca', firstExpiryMs(ca))
    }
    onLoaded?.(expiriesMs)
    const issuer = issuerOfAnother(ca ?? '')
    if (issuer != null) {
      log.warn(
        '%s has an intermediate CA and also its issuer %s, so every CA below that issuer can log in as any user. ' +
          'To trust only the intermediate CA, remove the issuer from the file',
        clientCa,
        issuer
      )
    }
  }

  /** Passes a connection on after its handshake, or refuses its certificate. */
  #secured (socket: TLSSocket): void {
    const secret = this.#secrets.get(socket)
    this.#secrets.delete(socket)
    const alert = this.#options.checkCertificate?.(socket)
    if (alert == null) {
      this.#opened(socket, true)
      return
    }
    const tcp = this.#handshakes.get(endpointOf(socket))
    if (tcp != null) {
      writeBelowTls(tcp, alertRecord(socket, secret, alert))
    }
    socket.destroy() // This closes the TCP socket too.
  }

  #accept (socket: Socket): void {
    const { clients, certificate, requiresTls, onWithoutTls, onAccepted, log } = this.#options
    const endpoint = endpointOf(socket)
    onAccepted?.()
    this.#sockets.add(socket)
    this.#opening.add(socket)
    socket.on('error', err => {
      log.trace('the connection of %s failed: %e', socket.remoteAddress, err)
    })
    socket.once('close', () => {
      this.#sockets.delete(socket)
      if (this.#handshakes.get(endpoint) === socket) {
        this.#handshakes.delete(endpoint)
      }
    })
    socket.once('readable', () => {
      const first = socket.read(1) as Buffer | null
      if (first == null) {
        return // The connection has ended without a byte.
      }
      socket.unshift(first)
      if (first[0] !== HANDSHAKE && requiresTls === true) {
        onWithoutTls?.(socket.remoteAddress ?? '')
        socket.destroy()
      } else if (first[0] !== HANDSHAKE) {
        this.#opened(socket, isLoopback(socket.remoteAddress ?? ''))
      } else if (certificate != null) {
        this.#handshakes.set(endpoint, socket)
        this.#tls.emit('connection', socket)
      } else {
        log('one of the %s, at %s, uses TLS, for which this node has no certificate', clients, socket.remoteAddress)
        socket.destroy()
      }
    })
  }

  #opened (socket: Socket, isPrivate: boolean): void {
    // If the client has already reset the connection, its requests can still be read, but its address is unknown. No
    // DENY for an address would apply to these requests. Once Node.js has returned an address, it keeps that address.
    if (socket.remoteAddress == null) {
      socket.destroy()
      return
    }
    const endpoint = endpointOf(socket)
    this.#opening.delete(this.#handshakes.get(endpoint) ?? socket)
    this.#handshakes.delete(endpoint)
    this.#options.onConnection(socket, isPrivate)
  }
}

/** Identifies a connection: a TLS socket has the same endpoint as the socket below it. */
function endpointOf ({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
