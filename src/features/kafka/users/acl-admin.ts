/** Creates, lists and deletes ACLs. These requests don't see the catalog's native grants. */
import { RESOURCE_TYPES, scopeOf, whyNotAcl } from '../../../access/acls.js'
import { ALL, covers } from '../../../access/rules.js'
import { ANONYMOUS_NAME, USER_PREFIX, userNameIn } from '../../../access/users.js'
import { isPeerId } from '../../../chain/index.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { Delegation } from './delegation.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { whyUnmatchable } from '../../../cluster/state/unmatchable-acls.js'
import { shell } from '../../../base/shell.js'
import type { StoredAcl } from '../../../access/acl-set.js'
import type { Acl } from '../../../chain/pb/catalog.pb.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { DelegationRuntime } from './delegation.js'

/** Kafka's number for "any", which is the same in all parts of a filter. 0 means unknown */
const ANY = 1
const PATTERN = { match: 2, literal: 3, prefixed: 4 } as const
/** Kafka's numbers for the types of permissions */
const DENY = 2
const ALLOW = 3
const CLUSTER_NAME = 'kafka-cluster'

type Filter = RequestOf<'DescribeAcls'>
type Creation = ItemOf<RequestOf<'CreateAcls'>['creations']>
type Binding = Omit<Creation, 'resourcePatternType'> & { readonly patternType: number }

export class AclAdmin {
  readonly handlers: Handlers<'DescribeAcls' | 'CreateAcls' | 'DeleteAcls'>
  readonly #runtime: DelegationRuntime

  constructor (runtime: DelegationRuntime) {
    this.#runtime = runtime
    this.handlers = {
      DescribeAcls: async (request, session) =>
        this.#describe(request, await Delegation.of(runtime, session, 'listAccess')),
      CreateAcls: async (request, session) =>
        await this.#create(request, await Delegation.of(runtime, session, 'changeAccess'), session),
      DeleteAcls: async (request, session) =>
        await this.#delete(request, await Delegation.of(runtime, session, 'changeAccess'), session)
    }
  }

