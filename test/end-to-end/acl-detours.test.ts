/** Clients that try to get around a DENY or a missing permission, by way of another protocol, feature or key. */
import { expect } from 'chai'
import { ANONYMOUS, userId } from '../../src/access/users.js'
import { InvalidArgumentError, NotAllowedError } from '../../src/base/errors.js'
import { deadLetterCalls } from '../../src/features/groups/client/dead-letters.js'
import { GROUP } from '../../src/features/groups/protocol/calls.js'
import { RESOURCE } from '../../src/features/kafka/topics/config-definitions.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { TRANSACTION } from '../../src/features/transactions/protocol/calls.js'
import { coordinatorOf } from '../../src/features/transactions/rules/coordinator-streams.js'
import { signerOf } from '../../src/transport/keys.js'
import { aclOf } from '../access/open-access.js'
import { failureOf } from '../cluster/eventually.js'
import { ANY_ACL, creationOf, errorsIn, throwIfFailed } from '../features/kafka/acl-client.js'
import { ShareFixture, upTo } from '../features/kafka/share-fixture.js'
import { KafkaClient } from '../sequences/kafka-client.js'
import type { GrantedRight } from '../../src/access/rules.js'
import type { Client } from '../../src/api/surface.js'
import type { PlainAcl } from '../features/kafka/acl-client.js'

const ALLOWED = 'allowed'
const SOME_ID = '1'.repeat(32)

/** Returns what the ACL that has stopped a call denies, or else the call's error, or `ALLOWED`. */
async function outcomeOf (call: Promise<unknown>): Promise<string> {
  return await call.then(
    () => ALLOWED,
    (err: Error) => /an ACL denies (.*) to User:/.exec(err.message)?.[1] ?? err.message
  )
}

