/**
 * Creates, lists and deletes ACLs. ACLs are stored as rules in the catalog. These requests don't see the catalog's
 * native grants.
 */
import { aclKey, aclOf, scopeOf, whyNotAcl } from '../../../access/acls.js'
import { ALL, covers, RESOURCE_TYPES } from '../../../access/rules.js'
import { USER_PREFIX, userNameIn } from '../../../access/users.js'
import { groupBy } from '../../../base/group-by.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { Delegation } from './delegation.js'
import type { Acl } from '../../../chain/pb/catalog.pb.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers } from '../session.js'
import type { DelegationRuntime } from './delegation.js'
import type { Logins } from './logins.js'

/** Kafka's number for "any", which is the same in all parts of a filter. 0 means unknown */
const ANY = 1
const PATTERN = { match: 2, literal: 3, prefixed: 4 } as const
/** Kafka's numbers for the types of permissions */
const DENY = 2
const ALLOW = 3
const CLUSTER_NAME = 'kafka-cluster'
/** the maximum number of filters of a request, each of which is compared with every ACL */
const FILTERS_MAX = 256

type Filter = RequestOf<'DescribeAcls'>
type Creation = ItemOf<RequestOf<'CreateAcls'>['creations']>
type Binding = Omit<Creation, 'resourcePatternType'> & { readonly patternType: number }
interface Listed {
  readonly acl: Acl
  readonly binding: Binding
}

export class AclAdmin {
  readonly handlers: Handlers<'DescribeAcls' | 'CreateAcls' | 'DeleteAcls'>
  readonly #runtime: DelegationRuntime

  constructor (runtime: DelegationRuntime, logins: Pick<Logins, 'principalOf'>) {
    this.#runtime = runtime
    this.handlers = {
      DescribeAcls: async (request, session) => this.#describe(request, await Delegation.of(runtime, logins, session)),
      CreateAcls: async (request, session) => await create(request, await Delegation.of(runtime, logins, session)),
      DeleteAcls: async (request, session) => await this.#delete(request, await Delegation.of(runtime, logins, session))
    }
  }

  #describe (filter: Filter, delegation: Delegation): ResponseOf<'DescribeAcls'> {
    try {
      if (!delegation.maySee()) {
        throw delegation.refusal()
      }
      const found = matching(filter, this.#all()).filter(({ acl }) => delegation.maySee(scopeOf(acl)))
      return {
        resources: Array.from(groupBy(found, ({ acl }) => `${acl.resourceType} ${acl.pattern}`).values(), listed => {
          const { resourceType, resourceName, patternType } = listed[0]!.binding
          const acls = listed.map(({ binding: { principal, host, operation, permissionType } }) => ({
            principal,
            host,
            operation,
            permissionType
          }))
          return { resourceType, resourceName, patternType, acls }
        })
      }
    } catch (err) {
      return adminFailure(err, KAFKA.invalidRequest)
    }
  }

  /**
   * Deletes ACLs. A filter only matches ACLs that the client may change. Each deleted ACL is reported for the first
   * filter that matches it.
   */
  async #delete ({ filters }: RequestOf<'DeleteAcls'>, delegation: Delegation): Promise<ResponseOf<'DeleteAcls'>> {
    const left = new Set(
      delegation.mayChange() ? this.#all().filter(({ acl }) => delegation.mayChange(scopeOf(acl))) : []
    )
    const matched = new Map<Filter, Listed[]>()
    const results = await delegation.apply(filters, {
      check: filter => {
        if (!delegation.mayChange()) {
          throw delegation.refusal()
        }
        if (filters.length > FILTERS_MAX) {
          throw invalid(`A request has at most ${FILTERS_MAX} filters`)
        }
        const found = matching(filter, [...left])
        found.forEach(({ acl }) => {
          delegation.demand(scopeOf(acl))
        })
        found.forEach(listed => left.delete(listed))
        matched.set(filter, found)
        return found.map(({ acl }) => acl)
      },
      invalid: KAFKA.invalidRequest,
      commandOf: (removed, requester) => ({ aclsChanged: { added: [], removed, requester } })
    })

    return {
      filterResults: results.map((result, index) =>
        result.errorCode == null
          ? { matchingAcls: matched.get(filters[index]!)!.map(({ binding }) => binding) }
          : result
      )
    }
  }

  #all (): Listed[] {
    const acls = [...this.#runtime.catalog.rules.rules.values()].flatMap(rule => aclOf(rule) ?? [])

    return Array.from(new Map(acls.map(acl => [aclKey(acl), acl])).values(), acl => ({ acl, binding: bindingOf(acl) }))
  }
}

