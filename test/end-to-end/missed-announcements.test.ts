import { expect } from 'chai'
import { signerOf } from '../../src/transport/keys.js'
import { eventually } from '../cluster/eventually.js'
import { restoredCluster } from '../cluster/restored-cluster.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { KafkaClient } from '../sequences/kafka-client.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import type { Stream } from '../../src/api/surface.js'

const NODES = 2
const PARTITIONS = 6
/** With one copy, each partition has a node that could only learn of its next segment from an announcement. */
const SETTINGS = { content: 'records', replication: 1, partitions: PARTITIONS } as const
const ALL_INDEXED = Array.from({ length: PARTITIONS }, () => true)
/** After this time, in ms, the gateway no longer takes a topic's leader from its genesis. */
const NEW_TOPIC_MS = 10_000
const WITHOUT_GOSSIP = { gossipLoss: 1 }

describe('a client whose first node has missed announcements', () => {
  let cluster: VirtualCluster

  afterEach(async () => {
    await cluster.stop()
  })

  /** Prepares a stream, and restores it on new nodes. That spreads its sealed segments over all of them. */
  async function restoredAfter (nodes: number, prepare: (stream: Stream) => Promise<void>): Promise<Stream> {
    cluster = await VirtualCluster.start(nodes)
    const old = await cluster.operator()
    await prepare(await old.createStream('orders', SETTINGS))
    cluster = await restoredCluster(cluster, WITHOUT_GOSSIP)
    const client = await cluster.operator()

    return await client.openStream('orders')
  }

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
    const restored = await restoredAfter(NODES, async stream => await sealSegments(stream, 1))

    await expectAltered(restored)
  })

  it("learns a Kafka topic's leader from the node that has handed the topic over", async () => {
    cluster = await VirtualCluster.start(NODES, { ...WITHOUT_GOSSIP, kafka: gatewayWithSockets })
    const client = await cluster.operator()
    await client.createStream('orders', { content: 'records', replication: 1 })
    await cluster.sleep(NEW_TOPIC_MS)
    const kafka = new KafkaClient(cluster, signerOf(cluster.operatorKey))
    // Each call asks the next node.
    const leader = async (): Promise<number | undefined> => (await kafka.describe('orders'))[0]!.leader
    const next = 1 - (await leader())!
    await kafka.reassign('orders', 0, [next])
    await eventually('one node names the next leader', async () => await leader() === next)

    expect([await leader(), await leader()]).to.deep.equal([next, next])
  })

  it('reads a locked table by key although most nodes only have its older segments', async () => {
    const keys = Array.from({ length: 4 * PARTITIONS }, (_, index) => `key-${index}`)
    const restored = await restoredAfter(3, async stream => {
      await stream.alter({ keyIndex: true })
      await sealSegments(stream, 4)
      await Promise.all(keys.map(async key => await stream.append({ key, value: key })))
      await stream.lock()
    })

    const blocks = await restored.table().getMany(keys)
    expect(blocks.map(block => block?.text())).to.deep.equal(keys)
  })
})

/** Seals segments in each partition, by changing a setting. */
async function sealSegments (stream: Stream, count: number): Promise<void> {
  for (let index = 0; index < count; index++) {
    await stream.alter({ segmentBytes: (16 + index) * 1024 * 1024 })
  }
}
