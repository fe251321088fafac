/**
 * A master that ignores every rule for appends, against readers with the option `authors`. It hands its frames directly
 * to its shard, so the honest followers store, confirm and sign them. It uses any producer id, sets its own clock, has
 * every signed record of the cluster, and lies to readers that search for the original of a copy.
 */
import { expect } from 'chai'
import { SegmentOwner } from '../../src/actors/shard/segment-owner.js'
import { systemClock } from '../../src/base/clock.js'
import { TrimmedError } from '../../src/base/errors.js'
import {
  decodeRecord,
  encodeRecord,
  FrameBuilder,
  signatureOfRecord,
  signRecord,
  stampRecord
} from '../../src/chain/index.js'
import { backup } from '../../src/features/backup/index.js'
import { openArchive } from '../../src/features/backup/offline/index.js'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { collect } from '../client/support.js'
import { eventually, failureOf } from '../cluster/eventually.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { asStored } from '../../src/client/write/record-input.js'
import type {
  AuthorOptions,
  Client,
  NodeConnector,
  Stream,
  StreamRecord,
  StreamSettings
} from '../../src/api/surface.js'

/** the order of Ed25519's group. Adding it to a signature's second half goes unnoticed by a lax verifier */
const GROUP_ORDER = 2n ** 252n + 27742317777372353535851937790883648493n
const HOUR_MS = 3_600_000

function textsOf (blocks: readonly StreamRecord[]): string[] {
  return blocks.map(block => block.text())
}

function withSignatureText (data: Uint8Array, change: (text: string) => string): Uint8Array {
  const { at, text } = signatureOfRecord(data)!
  const copy = Buffer.from(data)
  copy.write(change(text), at)

  return copy
}

function plusGroupOrder (text: string): string {
  const bytes = Buffer.from(text, 'base64url')
  const sum = BigInt(`0x${bytes.subarray(32).reverse().toString('hex')}`) + GROUP_ORDER
  bytes.set(Buffer.from(sum.toString(16).padStart(64, '0'), 'hex').reverse(), 32)

  return bytes.toString('base64url')
}

