import { expect } from 'chai'
import { VirtualCluster } from './virtual-cluster.js'
import type { Stream } from '../../src/api/surface.js'

const HOUR_MS = 3_600_000

describe("a stream's master that has just started", () => {
  let cluster: VirtualCluster
  let stream: Stream
  let master: number

  beforeEach(async () => {
    cluster = await VirtualCluster.start(3)
    const client = await cluster.connect()
    stream = await client.createStream('orders', { replication: 1 })
    await stream.append('before')
    const { peerId } = await cluster.masterOf(client, stream)
    master = [0, 1, 2].find(index => cluster.node(index).peerId === peerId)!
    await cluster.stopNode(master)
  })
  afterEach(async () => {
    await cluster.stop()
  })

  it('gives its first record the time of most nodes, although its own clock is hours ahead', async () => {
    cluster.world.machines[master]!.wall.offsetMicros = 5 * HOUR_MS * 1000
    const appending = stream.append('after')
    await cluster.startNode(master)
    const { timestamp } = await stream.fetch((await appending).token)

    expect(timestamp / 1000).to.be.closeTo(cluster.now(), 1_000)
  })

  it('gives its first seal the time of most nodes too, which the later records would keep', async () => {
    cluster.world.machines[master]!.wall.offsetMicros = 5 * HOUR_MS * 1000
    const altering = stream.alter({ segmentBytes: 32 * 1024 * 1024 })
    await cluster.startNode(master)
    await altering
    const { timestamp } = await stream.fetch((await stream.append('after')).token)

    expect(timestamp / 1000).to.be.closeTo(cluster.now(), 1_000)
  })

  it("only lets the first append wait if it can't reach the other nodes", async () => {
    const own = cluster.file.nodes[master]!.peerId
    cluster.file.nodes.filter(({ peerId }) => peerId !== own).forEach(({ peerId }) => {
      cluster.world.network.cut(own, peerId)
    })
    await cluster.startNode(master)
    await stream.append('first')
    const beganMs = cluster.now()
    await stream.append('second')

    expect(cluster.now() - beganMs).to.be.below(100)
  })
})
