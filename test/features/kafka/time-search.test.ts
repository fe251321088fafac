import { expect } from 'chai'
import { KAFKA } from '../../../src/features/kafka/wire/errors.js'
import { SEARCHED_BYTES, TimeSearch } from '../../../src/features/kafka/fetch/time-search.js'
import { failureOf } from '../../cluster/eventually.js'
import { ManualClock } from '../../manual-clock.js'
import { someId } from '../../protocols/world.js'
import type { Frame } from '../../../src/chain/index.js'
import type { Searched, TimedOffset } from '../../../src/features/kafka/fetch/time-search.js'

const GAP = 10 ** 12
const AHEAD_MS_MAX = 3_600_000

/** Returns a partition with frames of two records, ten of which fill a search. A gap follows height 499. */
function partitionOf (
  count: number,
  timeOf: (index: number) => number,
  writtenAt = (_index: number) => 0
): Searched & { frameCount: number } {
  const heightOf = (index: number): number => index < 500 ? index : index + GAP

  return {
    stream: someId(1),
    hasOwnTimes: true,
    aheadMsMax: AHEAD_MS_MAX,
    start: 0,
    end: heightOf(count - 1) + 1,
    frameCount: 0,
    async *frames (from) {
      for (let index = 0; index < count; index += 2) {
        if (heightOf(index) + 2 > from) {
          this.frameCount++
          const height = heightOf(index)
          yield { height, end: height + 2, length: SEARCHED_BYTES / 10, timestamp: 1000 * writtenAt(index) } as Frame
        }
      }
    },
    timesOf: ({ height }) => [0, 1].map(next => timeOf(height % GAP + next))
  }
}

describe("a search by the records' own times", () => {
  let search: TimeSearch

  beforeEach(async () => {
    const clock = new ManualClock()
    await clock.advance(1_000 * AHEAD_MS_MAX)
    search = new TimeSearch(clock)
  })

  const firstSince = async (partition: Searched, time: number): Promise<TimedOffset> =>
    await search.firstSince(partition, time, Infinity)

  const ORDERS: Record<string, (index: number) => number> = {
    'neighbors are out of order': index => 10 * index + (index % 7 === 0 && index !== 497 ? 55 : 0),
    'old records were written again in between': index => index % 300 < 200 ? 10 * index : index % 300,
    'single records are far ahead': index => index % 400 === 399 ? 10 * index + 3_000 : 10 * index
  }

  for (const [order, timeOf] of Object.entries(ORDERS)) {
    it(`finds the first one at any time, also across a gap, if ${order}`, async () => {
      const times = Array.from({ length: 1_000 }, (_, index) => timeOf(index))
      for (let time = 0; time < 11_100; time += 133) {
        const index = times.findIndex(own => own >= time)
        const { offset, timestamp } = await firstSince(partitionOf(1_000, timeOf), time)

        expect([offset % GAP, timestamp], `at ${time}`).to.deep.equal([index, times[index] ?? -1])
      }
    })
  }

  it('leaves out most of the blocks that were written long before the time', async () => {
    const writtenAt = (index: number): number => index * AHEAD_MS_MAX / 10
    const partition = partitionOf(4_000, index => writtenAt(index) + AHEAD_MS_MAX, writtenAt)

    expect((await firstSince(partition, writtenAt(3_900))).offset).to.equal(GAP + 3_890)
    expect(partition.frameCount).to.be.lessThan(250)
  })

  it('bisects a partition whose records have the times of their blocks', async () => {
    const writtenAt = (index: number): number => index - index % 2
    const partition = { ...partitionOf(4_000, writtenAt, writtenAt), hasOwnTimes: false }

    expect(await firstSince(partition, 3_001)).to.deep.equal({ offset: GAP + 3_002, timestamp: 3_002 })
    expect(partition.frameCount).to.be.lessThan(60)
  })

  it('gives up at its deadline with an error at which clients retry, and continues where it has stopped', async () => {
    const partition = partitionOf(50, index => index)

    for (let attempt = 0; attempt < 2; attempt++) {
      expect(await failureOf(search.firstSince(partition, 45, 0))).to.include({ code: KAFKA.leaderNotAvailable })
    }
    expect(await search.firstSince(partition, 45, 0)).to.deep.equal({ offset: 45, timestamp: 45 })
    expect(partition.frameCount).to.equal(23)
  })

  it('is exact in a small partition, whatever the order', async () => {
    const partition = partitionOf(20, index => index === 3 || index === 9 ? 500 : 100 - index)

    expect([
      await firstSince(partition, 101),
      await firstSince(partition, 501),
      await search.withGreatestTime(partition, Infinity)
    ])
      .to.deep.equal([{ offset: 3, timestamp: 500 }, { offset: -1, timestamp: -1 }, { offset: 3, timestamp: 500 }])
  })

  it('finds the greatest time anywhere in a large partition, and reads little for the next request', async () => {
    const partition = partitionOf(1_000, index => index === 401 || index === 700 ? 5_000 : index)

    expect(await search.withGreatestTime(partition, Infinity)).to.deep.equal({ offset: 401, timestamp: 5_000 })
    partition.frameCount = 0
    expect(await search.withGreatestTime(partition, Infinity)).to.deep.equal({ offset: 401, timestamp: 5_000 })
    expect(partition.frameCount).to.be.lessThan(25)
  })

  it('finds the next greatest time once the greatest is erased or deleted', async () => {
    const times = new Map([[101, 7_000], [401, 6_000], [700, 5_000]])
    const partition = partitionOf(1_000, index => times.get(index) ?? index)
    await search.withGreatestTime(partition, Infinity)
    times.set(401, -1)

    expect(await search.withGreatestTime({ ...partition, start: 102 }, Infinity))
      .to.deep.equal({ offset: GAP + 700, timestamp: 5_000 })
  })

  it('continues the search for the greatest time after its deadline', async () => {
    const partition = partitionOf(50, index => index === 25 ? 500 : index)

    for (let attempt = 0; attempt < 2; attempt++) {
      expect(await failureOf(search.withGreatestTime(partition, 0))).to.include({ code: KAFKA.leaderNotAvailable })
    }
    expect(await search.withGreatestTime(partition, 0)).to.deep.equal({ offset: 25, timestamp: 500 })
  })

  it("bisects for the greatest time if records have their blocks' times, and the last ones are erased", async () => {
    const writtenAt = (index: number): number => index - index % 10
    const timeOf = (index: number): number => index >= 3_990 ? -1 : writtenAt(index)
    const partition = { ...partitionOf(4_000, timeOf, writtenAt), hasOwnTimes: false }

    expect(await search.withGreatestTime(partition, Infinity)).to.deep.equal({ offset: GAP + 3_980, timestamp: 3_980 })
    expect(partition.frameCount).to.be.lessThan(150)
  })
})
