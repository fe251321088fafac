import { expect } from 'chai'
import { firstSince, SEARCHED_BYTES, withGreatestTime } from '../../../src/features/kafka/time-search.js'
import type { Frame } from '../../../src/chain/index.js'
import type { Searched } from '../../../src/features/kafka/time-search.js'

const GAP = 10 ** 12

/** Returns a partition with frames of two records, ten of which fill a search. A gap follows height 499. */
function partitionOf (count: number, timeOf: (index: number) => number): Searched & { frameCount: number } {
  const heightOf = (index: number): number => index < 500 ? index : index + GAP

  return {
    start: 0,
    end: heightOf(count - 1) + 1,
    frameCount: 0,
    async *frames (from) {
      for (let index = 0; index < count; index += 2) {
        if (heightOf(index) + 2 > from) {
          this.frameCount++
          yield { height: heightOf(index), end: heightOf(index) + 2, length: SEARCHED_BYTES / 10 } as Frame
        }
      }
    },
    timesOf: ({ height }) => [0, 1].map(next => timeOf(height % GAP + next))
  }
}

describe("a search by the records' own times", () => {
  it('finds the first one at any time, in few frames, also across a gap and if neighbors are out of order', async () => {
    const timeOf = (index: number): number => 10 * index + (index % 7 === 0 && index !== 497 ? 55 : 0)
    for (let time = 0; time < 10_100; time += 33) {
      const partition = partitionOf(1_000, timeOf)
      const index = Array.from({ length: 1_000 }, (_, index) => timeOf(index)).findIndex(own => own >= time)
      const { offset, timestamp } = await firstSince(partition, time)

      expect([offset % GAP, timestamp], `at ${time}`).to.deep.equal([index, index === -1 ? -1 : timeOf(index)])
      expect(partition.frameCount).to.be.lessThan(90)
    }
  })

  it('is exact in a small partition, whatever the order', async () => {
    const partition = partitionOf(20, index => index === 3 || index === 9 ? 500 : 100 - index)

    expect([await firstSince(partition, 101), await firstSince(partition, 501), await withGreatestTime(partition)])
      .to.deep.equal([{ offset: 3, timestamp: 500 }, { offset: -1, timestamp: -1 }, { offset: 3, timestamp: 500 }])
  })

  it('finds the greatest time among the newest records of a large partition', async () => {
    expect(await withGreatestTime(partitionOf(1_000, index => index === 990 ? 5_000 : index)))
      .to.deep.equal({ offset: GAP + 990, timestamp: 5_000 })
  })
})
