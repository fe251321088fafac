/** Every way of reading counts against the reader's rate. One record of these tests uses it up for minutes. */
import { expect } from 'chai'
import { QuotaError } from '../../src/base/errors.js'
import { ANONYMOUS } from '../../src/access/users.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { recordsOf } from '../features/kafka/raw-client.js'
import { connectKafka } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import type { Client, Stream } from '../../src/api/surface.js'

const LARGE = 'x'.repeat(900_000)
const quota = { bytesPerSecond: 5_000 }

describe('a quota for reads', () => {
  let cluster: VirtualCluster
  let operator: Client

  before(async () => {
    cluster = await VirtualCluster.start(1, { closed: true, kafka: gatewayWithSockets })
    operator = await cluster.operator()
    for (const [name, partitions] of [['prices', 1], ['spread', 2]] as const) {
      const stream = await operator.createStream(name, { compact: true, partitions })
      await stream.table().put('large', LARGE)
      await stream.compact()
      await stream.table().put('small', 'x')
    }
  })
  after(async () => {
    await cluster.stop()
  })

  async function readFirst (stream: Stream): Promise<void> {
    for await (const block of stream.stream()) {
      if (block.text() === LARGE) {
        return
      }
    }
  }

  const WAYS: Record<string, readonly [name: string, read: (stream: Stream) => Promise<unknown>]> = {
    'the survivors of a compaction': ['prices', readFirst],
    'the survivors of a partition': ['spread', readFirst],
    "a table's value": ['prices', async stream => await stream.table().get('large')],
    "a table's view": ['prices', async stream => await (await stream.table().view()).close()],
    'the proof of a survivor': ['prices', async stream => await stream.prove({ height: 0 })]
  }

  for (const [what, [name, read]] of Object.entries(WAYS)) {
    it(`counts ${what}`, async () => {
      const reader = await cluster.connect(undefined, { deadlineMs: 3_000 })
      await operator.access.grant({ subject: reader.peerId, rights: ['read'], streams: name, quota })
      const stream = await reader.openStream(name)

      const err = await failureOf(read(stream).then(async () => await stream.table().get('small')))
      expect([err, err.cause].some(one => one instanceof QuotaError), String(err)).to.equal(true)
    })
  }

  it('counts the survivors that a Kafka consumer fetches', async () => {
    await operator.access.grant({ subject: ANONYMOUS, rights: ['read'], streams: 'prices', quota })
    const kafka = await connectKafka(cluster)
    const fetch = async (): Promise<number | undefined> => {
      const topics = [{ topic: 'prices', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
      const { responses } = await kafka.ask('Fetch', 4, { maxWaitMs: 0, maxBytes: 1, topics })
      const { errorCode, records } = responses![0]!.partitions![0]!
      return errorCode === KAFKA.none ? recordsOf(records).records.length : undefined
    }

    try {
      await eventually('the first record is served', async () => await fetch() === 1)
      expect(await fetch()).to.equal(0)
    } finally {
      kafka.close()
    }
  })

  it("limits the clients of a stream that a node's key has created, if its admin grants it to everyone", async () => {
    await operator.access.grant({ subject: '@nodes', rights: ['create'], streams: 'of-node' })
    const admin = await cluster.connect()
    await cluster.node(0).client().createStream('of-node', { keyIndex: true, replication: 1, admins: [admin.peerId] })
    await (await operator.openStream('of-node')).table().put('a', LARGE)
    await admin.access.grant({ subject: '*', rights: ['read'], streams: 'of-node', quota })
    const reader = await cluster.connect(undefined, { deadlineMs: 3_000 })
    const table = (await reader.openStream('of-node')).table()
    await table.get('a')

    expect(await failureOf(table.get('a'))).to.include({ name: 'QuotaError', subject: '*' })
  })

  it("doesn't hold up the nodes' own work if everyone has it, and still limits clients", async () => {
    const stream = await operator.createStream('public', { compact: true })
    for (const key of 'abca') {
      await stream.table().put(key, LARGE)
    }
    await operator.access.grant({ subject: '*', rights: ['read', 'append'], streams: '*', quota })
    const reader = await cluster.connect(undefined, { deadlineMs: 3_000 })
    const table = (await reader.openStream('public')).table()
    await table.get('a')
    const startMs = cluster.now()

    await stream.table().put('d', 'x', { id: 'first' })
    await stream.compact()
    expect(cluster.now() - startMs).to.be.below(5_000)
    expect(await failureOf(table.get('a'))).to.include({ name: 'QuotaError', subject: '*' })
  })
})
