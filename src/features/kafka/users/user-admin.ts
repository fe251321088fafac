/** Changes and lists the passwords of users. */
import { isDeepStrictEqual } from 'node:util'
import { ALL } from '../../../access/rules.js'
import { deletionOf, isUserName, SCRAM, SCRAM_NUMBERS } from '../../../access/users.js'
import { passwordKey } from '../../../cluster/state/users.js'
import { distinct, repeatedKeys } from '../wire/distinct.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { Delegation } from './delegation.js'
import type { UserPassword } from '../../../chain/pb/catalog.pb.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers } from '../session.js'
import type { DelegationRuntime } from './delegation.js'

type PasswordChanges = RequestOf<'AlterUserScramCredentials'>

export class UserAdmin {
  readonly handlers: Handlers<'DescribeUserScramCredentials' | 'AlterUserScramCredentials'>
  readonly #runtime: DelegationRuntime

  constructor (runtime: DelegationRuntime) {
    this.#runtime = runtime
    this.handlers = {
      DescribeUserScramCredentials: async (request, session) =>
        this.#describePasswords(request, await Delegation.of(runtime, session, 'listAccess')),
      AlterUserScramCredentials: async (request, session) =>
        await this.#alterPasswords(request, await Delegation.of(runtime, session, 'changeAccess'))
    }
  }

  #describePasswords (
    { users }: RequestOf<'DescribeUserScramCredentials'>,
    delegation: Delegation
  ): ResponseOf<'DescribeUserScramCredentials'> {
    const { passwords } = this.#runtime.catalog.users
    const asked = (users ?? []).map(({ name }) => name)
    if (!delegation.may(ALL)) {
      const failure = adminFailure(delegation.refusal(), KAFKA.invalidRequest)
      return { ...failure, results: asked.map(user => ({ user, errorCode: failure.errorCode })) }
    }
    const repeated = repeatedKeys(asked, name => name)

    return {
      results: [...new Set(asked.length > 0 ? asked : Array.from(passwords.values(), ({ user }) => user))].map(user => {
        const credentialInfos = SCRAM_NUMBERS.flatMap(mechanism =>
          passwords.get(passwordKey({ user, mechanism })) ?? []
        )
          .map(({ mechanism, iterations }) => ({ mechanism, iterations }))
        if (repeated.has(user)) {
          return {
            user,
            errorCode: KAFKA.duplicateResource,
            errorMessage: 'The request names this user more than once'
          }
        }
        return credentialInfos.length === 0
          ? { user, errorCode: KAFKA.resourceNotFound, errorMessage: 'This user has no password' }
          : { user, credentialInfos }
      })
    }
  }

  async #alterPasswords (
    { deletions, upsertions }: PasswordChanges,
    delegation: Delegation
  ): Promise<ResponseOf<'AlterUserScramCredentials'>> {
    const all = [...deletions, ...upsertions]
    const changes = distinct(all, ({ name }) => name)
    const repeated = repeatedKeys(all, ({ name }) => name)
    const results = await delegation.apply(changes, {
      check: change => {
        delegation.demand(ALL)
        if (repeated.has(change.name)) {
          throw new KafkaError(KAFKA.duplicateResource, 'A request can change only one password of each user')
        }
        const password = this.#passwordOf(change)
        return this.#isStored(password) ? [] : [password, ...this.#pairedWith(password).map(deletionOf)]
      },
      invalid: KAFKA.unacceptableCredential,
      commandOf: (passwords, requester) => ({ usersChanged: { passwords, quotas: [], requester } })
    })

    return { results: changes.map(({ name }, index) => ({ user: name, ...results[index] })) }
  }

  /** Returns true if the catalog already has a password, with the same salt. */
  #isStored (password: UserPassword): boolean {
    const { catalog, vault } = this.#runtime
    const stored = catalog.users.passwords.get(passwordKey(password))

    return stored != null && password.encrypted.length > 0 &&
      isDeepStrictEqual(vault.decrypt(stored), vault.decrypt(password))
  }

  #passwordOf (change: ItemOf<PasswordChanges['deletions'] | PasswordChanges['upsertions']>): UserPassword {
    const { catalog, vault } = this.#runtime
    const { name: user, mechanism } = change
    if (!isUserName(user)) {
      throw new KafkaError(KAFKA.unacceptableCredential, 'The name of a user has 1 to 1,024 bytes')
    }
    if (!(mechanism in SCRAM)) {
      throw new KafkaError(KAFKA.unsupportedSaslMechanism, 'A password is for SCRAM-SHA-256 or SCRAM-SHA-512')
    }
    if ('salt' in change) {
      if (!vault.hasSecret) {
        throw new KafkaError(
          KAFKA.policyViolation,
          'Passwords need a secret. Start all nodes with the same --password-secret FILE'
        )
      }
      return vault.encrypt({ ...change, user })
    }
    if (!catalog.users.passwords.has(passwordKey({ user, mechanism }))) {
      throw new KafkaError(KAFKA.resourceNotFound, 'This user has no password for this mechanism')
    }

    return deletionOf({ user, mechanism })
  }

  /**
   * Returns the user's passwords for other mechanisms that `catenary user set` has stored together with this one. They
   * are the same old password, which must stop working too. Passwords that Kafka clients have set are independent.
   */
  #pairedWith ({ user, mechanism }: UserPassword): UserPassword[] {
    const { catalog: { users: { passwords } }, vault } = this.#runtime
    const others = SCRAM_NUMBERS.filter(other => other !== mechanism)
      .flatMap(other => passwords.get(passwordKey({ user, mechanism: other })) ?? [])

    return others.filter(other => vault.hasSecret && vault.isPaired(other))
  }
}
