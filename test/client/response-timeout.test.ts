import { expect } from 'chai'
import { ResponseTimeout } from '../../src/client/routing/response-timeout.js'
import { ManualClock } from '../manual-clock.js'

describe('a session that owes an answer', () => {
  it('is abandoned after it has answered no request for too long, since blocks of other writers may come first', async () => {
    const clock = new ManualClock()
    const watch = new ResponseTimeout(clock)
    const silent: string[] = []
    let heardMs = -Infinity
    watch.start(5_000, {
      heardMs: () => heardMs,
      isReplaced: async () => false,
      onSilent: why => {
        silent.push(why)
      }
    })

    for (let second = 0; second < 20; second++) {
      heardMs = clock.nowMs()
      await clock.advance(1_000)
    }
    expect(silent).to.deep.equal([])
    await clock.advance(3_000)
    expect(silent).to.deep.equal([])
    await clock.advance(2_000)
    expect(silent).to.deep.equal(["didn't answer in time"])
  })
  it('is abandoned after the waiting process itself was suspended for longer than the limit', async () => {
    const clock = new class extends ManualClock {
      stoppedMs = 0

      override nowMs (): number {
        return super.nowMs() + this.stoppedMs
      }
    }()
    const watch = new ResponseTimeout(clock)
    const silent: string[] = []
    // (heardMs + 100,000) - 100,000 is less than heardMs
    const heardMs = 1_000_000.002
    watch.start(100_000, {
      heardMs: () => heardMs,
      isReplaced: async () => false,
      onSilent: why => {
        silent.push(why)
      }
    })

    clock.stoppedMs = 300_000
    await clock.advance(1_000)
    expect(silent).to.deep.equal(["didn't answer in time"])
  })

  it('asks for a new master one question at a time, without a pause after one that took longer than the interval', async () => {
    const clock = new ManualClock()
    const beganMs = clock.nowMs()
    const asked: number[] = []
    new ResponseTimeout(clock).start(5_000, {
      heardMs: () => -Infinity,
      isReplaced: async () => {
        asked.push(clock.nowMs() - beganMs)
        await clock.delay(260)
        return false
      },
      onSilent: () => {}
    })

    for (let ms = 0; ms < 1_100; ms += 10) {
      await clock.advance(10)
    }
    expect(asked).to.deep.equal([500, 760, 1_020])
  })
})
