/** Readers that name their zone. Node `n` is in zone `n`, unless the cluster has more than three nodes. */
import { expect } from 'chai'
import { ANONYMOUS } from '../../src/access/users.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { eventually } from '../cluster/eventually.js'
import { collect } from '../cluster/keyed-records.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { NO_METER } from '../../src/base/meter.js'
import { recordsOf } from '../features/kafka/raw-client.js'
import { connectKafka } from '../features/kafka/virtual-brokers.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import type { Client, Stream } from '../../src/api/surface.js'
import type { Meter } from '../../src/base/meter.js'
import type { RawClient } from '../features/kafka/raw-client.js'

const LARGE = 'x'.repeat(20_000)
const GROUP_STREAM = 'orders/groups/billing'
const zoneOf = (index: number): string => `zone-${index % 3}`

describe('a reader that names its zone', () => {
  let cluster: VirtualCluster
  let operator: Client
  let orders: Stream
  /** the indexes of the stream's master, of the follower in the reader's zone, and of the other follower */
  let master: number
  let near: number
  let third: number
  /** the bytes that each node has sent to readers */
  let sent: number[]

  const peerOf = (index: number): string => cluster.file.nodes[index]!.peerId
  const masterNow = async (): Promise<number> => cluster.indexOf((await cluster.masterOf(operator, orders)).peerId)

  function meterOf (index: number): Meter {
    const add = (bytes = 0): void => {
      sent[index]! += bytes
    }

    return { ...NO_METER, counter: name => name === 'catenary_read_bytes_total' ? { add } : NO_METER.counter(name, '') }
  }

  async function start (nodes: number, hasArchive = false): Promise<void> {
    sent = Array<number>(nodes).fill(0)
    const options = { closed: true, kafka: gatewayWithSockets, zone: zoneOf, meter: meterOf, hasArchive }
    cluster = await VirtualCluster.start(nodes, options)
    operator = await cluster.operator()
    orders = await operator.createStream('orders', { content: 'records', segmentBytes: 256 * 1024, erasable: true })
    await operator.access.grant({ subject: ANONYMOUS, rights: ['read'], streams: 'orders' })
    await append('first')
    master = await masterNow()
    near = (master + 1) % 3
    third = (master + 2) % 3
    await cluster.sleep(3_000)
  }

  async function append (value: string, count = 1): Promise<void> {
    for (let index = 0; index < count; index++) {
      await orders.append({ value })
    }
  }

  /** Starts a cluster in which only the archive has the first record, and the zone's node can't reach the archive. */
  async function startWithLostArchive (): Promise<void> {
    await cluster.stop()
    await start(3, true)
    await operator.cluster.archive.enable({ keepLocalMs: 0 })
    await append('only archived')
    await append(LARGE, 45)
    await cluster.sleep(60_000)
    await eventually('the local copies are removed', () => cluster.filesWith('only archived').length === 1)
    master = await masterNow()
    near = (master + 1) % 3
    cluster.world.bucket.faultOf = (_operation, _key, node) =>
      node === cluster.world.machines[near]!.name ? 'failed' : undefined
  }

  function cutOff (): void {
    for (const other of [master, third]) {
      cluster.world.network.cut(peerOf(near), peerOf(other))
      cluster.world.network.cut(peerOf(other), peerOf(near))
    }
  }

  /** Each fault of the zone's node, and its end. */
  const FAULTS: Record<string, { begin(): void, end(): unknown }> = {
    killed: { begin: () => cluster.killNode(near), end: async () => await cluster.startNode(near) },
    frozen: {
      begin: () => cluster.world.machines[near]!.life!.process.stop(),
      end: () => cluster.world.machines[near]!.life!.process.goOn()
    },
    'cut off': { begin: cutOff, end: () => cluster.world.network.healAll() }
  }

  beforeEach(async () => {
    await start(3)
  })
  afterEach(async () => {
    await cluster.stop()
  })

  describe("with Kafka's client.rack", () => {
    type Fetched = string[] | { error: number } | { referredTo: number }

    function requestOf (fetchOffset: number): object {
      const topics = [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 2 ** 20 }] }]

      return { maxWaitMs: 10_000, minBytes: 1, rackId: zoneOf(near), topics }
    }

    /** Fetches on a connection, or on a new connection to the node with this index. */
    async function fetch (at: number | RawClient, offset: number, fields: object = {}): Promise<Fetched> {
      const kafka = typeof at === 'number' ? await connectKafka(cluster, at) : at
      const { responses } = await kafka.ask('Fetch', 11, { ...requestOf(offset), ...fields })
      if (kafka !== at) {
        kafka.close()
      }
      const { errorCode, preferredReadReplica, records } = responses![0]!.partitions![0]!
      const values = recordsOf(records).records.map(({ value }) => value)
      if (errorCode !== KAFKA.none) {
        return { error: errorCode! }
      }
      if (preferredReadReplica === -1) {
        return values
      }
      expect(values).to.deep.equal([])

      return { referredTo: preferredReadReplica! - 1 }
    }

    it('is led to the follower in its zone, which returns old and new records', async () => {
      const misled = await connectKafka(cluster, third)
      expect(await fetch(misled, 0)).to.deep.equal({ error: KAFKA.notLeader })
      expect(await fetch(misled, 0)).to.deep.equal({ referredTo: master })
      expect(await fetch(master, 0)).to.deep.equal({ referredTo: near })
      expect(await fetch(near, 0)).to.deep.equal(['first'])
      const waiting = fetch(near, 1)
      await cluster.sleep(3_000)
      await append('second')
      expect(await waiting).to.deep.equal(['second'])
    })

    it("stays with the master if it names the master's zone, an unknown zone or none", async () => {
      for (const rackId of [zoneOf(master), 'moon', '']) {
        expect(await fetch(master, 0, { rackId })).to.deep.equal(['first'])
      }
      for (const rackId of ['moon', '']) {
        expect(await fetch(near, 0, { rackId })).to.deep.equal({ error: KAFKA.notLeader })
      }
    })

    it('gets the referral in every response of a session', async () => {
      const kafka = await connectKafka(cluster, master)
      const { sessionId } = await kafka.ask('Fetch', 11, { ...requestOf(1), sessionEpoch: 0 })
      expect(await fetch(kafka, 1, { sessionId, sessionEpoch: 1, topics: [] })).to.deep.equal({ referredTo: near })
    })

    it('gets no record that the follower has, but that is not committed', async () => {
      cluster.world.network.cut(peerOf(near), peerOf(master))
      cluster.world.network.cut(peerOf(third), peerOf(master))
      const appending = append('uncommitted')
      await eventually('the follower has the record', () => cluster.filesWith('uncommitted').length >= 3)
      expect(await fetch(near, 1, { maxWaitMs: 50 })).to.deep.equal([])
      cluster.world.network.healAll()
      await appending
      expect(await fetch(near, 1)).to.deep.equal(['uncommitted'])
    })

    it('waits at the follower for a later offset', async () => {
      const waiting = fetch(near, 2)
      await cluster.sleep(2_000)
      await append('second')
      await append('third')
      expect(await waiting).to.deep.equal(['third'])
    })

    it('learns only from the master that an offset is out of range', async () => {
      await append(LARGE, 20)
      await orders.trim({ before: 20 })
      master = await masterNow()
      near = (master + 1) % 3
      for (const offset of [-1, 0, 1_000]) {
        expect(await fetch(near, offset)).to.deep.equal({ referredTo: master })
        expect(await fetch(master, offset)).to.deep.equal({ error: KAFKA.offsetOutOfRange })
      }
    })

    /** Deletes the first record, and returns the partition's result. */
    async function deleteFirst (disturb: () => void): Promise<unknown> {
      for (const subject of [ANONYMOUS, '@nodes']) {
        await operator.access.grant({ subject, rights: ['admin'], streams: 'orders' })
      }
      await cluster.sleep(1_000)
      const kafka = await connectKafka(cluster, master)
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1 }] }]
      disturb()
      const response = await kafka.ask('DeleteRecords', 1, { topics, timeoutMs: 10_000 })

      return response.topics![0]!.partitions![0]
    }

    it('gets no record from a slow follower once DeleteRecords has answered', async () => {
      const kafka = await connectKafka(cluster, near)
      const result = await deleteFirst(() => {
        for (const other of [master, third]) {
          cluster.world.network.slow(peerOf(other), peerOf(near), 50)
        }
      })

      expect(result).to.include({ errorCode: KAFKA.none, lowWatermark: 1 })
      expect(await fetch(kafka, 0)).to.deep.equal({ referredTo: master })
    })

    it("is told that DeleteRecords has timed out until its zone's node has hidden the records too", async () => {
      expect(await deleteFirst(() => FAULTS.frozen!.begin())).to.include({ errorCode: KAFKA.requestTimedOut })
      FAULTS.frozen!.end()
      expect(await deleteFirst(() => {})).to.include({ errorCode: KAFKA.none, lowWatermark: 1 })
    })

    it('stays with the follower through new segments and a new master', async () => {
      let offset = 1
      for (let count = 0; count < 40; count++) {
        const waiting = fetch(near, offset)
        offset = (await orders.append({ value: LARGE })).height + 1
        expect(await waiting).to.deep.equal([LARGE])
      }
      master = await masterNow()
      near = (master + 1) % 3
      const kafka = await connectKafka(cluster, near)
      await fetch(kafka, 0)
      cluster.killNode(master)
      await append('later')
      await cluster.sleep(1_000)
      expect(await fetch(kafka, offset), 'the prompt to request Metadata').to.deep.equal({ error: KAFKA.notLeader })
      expect(await fetch(kafka, offset)).to.deep.equal(['later'])
    })

    it('is sent to another zone by a follower that is cut off', async () => {
      const waiting = fetch(near, 1)
      await cluster.sleep(100)
      cutOff()
      const elsewhere = [{ referredTo: master }, { referredTo: third }]
      expect(elsewhere).to.deep.include(await waiting)
      await cluster.sleep(10_000)
      expect(elsewhere).to.deep.include(await fetch(near, 0))
      expect(await fetch(master, 0)).to.deep.equal(['first'])
    })

    it("gets archived records from the master while its follower can't reach the archive", async () => {
      await startWithLostArchive()
      const kafka = await connectKafka(cluster, master)
      expect(await fetch(kafka, 0)).to.deep.equal({ referredTo: near })
      expect(await fetch(near, 0)).to.deep.equal({ referredTo: master })
      expect(await fetch(kafka, 0, { maxBytes: 1 })).to.deep.equal(['first'])
      expect(await fetch(kafka, 2, { maxBytes: 1 })).to.deep.equal([LARGE])
      expect(await fetch(kafka, (await orders.tail()).end), 'at the end').to.deep.equal({ referredTo: near })
      await cluster.sleep(30_000)
      expect(await fetch(kafka, 3), 'later').to.deep.equal({ referredTo: near })
    })

    it('stays away from a follower that lags', async () => {
      await orders.alter({ segmentBytes: 64 * 2 ** 20 })
      await cluster.sleep(1_000)
      cluster.world.network.limit(peerOf(master), peerOf(near), 2_000)
      await append(LARGE.repeat(5), 200)
      const sentBack = await eventually('the follower notices its lag', async () => {
        const fetched = await fetch(near, 0, { maxBytes: 1 })
        return !Array.isArray(fetched) && fetched
      })
      expect(sentBack).to.deep.equal({ referredTo: master })
      expect(await fetch(master, 0, { maxBytes: 1 })).to.deep.equal(['first'])
    })

    for (const [name, fault] of Object.entries(FAULTS)) {
      it(`finds a new leader and a closed connection while its follower is ${name}, and returns later`, async () => {
        const referred = await connectKafka(cluster, master)
        expect(await fetch(referred, 0)).to.deep.equal({ referredTo: near })
        fault.begin()
        await cluster.time.within('the connection is closed', referred.closed)
        const kafka = await connectKafka(cluster, third)
        expect(await fetch(kafka, 0)).to.deep.equal(['first'])

        await cluster.sleep(1_000)
        await fault.end()
        await cluster.sleep(15_000)
        expect(await fetch(kafka, 1), 'the prompt to request Metadata').to.deep.equal({ error: KAFKA.notLeader })
        expect(await fetch(kafka, 1)).to.deep.equal({ referredTo: near })
        expect(await fetch(near, 0)).to.deep.equal(['first'])
      })
    }

    it('keeps its connection to the former leader if it is sarama', async () => {
      const kafka = await connectKafka(cluster, master)
      await kafka.ask('ApiVersions', 3, { clientSoftwareName: 'sarama', clientSoftwareVersion: '1' })
      expect(await fetch(kafka, 0)).to.deep.equal({ referredTo: near })
      cluster.killNode(near)
      await cluster.sleep(15_000)
      expect(await fetch(kafka, 0)).to.deep.equal({ error: KAFKA.notLeader })
    })

    it('causes no new leader if another follower is lost', async () => {
      await fetch(master, 0)
      cluster.killNode(third)
      await cluster.sleep(10_000)
      expect(await masterNow()).to.equal(master)
    })

    it('loses its permission at the follower too, and is not referred without it', async () => {
      const waiting = fetch(near, 1)
      await cluster.sleep(100)
      await operator.access.revoke({ subject: ANONYMOUS, streams: 'orders' })
      expect(await waiting).to.deep.equal({ error: KAFKA.topicAuthorizationFailed })
      expect(await fetch(master, 0)).to.deep.equal({ error: KAFKA.topicAuthorizationFailed })
    })

    it('has its quota at the follower', async () => {
      const quota = { bytesPerSecond: 1_000 }
      await operator.access.grant({ subject: ANONYMOUS, rights: ['read'], streams: 'orders', quota })
      await append(LARGE, 2)
      expect(await fetch(near, 1)).to.deep.equal([LARGE])
      expect(await fetch(near, 2, { maxWaitMs: 1_000 })).to.deep.equal([])
    })
  })

  describe('with the option zone', () => {
    let stop: AbortController
    let running: Promise<unknown> | undefined
    let received: number

    const open = async (): Promise<Stream> =>
      await (await cluster.operator({ zone: zoneOf(near) })).openStream('orders')
    const count = (): undefined => {
      received++
    }

    /** Each way of following a stream. */
    const WAYS: Record<string, (stream: Stream, signal: AbortSignal) => Promise<unknown>> = {
      async 'a read' (stream, signal) {
        for await (const batch of stream.batches({ follow: true, signal })) {
          received += [...batch.records()].length
        }
      },
      async 'a long poll' (stream, signal) {
        let after: string | undefined
        while (!signal.aborted) {
          const blocks = await stream.longPoll({ after, signal })
          received += blocks.length
          after = blocks.at(-1)?.token ?? after
        }
      },
      async 'a group' (stream, signal) {
        await stream.group('billing', { from: 'start' }).consume(count, { signal })
      },
      async 'a pipeline' (stream, signal) {
        await stream.pipe(await operator.createStream('copies', { content: 'bytes' }), {
          name: 'copy',
          map: count,
          signal
        })
      }
    }

    /** Appends large records, and returns the nodes that have sent any of them to the reader. */
    async function sendersOf (records: number): Promise<number[]> {
      const before = received
      sent.fill(0)
      await append(LARGE, records)
      await eventually('the reader has all records', () => received === before + records)
      if ((await operator.listStreams()).some(({ name }) => name === GROUP_STREAM)) {
        // The group's coordinator reads the records too, from its own disk.
        const { peerId } = await cluster.masterOf(operator, await operator.openStream(GROUP_STREAM))
        sent[cluster.indexOf(peerId)]! -= records * LARGE.length
      }

      return [...sent.keys()].filter(index => sent[index]! >= LARGE.length)
    }

    beforeEach(() => {
      stop = new AbortController()
      received = 0
    })
    afterEach(async () => {
      stop.abort()
      await running
    })

    for (const [way, follow] of Object.entries(WAYS)) {
      it(`gets the blocks of ${way} in its zone, and elsewhere only while the node there has failed`, async () => {
        running = follow(await open(), stop.signal).catch(() => expect(stop.signal.aborted).to.equal(true))
        await cluster.sleep(2_000)
        received = 0
        expect(await sendersOf(40), 'in several segments').to.deep.equal([near])
        await cluster.sleep(25_000)
        expect(await sendersOf(2), 'after a quiet time').to.deep.equal([near])
        for (const [name, fault] of Object.entries(FAULTS)) {
          await cluster.sleep(1_000)
          fault.begin()
          expect(await sendersOf(1), name).not.to.include(near)
          await fault.end()
          // A group's member only notices the node's return while it has something to read.
          for (let round = 0; round < 2; round++) {
            await cluster.sleep(22_000)
            await sendersOf(1)
          }
          await cluster.sleep(22_000)
          expect(await sendersOf(1), `after it was ${name}`).to.deep.equal([near])
        }
      })
    }

    it("reads archived blocks elsewhere while the node in its zone can't reach the archive", async () => {
      await startWithLostArchive()
      expect(await collect((await open()).stream())).to.have.length(47)
    })

    it('stays in its zone although the caller is slow', async () => {
      const nodes = []
      for await (const { node } of (await open()).frames({ follow: true, limit: 3 })) {
        nodes.push(cluster.indexOf(node))
        await append('next')
        await cluster.sleep(6_000)
      }
      expect(nodes).to.deep.equal([near, near, near])
    })

    it('polls the blocks that the node in its zone has missed', async () => {
      const stream = await open()
      const [first] = await stream.poll()
      cutOff()
      await append('second')
      expect((await stream.poll({ after: first!.token })).map(({ height }) => height)).to.deep.equal([1])
    })

    it('reads from the node that the caller has chosen', async () => {
      const batches = await collect((await open()).frames({ node: peerOf(third), fresh: false }))
      expect(batches.map(({ node }) => node)).to.deep.equal([peerOf(third)])
    })

    it("is what a node's own client does", async () => {
      await cluster.stop()
      await start(6)
      await operator.access.grant({ subject: '@nodes', rights: ['read'], streams: 'orders' })
      await cluster.sleep(1_000)
      for (const index of cluster.file.nodes.keys()) {
        await using client = cluster.node(index).client()
        const batches = await collect((await client.openStream('orders')).frames())
        expect(batches.map(({ node }) => zoneOf(cluster.indexOf(node)))).to.deep.equal([zoneOf(index)])
      }
    })
  })
})
