/** A node that is down isn't removed without `acceptLoss` while it has the only copy of something. */
import { expect } from 'chai'
import { backup, restore } from '../../src/features/backup/index.js'
import { mountStore } from '../cluster/memory-directory.js'
import { failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client } from '../../src/api/surface.js'

describe('the removal of a dead node with the only copy of a stream', () => {
  let cluster: VirtualCluster
  let client: Client
  let id: string

  beforeEach(async () => {
    cluster = await VirtualCluster.start(4, { gossipLoss: 1 })
    client = await cluster.operator()
    const orders = await client.createStream('orders', { replication: 1 })
    await orders.append('one')
    id = orders.id
  })

  afterEach(async () => {
    await cluster.stop()
  })

  /** Kills the node that has the stream, and returns its name. */
  async function killHolder (): Promise<string> {
    await cluster.sleep(3_000)
    const index = [0, 1, 2, 3].find(index => cluster.pathsOf(index, id).length > 0)!
    cluster.killNode(index)
    await cluster.sleep(5_000)

    return `node-${index + 1}`
  }

  it('is refused if the stream is locked, and was restored from a backup', async () => {
    const location = '/virtual/backup'
    const store = cluster.world.bucket.newMemory()
    const unmount = mountStore(location, store)
    try {
      await (await client.openStream('orders')).lock()
      await backup(client, location)
      cluster = await cluster.replace(store, { gossipLoss: 1 })
      client = await cluster.operator()
      await restore(client, location)
    } finally {
      unmount()
    }

    const removal = client.cluster.remove(await killHolder(), { force: true })
    expect(await failureOf(removal)).to.have.property('name', 'NodeLossError')
  })

  it("isn't completed by a takeover, although no other node knows where the stream has moved", async () => {
    const first = [0, 1, 2, 3].find(index => cluster.pathsOf(index, id).length > 0)!
    const [last, ...others] = [0, 1, 2, 3].filter(index => index !== first) as [number, ...number[]]
    for (const index of [...others, first]) {
      await client.cluster.drain(`node-${index + 1}`)
      await cluster.sleep(10_000)
    }
    const orders = await client.openStream('orders')
    await orders.append('trimmed')
    await orders.trim({ before: 'end' })
    // All nodes prove this seal, so none of them lists the stream in order to copy a trimmed segment.
    await orders.alter({ compression: 'zstd' })
    await orders.append('two')
    await cluster.sleep(3_000)
    for (const index of others) {
      await client.cluster.resume(`node-${index + 1}`)
    }
    await cluster.sleep(30_000)
    await client.cluster.remove(`node-${first + 1}`)
    const { peerId } = cluster.node(last)
    cluster.killNode(last)
    for (const index of others) {
      await cluster.stopNode(index)
      await cluster.startNode(index)
    }
    await cluster.sleep(5_000)

    await cluster.joinNode(`node-${last + 1}`, client)
    await cluster.sleep(30_000)
    const needed = await client.cluster.needed(peerId)
    expect(needed.map(({ name, segment }) => [name, segment])).to.deep.equal([['orders', undefined]])
  })

  it('is refused while the removed stream can still be undeleted', async () => {
    await client.removeStream('orders', { graceMs: 60_000 })
    const node = await killHolder()
    expect(await failureOf(client.cluster.remove(node, { force: true }))).to.have.property('name', 'NodeLossError')

    await cluster.sleep(120_000)
    await client.cluster.remove(node, { force: true })
  })
})
