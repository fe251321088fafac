/** With an even number of nodes, the sealed segments of the catalog have more holders than the open one has shards. */
import { expect } from 'chai'
import { eventually } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'

describe('a cluster of five nodes', () => {
  let cluster: VirtualCluster

  afterEach(async () => {
    await cluster.stop()
  })

  it('shrinks to one node, by draining and removing the others in turn', async () => {
    cluster = await VirtualCluster.start(5, { gossipLoss: 1 })
    const client = await cluster.operator()
    const orders = await client.createStream('orders', { content: 'bytes' })
    await orders.append('one')

    for (const { peerId } of cluster.file.nodes.slice(1)) {
      await client.cluster.drain(peerId, { acceptFewerCopies: true })
      await eventually('the node has drained', async () => (await client.cluster.needed(peerId)).length === 0)
      await client.cluster.remove(peerId)
    }

    expect((await client.cluster.nodes()).map(({ peerId }) => peerId)).to.deep.equal([cluster.file.nodes[0]!.peerId])
    expect((await collect(orders.stream({ fresh: true }))).map(block => block.text())).to.deep.equal(['one'])
  })
})
