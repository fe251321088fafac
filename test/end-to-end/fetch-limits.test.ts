/** What a response or a poll contains if not everything fits: into the reader's limits, or into its quota. */
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import { headersOf } from '../../src/chain/index.js'
import { partitionOfKey } from '../../src/chain/records/partitioner.js'
import { ANONYMOUS } from '../../src/access/users.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { NodeReadService } from '../../src/node/services/read-service.js'
import { eventually } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { batchesOf } from '../features/kafka/compressed-batches.js'
import { recordsOf } from '../features/kafka/raw-client.js'
import { connectKafka } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { RawClient } from '../features/kafka/raw-client.js'

const KIB = 1024
const MIB = 1024 * KIB

interface Fetched {
  /** the number of records of each partition */
  readonly counts: number[]
  readonly bytes: number
  readonly throttleTimeMs: number | undefined
}

/** Returns a key that belongs to a partition, and differs for each index. */
function keyIn (partition: number, partitions: number, index: number): string {
  let key = `${index}`
  while (partitionOfKey(Buffer.from(key), partitions) !== partition) {
    key += '-'
  }

  return key
}

describe('a read of more than fits', () => {
  let cluster: VirtualCluster
  let operator: Client
  let kafka: RawClient
  let topics = 0

  before(async () => {
    cluster = await VirtualCluster.start(1, { closed: true, kafka: gatewayWithSockets })
    operator = await cluster.operator()
  })
  beforeEach(async () => {
    kafka = await connectKafka(cluster)
  })
  afterEach(() => {
    kafka.close()
  })
  after(async () => {
    await cluster.stop()
  })

  /** Creates a stream whose partitions each have `count` records of `bytes` bytes, which Kafka clients may read. */
  async function filled (
    { partitions = 1, count, bytes, bytesPerSecond, ...settings }: {
      partitions?: number,
      count: number,
      bytes: number,
      bytesPerSecond?: number,
      compact?: boolean,
      compression?: 'zstd'
    }
  ): Promise<Stream> {
    const name = `topic-${topics++}`
    const stream = await operator.createStream(name, { content: 'records', partitions, ...settings })
    for (let index = 0; index < count; index++) {
      for (let partition = 0; partition < partitions; partition++) {
        await stream.append({ key: keyIn(partition, partitions, index), value: 'x'.repeat(bytes) }, { partition })
      }
    }
    if (settings.compact === true) {
      await stream.compact()
    }
    const quota = bytesPerSecond == null ? undefined : { bytesPerSecond }
    await operator.access.grant(onlyGiven({ subject: ANONYMOUS, rights: ['read'], streams: name, quota }))

    return stream
  }

  /** Fetches from these offsets of the partitions, and moves the offsets past the records that it gets. */
  async function fetch (
    { name: topic }: Stream,
    offsets: number[],
    { partitionMaxBytes = MIB, client = kafka, ...limits }: {
      partitionMaxBytes?: number,
      client?: RawClient,
      maxWaitMs?: number,
      minBytes?: number
    } = {}
  ): Promise<Fetched> {
    const partitions = offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes }))
    const request = { maxWaitMs: 500, minBytes: 1, maxBytes: 50 * MIB, sessionEpoch: -1, ...limits }
    const { responses, throttleTimeMs } = await client.ask('Fetch', 10, { ...request, topics: [{ topic, partitions }] })
    let bytes = 0
    const counts = responses![0]!.partitions!.map(({ errorCode, records: sent }, partition) => {
      expect(errorCode).to.equal(KAFKA.none)
      const batches = batchesOf(sent)
      const { records, next } = recordsOf(batches.map(({ plain }) => plain))
      bytes += batches.reduce((sum, batch) => sum + batch.bytes.length, 0)
      offsets[partition] = Math.max(offsets[partition]!, next)
      return records.length
    })

    return { counts, bytes, throttleTimeMs }
  }

  /** Returns how many blocks the node reads from its disk during `work`. */
  async function blocksReadBy (work: () => Promise<unknown>): Promise<number> {
    const { prototype } = NodeReadService
    const read = Reflect.get(prototype, 'read')
    let blocks = 0
    prototype.read = async function* (...args) {
      for await (const event of read.apply(this, args)) {
        if (event.type === 'frames' && args[1] === ANONYMOUS) {
          blocks += (event.parts ?? [...headersOf(event.bytes)]).reduce((sum, { count }) => sum + count, 0)
        }
        yield event
      }
    }
    try {
      await work()
    } finally {
      prototype.read = read
    }

    return blocks
  }

  describe('by a Kafka consumer', () => {
    for (const compact of [false, true]) {
      it(`serves all partitions in turn, if ${compact ? 'survivors' : 'batches'} exceed their limit`, async () => {
        const stream = await filled({ partitions: 3, count: 2, bytes: 20 * KIB, compact })
        const offsets = [0, 0, 0]
        const responses = []
        while (responses.length < 4) {
          responses.push((await fetch(stream, offsets, { partitionMaxBytes: 10 * KIB })).counts)
        }

        expect(responses).to.deep.equal([[1, 0, 0], [0, 1, 0], [0, 0, 1], [1, 0, 0]])
      })
    }

    it('reads no further partition after a large record that exceeds its limit', async () => {
      const stream = await filled({ partitions: 4, count: 2, bytes: 600 * KIB })

      expect(await blocksReadBy(async () => await fetch(stream, [0, 0, 0, 0], { partitionMaxBytes: 100 * KIB })))
        .to.equal(1)
    })

    it('reads hardly more small records than a partition has room for', async () => {
      const stream = await filled({ count: 30, bytes: 30 * KIB })
      const offsets = [0]

      expect(await blocksReadBy(async () => await fetch(stream, offsets, { partitionMaxBytes: 100 * KIB }))).to.equal(4)
      expect(offsets).to.deep.equal([3])
    })

    it("doesn't read a second large record for which a partition has no room", async () => {
      const stream = await filled({ partitions: 2, count: 2, bytes: 600 * KIB })
      const offsets = [0, 0]

      expect(await blocksReadBy(async () => await fetch(stream, offsets))).to.equal(2)
      expect(offsets).to.deep.equal([1, 1])
    })

    for (const compact of [false, true]) {
      it(`gets ${compact ? 'survivors' : 'records'} at the rate of its quota, and each response in time`, async () => {
        const stream = await filled({ count: 40, bytes: 24 * KIB, bytesPerSecond: 100 * KIB, compact })
        const offsets = [0]
        const fromMs = systemClock.nowMs()
        let longestMs = 0
        let mostBytes = 0
        while (offsets[0]! < 40) {
          const askedMs = systemClock.nowMs()
          const { bytes } = await fetch(stream, offsets)
          longestMs = Math.max(longestMs, systemClock.nowMs() - askedMs)
          mostBytes = Math.max(mostBytes, bytes)
        }

        expect(longestMs).to.be.below(700)
        expect(mostBytes).to.be.within(96 * KIB, 100 * KIB)
        // The first two responses use the burst of one second, and the overdraft of another second.
        expect(systemClock.nowMs() - fromMs).to.be.within(7_000, 9_000)
      })
    }

    it('is told to pause after a batch that exceeds its quota, and gets nothing until then', async () => {
      const stream = await filled({ count: 2, bytes: 400 * KIB, bytesPerSecond: 100 * KIB })
      const offsets = [0]

      const first = await fetch(stream, offsets)
      expect(first.counts).to.deep.equal([1])
      expect(first.throttleTimeMs).to.be.within(2_800, 3_000)
      expect((await fetch(stream, offsets)).counts).to.deep.equal([0])
      expect((await fetch(stream, offsets, { maxWaitMs: 60_000 })).counts).to.deep.equal([1])
    })

    it('pays only the compressed size of compressed records', async () => {
      const stream = await filled({ count: 10, bytes: 100 * KIB, bytesPerSecond: 100 * KIB, compression: 'zstd' })

      expect(await fetch(stream, [0])).to.deep.include({ counts: [10], throttleTimeMs: 0 })
    })

    it('pays once for records that it reads again while it waits for more', async () => {
      const stream = await filled({ count: 1, bytes: 70 * KIB, bytesPerSecond: 100 * KIB })
      const fetching = fetch(stream, [0], { minBytes: MIB, maxWaitMs: 300 })
      for (let count = 0; count < 5; count++) {
        await stream.append({ value: 'x' })
      }

      expect(await fetching).to.deep.include({ counts: [6], throttleTimeMs: 0 })
    })

    it("doesn't get the same part of its quota on many connections", async () => {
      const stream = await filled({ count: 10, bytes: 24 * KIB, bytesPerSecond: 100 * KIB })
      const clients = await Promise.all(Array.from({ length: 8 }, async () => await connectKafka(cluster)))
      const all = await Promise.all(clients.map(async client => await fetch(stream, [0], { client, maxWaitMs: 0 })))
      clients.forEach(client => {
        client.close()
      })

      expect(all.reduce((sum, { counts }) => sum + counts[0]!, 0)).to.equal(8)
    })

    it('can seek by time while its quota is used up', async () => {
      const stream = await filled({ count: 2, bytes: 400 * KIB, bytesPerSecond: KIB })
      await fetch(stream, [0])
      const asked = [{ name: stream.name, partitions: [{ partitionIndex: 0, timestamp: 0 }] }]
      const { topics: listed } = await kafka.ask('ListOffsets', 2, { topics: asked })

      expect(listed![0]!.partitions![0]).to.include({ errorCode: KAFKA.none, offset: 0 })
    })
  })

  describe('by a poll', () => {
    async function limited ({ name }: Stream, bytesPerSecond: number): Promise<Stream> {
      const reader = await cluster.connect()
      await operator.access.grant({
        subject: reader.peerId,
        rights: ['read'],
        streams: name,
        quota: { bytesPerSecond }
      })

      return await eventually('the stream is opened', async () => await reader.openStream(name))
    }

    for (const compact of [false, true]) {
      it(`returns ${compact ? 'survivors' : 'blocks'} up to a limit in bytes, but at least one`, async () => {
        const stream = await filled({ count: 5, bytes: 10 * KIB, compact })
        const all = await stream.poll()
        const range = { from: all[0]!.token, to: all[4]!.token }

        for (const [limitBytes, count] of [[1, 1], [25 * KIB, 2], [60 * KIB, 5]] as const) {
          expect(await stream.poll({ limitBytes })).to.have.length(count)
          expect(await stream.longPoll({ limitBytes })).to.have.length(count)
          expect(await stream.fetchBatch({ ...range, limitBytes })).to.have.length(count)
        }
      })
    }

    it('returns the blocks that it has when its quota is used up', async () => {
      const stream = await limited(await filled({ count: 3, bytes: 600 * KIB }), KIB)

      expect(await stream.poll()).to.have.length(1)
    })

    it('returns the blocks of three seconds if its quota slows it down', async () => {
      const stream = await limited(await filled({ count: 10, bytes: 400 * KIB }), 250 * KIB)

      // Each record waits until the quota has a whole second's share again, which takes 1.6 s.
      expect(await stream.poll()).to.have.length(3)
    })

    it('pays only the compressed size of compressed blocks', async () => {
      const stream = await limited(await filled({ count: 10, bytes: 400 * KIB, compression: 'zstd' }), 50 * KIB)

      expect(await stream.poll()).to.have.length(10)
    })
  })
})