describe('a client that looks for a detour', () => {
  let site: ShareFixture

  async function keyWith (rights: GrantedRight[], streams = '*'): Promise<Client> {
    const client = await site.cluster.connect(undefined, { privateKey: site.cluster.newKey() })
    await site.operator.access.grant({ subject: client.peerId, rights, streams })
    return client
  }
  async function deny (user: string, acl: Omit<PlainAcl, 'user'>): Promise<void> {
    throwIfFailed(
      await site.admin.askAny('CreateAcls', 1, { creations: [creationOf({ ...acl, user, isDenial: true })] })
    )
  }
  async function grantBy (client: Client, right: GrantedRight, streams: string): Promise<string> {
    return await outcomeOf(client.access.grant({ subject: 'User:friend', rights: [right], streams }))
  }

  before(async () => {
    site = await ShareFixture.start(1)
    await site.operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: '*' })
  })
  after(async () => {
    await site.cluster.stop()
  })

  describe('to a share group', () => {
    it("can't act as its member with the permission to consume the topic", async () => {
      const { name, native } = await site.queue(2)
      const member = await site.consumer(name)
      await member.fetch()
      await member.acknowledge('reject', [0])
      const { id: stream, context } = await (await keyWith(['consume'], name)).openPartition(
        `${name}/groups/${native.name}`
      )
      const { signal } = new AbortController()
      const node = await context.router.call({ master: stream }, async master => master, { signal })
      const groups = context.connector.dialer(GROUP)
      const transactions = context.connector.dialer(TRANSACTION)
      const coordinator = await transactions.findCoordinator(node, coordinatorOf(stream), signal)
      const acks = { group: stream, blocks: [{ height: 1, fence: Number.MAX_SAFE_INTEGER, key: 0 }] }
      await site.cluster.sleep(2_000)
      const results = await Promise.allSettled([
        deadLetterCalls(context, stream).settle([0], signal),
        transactions.commitTransaction(node, { coordinator, name: SOME_ID, call: 1, targets: [], acks }, signal),
        groups.groupCredit(node, { stream, session: SOME_ID, blocks: 10 }, signal),
        groups.settleLeases(node, { stream, session: SOME_ID, leases: [], leaves: true, credit: 0 }, signal)
      ])
      const { deadLetters, leased, members } = await native.info()

      expect({ deadLetters, leased, members }).to.deep.equal({ deadLetters: 1, leased: 1, members: 1 })
      expect(results.map(result => result.status === 'rejected' && (result.reason as Error).constructor))
        .to.deep.equal([NotAllowedError, InvalidArgumentError, InvalidArgumentError, InvalidArgumentError])
    })

    for (const operation of ['READ', 'ALTER_CONFIGS', 'DELETE'] as const) {
      it(`can't change its native group despite a DENY of ${operation}`, async () => {
        const { name, native } = await site.queue(0, {}, 2)
        await site.worker.createShareGroup(name, name)
        const client = await keyWith(['admin'])
        const group = (await client.openStream(name)).group(native.name)
        await deny(client.peerId, { operation, type: 'group', pattern: name })

        expect(await outcomeOf(operation === 'DELETE' ? group.delete() : group.reset('end')))
          .to.equal(`${operation} on the group ${name}`)
        expect(await outcomeOf(group.info())).to.equal(ALLOWED)
      })
    }

    it("can't see its native group despite a DENY of DESCRIBE, or let another key do so", async () => {
      const { name } = await site.queue(0)
      await site.worker.createShareGroup('payroll', name)
      const client = await keyWith(['admin'])
      const stream = await client.openStream(name)
      await stream.group('payroll').create()
      await deny(client.peerId, { operation: 'DESCRIBE', type: 'group', pattern: 'payroll' })

      expect((await client.listStreams()).map(({ name }) => name).filter(name => name.endsWith('payroll')))
        .to.deep.equal([`${name}/groups/payroll`])
      await failureOf(stream.group('share.payroll').info())
      expect(await outcomeOf(stream.group('share.payroll').create())).to.equal('DESCRIBE on the group payroll')
      expect(await grantBy(client, 'read', name)).to.equal('DESCRIBE on the group payroll')
    })

    it("can't read its configs with a grant on something else", async () => {
      const { name } = await site.queue(0)
      const resources = [{ resourceType: RESOURCE.group, resourceName: name }]
      const describeWith = async (streams: string): Promise<number[]> => {
        const { client } = await site.login({ rights: ['monitor'], streams })
        return errorsIn(await client.askAny('DescribeConfigs', 4, { resources }))
      }

      expect([await describeWith('other'), await describeWith(name)]).to.deep.equal([
        [KAFKA.groupAuthorizationFailed],
        []
      ])
    })

    it("can't take the last places of a topic from other logins, even after a restart", async () => {
      const { name, stream } = await site.queue(0)
      const create = async (client: KafkaClient, id: string): Promise<number> => await client.createShareGroup(id, name)
      const { client: other } = await site.login({ rights: ['join', 'read'], streams: '*' })
      const codes = await Promise.all(upTo(16).map(async index => await create(site.worker, `greedy-${index}`)))
      expect(codes.filter(code => code === KAFKA.none)).to.have.length(12)
      await site.cluster.stopNode(0)
      await site.cluster.startNode(0)

      expect([await create(site.worker, 'more'), await create(other, 'first'), await create(other, 'second')])
        .to.deep.equal([KAFKA.groupMaxSizeReached, KAFKA.none, KAFKA.groupMaxSizeReached])
      await stream.group('share.first').delete()
      expect(await create(other, 'second')).to.equal(KAFKA.none)
    })
  })

  describe('to a denied topic', () => {
    it("can't cancel an erasure", async () => {
      const { name, stream } = await site.queue(1)
      const client = await keyWith(['admin'])
      const { erasures } = await client.openStream(name)
      const [erasure] = await stream.erase([0])
      await deny(client.peerId, { operation: 'ALL', pattern: name })

      expect(await outcomeOf(erasures.cancel(erasure!.height))).to.equal(`ALL on the topic ${name}`)
    })

    it("can't change or see the pipelines that write to it", async () => {
      const { name } = await site.queue(0)
      const client = await keyWith(['admin', 'create'])
      const checkpoints = await client.createStream(`${name}/pipelines/copy`, { content: 'bytes' })
      await deny(client.peerId, { operation: 'WRITE', pattern: name })

      expect([
        await outcomeOf(checkpoints.append('forged')),
        await outcomeOf(client.createStream(`${name}/pipelines/next`, { content: 'bytes' })),
        await grantBy(client, 'append', `${name}/*`),
        await outcomeOf(checkpoints.remove())
      ]).to.deep.equal(Array(4).fill(`WRITE on the topic ${name}`))
      await deny(client.peerId, { operation: 'DESCRIBE', pattern: name })
      expect((await client.listStreams()).map(({ name }) => name)).not.to.include(checkpoints.name)
    })
  })

  describe('past an ACL that could never match', () => {
    async function refusalOf (acl: Partial<PlainAcl>): Promise<string | null | undefined> {
      const creations = [creationOf({ user: 'someone', operation: 'READ', pattern: 'wide', isDenial: true, ...acl })]
      const { results } = await site.admin.askAny('CreateAcls', 1, { creations })
      const { errorCode, errorMessage } = results![0]!
      expect(errorCode).to.be.oneOf([KAFKA.none, KAFKA.invalidRequest])
      return errorMessage
    }

    it('finds none, because each is refused with a remedy', async () => {
      const { peerId: key } = await keyWith(['read'])
      await site.operator.createStream('wide', { content: 'bytes', partitions: 2 })
      await site.operator.access.nameKey({ peer: key, name: 'billing' })
      await site.operator.access.group({ name: '@team', peers: [key] })
      const cases: Array<[Partial<PlainAcl>, string]> = [
        [{ user: 'billing' }, `Use: User:${key}`],
        [{ user: 'billing', isDenial: false }, 'Use: catenary grant billing'],
        [{ user: '@team' }, "it can't name a key group"],
        [{ user: '@users' }, "it can't name a key group"],
        [{ user: 'team-*' }, "a user's name can't be a prefix"],
        [{ user: userId('someone') }, "Use the user's name"],
        [{ user: ANONYMOUS }, 'User:ANONYMOUS'],
        [{ user: site.cluster.cellsOf(0)[0]!.peerId }, 'nodes are exempt'],
        [{ user: key, pattern: 'wide/0' }, 'has the permissions of wide.'],
        [{ user: key, pattern: 'wide/1' }, 'has the permissions of wide.'],
        [{ user: key, pattern: 'wide/groups/workers' }, 'has the permissions of wide.'],
        [{ user: key, pattern: 'wide/groups/*' }, 'has the permissions of wide.'],
        [{ user: key, pattern: 'wide/compacted' }, 'has the permissions of wide.'],
        [{ user: key, pattern: 'wide/1/pipelines/copy@1' }, 'has the permissions of wide/pipelines/copy.'],
        [{ user: key, pattern: 'catalog' }, 'belongs to the whole cluster'],
        [{ user: key, pattern: '/groups/kafka-1' }, 'belongs to the whole cluster'],
        [{ user: key, pattern: 'wide, narrow' }, 'visible ASCII characters'],
        [{ pattern: 'wide,narrow' }, 'users can only use topics'],
        [{ type: 'cluster' }, 'no request needs READ on the cluster'],
        [{ type: 'group', operation: 'WRITE' }, 'no request needs WRITE on a group'],
        [{ host: '0.0.0.0' }, 'Use the host *']
      ]

      for (const [acl, remedy] of cases) {
        expect(await refusalOf(acl), JSON.stringify(acl)).to.include(remedy)
      }
    })

    it('is still stopped by the similar ACLs that can match', async () => {
      const { peerId: key } = await keyWith(['read'])
      const acls: Array<Partial<PlainAcl>> = [
        { user: key, pattern: 'team/orders' },
        { user: key, pattern: 'wide/*' },
        { user: key, pattern: 'wide/pipelines/copy' },
        { pattern: '.*' },
        { pattern: 'catalog*' },
        { user: 'CN=*.example.com' },
        { host: '0.0.0.0/0' },
        { type: 'group', operation: 'WRITE', isDenial: false }, // It implies DESCRIBE.
        { type: 'cluster', operation: 'CLUSTER_ACTION', isDenial: false }
      ]

      for (const acl of acls) {
        expect(await refusalOf(acl), JSON.stringify(acl)).to.equal(null)
      }
    })
  })

  describe('through another login', () => {
    it("can't grant what it is denied on groups, transactional ids or the cluster", async () => {
      const cases: Array<[Omit<PlainAcl, 'user'>, GrantedRight, string, string]> = [
        [{ type: 'group', operation: 'READ', pattern: 'team-a' }, 'join', 'team*', 'READ on the group team-a'],
        [{ type: 'group', operation: 'READ', pattern: 'team-a' }, 'consume', '*', 'READ on the group team-a'],
        [{ type: 'group', operation: 'READ', pattern: 'team-a' }, 'join', 'team-b', ALLOWED],
        [{ type: 'group', operation: 'READ', pattern: 'team-a' }, 'read', 'team*', ALLOWED],
        [{ type: 'transactionalId', operation: 'WRITE' }, 'append', 'team*', 'WRITE on the transactional id *'],
        [{ type: 'cluster', operation: 'CREATE' }, 'create', 'team*', 'CREATE on the cluster'],
        [{ type: 'cluster', operation: 'DELETE' }, 'admin', 'team*', 'DELETE on the cluster'],
        [{ type: 'cluster', operation: 'DESCRIBE' }, 'observe', '*', 'DESCRIBE on the cluster'],
        [{ type: 'cluster', operation: 'DESCRIBE' }, 'admin', 'team*', ALLOWED]
      ]
      const outcomes = []
      for (const [denial, right, streams] of cases) {
        const client = await keyWith(['admin'], streams === '*' ? '*' : 'team*')
        await deny(client.peerId, denial)
        outcomes.push(await grantBy(client, right, streams))
      }

      expect(outcomes).to.deep.equal(cases.map(one => one[3]))
    })

    it("can't add an ALLOW for what it is denied", async () => {
      const allow: PlainAcl = { user: 'friend', operation: 'READ', pattern: 'team-a' }
      const allowWith = async (streams: string): Promise<number[]> => {
        const { client, subject } = await site.login({ rights: ['admin'], streams })
        await deny(subject, { operation: 'READ' })
        return errorsIn(await client.askAny('CreateAcls', 1, { creations: [creationOf(allow)] }))
      }
      const tenant = await keyWith(['admin', 'create'], 'team*')
      const { context } = await tenant.createPartition('team-a', { content: 'bytes' })
      await deny(tenant.peerId, { operation: 'READ' })
      const { signal } = new AbortController()

      expect([
        await allowWith('team*'),
        await outcomeOf(context.submit({ aclsChanged: { added: [aclOf(allow)], removed: [] } }, signal)),
        await allowWith('*')
      ]).to.deep.equal([[KAFKA.clusterAuthorizationFailed], 'READ on the topic *', [KAFKA.clusterAuthorizationFailed]])
    })

    it("can't delete a DENY that names its key, although it may delete those of others", async () => {
      const privateKey = site.cluster.newKey()
      const tenant = await site.cluster.connect(undefined, { privateKey })
      const kafka = new KafkaClient(site.cluster, signerOf(privateKey))
      await site.operator.access.grant({ subject: tenant.peerId, rights: ['admin'], streams: 'trail*' })
      await site.operator.createStream('trail-a', { content: 'bytes' })
      const { context } = await tenant.openPartition('trail-a')
      const denial = { operation: 'DELETE', pattern: 'trail-a' } as const
      const deleteFor = async (user: string, client: KafkaClient): Promise<number[]> =>
        errorsIn(await client.askAny('DeleteAcls', 1, { filters: [{ ...ANY_ACL, principalFilter: `User:${user}` }] }))
      await deny(tenant.peerId, denial)
      await deny('colleague', denial)
      const removed = [aclOf({ ...denial, user: tenant.peerId, isDenial: true })]
      const { signal } = new AbortController()

      expect(await deleteFor(tenant.peerId, kafka)).to.deep.equal([KAFKA.clusterAuthorizationFailed])
      expect(await failureOf(context.submit({ aclsChanged: { added: [], removed } }, signal)))
        .to.be.instanceOf(NotAllowedError)
      expect([await deleteFor('colleague', kafka), await deleteFor(tenant.peerId, site.admin)]).to.deep.equal([[], []])
    })
  })
})
