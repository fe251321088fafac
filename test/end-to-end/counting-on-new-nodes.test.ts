/** A node that is behind in the catalog doesn't leave streams out of a count of copies. */
import { expect } from 'chai'
import { REDUNDANCY } from '../../src/protocols/redundancy/calls.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

describe('a node that has just joined', () => {
  let cluster: VirtualCluster

  afterEach(async () => {
    await cluster.stop()
  })

  it('counts the copies of the streams that were created before', async () => {
    cluster = await VirtualCluster.start(3)
    const client = await cluster.operator()
    const orders = await client.createStream('orders', { content: 'bytes' })

    const { peerId } = await cluster.joinNode('node-4', client)
    const { countCopies } = client.context.connector.dialer(REDUNDANCY)
    const counting = countCopies({ peerId, addresses: [] }, { streams: [orders.id] }, cluster.time.clock.timeout(5_000))
    const counts = await cluster.time.within('the count', counting)
    expect(counts.map(({ name }) => name)).to.deep.equal(['orders'])
  })

  it('needs no master of the catalog to count the streams that it knows', async () => {
    cluster = await VirtualCluster.start(3)
    const client = await cluster.operator()
    const orders = await client.createStream('orders', { content: 'bytes' })
    const removed = await client.createStream('removed', { content: 'bytes' })
    await client.removeStream('removed', { graceMs: 600_000 })
    await cluster.joinNode('node-4', client)
    await client.status() // The client learns of the new node.
    await cluster.sleep(3_000)
    for (const index of [0, 1, 2]) {
      cluster.killNode(index)
    }
    await cluster.sleep(5_000)

    const counts = await client.countCopies({ streams: [cluster.file.cluster, orders.id, removed.id] })
    expect(counts.find(({ name }) => name === 'orders')).to.have.property('copies', 0)
  })
})
