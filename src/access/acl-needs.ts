/** Which ACLs allow and deny each right, and which grants give the rights that only Kafka's requests need. */
import { OPERATIONS, RESOURCE_TYPES } from './acls.js'
import type { AclOperation } from '../chain/pb/catalog.pb.js'
import type { OperationName } from './acls.js'
import type { KafkaRight, NativeRight, Right } from './rights.js'

export interface AclNeed {
  /**
   * An ALLOW for any of these operations gives the right, unless the same operation is denied. A DENY for any of them
   * cancels all grants of the right.
   */
  readonly allowedBy?: readonly AclOperation[]
  /** A DENY for any of these operations cancels all grants and all ALLOWs of the right. */
  readonly deniedBy?: readonly AclOperation[]
}

interface KafkaNeed extends AclNeed {
  /** the action, as an error names it */
  readonly words: string
  /** The grants for any of these rights give the right too. */
  readonly grantedAs: readonly [NativeRight, ...NativeRight[]]
  /** the right of the native calls that have the same effect. Its DENYs also apply if the client is a key */
  readonly sameAs?: NativeRight
}

const on = (resourceType: number) => (...names: OperationName[]): AclOperation[] =>
  names.map(name => ({ resourceType, operation: OPERATIONS[name] }))
const topic = on(RESOURCE_TYPES.topic)
const group = on(RESOURCE_TYPES.group)
const cluster = on(RESOURCE_TYPES.cluster)
const transactionalId = on(RESOURCE_TYPES.transactionalId)

/**
 * No ACL gives a right that Kafka lacks, such as `erase`. But a DENY of the most similar operation takes it away.
 */
const NATIVE_NEEDS: Readonly<Record<NativeRight, AclNeed>> = {
  find: { allowedBy: topic('DESCRIBE') },
  read: { allowedBy: topic('READ') },
  append: { allowedBy: topic('WRITE') },
  create: { allowedBy: [...topic('CREATE'), ...cluster('CREATE')], deniedBy: topic('CREATE') },
  join: { allowedBy: group('READ') },
  monitor: { allowedBy: group('DESCRIBE') },
  transact: { allowedBy: transactionalId('WRITE') },
  consume: { deniedBy: topic('READ') },
  audit: { deniedBy: topic('DESCRIBE') },
  erase: { deniedBy: topic('DELETE') },
  lock: { deniedBy: topic('ALTER', 'ALTER_CONFIGS') },
  alter: { deniedBy: topic('ALTER', 'ALTER_CONFIGS') },
  // A change of the retention needs `trim` too.
  trim: { deniedBy: topic('DELETE', 'ALTER_CONFIGS') },
  restore: { deniedBy: topic('CREATE') },
  observe: { deniedBy: cluster('DESCRIBE') },
  // Calls only need the next two rights through the rights of Kafka's requests.
  manage: {},
  delegate: {},
  describe: {},
  maintain: {},
  command: {},
  replicate: {}
}

