import { expect } from 'chai'
import { QuotaError } from '../../../src/base/errors.js'
import { companionName, groupStreamName } from '../../../src/chain/index.js'
import { OPEN } from '../../../src/protocols/open/calls.js'
import { dialCalls } from '../../../src/protocols/wire/calls.js'
import { failureOf } from '../../cluster/eventually.js'
import { CopiesCluster, distinct, SLOW_COPIES } from './copies-cluster.js'
import { peerIdOf } from './keys.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Machine } from './machine.js'

describe('a stream that gets another replication', () => {
  let cluster: CopiesCluster

  afterEach(() => {
    cluster.end()
  })

  const alter = async (stream: Stream, replication: number): Promise<void> => {
    await cluster.until(stream.alter({ replication }))
  }
  const copiesOnDisks = async ({ id }: Pick<Stream, 'id'>): Promise<number[]> =>
    distinct((await cluster.holdersOf(id)).map(({ length }) => length))
  const countedCopies = async (stream: Stream): Promise<number> => (await cluster.countOf(stream)).copies

  it('reports one copy until its sealed segments have three, and then survives the loss of their first node', async () => {
    cluster = await CopiesCluster.start(3, { nodeOptions: SLOW_COPIES })
    const stream = await cluster.create('orders', { replication: 1 })
    await cluster.fill(stream, 35)
    const [first] = cluster.shardsOf(stream.id)

    await alter(stream, 3)
    expect(await cluster.countOf(stream)).to.include({ wanted: 3, copies: 1, segments: 5, shortSegments: 4 })
    await cluster.pass(1_000)
    const obstacles = await cluster.until(cluster.operator.cluster.stopObstacles(first!.peerId))
    expect(distinct(obstacles.map(({ reason, stream }) => `${reason} ${stream}`))).to.deep.equal(['last-copy orders'])

    await cluster.comesTo(3, async () => await countedCopies(stream))
    expect(await copiesOnDisks(stream)).to.deep.equal([3])
    expect(await cluster.until(cluster.operator.cluster.stopObstacles(first!.peerId))).to.deep.equal([])
    first!.leave()
    expect(await cluster.recordsOf(stream)).to.equal(35)
  })

  it('gets its copies also from nodes that have never had a shard of it', async () => {
    cluster = await CopiesCluster.start(8)
    const stream = await cluster.create('orders', { replication: 1 })
    await cluster.fill(stream, 120)

    await alter(stream, 3)
    await cluster.comesTo(3, async () => await countedCopies(stream))
    const holders = await cluster.holdersOf(stream.id)
    expect(holders.map(({ length }) => length)).to.deep.equal(Array.from({ length: 14 }, () => 3))
    // The segments are in one group, so they all draw the same two further nodes.
    expect(new Set(holders.flat()).size).to.equal(3)
  })

  it('deletes the surplus copies after it was lowered, and makes them again after the next raise', async () => {
    cluster = await CopiesCluster.start(6)
    const stream = await cluster.create('orders', { replication: 2 })
    await cluster.fill(stream, 60)

    for (const replication of [5, 1, 4]) {
      await alter(stream, replication)
      await cluster.comesTo([replication], async () => await copiesOnDisks(stream))
      expect(await cluster.countOf(stream)).to.include({ wanted: replication, copies: replication, shortSegments: 0 })
      expect(await cluster.recordsOf(stream)).to.equal(60)
    }
  })

  // two such shards would be a majority that has forgotten the segment's seal, and could write another one
  it("doesn't open a shard again whose copy was deleted, when a late request arrives", async () => {
    cluster = await CopiesCluster.start(3)
    const stream = await cluster.create('orders', { replication: 3 })
    await cluster.fill(stream, 1)
    await alter(stream, 1)
    await cluster.comesTo([1], async () => await copiesOnDisks(stream))
    const [holder] = (await cluster.holdersOf(stream.id)).flat()
    const { open } = dialCalls(holder!.life!.host, OPEN)
    const request = { segment: stream.id, openProof: { genesisBytes: stream.genesis, producersFrames: [] } }

    for (const { peerId, life } of cluster.machines.filter(machine => machine !== holder)) {
      await cluster.until(open({ peerId, addresses: [] }, request, new AbortController().signal))
      expect([...life!.core!.owners].filter(({ segment }) => segment === stream.id)).to.have.length(0)
    }
  })

  it('catches up on a node that was down during the change', async () => {
    cluster = await CopiesCluster.start(3)
    const stream = await cluster.create('orders', { replication: 1 })
    await cluster.fill(stream, 35)
    const away = cluster.machines.find(machine => !cluster.shardsOf(stream.id).includes(machine))!
    away.die(true)

    await alter(stream, 3)
    await cluster.comesTo(2, async () => await countedCopies(stream))
    expect((await cluster.countOf(stream)).unanswered).to.deep.equal([away.peerId])
    away.start(cluster.cluster)
    await cluster.comesTo([3], async () => await copiesOnDisks(stream))
  })

  it('copies its survivors', async () => {
    cluster = await CopiesCluster.start(3, { nodeOptions: SLOW_COPIES })
    const stream = await cluster.create('prices', { replication: 1, compact: {} })
    await cluster.fill(stream, 30)
    await cluster.until(stream.compact())
    const [first] = cluster.shardsOf(stream.id)
    const companion = await cluster.until(cluster.operator.openPartition(companionName('prices')))

    await alter(stream, 3)
    expect(await cluster.countOf(stream)).to.include({ wanted: 3, copies: 1 })
    await cluster.comesTo(3, async () => await countedCopies(stream))
    expect(await copiesOnDisks(companion)).to.deep.equal([3])
    first!.leave()
    expect(await cluster.recordsOf(stream)).to.equal(30)
  })

  it('passes it on to a companion whose survivors are all trimmed, which then gets no further segments', async () => {
    cluster = await CopiesCluster.start(3)
    const stream = await cluster.create('prices', { replication: 1, compact: {} })
    await cluster.fill(stream, 5)
    await cluster.until(stream.compact())
    const companion = await cluster.until(cluster.operator.openPartition(companionName('prices')))
    await alter(stream, 2) // The companion's open segment is now empty, so a trim keeps it.
    await cluster.until(stream.trim({ before: 'end' }))
    await cluster.pass(30_000)
    const { signal } = new AbortController()
    const before = await cluster.until(companion.provenDescriptor(signal))

    await alter(stream, 3)
    await cluster.pass(30_000)
    const after = await cluster.until(companion.provenDescriptor(signal))
    expect([after.settings.replication, after.number]).to.deep.equal([3, before.number + 1])
  })

  /** Raises a compacted stream while the only node with its survivors is down. Returns that node. */
  const raiseWithoutSurvivors = async (stream: Stream): Promise<Machine> => {
    await cluster.fill(stream, 15)
    await cluster.until(stream.compact())
    const companion = await cluster.until(cluster.operator.openPartition(companionName(stream.name)))
    const [away] = cluster.shardsOf(companion.id)
    expect(cluster.shardsOf(stream.id)).to.not.include(away)
    away!.die(true)
    await alter(stream, 3)

    return away!
  }

  it('gets a copy from a node that was down, although another node still lists its trimmed segments', async () => {
    cluster = await CopiesCluster.start(5, { catalogReplication: 5 })
    const stream = await cluster.create('p0', { replication: 1, compact: {} })
    const away = await raiseWithoutSurvivors(stream)

    away.start(cluster.cluster)
    await cluster.comesTo([3], async () => await copiesOnDisks(stream))
  })

  it('passes a raise on to its survivors after it was locked', async () => {
    cluster = await CopiesCluster.start(5, { catalogReplication: 5 })
    const stream = await cluster.create('p0', { replication: 1, compact: {} })
    const away = await raiseWithoutSurvivors(stream)
    await cluster.until(stream.lock())

    away.start(cluster.cluster)
    await cluster.comesTo(3, async () => await countedCopies(stream))
    away.leave()
    expect(await cluster.recordsOf(stream)).to.equal(15)
  })

  it('passes a raise on to the stream of its group', async () => {
    cluster = await CopiesCluster.start(3)
    const stream = await cluster.create('orders', { replication: 1 })
    await cluster.until(stream.group('billing').create())
    const ofGroup = await cluster.until(cluster.operator.openPartition(groupStreamName('orders', 'billing')))

    await alter(stream, 3)
    await cluster.comesTo([3], async () => await copiesOnDisks(ofGroup))
    expect(cluster.shardsOf(ofGroup.id)).to.have.length(3)
  })

  it('is refused a raise if the further copies of its sealed segments exceed the quota', async () => {
    cluster = await CopiesCluster.start(3)
    const tenant = peerIdOf(100)
    await cluster.until(cluster.operator.access.revoke({ subject: '*', rights: ['create', 'admin'], streams: '*' }))
    const quota = { diskSpaceBytes: 1024 * 1024 }
    await cluster.until(
      cluster.operator.access.grant({ subject: tenant, rights: ['create'], streams: 'tenant-*', quota })
    )
    const settings = { content: 'records', replication: 1, segmentBytes: 64 * 1024 } as const
    const stream = await cluster.until(cluster.client(tenant).createStream('tenant-orders', settings))
    await cluster.fill(stream, 75)

    expect(await failureOf(alter(stream, 3))).to.be.instanceOf(QuotaError)
    expect(await cluster.countOf(stream)).to.include({ wanted: 1, copies: 1 })
  })

  it('keeps a draining node until its sealed segments have the new number of copies elsewhere', async () => {
    cluster = await CopiesCluster.start(4, { nodeOptions: SLOW_COPIES })
    const stream = await cluster.create('orders', { replication: 1 })
    await cluster.fill(stream, 35)
    const [first] = cluster.shardsOf(stream.id)
    const wantedCopies = async (): Promise<number[]> => {
      const needed = await cluster.until(cluster.operator.cluster.needed(first!.peerId))
      return distinct(needed.filter(({ name }) => name === 'orders').map(({ wanted }) => wanted))
    }

    await alter(stream, 3)
    await cluster.until(cluster.operator.cluster.drain(first!.peerId, { acceptFewerCopies: true }))
    expect(await wantedCopies()).to.deep.equal([3])
    await cluster.comesTo([], wantedCopies)
    first!.leave()
    expect(await copiesOnDisks(stream)).to.deep.equal([3])
  })
})
