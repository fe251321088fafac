/** Clients such as go-libp2p send the protocol's name, their request and a half-close without waiting. */
import { once } from 'node:events'
import { multiaddr } from '@multiformats/multiaddr'
import { expect } from 'chai'
import { concat, FrameBuilder } from '../../src/chain/index.js'
import { APPEND_PROTOCOL, decodeAppendAnswer, encodeAppendRequest } from '../../src/protocols/append/codec.js'
import { serveAppend } from '../../src/protocols/append/handler.js'
import { SUBSCRIBE } from '../../src/features/groups/protocol/calls.js'
import { READ } from '../../src/protocols/read/calls.js'
import { Channel } from '../../src/protocols/wire/channel.js'
import { decodeError } from '../../src/protocols/wire/errors.js'
import { serveStreaming } from '../../src/protocols/wire/streaming-rpc.js'
import { serveUnary } from '../../src/protocols/wire/unary-rpc.js'
import { patchedYamux } from '../../src/transport/patches/patched-yamux.js'
import { KiB, MiB, prefixed, settle, someId, until, World } from './world.js'
import type { StreamMuxer } from '@libp2p/interface'
import type { ReadEvent, ReadRequest } from '../../src/protocols/read/service.js'
import type { StreamAnswer } from '../../src/protocols/wire/streaming-rpc.js'
import type { TestNode } from './world.js'

const stream = someId(1)
const POLL: ReadRequest = { stream, from: { type: 'start' }, limit: 0, waitMs: 0, fresh: false }

for (const isEarly of [false, true]) {
  describe(`a request with a half-close, ${isEarly ? 'before' : 'after'} the connection is set up,`, () => {
    const world = new World()
    afterEach(async () => {
      await world.close()
    })

    let setUp = Promise.withResolvers<boolean>()

    async function start (): Promise<TestNode> {
      setUp = Promise.withResolvers()

      return await world.node(
        {},
        {
          streamMuxers: [patchedYamux({})],
          connectionGater: { denyInboundUpgradedConnection: async () => isEarly && await setUp.promise }
        }
      )
    }

    /** Sends everything in one turn, and returns the answers up to the end of the stream. */
    async function ask (node: TestNode, protocol: string, ...requests: Uint8Array[]): Promise<Uint8Array[]> {
      const connection = await (await world.node()).libp2p.dial(multiaddr(node.where.addresses[0]))
      await until(() => isEarly || node.libp2p.getConnections().length > 0)
      const raw = await (connection as unknown as { muxer: StreamMuxer }).muxer.createStream()
      const channel = new Channel(raw, { messageBytesMax: 2 * MiB, unreadBytesMax: 8 * MiB })
      raw.send(concat([Buffer.from('/multistream/1.0.0\n'), Buffer.from(`${protocol}\n`), ...requests].map(prefixed)))
      await raw.close()
      await settle()
      setUp.resolve(false)
      const answers = []
      for (let answer = await channel.read(); answer != null; answer = await channel.read()) {
        answers.push(answer)
      }

      return answers.slice(2)
    }

    function summaryOf ({ event, failure }: StreamAnswer<{ readonly type: string }>): string {
      return event?.type ?? decodeError(failure).name
    }

    /** Reads this many pieces of 512 KiB from a node that then waits, if the request allows it. */
    async function read (request: ReadRequest, pieces: number): Promise<string[]> {
      const node = await start()
      await serveStreaming(node.gate, READ, async function* ({ waitMs }, _, signal): AsyncGenerator<ReadEvent> {
        await settle()
        for (let piece = 0; piece < pieces; piece++) {
          yield { type: 'hashes', bytes: new Uint8Array(512 * KiB) }
        }
        if (waitMs > 0 && !signal.aborted) {
          await once(signal, 'abort')
        }
        yield { type: 'end', reason: 'timeout' }
      })

      return (await ask(node, READ.protocol, READ.encodeRequest(request))).map(READ.decodeAnswer).map(summaryOf)
    }

    it('is answered by a unary call', async () => {
      const node = await start()
      const echo = { protocol: '/test/echo/1', requestBytesMax: KiB, answerBytesMax: KiB, maxConcurrent: 2 }
      await serveUnary(node.gate, echo, { nodesOnly: false }, bytes => ({ answer: async () => bytes }))

      expect((await ask(node, echo.protocol, Uint8Array.of(7))).map(bytes => [...bytes])).to.deep.equal([[7]])
    })

    it('gets the acknowledgements of all its appends', async () => {
      const node = await start()
      let height = 0
      await serveAppend(node.gate, {
        append: async () => {
          await settle()
          return {
            segment: stream,
            height: height++,
            timestamp: 1,
            prevHash: Buffer.alloc(32),
            lastHash: Buffer.alloc(32)
          }
        }
      })
      const builder = new FrameBuilder()
      builder.add(Buffer.from('a'))
      const request = {
        stream,
        frame: builder.finish(),
        ack: 'quorum',
        follows: 0,
        producerName: '',
        ackTimeoutMs: 1
      } as const
      const answers = await ask(node, APPEND_PROTOCOL, ...[1, 2, 3].map(id => concat(encodeAppendRequest(id, request))))

      expect(answers.map(decodeAppendAnswer).map(({ id, ack }) => [id, ack?.height]))
        .to.deep.equal([[1, 0], [2, 1], [3, 2]])
    })

    it("is answered by a read that doesn't wait", async () => {
      expect(await read(POLL, 2)).to.deep.equal(['hashes', 'hashes', 'end'])
    })

    it('gets a failure after the last piece that its credit covers', async () => {
      expect(await read(POLL, 5)).to.deep.equal(['hashes', 'hashes', 'hashes', 'hashes', 'ClosedError'])
    })

    it('gets a failure from a read that waits', async () => {
      expect(await read({ ...POLL, waitMs: Infinity }, 0)).to.deep.equal(['ClosedError'])
    })

    it('gets a failure from a subscription', async () => {
      const node = await start()
      await serveStreaming(node.gate, SUBSCRIBE, async function* (_, __, signal) {
        if (!signal.aborted) {
          await once(signal, 'abort')
        }
        yield* []
      })
      const request = SUBSCRIBE.encodeRequest({ stream, session: '00'.repeat(16), blocks: 1 })

      expect((await ask(node, SUBSCRIBE.protocol, request)).map(SUBSCRIBE.decodeAnswer).map(summaryOf))
        .to.deep.equal(['ClosedError'])
    })
  })
}
