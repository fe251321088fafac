/** New streams get their shards on the nodes that aren't draining, and only there. */
import { expect } from 'chai'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client } from '../../src/api/surface.js'

describe('a cluster with a draining node', () => {
  let cluster: VirtualCluster
  let client: Client
  let draining: string

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3)
    client = await cluster.operator()
    draining = cluster.node(2).peerId
    await client.cluster.drain(draining, { acceptFewerCopies: true })
    await cluster.sleep(5_000)
  })

  afterEach(async () => {
    await cluster.stop()
  })

  for (const partitions of [1, 2]) {
    it(`creates a stream that wants more copies than nodes remain, with the partition count ${partitions}`, async () => {
      const orders = await client.createStream('orders', { content: 'bytes', replication: 3, partitions })
      await orders.append('one')
      expect(cluster.pathsOf(2, orders.id)).to.deep.equal([])

      await client.cluster.resume(draining)
      await cluster.sleep(30_000)
      const [count] = await client.countCopies({ streams: [orders.id] })
      expect(count).to.have.property('copies', 3)
    })
  }

  it("doesn't create partitions on that node, even if their creator has chosen it before the drain", async () => {
    for (const { life } of cluster.world.machines) {
      const { placement, members } = life!.core!.runtime
      const { peerId, zone, incarnation } = members.cells().find(cell => cell.peerId === draining)!
      const assignNew = placement.assignNew.bind(placement)
      placement.assignNew = async names => {
        placement.assignNew = assignNew
        return names.map(() => [{ peerId, zone, incarnation }])
      }
    }

    const orders = await client.createStream('orders', { content: 'bytes', replication: 1, partitions: 2 })
    const first = cluster.world.machines[0]!.life!.core!.runtime.catalog.firstSegmentOf(orders.id)!
    expect(first.descriptor.shards.map(({ peerId }) => peerId)).not.to.include(draining)
  })
})
