import { multiaddrConnectionPair } from '@libp2p/utils'
import { expect } from 'chai'
import { patchedYamux } from '../../../src/transport/patches/patched-yamux.js'
import type { Stream, StreamMuxer } from '@libp2p/interface'

const MESSAGES = 500

describe('the patched yamux', () => {
  let dialling: StreamMuxer
  let listening: StreamMuxer
  let stream: Stream
  let far: Stream
  /** writes of the listening side */
  let writes: number
  /** why the listening side can't write */
  let refusal: Error | undefined

  beforeEach(async () => {
    refusal = undefined
    const [outbound, inbound] = multiaddrConnectionPair()
    const send = inbound.send.bind(inbound)
    inbound.send = data => {
      writes++
      if (refusal != null) {
        throw refusal
      }
      return send(data)
    }
    dialling = patchedYamux({ enableKeepAlive: false })().createStreamMuxer(outbound)
    listening = patchedYamux({ enableKeepAlive: false })().createStreamMuxer(inbound)
    const opened = new Promise<Stream>(resolve => {
      listening.addEventListener('stream', ({ detail }) => {
        resolve(detail)
      }, { once: true })
    })
    stream = await dialling.createStream()
    far = await opened
    writes = 0
  })

  afterEach(() => {
    refusal = undefined
    dialling.abort(new Error('the test is over'))
    listening.abort(new Error('the test is over'))
  })

  /** What comes out at the far end of so many messages of so many bytes, each sent once the one before has come. */
  async function exchange (count: number, bytes: number): Promise<number> {
    let received = 0
    let wake = (): void => {}
    far.addEventListener('message', ({ data }) => {
      received += data.byteLength
      wake()
    })
    for (let sent = 1; sent <= count; sent++) {
      stream.send(new Uint8Array(bytes))
      while (received < sent * bytes) {
        await new Promise<void>(resolve => {
          wake = resolve
        })
      }
    }

    return received
  }

  it('sends no update for small messages until they add up', async () => {
    const bytes = 256
    // the first one is answered with what opens the stream
    await exchange(1, bytes)
    writes = 0
    expect(await exchange(MESSAGES, bytes)).to.equal(MESSAGES * bytes)
    expect(writes).to.equal(0)
  })

  it('still transfers more than its window, in messages of any size', async () => {
    for (const bytes of [100_000, 40_000, 31_000, 1_000_000]) {
      expect(await exchange(10, bytes)).to.be.at.least(10 * bytes)
    }
  })
  it("aborts a stream whose update it can't send, and nothing else", async () => {
    refusal = new Error('the connection has ended')
    const closed = new Promise<Error | undefined>(resolve => {
      far.addEventListener('close', ({ error }) => {
        resolve(error)
      })
    })
    stream.send(new Uint8Array(100_000))

    expect(await closed).to.equal(refusal)
    expect(far.status).to.equal('aborted')
    expect(listening.status).to.equal('open')
  })
})
