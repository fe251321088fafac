/** Checks bearer tokens, which are JWTs that the configured issuer has signed. */
import { errors, jwtVerify } from 'jose'
import { isUserName } from '../../access/users.js'
import { BusyError, InvalidArgumentError } from '../../base/errors.js'
import { isLoopback } from '../../node/start/listener.js'
import { IssuerKeys } from './issuer-keys.js'
import { identityOf } from './identity.js'
import { PASSWORD_MS_MAX } from './signed-password.js'
import type { CryptoKey, JWTPayload, JWTVerifyGetKey } from 'jose'
import type { Clock } from '../../base/clock.js'
import type { Logger } from '../../base/log.js'
import type { OauthOptions } from '../../node/start/options.js'
import type { Identity } from './identity.js'

/**
 * The accepted algorithms, which are all asymmetric. With a symmetric algorithm, anybody who knows the published key
 * could sign.
 */
const ALGORITHMS = [...['RS', 'PS', 'ES'].flatMap(kind => [256, 384, 512].map(bits => kind + bits)), 'EdDSA', 'Ed25519']
/** how far the token issuer's clock may differ from this node's clock, in seconds. Kafka allows the same */
const SKEW_SECONDS = 30

/**
 * Returns the URL of the issuer's keys.
 *
 * @throws {InvalidArgumentError} if a third party could replace the keys in transit, because their URL is neither HTTPS
 * nor loopback
 */
export function keysUrlOf ({ jwks }: OauthOptions): URL {
  const url = new URL(jwks)
  if (url.protocol !== 'https:' && !isLoopback(url.hostname.replaceAll(/[[\]]/g, ''))) {
    throw new InvalidArgumentError(`The keys for tokens must come over https, or from loopback, not from ${url.origin}`)
  }

  return url
}

export class Tokens {
  readonly keys: IssuerKeys
  readonly #options: OauthOptions
  readonly #clock: Clock

  constructor (options: OauthOptions, clock: Clock, log: Pick<Logger, 'warn'>) {
    this.keys = new IssuerKeys(keysUrlOf(options), clock, log)
    this.#options = options
    this.#clock = clock
  }

  /**
   * Returns the user of a valid token, or the reason why the token is invalid.
   *
   * @throws {BusyError} if the issuer's keys are unavailable
   */
  async check (token: string): Promise<Identity | string> {
    const { audience, audienceClaim = 'aud', claim = 'sub' } = this.#options
    try {
      const { [audienceClaim]: audiences, [claim]: name, exp = 0 } = await this.#claimsOf(token)
      if (audiences == null) {
        return `it has no "${audienceClaim}". If another claim has its audience, name that with --oauth-audience-claim`
      }
      if (![audiences].flat().includes(audience)) {
        return `its "${audienceClaim}" is not ${JSON.stringify(audience)}`
      }
      const leftMs = exp * 1000 - this.#clock.nowMicros() / 1000
      // A login ends with its token. If the token has already ended by this node's clock, the issuer's clock may be
      // behind, and the login lasts for the rest of the allowed difference. Clients can't handle sessions of more than
      // `PASSWORD_MS_MAX`.
      const lifetimeMs = Math.min(leftMs >= 1 ? leftMs : leftMs + SKEW_SECONDS * 1000, PASSWORD_MS_MAX)
      if (lifetimeMs < 1) {
        return 'it has expired, or has no "exp"'
      }
      return typeof name === 'string' && isUserName(name)
        ? identityOf(name, lifetimeMs)
        : `it has no name in "${claim}"`
    } catch (err) {
      if (err instanceof BusyError) {
        throw err
      }
      // The message may quote the token's header, so it is cut and escaped before it reaches the log.
      return JSON.stringify((err as Error).message.slice(0, 200))
    }
  }

  /** Verifies a token. If no known key has signed it, the issuer may have a new key, even under an old key id. */
  async #claimsOf (token: string): Promise<JWTPayload> {
    try {
      return await this.#claimsByKnownKeys(token)
    } catch (err) {
      const isUnknownId = err instanceof errors.JWKSNoMatchingKey
      if (!isUnknownId && !(err instanceof errors.JWSSignatureVerificationFailed)) {
        throw err
      }
      await this.keys.refetch()
      if (isUnknownId) {
        this.keys.demandCurrent()
      }

      return await this.#claimsByKnownKeys(token)
    }
  }

  /** A token without `kid` suits every key of its algorithm, so each of these keys is tried. */
  async #claimsByKnownKeys (token: string): Promise<JWTPayload> {
    try {
      return await this.#claimsBy(token, this.keys.keyOf)
    } catch (err) {
      if (!(err instanceof errors.JWKSMultipleMatchingKeys)) {
        throw err
      }
      return await this.#claimsByAny(token, err)
    }
  }

  /** @throws the reason of the key that has signed the token, or else that none has signed it */
  async #claimsByAny (token: string, candidates: AsyncIterable<CryptoKey>): Promise<JWTPayload> {
    for await (const key of candidates) {
      try {
        return await this.#claimsBy(token, () => key)
      } catch (err) {
        // A key that the library can't use, such as a short one, causes an error that isn't one of its own classes.
        if (err instanceof errors.JOSEError && !(err instanceof errors.JWSSignatureVerificationFailed)) {
          throw err
        }
      }
    }

    throw new errors.JWSSignatureVerificationFailed()
  }

  async #claimsBy (token: string, keyOf: JWTVerifyGetKey): Promise<JWTPayload> {
    const { payload } = await jwtVerify(token, keyOf, {
      issuer: this.#options.issuer,
      algorithms: ALGORITHMS,
      clockTolerance: SKEW_SECONDS,
      currentDate: new Date(this.#clock.nowMicros() / 1000)
    })

    return payload
  }
}
