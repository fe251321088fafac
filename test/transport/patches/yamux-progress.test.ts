import { StreamMessageEvent } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { expect } from 'chai'
import { SlowTransfers } from '../../../src/base/slow-transfers.js'
import { Channel } from '../../../src/protocols/wire/channel.js'
import { patchedYamux } from '../../../src/transport/patches/patched-yamux.js'
import { ManualClock } from '../../manual-clock.js'
import type { Stream } from '@libp2p/interface'

const PIECE_BYTES = 32 * 1024

describe('a frame of yamux that arrives slowly', () => {
  it('counts as progress before it is complete', async () => {
    const [outbound, inbound] = multiaddrConnectionPair()
    const dialling = patchedYamux({ enableKeepAlive: false })().createStreamMuxer(outbound)
    const listening = patchedYamux({ enableKeepAlive: false })().createStreamMuxer(inbound)
    const opened = new Promise<Stream>(resolve => {
      listening.addEventListener('stream', ({ detail }) => resolve(detail))
    })
    await dialling.createStream()
    const stream = await opened
    const clock = new ManualClock()
    const channel = new Channel(stream, { peer: { peerId: 'far', isNode: true }, messageBytesMax: 1024 * 1024, clock })

    // the header of a data frame, whose type is 0
    const header = Buffer.alloc(12)
    header.writeUInt32BE(Number(stream.id), 4)
    header.writeUInt32BE(4 * PIECE_BYTES, 8)
    const receive = (data: Uint8Array): boolean => inbound.dispatchEvent(new StreamMessageEvent(data))
    receive(header)
    for (let piece = 0; piece < 3; piece++) {
      receive(new Uint8Array(PIECE_BYTES))
      await clock.advance(100)
    }

    expect([channel.unread, SlowTransfers.of(clock).arrivedMs('far')]).to.deep.equal([0, clock.nowMs() - 100])
    dialling.abort(new Error('the test is over'))
    listening.abort(new Error('the test is over'))
  })
})
