/** Control blocks have heights too. So a reader that has had every record can be below the start after a trim. */
import { expect } from 'chai'
import { TrimmedError } from '../../../src/base/errors.js'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { batchOf, recordsOf } from '../../features/kafka/raw-client.js'
import { RaceCluster } from './race-cluster.js'
import type { Stream, StreamRecord } from '../../../src/api/surface.js'

const TOPIC = 'orders'
/** a seal hands these over in two blocks */
const MANY_PRODUCERS = 600

describe('a reader that has had every record before a trim', () => {
  let cluster: RaceCluster
  let topic: Stream
  let seals: number

  beforeEach(async () => {
    cluster = new RaceCluster(1)
    seals = 0
    await cluster.pass(1_500)
  })
  afterEach(() => {
    cluster.end()
  })

  async function leader (): ReturnType<RaceCluster['connect']> {
    const machine = await cluster.repeat('there is a leader', async () => cluster.masterOf(TOPIC))

    return await cluster.connect(cluster.machines.indexOf(machine))
  }

  /** Writes one record for each producer, and returns the height after the last one. */
  async function begin (producers: number, compact = false): Promise<number> {
    topic = await cluster.operator.createStream(TOPIC, { content: 'records', segmentBytes: 1024 * 1024, compact })
    await cluster.sleep(300)
    const connection = await leader()
    await Promise.all(Array.from({ length: producers }, async (_, id) => {
      const records = [batchOf(['old'], { id, epoch: 0, sequence: 0 }, [cluster.wallMs()], ['old'])]
      const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
      await connection.ask('Produce', 7, { acks: -1, timeoutMs: 5_000, topicData })
    }))
    expect((await topic.tail({ fresh: true })).height).to.equal(producers - 1)

    return producers
  }

  async function seal (): Promise<void> {
    await topic.alter({ retention: { ageMs: 86_400_000 + ++seals } })
  }

  async function fetch (fetchOffset: number): Promise<string[] | number> {
    const topics = [{ topic: TOPIC, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 10_000 }] }]
    const { responses } = await (await leader()).ask('Fetch', 4, { maxWaitMs: 0, maxBytes: 10_000, topics })
    const { errorCode, records } = responses![0]!.partitions![0]!

    return errorCode === KAFKA.none ? recordsOf(records).records.map(({ value }) => value) : errorCode!
  }

  async function read (from: number): Promise<string[]> {
    const values = []
    for await (const block of topic.stream({ from })) {
      values.push(block.text())
    }

    return values
  }

  const appendUnread = async (): Promise<number> => (await topic.append({ key: 'new', value: 'unread' })).height
  const trimAll = async (): Promise<unknown> => await topic.trim({ before: 'end' })
  const SHAPES: Record<string, () => Promise<unknown>> = {
    'later seals': async () => {
      await trimAll()
      await appendUnread()
      await seal()
      await seal()
    },
    'a trim of earlier segments, of which some are empty': async () => {
      await seal()
      await seal()
      await seal()
      const before = await appendUnread()
      await seal()
      await topic.trim({ before })
    }
  }

  for (const [shape, change] of Object.entries(SHAPES)) {
    for (const producers of [2, MANY_PRODUCERS]) {
      it(`continues after ${shape}, with ${producers} producers`, async () => {
        await cluster.until((async () => {
          const position = await begin(producers)
          await change()

          expect(await fetch(position)).to.deep.equal(['unread'])
          expect(await read(position)).to.deep.equal(['unread'])
          expect(await fetch(position - 1)).to.equal(KAFKA.offsetOutOfRange)
          expect(await read(position - 1).catch((err: unknown) => err)).to.be.instanceOf(TrimmedError)
        })())
      })
    }
  }

  for (const follow of [false, true]) {
    it(`continues a read that was running during the trim, with follow ${follow}`, async () => {
      await cluster.until((async () => {
        await begin(2)
        await seal()
        const blocks = topic.stream({ follow, limit: 3 })[Symbol.asyncIterator]()
        const next = async (): Promise<unknown> => ((await blocks.next()).value as StreamRecord | undefined)?.text()
        const values = [await next(), await next()]
        await SHAPES['a trim of earlier segments, of which some are empty']!()

        expect([...values, await next(), await next()]).to.deep.equal(['old', 'old', 'unread', undefined])
      })())
    })
  }

  it('fails a running read if the trim has removed a record that it lacks', async () => {
    await cluster.until((async () => {
      await begin(2)
      await seal()
      const blocks = topic.stream()[Symbol.asyncIterator]()
      await blocks.next()
      await blocks.next()
      await seal()
      await appendUnread()
      await trimAll()

      expect(await blocks.next().catch((err: unknown) => err)).to.be.instanceOf(TrimmedError)
    })())
  })

  it('continues after a later compaction', async () => {
    await cluster.until((async () => {
      const position = await begin(2, true)
      await trimAll()
      await appendUnread()
      await topic.compact()

      expect(await fetch(position)).to.deep.equal(['unread'])
      expect(await read(position)).to.deep.equal(['unread'])
      expect(await fetch(position - 1)).to.equal(KAFKA.offsetOutOfRange)
    })())
  })

  it('continues as a group, which counts nothing as lost, and as a pipeline', async () => {
    await cluster.until((async () => {
      await begin(2)
      const copy = await cluster.operator.createStream('copy', { content: 'records' })
      const group = topic.group('billing', { from: 'start' })
      const consumed: string[] = []
      const runUntil = async (count: number): Promise<void> => {
        const stop = new AbortController()
        const { signal } = stop
        const running = Promise.all([
          group.consume(({ record: block }) => {
            consumed.push(block.text())
          }, { signal }),
          topic.pipe(copy, { name: 'copy', signal })
        ])
        const done = cluster.repeat('both have all records', async () => {
          return (consumed.length === count && (await cluster.valuesOf('copy')).length === count) || undefined
        })
        await Promise.race([running, done])
        await cluster.sleep(200)
        stop.abort()
        await running
      }
      await runUntil(2)
      await SHAPES['a trim of earlier segments, of which some are empty']!()

      await runUntil(3)
      expect(consumed).to.deep.equal(['old', 'old', 'unread'])
      expect(await cluster.valuesOf('copy')).to.deep.equal(consumed)
      expect(await group.info()).to.include({ lost: 0 })
    })())
  })
})
