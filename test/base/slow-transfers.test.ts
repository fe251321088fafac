import { expect } from 'chai'
import { EXCUSED_MS_MAX, SlowTransfers, TransferAwareClock } from '../../src/base/slow-transfers.js'
import { ManualClock } from '../manual-clock.js'

describe('a timer during a slow transfer', () => {
  /** Returns when a timer of 3 s fires while a peer's transfer makes progress each second, in ms. */
  async function firesAfter (timerPeer: string | undefined, isNode: boolean, transferMs: number): Promise<number> {
    const clock = new ManualClock()
    const startMs = clock.nowMs()
    let firedMs: number | undefined
    new TransferAwareClock(clock, timerPeer).after(3_000, () => {
      firedMs = clock.nowMs() - startMs
    })
    for (let ms = 1_000; ms <= 2 * EXCUSED_MS_MAX; ms += 1_000) {
      await clock.advance(1_000)
      if (ms <= transferMs) {
        SlowTransfers.of(clock).arrived({ peerId: 'slow', isNode }, 1_000)
      }
    }

    return firedMs ?? Infinity
  }

  it('measures only the silence after it', async () => {
    expect(await firesAfter('slow', true, 10_000)).to.equal(13_000)
  })

  it('fires even if the transfer never ends', async () => {
    expect(await firesAfter('slow', true, Infinity)).to.equal(EXCUSED_MS_MAX + 3_000)
  })

  it("ignores the transfers of other peers, and a client's transfers if it waits for any node", async () => {
    expect(await firesAfter('other', true, 10_000)).to.equal(3_000)
    expect(await firesAfter(undefined, false, 10_000)).to.equal(3_000)
  })
})
