/** Finds out who has sent a request. A login belongs to one request, because proxies share their connections. */
import { createHmac } from 'node:crypto'
import { BlockList, isIP } from 'node:net'
import { ANONYMOUS } from '../../../access/users.js'
import { addressGroupOf } from '../../../base/address-group.js'
import { withDeadline } from '../../../base/deadline.js'
import { lruCache } from '../../../base/lru-cache.js'
import { Turns } from '../../../base/turns.js'
import { LoginError } from '../../logins/identity.js'
import { checkLink, LINK_EXPIRED } from '../../logins/signed-link.js'
import { HttpError } from '../problem.js'
import { WAIT_MS } from '../runtime.js'
import { forwardedClientOf, isForwardedWithoutTls } from './forwarding.js'
import type { IncomingHttpHeaders } from 'node:http'
import type { Caller } from '../../../access/rights.js'
import type { RatedClient } from '../../../access/user-quotas.js'
import type { CatenaryError } from '../../../base/errors.js'
import type { Identity, LoginClient } from '../../logins/identity.js'
import type { Link } from '../../logins/signed-link.js'
import type { HttpRuntime } from '../runtime.js'
import type { HttpConnection } from './connections.js'

/** how long a valid header `Authorization` isn't checked again, in ms. A password's hash takes about 3 ms */
export const REMEMBERED_MS = 60_000
const REMEMBERED_MAX = 16_384
const SECRET_BYTES = 32
const AUTHORIZATION = /^(basic|bearer) +([\w.~+/=-]+)$/i
const NOT_LOGGED_IN: Login = { peer: ANONYMOUS, principal: ANONYMOUS, untilMs: Infinity }

/** Where a request comes from. Behind a known proxy, that is the proxy's client. */
export interface Sender {
  readonly host: string
  readonly isPrivate: boolean
  readonly isProxied: boolean
}

interface Login extends Omit<Identity, 'lifetimeMs'> {
  /** when the login ends, by the monotonic clock */
  readonly untilMs: number
}

export interface HttpCaller extends Login, Sender, Caller, RatedClient {
  readonly principal: string
  /** names the client for fair shares of CPU time and memory: a peer id, or else its address */
  readonly client: string
  /** names the client for its share of the connections */
  readonly connectionOwner: string
  /** set if the request has a link. `peer` is then the link's signer, and the request may only read the link's key */
  readonly link?: Link
}

type CallersRuntime = Pick<HttpRuntime, 'access' | 'authenticator' | 'clock' | 'verify'>

export class Callers {
  readonly #runtime: CallersRuntime
  readonly #proxies: BlockList | undefined
  /** Valid headers are remembered by a hash with this secret, so that no password stays in memory. */
  readonly #secret: string
  readonly #remembered = lruCache<string, { readonly login: Login, readonly checkedMs: number }>(REMEMBERED_MAX)
  /** lets concurrent requests with one header wait for a single check */
  readonly #checks = new Turns<string>()

  /** @param proxies - IP addresses, and ranges such as `10.0.0.0/24` */
  constructor (runtime: CallersRuntime, proxies: readonly string[]) {
    this.#runtime = runtime
    this.#secret = runtime.clock.randomHex(SECRET_BYTES)
    this.#proxies = proxies.length === 0 ? undefined : listOf(proxies)
  }

  isProxy (host: string): boolean {
    return this.#proxies?.check(host, familyOf(host)) === true
  }

  /** @throws {InvalidArgumentError} if a proxy hasn't named its client */
  senderOf ({ host, isPrivate }: HttpConnection, headers: IncomingHttpHeaders): Sender {
    if (!this.isProxy(host)) {
      return { host, isPrivate, isProxied: false }
    }
    const client = forwardedClientOf(headers, address => this.isProxy(address))

    return { host: client, isPrivate: !isForwardedWithoutTls(headers), isProxied: true }
  }

  /** @throws {HttpError} if the login is wrong; {@link BusyError} if this node can't check it */
  async identify (
    connection: HttpConnection,
    sender: Sender,
    authorization: string | undefined,
    signal: AbortSignal
  ): Promise<HttpCaller> {
    const login = authorization == null
      ? this.#loginWithoutHeader(connection, sender)
      : await this.#logInSoon(authorization, sender, signal)
    const client = this.#runtime.access.clientOf(login.peer, addressGroupOf(sender.host))

    return { ...login, ...sender, client, connectionOwner: client, clientId: '' }
  }

