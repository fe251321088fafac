import { expect } from 'chai'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { errorsIn, quotaChange } from '../features/kafka/acl-client.js'
import { batchOf, recordsOf } from '../features/kafka/raw-client.js'
import { TransactionalClient } from '../features/kafka/transactional-client.js'
import { connectKafka, virtualBrokers } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import { ANONYMOUS } from '../../src/access/users.js'
import type { Client } from '../../src/api/surface.js'
import type { PlainEntity } from '../features/kafka/acl-client.js'
import type { RawClient } from '../features/kafka/raw-client.js'

const RATE = 10_000
/** one record uses a quota up for four seconds */
const VALUE = 'x'.repeat(5 * RATE)

describe('a quota for a client id', () => {
  let cluster: VirtualCluster
  let operator: Client
  let admin: RawClient

  const alter = async (...entries: object[]): Promise<unknown> =>
    (await admin.ask('AlterClientQuotas', 0, { entries })).entries!.map(({ errorCode }) => errorCode)
  const limit = (entity: PlainEntity): object =>
    quotaChange(entity, { producer_byte_rate: RATE, consumer_byte_rate: RATE })
  async function connectAs (clientId: string): Promise<RawClient> {
    const client = await connectKafka(cluster)
    client.clientId = clientId
    return client
  }
  /** Writes a record on a new connection, and returns how many seconds the request has waited for its quota. */
  async function write (clientId: string): Promise<number> {
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: [batchOf([VALUE])] }] }]
    const response = await (await connectAs(clientId)).ask('Produce', 7, { acks: -1, timeoutMs: 30_000, topicData })
    expect(errorsIn(response)).to.deep.equal([])
    return Math.round(response.throttleTimeMs! / 1000)
  }
  /** Fetches the first record on a new connection, and returns the number of records in the response. */
  async function read (clientId: string): Promise<number> {
    const topics = [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
    const { responses } = await (await connectAs(clientId)).ask('Fetch', 4, { maxWaitMs: 0, maxBytes: 1, topics })
    return recordsOf(responses![0]!.partitions![0]!.records).records.length
  }
  async function start (): Promise<void> {
    cluster = await VirtualCluster.start(1, { closed: true, kafka: gatewayWithSockets })
    operator = await cluster.operator()
    for (const subject of [ANONYMOUS, '@nodes']) {
      await operator.access.grant({ subject, rights: ['admin'], streams: '*' })
    }
    await operator.createStream('orders', { content: 'records' })
    admin = await connectKafka(cluster)
  }

  afterEach(async () => {
    await cluster.stop()
  })

  it('limits the writes and reads of all connections with this id, and of no others', async () => {
    await start()
    expect(await alter(limit({ 'client-id': 'slow' }))).to.deep.equal([0])

    expect([await write('slow'), await write('free'), await write('free'), await write('slow')])
      .to.deep.equal([0, 0, 0, 4])
    expect([await read('slow'), await read('free'), await read('free'), await read('slow')]).to.deep.equal([1, 1, 1, 0])
  })

  it('counts each id separately if it is the default, until it is removed', async () => {
    await start()
    await alter(limit({ 'client-id': null }))
    expect([await write('a'), await write('b'), await write('a')]).to.deep.equal([0, 0, 4])
    await alter(quotaChange({ 'client-id': null }, { producer_byte_rate: null }))

    expect([await write('a'), await write('a')]).to.deep.equal([0, 0])
  })

  it('refuses none of the requests that wait for their turn while earlier requests use it up', async () => {
    await start()
    await alter(quotaChange({ 'client-id': 'slow' }, { producer_byte_rate: 50 * RATE }))
    const client = await connectAs('slow')
    const topicData = [{ name: 'orders', partitionData: [{ index: 0, records: [batchOf([VALUE.repeat(4)])] }] }]
    const responses = await Promise.all(
      Array.from({ length: 12 }, async () => await client.ask('Produce', 7, { acks: -1, timeoutMs: 30_000, topicData }))
    )

    expect(responses.flatMap(errorsIn)).to.deep.equal([])
  })

  it('counts the records of a transaction', async () => {
    await start()
    await alter(limit({ 'client-id': null }))
    const producer = new TransactionalClient(virtualBrokers(cluster), 'id')
    await producer.init()
    await producer.add('orders')
    await producer.produce('orders', [VALUE])

    expect(await write('')).to.equal(4)
  })

  it('is listed, and is removed with its user', async () => {
    await start()
    const entities = [
      { 'client-id': 'app' },
      { user: null, 'client-id': null },
      { user: 'billing' },
      { user: 'billing', 'client-id': 'app' }
    ]
    await alter(...entities.map(limit))
    const listed = async (): Promise<unknown> =>
      (await operator.users.list()).map(({ name, clientId, isShared }) => [name, clientId, isShared === true])
    const others = [[undefined, '', false], [undefined, 'app', true]]
    expect(await listed()).to.deep.equal([...others, ['billing', undefined, false], ['billing', 'app', false]])
    await operator.users.remove('billing')

    expect(await listed()).to.deep.equal(others)
  })

  it('writes nothing if it is unchanged', async () => {
    await start()
    const catalog = await operator.openPartition((await operator.cluster.catalog()).cluster)
    await alter(limit({ 'client-id': 'app' }))
    const { height } = await catalog.tail({ fresh: true })
    await alter(limit({ 'client-id': 'app' }), quotaChange({ user: 'unknown' }, { producer_byte_rate: null }))

    expect((await catalog.tail({ fresh: true })).height).to.equal(height)
  })

  it('survives a restart', async () => {
    await start()
    expect(await alter(limit({ 'client-id': 'slow' }))).to.deep.equal([0])
    await cluster.stopNode(0)
    await cluster.startNode(0)
    await (await operator.openStream('orders')).append({ value: 'the stream has a master' })

    expect([await write('slow'), await write('slow')]).to.deep.equal([0, 4])
  })
})
