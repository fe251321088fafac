/** What Kafka's admin clients rely on, on whole nodes. `npm run check -- kafka` compares much more with Kafka. */
import { isDeepStrictEqual } from 'node:util'
import { expect } from 'chai'
import { InvalidArgumentError } from '../../../src/base/errors.js'
import { SMALL_TRIM_DELAY_MS } from '../../../src/features/kafka/admin/deleted-records-trimmer.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { eventually } from '../../cluster/eventually.js'
import { VirtualCluster } from '../../cluster/virtual-cluster.js'
import { takeLines } from '../../node-logs.js'
import { batchOf } from './raw-client.js'
import { connectKafka } from './virtual-brokers.js'
import { gatewayWithSockets } from '../../simulation/node/sim-socket.js'
import type { RawClient } from './raw-client.js'
import type { Client, Stream, StreamInfo } from '../../../src/api/surface.js'

const TOPIC = 2
const BROKER = 4
const SET_ON_TOPIC = 1

/** Waits for the segment that a change has begun. */
async function currentInfo (stream: Stream): Promise<StreamInfo> {
  await stream.tail({ fresh: true })

  return await stream.info()
}

describe('the administration of topics by Kafka clients', () => {
  let cluster: VirtualCluster
  let operator: Client
  let kafka: RawClient

  const listOf = (configs: Record<string, string>): object[] =>
    Object.entries(configs).map(([name, value]) => ({ name, value }))
  const create = async (name: string, configs: Record<string, string> = {}, numPartitions = 1): Promise<number> => {
    const topics = [{ name, numPartitions, replicationFactor: -1, configs: listOf(configs) }]
    return (await kafka.ask('CreateTopics', 7, { topics })).topics![0]!.errorCode!
  }
  const alter = async (resourceName: string, configs: Record<string, string>): Promise<number> => {
    const resources = [{ resourceType: TOPIC, resourceName, configs: listOf(configs) }]
    return (await kafka.ask('IncrementalAlterConfigs', 1, { resources })).responses![0]!.errorCode!
  }
  const setOn = async (resourceName: string): Promise<object> => {
    const { results } = await kafka.ask('DescribeConfigs', 4, { resources: [{ resourceType: TOPIC, resourceName }] })
    const set = results![0]!.configs!.filter(({ configSource }) => configSource === SET_ON_TOPIC)
    return Object.fromEntries(set.map(({ name, value }) => [name!, value]))
  }
  /** Returns the offset, or minus the error code. */
  const produce = async (name: string, value: string, time = cluster.now()): Promise<number> => {
    const topicData = [{ name, partitionData: [{ index: 0, records: [batchOf([value], undefined, [time])] }] }]
    const { errorCode, baseOffset } = await eventually('a leader', async () => {
      const { responses } = await kafka.ask('Produce', 7, { acks: -1, timeoutMs: 30_000, topicData })
      const response = responses![0]!.partitionResponses![0]!
      return response.errorCode !== KAFKA.notLeader && response
    })
    return errorCode === KAFKA.none ? baseOffset! : -errorCode!
  }
  /** Returns the new start, or minus the error code. */
  const deleteBefore = async (name: string, offset: number): Promise<number> => {
    const { topics } = await kafka.ask('DeleteRecords', 2, { topics: [{ name, partitions: [{ offset }] }] })
    const { errorCode, lowWatermark } = topics![0]!.partitions![0]!
    return errorCode === KAFKA.none ? lowWatermark! : -errorCode!
  }
  const offsetAt = async (name: string, timestamp: number): Promise<{ offset?: number, timestamp?: number }> =>
    (await kafka.ask('ListOffsets', 5, { topics: [{ name, partitions: [{ timestamp }] }] })).topics![0]!.partitions![0]!
  const grow = async (name: string, count: number): Promise<number> =>
    (await kafka.ask('CreatePartitions', 3, { topics: [{ name, count, assignments: null }] })).results![0]!.errorCode!
  const remove = async (name: string): Promise<number> =>
    (await kafka.ask('DeleteTopics', 5, { topicNames: [name] })).responses![0]!.errorCode!

  before(async () => {
    cluster = await VirtualCluster.start(1, { kafka: gatewayWithSockets })
    operator = await cluster.operator()
    kafka = await connectKafka(cluster)
  })
  after(async () => {
    kafka.close()
    await cluster.stop()
  })

  it("deletes a broker's throttles, as Kafka's tool does after each reassignment, but sets none", async () => {
    const change = async (...configs: object[]): Promise<{ errorCode?: number, errorMessage?: string | null }> => {
      const resources = [{ resourceType: BROKER, resourceName: '1', configs }]
      return (await kafka.ask('IncrementalAlterConfigs', 1, { resources })).responses![0]!
    }
    const name = 'leader.replication.throttled.rate'
    const deletion = { name, configOperation: 1, value: null }

    expect((await change(deletion)).errorCode).to.equal(KAFKA.none)
    expect((await change(deletion, { ...deletion, name: 'num.partitions' })).errorCode).to.equal(KAFKA.invalidRequest)
    expect((await change({ name, value: '1000' })).errorMessage).to.contain('--repair-rate')
  })

  it('accepts only the directory that it reports for a replica', async () => {
    const { results: reported } = await kafka.ask('DescribeLogDirs', 4, { topics: [] })
    const paths = [reported![0]!.logDir, '/other']
    const dirs = paths.map((path, index) => ({ path, topics: [{ name: 'orders', partitions: [index] }] }))
    const { results } = await kafka.ask('AlterReplicaLogDirs', 2, { dirs })

    expect(results!.flatMap(({ partitions }) => partitions)).to.deep.equal([
      { partitionIndex: 0, errorCode: KAFKA.none },
      { partitionIndex: 1, errorCode: KAFKA.logDirNotFound }
    ])
  })

  it('describes each config as it was set, even if another value applies', async () => {
    const first = {
      'compression.type': 'lz4',
      'max.message.bytes': '10485760',
      'segment.bytes': '2147483647',
      'retention.ms': '0',
      'retention.bytes': '9223372036854775807'
    }
    const second = {
      ...first,
      'compression.type': 'snappy',
      'max.message.bytes': '2147483647',
      'cleanup.policy': 'delete,compact',
      'min.compaction.lag.ms': '1',
      'max.compaction.lag.ms': '9223372036854775807',
      'delete.retention.ms': '0'
    }

    expect([await create('as-code', first), await setOn('as-code')]).to.deep.equal([KAFKA.none, first])
    expect([await alter('as-code', second), await setOn('as-code')]).to.deep.equal([KAFKA.none, second])
  })

  it('changes the retention of all partitions, and describes what native clients change', async () => {
    const retentions = async (): Promise<unknown[]> =>
      await Promise.all(
        ['changelog/0', 'changelog/1'].map(async name =>
          (await currentInfo(await operator.openStream(name))).settings.retention?.ageMs
        )
      )
    await create('changelog', { 'cleanup.policy': 'compact', 'retention.ms': '3600000' }, 2)
    expect(await retentions()).to.deep.equal([undefined, undefined])
    expect(await produce('changelog', 'no key')).to.equal(-KAFKA.invalidRecord)

    expect(await alter('changelog', { 'cleanup.policy': 'compact,delete' })).to.equal(KAFKA.none)
    expect(await retentions()).to.deep.equal([3_600_000, 3_600_000])

    await (await operator.openStream('changelog/0')).alter({ retention: { ageMs: 7_200_000 } })
    await eventually(
      'the new retention',
      async () =>
        isDeepStrictEqual(await setOn('changelog'), { 'cleanup.policy': 'compact,delete', 'retention.ms': '7200000' })
    )
  })

  it("applies a topic's limits and its type of timestamps", async () => {
    await create('strict', { 'max.message.bytes': '200', 'message.timestamp.before.max.ms': '600000' })
    expect(await produce('strict', 'x'.repeat(200))).to.equal(-KAFKA.messageTooLarge)
    expect(await produce('strict', 'old', 1000)).to.equal(-KAFKA.invalidTimestamp)

    await alter('strict', { 'message.timestamp.type': 'LogAppendTime' })
    expect(await produce('strict', 'old', 1000)).to.equal(0)
    expect((await offsetAt('strict', 2000)).offset).to.equal(0)
  })

  it("only changes a topic's type of timestamps while no partition has records", async () => {
    const change = { 'message.timestamp.type': 'LogAppendTime' }
    await create('typed', {}, 2)
    const stream = await operator.openStream('typed')
    await stream.partitions[1]!.append({ value: 'record' })

    expect(await alter('typed', change)).to.equal(KAFKA.invalidConfig)
    expect(await alter('typed', { 'message.timestamp.type': 'CreateTime' })).to.equal(KAFKA.none)
    await kafka.ask('DeleteRecords', 2, {
      topics: [{ name: 'typed', partitions: [{ partitionIndex: 1, offset: -1 }] }]
    })
    expect(await alter('typed', change)).to.equal(KAFKA.none)
  })

  it('refuses a timestamp that is over an hour ahead, unless the topic allows it', async () => {
    await create('usual')
    await create('unlimited', { 'message.timestamp.after.max.ms': '9223372036854775807' })
    const inMinutes = (minutes: number): number => cluster.now() + minutes * 60_000

    expect([
      await produce('usual', 'soon', inMinutes(59)),
      await produce('usual', 'late', inMinutes(61)),
      await produce('unlimited', 'late', inMinutes(100_000))
    ]).to.deep.equal([0, -KAFKA.invalidTimestamp, 0])
  })

  it('trims small segments of deleted records after an hour, or after a restart', async () => {
    const startsOf = async (): Promise<number[]> =>
      await Promise.all(streams.map(async stream => await stream.heightOf('start')))
    const streams: Stream[] = []
    for (const [name, offset] of [['emptied', -1], ['halved', 2], ['cut', 1]] as const) {
      await create(name)
      const stream = await operator.openStream(name)
      await produce(name, 'first')
      await produce(name, 'second')
      await stream.alter({ compression: 'none' }) // This seals the segment.
      await produce(name, 'third')
      await deleteBefore(name, offset)
      streams.push(stream)
    }
    await cluster.sleep(SMALL_TRIM_DELAY_MS - 120_000)
    expect(await startsOf()).to.deep.equal([0, 0, 0])
    await cluster.sleep(240_000)

    expect(await Promise.all(streams.map(async stream => (await stream.poll()).map(block => block.text()))))
      .to.deep.equal([[], ['third'], ['first', 'second', 'third']])
    kafka.close()
    kafka = await connectKafka(cluster)
    await deleteBefore('cut', -1)
    await cluster.stopNode(0)
    await cluster.startNode(0)
    await cluster.sleep(120_000)
    kafka = await connectKafka(cluster)
    expect(await streams[2]!.poll()).to.deep.equal([])
  })

  it('warns of the configs that would free space in Kafka, and have no effect here', async () => {
    takeLines()
    await create('rolled', { 'segment.ms': '600000', 'local.retention.bytes': '-2' })
    await alter('rolled', { 'local.retention.bytes': '1000000' })

    expect(takeLines().match(/(?<=warn kafka: ).* has no effect/g)).to.deep.equal([
      'the config segment.ms of topic rolled has no effect',
      'the config local.retention.bytes of topic rolled has no effect'
    ])
  })

  it('keeps configs and the exact start across a restart, and seals only to trim a full segment', async () => {
    const configs = { 'retention.ms': '9223372036854775807', 'segment.bytes': '65536' }
    await create('repartition', configs)
    const stream = await operator.openStream('repartition')
    const segments = async (): Promise<number[]> => (await currentInfo(stream)).segments.map(({ number }) => number)
    let last = 0
    for (let count = 0; count < 12; count++) {
      last = await produce('repartition', 'x'.repeat(7_000))
    }
    expect(await deleteBefore('repartition', 3)).to.equal(3)
    expect(await segments()).to.deep.equal([0, 1])
    expect(await deleteBefore('repartition', last)).to.equal(last)
    expect(await segments()).to.deep.equal([1, 2])
    await produce('repartition', 'y')
    const end = await deleteBefore('repartition', -1)
    const settled = await segments()
    await produce('repartition', 'z')
    const start = await deleteBefore('repartition', -1)
    expect(start).to.be.greaterThan(end)
    expect(await segments()).to.deep.equal(settled)

    kafka.close()
    await cluster.stopNode(0)
    await cluster.startNode(0)
    kafka = await connectKafka(cluster)
    await eventually('a leader', async () => (await offsetAt('repartition', -1)).offset !== -1)
    expect((await offsetAt('repartition', -2)).offset).to.equal(start)
    expect(await setOn('repartition')).to.deep.equal(configs)
  })

  it('changes nothing for a request without any time', async () => {
    const topics = [{ name: 'hasty', numPartitions: 1, replicationFactor: -1 }]
    const { errorCode } = (await kafka.ask('CreateTopics', 7, { topics, timeoutMs: 0 })).topics![0]!

    expect([errorCode, await create('hasty')]).to.deep.equal([KAFKA.requestTimedOut, KAFKA.none])
  })

  it('needs a grant to the nodes, which one command gives for a pattern', async () => {
    for (const subject of ['@nodes', '*']) {
      await operator.access.revoke({ subject, rights: ['admin'], streams: '*' })
    }
    await operator.createStream('team-native', { content: 'records' })
    await Promise.all([create('team-a'), create('other', { 'segment.ms': '1000' })])
    await operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: 'team-*' })

    expect(await alter('other', { 'segment.ms': '2000' })).to.equal(KAFKA.policyViolation)
    expect(await deleteBefore('other', 0)).to.equal(-KAFKA.policyViolation)
    expect([await grow('other', 2), await grow('team-a', 2)]).to.deep.equal([KAFKA.policyViolation, KAFKA.none])
    expect(await remove('other')).to.equal(KAFKA.topicDeletionDisabled)
    expect(await setOn('other')).to.deep.equal({ 'segment.ms': '1000' })
    expect([await alter('team-native', {}), -await deleteBefore('team-native', 0), await remove('team-native')])
      .to.deep.equal(Array(3).fill(KAFKA.topicAuthorizationFailed))
    expect(await deleteBefore('team-a', 0)).to.equal(0)
    expect(await alter('team-a', { 'segment.ms': '2000' })).to.equal(KAFKA.none)
    expect(await remove('team-a')).to.equal(KAFKA.none)
    const grant = operator.access.grant({ subject: '@nodes', rights: ['operate'], streams: '*' })
    expect(await grant.catch((err: unknown) => err)).to.be.instanceOf(InvalidArgumentError)
  })
})
