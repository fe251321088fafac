import { createHook } from 'node:async_hooks'
import { expect } from 'chai'
import { systemClock } from '../../src/base/clock.js'
import {
  encodeRecord,
  FrameBuilder,
  producerIdOf,
  signatureOfRecord,
  signRecord,
  stampRecord
} from '../../src/chain/index.js'
import { PROBE_SEQUENCE } from '../../src/chain/producer.js'
import { probeFrame } from '../../src/client/write/probe-frame.js'
import { appendFrame, SequenceWriter } from '../../src/client/write/sequence-writer.js'
import { KAFKA } from '../../src/features/kafka/wire/errors.js'
import { signerOf } from '../../src/transport/keys.js'
import { erasedInCluster } from '../cluster/erasure-reports.js'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { batchOfFrame, RawClient } from '../features/kafka/raw-client.js'
import { connectToGateway, gatewayWithSockets } from '../simulation/node/sim-socket.js'
import { DeadLetters } from '../../src/features/groups/client/dead-letters.js'
import { asStored } from '../../src/client/write/record-input.js'
import type { Client, Stream, StreamSettings } from '../../src/api/surface.js'

function numbered (count: number): string[] {
  return Array.from({ length: count }, (_, index) => String(index))
}

describe('signed records', () => {
  let cluster: VirtualCluster
  let client: Client
  let streams = 0

  before(async () => {
    cluster = await VirtualCluster.start(3, { kafka: gatewayWithSockets })
    client = await cluster.connect()
  })

  after(async () => {
    await cluster.stop()
  })

  async function create (settings: StreamSettings = {}): Promise<Stream> {
    return await client.createStream(`audit-${streams++}`, { content: 'records', segmentBytes: 65_536, ...settings })
  }

  /** Returns all values, and fails if a reader with the option `authors` rejects any record. */
  async function signedValuesOf (stream: Stream): Promise<string[]> {
    const blocks = await collect(
      stream.stream({ authors: [client.peerId], onRejected: err => expect.fail(err.message) })
    )
    expect(blocks.filter(({ author }) => author !== client.peerId)).to.deep.equal([])

    return blocks.map(block => block.text())
  }

  /** Sends the batches on one connection without waiting for answers, and returns their error codes. */
  async function produceAll (stream: Stream, batches: readonly Uint8Array[][]): Promise<Array<number | undefined>> {
    const { peerId } = await cluster.masterOf(client, stream)
    const kafka = new RawClient(await connectToGateway(cluster.newPeer(), peerId))
    const produce = async (records: readonly Uint8Array[]): Promise<number | undefined> => {
      const builder = new FrameBuilder()
      records.forEach(data => builder.add(data))
      const topicData = [{
        name: stream.name,
        partitionData: [{ index: 0, records: [batchOfFrame(builder.finish())] }]
      }]
      const { responses } = await kafka.ask('Produce', 7, { acks: -1, timeoutMs: 30_000, topicData })
      return responses![0]!.partitionResponses![0]!.errorCode
    }
    const codes = await Promise.all(batches.map(produce))
    kafka.close()

    return codes
  }

  /** Puts the clocks of all nodes ahead of the clients' clocks, and waits until the nodes have agreed on that time. */
  async function setClocks (aheadMs: number): Promise<void> {
    for (const { wall } of cluster.world.machines) {
      wall.offsetMicros = 1000 * aheadMs
    }
    await cluster.sleep(10_000)
  }

  function signedFor ({ id }: Stream, value: string, offsetMs = 0): Uint8Array {
    const clock = { ...systemClock, nowMicros: () => 1000 * (cluster.now() + offsetMs) }
    const record = encodeRecord({ headers: [], value: Buffer.from(value), time: cluster.now() })

    return signRecord(stampRecord(record, client.peerId, clock), id, client.context.connector.signer)
  }

  for (const requireSignatures of [false, true]) {
    it(`come from every way of writing, with ${requireSignatures ? 'requireSignatures' : 'sign'}`, async () => {
      const sign = requireSignatures ? undefined : true
      const stream = await create({ compact: true, requireSignatures })
      const table = stream.table()
      await stream.append({ key: 'a', value: '0' }, { sign })
      await stream.append({ key: 'b', value: '1' }, { sign, id: 'b' })
      await stream.append({ key: 'b', value: '1' }, { sign, id: 'b' })
      await stream.append({ key: 'c', value: '2' }, { sign, ifAbsent: true })
      await stream.writer({ sign, compression: 'zstd' }).sink([{ key: 'd', value: '3' }])
      await table.put('e', '4', { sign })
      await table.update('e', () => '5', { sign, id: 'e', authors: [client.peerId] })
      await client.transaction(tx => tx.append(stream, { key: 'f', value: '6' }, { sign }))
      await client.transaction(tx => tx.append(stream, { key: 'g', value: '7' }, { sign, ifAbsent: true }))
      await table.delete('a', { sign })

      expect(await signedValuesOf(stream)).to.deep.equal([...numbered(8), ''])
      await stream.compact()
      expect(await signedValuesOf(stream)).to.deep.equal(['1', '2', '3', '5', '6', '7', ''])
      expect((await table.get('e', { authors: [client.peerId] }))?.author).to.equal(client.peerId)
    })
  }

  it('keep their place among unsigned records, and are no repeats if their data is equal', async () => {
    const stream = await create()
    await Promise.all([true, false, true].map(async sign => await stream.append({ value: 'same' }, { sign })))
    const accepted = await collect(stream.stream({ authors: [client.peerId], onRejected: () => {} }))

    expect((await collect(stream.stream())).map(({ author }) => author))
      .to.deep.equal([client.peerId, undefined, client.peerId])
    expect(accepted.map(({ height }) => height)).to.deep.equal([0, 2])
  })

  it('are not read past a rejected record if an asynchronous onRejected fails', async () => {
    const stream = await create()
    await stream.append({ value: 'unsigned' })
    const failure = new Error('the quarantine is unavailable')
    const options = {
      authors: [client.peerId],
      onRejected: async () => {
        await cluster.sleep(100)
        throw failure
      }
    }
    const group = stream.group('audit', { ...options, from: 'start' })

    expect(await failureOf(collect(stream.stream(options)))).to.equal(failure)
    expect(await failureOf(stream.poll(options))).to.equal(failure)
    expect(await failureOf(group.consume(() => {}))).to.equal(failure)
    expect((await group.info()).floor).to.equal(0)
    await group.close()
  })

  it('can replace a rejected record from within the onRejected of a listing of keys', async () => {
    const table = (await create({ keyIndex: true })).table()
    const authors = [client.peerId]
    await table.put('a', 'unsigned')
    await table.keys({ authors, onRejected: async () => await table.put('a', 'repaired', { sign: true }) })

    expect((await table.get('a', { authors }))?.text()).to.equal('repaired')
  })

  it('are written once while partitions are added and a master is killed', async () => {
    const stream = await create({ requireSignatures: true })
    const writer = stream.writer()
    const records = numbered(600).map(value => ({ key: value, value }))
    await writer.sink(records.slice(0, 100))
    await (await (await cluster.operator()).openStream(stream.name)).alter({ partitions: 3 })
    await writer.sink(records.slice(100, 200))
    const index = cluster.indexOf((await cluster.masterOf(client, stream)).peerId)
    const writing = writer.sink(records.slice(200))
    await cluster.sleep(2)
    cluster.killNode(index)
    await writing
    await cluster.startNode(index)

    expect(await signedValuesOf(stream)).to.have.members(numbered(600))
    expect(await failureOf(stream.append({ value: 'x' }, { partition: 2, sign: false })))
      .to.include({ name: 'MalformedRecordError' })
  })

  for (const partitions of [1, 2]) {
    it(`are written once by a named writer that restarts, with ${partitions} partitions`, async () => {
      const stream = await create({ requireSignatures: true, partitions })
      const records = numbered(20).map(value => ({ key: value, value }))
      await stream.writer({ name: 'import', lastSequence: 0 }).sink(records.slice(0, 12))
      const restarted = stream.writer({ name: 'import', lastSequence: 5 })
      expect(await failureOf(restarted.append(records[5]!))).to.include({ name: 'InvalidArgumentError' })
      await restarted.sink(records.slice(6))

      expect(restarted.ackedSequence).to.equal(20)
      expect(await signedValuesOf(stream)).to.have.members(numbered(20))
    })
  }

  it('lose their signatures on all disks when they are erased', async () => {
    const stream = await create({ requireSignatures: true, keyIndex: true })
    const { token } = await stream.append({ key: 'ada', value: 'secret' })
    await stream.append({ key: 'alan', value: 'kept' })
    const { text } = signatureOfRecord((await stream.fetch(token)).data)!
    expect(cluster.filesWith(text)).to.not.deep.equal([])
    await stream.eraseKey('ada', { delayMs: 0 })
    await erasedInCluster(stream)

    expect(cluster.filesWith(text)).to.deep.equal([])
    expect(await signedValuesOf(stream)).to.deep.equal(['kept', ''])
  })

  it('need a stream of records, and at least one valid author', async () => {
    const bytes = await create({ content: 'bytes' })
    const records = await create()
    const failures = await Promise.all([
      failureOf(bytes.append('x', { sign: true })),
      failureOf(bytes.poll({ authors: [client.peerId] })),
      failureOf(records.poll({ authors: [] })),
      failureOf(records.poll({ authors: ['ada'] })),
      failureOf(records.alter({ requireSignatures: true } as StreamSettings))
    ])

    expect(failures.map(({ name }) => name)).to.deep.equal(Array(5).fill('InvalidArgumentError'))
  })

  it("are verified by the client's own fetch", async () => {
    const { token } = await (await create()).append({ value: 'unsigned' })

    expect(await failureOf(client.fetch(token, { authors: [client.peerId] }))).to.include({ reason: 'unsigned' })
  })

  it('explain what is wrong with an author or an id', async () => {
    const stream = await create()

    expect((await failureOf(stream.poll({ authors: ['bob'] }))).message).to.contain('"bob" is not a peer id')
    expect((await failureOf(stream.append({ value: '' }, { id: '😀'.repeat(256) }))).message).to.contain('emoji')
  })

  it('are repeats of a record that any key has signed, but not of one without a valid signature', async () => {
    const stream = await create()
    const other = await (await cluster.connect()).openStream(stream.name)
    const record = { value: 'same' }
    const { token } = await other.append(record, { id: 'replica', sign: true })
    const [, signature] = (await stream.fetch(token)).parts().headers
    await other.append(record, { id: 'unsigned' })
    await other.append({ ...record, headers: [['catenary-id', 'forged'], [signature!.name, signature!.value!]] })

    expect(await stream.append(record, { id: 'replica', sign: true })).to.include({ token, repeated: true })
    for (const id of ['unsigned', 'forged']) {
      expect(await failureOf(stream.append(record, { id, sign: true }))).to.include({ name: 'IdConflictError' })
    }
  })

  for (const requireSignatures of [true, false]) {
    it(`are refused while their stream's time is ahead, with requireSignatures: ${requireSignatures}`, async () => {
      const stream = await create({ requireSignatures })
      await client.transaction(tx => tx.append(stream, { value: 'before' }, { sign: true }))
      // The seal gets a time that is two hours ahead, and the clocks are corrected afterwards.
      await setClocks(7_200_000)
      await stream.alter({ segmentBytes: 2 * 65_536 })
      await setClocks(0)
      const writes = [
        async () => await stream.append({ value: 'appended' }, { sign: true }),
        async () => await stream.append({ value: 'with an id' }, { sign: true, id: 'one' }),
        async () => await stream.writer({ sign: true }).append({ value: 'written' }),
        async () => await client.transaction(tx => tx.append(stream, { value: 'committed' }, { sign: true }))
      ]
      for (const write of writes) {
        expect((await failureOf(write())).message).to.contain('so readers would reject it')
      }

      expect(await produceAll(stream, [[signedFor(stream, 'produced')]])).to.deep.equal([KAFKA.invalidRecord])
      expect(await signedValuesOf(stream)).to.deep.equal(['before'])
    })
  }

  it('are refused for their time if they follow an unsigned record in their batch', async () => {
    const stream = await create()
    await stream.append({ value: 'before' }, { sign: true })
    await setClocks(7_200_000)
    await stream.alter({ segmentBytes: 2 * 65_536 })
    await setClocks(0)
    const unsigned = encodeRecord({ headers: [], value: Buffer.alloc(500), time: cluster.now() })
    const committing = client.transaction(tx => {
      tx.append(stream, asStored(unsigned))
      tx.append(stream, { value: 'committed' }, { sign: true })
    })

    expect((await failureOf(committing)).message).to.contain('so readers would reject it')
    expect(await produceAll(stream, [[unsigned, signedFor(stream, 'produced')]])).to.deep.equal([KAFKA.invalidRecord])
    expect(await signedValuesOf(stream)).to.deep.equal(['before'])
  })

  it('have signed dead letters if their group has authors', async () => {
    const jobs = await create()
    const dead = await create()
    await jobs.append({ value: 'bad' }, { sign: true })
    const group = jobs.group('work', { from: 'start', authors: [client.peerId], deadLetters: dead.name })
    const consuming = group.consume(async delivery => await delivery.term('bad'))
    await eventually('the dead letter is copied', async () => (await dead.poll()).length === 1)
    await Promise.all([group.close(), consuming])

    expect(await signedValuesOf(dead)).to.deep.equal(['bad'])
  })

  it("give no signature to the dead letter of a record that the group's authors haven't written", async () => {
    const jobs = await create()
    const dead = await create()
    const { token } = await jobs.append({ value: 'first' }, { sign: true })
    await jobs.append({ value: 'forged' })
    await jobs.append((await jobs.fetch(token)).parts())
    await jobs.append({ value: 'last' }, { sign: true })
    const careless = jobs.group('work', { from: 'start' })
    const rejecting = careless.consume(async delivery => await delivery.term('bad'))
    await eventually('all are dead letters', async () => (await careless.deadLetters().catch(() => [])).length === 4)
    await Promise.all([careless.close(), rejecting])
    const authors = [client.peerId]
    const group = jobs.group('work', { authors, deadLetters: dead.name })
    const consuming = group.consume(() => {})
    await eventually('the dead letters are copied', async () => (await dead.poll()).length === 4)
    await Promise.all([group.close(), consuming])
    const accepted = await collect(dead.stream({ authors, onRejected: () => {} }))

    expect(accepted.map(block => block.text())).to.deep.equal(['first', 'last'])
  })

  it('are verified in other threads, which skip other authors, and stop at a forgery', async () => {
    const stream = await create({ segmentBytes: 4 << 20 })
    const stranger = signerOf(cluster.newKey())
    const records = numbered(300).map(value => signedFor(stream, value))
    const foreign = records.slice(0, 100)
      .map(data => signRecord(stampRecord(data, stranger.peerId, systemClock), stream.id, stranger))
    records[100] = signedFor(await create(), 'forged')
    await stream.append([...foreign, ...records].map(data => asStored(data)), { sign: false })
    const requests: Array<{ readonly ondone?: unknown }> = []
    const hook = createHook({
      init: (_id, type, _trigger, request) => type === 'SIGNREQUEST' && requests.push(request)
    })
    const rejected: number[] = []

    hook.enable()
    const accepted = await collect(
      stream.stream({ authors: [client.peerId], onRejected: ({ height }) => void rejected.push(height) })
    ).finally(() => hook.disable())

    expect(accepted.map(block => block.text())).to.deep.equal(numbered(300).filter(value => value !== '100'))
    expect(rejected).to.deep.equal([...foreign.keys(), 200])
    expect(requests.filter(({ ondone }) => ondone != null).length).to.be.within(101, 299)
    expect(requests.length, 'only the forgery is verified twice').to.equal(301)
  })

  describe('in a stream that requires them', () => {
    it("can't be replayed by another native client", async () => {
      const stream = await create({ requireSignatures: true })
      const { data } = await stream.fetch((await stream.append({ value: 'old' })).token)
      const attacker = await cluster.connect()
      const same = await attacker.openStream(stream.name)
      const replays = [
        same.append(asStored(data), { sign: false }),
        attacker.transaction(tx => tx.append(same, asStored(data), { sign: false }))
      ]

      for (const { message } of await Promise.all(replays.map(failureOf))) {
        expect(message).to.contain(`was sent by ${attacker.peerId}`)
      }
    })

    it('are refused if they are unsigned, for another stream, too old or too new, also in a transaction', async () => {
      const stream = await create({ requireSignatures: true })
      const wrong = [
        { value: 'unsigned' },
        asStored(signedFor(await create(), 'other')),
        asStored(signedFor(stream, 'old', -3_601_000)),
        asStored(signedFor(stream, 'new', 90_000))
      ]
      for (const data of wrong) {
        expect(await failureOf(stream.append(data, { sign: false }))).to.include({ name: 'MalformedRecordError' })
        expect(await failureOf(client.transaction(tx => tx.append(stream, data, { sign: false }))))
          .to.include({ name: 'MalformedRecordError' })
      }
      await stream.append(asStored(signedFor(stream, 'relayed')), { sign: false })

      expect(await signedValuesOf(stream)).to.deep.equal(['relayed'])
    })

    it("can't prepare the way for the unsigned frame that asks for a producer's last sequence", async () => {
      const stream = await create({ requireSignatures: true })
      const producer = { producerName: 'high', producer: producerIdOf(client.peerId, 'high'), sign: true }
      const writer = await SequenceWriter.open(stream.parts.first, producer)
      writer.write(encodeRecord({ headers: [] }), PROBE_SEQUENCE - 1)
      await writer.drained()
      const { frame, follows } = probeFrame(producer.producer, cluster.time.clock)

      expect(await failureOf(appendFrame(stream.parts.first, producer, frame, follows)))
        .to.include({ name: 'SequenceGapError' })
    })

    it('take each dead letter once, signed by a member, although that member has died before its report', async () => {
      const target = await create({ requireSignatures: true })
      const jobs = await create()
      const appended = await Promise.all(['one', 'two'].map(async value => await jobs.append({ value })))
      const letters = appended.map(({ height, token }) => (
        { height, token, deliveries: 1, reason: 'failed', timestamp: 0, isUncertain: false }
      ))
      const source = jobs.parts.first
      const { context } = source
      const { signal } = new AbortController()
      const options = { group: 'work', source, target: target.name, streams: client, context }
      for (const listed of [letters.slice(1), letters, letters]) {
        const calls = { list: async () => listed, settle: async () => {} }
        await (await DeadLetters.open({ ...options, ...calls }, signal)).copyAll(signal)
      }

      expect(await signedValuesOf(target)).to.deep.equal(['two', 'one'])
    })

    for (
      const [what, options, idWindowMs, code] of [
        ['without an id', {}, undefined, KAFKA.invalidRecord],
        ['with an id', { id: 'deposit' }, undefined, KAFKA.none],
        ['whose id has expired', { id: 'deposit' }, 120_000, KAFKA.invalidRecord]
      ] as const
    ) {
      it(`keep a Kafka producer from replaying a compacted record ${what}`, async () => {
        const stream = await create({ requireSignatures: true, compact: true, idWindowMs })
        const { token } = await stream.append({ key: 'balance', value: '100', time: cluster.now() }, options)
        const original = await stream.fetch(token)
        await stream.table().put('balance', '0')
        await stream.compact()
        await cluster.sleep(idWindowMs ?? 0)
        const codes = await produceAll(stream, [[original.data]])

        expect(await signedValuesOf(stream)).to.deep.equal(['0'])
        expect(codes).to.deep.equal([code])
      })
    }

    it('keep a Kafka producer from replaying a compacted record after compaction was turned off', async () => {
      const stream = await create({ requireSignatures: true, compact: true })
      const { token } = await stream.append({ key: 'balance', value: '100', time: cluster.now() })
      const original = await stream.fetch(token)
      await stream.table().put('balance', '0')
      await stream.compact()
      await stream.alter({ compact: false })

      expect(await produceAll(stream, [[original.data]])).to.deep.equal([KAFKA.invalidRecord])
      expect(await signedValuesOf(stream)).to.deep.equal(['0'])
    })

    it("don't let a Kafka producer's replay set a key back for a reader with authors", async () => {
      const stream = await create({ requireSignatures: true, keyIndex: true })
      const { token } = await stream.append({ key: 'balance', value: '100', time: cluster.now() })
      const original = await stream.fetch(token)
      await stream.table().put('balance', '0')

      expect(await produceAll(stream, [[original.data]])).to.deep.equal([KAFKA.none])
      expect((await failureOf(stream.table().get('balance', { authors: [client.peerId] }))).name)
        .to.equal('RejectedRecordError')
    })

    it("let a stream get a key index later, but no compaction, because it may have Kafka's replays", async () => {
      const stream = await create({ requireSignatures: true })

      expect((await stream.alter({ keyIndex: true })).keyIndex).to.equal(true)
      expect((await failureOf(stream.alter({ compact: true }))).message).to.contain('because it requires signatures')
    })

    it('keep a Kafka producer from replaying a compacted record that a pipeline has written', async () => {
      const source = await create()
      const stream = await create({ requireSignatures: true, compact: true })
      for (const value of ['100', '50']) {
        await source.append({ value })
      }
      await source.lock()
      const same = { key: 'balance', headers: { 'catenary-id': 'deposit' }, time: cluster.now() }
      await source.pipe(stream, { name: 'copy', map: block => ({ ...same, value: block.text() }) })
      expect(await signedValuesOf(stream)).to.deep.equal(['100', '50'])
      const [original] = await stream.poll()
      await stream.table().put('balance', '0')
      await stream.compact()

      expect(await produceAll(stream, [[original!.data]])).to.deep.equal([KAFKA.none])
      expect(await signedValuesOf(stream)).to.deep.equal(['0'])
    })

    it("keep the order of a Kafka producer's batches, of which one invalid record fails the whole batch", async () => {
      const stream = await create({ requireSignatures: true })
      const records = numbered(101).map(value => signedFor(stream, value))
      const spoiled = [signedFor(stream, 'lost'), encodeRecord({ headers: [] })]
      const codes = await produceAll(stream, [records.slice(0, 100), spoiled, records.slice(100)])

      expect(codes).to.deep.equal([KAFKA.none, KAFKA.invalidRecord, KAFKA.none])
      expect(await signedValuesOf(stream)).to.deep.equal(numbered(101))
    })
  })
})
