import { expect } from 'chai'
import { ProtocolError } from '../../src/base/errors.js'
import { encodeCredit } from '../../src/protocols/replicate/codec.js'
import { LargeMessages, MESSAGE_PART_BYTES } from '../../src/protocols/replicate/large-messages.js'
import { lengthPrefix } from '../../src/protocols/wire/channel.js'
import { ManualClock } from '../manual-clock.js'
import type { Channel } from '../../src/protocols/wire/channel.js'

describe('the parts of a large message', () => {
  for (const [roundTripMs, parts] of [[10, 1], [11, 4]] as const) {
    it(`are sent ${parts} at a time if a round trip takes ${roundTripMs} ms`, async () => {
      const clock = new ManualClock()
      const inFlight: number[] = []
      const send = (_field: Uint8Array, part: Uint8Array): number => inFlight.push(part.length)
      const messages = new LargeMessages({ clock, send } as unknown as Channel, 'peer')
      messages.send('segment', [new Uint8Array(32 * MESSAGE_PART_BYTES)])
      await clock.advance(roundTripMs)
      for (const bytes of inFlight.splice(0)) {
        messages.grant(bytes)
      }

      expect(inFlight).to.deep.equal(Array(parts).fill(MESSAGE_PART_BYTES))
    })
  }

  it("are refused if they contain something other than a segment's message", async () => {
    const { promise: answer, resolve } = Promise.withResolvers<unknown>()
    const channel = { send: resolve, refuse: resolve } as unknown as Channel
    const credit = encodeCredit(1)
    new LargeMessages(channel, 'peer').receive(Buffer.concat([lengthPrefix(credit.length), credit]), resolve)

    expect(await answer).to.be.instanceOf(ProtocolError).and.include({ message: 'A credit was sent in parts' })
  })
})
