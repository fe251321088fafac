/** A hostile tenant on a real node: it harms only itself. Kafka's clients are anonymous here. */
import { expect } from 'chai'
import { BusyError, InvalidArgumentError, NotAllowedError, QuotaError } from '../../src/base/errors.js'
import { ANONYMOUS } from '../../src/access/users.js'
import { API_USES } from '../../src/features/kafka/server/api-uses.js'
import { APIS } from '../../src/features/kafka/wire/apis.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { holdCompaction } from '../../src/features/tables/client/compaction.js'
import { COMPACTION } from '../../src/features/tables/protocol/calls.js'
import { callMaster } from '../../src/features/transactions/client/transactions.js'
import { TRANSACTION } from '../../src/features/transactions/protocol/calls.js'
import { coordinatorOf } from '../../src/features/transactions/rules/coordinator-streams.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { batchOf, RawClient } from '../features/kafka/raw-client.js'
import { brokersAt, TransactionalClient } from '../features/kafka/transactional-client.js'
import { giveUpSignal } from '../patience.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'
import type { ApiName } from '../../src/features/kafka/wire/apis.js'
import type { Struct } from '../../src/features/kafka/wire/schema.js'

const KIB = 1024
const SMALL = { segmentBytes: 64 * KIB, replication: 1, content: 'records' } as const
const ROOM_BYTES = 160 * KIB
const DISK_BYTES = 512 * KIB * KIB
const VALUE = 'x'.repeat(4_000)

function fieldsOf ({ untagged }: Struct, all: Record<string, unknown>): object {
  return Object.fromEntries(
    untagged.filter(({ name }) => name in all).map(({ name, wire }) => {
      const item = wire.kind === 'array' && wire.item.kind === 'struct' ? wire.item : undefined
      return [name, item == null ? all[name] : (all[name] as Array<typeof all>).map(one => fieldsOf(item, one))]
    })
  )
}

