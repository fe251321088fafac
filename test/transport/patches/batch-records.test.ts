import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { connect, createServer } from 'node:tls'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { generateCertificate } from '@libp2p/tls/utils'
import { expect } from 'chai'
import { batchRecords, RECORD_BYTES } from '../../../src/transport/patches/batch-records.js'
import { until } from '../../protocols/world.js'
import type { AddressInfo } from 'node:net'
import type { Server, TLSSocket } from 'node:tls'

/** Two ends of a TLS connection, and what arrives at the one whose records are batched. */
interface Pair {
  readonly sender: TLSSocket
  readonly receiver: TLSSocket
  /** the pieces of each delivery or `data` event */
  readonly deliveries: Uint8Array[][]
  readonly received: (bytes: number) => Promise<Buffer>
}

describe('batchRecords', () => {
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

  async function pair (): Promise<Pair> {
    const { port } = server.address() as AddressInfo
    const sender = connect({ port, host: '127.0.0.1', rejectUnauthorized: false })
    const [receiver] = await once(server, 'secureConnection') as [TLSSocket]
    sockets.push(sender, receiver)
    const deliveries: Uint8Array[][] = []
    receiver.on('data', (chunk: Buffer) => deliveries.push([chunk]))
    batchRecords(receiver, records => deliveries.push([...records]))

    return {
      sender,
      receiver,
      deliveries,
      received: async bytes => {
        await until(() => deliveries.flat().reduce((sum, { length }) => sum + length, 0) >= bytes)
        return Buffer.concat(deliveries.flat())
      }
    }
  }

  it('delivers the records of a message together', async () => {
    const { sender, deliveries, received } = await pair()
    const message = randomBytes(2 * RECORD_BYTES + 5)
    sender.write(message)

    expect((await received(message.length)).equals(message)).to.equal(true)
    expect(deliveries.map(pieces => pieces.map(({ length }) => length))).to.deep.equal([[
      RECORD_BYTES,
      RECORD_BYTES,
      5
    ]])
  })

  it('delivers a message that ends with a full record', async () => {
    const { sender, received } = await pair()
    const message = randomBytes(2 * RECORD_BYTES)
    sender.write(message)

    expect((await received(message.length)).equals(message)).to.equal(true)
  })

  it('never changes what it has delivered, whatever arrives later on any socket', async () => {
    const pairs = [await pair(), await pair()]
    const sizes = [1, RECORD_BYTES, 100, 40 * RECORD_BYTES + 7, RECORD_BYTES - 1, 17 * RECORD_BYTES, 3]
    await Promise.all(pairs.map(async ({ sender, received }) => {
      const messages = sizes.map(bytes => randomBytes(bytes))
      messages.forEach(message => sender.write(message))
      const sent = Buffer.concat(messages)

      expect((await received(sent.length)).equals(sent)).to.equal(true)
    }))
  })

  it('delivers what it holds before the socket ends', async () => {
    const { sender, receiver, deliveries } = await pair()
    sender.end(randomBytes(RECORD_BYTES))
    await once(receiver, 'end')

    expect(deliveries.flat()).to.have.length(1)
  })

  it('delivers what it holds before the socket fails', async () => {
    const { sender, receiver, deliveries } = await pair()
    // fails in the turn in which the record is held back
    receiver.on('data', () => receiver.destroy(new Error('reset')))
    sender.on('error', () => {}).write(randomBytes(RECORD_BYTES))
    await once(receiver, 'error')

    expect(deliveries.flat()).to.have.length(1)
  })

  it('keeps the backpressure of a paused socket, and the order after it resumes', async () => {
    const { sender, receiver, deliveries, received } = await pair()
    const data = randomBytes(32 * 1024 * 1024)
    receiver.pause()
    sender.write(data)
    await delay(100)
    expect(deliveries).to.deep.equal([])
    expect(receiver.bytesRead).to.be.below(1024 * 1024)

    receiver.resume()
    expect((await received(data.length)).equals(data)).to.equal(true)
  })
})
