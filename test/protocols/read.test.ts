import { expect } from 'chai'
import { fillFrame, FrameBuilder, framesOf, verifyFrame } from '../../src/chain/index.js'
import { ranges } from '../../src/chain/ranges.js'
import {
  RecordNotFoundError,
  ClosedError,
  InternalError,
  ProtocolError,
  StreamNotFoundError,
  UnknownSegmentError
} from '../../src/base/errors.js'
import { COPY } from '../../src/protocols/copy/calls.js'
import { READ } from '../../src/protocols/read/calls.js'
import { callStreaming, serveStreaming } from '../../src/protocols/wire/streaming-rpc.js'
import { IdleStreamPool } from '../../src/protocols/wire/idle-stream-pool.js'
import { place, unplacedFrame } from '../chain/examples.js'
import { giveUpSignal } from '../patience.js'
import { MemoryLog } from './memory-log.js'
import { KiB, MiB, prefixed, rejection, settle, someId, until, World } from './world.js'
import type { Certificate } from '../../src/chain/index.js'
import type { CopyEvent } from '../../src/protocols/copy/service.js'
import type { OpenProof } from '../../src/protocols/open/service.js'
import type { ReadEvent, ReadRequest, ReadService } from '../../src/protocols/read/service.js'
import type { TestNode } from './world.js'

const log = new MemoryLog()
const REQUEST: ReadRequest = { stream: log.stream, from: { type: 'start' }, limit: 0, waitMs: 0, fresh: false }

async function fill (target: MemoryLog, frames: number, size = 10): Promise<void> {
  for (let index = 0; index < frames; index++) {
    const builder = new FrameBuilder()
    builder.add(Buffer.alloc(size, index))
    await target.append({
      stream: target.stream,
      frame: builder.finish(),
      ack: 'quorum',
      follows: 0,
      producerName: '',
      ackTimeoutMs: 0
    }, '')
  }
}

async function all<T> (events: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = []
  for await (const event of events) {
    list.push(event)
  }

  return list
}

/** Pieces without end; how many were asked for, and whether it was stopped. */
class Endless implements ReadService {
  pieces = 0
  stopped = false
  returned = false
  readonly piece = Buffer.alloc(512 * KiB)

  async *read (_request: ReadRequest, _peer: string, signal: AbortSignal): AsyncGenerator<ReadEvent, void, undefined> {
    signal.addEventListener('abort', () => {
      this.stopped = true
    })
    try {
      for (;;) {
        this.pieces++
        yield { type: 'frames', bytes: this.piece, commitEnd: 1 }
      }
    } finally {
      this.returned = true
    }
  }
}

