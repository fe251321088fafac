/**
 * Runs the login of each connection, from the SASL handshake through the messages of the chosen mechanism. A failed
 * login closes the connection.
 */
import { SCRAM, SCRAM_NUMBERS } from '../../../access/users.js'
import { ProtocolError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { LoginError } from '../../logins/identity.js'
import { KAFKA } from '../wire/errors.js'
import { bearerExchange, plainExchange, scramExchange } from './mechanism.js'
import type { Socket } from 'node:net'
import type { Identity } from '../../logins/identity.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Handlers, Session } from '../session.js'
import type { Exchange } from './mechanism.js'

type Client = Session['connection']
type Runtime = Pick<GatewayRuntime, 'authenticator' | 'clock' | 'events' | 'vault'>

interface LoginState {
  /** the user that the connection's certificate names, which applies until the client logs in with SASL */
  certified?: Identity
  identity?: Identity
  /** handles the client's next message; set from the handshake until the last message of the login */
  next?: Exchange
  hasFailed?: boolean
}

export class Logins {
  readonly handlers: Handlers<'SaslHandshake' | 'SaslAuthenticate'> = {
    SaslHandshake: (request, session) => this.#handshake(request, session),
    SaslAuthenticate: async (request, session) => await this.#authenticate(request, session)
  }

  readonly #runtime: Runtime
  readonly #states = new Map<Client, LoginState>()

  constructor (runtime: Runtime) {
    this.#runtime = runtime
    runtime.events.on('catalog:changed', () => {
      this.#closeDeleted()
    })
  }

  /** Logs a new connection in with its certificate, if it has one. */
  opened (connection: Client & Pick<Session, 'logIn'>, socket: Socket): void {
    const state: LoginState = { certified: this.#runtime.authenticator.certifiedBy(socket) }
    this.#states.set(connection, state)
    if (state.certified != null) {
      connection.logIn(state.certified.peer, state.certified.lifetimeMs)
    }
  }

  closed (connection: Client): void {
    this.#states.delete(connection)
  }

  /** Returns `User:` and the name of the client that has sent a request, or its peer id if it isn't a user. */
  principalOf ({ connection, peer }: Pick<Session, 'connection' | 'peer'>): string {
    const { identity, certified } = this.#states.get(connection) ?? {}

    return [identity, certified].find(known => known?.peer === peer)?.principal ?? peer
  }

  #mechanisms (): Map<string, Exchange> {
    const { authenticator, clock, vault } = this.#runtime
    const { passwords, tokens } = authenticator
    const mechanisms = new Map([['PLAIN', plainExchange(passwords)]])
    if (vault.hasSecret) {
      for (const number of SCRAM_NUMBERS) {
        mechanisms.set(SCRAM[number].name, scramExchange(passwords, number, clock))
      }
    }
    if (tokens != null) {
      mechanisms.set('OAUTHBEARER', bearerExchange(tokens))
    }

    return new Map([...mechanisms].filter(([name]) => authenticator.allows(name)))
  }

  #handshake ({ mechanism }: RequestOf<'SaslHandshake'>, session: Session): ResponseOf<'SaslHandshake'> {
    const { connection, isPrivate, host, version } = session
    const { failures, mechanisms: chosen } = this.#runtime.authenticator
    const state = this.#states.get(connection)
    if (state == null || state.hasFailed === true || state.next != null) {
      throw new ProtocolError('A client sent SaslHandshake during a login, or after one has failed')
    }
    const offered = isPrivate ? this.#mechanisms() : new Map<string, Exchange>()
    const mechanisms = [...offered.keys()]
    state.next = offered.get(mechanism)
    if (state.next == null) {
      const hint = chosen == null
        ? 'SCRAM needs --password-secret, and OAUTHBEARER --oauth-issuer'
        : `--kafka-mechanism allows only ${mechanisms.join(', ')}`
      const why = isPrivate
        ? `${shown(mechanism)} is not offered. ${hint}`
        : 'a login without TLS would disclose its password. Set a certificate for the listener'
      failures.count('Kafka clients that could not log in', `${host}: ${why}`)
      state.hasFailed = true
      connection.closeAfterResponse()
      return { errorCode: KAFKA.unsupportedSaslMechanism, mechanisms }
    }
    connection.exchange = version === 0 ? 'bare' : 'requests'

    return { errorCode: KAFKA.none, mechanisms }
  }

  async #authenticate (
    { authBytes }: RequestOf<'SaslAuthenticate'>,
    session: Session
  ): Promise<ResponseOf<'SaslAuthenticate'>> {
    const { connection, host, signal } = session
    const { failures } = this.#runtime.authenticator
    const state = this.#states.get(connection)
    if (state?.next == null) {
      throw new ProtocolError('A client sent SaslAuthenticate without SaslHandshake')
    }
    const { next } = state
    state.next = undefined
    try {
      const step = await next(Buffer.from(authBytes), session)
      const reply = Buffer.from(step.reply ?? '')
      signal.throwIfAborted()
      if ('next' in step) {
        state.next = step.next
        return { authBytes: reply }
      }
      const { peer, lifetimeMs } = step.identity
      if (peer !== (state.identity?.peer ?? peer)) {
        throw new LoginError('A connection can only log in again as the same user')
      }
      state.identity = step.identity
      connection.exchange = undefined
      session.logIn(peer, lifetimeMs)

      return { authBytes: reply, sessionLifetimeMs: lifetimeMs === Infinity ? 0 : Math.ceil(lifetimeMs) }
    } catch (err) {
      state.hasFailed = true
      if (!(err instanceof LoginError)) {
        if (!signal.aborted) {
          failures.count('Kafka clients whose login could not be checked', `${host}: ${(err as Error).message}`)
        }
        throw err
      }
      failures.count('Kafka clients whose login failed', `${host}: ${err.detail}`)
      connection.closeAfterResponse()

      return { errorCode: KAFKA.saslAuthenticationFailed, errorMessage: err.message }
    }
  }

  /** Closes the connections whose password was deleted. Changing a password closes no connection. */
  #closeDeleted (): void {
    const { passwords } = this.#runtime.authenticator
    for (const [connection, { identity: { password } = {} }] of this.#states) {
      if (password != null && passwords.wasDeleted(password)) {
        void connection.close({ isLoginRevoked: true })
      }
    }
  }
}