  /**
   * Identifies the holder of a link. Its errors have the status 403, because 401 makes a browser ask for a password.
   *
   * @param key - the key that the request reads; undefined if it does anything else
   * @throws {HttpError} unless the link is valid for that key
   */
  async identifyByLink (sender: Sender, text: string, key: string | undefined): Promise<HttpCaller> {
    const { access, clock, verify } = this.#runtime
    this.#demandPrivate(sender, 'A link')
    if (key == null) {
      throw new HttpError(403, 'A link only allows GET and HEAD at the path of its key. Log in for other requests')
    }
    const nowMs = clock.nowMicros() / 1000
    const sinceMs = clock.nowMs()
    const link = await checkLink(text, key, { verify, nowMs }).catch((err: unknown) => {
      throw err instanceof LoginError ? new HttpError(403, err.message) : err
    })
    const { signer: peer } = link
    // Such a link would only work at the nodes to which its signer has connected since they have started.
    if (access.hasOnlyCredential(peer)) {
      throw new HttpError(403, "The link's signer only has a credential. Sign links with a key that has a grant")
    }
    const login = loginOf({ peer, principal: peer, lifetimeMs: link.untilMs - nowMs }, sinceMs)
    // A signer can make any number of links, so they get no further shares of CPU time and memory.
    const client = addressGroupOf(sender.host)
    const connectionOwner = access.clientOf(peer, client) === peer ? text : client

    return { ...login, ...sender, client, connectionOwner, clientId: '', link }
  }

  /** Returns the error for a caller whose login has expired, or whose password was deleted, since it was checked. */
  whyEnded (caller: HttpCaller): HttpError | undefined {
    const { authenticator, clock } = this.#runtime
    const { untilMs, password } = caller
    const hasEnded = clock.nowMs() >= untilMs || (password != null && authenticator.passwords.wasDeleted(password))
    if (hasEnded && caller.link != null) {
      return new HttpError(403, LINK_EXPIRED)
    }

    return hasEnded ? this.unauthorized(caller, 'The login has ended. Log in again') : undefined
  }

  /** Returns the error that asks a client to log in. It never invites a password that a third party could read. */
  unauthorized ({ isPrivate }: Sender, reason: string | CatenaryError): HttpError {
    const { authenticator } = this.#runtime
    const challenges = []
    if (isPrivate && authenticator.allows('PLAIN')) {
      challenges.push('Basic realm="catenary", charset="UTF-8"')
    }
    if (authenticator.tokens != null || challenges.length === 0) {
      challenges.push('Bearer realm="catenary"')
    }

    return new HttpError(401, reason, { 'www-authenticate': challenges.join(', ') })
  }

  #loginWithoutHeader ({ socket, openedMs }: HttpConnection, sender: Sender): Login {
    const { authenticator, clock } = this.#runtime
    // A proxy's own certificate must not log its clients in.
    const certified = sender.isProxied ? undefined : authenticator.certifiedBy(socket)
    const login = certified == null ? NOT_LOGGED_IN : loginOf(certified, openedMs)
    if (clock.nowMs() >= login.untilMs) {
      const reason = 'The certificate has expired. Connect again with a new one'
      throw new HttpError(401, reason, { ...this.unauthorized(sender, reason).headers, connection: 'close' })
    }

