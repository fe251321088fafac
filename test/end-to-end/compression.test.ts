import { expect } from 'chai'
import { Codec, toText } from '../../src/chain/index.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { batchesOf, compressed } from '../features/kafka/compressed-batches.js'
import { batchOf, RawClient, recordsOf } from '../features/kafka/raw-client.js'
import { brokersAt, TransactionalClient } from '../features/kafka/transactional-client.js'
import { giveUpSignal } from '../patience.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'

const TIME = 1_700_000_000_000

const valuesOf = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `{"number":${from + index},"text":"${'worth compressing '.repeat(10)}"}`)

type Broker = Pick<RawClient, 'ask'>

/** Uses a connection for each request, so that none is idle for too long. */
function brokerAt (port: number): Broker {
  return {
    ask: async (name, version, request) => {
      const connection = await RawClient.connect(port)
      return await connection.ask(name, version, request).finally(() => {
        connection.close()
      })
    }
  }
}

describe('compressed streams', () => {
  let cluster: LocalCluster
  let client: Client
  let ports: number[]
  let brokers: Broker[]

  before(async () => {
    ports = await freePorts(3)
    cluster = await LocalCluster.start(3, { kafkaPorts: ports })
    client = await cluster.connect()
    brokers = ports.map(brokerAt)
  })
  after(async () => {
    await cluster.stop()
  })

  /** Returns the answer of the first node that has no error. */
  async function ofLeader<T extends { errorCode?: number }> (ask: (broker: Broker) => Promise<T>): Promise<T> {
    return await eventually('the leader answers', async () => {
      for (const broker of brokers) {
        const answer = await ask(broker)
        if (answer.errorCode === KAFKA.none) {
          return answer
        }
      }
      return undefined
    })
  }

  async function create (name: string, settings: StreamSettings = {}): Promise<Stream> {
    return await client.createStream(name, { content: 'records', ...settings })
  }

  /** Writes each list of values as a batch, and returns the batches. */
  async function produce (name: string, codec: Codec, ...lists: string[][]): Promise<Buffer[]> {
    const batches = lists.map(values => compressed(batchOf(values, undefined, values.map(() => TIME)), codec))
    for (const batch of batches) {
      const request = {
        acks: -1,
        timeoutMs: 30_000,
        topicData: [{ name, partitionData: [{ index: 0, records: [batch] }] }]
      }
      await ofLeader(async broker => (await broker.ask('Produce', 7, request)).responses![0]!.partitionResponses![0]!)
    }

    return batches
  }

  async function fetch (topic: string, { from = 0, version = 11, bytesMax = 1024 * 1024 } = {}) {
    const partitions = [{ partition: 0, fetchOffset: from, partitionMaxBytes: bytesMax }]
    const request = { replicaId: -1, maxBytes: 8 * 1024 * 1024, sessionEpoch: -1, topics: [{ topic, partitions }] }
    const { records } = await ofLeader(async broker =>
      (await broker.ask('Fetch', version, request)).responses![0]!.partitions![0]!
    )
    const batches = batchesOf(records)
    const read = recordsOf(batches.map(({ plain }) => plain))

    return {
      batches,
      codecs: batches.map(({ codec }) => codec),
      values: read.records.filter(({ offset }) => offset >= from).map(({ value }) => value),
      next: read.next
    }
  }

  /** Ends the stream's segment, and waits until its first records are served as one merged batch. */
  async function merge (stream: Stream, count: number): Promise<void> {
    await stream.alter({ retention: { segments: 100 } })
    await eventually(
      'the batches are merged',
      async () => (await fetch(stream.name)).batches[0]!.bytes.readInt32BE(57) === count
    )
  }

  async function read (stream: Stream): Promise<string[]> {
    return (await stream.poll({ fresh: true })).map(block => toText(block.parts().value!))
  }

  /** Waits until each node reports to a native reader that the stream's first segment is compressed. */
  async function expectPackedEverywhere ({ id: stream }: Stream): Promise<void> {
    const request = { stream, from: { type: 'start' }, limit: 0, waitMs: 0, fresh: false } as const
    for (const { peerId, addresses } of [0, 1, 2].map(index => cluster.node(index))) {
      const firstCodec = async (): Promise<Codec | undefined> => {
        for await (const event of client.context.connector.read({ peerId, addresses }, request, giveUpSignal())) {
          if (event.type === 'frames') {
            return event.codec
          }
        }
        return undefined
      }
      await eventually(`${peerId} sends packs`, async () => await firstCodec().catch(() => {}) === Codec.zstd)
    }
  }

  it("give Kafka's consumers the producer's own zstd bytes, and plain batches below version 10", async () => {
    const stream = await create('zstd')
    const sent = await produce('zstd', Codec.zstd, valuesOf(0, 20), valuesOf(20, 500))
    const [modern, old] = [await fetch('zstd'), await fetch('zstd', { version: 9 })]

    expect(modern.batches.map(({ bytes }) => bytes.subarray(21))).to.deep.equal(sent.map(batch => batch.subarray(21)))
    expect([modern.values, old.values, await read(stream)]).to.deep.equal(Array(3).fill(valuesOf(0, 520)))
    expect(old.codecs).to.deep.equal([Codec.none, Codec.none])
    await expectPackedEverywhere(stream)
  })

  for (const [codec, served] of [[Codec.zstd, Codec.zstd], [Codec.lz4, Codec.lz4], [Codec.gzip, Codec.none]] as const) {
    it(`serve batches of ${Codec[codec]} as ${Codec[served]}, also after they are merged`, async () => {
      const stream = await create(`merged-${codec}`)
      await produce(stream.name, codec, valuesOf(0, 10), valuesOf(10, 10))
      expect(await fetch(stream.name)).to.deep.include({ codecs: [served, served], values: valuesOf(0, 20) })
      await produce(stream.name, codec, ['x']) // too small for a pack of its own
      await merge(stream, 21)

      expect(await fetch(stream.name)).to.deep.include({ codecs: [served], values: [...valuesOf(0, 20), 'x'] })
    })
  }

  it('serve a merged batch frame by frame from its middle, and to a consumer with a lower limit', async () => {
    const stream = await create('middle')
    await produce('middle', Codec.zstd, valuesOf(0, 10), valuesOf(10, 10), valuesOf(20, 10))
    await merge(stream, 30)

    expect(await fetch('middle', { from: 15 })).to.deep.include({ values: valuesOf(15, 15), next: 30 })
    expect(await fetch('middle', { bytesMax: 1 })).to.deep.include({ values: valuesOf(0, 10), next: 10 })
  })

  it("split a merged batch that exceeds its partition's limit, also after the records of another one", async () => {
    const stream = await create('second')
    await produce('second', Codec.gzip, valuesOf(0, 10), valuesOf(10, 10))
    await merge(stream, 20)
    // one node has to lead both topics
    let first = ''
    for (let number = 0; first === ''; number++) {
      const other = await create(`first-${number}`)
      first = (await other.info()).master?.peerId === (await stream.info()).master?.peerId ? other.name : ''
    }
    await produce(first, Codec.gzip, valuesOf(0, 1))
    const partitionMaxBytes = (await fetch('second')).batches[0]!.bytes.length - 1
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes }]
    const topics = [first, 'second'].map(topic => ({ topic, partitions }))
    const request = { replicaId: -1, maxBytes: 1024 * 1024, sessionEpoch: -1, topics }
    const counts = await ofLeader(async broker => {
      const both = (await broker.ask('Fetch', 11, request)).responses!.map(({ partitions }) => partitions![0]!)
      const errorCode = both[0]!.errorCode || both[1]!.errorCode
      return {
        errorCode,
        next: both.map(({ records }) => recordsOf(batchesOf(records).map(({ plain }) => plain)).next)
      }
    })

    expect(counts.next).to.deep.equal([1, 10])
  })

  it('never serve an erased record from a pack', async () => {
    const stream = await create('erased')
    await produce('erased', Codec.lz4, valuesOf(0, 300))
    expect((await fetch('erased')).values).to.deep.equal(valuesOf(0, 300))
    await stream.erase([(await stream.poll({ fresh: true }))[7]!.token], { delayMs: 0 })

    await eventually('it is left out', async () => (await fetch('erased')).values.length < 300)
    expect((await fetch('erased')).values).to.deep.equal(valuesOf(0, 300).toSpliced(7, 1))
    await eventually('native readers lack it too', async () => (await read(stream)).length < 300)
    expect(await read(stream)).to.deep.equal(valuesOf(0, 300).toSpliced(7, 1))
    // The nodes drop their cached packs when they finish the erasure, which must not happen during a later test.
    await stream.erasures.gone()
  })

  it('follow the setting compression, which Kafka describes and changes as compression.type', async () => {
    const configs = (value: string) => [{ name: 'compression.type', value }]
    const resource = { resourceType: 2, resourceName: 'set' }
    const described = async (): Promise<string | null | undefined> =>
      (await brokers[0]!.ask('DescribeConfigs', 1, {
        resources: [{ ...resource, configurationKeys: ['compression.type'] }]
      }))
        .results![0]!.configs![0]!.value
    const stream = await create('set', { compression: 'zstd', admins: ['*'] })
    await produce('set', Codec.none, valuesOf(0, 10))
    expect([(await fetch('set')).codecs, await described()]).to.deep.equal([[Codec.zstd], 'zstd'])

    await brokers[0]!.ask('AlterConfigs', 0, { resources: [{ ...resource, configs: configs('uncompressed') }] })
    await produce('set', Codec.zstd, valuesOf(10, 10))
    expect((await stream.info()).settings.compression).to.equal('none')
    expect([(await fetch('set', { from: 10 })).codecs, await described()]).to.deep.equal([[Codec.none], 'uncompressed'])

    await brokers[0]!.ask('AlterConfigs', 0, { resources: [{ ...resource, configs: configs('gzip') }] })
    expect([(await stream.info()).settings.compression, await described()]).to.deep.equal([undefined, 'gzip'])
  })

  it('give each batch the time of its append if the topic has LogAppendTime', async () => {
    const stream = await create('timed', { admins: ['*'] })
    const configs = [{ name: 'message.timestamp.type', value: 'LogAppendTime', configOperation: 0 }]
    await brokers[0]!.ask('IncrementalAlterConfigs', 0, {
      resources: [{ resourceType: 2, resourceName: 'timed', configs }]
    })
    await produce('timed', Codec.zstd, valuesOf(0, 10), valuesOf(10, 10))
    const blocks = await stream.poll({ fresh: true })
    const { batches, codecs } = await eventually('the leader knows it', async () => {
      const fetched = await fetch('timed')
      return (fetched.batches[0]!.bytes.readInt16BE(21) & 8) !== 0 && fetched
    })

    expect(codecs).to.deep.equal([Codec.zstd, Codec.zstd])
    expect(batches.map(({ bytes }) => Number(bytes.readBigInt64BE(35))))
      .to.deep.equal([0, 10].map(index => Math.floor(blocks[index]!.timestamp / 1000)))
  })

  it("keep the blocks of a native writer packed, and acknowledge them with their readers' tokens", async () => {
    const stream = await client.createStream('native', { content: 'bytes' })
    const writer = stream.writer({ compression: 'zstd' })
    const acks = await Promise.all(valuesOf(0, 500).map(async value => await writer.append(value)))
    await writer.close()

    expect((await stream.poll({ fresh: true })).map(({ token }) => token)).to.deep.equal(acks.map(({ token }) => token))
    expect(await fetch('native')).to.deep.include({ codecs: [Codec.zstd], values: valuesOf(0, 500) })
    await expectPackedEverywhere(stream)
  })

  it('keep the records of a transaction packed', async () => {
    const stream = await create('committed')
    const producer = new TransactionalClient(brokersAt(ports), 'compressing')
    await producer.init()
    await producer.add('committed')
    await producer.produce('committed', valuesOf(0, 500), { codec: Codec.zstd })
    expect(await producer.end('commit')).to.equal(KAFKA.none)
    producer.close()

    await expectPackedEverywhere(stream)
    expect(await fetch('committed')).to.deep.include({ codecs: [Codec.zstd], values: valuesOf(0, 500) })
  })

  for (const codec of [Codec.zstd, Codec.lz4, Codec.none]) {
    it(`keep ${Codec[codec]} in the copies of a pipeline and in dead letters`, async () => {
      const source = await create(`copied-${codec}`)
      const target = await create(`piped-${codec}`)
      const dead = await create(`dead-${codec}`)
      await produce(source.name, codec, valuesOf(0, 10).map(value => value.repeat(20)))
      const group = source.group('picky', { from: 'start', deadLetters: dead.name })
      await (await group.next())!.term('unwanted')
      await eventually('the dead letter is copied', async () => (await read(dead)).length === 1)
      await group.close()
      await source.lock()
      await source.pipe(target, { name: 'copy' })

      const copies = [...await target.poll({ fresh: true }), ...await dead.poll({ fresh: true })]
      expect(copies.map(block => block.codec ?? Codec.none)).to.deep.equal(Array(11).fill(codec))
    })
  }

  it('serve plain history in memory that is used again, within the limit of each request', async () => {
    const stream = await create('history')
    await produce('history', Codec.none, ...Array.from({ length: 12 }, (_, index) => valuesOf(50 * index, 50)))
    await stream.alter({ retention: { segments: 100 } })
    const values: string[] = []
    for (let from = 0; from < 600;) {
      const fetched = await fetch('history', { from, bytesMax: 35_000 })
      expect(fetched.codecs).to.deep.equal([Codec.none, Codec.none, Codec.none])
      values.push(...fetched.values)
      from = fetched.next
    }

    expect(values).to.deep.equal(valuesOf(0, 600))
  })

  it('are copied as packs to a node that has missed their segment', async () => {
    const stream = await create('missed')
    await cluster.stopNode(2)
    const writer = stream.writer({ compression: 'zstd' })
    await Promise.all(valuesOf(0, 500).map(async value => await writer.append({ value })))
    await writer.close()
    await stream.alter({ retention: { segments: 100 } })
    await cluster.startNode(2)

    await expectPackedEverywhere(stream)
  })
})
