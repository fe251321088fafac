/** Values of 8 MiB in streams with the smallest segments. The matrix of features has the ways of reading them. */
import { randomBytes } from 'node:crypto'
import { expect } from 'chai'
import kafkajs from 'kafkajs'
import { InvalidDescriptorError, TooLargeError } from '../../src/base/errors.js'
import {
  BLOCK_BYTES_MAX,
  encodeProof,
  LARGE_BLOCK_BYTES_MAX,
  sha256,
  toHex,
  verifyProofFile
} from '../../src/chain/index.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { verifySignature } from '../chain/examples.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { RawClient } from '../features/kafka/raw-client.js'
import { patienceMs } from '../patience.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'

const MIB = 1024 * 1024
const SEGMENT_BYTES = 64 * 1024

describe('a record of 8 MiB', () => {
  const value = randomBytes(8 * MIB)
  const digestOf = (bytes?: Uint8Array): string => toHex(sha256(bytes ?? new Uint8Array()))
  const DIGEST = digestOf(value)
  let cluster: LocalCluster
  let client: Client
  let ports: number[]
  let kafka: kafkajs.Kafka

  const create = async (name: string, settings?: StreamSettings): Promise<Stream> =>
    await client.createStream(name, {
      content: 'records',
      segmentBytes: SEGMENT_BYTES,
      recordBytesMax: LARGE_BLOCK_BYTES_MAX,
      ...settings
    })
  const digestsOf = async (stream: Stream): Promise<string[]> =>
    (await collect(stream.stream({ fresh: true }))).map(block => digestOf(block.parts().value))

  /** Commits the transaction `large` on a new connection, and returns the error code. */
  const commitAt = async (port: number): Promise<number | undefined> => {
    const raw = await RawClient.connect(port)
    try {
      const { transactionStates } = await raw.ask('DescribeTransactions', 0, { transactionalIds: ['large'] })
      const { transactionalId, producerId, producerEpoch } = transactionStates![0]!

      return (await raw.ask('EndTxn', 1, { transactionalId, producerId, producerEpoch, committed: true })).errorCode
    } finally {
      raw.close()
    }
  }

  before(async () => {
    ports = await freePorts(3)
    cluster = await LocalCluster.start(3, { kafkaPorts: ports })
    client = await cluster.operator()
    const brokers = ports.map(port => `127.0.0.1:${port}`)
    const retry = { retries: 100, maxRetryTime: 500 } // a coordinator has to be created first
    kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING, requestTimeout: patienceMs(), retry })
  })
  after(async () => {
    await cluster.stop()
  })

  it('needs the setting, which applies to open writers and can only be raised', async () => {
    const stream = await client.createStream('raised', { content: 'bytes' })
    await stream.append('small')
    expect(await failureOf(stream.append(value))).to.be.instanceOf(TooLargeError).and.include({
      limit: BLOCK_BYTES_MAX
    })

    await stream.alter({ recordBytesMax: 2 * MIB })
    await stream.append(value.subarray(0, 2 * MIB))
    expect(await failureOf(stream.append(value.subarray(0, 2 * MIB + 1)))).to.include({ limit: 2 * MIB })
    expect(await failureOf(stream.alter({ recordBytesMax: MIB }))).to.be.instanceOf(InvalidDescriptorError)
  })

  it('is written by a transaction to a table, found by its key, proven, and copied as a dead letter', async () => {
    const stream = await create('documents', { keyIndex: true })
    await client.transaction(tx => {
      tx.append(stream, { key: 'before', value: 'small' })
      tx.append(stream, { key: 'large', value })
    })
    const found = (await stream.table().get('large'))!
    const file = encodeProof(await stream.prove(found.token))
    const { records: blocks } = await verifyProofFile(file, verifySignature, { stream: stream.id })
    expect([digestOf(found.parts().value), digestOf(blocks[0]!.data.subarray(-value.length))])
      .to.deep.equal([DIGEST, DIGEST])

    const stop = new AbortController()
    const consuming = stream.group('strict', { from: 'start', maxDeliveries: 1, deadLetters: 'documents.dead' })
      .consume(({ record: block }) => {
        expect(block.data.length).to.be.below(MIB)
      }, { onError: () => {}, signal: stop.signal })
    const copied = await eventually('the dead letter is copied', async () => {
      const digests = await client.openStream('documents.dead').then(digestsOf, () => [])
      return digests.length === 0 ? undefined : digests
    }).finally(() => stop.abort())
    await consuming
    expect(copied).to.deep.equal([DIGEST])
  })

  it('is copied to a node that was away, and survives its restart in a sealed and in an open segment', async () => {
    const stream = await create('repaired')
    const away = (cluster.indexOf((await stream.info()).master!.peerId) + 1) % 3
    await cluster.stopNode(away)
    await stream.append({ value })
    await stream.append({ value })
    await cluster.startNode(away)
    expect(await cluster.caughtUp(client, stream)).to.be.at.least(2)

    await cluster.stopNode(away)
    await cluster.startNode(away)
    await cluster.caughtUp(client, stream)
    expect((await client.scrub()).map(({ progress }) => progress?.damaged)).to.deep.equal([0, 0, 0])
    expect(await digestsOf(stream)).to.deep.equal([DIGEST, DIGEST])
  })

  it("raises a native stream's limit only for a max.message.bytes above it", async () => {
    const stream = await client.createStream('limited', { content: 'records' })
    const admin = kafka.admin()
    const limitAfter = async (value: string): Promise<number | undefined> => {
      const configEntries = [{ name: 'max.message.bytes', value }]
      const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: 'limited', configEntries }]
      await admin.alterConfigs({ validateOnly: false, resources })
      return (await stream.info()).settings.recordBytesMax
    }
    try {
      await admin.connect()
      expect([await limitAfter('500000'), await limitAfter('2000000')]).to.deep.equal([
        undefined,
        LARGE_BLOCK_BYTES_MAX
      ])
    } finally {
      await admin.disconnect()
    }
  })

  it("is written by Kafka's producers as far as max.message.bytes allows its compressed batch", async () => {
    const [topic, name] = ['uploads', 'max.message.bytes']
    const resource = { type: kafkajs.ConfigResourceTypes.TOPIC, name: topic }
    const admin = kafka.admin()
    const createPartitioner = kafkajs.Partitioners.DefaultPartitioner
    const producer = kafka.producer({ createPartitioner })
    const transactional = kafka.producer({
      createPartitioner,
      transactionalId: 'large',
      idempotent: true,
      transactionTimeout: 600_000
    })
    try {
      await Promise.all([admin.connect(), producer.connect(), transactional.connect()])
      await admin.createTopics({ topics: [{ topic, configEntries: [{ name: 'segment.bytes', value: `${MIB}` }] }] })
      const text = Buffer.alloc(2_100_000, '{"a":1}')
      expect(await failureOf(producer.send({ topic, messages: [{ value: text }] })))
        .to.include({ code: KAFKA.messageTooLarge })
      const messages = [{ value: 'first' }, { value: text }, { value: 'last' }]
      const [sent] = await producer.send({ topic, messages, compression: kafkajs.CompressionTypes.GZIP })

      await admin.alterConfigs({
        validateOnly: false,
        resources: [{ ...resource, configEntries: [{ name, value: '10000000' }] }]
      })
      const described = await admin.describeConfigs({
        includeSynonyms: false,
        resources: [{ ...resource, configNames: [name] }]
      })
      expect(described.resources[0]!.configEntries[0]!.configValue).to.equal('10000000')
      const transaction = await transactional.transaction()
      await transaction.send({ topic, messages: [{ value }] })
      // a busy or new coordinator asks for a repeat, which KafkaJS doesn't send
      await transaction.commit().catch(async () => {
        await eventually('the commit is accepted', async () => (await Promise.all(ports.map(commitAt))).includes(0))
      })

      const blocks = await eventually('the transaction is written', async () => {
        const all = await collect((await client.openStream(topic)).stream({ fresh: true }))
        return all.length === 4 ? all : undefined
      })
      expect(blocks.map(block => digestOf(block.parts().value)))
        .to.deep.equal([...messages.map(message => digestOf(Buffer.from(message.value))), DIGEST])
      expect(blocks.slice(0, 3).map(({ height }) => height - Number(sent!.baseOffset))).to.deep.equal([0, 1, 2])
    } finally {
      await Promise.all([admin.disconnect(), producer.disconnect(), transactional.disconnect()])
    }
  })
})
