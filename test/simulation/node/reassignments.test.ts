import { expect } from 'chai'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { CopiesCluster, distinct, SLOW_COPIES } from './copies-cluster.js'
import type { Stream } from '../../../src/api/surface.js'
import type { Brokers } from '../../features/kafka/transactional-client.js'

/** The tests name nodes by their ids for Kafka clients, which count from 1. The client talks to the last one. */
describe('a reassignment of a partition with sealed segments', () => {
  let cluster: CopiesCluster
  let kafka: Awaited<ReturnType<Brokers['connect']>>
  let stream: Stream

  beforeEach(async () => {
    cluster = await CopiesCluster.start(5, { nodeOptions: SLOW_COPIES, catalogReplication: 5 })
    await cluster.until(cluster.operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: '*' }))
    kafka = await cluster.until(cluster.connect(4))
  })

  afterEach(() => {
    cluster.end()
  })

  const create = async (
    brokerIds: number[],
    configs: Record<string, string> = {}
  ): Promise<void> => {
    const topic = {
      name: 'orders',
      numPartitions: -1,
      replicationFactor: -1,
      assignments: [{ partitionIndex: 0, brokerIds }],
      configs: Object.entries(configs).map(([name, value]) => ({ name, value }))
    }
    await cluster.until(kafka.ask('CreateTopics', 7, { topics: [topic] }))
    stream = await cluster.until(cluster.operator.openStream('orders'))
    await cluster.fill(stream, 60)
  }
  const reassign = async (replicas: number[] | null): Promise<number | undefined> => {
    const request = { timeoutMs: 2_000, topics: [{ name: 'orders', partitions: [{ partitionIndex: 0, replicas }] }] }
    const { responses } = await cluster.until(kafka.ask('AlterPartitionReassignments', 1, request))
    return responses![0]!.partitions![0]!.errorCode
  }
  const moves = async (): Promise<unknown[]> => {
    const { topics = [] } = await cluster.until(kafka.ask('ListPartitionReassignments', 0, { topics: null }))
    return topics.flatMap(({ partitions = [] }) => partitions)
      .map(({ replicas, addingReplicas, removingReplicas }) => ({ replicas, addingReplicas, removingReplicas }))
  }
  const described = async (): Promise<unknown> => {
    const { topics } = await cluster.until(kafka.ask('Metadata', 9, { topics: [{ name: 'orders' }] }))
    const { replicaNodes, isrNodes } = topics![0]!.partitions![0]!
    return { replicas: replicaNodes, inSync: isrNodes }
  }
  const holders = async (): Promise<string[]> =>
    distinct(
      (await cluster.holdersOf(stream.id)).map(nodes => nodes.map(one => cluster.machines.indexOf(one) + 1).join())
    )
  const lose = (...ids: number[]): void => ids.forEach(id => cluster.machines[id - 1]!.leave())

  it('is listed until the added replicas have every record, and they are not in sync before', async () => {
    await create([1])

    const askedMs = cluster.timeline.nowMs
    expect(await reassign([1, 2, 3])).to.equal(KAFKA.none)
    const seconds = Math.floor((cluster.timeline.nowMs - askedMs) / 1000)
    expect(seconds, 'the request waits for half of its timeout').to.equal(1)
    expect(await moves()).to.deep.equal([{ replicas: [1, 2, 3], addingReplicas: [2, 3], removingReplicas: [] }])
    expect(await described()).to.deep.equal({ replicas: [1, 2, 3], inSync: [1] })

    await cluster.comesTo([], moves)
    expect(await described()).to.deep.equal({ replicas: [1, 2, 3], inSync: [1, 2, 3] })
    lose(1, 2)
    expect(await cluster.recordsOf(stream)).to.equal(60)
  })

  it('empties the old node, twice in a row, and keeps the keys readable meanwhile', async () => {
    await create([1], { 'cleanup.policy': 'compact' })

    for (const id of [2, 3]) {
      await reassign([id])
      expect(await moves()).to.deep.equal([{
        replicas: [id, id - 1],
        addingReplicas: [id],
        removingReplicas: [id - 1]
      }])
      expect(await described()).to.deep.equal({ replicas: [id, id - 1], inSync: [id - 1] })
      expect(await cluster.until(stream.table().get('7'))).to.include({ height: 7 })
      expect(await cluster.recordsOf(stream)).to.equal(60)
      expect(await moves(), 'the reads have not waited for the move').to.have.length(1)
      await cluster.comesTo([], moves)
      await cluster.comesTo([`${id}`], holders)
    }
  })

  it('takes the survivors of a compaction along', async () => {
    await create([1], { 'cleanup.policy': 'compact' })
    await cluster.until(stream.compact())
    await cluster.comesTo({ replicas: [1], inSync: [1] }, described)

    await reassign([3])
    await cluster.comesTo([], moves)
    lose(1, 2)
    expect(await cluster.recordsOf(stream)).to.equal(60)
  })

  it('keeps the records on the remaining node when it lowers the number of replicas', async () => {
    await create([1, 2, 3])

    await reassign([3])
    expect(await moves()).to.deep.equal([])
    expect(await described()).to.deep.equal({ replicas: [3], inSync: [3] })
    await cluster.comesTo(['3'], holders)
  })

  for (const target of [[1, 2, 3], [2], [2, 3]]) {
    it(`returns to its former node and replication if the move to ${target.join(', ')} is canceled`, async () => {
      await create([1])
      await reassign(target)
      await cluster.fill(stream, 3)

      expect(await reassign(null)).to.equal(KAFKA.none)
      await cluster.comesTo([], moves)
      expect(await described()).to.deep.equal({ replicas: [1], inSync: [1] })
      expect((await cluster.until(stream.info())).settings.replication).to.equal(1)
      await cluster.comesTo(['1'], holders)
      expect(await cluster.recordsOf(stream)).to.equal(63)
    })
  }

  for (const isWatched of [true, false]) {
    it(`isn't listed again when a node fails after its end, which ${isWatched ? 'a' : 'no'} client has seen`, async () => {
      await create([1])
      await reassign([2, 3, 4])
      if (isWatched) {
        await cluster.comesTo([], moves)
      } else {
        await cluster.comesTo(['2,3,4'], holders)
        await cluster.pass(11_000) // The leader looks every ten seconds.
      }
      cluster.machines[2]!.die(true)
      await cluster.pass(1_000)
      expect(await moves()).to.deep.equal([])
      await cluster.pass(60_000)

      expect(await moves()).to.deep.equal([])
      expect(await reassign(null)).to.equal(KAFKA.noReassignmentInProgress)
      await reassign([2, 5])
      expect(await moves()).to.have.length(1)
    })
  }

  it('stays listed while an added replica is down, and keeps its copies if it is canceled then', async () => {
    await create([1])
    await reassign([1, 2, 3])
    cluster.machines[2]!.die(true)
    await cluster.pass(60_000)
    // a hash decides which of the other two nodes stands in
    const spare = cluster.machines.indexOf(cluster.shardsOf(stream.id).at(-1)!) + 1
    expect(spare).to.be.oneOf([4, 5])
    expect(await moves()).to.deep.equal([{
      replicas: [1, 2, 3, spare],
      addingReplicas: [3],
      removingReplicas: [spare]
    }])

    expect(await reassign(null)).to.equal(KAFKA.none)
    await cluster.comesTo([], moves)
    await cluster.comesTo(['1,2'], holders)
    expect((await cluster.until(stream.info())).settings.replication).to.equal(3)
  })

  it('stays listed while its old and its new node are both down', async () => {
    await create([1])
    await reassign([2])
    cluster.machines[0]!.die(true)
    cluster.machines[1]!.die(true)
    await cluster.pass(3_000)

    expect(await moves()).to.deep.equal([{ replicas: [2], addingReplicas: [2], removingReplicas: [] }])
  })

  it('keeps a draining node that has the only copy, although that belongs on another node by now', async () => {
    await create([1])
    await reassign([2])
    await cluster.comesTo(['2'], holders)
    const neededOf = async (id: number): Promise<number[]> => {
      const needed = await cluster.until(cluster.operator.cluster.needed(cluster.machines[id - 1]!.peerId))
      return needed.filter(({ name, isLost }) => name === 'orders' && isLost).map(({ number }) => number)
    }

    await reassign([3])
    await cluster.until(cluster.operator.cluster.drain(cluster.machines[1]!.peerId, { acceptFewerCopies: true }))
    expect(await neededOf(2)).to.include(0)
    await cluster.comesTo([], async () => await neededOf(2))
    lose(1, 2)
    expect(await cluster.recordsOf(stream)).to.equal(60)
  })
})