describe('read/1', () => {
  const world = new World()
  afterEach(async () => {
    await world.close()
  })

  async function serve (
    service: ReadService
  ): Promise<
    {
      node: TestNode,
      client: TestNode,
      read: (request?: Partial<ReadRequest>, signal?: AbortSignal) => AsyncIterable<ReadEvent>
    }
  > {
    const [node, client] = [await world.node(), await world.node()]
    await serveStreaming(node.gate, READ, (request, caller, signal) => service.read(request, caller, signal))

    return {
      node,
      client,
      read: (request, signal) =>
        callStreaming(client.network, READ, node.where, { ...REQUEST, ...request }, signal ?? giveUpSignal())
    }
  }

  it('returns the segment first, then the same frames, then the reason for the end', async () => {
    const log = new MemoryLog()
    await fill(log, 20)
    const { read } = await serve(log)
    const events = await all(read())

    expect(events[0]).to.deep.include({ type: 'segment', segment: log.stream, number: 0, height: 0, commitEnd: 20 })
    expect(Buffer.from((events[0] as { descriptorBytes: Uint8Array }).descriptorBytes).equals(log.descriptorBytes)).to
      .equal(true)
    const frames = events.flatMap(event => event.type === 'frames' ? [...framesOf(event.bytes)] : [])
    expect(
      Buffer.compare(
        Buffer.concat(frames.map(frame => frame.bytes)),
        Buffer.concat(log.frames.map(frame => frame.bytes))
      )
    ).to.equal(0)
    expect(events.at(-1)).to.deep.equal({ type: 'end', reason: 'timeout' })
  })

  it('reports that it waits at the tail, and continues when new data arrives', async () => {
    const log = new MemoryLog()
    await fill(log, 1)
    const { read } = await serve(log)
    const seen: string[] = []
    for await (const event of read({ waitMs: Infinity, limit: 2 })) {
      seen.push(event.type)
      if (event.type === 'tail') {
        await fill(log, 1)
      }
    }

    expect(seen).to.deep.equal(['segment', 'frames', 'tail', 'frames', 'end'])
  })

  it('delivers all options', () => {
    const requests: ReadRequest[] = [
      REQUEST,
      { ...REQUEST, segment: someId(3), from: { type: 'end' }, waitMs: Infinity },
      { ...REQUEST, from: { type: 'height', height: 2 ** 40 }, until: 2 ** 41, limit: 5 },
      { ...REQUEST, from: { type: 'time', time: 1_700_000_000_000_000 }, waitMs: 250, fresh: true },
      { ...REQUEST, from: { type: 'block', hash: Buffer.alloc(32, 5) } }
    ]
    for (const request of requests) {
      const arrived = READ.decodeRequest(READ.encodeRequest(request))
      const from = arrived.from.type === 'block'
        ? { ...arrived.from, hash: Buffer.from(arrived.from.hash) }
        : arrived.from
      expect({ ...arrived, from }).to.deep.equal({ segment: undefined, until: undefined, ...request })
    }
  })

  it('verifies large frames ahead, and leaves invalid ones to the reader', async () => {
    const large = unplacedFrame([Buffer.alloc(100 * KiB, 1), Buffer.alloc(100 * KiB, 2)])
    fillFrame(large, place)
    const changed = Buffer.from(large.bytes)
    changed[KiB]! ^= 1
    const bytes = Buffer.concat([large.bytes, changed, Buffer.alloc(8, 1)])
    const { event } = READ.decodeAnswer(
      Buffer.concat(READ.encodeEvent({ type: 'frames', bytes, commitEnd: large.end }))
    )

    const { frames, verified } = event?.type === 'frames' && event.ahead != null
      ? event.ahead
      : expect.fail('not ahead')
    await verified
    expect(frames.map(frame => frame.prefixes == null)).to.deep.equal([ranges.hashAndChainLater == null, true])
    expect(frames.map(frame => verifyFrame(frame))).to.deep.equal([true, false])
  })

  it('rejects invalid requests', () => {
    expect(() =>
      READ.decodeRequest(READ.encodeRequest({ ...REQUEST, from: { type: 'block', hash: Buffer.alloc(31) } }))
    ).to.throw(ProtocolError)
    expect(() => READ.decodeRequest(Buffer.concat([READ.encodeRequest(REQUEST), Uint8Array.of(0x18, 5)]))).to.throw(
      ProtocolError
    )
    expect(() => READ.decodeRequest(Uint8Array.of(0x0a, 1, 1))).to.throw(ProtocolError)
    expect(() => READ.decodeRequest(Buffer.from('nonsense'))).to.throw(ProtocolError)
  })

  it('returns errors as their class, at any time', async () => {
    const log = new MemoryLog()
    const { read } = await serve({
      async *read (request, peer, signal) {
        yield* log.read(request, peer, signal)
        throw new TypeError('a bug')
      }
    })

    expect(await rejection(all(read({ stream: someId(9) })))).to.be.instanceOf(StreamNotFoundError)
    expect(await rejection(all(read({ from: { type: 'height', height: 5 } })))).to.be.instanceOf(RecordNotFoundError)
    const events: string[] = []
    const err = await rejection((async () => {
      for await (const event of read({ waitMs: 0, limit: 0 })) {
        events.push(event.type)
        if (event.type === 'segment') {
          await settle()
        }
      }
      throw new InternalError('the end comes first')
    })())
    expect(events).to.deep.equal(['segment', 'end'])
    expect(err).to.be.instanceOf(InternalError)
  })

  it('stops the node while the reader is slow, so that its memory stays bounded', async () => {
    const endless = new Endless()
    const { read } = await serve(endless)
    const reader = read()[Symbol.asyncIterator]()
    await reader.next()
    await settle(200)
    const ahead = endless.pieces
    expect(ahead * endless.piece.length).to.be.within(2 * MiB, 4 * MiB)

    for (let count = 0; count < 20; count++) {
      await reader.next()
    }
    await settle(200)
    expect(endless.pieces).to.be.within(20, 20 + ahead + 2)
    await reader.return?.()
    await until(() => endless.returned)
  })

  it('sends less ahead of a reader that asks for a smaller window', async () => {
    const endless = new Endless()
    const { read } = await serve(endless)
    const reader = read({ windowBytes: 64 * KiB })[Symbol.asyncIterator]()
    for (let count = 0; count < 3; count++) {
      await reader.next()
    }
    await settle(200)

    expect(endless.pieces, 'those that were read, and one that waits for credit').to.equal(4)
    await reader.return?.()
  })

  it('ends at the node when the reader stops early', async () => {
    const log = new MemoryLog()
    await fill(log, 3)
    let stopped = false
    const { node, read } = await serve({
      async *read (request, peer, signal) {
        signal.addEventListener('abort', () => {
          stopped = true
        })
        yield* log.read(request, peer, signal)
      }
    })
    for await (const event of read({ waitMs: Infinity })) {
      if (event.type === 'tail') {
        break
      }
    }

    await until(() => stopped)
    await until(() =>
      node.libp2p.getConnections().every(connection =>
        connection.streams.every(({ protocol }) => protocol !== READ.protocol)
      )
    )
  })

  const streams = (client: TestNode): string[] =>
    client.libp2p.getConnections().flatMap(({ streams }) =>
      streams.filter(({ protocol }) => protocol === READ.protocol).map(({ id }) => id)
    )

  it('reuses the stream for consecutive reads, however they end and however much they returned', async () => {
    const log = new MemoryLog()
    await fill(log, 40, 100 * KiB) // more than is granted initially: credit is on its way when the last answer comes
    const { node, client, read } = await serve(log)
    await all(read())
    const [first] = streams(client)
    for (let times = 0; times < 5; times++) {
      expect((await all(read())).filter(({ type }) => type === 'frames')).to.have.length(40)
      expect(await rejection(all(read({ stream: someId(9) })))).to.be.instanceOf(StreamNotFoundError)
    }

    expect(streams(client)).to.deep.equal([first])
    expect(node.errors).to.deep.equal([])
    IdleStreamPool.of(client.network).endAll()
    await until(() => streams(client).length === 0)
    expect(await all(read({ limit: 1 }))).to.have.length(3)
  })

  it('uses another stream if the node closes one after a read', async () => {
    const [node, client] = [await world.node(), await world.node()]
    let reads = 0
    await node.gate.serve({
      protocol: READ.protocol,
      nodesOnly: false,
      messageBytesMax: READ.requestBytesMax,
      streamsMax: 8,
      handle: async channel => {
        await channel.read()
        reads++
        channel.send(...READ.encodeEvent({ type: 'end', reason: 'limit' }))
      }
    })
    for (let times = 1; times <= 50; times++) {
      expect(await all(callStreaming(client.network, READ, node.where, REQUEST, giveUpSignal()))).to.deep.equal([{
        type: 'end',
        reason: 'limit'
      }])
      expect(reads).to.equal(times)
    }
  })

  it('ends with the reason of an aborted signal', async () => {
    const log = new MemoryLog()
    const { read } = await serve(log)
    const controller = new AbortController()
    const reason = new ClosedError('enough')
    const reading = rejection(all(read({ waitMs: Infinity }, controller.signal)))
    await settle()
    controller.abort(reason)

    expect(await reading).to.equal(reason)
  })

  it('ends with a ClosedError, not normally, if the node disappears', async () => {
    const endless = new Endless()
    const { node, read } = await serve(endless)
    let pieces = 0
    const err = await rejection((async () => {
      for await (const event of read()) {
        pieces += event.type === 'frames' ? 1 : 0
        if (pieces === 5) {
          await node.libp2p.stop()
        }
      }
    })())

    expect(err).to.be.instanceOf(ClosedError)
  })

  it('aborts the stream of a reader that sends invalid credit', async () => {
    const endless = new Endless()
    const { node, client } = await serve(endless)
    const stream = await client.libp2p.dialProtocol(node.libp2p.getMultiaddrs(), READ.protocol)
    stream.addEventListener('message', () => undefined)
    stream.send(prefixed(READ.encodeRequest(REQUEST)))
    await until(() => endless.pieces > 0)
    stream.send(prefixed(Buffer.from('nonsense')))

    await until(() => stream.status === 'reset' && endless.returned)
  })

  it('aborts the stream of a reader that keeps sending requests without reading', async () => {
    const log = new MemoryLog()
    await fill(log, 10, 100 * KiB)
    let runs = 0
    const { node, client } = await serve({
      async *read (request, peer, signal) {
        yield* log.read(request, peer, signal)
        runs++
      }
    })
    const stream = await client.libp2p.dialProtocol(node.libp2p.getMultiaddrs(), READ.protocol)
    stream.pause()
    for (let asked = 1; node.errors.length === 0; asked++) {
      stream.send(prefixed(READ.encodeRequest({ ...REQUEST, stream: log.stream })))
      await until(() => runs === asked || node.errors.length > 0)
      await settle()
    }

    expect(node.errors[0]).to.be.instanceOf(ProtocolError).with.property(
      'message',
      'the next question came before the last answer was read'
    )
  })

  it('rejects a wait that no timer supports, and names it', async () => {
    const { read } = await serve(new MemoryLog())
    for (const waitMs of [2 ** 31, 2 ** 53 - 1]) {
      expect(await rejection(all(read({ waitMs })))).to.be.instanceOf(ProtocolError)
        .with.property('message', `ReadRequest.waitMs is ${waitMs}, not a number of milliseconds from 0 to 2147483647`)
    }
  })

  it('aborts the stream of a reader that grants more than it was sent, and reports that', async () => {
    const endless = new Endless()
    const { node, client } = await serve(endless)
    const channel = await client.network.open(node.where, READ.protocol, READ.answerBytesMax, giveUpSignal())
    channel.send(READ.encodeRequest(REQUEST))
    await channel.read()
    channel.send(READ.encodeCredit(Number.MAX_SAFE_INTEGER))

    await channel.closed
    await until(() => endless.returned)
    expect(node.errors.at(-1)).to.be.instanceOf(ProtocolError).with.property('message').that.contains(
      'credit is 9007199254740991, and'
    )
  })

  it('fits a piece of the largest size into a message', () => {
    const pieces = READ.encodeEvent({ type: 'frames', bytes: new Uint8Array(MiB), commitEnd: Number.MAX_SAFE_INTEGER })

    expect(Buffer.concat(pieces).length).to.be.below(READ.answerBytesMax)
  })

  it('has the same bytes as before', () => {
    const frames = Buffer.concat(READ.encodeEvent({ type: 'frames', bytes: Uint8Array.of(1, 2, 3), commitEnd: 200 }))
    expect(frames.toString('hex')).to.equal('20c801' + '7203010203')
    expect(READ.decodeAnswer(frames).event).to.deep.include({ type: 'frames', commitEnd: 200 })
    expect(
      Buffer.from(READ.encodeRequest({ ...REQUEST, from: { type: 'height', height: 5 }, limit: 1, waitMs: 9 }))
        .toString('hex')
    )
      .to.equal('0a20' + '07'.repeat(32) + '1802' + '2005' + '3801' + '4009')
    expect(Buffer.concat(READ.encodeEvent({ type: 'end', reason: 'limit' })).toString('hex')).to.equal('1a020802')
    const certificate: Certificate = {
      stream: someId(1),
      segment: someId(2),
      epoch: 3,
      end: 4,
      hash: Buffer.alloc(32),
      root: Buffer.alloc(32),
      signatures: []
    }
    const { event } = READ.decodeAnswer(
      Buffer.concat(
        READ.encodeEvent({
          type: 'segment',
          segment: someId(2),
          number: 0,
          descriptorBytes: Buffer.alloc(1),
          height: 0,
          commitEnd: 4,
          certificate
        })
      )
    )
    expect(event).to.have.property('certificate').that.deep.includes({ segment: someId(2), epoch: 3, end: 4 })
  })
})

