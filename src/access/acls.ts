/**
 * Converts Kafka's ACLs to Catenary's permission rules. An ACL becomes one rule for each right that it gives. An ACL
 * that gives no right becomes a rule without a right, so that it can still be listed.
 */
import { STREAM_NAME_BYTES_MAX } from '../chain/index.js'
import { ALL, covers, NO_RIGHT, RESOURCE_TYPES, rulesFor } from './rules.js'
import { isUserName, resolveSubject, USER_PREFIX } from './users.js'
import type { Timestamp } from '../chain/index.js'
import type { Acl } from '../chain/pb/catalog.pb.js'
import type { GrantedRight, Rule, Rules } from './rules.js'

/** Kafka's operations, in the order of their numbers */
const OPERATIONS = [
  ...'UNKNOWN ANY ALL READ WRITE CREATE DELETE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS'.split(' '),
  ...'ALTER_CONFIGS IDEMPOTENT_WRITE CREATE_TOKENS DESCRIBE_TOKENS TWO_PHASE_COMMIT'.split(' ')
]
const ALL_OPERATIONS = OPERATIONS.indexOf('ALL')

const RIGHTS: Readonly<Record<number, Readonly<Record<string, GrantedRight>>>> = {
  [RESOURCE_TYPES.topic]: {
    READ: 'read',
    WRITE: 'append',
    CREATE: 'create',
    DESCRIBE: 'observe',
    DESCRIBE_CONFIGS: 'observe',
    ALTER: 'manage',
    ALTER_CONFIGS: 'manage',
    DELETE: 'manage'
  },
  [RESOURCE_TYPES.group]: { READ: 'join', DELETE: 'join', DESCRIBE: 'monitor' },
  [RESOURCE_TYPES.cluster]: { CREATE: 'create', ALTER: 'admin' },
  [RESOURCE_TYPES.transactionalId]: { WRITE: 'transact' }
}

/** Returns the rules that make up an ACL. */
export function rulesOfAcl ({ user, pattern, resourceType, operation }: Acl): Array<Omit<Rule, 'by' | 'height'>> {
  const given = Object.entries(RIGHTS[resourceType] ?? {})
    .flatMap(([name, right]) => operation === ALL_OPERATIONS || name === OPERATIONS[operation] ? [right] : [])
  const subject = resolveSubject(USER_PREFIX + user)

  return [...new Set<Rule['right']>(given.length === 0 ? [NO_RIGHT] : given)]
    .map(right => ({ ...subject, right, pattern, acl: { resourceType, operation } }))
}

/** Returns the ACL that a rule was made from; undefined if the rule comes from a Catenary grant. */
export function aclOf ({ user = ALL, pattern, acl }: Rule): Acl | undefined {
  return acl == null ? undefined : { user, pattern, ...acl }
}

/** Returns a text that is the same for equal ACLs, and only for those. */
export function aclKey ({ user, pattern, resourceType, operation }: Acl): string {
  return JSON.stringify([resourceType, pattern, user, operation])
}

/** Describes the operation and the kind of resource, as in `READ on a topic`. */
export function aclInWords ({ resourceType, operation }: NonNullable<Rule['acl']>): string {
  const [type] = Object.entries(RESOURCE_TYPES).find(([, number]) => number === resourceType)!

  return `${OPERATIONS[operation]} on a ${type.replace(/[A-Z]/, letter => ` ${letter.toLowerCase()}`)}`
}

/** Returns why an ACL is invalid; undefined if it is valid. */
export function whyNotAcl ({ user, pattern, resourceType, operation }: Acl): string | undefined {
  if (
    !Object.values<number>(RESOURCE_TYPES).includes(resourceType) || operation < ALL_OPERATIONS ||
    operation >= OPERATIONS.length
  ) {
    return 'An ACL needs one known type of resource, and one known operation'
  }
  if (!isUserName(user)) {
    return 'The name of a user has 1 to 1,024 bytes'
  }
  if (pattern === '' || pattern.length > STREAM_NAME_BYTES_MAX || pattern.slice(0, -1).includes(ALL)) {
    return `The name of a resource has 1 to ${STREAM_NAME_BYTES_MAX} characters, and no ${ALL} unless that is all of it`
  }

  return resourceType === RESOURCE_TYPES.cluster && pattern !== ALL ? 'There is only one cluster' : undefined
}

/**
 * Returns the streams of which the author of an ACL must be an admin. For a topic, the ACL's pattern names streams
 * directly. The name of any other resource is treated as a prefix.
 */
export function scopeOf ({ resourceType, pattern }: Acl): string {
  return resourceType === RESOURCE_TYPES.topic || pattern.endsWith(ALL) ? pattern : pattern + ALL
}

/**
 * The stream patterns for which a peer may change ACLs. The peer must be an admin of the matching streams through a
 * rule that names the peer and never expires. A stream's own list of admins doesn't count.
 */
export class AdminScope {
  readonly #patterns: readonly string[]

  constructor (rules: Rules, peer: string, at: Timestamp) {
    this.#patterns = [...rulesFor(rules, peer, 'admin', undefined, { at, byName: true })]
      .flatMap(({ pattern, byList, until }) => byList == null && until == null ? [pattern] : [])
  }

  get isEmpty (): boolean {
    return this.#patterns.length === 0
  }

  covers (pattern: string): boolean {
    return this.#patterns.some(own => covers(own, pattern))
  }
}