describe('a tenant', () => {
  let cluster: LocalCluster
  let operator: Client
  let tenant: Client
  let ports: number[]
  const opened: Array<{ close(): void }> = []

  /** Creates a stream under a quota of its own, which all names with this prefix share. */
  async function limited (name: string, settings: StreamSettings = {}): Promise<Stream> {
    const quota = { diskSpaceBytes: ROOM_BYTES }
    await operator.access.grant({ subject: tenant.peerId, rights: ['create'], streams: `${name}*`, quota })

    return await tenant.createStream(name, { ...SMALL, ...settings })
  }
  /** Returns a producer with an open transaction for a topic, which sends each request once. */
  async function producer (id: string, topic: string): Promise<TransactionalClient> {
    for (const streams of [id, topic]) {
      await operator.access.grant({ subject: ANONYMOUS, rights: ['append'], streams })
    }
    const made = new TransactionalClient(brokersAt(ports), id)
    expect([await made.init(), await made.add(topic)]).to.deep.equal([KAFKA.none, [KAFKA.none]])
    const once = await made.onceAt(0)
    opened.push(made, once)

    return once
  }
  /** Repeats a write until the quota refuses it, and returns how often it has succeeded. */
  async function untilRefused (write: (count: number) => Promise<unknown>): Promise<number> {
    let count = 0
    const err = await failureOf((async () => {
      for (; count < 100; count++) {
        await write(count)
      }
    })())
    expect(err).to.be.instanceOf(QuotaError).that.includes({ what: 'disk space', subject: tenant.peerId })

    return count
  }
  const countOf = async (stream: Stream): Promise<number> => (await collect(stream.stream({ fresh: true }))).length

  before(async () => {
    ports = await freePorts(1)
    cluster = await LocalCluster.start(1, { closed: true, kafkaPorts: ports, diskSpaceBytes: () => DISK_BYTES })
    operator = await cluster.operator()
    tenant = await cluster.connect(undefined, { deadlineMs: 4_000 })
  })
  after(async () => {
    opened.forEach(one => one.close())
    await cluster.stop()
  })

  it("that only observes is refused by each of Kafka's APIs that does more than report", async () => {
    await operator.createStream('seen', SMALL)
    await operator.access.grant({ subject: ANONYMOUS, rights: ['observe'], streams: '*' })
    const client = await RawClient.connect(ports[0]!)
    opened.push(client)
    const partitions = [{ partition: 0, partitionIndex: 0 }]
    /** each request takes the fields that it has */
    const common = {
      groupId: 'g',
      groupsNames: ['g'],
      memberId: 'm',
      key: 'g',
      transactionalId: 'id',
      transactionalIds: ['id'],
      topicNames: ['seen'],
      topics: [{ name: 'seen', topic: 'seen', count: 2, partitions }],
      resources: [{ resourceType: 2, resourceName: 'seen' }]
    }
    const allowsReading = { operation: 3, permissionType: 3 }
    const special: Partial<Record<ApiName, object>> = {
      Produce: { acks: -1, topicData: [{ name: 'seen', partitionData: [{ index: 0, records: [batchOf(['x'])] }] }] },
      AddPartitionsToTxn: { transactionalId: 'id', topics: [{ name: 'seen', partitions: [0] }] },
      CreateAcls: {
        creations: [{ resourceType: 2, resourceName: 'seen', principal: 'User:a', host: '*', ...allowsReading }]
      },
      DeleteAcls: { filters: [{ resourceTypeFilter: 1, ...allowsReading }] },
      AlterClientQuotas: {
        entries: [{ entity: [{ entityType: 'user', entityName: 'a' }], ops: [{ key: 'producer_byte_rate', value: 1 }] }]
      },
      AlterUserScramCredentials: { deletions: [{ name: 'a', mechanism: 1 }] }
    }
    const refusals = /"errorCode":(29|30|31|53)\b/ // the topic, the group, the cluster or the transactional id

    for (const { name, versions, request } of APIS.values()) {
      if (API_USES[name].does !== 'report' && name !== 'Metadata' && name !== 'FindCoordinator') {
        const response = await client.ask(name, versions.min, special[name] ?? fieldsOf(request, common))
        expect(JSON.stringify(response), name).to.match(refusals)
      }
    }
    // these two answer, but create nothing
    await client.ask('FindCoordinator', 0, { key: 'g' })
    await client.ask('Metadata', 4, { topics: [{ name: 'unseen' }], allowAutoTopicCreation: true })
    expect((await operator.listStreams()).map(({ name }) => name)).to.have.members(['catalog', 'seen'])
  })

  it('stays within its quota if it seals its segments early, and can still delete its keys', async () => {
    const stream = await limited('table', { compact: { tombstoneMs: 0 } })
    const table = stream.table()
    const count = await untilRefused(async key => {
      await table.put(`${key}`, VALUE)
      if (key % 8 === 7) {
        await stream.compact()
      }
    })
    expect(count).to.be.within(20, ROOM_BYTES / VALUE.length)

    for (let key = 0; key < count; key++) {
      await table.delete(`${key}`)
    }
    await stream.compact()
    await table.put('again', VALUE)
  })

  it("can't store without a limit in the keys of tombstones", async () => {
    const table = (await limited('graves', { compact: true })).table()
    const written = await untilRefused(async key => await table.put(`${key}`, VALUE))
    const deleted = await untilRefused(async key => await table.delete(`${key}${VALUE}`))

    expect(deleted).to.be.within(written, 2 * ROOM_BYTES / VALUE.length + 2 - written)
  })

  it('has its transactions refused before their decision, and all decided ones written', async () => {
    const stream = await limited('native')
    const count = await untilRefused(async () => await tenant.transaction(tx => tx.append(stream, { value: VALUE })))

    expect(count).to.be.within(33, ROOM_BYTES / VALUE.length)
    expect([await countOf(stream), await operator.transactions.list()]).to.deep.equal([count, []])
    expect(await failureOf(stream.append({ value: VALUE }))).to.be.instanceOf(QuotaError)
  })

  it('shares its quota among what all coordinators have staged, until that is aborted', async () => {
    const stream = await limited('staged')
    const [first, second] = [await producer('one', 'staged'), await producer('two', 'staged')]
    expect(coordinatorOf('one')).not.to.equal(coordinatorOf('two'))
    let count = 0
    while (count < 100 && await first.produce('staged', [VALUE]) >= 0) {
      count++
    }

    expect(count).to.be.within(36, ROOM_BYTES / VALUE.length)
    expect(await second.produce('staged', [VALUE])).to.equal(-KAFKA.notEnoughReplicas)
    expect(await failureOf(tenant.createStream('staged.more', SMALL))).to.be.instanceOf(QuotaError)
    await first.end('abort')
    await eventually('the storage is free', async () => await second.produce('staged', [VALUE]) >= 0)
    expect([await second.end('commit'), await countOf(stream)]).to.deep.equal([KAFKA.none, 1])
  })

  it('gets no larger segment than its quota covers by filling one with transactions', async () => {
    const quota = { diskSpaceBytes: 10 * KIB * KIB }
    await operator.access.grant({ subject: tenant.peerId, rights: ['create'], streams: 'wide', quota })
    const stream = await tenant.createStream('wide', { ...SMALL, segmentBytes: 2 * DISK_BYTES })
    const value = new Uint8Array(1_000_000)

    expect(await untilRefused(async () => await tenant.transaction(tx => tx.append(stream, { value })))).to.equal(10)
  })

  it('holds up only the erasures of its own targets with a transaction that is stuck', async () => {
    const [people, both] = [await operator.createStream('people', SMALL), await operator.createStream('both', SMALL)]
    const huge = await operator.createStream('huge', { ...SMALL, segmentBytes: 2 * DISK_BYTES })
    const value = new Uint8Array(1_025_000)
    await operator.transaction(tx => tx.append(people, { value: 'an address' }))
    await Promise.all(Array.from({ length: 8 }, async () => await huge.append({ value })))
    // This record needs the next segment, for which the disk has no space. It is small, because a large request that
    // waits would count as a slow transfer, and stop the timers of the node, which runs in the same process.
    const committing = operator.transaction(tx => {
      tx.append(both, { value: 'a name' })
      tx.append(huge, { value: value.subarray(0, 200_000) })
    }).catch(() => {})
    await eventually('one target is written', async () => await countOf(both) === 1)
    await Promise.all([both, people].map(async one => await one.erase([0], { delayMs: 0 })))
    let isBothGone = false
    const bothGone = both.erasures.gone().then(() => {
      isBothGone = true
    })

    await people.erasures.gone()
    expect([isBothGone, (await operator.transactions.list()).length]).to.deep.equal([false, 1])
    await huge.remove({ graceMs: 0 })
    await Promise.all([committing, bothGone])
  })

  it('has its transaction aborted if it has lost a permission before the commit', async () => {
    const stream = await operator.createStream('ledger', SMALL)
    const one = await producer('job', 'ledger')
    await one.produce('ledger', ['x'])
    await operator.access.revoke({ subject: ANONYMOUS, streams: 'ledger' })

    expect([await one.end('commit'), await one.end('abort')])
      .to.deep.equal([KAFKA.topicAuthorizationFailed, KAFKA.none])
    expect(await countOf(stream)).to.equal(0)
  })

  it('gets no transactional id and no group by creating a stream with that name', async () => {
    await operator.createStream('invoices', SMALL)
    const one = await producer('billing', 'invoices')
    await limited('billing')
    await tenant.access.grant({ subject: tenant.peerId, rights: ['append', 'admin'], streams: 'billing' })

    expect(await failureOf(tenant.transactions.abort('billing'))).to.be.instanceOf(NotAllowedError)
    expect(await failureOf(tenant.access.grant({ subject: tenant.peerId, rights: ['join'], streams: 'billing' })))
      .to.be.instanceOf(NotAllowedError)
    expect(await one.end('commit')).to.equal(KAFKA.none)
  })

  it("can't take a coordinator's ids with empty transactions", async () => {
    await limited('empty')
    const [calls, peer] = [tenant.context.connector.dialer(TRANSACTION), tenant.peers[0]!]
    const coordinator = await calls.findCoordinator(peer, coordinatorOf('job'), giveUpSignal())
    const request = { coordinator, name: 'ab'.repeat(16), call: 1, targets: [] }

    expect(
      await failureOf(
        callMaster(
          tenant.context,
          coordinator,
          async (calls, peer, signal) => await calls.commitTransaction(peer, request, signal)
        )
      )
    ).to.be.instanceOf(InvalidArgumentError)
  })

  it('can only hold the compaction of a stream that it may read, and is named as its holder', async () => {
    const stream = await operator.createStream('held', { ...SMALL, compact: true })
    await operator.access.grant({ subject: tenant.peerId, rights: ['observe'], streams: '*' })
    const { first } = (await tenant.openStream('held')).parts
    expect(await failureOf(holdCompaction(first, false, giveUpSignal()))).to.be.instanceOf(NotAllowedError)

    await operator.access.grant({ subject: tenant.peerId, rights: ['read'], streams: 'held' })
    await holdCompaction(first, false, giveUpSignal())
    const request = { stream: stream.id, nonce: 'ab'.repeat(16) }
    const calls = operator.context.connector.dialer(COMPACTION)
    expect(await failureOf(calls.compactStream(operator.peers[0]!, request, giveUpSignal())))
      .to.be.instanceOf(BusyError).with.property('message').that.contains(tenant.peerId)
  })
})