describe('copy/1', () => {
  const world = new World()
  afterEach(async () => {
    await world.close()
  })
  const certificate: Certificate = {
    stream: someId(1),
    segment: someId(2),
    epoch: 3,
    end: 4,
    hash: new Uint8Array(32),
    root: Buffer.alloc(32),
    signatures: []
  }

  it('returns the segment and its certificate, then the frames, then the end', async () => {
    const [node, other] = [await world.node(), await world.node()]
    const pieces = Array.from({ length: 12 }, (_, index) => new Uint8Array(512 * KiB).fill(index))
    await serveStreaming(
      node.gate,
      COPY,
      async function* ({ segment, from }, peer): AsyncGenerator<CopyEvent, void, undefined> {
        expect([peer, segment, from]).to.deep.equal([other.peerId, someId(2), 17])
        yield {
          type: 'segment',
          descriptorBytes: Uint8Array.of(1, 2),
          certificate,
          openProof: { genesisBytes: Uint8Array.of(7, 8), producersFrames: [] }
        }
        for (const bytes of pieces) {
          yield { type: 'frames', bytes }
        }
      }
    )
    const events = await all(
      callStreaming(other.network, COPY, node.where, { segment: someId(2), from: 17 }, giveUpSignal())
    )

    expect(events[0]).to.deep.include({ type: 'segment' })
    expect((events[0] as { certificate: Certificate }).certificate).to.deep.include({
      segment: someId(2),
      epoch: 3,
      end: 4
    })
    expect(Buffer.from((events[0] as { openProof: OpenProof }).openProof.genesisBytes!).toString('hex')).to.equal(
      '0708'
    )
    expect(events.length).to.equal(13)
    expect(
      Buffer.compare(
        Buffer.concat(events.flatMap(event => event.type === 'frames' ? [event.bytes] : [])),
        Buffer.concat(pieces)
      )
    ).to.equal(0)
  })

  it("returns an UnknownSegmentError for a segment that the node doesn't hold", async () => {
    const [node, other] = [await world.node(), await world.node()]
    await serveStreaming(node.gate, COPY, async function* ({ segment }) {
      throw new UnknownSegmentError(segment)
    })

    expect(
      await rejection(
        all(callStreaming(other.network, COPY, node.where, { segment: someId(2), from: 0 }, giveUpSignal()))
      )
    ).to.be.instanceOf(UnknownSegmentError)
  })

  it('only accepts nodes', async () => {
    const [node, stranger] = [await world.node(), await world.node()]
    node.members = new Set()
    await serveStreaming(node.gate, COPY, () => {
      throw new Error('never')
    })

    expect(
      (await rejection(
        all(callStreaming(stranger.network, COPY, node.where, { segment: someId(2), from: 0 }, giveUpSignal()))
      )).name
    ).to.equal('NotAdmittedError')
  })

  it('rejects malformed messages', () => {
    expect(COPY.decodeRequest(COPY.encodeRequest({ segment: someId(2), from: 3 }))).to.deep.equal({
      segment: someId(2),
      from: 3
    })
    expect(() => COPY.decodeRequest(new Uint8Array(0))).to.throw(ProtocolError)
    expect(() => COPY.decodeAnswer(Uint8Array.of(0x12, 1, 0xff))).to.throw()
  })
})
