import { expect } from 'chai'
import { ANONYMOUS, userId } from '../../src/access/users.js'
import { companionName, groupStreamName } from '../../src/chain/index.js'
import { signerOfSeed } from '../../src/client/seed-signer.js'
import { accessTo, CLUSTER, rulesOf, withAcls } from './open-access.js'
import type { Access } from '../../src/access/access.js'
import type { Caller, Right } from '../../src/access/rights.js'
import type { Credential } from '../../src/chain/index.js'
import type { PlainAcl } from '../features/kafka/acl-client.js'

const BILLING: Caller = { peer: userId('billing'), host: '10.1.2.3', principal: 'User:billing' }
const NO_LISTS = { writers: [], readers: [], admins: [] }
const LISTS = {
  orders: { name: 'orders', ...NO_LISTS },
  partition: { name: 'orders/1', ...NO_LISTS, partitionOf: 'orders' },
  group: { name: groupStreamName('orders/1', 'g'), ...NO_LISTS },
  companion: { name: companionName('orders'), ...NO_LISTS },
  other: { name: 'other', ...NO_LISTS }
}
const ON_A_TOPIC: readonly Right[] = ['find', 'read', 'append', 'create', 'readConfigs', 'configure', 'grow', 'remove']

function accessWith (acls: readonly PlainAcl[], granted: Parameters<typeof rulesOf>[0] = []): Access {
  return accessTo(withAcls(rulesOf(granted, LISTS), acls), { isNode: peer => peer === 'node', hostsOf: () => ['::1'] })
}

