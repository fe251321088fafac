/** Changes and lists the quotas of users and client ids. */
import { ALL } from '../../../access/rules.js'
import { DEFAULT_CLIENT_ID, quotaKey } from '../../../access/user-quotas.js'
import { whyNotQuota } from '../../../cluster/state/users.js'
import { distinct, repeatedKeys } from '../wire/distinct.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { Delegation } from './delegation.js'
import type { RateName } from '../../../access/user-quotas.js'
import type { UserQuota } from '../../../chain/pb/catalog.pb.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers } from '../session.js'
import type { DelegationRuntime } from './delegation.js'

const RATES: ReadonlyMap<string, RateName> = new Map([
  ['producer_byte_rate', 'producerByteRate'],
  ['consumer_byte_rate', 'consumerByteRate']
])
const USER = 'user'
const CLIENT_ID = 'client-id'
const ENTITY_TYPES = [USER, CLIENT_ID, 'ip']
/**
 * Kafka's numbers for how a component of a quota filter selects entities: the entity with a name, the default entity,
 * or all entities of the component's type.
 */
const MATCH = { exact: 0, default: 1, any: 2 } as const

type QuotaFilter = RequestOf<'DescribeClientQuotas'>
type QuotaChange = ItemOf<RequestOf<'AlterClientQuotas'>['entries']>
/** Names the clients of a quota: a user, a client id, or both. A name that is null stands for the default. */
type Entity = QuotaChange['entity']

export class QuotaAdmin {
  readonly handlers: Handlers<'DescribeClientQuotas' | 'AlterClientQuotas'>
  readonly #runtime: DelegationRuntime

  constructor (runtime: DelegationRuntime) {
    this.#runtime = runtime
    this.handlers = {
      DescribeClientQuotas: async (request, session) =>
        this.#describe(request, await Delegation.of(runtime, session, 'listQuotas')),
      AlterClientQuotas: async (request, session) =>
        await this.#alter(request, await Delegation.of(runtime, session, 'changeQuotas'))
    }
  }

  #describe (filter: QuotaFilter, delegation: Delegation): ResponseOf<'DescribeClientQuotas'> {
    try {
      if (!delegation.may(ALL)) {
        throw delegation.refusal()
      }
      checkFilter(filter)
      const entries = Array.from(this.#runtime.catalog.users.quotas.values(), quota => ({
        entity: entityOf(quota),
        values: [...RATES].flatMap(([key, rate]) => quota[rate] == null ? [] : { key, value: quota[rate] })
      }))
      return { entries: entries.filter(({ entity }) => matches(filter, entity)) }
    } catch (err) {
      return adminFailure(err, KAFKA.invalidRequest)
    }
  }

  async #alter (
    { entries, validateOnly }: RequestOf<'AlterClientQuotas'>,
    delegation: Delegation
  ): Promise<ResponseOf<'AlterClientQuotas'>> {
    const keyOf = ({ entity }: QuotaChange): string => entity.map(part => JSON.stringify(part)).sort().join()
    const changes = distinct(entries, keyOf)
    const repeated = repeatedKeys(entries, keyOf)
    const results = await delegation.apply(changes, {
      check: change => {
        delegation.demand(ALL)
        if (repeated.has(keyOf(change)) || repeatedKeys(change.ops, ({ key }) => key).size > 0) {
          throw invalid('The request names this entity, or one of its quotas, more than once')
        }
        const quota = quotaOf(change)
        return validateOnly || this.#isStored(quota) ? [] : [quota]
      },
      invalid: KAFKA.invalidRequest,
      commandOf: (quotas, requester) => ({ usersChanged: { passwords: [], quotas, requester } })
    })

    return { entries: changes.map(({ entity }, index) => ({ entity, ...results[index] })) }
  }

  /** Returns true if a change would leave the catalog as it is. */
  #isStored (change: UserQuota): boolean {
    const stored = this.#runtime.catalog.users.quotas.get(quotaKey(change))

    return [...RATES.values()].every(rate => change[rate] == null || change[rate] === (stored?.[rate] ?? 0))
  }
}

/** @throws {KafkaError} if the filter is invalid */
function checkFilter ({ components }: QuotaFilter): void {
  const types = new Set(components.map(({ entityType }) => entityType))
  if ([...types].some(type => !ENTITY_TYPES.includes(type))) {
    throw new KafkaError(KAFKA.unsupportedVersion, `The types of entities are ${ENTITY_TYPES.join(', ')}`)
  }
  const hasConflict = types.size < components.length || (types.has('ip') && types.size > 1)
  const hasInvalidMatch = components.some(({ matchType, match }) =>
    matchType < MATCH.exact || matchType > MATCH.any || (matchType === MATCH.exact) === (match == null)
  )
  if (hasConflict || hasInvalidMatch) {
    throw invalid('The parts of the filter are invalid, or conflict')
  }
}

/** A strict filter only matches entities that have no other parts than those in the filter. */
function matches ({ components, strict }: QuotaFilter, entity: Entity): boolean {
  return (!strict || entity.length === components.length) &&
    components.every(({ entityType, matchType, match }) =>
      entity.some(part => part.entityType === entityType && (matchType === MATCH.any || part.entityName === match))
    )
}

function entityOf ({ user, clientId, isShared }: UserQuota): Entity {
  const entity = []
  if (isShared !== true) {
    entity.push({ entityType: USER, entityName: user ?? null })
  }
  if (clientId != null) {
    entity.push({ entityType: CLIENT_ID, entityName: clientId === DEFAULT_CLIENT_ID ? null : clientId })
  }

  return entity
}

/** @throws {KafkaError} unless the change is valid, and the nodes would enforce it */
function quotaOf ({ entity, ops }: QuotaChange): UserQuota {
  const rates: Partial<Record<RateName, number>> = {}
  for (const { key, value, remove } of ops) {
    const rate = RATES.get(key)
    if (!remove && (rate == null || value <= 0)) {
      throw invalid(`A quota is a positive ${[...RATES.keys()].join(' or ')}`)
    }
    if (rate != null) {
      rates[rate] = remove ? 0 : value
    }
  }
  const quota = { ...clientsOf(entity), ...rates }
  const reason = whyNotQuota(quota)
  if (reason != null) {
    throw invalid(reason)
  }

  return quota
}

/** Returns the fields by which a quota in the catalog names an entity's clients. @throws {KafkaError} */
function clientsOf (entity: Entity): Pick<UserQuota, 'user' | 'clientId' | 'isShared'> {
  const user = entity.find(({ entityType }) => entityType === USER)
  const client = entity.find(({ entityType }) => entityType === CLIENT_ID)
  if (entity.length === 0 || entity.some(part => part !== user && part !== client)) {
    throw invalid("A quota is for a user, a client id, or one of each. Quotas for addresses aren't supported")
  }
  if (client == null) {
    return { user: user?.entityName ?? undefined }
  }
  if (client.entityName === '') {
    throw invalid("The client id of a quota can't be empty")
  }
  const clientId = client.entityName ?? DEFAULT_CLIENT_ID

  return user == null ? { clientId, isShared: true } : { user: user.entityName ?? undefined, clientId }
}

function invalid (message: string): KafkaError {
  return new KafkaError(KAFKA.invalidRequest, message)
}