async function create (
  { creations }: RequestOf<'CreateAcls'>,
  delegation: Delegation
): Promise<ResponseOf<'CreateAcls'>> {
  const hasDeny = creations.some(({ permissionType }) => permissionType === DENY)

  return {
    results: await delegation.apply(creations, {
      check: creation => {
        if (!delegation.mayChange()) {
          throw delegation.refusal()
        }
        // A request with a DENY is refused as a whole. Without the DENY, an ALLOW of the same request would allow more
        // than was meant.
        if (hasDeny) {
          throw invalid('DENY is not supported, so no ACL of this request was created. Allow narrower prefixes instead')
        }
        const acl = aclFrom(creation)
        delegation.demand(scopeOf(acl))
        return [acl]
      },
      invalid: KAFKA.invalidRequest,
      commandOf: (added, requester) => ({ aclsChanged: { added, removed: [], requester } })
    })
  }
}

/** @throws {KafkaError} unless the ACL would have the effect that it has in Kafka */
function aclFrom (creation: Creation): Acl {
  const { resourceType, resourceName: name, resourcePatternType: type, operation } = creation
  const user = userNameIn(creation.principal)
  const isCluster = resourceType === RESOURCE_TYPES.cluster
  if (user == null) {
    throw invalid(`A principal is ${USER_PREFIX} and a name of 1 to 1,024 bytes`)
  }
  if (user === 'ANONYMOUS') {
    throw invalid("Clients that don't log in have the permissions of everyone. Use: catenary grant '*' RIGHTS PATTERN")
  }
  if (creation.host !== ALL || creation.permissionType !== ALLOW) {
    throw invalid(`An ACL must be an ALLOW for the host ${ALL}. Limit addresses with a firewall`)
  }
  if (type !== PATTERN.literal && (type !== PATTERN.prefixed || isCluster)) {
    throw invalid('The pattern of an ACL must be LITERAL, or PREFIXED unless it is for the cluster')
  }
  if (
    isCluster
      ? name !== CLUSTER_NAME
      : name === '' || (name.includes(ALL) && (name !== ALL || type !== PATTERN.literal))
  ) {
    throw invalid(
      isCluster
        ? `The name of the cluster is ${CLUSTER_NAME}`
        : `A resource needs a name without ${ALL}. Use a prefix, or the literal name ${ALL} for all resources`
    )
  }
  const pattern = type === PATTERN.prefixed ? name + ALL : name
  const acl = { user, resourceType, operation, pattern: isCluster ? ALL : pattern }
  const reason = whyNotAcl(acl)
  if (reason != null) {
    throw invalid(reason)
  }

  return acl
}

function bindingOf ({ user, pattern, resourceType, operation }: Acl): Binding {
  const isPrefix = pattern !== ALL && pattern.endsWith(ALL)
  const name = isPrefix ? pattern.slice(0, -1) : pattern

  return {
    resourceType,
    resourceName: resourceType === RESOURCE_TYPES.cluster ? CLUSTER_NAME : name,
    patternType: isPrefix ? PATTERN.prefixed : PATTERN.literal,
    principal: USER_PREFIX + user,
    host: ALL,
    operation,
    permissionType: ALLOW
  }
}

/** @throws {KafkaError} if the filter is invalid */
function matching (filter: Filter, all: readonly Listed[]): Listed[] {
  const { resourceTypeFilter, resourceNameFilter: name, patternTypeFilter: type, operation, permissionType } = filter
  if ([resourceTypeFilter, type, operation, permissionType].some(number => number < ANY)) {
    throw invalid('The filter has an unknown type or operation')
  }
  const is = <T>(wanted: T | null, value: T): boolean => wanted == null || wanted === ANY || wanted === value

  return all.filter(({ acl, binding }) =>
    is(resourceTypeFilter, acl.resourceType) && is(operation, acl.operation) && is(permissionType, ALLOW) &&
    is(filter.principalFilter, binding.principal) && is(filter.hostFilter, ALL) &&
    (type === PATTERN.match
      ? name == null || covers(acl.resourceType === RESOURCE_TYPES.cluster ? CLUSTER_NAME : acl.pattern, name)
      : is(type, binding.patternType) && is(name, binding.resourceName))
  )
}

function invalid (message: string): KafkaError {
  return new KafkaError(KAFKA.invalidRequest, message)
}
