/** The named users of Kafka clients. Changes are commands that the client signs. */
import {
  deletionOf,
  isUserName,
  ITERATIONS_MAX,
  ITERATIONS_MIN,
  saltOf,
  SCRAM,
  SCRAM_NUMBERS
} from '../../access/users.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { abortSignal, custom, Options, text, whole } from '../../base/options.js'
import { fromText } from '../../chain/index.js'
import { askAnyNode } from '../ask-any-node.js'
import type { ScramNumber } from '../../access/users.js'
import type { OptionTable } from '../../base/options.js'
import type { UserPassword } from '../../chain/pb/catalog.pb.js'
import type { UserSummary } from '../../protocols/admin/service.js'
import type { ClientContext } from '../client-context.js'
import type { CallOptions } from '../options.js'
import type { CatalogClient } from './catalog-client.js'

/** The changes to a user. Options that are left out keep their values. */
export interface UserOptions extends CallOptions {
  /** the password for SCRAM-SHA-256, SCRAM-SHA-512 and PLAIN, of 1 to 1,024 characters. Only its hashes are sent */
  readonly password?: string | undefined
  /** iterations of the password's hashes, 4,096 to 16,384 @default 4096 */
  readonly iterations?: number | undefined
  /** bytes that the user may write per second at each node; 0 removes the quota */
  readonly producerByteRate?: number | undefined
  /** bytes that the user may read per second at each node; 0 removes the quota */
  readonly consumerByteRate?: number | undefined
}

const SALT_RANDOM_BYTES = 17
const NAME = custom<string>('a name of 1 to 1,024 bytes', name => typeof name === 'string' && isUserName(name)).needed
const SET = new Options(
  'users.set',
  {
    password: text(1024),
    iterations: whole(ITERATIONS_MIN, ITERATIONS_MAX).or(ITERATIONS_MIN),
    producerByteRate: whole(0),
    consumerByteRate: whole(0),
    signal: abortSignal
  } satisfies OptionTable<UserOptions>
)
const LIST = new Options('users.list', { signal: abortSignal })
const REMOVE = new Options('users.remove', { signal: abortSignal })

/**
 * Manages the passwords and quotas of users. To give a user permissions, grant them to `User:NAME`. A user needn't have
 * a password, because it may log in with a certificate or a token instead.
 */
export class ClusterUsers {
  readonly #context: ClientContext
  readonly #catalog: CatalogClient

  /** @internal */
  constructor (context: ClientContext, catalog: CatalogClient) {
    this.#context = context
    this.#catalog = catalog
  }

  /**
   * Sets a user's password or quotas. The user's open connections aren't closed.
   *
   * @throws {NotAllowedError} unless the caller is an admin of all streams, through a grant that doesn't expire and
   * isn't a grant to everyone
   * @throws {InvalidArgumentError} if there is nothing to set, or if a password is given and the node was started
   * without `--password-secret`
   */
  async set (name: string, options: UserOptions): Promise<void> {
    const user = NAME.check(name, 'users.set: name')
    // The password is checked here first, because the validator's error message would quote it.
    if (typeof options?.password === 'string' && (options.password.length > 1024 || !options.password.isWellFormed())) {
      throw new InvalidArgumentError('users.set: password must be text of 1 to 1,024 characters')
    }
    const { password, iterations, signal, ...rates } = SET.of(options)
    const quotas = Object.values(rates).some(rate => rate != null) ? [{ user, ...rates }] : []
    if (password == null && quotas.length === 0) {
      throw new InvalidArgumentError('users.set: give a password or a quota')
    }
    const passwords = password == null ? [] : await Promise.all(
      SCRAM_NUMBERS.map(async mechanism => await this.#encrypt({ user, mechanism, iterations }, password, signal))
    )
    await this.#catalog.command({ usersChanged: { passwords, quotas } }, signal)
  }

  /**
   * Removes a user's passwords and quotas. The nodes close the connections that have logged in with these passwords.
   * The user's permissions stay, because the user may also log in with a certificate or a token.
   *
   * @throws {NotAllowedError} as for `set`; {@link InvalidArgumentError} if the user has neither a password nor a quota
   */
  async remove (name: string, options: CallOptions = {}): Promise<void> {
    const user = NAME.check(name, 'users.remove: name')
    const { signal } = REMOVE.of(options)
    const entries = (await this.list({ signal })).filter(({ name }) => name === user)
    if (entries.length === 0) {
      throw new InvalidArgumentError(
        `User ${user} has no password and no quota. catenary user list shows those who have`
      )
    }
    const passwords = SCRAM_NUMBERS.map(mechanism => deletionOf({ user, mechanism }))
    const quotas = entries.map(({ clientId }) => ({ user, clientId, producerByteRate: 0, consumerByteRate: 0 }))
    await this.#catalog.command({ usersChanged: { passwords, quotas } }, signal)
  }

  /**
   * Lists the users with a password or a quota, by name. Each quota for a client id is a separate entry.
   *
   * @throws {NotAllowedError} except for observers and admins
   */
  async list (options: CallOptions = {}): Promise<readonly UserSummary[]> {
    const { connector } = this.#context

    return await askAnyNode(
      this.#context,
      'list the users',
      LIST.of(options).signal,
      async (peer, signal) => await connector.listUsers(peer, signal)
    )
  }

  async #encrypt (
    of: { readonly user: string, readonly mechanism: ScramNumber, readonly iterations: number },
    password: string,
    signal: AbortSignal | undefined
  ): Promise<UserPassword> {
    const { connector, options: { clock } } = this.#context
    const { hash, bytes } = SCRAM[of.mechanism]
    const salt = Uint8Array.from(saltOf(clock.randomHex(SALT_RANDOM_BYTES)))
    // oxlint-disable-next-line no-restricted-globals -- it only hashes, also in browsers
    const { subtle } = crypto
    const key = await subtle.importKey('raw', Uint8Array.from(fromText(password)), 'PBKDF2', false, [
      'deriveBits'
    ])
    const bits = await subtle.deriveBits(
      { name: 'PBKDF2', hash, salt, iterations: of.iterations },
      key,
      8 * bytes
    )
    const salted = { ...of, salt, saltedPassword: new Uint8Array(bits) }
    const encrypted = await askAnyNode(
      this.#context,
      'encrypt the password',
      signal,
      async (peer, signal) => await connector.encryptPassword(peer, salted, signal)
    )

    return { ...of, encrypted }
  }
}
