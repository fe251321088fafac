/** Changes and lists the passwords and quotas of users. */
import { isDeepStrictEqual } from 'node:util'
import { ALL } from '../../../access/rules.js'
import { isUserName, SCRAM, SCRAM_NUMBERS } from '../../../access/users.js'
import { passwordKey, whyNotQuota } from '../../../cluster/state/users.js'
import { distinct, repeatedKeys } from '../wire/distinct.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { Delegation } from './delegation.js'
import type { UserPassword, UserQuota } from '../../../chain/pb/catalog.pb.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { DelegatedRight, DelegationRuntime } from './delegation.js'

const RATES = new Map([['producer_byte_rate', 'producerByteRate'], ['consumer_byte_rate', 'consumerByteRate']] as const)
const USER = 'user'
const ENTITY_TYPES = [USER, 'client-id', 'ip']
/**
 * Kafka's numbers for how a component of a quota filter selects entities: the entity with a name, the default entity,
 * or all entities of the component's type.
 */
const MATCH = { exact: 0, default: 1, any: 2 } as const

type PasswordChanges = RequestOf<'AlterUserScramCredentials'>
type QuotaChange = ItemOf<RequestOf<'AlterClientQuotas'>['entries']>

export class UserAdmin {
  readonly handlers: Handlers<
    'DescribeUserScramCredentials' | 'AlterUserScramCredentials' | 'DescribeClientQuotas' | 'AlterClientQuotas'
  >

  readonly #runtime: DelegationRuntime

  constructor (runtime: DelegationRuntime) {
    const of = async (session: Session, right: DelegatedRight): Promise<Delegation> =>
      await Delegation.of(runtime, session, right)
    this.#runtime = runtime
    this.handlers = {
      DescribeUserScramCredentials: async (request, session) =>
        this.#describePasswords(request, await of(session, 'listAccess')),
      AlterUserScramCredentials: async (request, session) =>
        await this.#alterPasswords(request, await of(session, 'changeAccess')),
      DescribeClientQuotas: async (request, session) => this.#describeQuotas(request, await of(session, 'listQuotas')),
      AlterClientQuotas: async (request, session) => await alterQuotas(request, await of(session, 'changeQuotas'))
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
          'Passwords need a secret. Start all nodes with the same --kafka-secret FILE'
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
    const old = passwords.get(passwordKey({ user, mechanism }))
    const others = SCRAM_NUMBERS.filter(other => other !== mechanism)
      .flatMap(other => passwords.get(passwordKey({ user, mechanism: other })) ?? [])

    // Version 0.2.0 didn't mark pairs. But only a pair is first stored by a single command.
    return others.filter(other => other.since === old?.since || (vault.hasSecret && vault.isPaired(other)))
  }

  #describeQuotas (
    { components, strict }: RequestOf<'DescribeClientQuotas'>,
    delegation: Delegation
  ): ResponseOf<'DescribeClientQuotas'> {
    const types = new Set(components.map(({ entityType }) => entityType))
    if (!delegation.may(ALL)) {
      return adminFailure(delegation.refusal(), KAFKA.invalidRequest)
    }
    if ([...types].some(type => !ENTITY_TYPES.includes(type))) {
      return {
        errorCode: KAFKA.unsupportedVersion,
        errorMessage: `The types of entities are ${ENTITY_TYPES.join(', ')}`
      }
    }
    if (
      types.size < components.length || (types.has('ip') && types.size > 1) ||
      components.some(({ matchType, match }) =>
        matchType < MATCH.exact || matchType > MATCH.any || (matchType === MATCH.exact) === (match == null)
      )
    ) {
      return { errorCode: KAFKA.invalidRequest, errorMessage: 'The parts of the filter are invalid, or conflict' }
    }
    const found = [...this.#runtime.catalog.users.quotas.values()].filter(({ user = null }) =>
      (!strict || types.has(USER)) &&
      components.every(({ entityType, matchType, match }) =>
        entityType === USER && (matchType === MATCH.any || match === user)
      )
    )

    return {
      entries: found.map(quota => ({
        entity: [{ entityType: USER, entityName: quota.user }],
        values: [...RATES].flatMap(([key, field]) => quota[field] == null ? [] : { key, value: quota[field] })
      }))
    }
  }
}

function deletionOf ({ user, mechanism }: Pick<UserPassword, 'user' | 'mechanism'>): UserPassword {
  return { user, mechanism, iterations: 0, encrypted: new Uint8Array(0) }
}

async function alterQuotas (
  { entries, validateOnly }: RequestOf<'AlterClientQuotas'>,
  delegation: Delegation
): Promise<ResponseOf<'AlterClientQuotas'>> {
  const keyOf = ({ entity }: QuotaChange): string => JSON.stringify(entity)
  const changes = distinct(entries, keyOf)
  const repeated = repeatedKeys(entries, keyOf)
  const results = await delegation.apply(changes, {
    check: change => {
      delegation.demand(ALL)
      if (repeated.has(keyOf(change)) || repeatedKeys(change.ops, ({ key }) => key).size > 0) {
        throw new KafkaError(KAFKA.invalidRequest, 'The request names this user, or one of its quotas, more than once')
      }
      const quota = quotaOf(change)
      return validateOnly ? [] : [quota]
    },
    invalid: KAFKA.invalidRequest,
    commandOf: (quotas, requester) => ({ usersChanged: { passwords: [], quotas, requester } })
  })

  return { entries: changes.map(({ entity }, index) => ({ entity, ...results[index] })) }
}

/** @throws {KafkaError} unless the change is valid, and the nodes would enforce it */
function quotaOf ({ entity: [entity, ...more], ops }: QuotaChange): UserQuota {
  if (entity?.entityType !== USER || more.length > 0) {
    throw new KafkaError(KAFKA.invalidRequest, 'Quotas are for users only, and not for client ids or addresses')
  }
  const rates = ops.flatMap(({ key, value, remove }) => {
    const field = RATES.get(key as 'producer_byte_rate')
    if (!remove && (field == null || value <= 0)) {
      throw new KafkaError(KAFKA.invalidRequest, `A quota is a positive ${[...RATES.keys()].join(' or ')}`)
    }
    return field == null ? [] : [[field, remove ? 0 : value] as const]
  })
  const quota = { user: entity.entityName ?? undefined, ...Object.fromEntries(rates) }
  const reason = whyNotQuota(quota)
  if (reason != null) {
    throw new KafkaError(KAFKA.invalidRequest, reason)
  }

  return quota
}
