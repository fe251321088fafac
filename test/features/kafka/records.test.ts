/** What producers and consumers rely on, on a real node. `npm run check -- kafka` compares much more with Kafka. */
import { expect } from 'chai'
import kafkajs from 'kafkajs'
import { ANONYMOUS } from '../../../src/access/users.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { collect } from '../../client/support.js'
import { eventually } from '../../cluster/eventually.js'
import { LocalCluster } from '../../cluster/local-cluster.js'
import { batchOf, RawClient } from './raw-client.js'
import type { Client, Stream } from '../../../src/api/surface.js'
import type { SomeOf } from './ask.js'

describe('records of Kafka clients', () => {
  let cluster: LocalCluster
  let operator: Client
  let port: number
  let kafka: RawClient

  const create = async (name: string): Promise<Stream> =>
    await operator.createStream(name, { content: 'records', segmentBytes: 64 * 1024 })
  const valuesOf = async (stream: Stream): Promise<string> =>
    (await collect(stream.stream({ fresh: true }))).map(block => Buffer.from(block.parts().value!).toString()[0]).join(
      ''
    )
  /** Returns the offset, or minus the error code. */
  const produce = async (name: string, values: string[], sequence: number, epoch = 0): Promise<number> => {
    const partitionData = [{ index: 0, records: [batchOf(values, { id: 7, epoch, sequence })] }]
    const request = { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData: [{ name, partitionData }] }
    const { errorCode, baseOffset } = (await kafka.ask('Produce', 7, request)).responses![0]!.partitionResponses![0]!
    return errorCode === KAFKA.none ? baseOffset! : -errorCode!
  }
  /** Sends the first batch of a producer that the partition doesn't know, and repeats it. */
  const resume = async (name: string, values: string[], sequence: number): Promise<number> => {
    expect(await produce(name, values, sequence)).to.equal(-KAFKA.notEnoughReplicas)
    return await produce(name, values, sequence)
  }
  /** Trims all records that a stream has. */
  const trim = async (stream: Stream): Promise<void> => {
    const { height } = await stream.append({ value: '-'.repeat(7_000) })
    for (let count = 0; count < 10; count++) {
      await stream.append({ value: '-'.repeat(7_000) })
    }
    expect(await stream.trim({ before: 'end' })).to.be.above(height)
  }

  before(async () => {
    ;[port] = await freePorts(1) as [number]
    cluster = await LocalCluster.start(1, { kafkaPorts: [port] })
    operator = await cluster.operator()
    kafka = await RawClient.connect(port)
  })
  after(async () => {
    kafka.close()
    await cluster.stop()
  })

  it('are acknowledged as repeats only if they were written, also in an earlier segment and after a restart', async () => {
    const stream = await create('repeats')
    const large = (letter: string): string => letter.repeat(7_000)
    expect(await resume('repeats', ['a', 'b'], 5)).to.equal(0)
    for (let sequence = 7; sequence < 19; sequence++) {
      await produce('repeats', [large('c')], sequence)
    }
    expect(await produce('repeats', ['d'], 0, 1)).to.be.greaterThan(14)
    expect(await produce('repeats', ['e'], 19)).to.equal(-KAFKA.invalidProducerEpoch)
    await operator.createStream('other', { content: 'records' })
    expect(await resume('other', ['a'], 3), 'another partition has its own epoch').to.equal(0)
    for (let sequence = 1; sequence < 13; sequence++) {
      await produce('repeats', [large('f'), 'g'], 2 * sequence - 1, 1)
    }
    kafka.close()
    await cluster.stopNode(0)
    await cluster.startNode(0)
    kafka = await RawClient.connect(port)
    const before = await valuesOf(stream)
    const { height } = (await collect(stream.stream())).find(block => block.parts().value![0] === 0x64)!

    expect(await produce('repeats', ['e'], 19)).to.equal(-KAFKA.invalidProducerEpoch)
    expect(await produce('repeats', ['d'], 0, 1)).to.equal(height)
    expect([await produce('repeats', ['x'], 1, 1), await produce('repeats', ['x'], 2, 1)])
      .to.deep.equal([-KAFKA.outOfOrderSequence, -KAFKA.outOfOrderSequence])
    expect(await produce('other', ['x'], 2), 'before its first batch').to.equal(-KAFKA.outOfOrderSequence)
    expect(await produce('other', ['x'], 4, 1), 'a new epoch begins at 0').to.equal(-KAFKA.outOfOrderSequence)
    expect(await valuesOf(stream)).to.equal(before)
  })

  it('do not overtake a refused batch of a producer that the partition does not know', async () => {
    expect(await produce('late', ['a'], 0)).to.equal(-KAFKA.unknownTopicOrPartition)
    const stream = await create('late')

    expect([await produce('late', ['b'], 1), await produce('late', ['a'], 0), await produce('late', ['b'], 1)])
      .to.deep.equal([-KAFKA.notEnoughReplicas, 0, 1])
    expect(await valuesOf(stream)).to.equal('ab')
  })

  it('do not overtake the first batches of their producer, which wait at a former leader', async () => {
    const stream = await create('overtaken')
    await trim(stream)
    const { end } = await stream.tail()
    const answers = []
    for (const sequence of [2, 3, 3, 0, 1, 2, 3]) {
      answers.push(await produce('overtaken', [`${sequence}`], sequence))
    }

    expect(answers).to.deep.equal([...Array(3).fill(-KAFKA.notEnoughReplicas), end, end + 1, end + 2, end + 3])
    expect(await valuesOf(stream)).to.match(/^-*0123$/)
  })

  it('are acknowledged after a trim only if their producer has written all sequences up to their last', async () => {
    const [whole, resumed] = [await create('whole'), await create('resumed')]
    await produce('whole', ['a'], 0)
    await produce('whole', ['b'], 1)
    await resume('resumed', ['b'], 1)
    await Promise.all([trim(whole), trim(resumed)])

    expect([await produce('whole', ['a'], 0), await produce('whole', ['b'], 1)]).to.deep.equal([-1, -1])
    expect(await produce('whole', ['b', 'c'], 1)).to.equal(-KAFKA.outOfOrderSequence)
    expect(await produce('resumed', ['a'], 0)).to.equal(-KAFKA.requestTimedOut)
    const { end } = await resumed.tail()
    expect(await produce('resumed', ['c'], 2)).to.equal(end)
  })

  it('get consecutive offsets, or are refused if no segment can hold their batch', async () => {
    const stream = await create('large')
    const batch = (letter: string, count: number): string[] => Array<string>(count).fill(letter.repeat(4_000))
    expect(await produce('large', batch('a', 17), 0)).to.equal(-KAFKA.recordListTooLarge)
    const offsets = [await produce('large', batch('b', 10), 0), await produce('large', batch('c', 10), 10)]

    expect(await valuesOf(stream)).to.equal('b'.repeat(10) + 'c'.repeat(10))
    expect((await collect(stream.stream())).map(({ height }) => height))
      .to.deep.equal(offsets.flatMap(offset => Array.from({ length: 10 }, (_, index) => offset + index)))
    expect(await produce('large', batch('b', 10), 0)).to.equal(offsets[0])
  })

  it("get consecutive offsets if their batch is larger than a stream's first segment", async () => {
    const stream = await operator.createStream('growing', { content: 'records' })
    const producer = new kafkajs.Kafka({ brokers: [`127.0.0.1:${port}`], logLevel: kafkajs.logLevel.NOTHING })
      .producer()
    await producer.connect()
    const messages = Array.from({ length: 8 }, () => ({ value: 'a'.repeat(1_040_000) }))
    const offset = Number((await producer.send({ topic: 'growing', messages }))[0]!.baseOffset)
    await producer.disconnect()

    expect((await collect(stream.stream())).map(({ height }) => height - offset)).to.deep.equal([...Array(8).keys()])
  })

  it('get no offset if a former leader has written only the first part of their batch', async () => {
    const stream = await create('parts')
    const [a, b] = ['a'.repeat(7_000), 'b'.repeat(7_000)]
    await produce('parts', [a], 0)
    await stream.append({ value: '-' })

    expect(await produce('parts', [a, b], 0)).to.equal(-1)
    expect(await valuesOf(stream)).to.equal('a-b')
  })

  it('are fetched beyond the limit if only erased ones fit, and only an erased last one leaves an empty batch', async () => {
    const stream = await create('erased')
    const tokens = []
    for (const value of ['first', 'second', 'third', 'fourth']) {
      tokens.push((await stream.append({ value })).token)
    }
    await stream.erase([tokens[0]!, tokens[1]!, tokens[3]!], { delayMs: 0 })
    await eventually('they are hidden', async () => await valuesOf(stream) === 't')
    const fetch = async (fetchOffset: number): Promise<Buffer> => {
      const topics = [{ topic: 'erased', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }]
      const { responses } = await kafka.ask('Fetch', 4, { maxWaitMs: 0, maxBytes: 1, topics })
      return Buffer.from(responses![0]!.partitions![0]!.records as unknown as Uint8Array)
    }

    /** Returns the first offset, the attributes and the number of records of each batch. */
    const headersOf = (bytes: Buffer): unknown[] =>
      bytes.length === 0 ? [] : [
        [bytes.readBigInt64BE(0), bytes.readInt16BE(21), bytes.readInt32BE(57)],
        ...headersOf(bytes.subarray(12 + bytes.readInt32BE(8)))
      ]

    expect(headersOf(await fetch(0))).to.deep.equal([[2n, 0, 1]])
    expect(headersOf(await fetch(3))).to.deep.equal([[3n, 0, 0]])
  })

  describe('in a fetch session', () => {
    let [sessionId, sessionEpoch] = [0, 0]
    const at = (topic: string, fetchOffset: number): NonNullable<SomeOf<'Fetch'>['topics']>[number] => ({
      topic,
      partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000_000 }]
    })
    /** Returns `topic:end:values` for each partition of the response, or `topic:-error`. */
    const fetch = async (request: SomeOf<'Fetch'> = {}, client = kafka): Promise<string[] | number> => {
      const response = await client.ask('Fetch', 12, { maxWaitMs: 0, minBytes: 1, sessionId, sessionEpoch, ...request })
      if (response.errorCode !== KAFKA.none) {
        return response.errorCode!
      }
      sessionId = response.sessionId!
      sessionEpoch++
      return response.responses!.flatMap(({ topic, partitions }) =>
        partitions!.map(({ errorCode, highWatermark, records }) => {
          const values = Buffer.from(records as unknown as Uint8Array).toString('latin1').match(/<\w+>/g) ?? []
          return `${topic}:${errorCode === KAFKA.none ? `${highWatermark}:${values.join('')}` : -errorCode!}`
        })
      )
    }

    beforeEach(() => {
      ;[sessionId, sessionEpoch] = [0, 0]
    })

    it('are sent for the partitions that it remembers, and those without news are left out', async () => {
      const [one, two] = [await create('one'), await create('two')]
      await one.append({ value: '<a>' })
      expect(await fetch({ topics: [at('one', 0), at('two', 0)] })).to.deep.equal(['one:1:<a>', 'two:0:'])
      expect(await fetch(), 'the offset stays').to.deep.equal(['one:1:<a>'])
      expect(await fetch({ topics: [at('one', 1)] })).to.deep.equal([])

      const waiting = fetch({ maxWaitMs: 30_000 })
      await two.append({ value: '<b>' })
      expect(await waiting).to.deep.equal(['two:1:<b>'])
      await one.append({ value: '<c>' })
      expect(await fetch({ forgottenTopicsData: [{ topic: 'two', partitions: [0] }] })).to.deep.equal(['one:2:<c>'])
      expect(await fetch({ topics: [at('one', 2), at('three', 0)] })).to.deep.equal(['three:-3'])
      const three = await create('three')
      expect(await fetch()).to.deep.equal(['three:0:'])
      await three.remove()
      await eventually('it is gone', async () => (await fetch() as string[]).join() === 'three:-3')
    })

    it('come from each partition in turn if a response has room for one batch, also across segments', async () => {
      const streams = [await create('left'), await create('right')]
      const filler = '.'.repeat(7_000)
      expect(await fetch({ topics: [at('left', 0), at('right', 0)] })).to.deep.equal(['left:0:', 'right:0:'])
      for (const stream of streams) {
        await stream.append({ value: '<a>' })
      }
      const turns = [await fetch({ maxBytes: 1 }), await fetch({ maxBytes: 1 }), await fetch({ maxBytes: 1 })]
      expect(turns).to.deep.equal([['left:1:<a>', 'right:1:'], ['right:1:<a>'], ['left:1:<a>']])

      await fetch({ topics: [at('left', 1), at('right', 1)] })
      for (let count = 0; count < 12; count++) {
        const { height } = await streams[0]!.append({ value: `<n${count}>${filler}` })
        expect(await fetch({ maxWaitMs: 30_000 })).to.deep.equal([`left:${height + 1}:<n${count}>`])
        expect(await fetch({ topics: [at('left', height + 1)] })).to.deep.equal([])
      }
    })

    it('are only sent on its own connection, with its next epoch, and until it is closed', async () => {
      await create('own')
      await fetch({ topics: [at('own', 0)] })
      const other = await RawClient.connect(port)
      expect(
        await fetch({}, other).finally(() => {
          other.close()
        })
      ).to.equal(KAFKA.fetchSessionIdNotFound)
      expect(await fetch({ sessionEpoch: 2 })).to.equal(KAFKA.invalidFetchSessionEpoch)
      expect(await fetch()).to.deep.equal([])

      const closed = { sessionId, sessionEpoch }
      expect(await fetch({ sessionEpoch: -1, topics: [at('own', 0)] })).to.deep.equal(['own:0:'])
      expect([sessionId, await fetch(closed)]).to.deep.equal([0, KAFKA.fetchSessionIdNotFound])
    })
  })

  // these run last, because they close the cluster
  describe('with a quota', () => {
    before(async () => {
      await operator.access.revoke({ subject: '*', streams: '*' })
    })

    /** Begins a transaction for two partitions of a topic, and returns the producer of their first batches. */
    async function begin (transactionalId: string, name: string): Promise<Parameters<typeof batchOf>[1]> {
      const { producerId, producerEpoch } = await eventually('the producer has an id', async () => {
        const response = await kafka.ask('InitProducerId', 1, { transactionalId, transactionTimeoutMs: 60_000 })
        return response.errorCode === KAFKA.none && response
      })
      const topics = [{ name, partitions: [0, 1] }]
      await eventually('the partitions are added', async () => {
        const { results } = await kafka.ask('AddPartitionsToTxn', 1, {
          transactionalId,
          producerId,
          producerEpoch,
          topics
        })
        return results![0]!.results!.every(({ errorCode }) => errorCode === KAFKA.none)
      })

      return { id: producerId!, epoch: producerEpoch!, sequence: 0, isTransactional: true }
    }

    it('are all written if their batch begins within a quota', async () => {
      const stream = await create('metered')
      const large = ['a', 'b', 'c'].map(letter => letter.repeat(7_000))
      const grant = { subject: ANONYMOUS, rights: ['append'], streams: 'metered' } as const
      await operator.access.grant({ ...grant, quota: { bytesPerSecond: 7_000 } })
      expect([await produce('metered', large, 0), await valuesOf(stream)]).to.deep.equal([0, 'abc'])
    })

    for (const id of [null, 'metering']) {
      it(`are all written if their request begins within a quota${id == null ? '' : ', in a transaction'}`, async () => {
        const name = id ?? 'spread'
        await operator.createStream(name, { content: 'records', segmentBytes: 64 * 1024, partitions: 2 })
        for (const index of [0, 1]) {
          await (await operator.openPartition(`${name}/${index}`)).tail({ fresh: true }) // waits for its master
        }
        await operator.access.grant({
          subject: ANONYMOUS,
          rights: ['append'],
          streams: name,
          quota: { bytesPerSecond: 1 }
        })
        const producer = id == null ? undefined : await begin(id, name)
        const partitionData = [0, 1].map(index => ({ index, records: [batchOf(['a'], producer)] }))
        const request = { transactionalId: id, acks: -1, timeoutMs: 30_000, topicData: [{ name, partitionData }] }
        const { partitionResponses } = (await kafka.ask('Produce', 7, request)).responses![0]!

        expect(partitionResponses!.map(({ errorCode }) => errorCode)).to.deep.equal([KAFKA.none, KAFKA.none])
      })
    }
  })
})