  #describe (filter: Filter, delegation: Delegation): ResponseOf<'DescribeAcls'> {
    try {
      if (!delegation.may()) {
        throw delegation.refusal()
      }
      checkFilter(filter)
      const found = this.#matching(filter, delegation)
      return {
        resources: Array.from(Map.groupBy(found, acl => `${acl.resourceType} ${acl.pattern}`).values(), same => {
          const bindings = same.map(bindingOf)
          const { resourceType, resourceName, patternType } = bindings[0]!
          const acls = bindings.map(({ principal, host, operation, permissionType }) => ({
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

  async #create (
    { creations }: RequestOf<'CreateAcls'>,
    delegation: Delegation,
    session: Session
  ): Promise<ResponseOf<'CreateAcls'>> {
    const { access, catalog } = this.#runtime
    const checkAllow = access.allowCheckFor(session)
    const allowed = (creation: Creation): Acl => {
      if (!delegation.may()) {
        throw delegation.refusal()
      }
      const acl = aclFrom(creation)
      delegation.demand(scopeOf(acl))
      const refusal = checkAllow(acl)
      if (refusal != null) {
        throw new KafkaError(KAFKA.clusterAuthorizationFailed, refusal.message)
      }
      // The catalog would refuse all ACLs of the command, while Kafka answers each one separately.
      const reason = whyUnmatchable(acl, module => partOf(catalog.state, module))
      if (reason != null) {
        throw invalid(reason)
      }
      return acl
    }
    const refusedDenial = firstFailure(creations.filter(({ permissionType }) => permissionType === DENY), allowed)

    return {
      results: await delegation.apply(creations, {
        check: creation => {
          const acl = allowed(creation)
          if (refusedDenial != null && acl.isDenial !== true) {
            throw invalid(`This ALLOW could allow too much, because a DENY of its request failed: ${refusedDenial}`)
          }
          return catalog.rules.acls.has(acl) ? [] : [acl]
        },
        invalid: KAFKA.invalidRequest,
        commandOf: (added, requester) => ({ aclsChanged: { added, removed: [], requester } })
      })
    }
  }

  /**
   * Deletes ACLs. A filter only matches ACLs that the client may change. Each deleted ACL is reported for the first
   * filter that matches it.
   */
  async #delete (
    { filters }: RequestOf<'DeleteAcls'>,
    delegation: Delegation,
    session: Session
  ): Promise<ResponseOf<'DeleteAcls'>> {
    const matched = delegation.may() ? await this.#matchEach(filters, delegation) : []
    const results = await delegation.apply([...filters.keys()], {
      check: index => {
        if (!delegation.may()) {
          throw delegation.refusal()
        }
        checkFilter(filters[index]!)
        const found = matched[index] ?? []
        found.forEach(acl => {
          delegation.demand(scopeOf(acl))
          this.#runtime.access.demandMayDelete(session.peer, acl)
        })
        return found
      },
      invalid: KAFKA.invalidRequest,
      commandOf: (removed, requester) => ({ aclsChanged: { added: [], removed, requester } })
    })

    return {
      filterResults: results.map((result, index) =>
        result.errorCode == null ? { matchingAcls: matched[index]?.map(bindingOf) } : result
      )
    }
  }

  /** Returns for each filter the ACLs that it matches, and that no earlier filter has matched. */
  async #matchEach (filters: readonly Filter[], delegation: Delegation): Promise<StoredAcl[][]> {
    const taken = new Set<StoredAcl>()
    const matched = []
    for (const filter of filters) {
      const matching = await delegation.inSlice(() => this.#matching(filter, delegation))
      const found = matching.filter(acl => !taken.has(acl))
      found.forEach(acl => taken.add(acl))
      matched.push(found)
    }

    return matched
  }

  /** Returns the ACLs that match a filter, and for which the client has the right. */
  #matching (filter: Filter, delegation: Delegation): StoredAcl[] {
    const found = this.#candidates(filter).filter(acl => matches(filter, acl))

    return delegation.may(ALL) ? found : found.filter(acl => delegation.may(scopeOf(acl)))
  }

  /** Returns ACLs that include all matches of a filter. Uses the index if the filter names a user. */
  #candidates ({ principalFilter, resourceNameFilter }: Filter): StoredAcl[] {
    const { acls } = this.#runtime.catalog.rules
    if (principalFilter == null) {
      return acls.all()
    }
    const subject = acls.subjectOf(userNameIn(principalFilter) ?? '')

    // Whether an ACL has this name as a literal, as a prefix, or is for the cluster, its pattern covers the name.
    return [acls.allows, acls.denials].flatMap(index => index.find(subject, resourceNameFilter ?? undefined))
  }
}

/** Returns the message of the first error that `check` throws for an item; undefined if it throws none. */
function firstFailure<Item> (items: readonly Item[], check: (item: Item) => unknown): string | undefined {
  try {
    items.forEach(check)
    return undefined
  } catch (err) {
    return (err as Error).message
  }
}

/** @throws {KafkaError} unless the ACL would have the effect that it has in Kafka */
function aclFrom (creation: Creation): Acl {
  const { resourceType, resourceName: name, resourcePatternType: type, operation, permissionType, host } = creation
  const user = userNameIn(creation.principal)
  const isCluster = resourceType === RESOURCE_TYPES.cluster
  if (user == null) {
    throw invalid(`A principal is ${USER_PREFIX} and a name of 1 to 1,024 bytes`)
  }
  if (permissionType !== ALLOW && permissionType !== DENY) {
    throw invalid('An ACL must be an ALLOW or a DENY')
  }
  if (permissionType === ALLOW && user === ANONYMOUS_NAME) {
    throw invalid("Clients that don't log in have the permissions of everyone. Use: catenary grant '*' RIGHTS PATTERN")
  }
  if (permissionType === ALLOW && isPeerId(user)) {
    throw invalid(`An ALLOW doesn't apply to a key. Use: ${shell`catenary grant ${user} RIGHTS PATTERN`}`)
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
  const acl: Acl = {
    user,
    resourceType,
    operation,
    pattern: isCluster ? ALL : pattern,
    isDenial: permissionType === DENY ? true : undefined,
    host: host === ALL ? undefined : host
  }
  const reason = whyNotAcl(acl)
  if (reason != null) {
    throw invalid(reason)
  }

  return acl
}

function bindingOf ({ user, pattern, resourceType, operation, isDenial, host = ALL }: Acl): Binding {
  const isPrefix = pattern !== ALL && pattern.endsWith(ALL)
  const name = isPrefix ? pattern.slice(0, -1) : pattern

  return {
    resourceType,
    resourceName: resourceType === RESOURCE_TYPES.cluster ? CLUSTER_NAME : name,
    patternType: isPrefix ? PATTERN.prefixed : PATTERN.literal,
    principal: USER_PREFIX + user,
    host,
    operation,
    permissionType: isDenial === true ? DENY : ALLOW
  }
}

/** @throws {KafkaError} if the filter is invalid */
function checkFilter ({ resourceTypeFilter, patternTypeFilter, operation, permissionType }: Filter): void {
  if ([resourceTypeFilter, patternTypeFilter, operation, permissionType].some(number => number < ANY)) {
    throw invalid('The filter has an unknown type or operation')
  }
}

function matches (filter: Filter, acl: Acl): boolean {
  const { resourceTypeFilter, resourceNameFilter: name, patternTypeFilter: type, operation, permissionType } = filter
  const is = <T>(wanted: T | null, value: T): boolean => wanted == null || wanted === ANY || wanted === value
  const binding = bindingOf(acl)

  return is(resourceTypeFilter, acl.resourceType) && is(operation, acl.operation) &&
    is(permissionType, binding.permissionType) && is(filter.principalFilter, binding.principal) &&
    is(filter.hostFilter, binding.host) &&
    (type === PATTERN.match
      ? name == null || covers(acl.resourceType === RESOURCE_TYPES.cluster ? CLUSTER_NAME : acl.pattern, name)
      : is(type, binding.patternType) && is(name, binding.resourceName))
}

function invalid (message: string): KafkaError {
  return new KafkaError(KAFKA.invalidRequest, message)
}
