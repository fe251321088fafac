import { expect } from 'chai'
import { concat } from '../../src/chain/bytes.js'
import { Link } from '../../src/protocols/replicate/link.js'
import { Patience } from '../../src/protocols/replicate/patience.js'
import { ManualClock } from '../manual-clock.js'
import { noGenerations, someId } from './world.js'
import type { Channel } from '../../src/protocols/wire/channel.js'

describe('the heartbeats of cells that share no segment', () => {
  it('leave every two seconds without counting as late, and resume with a shared segment', async () => {
    const clock = new ManualClock()
    const patience = new Patience()
    const sent: Uint8Array[] = []
    let receive: (message: Uint8Array) => void
    // the link receives its own messages
    const channel = {
      clock,
      closed: new Promise(() => {}),
      send: (...pieces: Uint8Array[]) => sent.push(concat(pieces)),
      onMessage: (listener: typeof receive) => {
        receive = listener
      }
    } as unknown as Channel
    const link = new Link(channel, {
      peer: 'other',
      hello: { cluster: someId(1), incarnation: 'ab'.repeat(16), startId: 'start' },
      generations: noGenerations,
      service: { onMessage () {}, onUp () {}, onDown () {}, onHeartbeat () {} },
      patience
    })
    link.start()
    receive!(sent.pop()!)
    const countSent = async (beats: number, { isSparse = true, isLost = false }): Promise<number> => {
      let count = 0
      for (let beat = 0; beat < beats; beat++) {
        await clock.advance(100)
        link.heartbeat(isSparse)
        for (const message of sent.splice(0)) {
          count++
          if (!isLost) {
            receive(message)
          }
        }
      }
      return count
    }

    expect(await countSent(55, {})).to.equal(3)
    expect([link.silentBeats, patience.graceMs]).to.deep.equal([0, 0])
    expect(await countSent(3, { isSparse: false })).to.equal(3)
    await countSent(1, {})
    await countSent(29, { isLost: true })
    expect(link.silentBeats).to.equal(10)
  })
})
