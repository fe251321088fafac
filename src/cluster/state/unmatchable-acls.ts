/** Recognizes ACLs that no request can match. Their author would otherwise rely on a DENY that protects nothing. */
import { isAbout, operationInWords, OPERATIONS, RESOURCE_TYPES } from '../../access/acls.js'
import { objectOf } from '../../access/grant-judge.js'
import { ALL, isPattern, NODES } from '../../access/rules.js'
import { isTopicName } from '../../access/topic-name.js'
import { ANONYMOUS, ANONYMOUS_NAME, isUserId, SCRAM_NUMBERS, USER_PREFIX, USERS } from '../../access/users.js'
import { parseAddressRange } from '../../base/address-range.js'
import { isPeerId, kindOf } from '../../chain/index.js'
import { access } from './access.js'
import { keyNames } from './key-names.js'
import { members } from './members.js'
import { byNameOrAlias } from './partitions.js'
import { streams } from './streams.js'
import { passwordKey, users } from './users.js'
import { shell } from '../../base/shell.js'
import type { OperationName } from '../../access/acls.js'
import type { Acl } from '../../chain/pb/catalog.pb.js'
import type { ApplyContext } from './catalog-module.js'

/**
 * The operations that Kafka's requests need on each type of resource. Those of features that Catenary lacks, such as
 * delegation tokens, are included, so that a cluster's ACLs can be copied from Kafka.
 */
const OPERATIONS_ON: Readonly<Record<number, readonly OperationName[]>> = {
  [RESOURCE_TYPES.topic]: [
    'READ',
    'WRITE',
    'CREATE',
    'DELETE',
    'ALTER',
    'DESCRIBE',
    'DESCRIBE_CONFIGS',
    'ALTER_CONFIGS'
  ],
  [RESOURCE_TYPES.group]: ['READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
  [RESOURCE_TYPES.cluster]: [
    'CREATE',
    'DELETE',
    'ALTER',
    'DESCRIBE',
    'CLUSTER_ACTION',
    'DESCRIBE_CONFIGS',
    'ALTER_CONFIGS',
    'IDEMPOTENT_WRITE'
  ],
  [RESOURCE_TYPES.transactionalId]: ['WRITE', 'DESCRIBE', 'TWO_PHASE_COMMIT'],
  [RESOURCE_TYPES.delegationToken]: ['DESCRIBE'],
  [RESOURCE_TYPES.user]: ['CREATE_TOKENS', 'DESCRIBE_TOKENS']
}

type PartOf = ApplyContext['part']

/** Returns why a valid ACL can never match, and what to do instead. Returns undefined if it can match, or exists. */
export function whyUnmatchable (acl: Acl, part: PartOf): string | undefined {
  // Tools send all their ACLs again and again, and a name may have got another meaning since its ACL was added.
  if (part(access).acls.has(acl)) {
    return undefined
  }
  const reason = whyNoOperation(acl) ?? whyNoHost(acl) ?? whyNoTopic(acl, part) ?? whyNoClient(acl, part)

  return reason == null ? undefined : `This ACL would never apply, because ${reason}`
}

function whyNoOperation (acl: Acl): string | undefined {
  const { resourceType } = acl
  const names = OPERATIONS_ON[resourceType]!

  return names.some(name => isAbout(acl, { resourceType, operation: OPERATIONS[name] }))
    ? undefined
    : `no request needs ${operationInWords(acl)}. Use ALL, or one of ${names.join(', ')}`
}

function whyNoHost ({ host }: Acl): string | undefined {
  const range = host == null ? undefined : parseAddressRange(host)

  return range?.value === 0n && range.prefixBits === range.bits
    ? `no client has the address ${host}. Use the host ${ALL} for all addresses`
    : undefined
}

function whyNoTopic ({ resourceType, pattern, user, isDenial }: Acl, part: PartOf): string | undefined {
  if (resourceType !== RESOURCE_TYPES.topic) {
    return undefined
  }
  if (!isPattern(pattern)) {
    return "the name of a stream only has visible ASCII characters. Check the topic's name"
  }
  const { stream } = byNameOrAlias(part(streams), pattern) ?? {}
  const governing = objectOf(part(access), { name: pattern, stream }).pattern
  if (governing === '' || kindOf(pattern).name === 'catalog') {
    return `${pattern} belongs to the whole cluster. Use an ACL on the cluster, a group or a transactional id`
  }
  const whole = byNameOrAlias(part(streams), governing)?.name ?? governing
  if (whole !== pattern) {
    return `${pattern} has the permissions of ${whole}. Name that instead`
  }
  const isForKeys = isDenial === true && (user === ALL || isPeerId(user))
  // A prefix matches a topic if one more letter makes it a topic's name.
  if (!isForKeys && !isTopicName(pattern.replace(ALL, 'x'))) {
    return `users can only use topics, whose names have letters, digits, dots, underscores and hyphens. Check the name`
  }

  return undefined
}

function whyNoClient ({ user, isDenial }: Acl, part: PartOf): string | undefined {
  if (SCRAM_NUMBERS.some(mechanism => part(users).passwords.has(passwordKey({ user, mechanism })))) {
    return undefined
  }
  if (part(members).members.has(user)) {
    return 'nodes are exempt from ACLs. Revoke the grants of the nodes instead'
  }
  if (user === ANONYMOUS) {
    return `ACLs name the clients that don't log in as ${USER_PREFIX}${ANONYMOUS_NAME}. Use that name`
  }
  if (isPeerId(user) && isUserId(user)) {
    return "it has a user's peer id. Use the user's name"
  }
  if (user === NODES || user === USERS || part(access).groups.has(user)) {
    return `it can't name a key group. Add an ACL for each user or key, or for ${USER_PREFIX}${ALL}`
  }
  if (user !== ALL && user.endsWith(ALL)) {
    return `a user's name can't be a prefix. Add an ACL for each user, or for ${USER_PREFIX}${ALL}`
  }
  const key = [...part(keyNames).values()].find(({ name }) => name === user)
  if (key != null) {
    const remedy = isDenial === true ? `${USER_PREFIX}${key.peer}` : shell`catenary grant ${user} RIGHTS PATTERN`
    return `${user} is the name of a key. Use: ${remedy}. If you mean a user, set its password or rename the key first`
  }

  return undefined
}
