import { expect } from 'chai'
import { ProtocolError } from '../../src/base/errors.js'
import { encodeCredit } from '../../src/protocols/replicate/codec.js'
import { LargeMessages } from '../../src/protocols/replicate/large-messages.js'
import { lengthPrefix } from '../../src/protocols/wire/channel.js'
import type { Channel } from '../../src/protocols/wire/channel.js'

describe('the parts of a large message', () => {
  it("are refused if they contain something other than a segment's message", async () => {
    const { promise: answer, resolve } = Promise.withResolvers<unknown>()
    const channel = { send: resolve, refuse: resolve } as unknown as Channel
    const credit = encodeCredit(1)
    new LargeMessages(channel, 'peer').receive(Buffer.concat([lengthPrefix(credit.length), credit]), resolve)

    expect(await answer).to.be.instanceOf(ProtocolError).and.include({ message: 'A credit was sent in parts' })
  })
})
