/** A node that only has a stream's earlier segments doesn't see the seal that trims them. */
import { expect } from 'chai'
import { TRANSACTION_STREAMS } from '../../src/features/transactions/rules/coordinator-streams.js'
import { eventually } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import type { Client, Stream } from '../../src/api/surface.js'

/** For two minutes after the members have changed, nodes look for changes of their streams by themselves. */
const SETTLE_MS = 130_000

describe('a node from which a stream has moved away, in a cluster that loses all gossip', () => {
  let cluster: VirtualCluster
  let client: Client
  let orders: Stream

  beforeEach(async () => {
    cluster = await VirtualCluster.start(4, { gossipLoss: 1, repairDelayMs: 3_600_000 })
    client = await cluster.operator()
    orders = await client.createStream('orders', { replication: 3, content: 'records' })
  })

  afterEach(async () => {
    await cluster.stop()
  })

  /** Moves a stream away from one of its shards, and returns that shard's node. */
  async function move (stream: Stream): Promise<string> {
    const shardsNow = async (): Promise<string[]> => (await stream.info()).segments.at(-1)!.shards.map(s => s.peerId)
    const formerShard = (await shardsNow())[2]!
    await client.cluster.drain(formerShard, { acceptFewerCopies: true })
    await eventually('the stream has moved', async () => !(await shardsNow()).includes(formerShard))
    await client.cluster.resume(formerShard)
    await cluster.sleep(SETTLE_MS)

    return formerShard
  }

  /** Returns the texts that a new reader gets if it asks a certain node first. */
  async function read (node: string, from: 'start' | number): Promise<string[]> {
    const reader = await (await cluster.connect()).openStream('orders')
    const blocks = await collect(reader.stream({ node, from, follow: false }))

    return blocks.map(block => block.text())
  }

  /** Writes two values of one key, moves the stream in between, and compacts it. Returns the former shard's node. */
  async function overwrite (): Promise<string> {
    await orders.append({ key: 'ada', value: 'old address' }, { ack: 'all' })
    const formerShard = await move(orders)
    await orders.append({ key: 'ada', value: 'new address' })
    await orders.alter({ compact: true })
    await orders.compact()

    return formerShard
  }

  it('serves no trimmed record to a reader that begins at the start', async () => {
    await orders.append({ value: 'old' }, { ack: 'all' })
    const formerShard = await move(orders)
    expect(await read(formerShard, 'start')).to.deep.equal(['old'])
    await orders.trim({ before: 'end' })
    await orders.append({ value: 'new' })

    expect(await read(formerShard, 'start')).to.deep.equal(['new'])
  })

  it('serves no compacted record to a reader that begins at the first height', async () => {
    const formerShard = await overwrite()

    expect(await read(formerShard, 0)).to.deep.equal(['new address'])
  })

  it("deletes a key's compacted values before it states that the key is erased", async () => {
    await overwrite()
    await orders.eraseKey('ada', { delayMs: 0, tombstone: false })
    await orders.erasures.gone()

    expect(cluster.filesWith('old address')).to.deep.equal([])
  })

  it('deletes a compacted segment whose seal it has missed before it states that a key is erased', async () => {
    await orders.append({ key: 'ada', value: 'old address' }, { ack: 'all' })
    const away = [0, 1, 2, 3].findLast(index => cluster.pathsOf(index, orders.id).length > 0)!
    await cluster.stopNode(away)
    await orders.append({ key: 'ada', value: 'new address' })
    await orders.alter({ compact: true })
    await orders.compact()
    await orders.eraseKey('ada', { delayMs: 0, tombstone: false })
    await cluster.sleep(30_000)
    await cluster.startNode(away)
    await orders.erasures.gone()

    expect(cluster.filesWith('old address')).to.deep.equal([])
  })

  it('deletes a compacted segment that it has missed, although a later trim has removed the survivors', async () => {
    await orders.append({ key: 'ada', value: 'old address' }, { ack: 'all' })
    await orders.alter({ compact: true })
    await cluster.sleep(3_000)
    const away = [0, 1, 2, 3].findLast(index => cluster.pathsOf(index, orders.id).length > 0)!
    await cluster.stopNode(away)
    await orders.append({ key: 'ada', value: 'new address' })
    await orders.compact()
    await orders.eraseKey('ada', { delayMs: 0, tombstone: false })
    await cluster.sleep(30_000)
    await orders.trim({ before: 'end' })
    await cluster.startNode(away)
    await orders.erasures.gone()

    expect(cluster.filesWith('old address')).to.deep.equal([])
  })

  it("doesn't rely on its former role just after a pause, when it states that a key is erased", async () => {
    await orders.append({ key: 'ada', value: 'old address' }, { ack: 'all' })
    await orders.alter({ compact: true })
    await cluster.sleep(3_000)
    const { process, core } = cluster.world.machines.map(({ life }) => life!)
      .find(life => life.core!.runtime.shards.tail(orders.id)?.role === 'master')!
    process.stop()
    await cluster.sleep(15_000)
    await orders.append({ key: 'ada', value: 'new address' })
    await orders.compact()
    await orders.eraseKey('ada', { delayMs: 0, tombstone: false })
    await cluster.sleep(40_000)
    const { catalog, claims, eraser } = core!.runtime
    claims.receive = () => {} // The catalog arrives before the first heartbeats.
    process.goOn()

    for (let passedMs = 0; passedMs < 100; passedMs += 2) {
      const isStated = catalog.lastDue.has(orders.id) && (await eraser.entries()).length === 0
      expect(isStated ? cluster.filesWith('old address') : []).to.deep.equal([])
      await cluster.sleep(2)
    }
    await orders.erasures.gone()
    expect(cluster.filesWith('old address')).to.deep.equal([])
  })

  it("deletes a transaction's staged copy of an erased record", async () => {
    await client.transaction(async tx => {
      tx.append(orders, { key: 'ada', value: 'old address' })
    })
    const coordinators = await Promise.allSettled(TRANSACTION_STREAMS.map(async name => await client.openStream(name)))
    await move(coordinators.find(result => result.status === 'fulfilled')!.value)
    await orders.eraseKey('ada', { delayMs: 0, tombstone: false })
    await orders.erasures.gone()

    expect(cluster.filesWith('old address')).to.deep.equal([])
  })
})
