import { expect } from 'chai'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { VirtualCluster } from '../../cluster/virtual-cluster.js'
import { connectKafka } from './virtual-brokers.js'
import { gatewayWithSockets } from '../../simulation/node/sim-socket.js'
import type { RawClient } from './raw-client.js'

const TOPIC = 2
const [ENABLE, LOCAL_MS] = ['remote.storage.enable', 'local.retention.ms']

describe("Kafka's configs for tiered storage", () => {
  let cluster: VirtualCluster
  let kafka: RawClient

  const listOf = (configs: Record<string, string>) => Object.entries(configs).map(([name, value]) => ({ name, value }))
  const create = async (name: string, configs: Record<string, string>): Promise<number> => {
    const topics = [{ name, numPartitions: 2, replicationFactor: -1, configs: listOf(configs) }]
    return (await kafka.ask('CreateTopics', 7, { topics })).topics![0]!.errorCode!
  }
  const alter = async (resourceName: string, configs: Record<string, string>): Promise<number> => {
    const resources = [{ resourceType: TOPIC, resourceName, configs: listOf(configs) }]
    return (await kafka.ask('AlterConfigs', 2, { resources })).responses![0]!.errorCode!
  }
  const described = async (resourceName: string): Promise<unknown[]> => {
    const { results } = await kafka.ask('DescribeConfigs', 4, { resources: [{ resourceType: TOPIC, resourceName }] })
    return [ENABLE, LOCAL_MS].map(wanted => results![0]!.configs!.find(({ name }) => name === wanted)!.value)
  }

  before(async () => {
    cluster = await VirtualCluster.start(1, { hasArchive: true, kafka: gatewayWithSockets })
    kafka = await connectKafka(cluster)
  })
  after(async () => {
    kafka.close()
    await cluster.stop()
  })

  it('need an archive, set the options of the stream, and show what others have set', async () => {
    const client = await cluster.operator()
    const policy = async (): Promise<unknown[]> =>
      (await client.cluster.archive.status({ inspect: false })).streams.filter(({ name }) => name === 'tiered/1')
        .flatMap(({ mode, keepLocalMs }) => [mode, keepLocalMs])
    expect(await create('tiered', { [ENABLE]: 'true' })).to.equal(KAFKA.invalidConfig)
    await client.cluster.archive.enable({ keepLocalMs: 7_000 })
    expect(await create('table', { [ENABLE]: 'true', 'cleanup.policy': 'compact' })).to.equal(KAFKA.invalidConfig)

    expect(await create('tiered', { [ENABLE]: 'true', [LOCAL_MS]: '1000' })).to.equal(KAFKA.none)
    expect([await described('tiered'), await policy()]).to.deep.equal([['true', '1000'], ['on', 1_000]])
    expect(await alter('tiered', { [ENABLE]: 'false' })).to.equal(KAFKA.none)
    expect([await described('tiered'), await policy()]).to.deep.equal([['false', '7000'], ['off', 7_000]])
    expect(await alter('tiered', { [LOCAL_MS]: '-1' })).to.equal(KAFKA.none)
    expect(await described('tiered')).to.deep.equal(['true', '-1'])

    const [first] = (await client.openStream('tiered')).partitions
    await client.cluster.archive.configureStream(first!.id, { archive: false, keepLocalMs: 5 })
    expect(await described('tiered')).to.deep.equal(['false', '5'])
  })

  it('read back as they were written', async () => {
    await (await cluster.operator()).cluster.archive.enable({ keepLocalMs: 7_000 })
    expect(await create('written', {})).to.equal(KAFKA.none)
    for (const localMs of ['-2', '9223372036854775807']) {
      expect(await alter('written', { [ENABLE]: 'true', [LOCAL_MS]: localMs })).to.equal(KAFKA.none)
      expect(await described('written')).to.deep.equal(['true', localMs])
    }
  })
})