    return login
  }

  /** Wrong logins wait for each other, and a proxy that gets no answer would take the node for dead. */
  async #logInSoon (authorization: string, sender: Sender, leaving: AbortSignal): Promise<Login> {
    const late = (): Error =>
      new HttpError(
        429,
        'The login was not checked in time, because others from this address are waiting. Repeat it later'
      )

    return await withDeadline(
      this.#runtime.clock,
      WAIT_MS,
      { signal: leaving, late },
      async signal => await this.#logIn(authorization, sender, signal)
    )
  }

  #demandPrivate ({ isPrivate, isProxied, host }: Sender, secret: string): void {
    if (!isPrivate) {
      this.#runtime.authenticator.failures.count('HTTP clients that sent a login without TLS', host)
      const advice = isProxied
        ? 'The proxy has sent X-Forwarded-Proto: http'
        : 'An operator enables that with --tls-cert, or names a proxy that ends TLS with --http-api-proxy'
      throw new HttpError(403, `${secret} needs TLS, because a third party could read it. Use https. ${advice}`)
    }
  }

  async #logIn (authorization: string, sender: Sender, signal: AbortSignal): Promise<Login> {
    const { failures } = this.#runtime.authenticator
    this.#demandPrivate(sender, 'A login')
    const key = createHmac('sha256', this.#secret).update(authorization).digest('base64')
    // The turn is per address, so that a wrong login from one address delays no other.
    const turn = this.#checks.take([`${key} ${addressGroupOf(sender.host)}`])
    try {
      await turn.ready
      signal.throwIfAborted()
      return await this.#checkOrRecall(key, authorization, { host: sender.host, signal, leaving: signal })
    } catch (err) {
      if (!(err instanceof LoginError)) {
        throw err
      }
      failures.count('HTTP clients whose login failed', `${sender.host}: ${err.detail}`)
      throw this.unauthorized(sender, err.message)
    } finally {
      turn.end()
    }
  }

  async #checkOrRecall (key: string, authorization: string, client: LoginClient): Promise<Login> {
    const { authenticator: { passwords }, clock } = this.#runtime
    const nowMs = clock.nowMs()
    const known = this.#remembered.get(key)
    if (known != null && nowMs < Math.min(known.checkedMs + REMEMBERED_MS, known.login.untilMs)) {
      const { password } = known.login
      if (password == null) {
        return known.login
      }
      if (passwords.isUnchanged(password)) {
        return loginOf(await passwords.checkAgain(password, client), nowMs)
      }
    }
    const login = loginOf(await this.#check(authorization, client), nowMs)
    this.#remembered.set(key, { login, checkedMs: nowMs })

    return login
  }

  async #check (authorization: string, client: LoginClient): Promise<Identity> {
    const [, scheme, credentials = ''] = AUTHORIZATION.exec(authorization) ?? []
    if (scheme == null) {
      throw new LoginError('Authorization must be Basic with a name and a password, or Bearer with a token')
    }

    return scheme.toLowerCase() === 'basic'
      ? await this.#checkPassword(Buffer.from(credentials, 'base64'), client)
      : await this.#checkToken(credentials)
  }

  async #checkPassword (credentials: Buffer, client: LoginClient): Promise<Identity> {
    const { authenticator } = this.#runtime
    if (!authenticator.allows('PLAIN')) {
      throw new LoginError("This node accepts no passwords, because its --kafka-mechanism doesn't include PLAIN")
    }
    const at = credentials.indexOf(':')
    if (at < 1 || at === credentials.length - 1) {
      throw new LoginError('Basic needs a name, a colon and a password, in base64')
    }

    return await authenticator.passwords.check(
      credentials.toString('utf8', 0, at),
      credentials.subarray(at + 1),
      client
    )
  }

  async #checkToken (token: string): Promise<Identity> {
    const { authenticator } = this.#runtime
    if (authenticator.tokens == null || !authenticator.allows('OAUTHBEARER')) {
      throw new LoginError('This node accepts no tokens. That needs --oauth-issuer, and the mechanism OAUTHBEARER')
    }
    const identity = await authenticator.tokens.check(token)
    if (typeof identity === 'string') {
      throw new LoginError(
        "The token is invalid, or has expired. The node's log has the reason",
        `invalid token: ${identity}`
      )
    }

    return identity
  }
}

function loginOf ({ lifetimeMs, ...identity }: Identity, sinceMs: number): Login {
  return { ...identity, untilMs: sinceMs + lifetimeMs }
}

function listOf (ranges: readonly string[]): BlockList {
  const list = new BlockList()
  for (const range of ranges) {
    const [address = '', bits] = range.split('/')
    if (bits == null) {
      list.addAddress(address, familyOf(address))
    } else {
      list.addSubnet(address, Number(bits), familyOf(address))
    }
  }

  return list
}

function familyOf (address: string): 'ipv4' | 'ipv6' {
  return isIP(address) === 6 ? 'ipv6' : 'ipv4'
}
