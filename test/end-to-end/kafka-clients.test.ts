import { spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { connect } from 'node:net'
import { expect } from 'chai'
import kafkajs from 'kafkajs'
import { toText } from '../../src/chain/index.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { orIfMissing } from '../../src/storage/disk/disk.js'
import { eventually } from '../cluster/eventually.js'
import { LocalCluster } from '../cluster/local-cluster.js'
import { statusOfAll } from '../cluster/statuses.js'
import { patienceMs } from '../patience.js'
import { lacks, needs } from '../needs.js'
import type { Socket } from 'node:net'

const LINES = Array.from({ length: 500 }, (_, index) => `line ${index} of a text that is worth compressing`)

/** Writes numbers once and in order, over two seconds or more. */
const WRITE_IN_PYTHON = `
import sys
from confluent_kafka import Producer
producer = Producer({'bootstrap.servers': sys.argv[1], 'enable.idempotence': True})
for number in range(400):
    producer.produce('counted', str(number))
    producer.poll(0.005)
sys.exit(producer.flush(30))`

interface Ended {
  readonly out: string
  readonly notes: string
  readonly code: number
}

async function kcat (args: readonly string[], input = ''): Promise<Ended | undefined> {
  return await run('kcat', ['-X', 'log_level=3', ...args], input)
}

/** Runs a program. Returns its output and what it reports; undefined if it isn't installed. */
async function run (program: string, args: readonly string[], input = ''): Promise<Ended | undefined> {
  const child = spawn(program, args)
  const text = { out: '', notes: '' }
  child.stdout.setEncoding('utf8').on('data', (part: string) => {
    text.out += part
  })
  child.stderr.setEncoding('utf8').on('data', (part: string) => {
    text.notes += part
  })
  child.stdin.on('error', () => {}).end(input)
  const isInstalled = await once(child, 'close').then(() => true, (err: NodeJS.ErrnoException) =>
    // a missing program is reported as EACCES if the user may not search some folder of PATH
    err.code === 'EACCES' ? false : orIfMissing(false)(err))

  return isInstalled ? { ...text, code: child.exitCode ?? -1 } : undefined
}

describe('Kafka clients', function () {
  let cluster: LocalCluster
  let brokers: string
  /** kafkajs doesn't close every socket when it disconnects while it is looking for a node */
  const sockets = new Set<Socket>()
  const kafkaJsOptions = (): kafkajs.KafkaConfig => ({
    brokers: brokers.split(','),
    logLevel: 0,
    connectionTimeout: patienceMs(10_000),
    socketFactory: ({ host, port, onConnect }: { host: string, port: number, onConnect: () => void }) => {
      const socket = connect(port, host, onConnect)
      sockets.add(socket)
      return socket
    }
  })

  before(async () => {
    const kafkaPorts = await freePorts(3)
    cluster = await LocalCluster.start(3, { kafkaPorts })
    brokers = kafkaPorts.map(port => `127.0.0.1:${port}`).join()
  })
  after(async () => {
    await cluster.stop()
    sockets.forEach(socket => socket.destroy())
  })

  it('are served by each node, as its status reports', async () => {
    const statuses = await statusOfAll(await cluster.operator())
    expect(statuses.map(({ servesKafka }) => servesKafka)).to.deep.equal([true, true, true])
  })

  for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
    it(`write and read with librdkafka and the codec ${codec} (where kcat is installed)`, async function () {
      needs(this, 'kcat')
      const topic = `logs-${codec}`
      const written = await kcat([
        '-b',
        brokers,
        '-P',
        '-t',
        topic,
        '-z',
        codec,
        '-H',
        'from=kcat',
        '-X',
        'enable.idempotence=true',
        '-X',
        'linger.ms=50'
      ], LINES.join('\n'))
      expect(written).to.include({ code: 0, notes: '' })
      const read = async (): Promise<string> =>
        (await kcat(['-b', brokers, '-C', '-t', topic, '-e', '-q', '-X', 'check.crcs=true', '-f', '%o %h %s\n']))!.out
      const expected = LINES.map((line, index) => `${index} from=kcat ${line}\n`).join('')
      expect(await read()).to.equal(expected)
      await (await (await cluster.operator()).openStream(topic)).lock()
      expect(await read(), 'from the sealed segment').to.equal(expected)
    })
  }

  it('and native clients read what the others have written (where kcat is installed)', async function () {
    needs(this, 'kcat')
    const client = await cluster.connect()
    const orders = await client.createStream('orders', { content: 'records' })
    await orders.append({ key: 'a', headers: { of: 'native' }, value: 'one' })
    await kcat(['-b', brokers, '-P', '-t', 'orders', '-K', ':', '-Z'], 'b:two\nc:')
    const records = (await orders.poll({ fresh: true })).map(block => ({ ...block.parts(), height: block.height }))
    expect(records.map(({ key, value }) => [toText(key!), value == null ? undefined : toText(value)])).to.deep.equal([
      ['a', 'one'],
      ['b', 'two'],
      ['c', undefined]
    ])
    expect(records[0]!.time).to.equal(undefined)
    expect(records[1]!.time).to.be.a('number')

    const read = await kcat(['-b', brokers, '-C', '-t', 'orders', '-e', '-q', '-f', '%o %k %S %h\n'])
    expect(read!.out).to.equal('0 a 3 of=native\n1 b 3 \n2 c -1 \n')
  })

  it('skip erased records, which they read before, and reach the end after them (where kcat is installed)', async function () {
    needs(this, 'kcat')
    const stream = await (await cluster.connect()).createStream('people', { content: 'bytes' })
    await Promise.all(['Alan', 'Ada', 'Grace'].map(async name => await stream.append(name)))
    await stream.append('Edsger')
    const read = async (): Promise<string> =>
      (await kcat(['-b', brokers, '-C', '-t', 'people', '-e', '-q', '-X', 'check.crcs=true', '-f', '%o %s\n']))!.out
    expect(await read()).to.equal('0 Alan\n1 Ada\n2 Grace\n3 Edsger\n')

    await stream.erase([1, 3], { delayMs: 0 })
    await eventually('the records are hidden', async () => await read() === '0 Alan\n2 Grace\n')
    // the next segment has no records yet, so its master has to look for the last one
    await eventually('the segment is sealed', async () => (await stream.info()).segments.length > 1)
    await eventually(
      'the end stays after the erased record',
      async () => (await kcat(['-b', brokers, '-Q', '-t', 'people:0:-1']))!.out === 'people [0] offset 4\n'
    )
    expect(await read()).to.equal('0 Alan\n2 Grace\n')
  })

  it('find a stream of bytes, and offsets by time (where kcat is installed)', async function () {
    needs(this, 'kcat')
    const client = await cluster.connect()
    const stream = await client.createStream('plain', { content: 'bytes' })
    await stream.append('one')
    const { timestamp } = await stream.append('two')
    expect(
      (await kcat(['-b', brokers, '-C', '-t', 'plain', '-o', `s@${Math.floor(timestamp / 1000)}`, '-e', '-q']))!.out
    ).to.match(/two\n$/)
    expect((await kcat(['-b', brokers, '-C', '-t', 'plain', '-o', '-1', '-e', '-q']))!.out).to.equal('two\n')
    // such a stream has no place for a key
    expect((await kcat(['-b', brokers, '-P', '-t', 'plain', '-K', ':'], 'key:value'))!.notes).to.match(
      /Delivery failed/
    )
  })

  it('write with kafkajs', async function () {
    const kafka = new kafkajs.Kafka(kafkaJsOptions())
    const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 5 })
    await producer.connect()
    try {
      const sent = await Promise.all(
        LINES.slice(0, 50).map(async value =>
          await producer.send({ topic: 'from-kafkajs', messages: [{ key: 'k', value, headers: { h: 'v' } }] })
        )
      )
      expect(sent.map(([sent]) => Number(sent?.baseOffset)).sort((a, b) => a - b)).to.deep.equal(
        sent.map((_, index) => index)
      )
    } finally {
      await producer.disconnect()
    }
    const stream = await (await cluster.connect()).openStream('from-kafkajs')
    expect((await stream.poll({ fresh: true })).map(block => toText(block.parts().value!))).to.have.members(
      LINES.slice(0, 50)
    )
  })

  it('count offsets up within a batch, in which no segment ends', async function () {
    // a batch takes three frames, and a segment has space for eight
    const stream = await (await cluster.connect()).createStream('batches', {
      content: 'bytes',
      segmentBytes: 256 * 1024
    })
    const producer = new kafkajs.Kafka(kafkaJsOptions()).producer({})
    await producer.connect()
    const offsets: number[] = []
    try {
      for (let batch = 0; batch < 4; batch++) {
        const messages = Array.from({ length: 90 }, () => ({ value: 'x'.repeat(1000) }))
        const [sent] = await producer.send({ topic: 'batches', messages })
        offsets.push(...messages.map((_, index) => Number(sent!.baseOffset) + index))
      }
    } finally {
      await producer.disconnect()
    }
    const heights: number[] = []
    for await (const { height } of stream.stream({ fresh: true })) {
      heights.push(height)
    }
    expect((await stream.info()).segments).to.have.length.above(1)
    expect(heights).to.deep.equal(offsets)
  })

  it('share a topic in a group, and continue where it was (where kcat is installed)', async function () {
    needs(this, 'kcat')
    const client = await cluster.connect()
    const admin = new kafkajs.Kafka(kafkaJsOptions()).admin()
    await admin.connect()
    try {
      await admin.createTopics({ topics: [{ topic: 'jobs', numPartitions: 2 }] })
    } finally {
      await admin.disconnect()
    }
    const streams = await Promise.all([0, 1].map(async index => await client.openStream(`jobs/${index}`)))
    const write = async (from: number): Promise<void> => {
      await Promise.all(streams.map(async (stream, index) => await stream.append({ value: `${from + index}` })))
    }
    await write(0)

    const kafka = new kafkajs.Kafka(kafkaJsOptions())
    const got: string[] = []
    const members = [kafka.consumer({ groupId: 'team' }), kafka.consumer({ groupId: 'team' })]
    const arrived = async (count: number): Promise<void> => {
      while (got.length < count) {
        await new Promise(resolve => setTimeout(resolve, 20))
      }
    }
    try {
      await Promise.all(members.map(async member => {
        await member.connect()
        await member.subscribe({ topic: 'jobs', fromBeginning: true })
        await member.run({
          eachMessage: async ({ message }) => {
            got.push(message.value!.toString())
          }
        })
      }))
      await arrived(2)
    } finally {
      await Promise.all(members.map(async member => {
        await member.disconnect()
      }))
    }
    await write(2)
    const next = await kcat(['-b', brokers, '-G', 'team', 'jobs', '-c', '2', '-q'])
    expect(got.sort()).to.deep.equal(['0', '1'])
    expect(next!.out.trim().split('\n').sort()).to.deep.equal(['2', '3'])
  })
  it('create, describe and delete topics', async function () {
    const admin = new kafkajs.Kafka({ ...kafkaJsOptions(), retry: { retries: 0 } }).admin()
    await admin.connect()
    try {
      const configEntries = [{ name: 'retention.ms', value: '3600000' }, { name: 'flush.ms', value: '1' }]
      expect(await admin.createTopics({ topics: [{ topic: 'wide', numPartitions: 3, configEntries }] })).to.equal(true)
      const { topics: [wide] } = await admin.fetchTopicMetadata({ topics: ['wide'] })
      expect(wide!.partitions.every(({ leader }) => leader >= 0)).to.equal(true)
      expect(wide!.partitions).to.have.length(3)
      const { resources: [described] } = await admin.describeConfigs({
        resources: [{ type: 2, name: 'wide' }],
        includeSynonyms: false
      })
      const configs = new Map(described!.configEntries.map(({ configName, configValue }) => [configName, configValue]))
      expect([configs.get('retention.ms'), configs.get('cleanup.policy'), configs.get('min.insync.replicas')]).to.deep
        .equal(['3600000', 'delete', '2'])

      expect(await admin.createTopics({ topics: [{ topic: 'wide', numPartitions: 3 }] })).to.equal(false)
      const wrong = await admin.createTopics({
        topics: [{ topic: 'other', configEntries: [{ name: 'no.such', value: '1' }] }]
      }).catch((err: unknown) => err)
      expect(wrong).to.have.nested.property('errors[0].type', 'INVALID_CONFIG')
      expect(await admin.listTopics()).to.include('wide').and.not.include('other')
      await admin.deleteTopics({ topics: ['wide'] })
      expect(await admin.listTopics()).not.to.include('wide')
    } finally {
      await admin.disconnect()
    }
  })

  it("add partitions, and get the cluster's defaults for new topics", async function () {
    const { cluster: operated } = await cluster.operator()
    const kafka = new kafkajs.Kafka({ ...kafkaJsOptions(), retry: { retries: 0 } })
    const [admin, producer] = [kafka.admin(), kafka.producer({})]
    const send = async (): Promise<unknown> =>
      await producer.send({ topic: 'named', messages: [{ value: 'a' }] })
        .then(
          () => 'ok',
          (err: { readonly type?: string, readonly cause?: { readonly type?: string } }) => err.cause?.type ?? err.type
        )
    const countOf = async (topic: string): Promise<number | undefined> =>
      (await admin.fetchTopicMetadata({ topics: [topic] }).catch(() => undefined))?.topics[0]?.partitions.length
    const grow = async (count: number): Promise<unknown> =>
      await admin.createPartitions({ topicPartitions: [{ topic: 'grown', count }] })
        .then(() => 'ok', (err: { readonly type?: string }) => err.type)
    await Promise.all([admin.connect(), producer.connect()])
    try {
      await operated.setKafkaDefaults({ partitions: 2, autoCreateTopics: false })
      for (const index of cluster.file.nodes.keys()) {
        expect(await (await cluster.connect([index])).cluster.kafkaDefaults())
          .to.deep.equal({ partitions: 2, autoCreateTopics: false })
      }
      await admin.createTopics({ topics: [{ topic: 'grown' }] })
      expect([await grow(2), await grow(1), await grow(1025), await grow(3)])
        .to.deep.equal([...Array<string>(3).fill('INVALID_PARTITIONS'), 'ok'])
      await eventually('it has three partitions', async () => await countOf('grown') === 3)

      expect(await send()).to.equal('UNKNOWN_TOPIC_OR_PARTITION')
      await operated.setKafkaDefaults({ autoCreateTopics: true })
      await eventually('it is created', async () => await send() === 'ok' && await countOf('named') === 2)
    } finally {
      await operated.setKafkaDefaults({ partitions: 1, autoCreateTopics: true })
      await Promise.all([admin.disconnect(), producer.disconnect()])
    }
  })

  /** Stops the node that is master of a stream, and returns its index. */
  async function stopMasterOf (name: string): Promise<number> {
    const client = await cluster.connect()
    const master = await eventually(
      `a node reports that it is master of ${name}`,
      async () =>
        (await client.status()).find(({ status }) =>
          status?.shards.some(shard => [name, `${name}/0`].includes(shard.name) && shard.role === 'master')
        )
    )
    await cluster.stopNode(cluster.indexOf(master.peerId))

    return cluster.indexOf(master.peerId)
  }

  it('write once and in order while the master changes (where confluent-kafka for Python is installed)', async function () {
    const pythons = ['python3', '/usr/bin/python3']
    const hasClient = await Promise.all(
      pythons.map(async python => (await run(python, ['-c', 'import confluent_kafka']))?.code === 0)
    )
    const python = pythons[hasClient.indexOf(true)]
    if (python == null) {
      lacks(this, 'confluent-kafka for Python')
    }
    const client = await cluster.connect()
    const stream = await client.createStream('counted', { content: 'records' })
    const writing = run(python, ['-c', WRITE_IN_PYTHON, brokers])
    await stream.longPoll({ waitMs: 10_000 })
    const stopped = await stopMasterOf('counted')
    expect(await writing).to.include({ code: 0 })
    const values: string[] = []
    for await (const block of stream.stream({ from: 0, until: 'end' })) {
      values.push(toText(block.parts().value!))
    }
    expect(values).to.deep.equal(Array.from({ length: 400 }, (_, number) => `${number}`))
    await cluster.startNode(stopped)
  })

  it('continue in their group after its coordinator has stopped', async function () {
    this.timeout(40_000) // with its defaults, kafkajs alone takes about 50 s to look for the next one
    const client = await cluster.connect()
    const stream = await client.createStream('lines', { content: 'records' })
    const consumer = new kafkajs.Kafka(kafkaJsOptions()).consumer({ groupId: 'readers' })
    const got = new EventEmitter()
    await consumer.connect()
    try {
      await consumer.subscribe({ topic: 'lines', fromBeginning: true })
      await consumer.run({
        eachMessage: async ({ message }) => {
          got.emit(message.value!.toString())
        }
      })
      const first = once(got, 'before')
      await stream.append({ value: 'before' })
      await first
      await stopMasterOf('/groups/kafka-2') // the state of `readers`
      const next = once(got, 'after')
      await stream.append({ value: 'after' })
      await next
    } finally {
      await consumer.disconnect()
    }
  })
})
