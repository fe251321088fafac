import { expect } from 'chai'
import { backup, restore } from '../../src/features/backup/index.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Stream } from '../../src/api/surface.js'

const BACKUP = '/virtual/backup'
const NODES = 2
const PARTITIONS = 6
/** With one copy, each partition has a node that could only learn of its next segment from an announcement. */
const SETTINGS = { content: 'records', replication: 1, partitions: PARTITIONS } as const
const ALL_INDEXED = Array.from({ length: PARTITIONS }, () => true)
const WITHOUT_GOSSIP = { gossipLoss: 1 }

describe('a client whose first node has missed announcements', () => {
  let cluster: VirtualCluster

  afterEach(async () => {
    await cluster.stop()
  })

  async function expectAltered (stream: Stream): Promise<void> {
    await stream.alter({ keyIndex: true })
    for (const nodes of [[0, 1], [1, 0]]) {
      const client = await cluster.connect(nodes)
      const opened = await client.openStream(stream.name)
      expect(opened.partitions.map(({ settings }) => settings.keyIndex)).to.deep.equal(ALL_INDEXED)

      const { partitions } = await opened.info()
      expect(partitions.map(({ settings }) => settings.keyIndex)).to.deep.equal(ALL_INDEXED)
    }
  }

  it('gets the current settings of partitions that were only just created', async () => {
    cluster = await VirtualCluster.start(NODES, WITHOUT_GOSSIP)
    const client = await cluster.operator()

    await expectAltered(await client.createStream('orders', SETTINGS))
  })

  it('keeps the settings that it knows while no shard answers', async () => {
    cluster = await VirtualCluster.start(3, WITHOUT_GOSSIP)
    const client = await cluster.operator()
    const orders = await client.createStream('orders', SETTINGS)
    await orders.alter({ keyIndex: true })
    cluster.killNode(2)

    const { partitions } = await client.openStream('orders')
    expect(partitions.map(({ settings }) => settings.keyIndex)).to.deep.equal(ALL_INDEXED)
  })

  it('gets the current settings although that node only has an older segment', async () => {
    cluster = await VirtualCluster.start(NODES)
    const store = cluster.world.bucket.newMemory()
    const unmount = mountStore(BACKUP, store)
    try {
      const old = await cluster.operator()
      const original = await old.createStream('orders', SETTINGS)
      // This seals a segment in each partition. The restore spreads these segments over both nodes.
      await original.alter({ segmentBytes: 16 * 1024 * 1024 })
      await backup(old, BACKUP)
      cluster = await cluster.replace(store, WITHOUT_GOSSIP)
      const client = await cluster.operator()
      await restore(client, BACKUP)

      await expectAltered(await client.openStream('orders'))
    } finally {
      unmount()
    }
  })
})