describe('an ACL', () => {
  const allow = (operation: PlainAcl['operation'], more?: Partial<PlainAcl>): PlainAcl => ({
    user: 'billing',
    operation,
    ...more
  })
  const deny = (operation: PlainAcl['operation'], more?: Partial<PlainAcl>): PlainAcl =>
    allow(operation, { isDenial: true, ...more })
  const rightsOf = (access: Access, caller: Caller | string = BILLING): string =>
    ON_A_TOPIC.filter(right => access.may(caller, right, { stream: 'orders' })).join(' ')

  it('gives its own operation, and the one that Kafka implies', () => {
    const operations = ['READ', 'WRITE', 'DELETE', 'ALTER', 'DESCRIBE', 'DESCRIBE_CONFIGS', 'ALTER_CONFIGS'] as const

    expect(operations.map(operation => rightsOf(accessWith([allow(operation)])))).to.deep.equal([
      'find read',
      'find append',
      'find remove',
      'find grow',
      'find',
      'readConfigs',
      'readConfigs configure'
    ])
    expect(rightsOf(accessWith([allow('ALL', { type: 'cluster' })]))).to.equal('create remove')
  })

  it('denies only its own operation, whichever ALLOW or grant gives it', () => {
    const denials = [deny('READ', { pattern: 'orders' }), deny('DELETE', { user: '*', pattern: 'ord*' })]
    const left = 'find append create readConfigs configure grow'

    expect(rightsOf(accessWith([allow('ALL'), ...denials]))).to.equal(left)
    expect(rightsOf(accessWith(denials, [['*', 'admin', '*'], ['*', 'create', '*']]))).to.equal(left)
    expect(rightsOf(accessWith(denials, [[BILLING.peer, 'operate', '*']]))).to.equal(ON_A_TOPIC.join(' '))
  })

  it("denies reading a topic's partitions, groups and survivors, to keys and clients without a login, but not to nodes", () => {
    const access = accessWith([deny('READ', { user: '*', pattern: 'orders' })], [['*', 'consume', '*']])
    const readable = (peer: string): string[] =>
      Object.keys(LISTS).filter(stream => access.may(peer, 'read', { stream }))

    expect(['key', ANONYMOUS, 'node'].map(readable)).to.deep.equal([['other'], ['other'], Object.keys(LISTS)])
  })

  it("denies reading the streams of Kafka's groups to a key that may not describe one of these groups", () => {
    const denials = [
      deny('DESCRIBE', { user: 'denied', type: 'group', pattern: 'payroll' }),
      deny('READ', { user: 'reader', type: 'group', pattern: 'payroll' })
    ]
    const access = accessWith(denials, [['*', 'read', '*']])
    const readable = (peer: string): boolean[] =>
      [groupStreamName('', 'kafka-3'), LISTS.group.name].map(name => access.may(peer, 'read', { name }))

    expect(['denied', 'reader'].map(readable)).to.deep.equal([[false, true], [true, true]])
  })

  it('names a key by its peer id, and the clients without a login as ANONYMOUS', () => {
    const access = accessWith(
      [deny('ALL', { user: 'key' }), deny('WRITE', { user: 'ANONYMOUS' })],
      [['*', 'append', '*']]
    )

    expect(['key', ANONYMOUS, 'other key'].map(peer => rightsOf(access, peer))).to.deep.equal([
      '',
      'find readConfigs',
      'find append readConfigs'
    ])
    expect(ANONYMOUS).to.equal(signerOfSeed(new Uint8Array(32)).peerId)
  })

  it('only applies to the addresses of its host', () => {
    const access = accessWith([allow('READ', { host: '10.0.0.0/8' }), deny('READ', { host: '10.1.2.3' })])
    const hosts = ['10.1.2.3', '::ffff:10.1.2.3', '10.1.2.4', '::ffff:10.1.2.4', '11.1.2.4']

    expect(hosts.filter(host => access.may({ ...BILLING, host }, 'read', { stream: 'orders' })))
      .to.deep.equal(['10.1.2.4', '::ffff:10.1.2.4'])
    const native = accessWith(
      [deny('READ', { user: '*', host: '::/64' }), deny('WRITE', { user: '*', host: '::2' })],
      [['key', 'admin', '*']]
    )
    expect(rightsOf(native, 'key')).to.equal('find append readConfigs configure grow remove')
  })

  it("denies to a credential's holder what it denies to the issuer", async () => {
    const access = accessWith([deny('READ', { user: 'issuer', pattern: 'orders' })], [['issuer', 'read', '*']])
    const until = Date.now() * 1000 + 3_600_000_000
    const credential = { cluster: CLUSTER, issuer: 'issuer', holder: 'holder', rights: ['read'], pattern: '*', until }
    await access.present(credential as Credential, 'holder')
    const readable = ['orders', 'other'].filter(stream => access.may('holder', 'read', { stream }))
    access.stop()

    expect(readable).to.deep.equal(['other'])
  })

  it('gives nothing on the catalog, and only DESCRIBE on the cluster denies it', () => {
    const mayRead = (acls: PlainAcl[], peer: string): boolean =>
      accessWith(acls, [['key', 'observe', '*']]).may(peer, 'read', { stream: CLUSTER })

    expect([
      mayRead([allow('ALL'), allow('ALL', { type: 'cluster' })], BILLING.peer),
      mayRead([deny('ALL', { user: 'key' })], 'key'),
      mayRead([deny('DESCRIBE', { user: 'key', type: 'cluster' })], 'key')
    ]).to.deep.equal([false, true, false])
  })

  it('lets a producer get an id unless all its topics are denied', () => {
    const mayProduce = (...acls: PlainAcl[]): boolean => accessWith(acls).may(BILLING, 'getProducerId')

    expect([
      mayProduce(allow('READ')),
      mayProduce(allow('WRITE', { pattern: 'a*' }), deny('WRITE', { pattern: 'ab*' })),
      mayProduce(allow('WRITE', { pattern: 'ab*' }), deny('ALL', { pattern: 'a*' })),
      mayProduce(allow('IDEMPOTENT_WRITE', { type: 'cluster' }))
    ]).to.deep.equal([false, true, false, true])
  })

  it('is named in a refusal, with the user', () => {
    const access = accessWith([deny('ALL', { user: '*', pattern: 'secret.*', host: '10.0.0.0/8' })])

    expect(['orders', 'secret.keys'].map(name => access.refusal(BILLING, 'configure', { name }).message)).to.deep.equal(
      [
        "Permission denied: User:billing at 10.1.2.3 may not change the configs of orders. It needs an ACL for ALTER_CONFIGS on the topic orders, or a grant of 'manage'",
        'Permission denied: User:billing at 10.1.2.3 may not change the configs of secret.keys, because an ACL denies ALL on the topic secret.* to User:* from 10.0.0.0/8. Delete that ACL'
      ]
    )
  })

  it("isn't looked at for another host", () => {
    const blocked = Array.from({ length: 100 }, (_, index) => deny('ALL', { user: '*', host: `192.0.2.${index}` }))
    const rules = withAcls(rulesOf([], LISTS), [allow('READ'), ...blocked])
    const lookedAt = new Set<string | undefined>()
    for (const acl of rules.acls.all()) {
      const { operation } = acl
      Object.defineProperty(acl, 'operation', {
        get: () => {
          lookedAt.add(acl.host)
          return operation
        }
      })
    }
    const access = accessTo(rules)

    expect(['10.1.2.3', '192.0.2.7'].map(host => access.may({ ...BILLING, host }, 'read', { stream: 'orders' })))
      .to.deep.equal([true, false])
    expect([...lookedAt]).to.deep.equal([undefined, '192.0.2.7'])
  })

  it("isn't looked at for another user or another name, and neither is a grant", () => {
    const others = Array.from({ length: 100 }, (_, index) => `other-${index}`)
    const acls = others.flatMap(other => [allow('READ', { user: other }), deny('READ', { pattern: `${other}*` })])
    const rules = withAcls(rulesOf(others.map(other => [other, 'read', '*']), LISTS), acls)
    const access = accessTo(rules)
    let looks = 0
    for (const entry of [...rules.acls.all(), ...rules.rules.values()]) {
      const { pattern } = entry
      const get = (): string => {
        looks++
        return pattern
      }
      Object.defineProperty(entry, 'pattern', { get })
    }

    expect([rightsOf(access), looks]).to.deep.equal(['', 0])
  })
})
