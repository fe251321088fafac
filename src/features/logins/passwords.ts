/** Checks passwords, as text or by SCRAM's proof (RFC 5802). No check reveals whether a user exists. */
import { createHash, createHmac, pbkdf2, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import PQueue from 'p-queue'
import { SCRAM, SCRAM_NUMBERS } from '../../access/users.js'
import { addressGroupOf } from '../../base/address-group.js'
import { withDeadline } from '../../base/deadline.js'
import { BusyError } from '../../base/errors.js'
import { shown } from '../../base/options.js'
import { RateLimiter } from '../../base/rate-limiter.js'
import { passwordKey } from '../../cluster/state/users.js'
import { GuessLimit, WRONG_PASSWORD_MS } from './guess-limit.js'
import { identityOf, LoginError } from './identity.js'
import { checkPassword, isSignedPassword } from './signed-password.js'
import type { ScramNumber } from '../../access/users.js'
import type { Clock } from '../../base/clock.js'
import type { StreamId, VerifySignature } from '../../chain/index.js'
import type { UserPassword } from '../../chain/pb/catalog.pb.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { CatalogStream } from '../../node/components/catalog-stream.js'
import type { Identity, LoginClient } from './identity.js'
import type { PasswordVault, Verifier } from './password-vault.js'

/**
 * The maximum number of password hashes that are computed concurrently. The other threads of Node.js's pool stay free
 * for file I/O.
 */
const DERIVATIONS_MAX = 2
/** how long a login waits for the catalog, in ms */
const CATALOG_WAIT_MS = 2_000
/** how many logins per second read the catalog's end immediately. Further logins share such reads, with pauses */
const CATCH_UPS_PER_SECOND = 20

export interface PasswordsRuntime {
  /** id of the cluster */
  readonly cluster: StreamId
  readonly catalog: Pick<CatalogActor, 'users'>
  readonly catalogStream: Pick<CatalogStream, 'catchUp' | 'recheck'>
  readonly vault: PasswordVault
  readonly verify: VerifySignature
  readonly clock: Clock
}

/** What a client needs to prove by SCRAM that it has a user's password. */
export interface ScramChallenge {
  readonly salt: Uint8Array
  readonly iterations: number
  /**
   * Checks the client's proof of the login's messages. Returns the user, and the server's signature of these messages.
   *
   * @throws {LoginError} if the password is wrong; {@link BusyError} if this node may not know the password
   */
  check(messages: Buffer, proof: Buffer, client: LoginClient): Promise<{ identity: Identity, signature: Buffer }>
}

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

  /**
   * Checks the password of a user, or the signed password of a key.
   *
   * @throws {LoginError} if the password is wrong; {@link BusyError} if this node may not know the password
   */
  async check (name: string, password: Buffer, client: LoginClient): Promise<Identity> {
    const text = password.toString()
    if (isSignedPassword(name, text) || !this.#runtime.vault.hasSecret) {
      return await this.#signed(name, text, client)
    }

    return await this.#attempt(name, client, await this.#isCurrent(), async () => {
      for (const mechanism of SCRAM_NUMBERS) {
        // An unknown user's password is hashed too, so that the time doesn't reveal whether the user exists.
        const { verifier, stored } = this.#find(name, mechanism)
        const { hash, bytes } = SCRAM[mechanism]
        const derive = async (): Promise<Buffer> => {
          // A guess that has been compared once has to count, even if its client doesn't wait for the other hash.
          if (mechanism === SCRAM_NUMBERS[0]) {
            client.signal.throwIfAborted()
          }
          return await promisify(pbkdf2)(password, verifier.salt, verifier.iterations, bytes, hash)
        }
        if (isClientKey(hash, hmac(hash, await this.#inTurn(client, derive), 'Client Key'), verifier)) {
          return stored
        }
      }
      return undefined
    })
  }

  /**
   * Works like `check` for a password that has matched before, but computes no hash. It still takes its turn among the
   * guesses, because a guesser could otherwise tell the right password by its quick answer.
   */
  async checkAgain (password: UserPassword, client: LoginClient): Promise<Identity> {
    return await this.#attempt(password.user, client, true, async () => password)
  }

  /** Begins a login by SCRAM. @throws {BusyError} if this node can't decrypt the user's password */
  async challenge (name: string, mechanism: ScramNumber): Promise<ScramChallenge> {
    const { hash, bytes } = SCRAM[mechanism]
    const isCurrent = await this.#isCurrent()
    const { verifier, stored } = this.#find(name, mechanism)

    return {
      salt: verifier.salt,
      iterations: verifier.iterations,
      check: async (messages, proof, client) => {
        const clientKey = hmac(hash, verifier.storedKey, messages).map((byte, at) => byte ^ (proof[at] ?? 0))
        const identity = await this.#attempt(
          name,
          client,
          isCurrent,
          async () => isClientKey(hash, clientKey, verifier) && proof.length === bytes ? stored : undefined
        )
        return { identity, signature: hmac(hash, verifier.serverKey, messages) }
      }
    }
  }

  /** Returns true if the catalog still has exactly this password. */
  isUnchanged (password: UserPassword): boolean {
    return this.#runtime.catalog.users.passwords.get(passwordKey(password)) === password
  }

  /**
   * Returns true if a password was deleted, even if it has been set again since. A change of the password is no
   * deletion, even if it deletes the same password for the other mechanism.
   */
  wasDeleted ({ user, since }: UserPassword): boolean {
    const { passwords } = this.#runtime.catalog.users

    return !SCRAM_NUMBERS.some(mechanism => passwords.get(passwordKey({ user, mechanism }))?.since === since)
  }

  /**
   * Computes a password hash when it is this address's turn. An address that tries many names thus delays only its own
   * logins.
   */
  async #inTurn ({ host }: LoginClient, derive: () => Promise<Buffer>): Promise<Buffer> {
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
  async #signed (peer: string, password: string, { signal }: LoginClient): Promise<Identity> {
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
        `could not decrypt the password of ${shown(user)}: give all nodes the same --password-secret, or set it again`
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
    client: LoginClient,
    isCurrent: boolean,
    check: () => Promise<UserPassword | undefined>
  ): Promise<Identity> {
    const matched = await this.#guesses.attempt(name, client, check)
    // The password may have been changed or deleted during the check.
    if (matched != null && this.isUnchanged(matched)) {
      return identityOf(name, Infinity, matched)
    }

    throw isCurrent
      ? new LoginError('The user name or password is wrong', `wrong password for ${shown(name)}`)
      : new BusyError(`this node can't read the catalog, so it may not know the password of ${shown(name)}`)
  }
}

function hmac (hash: string, key: Uint8Array, text: Uint8Array | string): Buffer {
  return createHmac(hash, key).update(text).digest()
}

function isClientKey (hash: string, clientKey: Uint8Array, { storedKey }: Verifier): boolean {
  return timingSafeEqual(createHash(hash).update(clientKey).digest(), storedKey)
}
