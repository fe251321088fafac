/** One of three nodes sends only what passes each single check, and still tries to mislead, stall or fill a client. */
import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import {
  RecordNotFoundError,
  BusyError,
  ProtocolError,
  StreamUnavailableError,
  UnknownSegmentError
} from '../../src/base/errors.js'
import {
  anchorBlocksOf,
  concat,
  fillFrame,
  FRAME_HASH_BYTES,
  FrameBuilder,
  parseFrame,
  restOfFrame,
  splitFrame,
  verifyFrame,
  withoutData
} from '../../src/chain/index.js'
import { Client } from '../../src/api/surface.js'
import { READ } from '../../src/protocols/read/calls.js'
import { patientClock } from '../patient-clock.js'
import { fakePeerId } from './fake-keys.js'
import { FakeLog } from './fake-log.js'
import { FakeConnector } from './fake-node.js'
import { appendNumbers, collect, numbers, rejection, setup } from './support.js'
import type { Clock } from '../../src/base/clock.js'
import type { ClientOptions, NodeConnector, ReadOptions } from '../../src/api/surface.js'
import type { ReadEvent, ReadRequest } from '../../src/protocols/read/service.js'
import type { FakeNode } from './fake-node.js'
import type { Setup } from './support.js'

describe('a hostile node', () => {
  let all: Setup
  let liar: FakeNode
  let honest: FakeConnector
  let blamed: string[]
  /** the time that the liar has taken, which no test waits for */
  let wastedMs: number
  const clients: Client[] = []

  beforeEach(async () => {
    all = await setup()
    liar = all.cluster.node(2) // it is asked first for lookups
    honest = new FakeConnector(all.cluster)
    blamed = []
    wastedMs = 0
  })
  afterEach(async () => {
    await Promise.all([all.client, ...clients.splice(0)].map(async client => client.close()))
  })

  function connect (lies: Partial<NodeConnector> = {}, options: Partial<ClientOptions> = {}): Client {
    const client = new Client(Object.assign(new FakeConnector(all.cluster), lies), {
      clock: Object.assign(Object.create(patientClock) as Clock, { nowMs: () => patientClock.nowMs() + wastedMs }),
      peers: all.cluster.peers,
      backoff: { firstMs: 1, maxMs: 5 },
      onInvalidData: peerId => blamed.push(peerId),
      ...options
    })
    clients.push(client)

    return client
  }

  /** Returns the texts of a read that asks the liar first. */
  async function read (client: Client, options: ReadOptions = {}): Promise<string[]> {
    const stream = await client.openStream(all.stream.id)

    return (await collect(stream.stream({ node: liar.peerId, ...options }))).map(block => block.text())
  }

  function answering (
    lie: (request: ReadRequest, signal: AbortSignal) => AsyncIterable<ReadEvent>
  ): Pick<NodeConnector, 'read'> {
    return {
      read: (peer, request, signal) =>
        peer.peerId === liar.peerId && request.hashesOnly !== true
          ? lie(request, signal)
          : honest.read(peer, request, signal)
    }
  }

  /** Returns the first event of a read in the first segment. */
  function announcement (height: number, commitEnd: number): ReadEvent {
    const { id: segment, descriptorBytes, certificate } = all.log.segments[0]!

    return { type: 'segment', segment, number: 0, descriptorBytes, height, commitEnd, certificate }
  }

  it("can't freeze a client with hashes of an impossible height", async () => {
    await appendNumbers(all.stream, 0, 3)
    let wasAsked = false
    const client = connect({
      async *read (peer, request, signal) {
        if (request.hashesOnly === true && peer.peerId === liar.peerId) {
          wasAsked = true
          yield announcement(0, 3)
          yield { type: 'hashes', bytes: new Uint8Array(2 * FRAME_HASH_BYTES).fill(0xff) }
        } else if (request.hashesOnly !== true || wasAsked) {
          yield* honest.read(peer, request, signal)
        } else {
          throw new BusyError('the liar is asked first')
        }
      }
    })

    expect(await read(client, { node: all.cluster.node(0).peerId })).to.deep.equal(numbers(0, 3))
  })

  it('is named in one warning if it sends invalid data to a client without `onInvalidData`', async () => {
    await appendNumbers(all.stream, 0, 3)
    const client = connect(
      answering(async function* () {
        yield announcement(0, 3)
        yield { type: 'frames', bytes: new Uint8Array(256).fill(1), commitEnd: 3 }
      }),
      { onInvalidData: undefined }
    )
    const warnings: string[] = []
    const note = ({ code, message }: Error & { code?: string }): void => {
      warnings.push(...code === 'CATENARY_INVALID_DATA' ? [message.split(',')[0]!] : [])
    }
    process.on('warning', note)
    try {
      expect([await read(client), await read(client)]).to.deep.equal([numbers(0, 3), numbers(0, 3)])
      await turn()
    } finally {
      process.off('warning', note)
    }

    expect(warnings).to.deep.equal([`Node ${liar.peerId} sent invalid data`])
  })

  it("can't get other nodes blamed by sending the first half of a frame", async () => {
    await Promise.all(numbers(0, 4).map(async text => all.stream.append(text)))
    await all.stream.lock()
    const { frames } = all.log.tail
    const [half] = splitFrame(frames[0]!, 2)
    fillFrame(half, frames[0]!)
    const blocksBytes = anchorBlocksOf([restOfFrame(frames[0]!, 2), ...frames.slice(1)], all.log.end)
    const client = connect(answering(async function* () {
      yield announcement(0, all.log.end)
      yield { type: 'frames', bytes: half.bytes, commitEnd: all.log.end, anchor: { blocksBytes, path: [] } }
      throw new BusyError('the others have the rest')
    }))
    const batches = await collect((await client.openStream(all.stream.id)).frames({ node: liar.peerId, until: 4 }))

    expect(batches.flatMap(({ frames }) => frames.map(({ height, end }) => [height, end])))
      .to.deep.equal([[0, 2], [2, 4]])
    expect(batches.flatMap(batch => [...batch.records()].map(block => block.text()))).to.deep.equal(numbers(0, 4))
    expect(blamed).to.deep.equal([])
  })

  it('is followed by the rest of such a frame, whatever is erased in it', () => {
    for (const sequences of [true, false]) {
      for (const erased of [10, 12]) {
        const builder = new FrameBuilder({
          producer: new Uint8Array(16).fill(1),
          ...sequences ? { sequences } : { sequence: 5 }
        })
        numbers(0, 3).forEach((text, index) => builder.add(Buffer.from(text), 5 + index))
        const frame = builder.finish()
        fillFrame(frame, { height: 10, timestamp: 1, prevHash: new Uint8Array(32) })
        const bytes = withoutData(frame.bytes, [{ from: erased, to: erased + 1 }])
        const whole = parseFrame(bytes)
        verifyFrame(whole)
        const rest = restOfFrame(whole, 11)

        expect(rest).to.include({ height: 11, count: 2, sequence: 6, hasErased: erased === 12 })
        expect(verifyFrame(rest)).to.equal(true)
      }
    }
  })

  it("can't keep a read searching for its position", async () => {
    await appendNumbers(all.stream, 0, 3)
    await all.stream.lock()
    let asked = 0
    const client = connect(answering(async function* ({ from }) {
      if (++asked === 100) {
        throw new BusyError('this could go on forever')
      }
      if (from.type !== 'height') {
        throw new RecordNotFoundError('the end')
      }
      yield announcement(from.height, 0)
      yield { type: 'end', reason: 'sealed' }
    }))

    expect(await read(client, { from: 2 })).to.deep.equal(numbers(2, 3))
    expect(asked).to.be.lessThan(10)
  })

  it("can't keep a read waiting for an anchor with one small frame after another", async () => {
    await appendNumbers(all.stream, 0, 20)
    await all.stream.lock()
    let sent = 0
    const client = connect(answering(async function* () {
      yield announcement(0, all.log.end)
      for (const { bytes } of all.log.tail.frames) {
        wastedMs += 4_000
        sent++
        yield { type: 'frames', bytes, commitEnd: all.log.end }
      }
    }))

    expect(await read(client)).to.deep.equal(numbers(0, 20))
    expect(sent).to.be.at.most(4)
  })

  it("can't keep a read looking for the seals of a segment that it has made up", async () => {
    await appendNumbers(all.stream, 0, 1)
    all.log.seal(all.cluster.shards)
    const { frames, certificate } = all.log.segments[0]!
    const unsigned = { frameBytes: frames.at(-1)!.bytes, certificate: { ...certificate!, signatures: [] } }
    const client = connect({
      ...answering(async function* () {
        yield { ...announcement(0, 1), number: 2 ** 50 } as ReadEvent
      }),
      seals: async (peer, request, signal) => {
        if (peer.peerId !== liar.peerId || request.limit !== 2) {
          return await honest.seals(peer, request, signal)
        }
        wastedMs += 4_000
        return [unsigned, unsigned]
      }
    })

    expect(await read(client)).to.deep.equal(numbers(0, 1))
    expect(wastedMs).to.equal(8_000)
  })

  it("can't keep a writer following seals that it makes up", async () => {
    const madeUp = new FakeLog(all.log.settings, [liar.shard], '1'.repeat(32), liar.peerId)
    for (const node of all.cluster.nodes) {
      node.lookupAs = answer => ({ ...answer, master: undefined, tail: { ...answer.tail, shards: [liar.shard] } })
    }
    const client = connect(
      answering(async function* ({ from }, signal) {
        await patientClock.delay(1, signal)
        if (from.type === 'end') {
          madeUp.seal([liar.shard])
          yield announcement(madeUp.end, madeUp.end)
          yield { type: 'end', reason: 'sealed' }
        } else {
          yield { type: 'frames', bytes: madeUp.segments.at(-2)!.frames.at(-1)!.bytes, commitEnd: madeUp.end }
        }
      }),
      { deadlineMs: 100 }
    )
    const writer = (await client.openStream(all.stream.id)).writer({ deadlineMs: 100 })

    expect(await rejection(writer.append('x'))).to.be.instanceOf(StreamUnavailableError)
  })

  it("can't delay the error of a read with nodes that it makes up", async () => {
    const madeUp = Array.from({ length: 200 }, (_, index) => ({ peerId: fakePeerId(`x${index}`), addresses: [] }))
    liar.lookupAs = answer => ({ ...answer, peers: madeUp })
    const client = connect({
      read: () => {
        wastedMs += 5_000
        throw new UnknownSegmentError('any')
      }
    })

    expect(await rejection(read(client))).to.be.instanceOf(StreamUnavailableError)
    expect(wastedMs).to.equal(40_000)
  })

  it("can't make a reader keep the padding of its messages", async () => {
    await appendNumbers(all.stream, 0, 1)
    const { bytes } = all.log.tail.frames[0]!
    const anchor = { blocksBytes: new Uint8Array(1024 * 1024), path: [] }
    const { event } = READ.decodeAnswer(concat(READ.encodeEvent({ type: 'frames', bytes, commitEnd: 1, anchor })))

    expect(event?.type === 'frames' && event.bytes.buffer.byteLength).to.equal(bytes.length)
  })

  it("can't hide a block by naming the wrong segment for its height or its time", async () => {
    await appendNumbers(all.stream, 0, 2)
    all.log.seal(all.cluster.shards)
    const { height, timestamp } = await all.stream.append('block 2')
    all.log.seal(all.cluster.shards)
    const later = all.log.info(all.log.tail)
    for (const node of all.cluster.nodes) {
      node.lookupAs = answer => ({
        ...answer,
        segments: answer.segments.map(({ number }) => ({ ...later, number, baseHeight: 0, baseTimestamp: 0 }))
      })
    }

    expect(await read(connect({}, { deadlineMs: 500 }), { from: height })).to.deep.equal(['block 2'])
    expect(await (await connect({}, { deadlineMs: 500 }).openStream('orders')).heightAt(timestamp)).to.equal(height)
  })

  it("can't get the other one of two shards blamed by denying an erasure", async () => {
    const stream = await all.client.createStream('pair', { content: 'bytes', replication: 2 })
    await stream.append('x')
    const [first, second] = all.cluster.nodes
    const ranges = [{ from: 0, to: 1 }]
    const { frames } = all.cluster.log(stream.id).tail
    frames[0] = parseFrame(withoutData(frames[0]!.bytes, ranges))
    all.cluster.erasures = [{ height: 1, due: 2, ranges, nodes: [first!.peerId] } as never]
    const client = connect(
      {
        read: (peer, request, signal) => {
          if (peer.peerId !== first!.peerId && (peer.peerId !== second!.peerId || request.hashesOnly !== true)) {
            throw new BusyError('it only confirms hashes')
          }
          return honest.read(peer, request, signal)
        }
      },
      { deadlineMs: 200 }
    )

    expect(await rejection((await client.openStream('pair')).poll())).to.be.instanceOf(StreamUnavailableError)
    expect(blamed).to.deep.equal([])
  })

  it("can't change the name or the content type of a stream", async () => {
    const other = all.cluster.log((await all.client.createStream('other', { content: 'records' })).id)
    for (const node of all.cluster.nodes) {
      node.lookupAs = answer => ({ ...answer, descriptorBytes: other.tail.descriptorBytes })
    }
    const stream = await connect().openStream('orders')
    await stream.append('x')

    expect(all.log.data).to.deep.equal([Buffer.from('x')])
    expect(stream.name).to.equal('orders')
    expect((await stream.info()).settings).to.deep.equal(all.stream.settings)
  })

  it("can't open another stream for an id or a token", async () => {
    const other = await all.client.createStream('other', { content: 'bytes' })
    const tokens = await appendNumbers(all.stream, 0, 1)
    for (const log of [all.log, all.cluster.log(other.id)]) {
      log.seal(all.cluster.shards)
    }
    tokens.push(...await appendNumbers(all.stream, 1, 2))
    const lies: Partial<NodeConnector> = {
      lookup: async (peer, request, signal) => {
        const answer = await honest.lookup(peer, request, signal)
        return peer.peerId === liar.peerId
          ? { ...answer, stream: other.id, genesisBytes: other.genesis! }
          : answer
      },
      // the true seal, as if it were one of the other stream
      seals: async (peer, request, signal) =>
        await honest.seals(peer, peer.peerId === liar.peerId ? { ...request, stream: all.stream.id } : request, signal)
    }

    for (const token of tokens) {
      expect((await connect(lies).openStreamOf(token)).id).to.equal(all.stream.id)
    }
    expect((await connect(lies).openStream(all.stream.id)).id).to.equal(all.stream.id)
  })

  it("can't create a stream with other settings unnoticed", async () => {
    const client = connect({
      createStream: async (peer, request, signal) =>
        await honest.createStream(peer, { ...request, settings: { ...request.settings, readers: ['*'] } }, signal)
    })

    expect(await rejection(client.createStream('secret', { content: 'bytes' }))).to.be.instanceOf(ProtocolError)
  })

  it("can't add a partition of its own to a new stream", async () => {
    const client = connect(
      {
        createStream: async (peer, request, signal) => {
          const created = await honest.createStream(peer, request, signal)
          return { ...created, laterGeneses: [created.genesisBytes] }
        }
      },
      { deadlineMs: 200 }
    )

    expect((await rejection(client.createStream('wide', { content: 'bytes', partitions: 2 }))).message).to.contain(
      "the catalog doesn't have stream"
    )
  })

  it("can't have another block proven for one that it has acknowledged and not written", async () => {
    await appendNumbers(all.stream, 0, 2)
    const apart = new FakeLog(all.log.settings, [liar.shard], '1'.repeat(32), liar.peerId)
    all.cluster.node(0).append = async request => ({
      ...apart.append(request),
      segment: all.log.tail.id
    })
    const stream = await connect().openStream('orders')
    const appended = await stream.append('never written')

    expect(await rejection(stream.prove(appended))).to.be.instanceOf(RecordNotFoundError)
  })
})