const KAFKA_NEEDS: Readonly<Record<KafkaRight, KafkaNeed>> = {
  lookUp: { words: 'look for', allowedBy: topic('DESCRIBE'), grantedAs: ['find', 'create'] },
  readConfigs: { words: 'read the configs of', allowedBy: topic('DESCRIBE_CONFIGS'), grantedAs: ['find'] },
  readNewConfigs: { words: 'read the configs of', allowedBy: topic('DESCRIBE_CONFIGS'), grantedAs: ['create'] },
  configure: {
    words: 'change the configs of',
    allowedBy: topic('ALTER_CONFIGS'),
    grantedAs: ['manage'],
    sameAs: 'alter'
  },
  grow: { words: 'add partitions to', allowedBy: topic('ALTER'), grantedAs: ['manage'], sameAs: 'alter' },
  remove: {
    words: 'delete',
    allowedBy: [...topic('DELETE'), ...cluster('DELETE')],
    deniedBy: topic('DELETE', 'DESCRIBE'),
    grantedAs: ['manage']
  },
  removeRecords: { words: 'delete records of', allowedBy: topic('DELETE'), grantedAs: ['manage'], sameAs: 'trim' },
  reassign: {
    words: 'reassign',
    allowedBy: cluster('ALTER'),
    deniedBy: topic('ALTER'),
    grantedAs: ['manage'],
    sameAs: 'alter'
  },
  locate: { words: 'locate', allowedBy: cluster('DESCRIBE'), deniedBy: topic('DESCRIBE'), grantedAs: ['find'] },
  listConfigured: {
    words: 'list',
    allowedBy: cluster('DESCRIBE_CONFIGS'),
    deniedBy: topic('DESCRIBE'),
    grantedAs: ['find']
  },

  removeGroup: { words: 'delete the Kafka group', allowedBy: group('DELETE'), grantedAs: ['join'] },
  listGroup: {
    words: 'list the Kafka group',
    allowedBy: cluster('DESCRIBE'),
    deniedBy: group('DESCRIBE'),
    grantedAs: ['monitor']
  },
  readGroupConfigs: { words: 'read the configs of', allowedBy: group('DESCRIBE_CONFIGS'), grantedAs: ['monitor'] },
  configureGroup: { words: 'configure the Kafka group', allowedBy: group('ALTER_CONFIGS'), grantedAs: ['join'] },
  describeId: {
    words: 'describe the transactions of',
    allowedBy: transactionalId('DESCRIBE'),
    grantedAs: ['transact']
  },

  getProducerId: {
    words: 'get a producer id from',
    allowedBy: [...topic('WRITE'), ...cluster('IDEMPOTENT_WRITE')],
    grantedAs: ['describe']
  },
  describeNodes: { words: 'describe the nodes of', allowedBy: cluster('DESCRIBE'), grantedAs: ['describe'] },
  readNodeConfigs: { words: 'read the configs of', allowedBy: cluster('DESCRIBE_CONFIGS'), grantedAs: ['describe'] },
  configureNodes: { words: 'change the configs of', allowedBy: cluster('ALTER_CONFIGS'), grantedAs: ['describe'] },
  balance: { words: 'move the partitions of', allowedBy: cluster('ALTER'), grantedAs: ['describe'] },
  listAccess: {
    words: 'list the users or ACLs of',
    allowedBy: cluster('DESCRIBE'),
    grantedAs: ['observe', 'delegate']
  },
  listQuotas: {
    words: 'list the quotas of',
    allowedBy: cluster('DESCRIBE_CONFIGS'),
    grantedAs: ['observe', 'delegate'],
    sameAs: 'observe'
  },
  changeAccess: { words: 'change the users or ACLs of', allowedBy: cluster('ALTER'), grantedAs: ['delegate'] },
  changeQuotas: { words: 'change the quotas of', allowedBy: cluster('ALTER_CONFIGS'), grantedAs: ['delegate'] }
}

export function aclNeedOf (right: Right): AclNeed & { readonly words?: string } {
  return isKafkaRight(right) ? KAFKA_NEEDS[right] : NATIVE_NEEDS[right]
}

/**
 * Returns what a right needs if the client is a key. Unlike a user, a key can choose its protocol, so the DENYs of both
 * protocols apply. A native client has to open a stream before it uses it, so a DENY of DESCRIBE stops every use.
 *
 * @param isOnShareGroup - true for the stream of a share group, whose Kafka requests also need READ on the topic
 */
export function keyNeedOf (right: Right, isOnShareGroup: boolean): AclNeed {
  const { allowedBy = [], deniedBy = [] } = aclNeedOf(right)
  const sameAs = isKafkaRight(right) ? KAFKA_NEEDS[right].sameAs : undefined
  const native = sameAs == null ? [] : operationsOf(NATIVE_NEEDS[sameAs])
  const denials = [...deniedBy, ...native]
  if ([...allowedBy, ...denials].some(({ resourceType }) => resourceType === RESOURCE_TYPES.topic)) {
    denials.push(...topic('DESCRIBE'))
  }
  if (isOnShareGroup && (right === 'alter' || right === 'remove')) {
    denials.push(...topic('READ'))
  }

  return { allowedBy, deniedBy: denials }
}

/** Returns the operations whose DENY cancels the grants of a right. */
export function operationsOf ({ allowedBy = [], deniedBy = [] }: AclNeed): AclOperation[] {
  return [...deniedBy, ...allowedBy]
}

/** Returns the rights whose grants give a right. */
export function nativeRightsOf (right: Right): KafkaNeed['grantedAs'] {
  return isKafkaRight(right) ? KAFKA_NEEDS[right].grantedAs : [right]
}

function isKafkaRight (right: Right): right is KafkaRight {
  return right in KAFKA_NEEDS
}
