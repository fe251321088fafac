/** Random users and ACLs, with DENY, hosts, prefixes and `*`. The comparison with Kafka uses them too. */
import { random, randomInteger } from '../../src/replication/random.js'
import type { OperationName } from '../../src/access/acls.js'
import type { Random } from '../../src/replication/random.js'
import type { PlainAcl } from '../features/kafka/acl-client.js'

const ADDRESSES = ['127.0.0.1', '127.0.0.2', '127.0.1.1']
const HOSTS = [...ADDRESSES, '127.0.0.0/24', '127.0.0.2/31', '127.0.0.0/8', '10.0.0.0/8', '::/0']
/** the name with which all topics, groups and transactional ids begin. They share it, so that no ACL crosses over */
export const SHARED = 'orders'
const OPERATIONS_OF = {
  topic: [
    'ALL',
    'READ',
    'READ',
    'WRITE',
    'WRITE',
    'CREATE',
    'DELETE',
    'ALTER',
    'DESCRIBE',
    'DESCRIBE_CONFIGS',
    'ALTER_CONFIGS'
  ],
  group: ['ALL', 'READ', 'READ', 'DELETE', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'WRITE'],
  transactionalId: ['ALL', 'WRITE', 'WRITE', 'DESCRIBE', 'READ'],
  cluster: [
    'ALL',
    'CREATE',
    'DELETE',
    'ALTER',
    'DESCRIBE',
    'DESCRIBE_CONFIGS',
    'ALTER_CONFIGS',
    'IDEMPOTENT_WRITE',
    'CLUSTER_ACTION'
  ]
} as const satisfies Record<string, readonly OperationName[]>
const TYPES = ['topic', 'topic', 'topic', 'group', 'group', 'transactionalId', 'cluster'] as const

export interface RandomUser {
  readonly name: string
  /** the address from which the user connects */
  readonly address: string
  /** the name of a topic, a group and a transactional id that no other user needs */
  readonly own: string
}

export interface RandomAcls {
  readonly users: readonly RandomUser[]
  readonly acls: readonly PlainAcl[]
}

/** Returns users whose names begin with a prefix, each with up to twelve ACLs, and up to three ACLs for all users. */
export function randomAcls (generator: Random, prefix: string, count: number): RandomAcls {
  const pick = <T>(choices: readonly T[]): T => choices[randomInteger(generator, 0, choices.length)]!
  const aclsOf = (user: string, names: readonly string[], length: number): PlainAcl[] =>
    Array.from({ length }, () => {
      const type = pick(TYPES)
      const operation = pick<OperationName>(OPERATIONS_OF[type])
      // No request needs these operations, so a DENY is refused. An ALLOW implies DESCRIBE.
      const mayDeny = !['group WRITE', 'transactionalId READ'].includes(`${type} ${operation}`)
      return {
        user,
        type,
        operation,
        pattern: type === 'cluster'
          ? '*'
          : pick([...names, '*', '*', SHARED, 'ord*', `${SHARED}.*`, 'order', 'other*']),
        isDenial: random(generator) < 0.25 && mayDeny,
        host: random(generator) < 0.3 ? pick(HOSTS) : '*'
      }
    })
  const users = Array.from({ length: count }, (_, index): RandomUser => {
    const name = `${prefix}-${index}`
    return { name, address: pick(ADDRESSES), own: `${SHARED}.${name}` }
  })
  const acls = users.flatMap(({ name, own }) => aclsOf(name, [own, own, `${own}*`], randomInteger(generator, 0, 13)))

  return { users, acls: [...acls, ...aclsOf('*', [], randomInteger(generator, 0, 4))] }
}
