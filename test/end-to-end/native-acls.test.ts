/** Tries each native call with the random users and ACLs of the comparison with Kafka, against an obvious model. */
import { BlockList } from 'node:net'
import { expect } from 'chai'
import { ANONYMOUS, userId } from '../../src/access/users.js'
import { guardOf } from '../../src/node/components/guard.js'
import { allCalls, passes } from '../access/all-calls.js'
import { accessTo, rulesOf, withAcls } from '../access/open-access.js'
import { randomAcls } from '../access/random-acls.js'
import type { OperationName } from '../../src/access/acls.js'
import type { GrantedRight } from '../../src/access/rules.js'
import type { GuardOptions } from '../../src/node/components/guard.js'
import type { Guard } from '../../src/protocols/wire/calls.js'
import type { PlainAcl } from '../features/kafka/acl-client.js'
import type { NativeCall } from '../access/all-calls.js'
import type { RandomUser } from '../access/random-acls.js'

const { users, acls } = randomAcls({ seed: 1 }, 'user', 64)
const STREAM = 'the id of the stream'
const ALL_BUT_OPERATE: readonly GrantedRight[] = ['admin', 'create', 'observe', 'join']
/** the calls whose request is the id of a stream */
const BY_ID = ['confirmPartition', 'groupInfo', 'groupMembers', 'groupDeadLetters']

type Operation = readonly [type: NonNullable<PlainAcl['type']>, operation: OperationName]

/** the calls about a stream or a transactional id, with the operations of Kafka that do the same */
const LIKE_KAFKA: ReadonlyArray<readonly [calls: string, ...operations: Operation[]]> = [
  ['createStream', ['topic', 'CREATE'], ['cluster', 'CREATE']],
  ['confirmPartition seals listErasures stateErased mayEraseUntil purgedPartitions', ['topic', 'DESCRIBE']],
  ['/catenary/append/1', ['topic', 'WRITE']],
  ['/catenary/read/1 /catenary/hashes/1 find certify openProof', ['topic', 'READ']],
  ['/catenary/subscribe/1 createGroup settleLeases groupCredit groupInfo groupMembers groupDeadLetters', [
    'topic',
    'READ'
  ]],
  ['addPartitions changeStream lockStream controlGroup', ['topic', 'ALTER'], ['topic', 'ALTER_CONFIGS']],
  ['trimStream compactStream', ['topic', 'DELETE'], ['topic', 'ALTER_CONFIGS']],
  ['findCopies', ['topic', 'DELETE']],
  ['addCopier', ['topic', 'WRITE']],
  ['holdCompaction', ['topic', 'READ'], ['cluster', 'DESCRIBE']],
  ['abortTransaction', ['transactionalId', 'WRITE']]
]
const OPERATIONS_OF = new Map(
  LIKE_KAFKA.flatMap(([calls, ...operations]) => calls.split(' ').map(call => [call, operations] as const))
)
/** the other calls that a client with some ACL may make: their services check each stream, or need no permission */
const UNSPECIFIC = ['describe', 'find', 'transact', 'command']

/** Returns the ACLs about an operation on the user's own name, from the user's address. */
function matching ({ name, own, address }: RandomUser, [type, operation]: Operation, isDenial: boolean): PlainAcl[] {
  const implied = operation === 'DESCRIBE' && !isDenial ? ['READ', 'WRITE', 'DELETE', 'ALTER'] : []
  const isFromAddress = (host: string): boolean => {
    const [first, bits = 32] = host.split('/') as [string, string?]
    const range = new BlockList()
    if (!first.includes(':')) {
      range.addSubnet(first, Number(bits))
    }
    return range.check(address)
  }

  return acls.filter(({ user, pattern = '*', host = '*', ...acl }) =>
    [name, '*'].includes(user) && acl.type === type && acl.isDenial === isDenial &&
    [operation, 'ALL', ...implied].includes(acl.operation) && (host === '*' || isFromAddress(host)) &&
    (pattern.endsWith('*') ? own.startsWith(pattern.slice(0, -1)) : own === pattern)
  )
}

