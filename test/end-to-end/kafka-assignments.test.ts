/** What an assignment of replicas outlasts. `npm run check -- kafka` compares the answers with Kafka's. */
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { collect } from '../client/support.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { RawClient } from '../features/kafka/raw-client.js'
import type { Client } from '../../src/api/surface.js'

describe('a partition that a Kafka client has assigned to nodes', () => {
  let cluster: LocalCluster
  let operator: Client
  let kafka: RawClient
  /** the brokers' ids, in the order of the cluster's nodes */
  let ids: number[]

  const idsOf = (nodes: readonly number[]): number[] => nodes.map(node => ids[node]!)
  const reassign = async (name: string, nodes: number[] | null): Promise<number> => {
    const topics = [{ name, partitions: [{ partitionIndex: 0, replicas: nodes && idsOf(nodes) }] }]
    return (await kafka.ask('AlterPartitionReassignments', 1, { topics })).responses![0]!.partitions![0]!.errorCode!
  }
  const awaitLayout = async (name: string, leader: number, nodes: number[]): Promise<void> => {
    await eventually(`${name} is on ${nodes.join()} and led by ${leader}`, async () => {
      const { leaderId, replicaNodes } = (await kafka.ask('Metadata', 9, { topics: [{ name }] })).topics![0]!
        .partitions![0]!
      return isDeepStrictEqual([leaderId, replicaNodes], [ids[leader], idsOf(nodes)])
    })
  }
  const create = async (name: string, nodes: number[]): Promise<number> => {
    const assignments = [{ partitionIndex: 0, brokerIds: idsOf(nodes) }]
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments }]
    return (await kafka.ask('CreateTopics', 7, { topics })).topics![0]!.errorCode!
  }

  before(async () => {
    const kafkaPorts = await freePorts(3)
    cluster = await LocalCluster.start(3, { kafkaPorts })
    operator = await cluster.operator()
    kafka = await RawClient.connect(kafkaPorts[0]!)
    ids = await eventually('all nodes are brokers', async () => {
      const { brokers = [] } = await kafka.ask('Metadata', 9, { topics: [] })
      return brokers.length === 3 && kafkaPorts.map(port => brokers.find(broker => broker.port === port)!.nodeId!)
    })
  })
  after(async () => {
    kafka.close()
    await cluster.stop()
  })

  it('moves with a new number of replicas, and keeps its records', async () => {
    expect(await create('orders', [1])).to.equal(KAFKA.none)
    await awaitLayout('orders', 1, [1])
    const stream = await operator.openStream('orders')
    await stream.append({ value: 'before' })

    expect(await reassign('orders', [2, 0])).to.equal(KAFKA.none)
    await awaitLayout('orders', 2, [2, 0])
    await stream.append({ value: 'after' })
    expect(await collect(stream.stream({ fresh: true }))).to.have.length(2)
    expect((await stream.info()).settings.replication).to.equal(2)
    expect((await kafka.ask('ListPartitionReassignments', 0, { topics: null })).topics).to.deep.equal([])
    expect(await reassign('orders', null)).to.equal(KAFKA.noReassignmentInProgress)
  })

  it('is refused once it is locked', async () => {
    await create('locked', [1])
    await (await operator.openStream('locked')).lock()

    expect(await reassign('locked', [2])).to.equal(KAFKA.policyViolation)
  })

  it('gets its first node back as the leader after an outage, during which that node is refused', async () => {
    await create('returning', [2, 1, 0])
    await awaitLayout('returning', 2, [2, 1, 0])
    await cluster.stopNode(2)
    await (await operator.openStream('returning')).append({ value: 'meanwhile' })
    await eventually('it is down', async () => (await kafka.ask('Metadata', 9, { topics: [] })).brokers!.length === 2)
    expect(await create('absent', [2])).to.equal(KAFKA.invalidReplicaAssignment)

    await cluster.startNode(2)
    await awaitLayout('returning', 2, [2, 1, 0])
  })
})
