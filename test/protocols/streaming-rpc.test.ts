import { setImmediate as turn } from 'node:timers/promises'
import { expect } from 'chai'
import { streamPair } from '@libp2p/utils'
import { hashToId } from '../../src/chain/index.js'
import { SUBSCRIBE } from '../../src/features/groups/protocol/calls.js'
import { Channel } from '../../src/protocols/wire/channel.js'
import { Gate } from '../../src/protocols/wire/gate.js'
import { serveStreaming } from '../../src/protocols/wire/streaming-rpc.js'
import type { Connection, Stream } from '@libp2p/interface'

describe('a bidirectional stream', () => {
  it('is aborted if the caller sends more than one message may have before there is a listener', async () => {
    let accept = (_stream: Stream, _connection: Connection): void | Promise<void> => {}
    const ended = Promise.withResolvers<string>()
    const libp2p = {
      handle: async (_: string, handler: typeof accept) => {
        accept = handler
      },
      unhandle: async () => {}
    }
    const gate = new Gate({
      libp2p,
      isNode: () => false,
      onError: err => {
        ended.resolve(err.message)
      }
    })
    const unheard = Promise.withResolvers<never>()
    await serveStreaming(gate, SUBSCRIBE, async function* () {
      yield await unheard.promise
    })
    const [here, there] = await streamPair({ protocol: SUBSCRIBE.protocol })
    void accept(
      there,
      { remotePeer: { toString: () => 'a stranger' }, remoteAddr: undefined, abort: () => {} } as unknown as Connection
    )

    const client = new Channel(here, { messageBytesMax: SUBSCRIBE.answerBytesMax })
    client.send(SUBSCRIBE.encodeRequest({ stream: hashToId(new Uint8Array(32)), session: '00'.repeat(16), blocks: 1 }))
    await turn()
    const runs = Array.from({ length: 6_000 }, (_, at) => ({ from: 2 * at, to: 2 * at + 1 }))
    while (!client.isClosed) {
      client.send(
        SUBSCRIBE.encodeClientMessage({ id: 1, credit: 0, leases: [{ lease: 1, runs, how: 'done', reason: '' }] })
      )
      await turn()
    }
    expect(await ended.promise).to.include('before it was answered')
    unheard.reject(new Error('over'))
  })
})