describe('a malicious master', () => {
  const honest = Object.getOwnPropertyDescriptor(SegmentOwner.prototype, 'append')!
  /** the shard that has last accepted an append, for each partition */
  const masters = new Map<string, SegmentOwner>()
  let cluster: VirtualCluster
  let writer: Client
  let authors: string[]
  let streams = 0

  before(async () => {
    SegmentOwner.prototype.append = async function (request) {
      // It doesn't refuse a signed record that gets a wrong time.
      const result = await (honest.value as SegmentOwner['append']).call(this, { ...request, signingTimes: undefined })
      masters.set(this.stream, this)
      return result
    }
    cluster = await VirtualCluster.start(3)
    writer = await cluster.connect()
    authors = [writer.peerId]
  })

  after(async () => {
    Object.defineProperty(SegmentOwner.prototype, 'append', honest)
    await cluster.stop()
  })

  async function create (settings: StreamSettings = {}): Promise<Stream> {
    return await writer.createStream(`pay-${streams++}`, { requireSignatures: true, segmentBytes: 65_536, ...settings })
  }

  /** Opens a stream with a new client, which has seen none of its records. */
  async function reopen ({ name }: Stream): Promise<Stream> {
    return await (await cluster.connect()).openStream(name)
  }

  async function pay (stream: Stream, value: string, key = 'ada'): Promise<StreamRecord> {
    return await stream.fetch((await stream.append({ key, value })).token)
  }

  /** Makes the master commit records. With `as`, they continue the sequences of that block's producer. */
  async function inject ({ id }: Stream, records: readonly Uint8Array[], as?: StreamRecord): Promise<void> {
    const builder = new FrameBuilder(as == null ? {} : { producer: as.producer, sequence: as.sequence + 1 })
    records.forEach(data => builder.add(data))
    const request = { stream: id, frame: builder.finish(), follows: as?.sequence ?? 0, producerName: '' }
    await masters.get(id)!.append({ ...request, ack: 'all', ackTimeoutMs: 10_000 })
  }

  function indexOfMaster ({ id }: Stream): number {
    return cluster.indexOf(masters.get(id)!.master!)
  }

  /** Shifts the time that a master gives to blocks. An honest node would replace a wrong time by that of the others. */
  async function withShiftedClock<T> (stream: Stream, shiftMs: number, work: () => Promise<T>): Promise<T> {
    const { clock } = cluster.node(indexOfMaster(stream)).client().context.options
    const nowMicros = clock.nowMicros.bind(clock)
    Object.assign(clock, { nowMicros: () => nowMicros() + 1000 * shiftMs })
    try {
      return await work()
    } finally {
      Object.assign(clock, { nowMicros })
    }
  }

  async function verdictsOf (read: (options: AuthorOptions) => AsyncIterable<StreamRecord>): Promise<string[]> {
    const verdicts: string[] = []
    for await (const block of read({ authors, onRejected: ({ reason }) => verdicts.push(reason) })) {
      verdicts.push(block.text())
    }

    return verdicts
  }

  describe('that invents, changes, repeats and transplants records', () => {
    const GENUINE = ['pay 1', 'pay 2', 'pay 3']
    const quiet = (): AuthorOptions => ({ authors, onRejected: () => {} })
    let whole: Stream
    let stream: Stream
    let blocks: StreamRecord[]
    /** the text of each block, or the reason for its rejection */
    let expected: string[]

    before(async () => {
      whole = await create({ partitions: 2 })
      stream = whole.partitions[0]!
      const ofOtherStream = await pay(await create(), 'other stream')
      const ofOtherPartition = await pay(whole.partitions[1]!, 'other partition')
      const { data } = await pay(stream, 'pay 1')
      await stream.alter({ compression: 'zstd' }) // The original stays behind in a sealed segment.
      await cluster.sleep(180_000)
      const second = await pay(stream, 'pay 2')

      const { signer } = cluster.node(indexOfMaster(stream)).client().context.connector
      const record = decodeRecord(data)
      const invented = encodeRecord({ ...record, headers: [], value: Buffer.from('pay the master') })
      const signedAs = (author: string): Uint8Array =>
        signRecord(stampRecord(invented, author, systemClock), stream.id, signer)
      const attacks: ReadonlyArray<readonly [reason: string, data: Uint8Array]> = [
        ['unsigned', invented],
        ['author', signedAs(signer.peerId)],
        ['signature', signedAs(writer.peerId)],
        ['signature', encodeRecord({ ...record, value: Buffer.from('pay 1000') })],
        ['signature', encodeRecord({ ...record, value: undefined })],
        ['signature', encodeRecord({ ...record, key: Buffer.from('eve') })],
        ['signature', encodeRecord({ ...record, time: 1 })],
        ['signature', encodeRecord({ ...record, headers: [{ name: 'refund' }, ...record.headers] })],
        ['unsigned', encodeRecord({ ...record, headers: [...record.headers, { name: 'refund' }] })],
        ['signature', withSignatureText(data, plusGroupOrder)],
        ['unsigned', withSignatureText(data, text => text.slice(0, 85) + String.fromCharCode(text.charCodeAt(85) + 1))],
        ['signature', ofOtherStream.data],
        ['signature', ofOtherPartition.data],
        ['repeat', second.data],
        ['repeat', data],
        ['repeat', data]
      ]
      await inject(stream, attacks.map(([, data]) => data), second)
      await inject(whole.partitions[1]!, [data])
      await stream.close() // The master has used up the next sequences of the writer's producer.
      await inject(stream, [(await pay(stream, 'pay 3')).data])
      blocks = await collect(stream.stream())
      expected = ['pay 1', 'pay 2', ...attacks.map(([reason]) => reason), 'pay 3', 'repeat']
    })

    it('deceives a reader without authors, and passes the verification of the chain', async () => {
      expect(textsOf(blocks)).to.have.length(20).and.include.members(['pay the master', 'pay 1000', 'other stream'])
      expect((await stream.verify()).entries.data).to.equal(20)
    })

    it('gets none of them to a reader with authors, wherever that reader starts', async () => {
      for (const [index, { height: from }] of blocks.entries()) {
        expect(await verdictsOf(options => stream.stream({ ...options, from }))).to.deep.equal(expected.slice(index))
      }
    })

    it('gets none of them to a reader of all partitions, whose position moves past them', async () => {
      const read = whole.stream(quiet())

      expect(textsOf(await collect(read))).to.have.members([...GENUINE, 'other partition'])
      expect(read.position).to.equal(await whole.positionOf('end'))
      expect(textsOf(await collect(stream.stream({ ...quiet(), limit: 3, follow: true })))).to.deep.equal(GENUINE)
    })

    it('gets none of them to fetch, fetchBatch and poll', async () => {
      const fetched = []
      for (const { token } of blocks.toReversed()) {
        fetched.unshift(
          await stream.fetch(token, { authors }).then(block => block.text(), ({ reason }) => String(reason))
        )
      }

      expect(fetched).to.deep.equal(expected)
      expect(textsOf(await stream.fetchBatch({ ...quiet(), from: blocks[0]!.token }))).to.deep.equal(GENUINE)
      expect(textsOf(await stream.poll({ ...quiet(), after: blocks[1]!.token, limit: 2 }))).to.deep.equal(['pay 3'])
      expect(await stream.longPoll({ ...quiet(), after: blocks.at(-2)!.token, waitMs: 100 })).to.deep.equal([])
    })

    for (const order of ['any', 'key', 'strict'] as const) {
      it(`gets none of them to the two members of a group of order ${order}`, async () => {
        const stop = new AbortController()
        const handled: string[] = []
        const rejected = new Set<string>()
        const groups = [whole, await reopen(whole)].map(handle =>
          handle.group(order, { order, from: 'start', authors, onRejected: (_, { token }) => rejected.add(token) })
        )
        await groups[0]!.create()
        const consuming = groups.map(async group =>
          await group.consume(({ record: block }) => void handled.push(block.text()), { signal: stop.signal })
        )
        await eventually('all is done', async () => handled.length > 3 && (await groups[0]!.info()).lagRecords === 0)
        stop.abort()
        await Promise.all(consuming)

        expect(handled).to.have.members([...GENUINE, 'other partition'])
        expect(rejected.size).to.equal(18)
      })
    }

    it("can't hide the original from a reader that searches for it", async () => {
      const copy = blocks.at(-3)!
      const liar = masters.get(stream.id)!.master
      const lies: Record<string, (read: NodeConnector['read']) => NodeConnector['read']> = {
        'begins late': read => (peer, request, signal) =>
          read(peer, { ...request, segment: undefined, from: { type: 'height', height: copy.height - 1 } }, signal),
        'ends early': read =>
          async function* (...call) {
            for await (const event of read(...call)) {
              yield event.type === 'segment'
                ? { ...event, commitEnd: event.height }
                : { type: 'end', reason: 'timeout' }
            }
          },
        'claims a trim': () =>
          async function* () {
            yield await Promise.reject(new TrimmedError(stream.id, copy.height, copy.segment))
          }
      }
      for (const [name, lie] of Object.entries(lies)) {
        const told = new Set<string>()
        while (told.size < 2) {
          const client = await cluster.connect(undefined, { onInvalidData: () => {} })
          const { connector } = client.context
          const read = connector.read.bind(connector)
          connector.read = (peer, request, signal) => {
            if (peer.peerId !== liar || !['time', 'height'].includes(request.from.type)) {
              return read(peer, request, signal)
            }
            told.add(request.from.type)
            return lie(read)(peer, request, signal)
          }
          const fetching = (await client.openStream(stream.name)).fetch(copy.token, { authors })
          expect(await failureOf(fetching), name).to.include({ reason: 'repeat' })
          await client.close()
        }
      }
    })

    it('gets none of them to the reader of a backup', async () => {
      const folder = await mkdtemp(join(tmpdir(), 'catenary-authors-'))
      try {
        await backup(await cluster.operator(), folder)
        await using archive = await openArchive(folder)
        const stored = await archive.openStream(stream.id)
        const from = blocks[5]!.height

        expect(await verdictsOf(options => stored.stream({ ...options, from }))).to.deep.equal(expected.slice(5))
        expect(await failureOf(stored.fetch(blocks.at(-3)!.token, { authors }))).to.include({ reason: 'repeat' })
      } finally {
        await rm(folder, { recursive: true })
      }
    })

    it('gets none of them through a pipeline, which signs its own results', async () => {
      const target = await create()
      const map = ({ data }: StreamRecord): Uint8Array => data
      await whole.lock()
      await whole.pipe(target, { name: 'copy', map, ...quiet() })

      expect(await verdictsOf(options => target.stream(options))).to.have.members([...GENUINE, 'other partition'])
      expect(await target.pipeline('copy').verify({ map, authors })).to.include({ records: 4, leftOut: 18 })
    })
  })

  it("can't stop a reader with data that is no record, or displace a record with a broken copy before it", async () => {
    const stream = await create()
    const { data } = await pay(stream, 'one')
    const inFlight = signRecord(
      stampRecord(data, writer.peerId, systemClock),
      stream.id,
      writer.context.connector.signer
    )
    await inject(stream, [Uint8Array.of(0xff), withSignatureText(inFlight, plusGroupOrder), inFlight])

    expect(await verdictsOf(options => stream.stream(options))).to.deep.equal(['one', 'unsigned', 'signature', 'one'])
    expect(await verdictsOf(options => stream.stream({ ...options, from: 3 }))).to.deep.equal(['one'])
  })

  it("can't return a table's key to an earlier value, or delete it, unnoticed", async () => {
    const stream = await create({ keyIndex: true })
    const table = stream.table()
    const { data } = await pay(stream, 'admin')
    await pay(stream, 'guest')
    await pay(stream, 'guest', 'alan')
    await inject(stream, [data, encodeRecord({ key: Buffer.from('alan'), headers: [] })])
    const view = await table.view({ authors, onRejected: () => {} })

    expect(textsOf([...view.values()])).to.deep.equal(['guest', 'guest'])
    await view.close()
    expect(await failureOf(table.get('ada', { authors }))).to.include({ reason: 'repeat' })
    expect(await failureOf(table.get('alan', { authors }))).to.include({ reason: 'unsigned' })
    expect(await failureOf(table.update('ada', () => 'root', { authors }))).to.include({ reason: 'repeat' })
    expect(await verdictsOf(options => stream.stream({ ...options, key: 'ada', from: 1 })))
      .to.deep.equal(['guest', 'repeat'])
    await table.put('ada', 'guest')
    expect((await table.get('ada', { authors }))?.text()).to.equal('guest')
  })

  it("can't bring back a trimmed record once the stream's time is an hour later, even with its clock set back", async () => {
    const stream = await create()
    const earlier = { ...systemClock, nowMicros: () => 1000 * (cluster.now() - HOUR_MS + 5_000) }
    const stamped = stampRecord(encodeRecord({ headers: [] }), writer.peerId, earlier)
    const data = signRecord(stamped, stream.id, writer.context.connector.signer)
    await stream.append(asStored(data), { sign: false })
    await stream.trim({ before: 'end' })
    await cluster.sleep(6_000)
    await pay(stream, 'new')
    await withShiftedClock(stream, -HOUR_MS, async () => await inject(stream, [data]))

    expect(await verdictsOf(options => stream.stream(options))).to.deep.equal(['new', 'time'])
  })

  it("can't move the stream's time so far ahead that all later signatures are too old", async () => {
    const stream = await create()
    const { data } = await pay(stream, 'before')
    await withShiftedClock(stream, 2 * HOUR_MS, async () => await failureOf(inject(stream, [data])))
    await pay(stream, 'after')

    expect(await verdictsOf(options => stream.stream(options))).to.deep.equal(['before', 'after'])
  })

  it("can't backdate a record, so that readers reject it, and still give its writer a receipt", async () => {
    const stream = await create({ content: 'records', requireSignatures: false })
    await pay(stream, 'first')
    await cluster.sleep(120_000)
    const failure = await withShiftedClock(
      stream,
      -120_000,
      async () => await failureOf(stream.append({ value: 'second' }, { sign: true, proof: true }))
    )

    expect(failure).to.include({ name: 'RejectedRecordError', reason: 'time', height: 1 })
  })
})
