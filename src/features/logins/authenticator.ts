/** Finds out who a client is, from its password, its token or its certificate. All gateways of a node share it. */
import { isUserName } from '../../access/users.js'
import { shown } from '../../base/options.js'
import { RejectionLog } from '../../base/rejection-log.js'
import { certificateName } from './certificate-name.js'
import { identityOf, LoginError } from './identity.js'
import { Passwords } from './passwords.js'
import { TLS_ALERT } from './server/tls-alert.js'
import { Tokens } from './tokens.js'
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { Logger } from '../../base/log.js'
import type { Meter } from '../../base/meter.js'
import type { NodeOptions } from '../../node/start/options.js'
import type { Identity } from './identity.js'
import type { PasswordsRuntime } from './passwords.js'
import type { AcceptorOptions } from './server/acceptor.js'

/** matches OpenSSL's reasons for a certificate whose chain doesn't lead to a trusted CA */
const UNKNOWN_CA = /SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY_LEAF)/

export type LoginOptions = Pick<
  NodeOptions,
  'kafkaMechanisms' | 'oauth' | 'tlsCertificate' | 'tlsClientCa' | 'tlsClientName'
>

export interface AuthenticatorRuntime extends PasswordsRuntime {
  readonly meter: Meter
  readonly logger: (name: string) => Logger
}

export class Authenticator {
  readonly name = 'logins'
  readonly passwords: Passwords
  /** undefined if the node has no issuer of tokens */
  readonly tokens: Tokens | undefined
  /** the only mechanisms that clients may use; undefined if the operator has ruled none out */
  readonly mechanisms: readonly string[] | undefined
  /** logs a summary of the failed logins */
  readonly failures: RejectionLog
  readonly #runtime: AuthenticatorRuntime
  readonly #options: LoginOptions
  /** the users that the certificates of connections name */
  readonly #certified = new WeakMap<Socket, Identity | undefined>()
  /** when the node's certificate and the clients' CAs expire, in ms since 1970 */
  #expiriesMs: ReadonlyMap<string, number> = new Map()

  constructor (runtime: AuthenticatorRuntime, options: LoginOptions = {}) {
    const { clock, logger } = runtime
    const log = logger('logins')
    this.#runtime = runtime
    this.#options = options
    this.passwords = new Passwords(runtime)
    this.tokens = options.oauth == null ? undefined : new Tokens(options.oauth, clock, log)
    this.mechanisms = options.kafkaMechanisms
    this.failures = new RejectionLog({ clock, report: line => log.warn('%s', line) })
    this.#registerMetrics()
  }

  start (): void {
    this.tokens?.keys.start()
  }

  stop (): void {
    this.tokens?.keys.stop()
    this.failures.close()
  }

  /** Returns true unless the operator has ruled a mechanism out, such as `PLAIN`. */
  allows (mechanism: string): boolean {
    return this.mechanisms?.includes(mechanism) ?? true
  }

  /**
   * Returns the options with which an acceptor serves TLS, and lets this object check its clients' certificates.
   *
   * @param clients - names the acceptor's clients in errors and in the log, such as `Kafka clients`
   */
  tlsFor (
    clients: string
  ): Pick<AcceptorOptions, 'clients' | 'certificate' | 'clientCa' | 'checkCertificate' | 'onLoaded'> {
    return {
      clients,
      certificate: this.#options.tlsCertificate,
      clientCa: this.#options.tlsClientCa,
      checkCertificate: socket => this.#checkCertificate(socket, clients),
      onLoaded: expiriesMs => {
        this.#expiriesMs = expiriesMs
      }
    }
  }

  /** Returns the user that a connection's certificate names. The lifetime counts from the handshake. */
  certifiedBy (socket: Socket): Identity | undefined {
    return this.#certified.get(socket)
  }

  /** Returns the TLS alert for a client whose certificate is invalid, or names no user. */
  #checkCertificate (socket: TLSSocket, clients: string): number | undefined {
    try {
      this.#certified.set(socket, this.#userOfCertificate(socket))
      return undefined
    } catch (err) {
      const { message } = err as Error
      const subject = shown(String(socket.getPeerCertificate().subject?.CN ?? ''))
      this.failures.count(`${clients} with an invalid certificate`, `${socket.remoteAddress}, ${subject}: ${message}`)
      if (UNKNOWN_CA.test(message)) {
        return TLS_ALERT.unknownCa
      }
      return /expired/i.test(message) ? TLS_ALERT.certificateExpired : TLS_ALERT.badCertificate
    }
  }

  #userOfCertificate (socket: TLSSocket): Identity | undefined {
    // A resumed TLS session may count as authorized without a certificate, so this first checks that there is one.
    const { raw, valid_to: validTo } = socket.getPeerCertificate() ?? {}
    if (raw == null) {
      return undefined
    }
    // A resumed session's certificate isn't verified again, so it may have expired since.
    const lifetimeMs = Date.parse(validTo) - this.#runtime.clock.nowMicros() / 1000
    if (!socket.authorized || Number.isNaN(lifetimeMs) || lifetimeMs <= 0) {
      throw new LoginError(String(socket.authorizationError ?? 'it has expired'))
    }
    const name = certificateName(raw, this.#options.tlsClientName ?? 'subject')
    if (!isUserName(name)) {
      throw new LoginError('it names no user')
    }

    return identityOf(name, lifetimeMs)
  }

  /** These metrics are older than the HTTP API, and their names are stable. */
  #registerMetrics (): void {
    const { meter, clock } = this.#runtime
    const { oauth } = this.#options
    meter.gauge(
      'catenary_kafka_certificate_left_seconds',
      "Time until the node's certificate for Kafka and HTTP clients, or one of the CAs of these clients, expires",
      () => new Map([...this.#expiriesMs].map(([name, ms]) => [name, ms / 1e3 - clock.nowMicros() / 1e6])),
      'certificate'
    )
    meter.gauge(
      'catenary_kafka_issuer_failing_seconds',
      'For how long this node has been unable to download the keys of the token issuer',
      () => new Map(oauth == null ? [] : [[oauth.issuer, this.tokens!.keys.failingMs / 1000]]),
      'issuer'
    )
  }
}
