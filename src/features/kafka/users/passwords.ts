/** Logins with a password: SCRAM (RFC 5802) and PLAIN (RFC 4616). Neither reveals whether a user exists. */
import { createHash, createHmac, pbkdf2, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import PQueue from 'p-queue'
import { SCRAM, SCRAM_NUMBERS } from '../../../access/users.js'
import { addressGroupOf } from '../../../base/address-group.js'
import { withDeadline } from '../../../base/deadline.js'
import { BusyError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import { RateLimiter } from '../../../base/rate-limiter.js'
import { passwordKey } from '../../../cluster/state/users.js'
import { GuessLimit, WRONG_PASSWORD_MS } from './guess-limit.js'
import { checkAuthorizationId, decodeName, identityOf, LoginError } from './mechanism.js'
import { checkPassword, isSignedPassword } from './signed-password.js'
import type { ScramNumber } from '../../../access/users.js'
import type { UserPassword } from '../../../chain/pb/catalog.pb.js'
import type { Verifier } from '../../passwords/password-vault.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Session } from '../session.js'
import type { Exchange, Identity } from './mechanism.js'

/**
 * The maximum number of password hashes that are computed concurrently. The other threads of Node.js's pool stay free
 * for file I/O.
 */
const DERIVATIONS_MAX = 2
/** how long a login waits for the catalog, in ms */
const CATALOG_WAIT_MS = 2_000
/** how many logins per second read the catalog's end immediately. Further logins share such reads, with pauses */
const CATCH_UPS_PER_SECOND = 20
const NONCE_BYTES = 18
/** These patterns parse the client's two messages of SCRAM, each in linear time. */
const CLIENT_FIRST = /^(n,(?:a=([^,]+))?,)(n=([^,]+),r=([!-+\--~]+)(?:,[A-Za-z]+=[^,]*)*)$/
const CLIENT_FINAL = /^(c=([^,]+),r=([^,]+)(?:,[A-Za-z]+=[^,]*)*),p=([^,]+)$/
/**
 * The maximum number of bytes in a login message. This leaves room for the nonces, and for the longest user name twice
 * with every byte escaped.
 */
const MESSAGE_BYTES_MAX = 8 * 1024

export type PasswordsRuntime = Pick<
  GatewayRuntime,
  'catalog' | 'catalogStream' | 'clock' | 'cluster' | 'vault' | 'verify'
>

export class Passwords {
  readonly #runtime: PasswordsRuntime
  readonly #derivations = new PQueue({ concurrency: DERIVATIONS_MAX })
  /** the number of password hashes that are waiting or being computed, by the client's address */
  readonly #deriving = new Map<string, number>()
  readonly #guesses: GuessLimit
  readonly #catchUps: RateLimiter

  constructor (runtime: PasswordsRuntime) {
    const { clock } = runtime
    this.#runtime = runtime
    this.#guesses = new GuessLimit(clock)
    this.#catchUps = new RateLimiter({ clock, perSecond: CATCH_UPS_PER_SECOND, most: CATCH_UPS_PER_SECOND })
  }

  readonly plain: Exchange = async (message, session) => {
    const [id = '', name = '', password = '', ...more] = message.toString().split('\0')
    if (name === '' || password === '' || more.length > 0 || message.length > MESSAGE_BYTES_MAX) {
      throw new LoginError('A message of PLAIN has an authorization id, a name and a password')
    }
    checkAuthorizationId(id, name)
    if (isSignedPassword(name, password) || !this.#runtime.vault.hasSecret) {
      return { identity: await this.#signed(name, password, session) }
    }
    const bytes = message.subarray(message.lastIndexOf(0) + 1)

    return {
      identity: await this.#attempt(name, session, await this.#isCurrent(), async () => {
        for (const mechanism of SCRAM_NUMBERS) {
          // An unknown user's password is hashed too, so that the time doesn't reveal whether the user exists.
          const { verifier, stored } = this.#find(name, mechanism)
          const { hash, bytes: length } = SCRAM[mechanism]
          const derive = async (): Promise<Buffer> => {
            session.signal.throwIfAborted()
            return await promisify(pbkdf2)(bytes, verifier.salt, verifier.iterations, length, hash)
          }
          if (isClientKey(hash, hmac(hash, await this.#inTurn(session, derive), 'Client Key'), verifier)) {
            return stored
          }
        }
        return undefined
      })
    }
  }

  scram (mechanism: ScramNumber): Exchange {
    const { hash, bytes } = SCRAM[mechanism]

    return async first => {
      const [, header = '', id = '', bare, encodedName = '', clientNonce] = parse(CLIENT_FIRST, first)
      const name = decodeName(encodedName)
      if (/=(?!2C|3D)/.test(encodedName)) {
        throw new LoginError('A name in SCRAM must have =3D instead of =')
      }
      checkAuthorizationId(decodeName(id), name)
      const isCurrent = await this.#isCurrent()
      const { verifier, stored } = this.#find(name, mechanism)
      const nonce = `${clientNonce}${this.#runtime.clock.randomHex(NONCE_BYTES)}`
      const challenge = `r=${nonce},s=${Buffer.from(verifier.salt).toString('base64')},i=${verifier.iterations}`

      const next: Exchange = async (final, session) => {
        const [, withoutProof, binding, repeated, encodedProof = ''] = parse(CLIENT_FINAL, final)
        const proof = Buffer.from(encodedProof, 'base64')
        // librdkafka before 2.6.1 repeats its own nonce in front of the combined nonce.
        if (binding !== btoa(header) || (repeated !== nonce && repeated !== `${clientNonce}${nonce}`)) {
          throw new LoginError('The last message of SCRAM does not belong to the first one')
        }
        const signed = Buffer.from(`${bare},${challenge},${withoutProof}`, 'latin1')
        const clientKey = hmac(hash, verifier.storedKey, signed).map((byte, at) => byte ^ (proof[at] ?? 0))
        const identity = await this.#attempt(
          name,
          session,
          isCurrent,
          async () => isClientKey(hash, clientKey, verifier) && proof.length === bytes ? stored : undefined
        )
        return { identity, reply: `v=${hmac(hash, verifier.serverKey, signed).toString('base64')}` }
      }
      return { reply: challenge, next }
    }
  }

  /**
   * Computes a password hash when it is this address's turn. An address that tries many names thus delays only its own
   * logins.
   */
  async #inTurn ({ host }: Session, derive: () => Promise<Buffer>): Promise<Buffer> {
    const address = addressGroupOf(host)
    const ahead = this.#deriving.get(address) ?? 0
    this.#deriving.set(address, ahead + 1)
    try {
      return await this.#derivations.add(derive, { priority: -ahead })
    } finally {
      const left = this.#deriving.get(address)! - 1
      if (left === 0) {
        this.#deriving.delete(address)
      } else {
        this.#deriving.set(address, left)
      }
    }
  }

  /**
   * Checks a password that is a signature by the peer's key. A signature can't be guessed, so attempts needn't wait for
   * each other.
   */
  async #signed (peer: string, password: string, { signal }: Session): Promise<Identity> {
    const { cluster, verify, clock } = this.#runtime
    const lifetimeMs = await checkPassword(peer, password, { cluster, verify, nowMs: clock.nowMicros() / 1000 })
    if (lifetimeMs == null) {
      await clock.delay(WRONG_PASSWORD_MS, signal)
      throw new LoginError(
        'The user name or password is wrong, or has expired. catenary kafka login prints new ones',
        `the password of ${shown(peer)} is not a valid signature`
      )
    }

    return { peer, principal: peer, lifetimeMs }
  }

  /**
   * Catches up with the catalog, and returns false if that fails. Logins call this for known users too, so that the
   * duration of a login doesn't reveal whether a user exists.
   */
  async #isCurrent (): Promise<boolean> {
    const { catalogStream, clock } = this.#runtime
    const late = (): Error => new BusyError('This node is still reading the catalog')

    return await withDeadline(clock, CATALOG_WAIT_MS, { late }, async () => {
      if (this.#catchUps.backInMs('') > 0) {
        await catalogStream.recheck()
        return
      }
      this.#catchUps.use('')
      await catalogStream.catchUp()
    }).then(() => true, () => false)
  }

  /**
   * Returns the verifier of a user's password, or an invented verifier for an unknown user.
   *
   * @throws {BusyError} if this node can't decrypt the password. Another node may be able to
   */
  #find (user: string, mechanism: ScramNumber): { readonly verifier: Verifier, readonly stored?: UserPassword } {
    const { catalog, vault } = this.#runtime
    const stored = catalog.users.passwords.get(passwordKey({ user, mechanism }))
    const verifier = stored == null ? vault.invent(user, mechanism) : vault.decrypt(stored)
    if (verifier == null) {
      throw new BusyError(
        `could not decrypt the password of ${shown(user)}: give all nodes the same --kafka-secret, or set it again`
      )
    }

    return { verifier, stored }
  }

  /**
   * Checks a password within the limit on guesses.
   *
   * @param check - returns the stored password if it matches
   */
  async #attempt (
    name: string,
    session: Session,
    isCurrent: boolean,
    check: () => Promise<UserPassword | undefined>
  ): Promise<Identity> {
    const { catalog } = this.#runtime
    const matched = await this.#guesses.attempt(name, session, check)
    // The password may have been changed or deleted during the check.
    if (matched != null && catalog.users.passwords.get(passwordKey(matched)) === matched) {
      return identityOf(name, Infinity, matched)
    }

    throw isCurrent
      ? new LoginError('The user name or password is wrong', `wrong password for ${shown(name)}`)
      : new BusyError(`this node can't read the catalog, so it may not know the password of ${shown(name)}`)
  }
}

function parse (pattern: RegExp, message: Buffer): RegExpExecArray {
  const parts = message.length > MESSAGE_BYTES_MAX ? null : pattern.exec(message.toString('latin1'))
  if (parts == null) {
    throw new LoginError('The message of SCRAM is invalid, or asks for channel binding')
  }

  return parts
}

function hmac (hash: string, key: Uint8Array, text: Uint8Array | string): Buffer {
  return createHmac(hash, key).update(text).digest()
}

function isClientKey (hash: string, clientKey: Uint8Array, { storedKey }: Verifier): boolean {
  return timingSafeEqual(createHash(hash).update(clientKey).digest(), storedKey)
}
