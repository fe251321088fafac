import { expect } from 'chai'
import { paceBetweenAppends, SLACK_MS, SLOWDOWN_MAX } from '../../src/actors/maintenance/pace.js'
import { SETTLE_MS, SyncWatch } from '../../src/storage/segments/sync-watch.js'
import { ManualClock } from '../manual-clock.js'

const MIB = 2 ** 20
const PART_MS = 100

describe('background work that is paced between appends', () => {
  /**
   * Returns when each of some parts may begin, in ms, while appends are synced at the given interval.
   *
   * @param pauseMs - time before the first part ends
   */
  async function starts (parts: number, partMs: number, syncEveryMs?: number, pauseMs = 0): Promise<number[]> {
    const clock = new ManualClock()
    const syncs = new SyncWatch(clock)
    if (syncEveryMs != null) {
      syncs.synced()
      clock.every(syncEveryMs, () => {
        syncs.synced()
      })
    }
    const pace = paceBetweenAppends({
      bytesPerSecond: MIB * 1000 / partMs,
      storage: { afterNextSync: async intervalMs => await syncs.next(intervalMs) },
      clock,
      signal: new AbortController().signal
    })
    const startedMs = clock.nowMs()
    const times: number[] = []
    await clock.until((async () => {
      await clock.delay(pauseMs)
      while (times.length < parts) {
        await pace(MIB)
        times.push(clock.nowMs() - startedMs)
      }
    })())

    return times
  }

  it('only waits for its rate on an idle node', async () => {
    const times = await starts(4, PART_MS)

    expect(times.map(ms => Math.round(ms / 10) * 10)).to.deep.equal([0, PART_MS, 2 * PART_MS, 3 * PART_MS])
  })

  it('begins each part shortly after a sync, and keeps its rate', async () => {
    const times = await starts(20, PART_MS, 30)

    expect(new Set(times.map(ms => ms % 30))).to.deep.equal(new Set([SETTLE_MS]))
    expect(times.at(-1)).to.be.within(19 * PART_MS, 20 * PART_MS)
  })

  it('still waits for syncs after the work has paused', async () => {
    const times = await starts(3, PART_MS, 30, 3 * SLACK_MS + 10)

    expect(times.map(ms => ms % 30)).to.deep.equal([SETTLE_MS, SETTLE_MS, SETTLE_MS])
  })

  it('stops waiting for appends that are too rare for its rate', async () => {
    const times = await starts(200, 5, 40)

    expect(times.at(-1)).to.be.within(SLACK_MS, SLOWDOWN_MAX * 200 * 5 + SLACK_MS + 40)
  })
})
