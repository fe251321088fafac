/** A locked topic has no master. Kafka's consumers must find it anyway, also through nodes that have no copy of it. */
import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { recordsOf } from '../features/kafka/raw-client.js'
import { connectKafka } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'

const NODES = [0, 1, 2, 3]
/** After this time, no node relies on the last announcement of the topic's former master. */
const FORGOTTEN_MS = 120_000

describe('a locked topic with a single copy', () => {
  let cluster: VirtualCluster
  let holder: number

  /** Returns the values at the leader that a node names. */
  async function valuesThrough (node: number): Promise<string[]> {
    const asked = await connectKafka(cluster, node)
    const metadata = await asked.ask('Metadata', 9, { topics: [{ name: 'orders' }] })
    asked.close()
    const { leaderId = -1 } = metadata.topics![0]!.partitions![0]!
    expect(leaderId, `the leader according to node ${node}`).to.not.equal(-1)
    const leader = await connectKafka(cluster, leaderId - 1)
    const topics = [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }]
    const { responses } = await leader.ask('Fetch', 11, { topics })
    leader.close()

    return recordsOf(responses![0]!.partitions![0]!.records).records.map(({ value }) => value)
  }

  /** Returns the sizes that these nodes report for their replicas. */
  async function sizesOn (nodes: readonly number[]): Promise<number[]> {
    const sizes: number[] = []
    for (const node of nodes) {
      const kafka = await connectKafka(cluster, node)
      const { results } = await kafka.ask('DescribeLogDirs', 4, { topics: [{ topic: 'orders', partitions: [0] }] })
      kafka.close()
      sizes.push(...results![0]!.topics!.map(({ partitions }) => partitions![0]!.partitionSize!))
    }

    return sizes
  }

  before(async () => {
    cluster = await VirtualCluster.start(NODES.length, { kafka: gatewayWithSockets })
    const operator = await cluster.operator()
    const orders = await operator.createStream('orders', { content: 'records', replication: 1 })
    await orders.append({ value: 'last' })
    holder = cluster.indexOf((await cluster.masterOf(operator, orders)).peerId)
    await orders.lock()
    await cluster.sleep(FORGOTTEN_MS)
  })
  after(async () => {
    await cluster.stop()
  })

  it('is read through every node', async () => {
    for (const node of NODES) {
      expect(await valuesThrough(node)).to.deep.equal(['last'])
    }
  })

  it('has its size in the log directory of its node', async () => {
    const operator = await cluster.operator()
    const { bytes } = await (await operator.openStream('orders')).size()

    expect(await sizesOn(NODES)).to.deep.equal([bytes])
  })

  it('is read through every node after its copy has moved', async () => {
    const operator = await cluster.operator()
    const { peerId } = cluster.file.nodes[holder]!
    await operator.cluster.drain(peerId, { acceptFewerCopies: true })
    await eventually(
      'the node is removed',
      async () => await operator.cluster.remove(peerId).then(() => true, () => false)
    )
    cluster.killNode(holder)
    await cluster.sleep(10_000)

    const others = NODES.filter(node => node !== holder)
    for (const node of others) {
      expect(await valuesThrough(node)).to.deep.equal(['last'])
    }
    expect(await sizesOn(others)).to.have.length(1)
  })
})
