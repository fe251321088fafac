/** Logins with OAUTHBEARER (RFC 7628), whose token is a JWT that the configured issuer has signed. */
import { createRemoteJWKSet, errors, jwtVerify } from 'jose'
import { isUserName } from '../../../access/users.js'
import { BusyError, InvalidArgumentError } from '../../../base/errors.js'
import { isLoopback } from '../../../node/start/listener.js'
import { checkAuthorizationId, decodeName, identityOf, LoginError } from './mechanism.js'
import { PASSWORD_MS_MAX } from './signed-password.js'
import type { JWTVerifyGetKey } from 'jose'
import type { Clock } from '../../../base/clock.js'
import type { OauthOptions } from '../../../node/start/options.js'
import type { Exchange } from './mechanism.js'

/**
 * The accepted algorithms, which are all asymmetric. With a symmetric algorithm, anybody who knows the published key
 * could sign.
 */
const ALGORITHMS = [...['RS', 'PS', 'ES'].flatMap(kind => [256, 384, 512].map(bits => kind + bits)), 'EdDSA', 'Ed25519']
/** how far the token issuer's clock may be ahead of this node's clock, in seconds. Kafka allows the same */
const SKEW_SECONDS = 30
/**
 * The shortest time between two downloads of the issuer's keys, in ms. Each token with an unknown key would otherwise
 * cause a download.
 */
const REFETCH_MS = 5_000
const SEPARATOR = '\u0001'

export class Tokens {
  readonly #options: OauthOptions
  readonly #keyOf: JWTVerifyGetKey

  /**
   * @throws {InvalidArgumentError} if a third party could replace the issuer's keys in transit, because their URL is
   * neither HTTPS nor loopback
   */
  constructor (options: OauthOptions) {
    const url = new URL(options.jwks)
    if (url.protocol !== 'https:' && !isLoopback(url.hostname.replaceAll(/[[\]]/g, ''))) {
      throw new InvalidArgumentError(
        `The keys for tokens must come over https, or from loopback, not from ${url.origin}`
      )
    }
    const keys = createRemoteJWKSet(url, { cooldownDuration: REFETCH_MS })
    this.#options = options
    this.#keyOf = async (header, token) =>
      await keys(header, token).catch((err: unknown) => {
        throw err instanceof errors.JWKSNoMatchingKey || err instanceof errors.JWKSMultipleMatchingKeys
          ? err
          : new BusyError(`could not get the keys for tokens from ${url.origin}: ${(err as Error).message}`)
      })
  }

  exchange (clock: Clock): Exchange {
    return async message => {
      const [header = '', ...pairs] = message.toString('latin1').split(SEPARATOR)
      const [isValid, id = ''] = /^n,(?:a=([^,]+))?,$/.exec(header) ?? []
      const [, token] = /^auth=bearer +(\S+)$/i.exec(pairs.find(pair => pair.startsWith('auth=')) ?? '') ?? []
      if (isValid == null || token == null) {
        throw new LoginError('The message of OAUTHBEARER is invalid')
      }
      const verified = await this.#verify(token, clock)
      if (typeof verified === 'string') {
        // RFC 7628 reports a failure as a challenge, which the client has to answer before it gets the error.
        const error = new LoginError('{"status":"invalid_token"}', `invalid token: ${verified}`)
        return { reply: error.message, next: async () => await Promise.reject(error) }
      }
      checkAuthorizationId(decodeName(id), verified.name)

      return { identity: identityOf(verified.name, verified.lifetimeMs) }
    }
  }

  /**
   * Returns the user of a valid token, or the reason why the token is invalid.
   *
   * @throws {BusyError} if the issuer's keys are unavailable
   */
  async #verify (
    token: string,
    clock: Clock
  ): Promise<{ readonly name: string, readonly lifetimeMs: number } | string> {
    const { issuer, audience, claim = 'sub' } = this.#options
    try {
      const { payload: { [claim]: name, exp = 0 } } = await jwtVerify(token, this.#keyOf, {
        issuer,
        audience,
        algorithms: ALGORITHMS,
        clockTolerance: SKEW_SECONDS,
        currentDate: new Date(clock.nowMicros() / 1000)
      })
      // The login's lifetime is limited to `PASSWORD_MS_MAX`, because clients can't handle longer sessions.
      const lifetimeMs = Math.min(exp * 1000 - clock.nowMicros() / 1000, PASSWORD_MS_MAX)
      if (lifetimeMs < 1) {
        return 'it has expired, or has no "exp"'
      }
      return typeof name === 'string' && isUserName(name) ? { name, lifetimeMs } : `it has no name in "${claim}"`
    } catch (err) {
      if (err instanceof BusyError) {
        throw err
      }
      // The message may quote the token's header, so it is cut and escaped before it reaches the log.
      return JSON.stringify((err as Error).message.slice(0, 200))
    }
  }
}
