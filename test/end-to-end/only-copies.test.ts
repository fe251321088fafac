/** A node isn't removed without `acceptLoss` while it has the only copy of something. */
import { expect } from 'chai'
import { idToHash } from '../../src/chain/index.js'
import { isPlacedOn } from '../../src/placement/holders.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { restoredCluster } from '../cluster/restored-cluster.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { VirtualOptions } from '../cluster/virtual-cluster.js'

describe('the removal of a dead node with the only copy of a stream', () => {
  let cluster: VirtualCluster
  let client: Client
  let id: string

  beforeEach(async () => {
    cluster = await VirtualCluster.start(4, { gossipLoss: 1 })
    client = await cluster.operator()
    const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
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

  it('is refused if the stream is locked and restored from a backup, even after the stream is removed', async () => {
    await (await client.openStream('orders')).lock()
    cluster = await restoredCluster(cluster, { gossipLoss: 1 })
    client = await cluster.operator()

    const node = await killHolder()
    expect(await failureOf(client.cluster.remove(node, { force: true }))).to.have.property('name', 'NodeLossError')
    await client.removeStream('orders', { graceMs: 60_000 })
    expect(await failureOf(client.cluster.remove(node, { force: true }))).to.have.property('name', 'NodeLossError')
  })

  it("isn't completed by a takeover, although no other node knows where the stream has moved", async () => {
    const first = [0, 1, 2, 3].find(index => cluster.pathsOf(index, id).length > 0)!
    const [last, ...others] = [0, 1, 2, 3].filter(index => index !== first) as [number, ...number[]]
    for (const index of [...others, first]) {
      await client.cluster.drain(`node-${index + 1}`, { acceptFewerCopies: true })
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

describe('a node with the only copy of a stream', () => {
  let cluster: VirtualCluster
  let client: Client

  afterEach(async () => {
    await cluster.stop()
  })

  const peerOf = (index: number): string => cluster.file.nodes[index]!.peerId

  /** Continues a stream on these nodes, as a reassignment does. */
  async function assign (stream: Stream, nodes: readonly number[]): Promise<void> {
    const { catalogStream, heads } = cluster.world.machines[1]!.life!.core!.runtime
    const peers = nodes.map(peerOf)
    await catalogStream.submit({ shardsAssigned: { streamId: idToHash(stream.id), peers } })
    await stream.alter({ replication: nodes.length })
    await eventually('the stream has moved', () => isPlacedOn(heads.of(stream.id)!.descriptor.shards, peers))
  }

  async function start (count: number, options: VirtualOptions): Promise<void> {
    cluster = await VirtualCluster.start(count, { gossipLoss: 1, ...options })
    client = await cluster.operator()
    await client.access.grant({ subject: '@nodes', rights: ['admin'], streams: '*' })
  }

  it("isn't removed while it is down, if the only shard that answers has missed the stream's move to it", async () => {
    await start(6, { repairDelayMs: 3_600_000 })
    for (const index of [1, 2, 5]) {
      await client.cluster.drain(peerOf(index), { acceptFewerCopies: true })
    }
    const orders = await client.createStream('orders', { content: 'bytes' })
    for (const index of [1, 2, 5]) {
      await client.cluster.resume(peerOf(index))
    }
    await orders.append('old', { ack: 'all' })
    await cluster.sleep(3_000)
    cluster.killNode(0)
    await assign(orders, [5])
    await orders.append('only there')
    for (const index of [1, 2, 3, 4, 5]) {
      cluster.killNode(index)
    }
    await Promise.all([0, 1, 2].map(async index => await cluster.startNode(index)))
    await cluster.sleep(5_000)

    const needed = await client.cluster.needed(peerOf(5))
    expect(needed.filter(({ isLost }) => isLost).map(({ name, segment }) => [name, segment]))
      .to.deep.equal([['orders', undefined]])
    expect(await failureOf(client.cluster.remove(peerOf(5), { force: true }))).to.have.property('name', 'NodeLossError')
  })

  it('is still needed if all other nodes are draining or lost', async () => {
    await start(4, { lostAfterMs: 2_000 })
    const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
    await assign(orders, [0])
    await orders.append('one')
    await orders.lock()
    cluster.killNode(3)
    await eventually('a node is lost', async () => (await client.cluster.nodes()).some(({ lost }) => lost != null))
    for (const index of [1, 2, 0]) {
      await client.cluster.drain(peerOf(index), { acceptFewerCopies: true })
    }

    const needed = await client.cluster.needed(peerOf(0))
    expect(needed.findLast(({ name }) => name === 'orders')).to.include({ copies: 0, wanted: 1, isLost: true })
  })

  it("isn't removed by force together with the node that has the other copy", async () => {
    await start(5, {})
    const orders = await client.createStream('orders', { content: 'bytes', replication: 2 })
    await assign(orders, [3, 4])
    await orders.append('only there')
    await orders.lock()
    await cluster.sleep(3_000)

    await Promise.allSettled([3, 4].map(async index => await client.cluster.remove(peerOf(index), { force: true })))

    const nodes = await client.cluster.nodes()
    expect(nodes.map(({ draining }) => draining)).to.deep.equal(Array(4).fill(undefined))
    const blocks = await collect(orders.stream({ follow: false }))
    expect(blocks.map(block => block.text())).to.deep.equal(['only there'])
  })

  it("isn't removed by force while the other copy is on a draining node, and the error says so", async () => {
    await start(5, {})
    const orders = await client.createStream('orders', { content: 'bytes', replication: 2 })
    await assign(orders, [3, 4])
    await orders.lock()
    await cluster.sleep(3_000)
    await client.cluster.drain(peerOf(4), { acceptFewerCopies: true })

    const failure = await failureOf(client.cluster.remove(peerOf(3), { force: true }))
    expect(failure).to.have.property('name', 'NodeLossError')
    expect(failure).to.have.property('message').that.includes('not counting draining nodes')
  })

  for (const isDraining of [true, false]) {
    it(`isn't removed by force if ${isDraining ? 'an earlier' : "the removal's"} drain is cancelled`, async () => {
      await start(4, {})
      const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
      await assign(orders, [0])
      if (isDraining) {
        await client.cluster.drain(peerOf(3), { acceptFewerCopies: true })
      }
      await cluster.sleep(3_000)
      const remover = await cluster.operator()
      const catalog = remover.admin[2]
      const command = catalog.command.bind(catalog)
      catalog.command = async (change, signal) => {
        if (change.nodeRemoved != null) {
          await client.cluster.resume(peerOf(3))
          await assign(orders, [3])
          await orders.append('only there')
        }
        return await command(change, signal)
      }

      const failure = await failureOf(remover.cluster.remove(peerOf(3), { force: true }))
      expect(failure).to.have.property('name', 'InvalidArgumentError')
      const blocks = await collect(orders.stream({ follow: false }))
      expect(blocks.map(block => block.text())).to.deep.equal(['only there'])
    })
  }

  it('prevents the removal of a drained node while it is cut off, because it may move the stream there', async () => {
    await start(6, {})
    const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
    await assign(orders, [4])
    await orders.append('one')
    await cluster.stopNode(5)
    await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers: [peerOf(5)] } })
    await cluster.sleep(2_000)
    const { network } = cluster.world
    for (const index of [0, 1, 2, 3, 5]) {
      network.cut(peerOf(4), peerOf(index))
      network.cut(peerOf(index), peerOf(4))
    }
    await cluster.startNode(5)
    await client.cluster.drain(peerOf(5), { acceptFewerCopies: true })
    await cluster.sleep(20_000)

    const failure = await failureOf(client.cluster.remove(peerOf(5)))
    expect(failure).to.have.property('name', 'NodeNeededError')
    expect(failure).to.have.property('message').that.includes('orders has').and.includes('no answer from node-5')

    network.healAll()
    // The master finishes the seal that it has begun. For a moment, that segment has no copy that a removal can count.
    await cluster.sleep(5_000)
    await eventually('the node has drained', async () => (await client.cluster.needed(peerOf(5))).length === 0)
    await client.cluster.remove(peerOf(5))
    cluster.killNode(5)
    await orders.append('two')
    const blocks = await collect(orders.stream({ follow: false }))
    expect(blocks.map(block => block.text())).to.deep.equal(['one', 'two'])
  })

  it('keeps the drain of another operator if a forced removal is refused', async () => {
    await start(4, {})
    const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
    await assign(orders, [0])
    await cluster.sleep(3_000)
    const remover = await cluster.operator()
    const catalog = remover.admin[2]
    const command = catalog.command.bind(catalog)
    catalog.command = async (change, signal) => {
      if (change.nodeDraining != null) {
        await assign(orders, [3])
        await orders.lock()
        await client.cluster.drain(peerOf(3), { acceptFewerCopies: true })
      }
      return await command(change, signal)
    }

    expect(await failureOf(remover.cluster.remove(peerOf(3), { force: true }))).to.have.property(
      'name',
      'NodeLossError'
    )
    const nodes = await client.cluster.nodes()
    expect(nodes.filter(({ draining }) => draining != null).map(({ peerId }) => peerId)).to.deep.equal([peerOf(3)])
  })

  /** Starts a stream on the fifth node. The fourth node dies when it is asked to open the stream's next segment. */
  async function startWithFailingSuccessor (options: VirtualOptions = {}): Promise<Stream> {
    await start(5, options)
    const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
    await assign(orders, [4])
    await orders.append('one')
    await cluster.sleep(3_000)
    const { peers } = cluster.world.machines[4]!.life!.core!.runtime
    const open = peers.open.bind(peers)
    peers.open = async (peer, request, signal) => {
      if (request.openProof.certificate?.stream === orders.id) {
        peers.open = open
        cluster.killNode(3)
      }
      return await open(peer, request, signal)
    }

    return orders
  }

  it("is only removed with acceptLoss before the stream's next node has opened the next segment", async () => {
    const orders = await startWithFailingSuccessor()
    await assign(orders, [3])
    await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers: [peerOf(1)] } })
    await client.cluster.drain(peerOf(4), { acceptFewerCopies: true })
    await cluster.sleep(10_000)
    expect(await failureOf(client.cluster.remove(peerOf(4)))).to.have.property('name', 'NodeNeededError')
    await client.cluster.remove(peerOf(4), { acceptLoss: true })
    cluster.killNode(4)
    await cluster.startNode(3)

    await orders.append('two')
    const blocks = await collect(orders.stream({ follow: false }))
    expect(blocks.map(block => block.text())).to.deep.equal(['one', 'two'])
  })

  it("is needed until the stream's next node has opened the next segment, if all others are trimmed", async () => {
    const orders = await startWithFailingSuccessor()
    await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers: [peerOf(3)] } })
    await orders.trim({ before: 'end' })
    await client.cluster.drain(peerOf(4), { acceptFewerCopies: true })
    await cluster.sleep(10_000)
    expect(await failureOf(client.cluster.remove(peerOf(4)))).to.have.property('name', 'NodeNeededError')
    expect(await failureOf(client.cluster.remove(peerOf(4), { force: true }))).to.have.property('name', 'NodeLossError')

    await cluster.startNode(3)
    await eventually('the node has drained', async () => (await client.cluster.needed(peerOf(4))).length === 0)
    await client.cluster.remove(peerOf(4))
    cluster.killNode(4)
    await orders.append('two')
    await orders.verify()
  })

  it("keeps a trimmed segment's file until the stream's next node has opened the next segment", async () => {
    const orders = await startWithFailingSuccessor({ trimDelayMs: 1_000 })
    await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers: [peerOf(3)] } })
    await orders.trim({ before: 'end' })
    for (let restarts = 0; restarts < 2; restarts++) {
      await cluster.sleep(10_000)
      await cluster.stopNode(4)
      await cluster.startNode(4)
    }

    await cluster.startNode(3)
    await orders.append('two')
    await orders.verify()
    await eventually('the trimmed files are deleted', () => cluster.pathsOf(4, orders.id).length === 0)
  })

  for (const state of ['up', 'down']) {
    it(`isn't removed by force while it is ${state}, if only it can open the stream's next segment`, async () => {
      await start(5, {})
      const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
      await assign(orders, [4])
      await orders.append('one')
      await cluster.sleep(3_000)
      const { peers } = cluster.world.machines[4]!.life!.core!.runtime
      const open = peers.open.bind(peers)
      peers.open = async (peer, request, signal) => {
        if (request.openProof.certificate?.stream === orders.id) {
          throw new Error('The next node is slow')
        }
        return await open(peer, request, signal)
      }
      await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers: [peerOf(3)] } })
      await orders.trim({ before: 'end' })
      await cluster.sleep(3_000)
      if (state === 'down') {
        cluster.killNode(4)
        await cluster.sleep(3_000)
      }

      const failure = await failureOf(client.cluster.remove(peerOf(4), { force: true }))
      expect(failure).to.have.property('name', 'NodeLossError')
    })
  }

  it("isn't needed for a locked stream whose last shard is down, once that segment has another copy", async () => {
    await start(5, { trimDelayMs: 3_600_000 })
    const orders = await client.createStream('orders', { content: 'bytes', replication: 1 })
    await assign(orders, [4])
    await orders.append('one')
    await cluster.sleep(3_000)
    await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers: [peerOf(3)] } })
    await orders.trim({ before: 'end' })
    await orders.append('two')
    await orders.lock()
    await client.admin[2].command({ shardsAssigned: { streamId: idToHash(orders.id), peers: [peerOf(0)] } })
    await cluster.sleep(10_000)
    cluster.killNode(3)
    await cluster.stopNode(4)
    await cluster.startNode(4)
    await client.cluster.drain(peerOf(4), { acceptFewerCopies: true })
    await cluster.sleep(60_000)

    const needed = await client.cluster.needed(peerOf(4))
    expect(needed.map(({ name }) => name)).not.to.include('orders')
  })
})
