import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { connect, createServer } from 'node:tls'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { generateCertificate } from '@libp2p/tls/utils'
import { expect } from 'chai'
import fc from 'fast-check'
import { FrameJoiner, PART_BYTES_MAX, readWholeFrames, RECORD } from '../../../src/transport/patches/whole-frames.js'
import { until } from '../../protocols/world.js'
import type { AddressInfo } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'

/** Two ends of a TLS connection, and what arrives at the one whose frames are joined. */
interface Pair {
  readonly sender: TLSSocket
  readonly receiver: TLSSocket
  readonly deliveries: Buffer[]
  readonly received: (bytes: number) => Promise<Buffer>
}

/** Returns a frame of yamux with so many random bytes of data. */
function frameOf (bytes: number): Buffer {
  const header = Buffer.alloc(12)
  header.writeUInt32BE(bytes, 8)

  return Buffer.concat([header, randomBytes(bytes)])
}

describe("the joiner of yamux's frames", () => {
  const windowUpdate = Buffer.from('000100000000000100040000', 'hex')

  it('returns each frame once it is complete, however the bytes are cut, and keeps no view of them', () => {
    const frames = fc.array(fc.oneof(fc.constant(windowUpdate), fc.nat(60).map(frameOf)))
    fc.assert(fc.property(frames, fc.infiniteStream(fc.integer({ min: 1, max: 50 })), (frames, cuts) => {
      const [sent, joiner, joined] = [Buffer.concat(frames), new FrameJoiner(), [] as Buffer[]]
      const ends = frames.map((_, index) => Buffer.concat(frames.slice(0, index + 1)).length)
      for (let at = 0; at < sent.length;) {
        const record = Buffer.from(sent.subarray(at, at += cuts.next().value as number))
        joined.push(...joiner.add(record))
        record.fill(0xee)
        expect(Buffer.concat(joined)).to.deep.equal(sent.subarray(0, ends.findLast(end => end <= at) ?? 0))
      }
    }))
  })

  it('returns a huge frame in parts', () => {
    const [joiner, frame] = [new FrameJoiner(), frameOf(2 * PART_BYTES_MAX)]
    const joined = [frame.subarray(0, 20), frame.subarray(20), windowUpdate].flatMap(bytes => joiner.add(bytes))

    expect(joined.map(({ length }) => length)).to.deep.equal([PART_BYTES_MAX, PART_BYTES_MAX, 12, 12])
  })

  it('returns a header of another version right away, so that yamux rejects it', () => {
    const header = Buffer.from('010000000000000100000100', 'hex')

    expect(new FrameJoiner().add(header)).to.deep.equal([header])
  })
})

describe('a socket that is read in whole frames', () => {
  let server: Server
  const sockets: TLSSocket[] = []

  before(async () => {
    server = createServer(await generateCertificate(await generateKeyPair('Ed25519')))
    await once(server.listen(0, '127.0.0.1'), 'listening')
  })
  afterEach(() => {
    sockets.splice(0).forEach(socket => socket.destroy())
  })
  after(() => {
    server.close()
  })

  async function pair (early?: Buffer): Promise<Pair> {
    const { port } = server.address() as AddressInfo
    const sender = connect({ port, host: '127.0.0.1', rejectUnauthorized: false })
    const [receiver] = await once(server, 'secureConnection') as [TLSSocket]
    sockets.push(sender, receiver)
    const deliveries: Buffer[] = []
    if (early != null) {
      sender.write(early)
      await until(() => receiver.readableLength > 0)
    }
    expect(readWholeFrames(receiver, frames => deliveries.push(frames)), 'reads into reused memory').to.equal(true)

    return {
      sender,
      receiver,
      deliveries,
      received: async bytes => {
        await until(() => deliveries.reduce((sum, { length }) => sum + length, 0) >= bytes)
        return Buffer.concat(deliveries)
      }
    }
  }

  it('delivers a frame of several records in one piece, and leaves none of it in the reused memory', async () => {
    const { sender, deliveries, received } = await pair()
    const frame = frameOf(2 * RECORD.length + 5)
    sender.write(frame)
    await received(frame.length)

    expect(deliveries).to.deep.equal([frame])
    expect(RECORD.some(Boolean)).to.equal(false)
  })

  it('begins with what had arrived before', async () => {
    const frame = frameOf(100)
    const { sender, received } = await pair(frame.subarray(0, 50))
    sender.write(frame.subarray(50))

    expect(await received(frame.length)).to.deep.equal(frame)
  })

  it('never changes what it has delivered, whatever arrives later on any socket', async () => {
    const pairs = [await pair(), await pair()]
    const sizes = [1, RECORD.length, 100, 40 * RECORD.length + 7, RECORD.length - 1, 17 * RECORD.length, 3]
    await Promise.all(pairs.map(async ({ sender, received }) => {
      const messages = sizes.map(frameOf)
      messages.forEach(message => sender.write(message))
      const sent = Buffer.concat(messages)

      expect((await received(sent.length)).equals(sent)).to.equal(true)
    }))
  })

  it('delivers the last frame before the socket ends', async () => {
    const { sender, receiver, deliveries } = await pair()
    sender.end(frameOf(RECORD.length))
    await once(receiver, 'end')

    expect(deliveries).to.have.length(1)
  })

  it('keeps the backpressure of a paused socket, and the order after it resumes', async () => {
    const { sender, receiver, deliveries, received } = await pair()
    const data = frameOf(32 * 1024 * 1024)
    receiver.pause()
    sender.write(data)
    await delay(100)
    expect(deliveries).to.deep.equal([])
    expect(receiver.bytesRead).to.be.below(1024 * 1024)

    receiver.resume()
    expect((await received(data.length)).equals(data)).to.equal(true)
  })
})
