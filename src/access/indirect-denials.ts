/** How a DENY reaches beyond its own resource: to internal streams, and to what its client gives to others. */
import {
  governingName,
  groupStreamName,
  pipelineStreamName,
  sourceOfGroupStream,
  splitPartitionName,
  targetOfPipelineStream
} from '../chain/index.js'
import { SHARE_PREFIX } from '../chain/share-prefix.js'
import { isAbout, OPERATIONS, RESOURCE_TYPES } from './acls.js'
import { ALL, covers } from './subject-index.js'
import type { Acl, AclOperation } from '../chain/pb/catalog.pb.js'
import type { StoredAcl } from './acl-set.js'
import type { GrantedRight, Rules } from './rules.js'

const { READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE, ALTER_CONFIGS } = OPERATIONS

/** The streams of Kafka's groups are named like those of a stream's groups, but without a stream. */
const KAFKA_GROUPS_PREFIX = groupStreamName('', '')
/**
 * Kafka's groups share these streams, so an operation on such a stream can reveal or delete the offsets of any group.
 * This maps each such operation to the operation on groups whose DENY stops it.
 */
const ON_KAFKA_GROUPS: ReadonlyMap<number, number> = new Map([
  [READ, DESCRIBE],
  [DELETE, DELETE],
  [ALTER, DELETE],
  [ALTER_CONFIGS, DELETE]
])
/** The same for the streams of one share group. In Kafka, moving a group's offsets needs READ. */
const ON_A_SHARE_GROUP: ReadonlyMap<number, number> = new Map([
  [DESCRIBE, DESCRIBE],
  [READ, DESCRIBE],
  [CREATE, READ],
  [DELETE, DELETE],
  [ALTER, READ],
  [ALTER_CONFIGS, ALTER_CONFIGS]
])

/** An operation on a resource. Without a name, it affects all resources of its type. */
interface IndirectOperation extends AclOperation {
  readonly name: string | undefined
}

/** Permissions that a key wants to give to others. */
export interface OfferedRights {
  readonly pattern: string
  readonly rights: readonly string[]
  /** true if they only apply to one stream, and not to a group or a transactional id with its name */
  readonly isForOneStream: boolean
}

/**
 * Returns what an operation on an internal stream does to the resource whose state the stream has; undefined if it
 * affects no other resource.
 *
 * @param grantedName - the name that grants have to cover for the stream
 */
export function indirectOperationOf (
  operation: number,
  name: string,
  grantedName: string
): IndirectOperation | undefined {
  const target = targetOfPipelineStream(grantedName)
  if (target != null) {
    // A pipeline's checkpoints decide what is written to its target.
    const isReading = operation === READ || operation === DESCRIBE
    return { resourceType: RESOURCE_TYPES.topic, operation: isReading ? DESCRIBE : WRITE, name: target }
  }
  const group = shareGroupIn(name)
  if (group == null && !name.startsWith(KAFKA_GROUPS_PREFIX)) {
    return undefined
  }
  const onGroup = (group == null ? ON_KAFKA_GROUPS : ON_A_SHARE_GROUP).get(operation)

  return onGroup == null ? undefined : { resourceType: RESOURCE_TYPES.group, operation: onGroup, name: group }
}

/**
 * Returns `orders` for `orders/1`, and does the same for the names of its internal streams: `orders/groups/billing` for
 * `orders/1/groups/billing`. These streams needn't exist. Returns undefined for a name without a partition's number.
 */
export function withoutPartition (name: string): string | undefined {
  const governing = governingName(name)
  const partition = targetOfPipelineStream(governing) ?? governing
  const whole = splitPartitionName(partition)?.whole

  return whole == null ? undefined : whole + name.slice(partition.length)
}

/** Returns a DENY that names a peer, for any host, and that a second key could escape with these permissions. */
export function findEscapedDenial (
  { acls, lists }: Rules,
  peer: string,
  offered: OfferedRights
): StoredAcl | undefined {
  const subject = acls.subjectOfPeer(peer)
  if (!acls.denials.has(subject)) {
    return undefined
  }
  const streams = [...lists.values()].filter(({ name, isGone }) =>
    isGone == null && covers(offered.pattern, sourceOfGroupStream(name))
  )
  const reachesGroups = offersAny(offered, 'read', 'consume', 'admin')
  const shareGroups = reachesGroups ? streams.flatMap(({ name }) => shareGroupIn(name) ?? []) : []
  for (const group of new Set(shareGroups)) {
    const denial = acls.denials.find(subject, group).find(({ resourceType }) => resourceType === RESOURCE_TYPES.group)
    if (denial != null) {
      return denial
    }
  }

  return acls.denials.find(subject).find(denial => isEscaped(denial, offered))
}

/** Returns true if a key could escape its DENY by giving an ALLOW to a user. */
export function isEscapedByAllow (denial: Acl, allow: Acl): boolean {
  const { topic, cluster } = RESOURCE_TYPES
  if (allow.resourceType === cluster) {
    return true // Such a user may be able to delete the DENY.
  }
  if (denial.resourceType === cluster) {
    return [CREATE, DELETE].some(operation =>
      isAbout(denial, { resourceType: cluster, operation }) && isAbout(allow, { resourceType: topic, operation })
    )
  }

  return denial.resourceType === allow.resourceType &&
    (covers(denial.pattern, allow.pattern) || covers(allow.pattern, denial.pattern))
}

function isEscaped (denial: Acl, offered: OfferedRights): boolean {
  const { pattern, isForOneStream } = offered
  const overlaps = (other: string): boolean => covers(other, pattern) || covers(pattern, other)
  const denies = (operation: number): boolean => isAbout(denial, { resourceType: denial.resourceType, operation })
  // An admin can grant the other rights.
  const gives = (...rights: GrantedRight[]): boolean => !isForOneStream && offersAny(offered, 'admin', ...rights)
  switch (denial.resourceType) {
    case RESOURCE_TYPES.topic:
      return overlaps(denial.pattern) || overlaps(pipelineStreamName(denial.pattern, ALL))
    case RESOURCE_TYPES.group:
      return (overlaps(denial.pattern) && gives('join', 'monitor')) ||
        (pattern === ALL && gives('read', 'consume', 'observe'))
    case RESOURCE_TYPES.transactionalId:
      return (overlaps(denial.pattern) && gives('transact', 'append')) || (pattern === ALL && gives('observe'))
    case RESOURCE_TYPES.cluster:
      return (denies(CREATE) && gives('create')) || (denies(DELETE) && offersAny(offered, 'admin', 'manage')) ||
        (denies(DESCRIBE) && pattern === ALL && gives('observe'))
    default:
      return false
  }
}

function offersAny (offered: OfferedRights, ...rights: GrantedRight[]): boolean {
  return rights.some(right => offered.rights.includes(right))
}

/** Returns the id of the share group whose state a stream has; undefined for other streams. */
export function shareGroupIn (name: string): string | undefined {
  const prefix = groupStreamName(sourceOfGroupStream(name), SHARE_PREFIX)

  return name.startsWith(prefix) ? name.slice(prefix.length) : undefined
}
