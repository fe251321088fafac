import { readFileSync } from 'node:fs'
import { expect } from 'chai'
import { fillFrame, FrameBuilder, hashToId, toHex } from '../../src/chain/index.js'
import { encodeAppendRequest } from '../../src/protocols/append/codec.js'
import { DIRECTORY } from '../../src/protocols/directory/calls.js'
import { encodeQuestion } from '../../src/protocols/wire/calls.js'

const PAGE = readFileSync(new URL('../../../docs/reference/protocol.md', import.meta.url), 'utf8')
const STREAM = Buffer.alloc(32, 0xab)

/** The bytes of a block of the page, without their annotations. */
function shown (name: string): string {
  const [, lines = ''] = new RegExp(`\`\`\`hex ${name}\\n(.*?)\`\`\``, 's').exec(PAGE) ?? []

  return lines.split('\n').map(line => /^(?:[0-9a-f]{2}(?: |$))+/.exec(line)?.[0].replaceAll(' ', '') ?? '').join('')
}

/** As a message goes over the wire: a varint, then so many bytes. */
function framed (...parts: readonly Uint8Array[]): string {
  const message = Buffer.concat(parts)
  const length = message.length < 128 ? [message.length] : [message.length & 127 | 128, message.length >> 7]

  return Buffer.concat([Buffer.from(length), message]).toString('hex')
}

describe('the worked example in docs/reference/protocol.md', () => {
  const builder = new FrameBuilder()
  builder.add(Buffer.from('hello'), 0, Buffer.alloc(27, 0x5a))
  const frame = builder.finish()

  it('has the bytes that a client sends', () => {
    expect(shown('lookup')).to.equal(framed(encodeQuestion(DIRECTORY, 'lookup', { key: { name: 'orders' }, limit: 1 })))
    expect(shown('frame')).to.equal(toHex(frame.bytes))

    const request = {
      stream: hashToId(STREAM),
      frame,
      ack: 'quorum',
      follows: 0,
      producerName: '',
      ackTimeoutMs: 0
    } as const
    expect(shown('append') + shown('frame')).to.equal(framed(...encodeAppendRequest(1, request)))
  })

  it('has the hash that the block gets', () => {
    fillFrame(frame, { height: 0, timestamp: Date.parse('2023-11-14T22:13:20Z') * 1000, prevHash: STREAM })

    expect(shown('hash')).to.equal(Buffer.from(frame.lastHash).toString('hex'))
  })
})