describe('native calls with the users and ACLs of the comparison with Kafka', () => {
  let calls: Map<string, NativeCall>

  before(async () => {
    calls = await allCalls()
    calls.set('/catenary/append/1', { right: 'append', does: 'store', charge: 'records' })
    expect([...calls.keys()]).to.include.members([...OPERATIONS_OF.keys()])
  })

  /** Returns the calls that a peer may make for the user's own name, from the user's address. */
  async function allowedCalls (user: RandomUser, peer: string, granted: readonly GrantedRight[]): Promise<string[]> {
    const lists = { [STREAM]: { name: user.own, writers: [], readers: [], admins: [] } }
    const rules = withAcls(rulesOf(granted.map(right => [peer, right, '*']), lists), acls)
    const access = accessTo(rules, { hostsOf: () => [user.address] })
    // No connection can have a user's peer id, so its address is passed as the Kafka gateway does.
    const guard: Guard = peer === userId(user.name)
      ? async (_, need) => await access.check({ peer, host: user.address }, need.right, need)
      : guardOf({ access } as GuardOptions)
    const request = {
      stream: STREAM,
      source: STREAM,
      target: STREAM,
      id: user.own,
      settings: { name: user.own },
      change: {},
      key: {},
      start: true
    }
    const allowed = []
    for (const [name, { table, right }] of calls) {
      const isAllowed = table == null
        ? await Promise.resolve(guard(peer, { right, stream: STREAM })).then(() => true, () => false)
        : await passes(table, name, BY_ID.includes(name) ? STREAM : request, peer, guard)
      if (isAllowed) {
        allowed.push(name)
      }
    }

    return allowed
  }

  it('give a user nothing that Kafka refuses', async () => {
    const given = new Set<string>()
    for (const user of users) {
      const kafkaAllows = (operation: Operation): boolean =>
        matching(user, operation, false).length > 0 && matching(user, operation, true).length === 0
      const allowed = await allowedCalls(user, userId(user.name), [])
      const tooMany = allowed.filter(name =>
        !(OPERATIONS_OF.get(name)?.some(kafkaAllows) ?? UNSPECIFIC.includes(calls.get(name)!.right))
      )
      expect(tooMany, user.name).to.deep.equal([])
      allowed.forEach(name => given.add(name))
    }

    expect([...given]).to.include.members(['createStream', '/catenary/append/1', '/catenary/read/1'])
  })

  it('give a key nothing for an ALLOW with its name', async () => {
    const ofStrangers = await allowedCalls(users[0]!, ANONYMOUS, [])
    for (const user of users) {
      expect(await allowedCalls(user, user.name, []), user.name).to.deep.equal(ofStrangers)
    }

    expect(new Set(ofStrangers.map(name => calls.get(name)!.right))).to.deep.equal(new Set(['command']))
  })

  it('take exactly the denied operations from a key that has every grant below operate', async () => {
    const taken = new Set<string>()
    for (const user of users) {
      const allowed = await allowedCalls(user, user.name, ALL_BUT_OPERATE)
      const isDenied = (operation: Operation): boolean =>
        matching(user, operation, true).length > 0 ||
        (operation[0] === 'topic' && matching(user, ['topic', 'DESCRIBE'], true).length > 0)
      const denied = [...OPERATIONS_OF]
        .filter(([, operations]) => operations.some(isDenied))
        .map(([name]) => name)
      expect([...OPERATIONS_OF.keys()].filter(name => !allowed.includes(name)), user.name).to.deep.equal(denied)
      denied.forEach(name => taken.add(name))
    }

    expect([...taken]).to.have.members([...OPERATIONS_OF.keys()])
  })

  it('take nothing from an operator', async () => {
    const all = [...calls].filter(([, { right }]) => right !== 'replicate').map(([name]) => name)
    for (const user of users) {
      expect(await allowedCalls(user, user.name, ['operate']), user.name).to.deep.equal(all)
    }
  })
})
