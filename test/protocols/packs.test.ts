import { expect } from 'chai'
import { ClosedError, InvalidFrameError, NotAllowedError } from '../../src/base/errors.js'
import { Codec, concat, fillFrame, FrameBuilder, idToHash, packFrames } from '../../src/chain/index.js'
import { decodeAppendRequest, encodeAppendRequest, unpackAppend } from '../../src/protocols/append/codec.js'
import { dialAppend } from '../../src/protocols/append/dialer.js'
import { serveAppend } from '../../src/protocols/append/handler.js'
import { READ } from '../../src/protocols/read/calls.js'
import { decodeReplicate, encodeMessage, savedBytesOf } from '../../src/protocols/replicate/codec.js'
import { giveUpSignal } from '../patience.js'
import { KiB, rejection, someId, World } from './world.js'
import type { Frame, Pack } from '../../src/chain/index.js'
import type { AppendRequest } from '../../src/protocols/append/service.js'

const ID = someId(1)
const APPEND = { type: 'append', epoch: 1, start: 0, prev: 0, prevHash: idToHash(ID), commitEnd: 0, round: 0 } as const

function frameOf (bytes: number, height?: number): Frame {
  const builder = new FrameBuilder()
  builder.add(new Uint8Array(bytes))
  const frame = builder.finish()
  if (height != null) {
    fillFrame(frame, { height, timestamp: 1, prevHash: idToHash(ID) })
  }

  return frame
}

function packOf (...frames: Frame[]): Pack {
  return packFrames(concat(frames.map(({ bytes }) => bytes)), { content: 'bytes', codec: Codec.lz4 })!
}

function requestOf (frame: Frame, pack: Pack): AppendRequest {
  return {
    stream: ID,
    frame: Object.assign(frame, { pack }),
    ack: 'quorum',
    follows: 0,
    producerName: '',
    ackTimeoutMs: 1
  }
}

describe('packs on the wire', () => {
  const world = new World()
  afterEach(async () => {
    await world.close()
  })

  it('stand for the frame of an append, and count with its bytes', () => {
    const frame = frameOf(100 * KiB)
    const message = concat(encodeAppendRequest(1, requestOf(frame, packOf(frame))))
    const { request, pack } = decodeAppendRequest(message)
    const unpacked = unpackAppend(pack!)

    expect(message.length).to.be.below(KiB)
    expect([unpacked.bytes, unpacked.codec, request.unpackedBytes]).to.deep.equal([
      frame.bytes,
      Codec.lz4,
      frame.length
    ])
  })

  it('are unpacked only for a peer that may append, and end its stream if they are invalid', async () => {
    const [node, client] = [await world.node(), await world.node()]
    let isAllowed = false
    await serveAppend(node.gate, {
      checkHead: (_, peer) => isAllowed ? undefined : Promise.reject(new NotAllowedError(peer, 'append to', ID)),
      append: async request => {
        throw new Error(`got ${request.frame.length} bytes`)
      }
    })
    const session = await dialAppend(client.network, node.where, giveUpSignal())
    const request = requestOf(frameOf(KiB), packOf(frameOf(KiB, 0), frameOf(KiB, 1)))
    expect(await rejection(session.append(request))).to.be.instanceOf(NotAllowedError)

    isAllowed = true
    const err = await rejection(session.append(request))
    expect(err).to.be.instanceOf(ClosedError)
    expect(err.cause).to.be.instanceOf(InvalidFrameError).with.property('message').that.includes('2 frames, not one')
  })

  it('reach followers as frames with their codec, and cost the same credit on both sides', () => {
    const frames = [frameOf(KiB, 0), frameOf(KiB, 1), frameOf(1, 2)]
    const pack = packOf(frames[0]!, frames[1]!)
    const sent = { ...APPEND, frames: [pack.bytes, frames[2]!.bytes], codec: Codec.gzip }
    const received = decodeReplicate(concat(encodeMessage(ID, sent)))
    const got = received.type === 'message' && received.message.type === 'append' ? received.message.frames : []

    expect(got.map(({ bytes, codec, pack }) => [bytes, codec, pack?.bytes])).to.deep.equal([
      [frames[0]!.bytes, Codec.lz4, undefined],
      [frames[1]!.bytes, Codec.lz4, undefined],
      [frames[2]!.bytes, Codec.gzip, undefined]
    ])
    expect(received).to.include({ savedBytes: pack.framesBytes - pack.length })
    expect(savedBytesOf(sent)).to.equal(pack.framesBytes - pack.length)
  })

  it('reach readers as frames, and cost the same credit on both sides', () => {
    const frames = [frameOf(KiB, 0), frameOf(1, 1)]
    const sent = {
      type: 'frames',
      bytes: new Uint8Array(0),
      parts: [packOf(frames[0]!), frames[1]!],
      commitEnd: 2
    } as const
    const { event } = READ.decodeAnswer(concat(READ.encodeEvent(sent)))

    expect(event).to.deep.include({ bytes: concat(frames.map(({ bytes }) => bytes)) })
    expect(READ.bytesOf(sent)).to.equal(READ.bytesOf(event!))
  })

  it('are refused if a message would unpack to more than a frame may have', () => {
    const parts = [0, 1].map(height => packOf(frameOf(600 * KiB, height)))
    const append = concat(encodeMessage(ID, { ...APPEND, frames: parts.map(({ bytes }) => bytes) }))
    const answer = concat(READ.encodeEvent({ type: 'frames', bytes: new Uint8Array(0), parts, commitEnd: 2 }))

    expect(() => decodeReplicate(append)).to.throw(InvalidFrameError)
    expect(() => READ.decodeAnswer(answer)).to.throw(InvalidFrameError)
  })
})
