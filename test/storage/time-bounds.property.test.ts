import { expect } from 'chai'
import * as fc from 'fast-check'
import { hashAt, PAIR_WORDS } from '../../src/storage/segments/key-pairs.js'
import {
  boundsWithout,
  joinedBounds,
  RUN_RECORDS,
  seekTime,
  TimeBoundsBuilder
} from '../../src/storage/segments/time-bounds.js'
import type { Run } from '../../src/chain/heights.js'
import type { TimeBounds } from '../../src/storage/segments/time-bounds.js'

const COUNT = 6 * RUN_RECORDS
const numbers = (count: number): number[] => [...Array(count).keys()]
const timesIn = (bounds: TimeBounds): number[] =>
  numbers(bounds.length / PAIR_WORDS).map(pair => hashAt(bounds, pair * PAIR_WORDS))
const runsOf = (ordinals: readonly number[]): Run[] =>
  ordinals.toSorted((a, b) => a - b).map(from => ({ from, to: from + 1 }))

function boundsOf (times: readonly number[]): TimeBounds {
  const builder = new TimeBoundsBuilder()
  times.forEach((time, ordinal) => builder.add(ordinal, time))

  return builder.bounds
}

function candidatesIn (bounds: TimeBounds, from: number, until: number, step: 1 | -1): number[] {
  return numbers(COUNT).filter(ordinal => seekTime(bounds, RUN_RECORDS, { from, until }, ordinal, step) === ordinal)
}

describe('the bounds of own times', () => {
  const sorted = numbers(COUNT).map(ordinal => 1_000 + ordinal)
  const orders = fc.oneof(
    fc.constantFrom(sorted, sorted.toReversed()),
    fc.shuffledSubarray(sorted, { minLength: COUNT })
  )
  const edges = numbers(6).flatMap(run => [run * RUN_RECORDS, (run + 1) * RUN_RECORDS - 1])
  const erasures = fc.array(fc.uniqueArray(fc.oneof(fc.constantFrom(...edges), fc.nat(COUNT - 1))), { maxLength: 3 })

  it('lead to every remaining record of a range, and have no time of an erased one', async () => {
    await fc.assert(fc.property(orders, erasures, fc.constantFrom(...sorted), (times, erased, wanted) => {
      const bounds = erased.reduce((bounds, ordinals) => boundsWithout(bounds, runsOf(ordinals)), boundsOf(times))
      const erasedTimes = erased.flat().map(ordinal => times[ordinal]!)

      expect([...timesIn(bounds), ...timesIn(joinedBounds(bounds))].filter(time => erasedTimes.includes(time))).to.be
        .empty
      fc.pre(!erasedTimes.includes(wanted))
      const range = { from: wanted, until: wanted + 1 }
      const ordinal = times.indexOf(wanted)
      expect(seekTime(bounds, RUN_RECORDS, range, ordinal, 1)).to.equal(ordinal)
      expect(seekTime(bounds, RUN_RECORDS, range, 0, 1)).to.be.at.most(ordinal)
      expect(seekTime(bounds, RUN_RECORDS, range, 2 * COUNT, -1)).to.be.at.least(ordinal)
      expect(seekTime(joinedBounds(bounds), 1, range, 0, 1)).to.equal(0)
    }))
  })

  for (const [order, times] of Object.entries({ ascending: sorted, descending: sorted.toReversed() })) {
    it(`skip the other runs of ${order} times, also after their bounds were erased`, () => {
      const erased = [RUN_RECORDS, 2 * RUN_RECORDS - 1, 4 * RUN_RECORDS]
      const wanted = times[2 * RUN_RECORDS + 9]!

      for (const bounds of [boundsOf(times), boundsWithout(boundsOf(times), runsOf(erased))]) {
        expect(candidatesIn(bounds, wanted, wanted + 1, 1)).to.deep.equal(numbers(3 * RUN_RECORDS).slice(-RUN_RECORDS))
      }
    })
  }

  it('skip the runs that are wholly erased', () => {
    const bounds = boundsWithout(boundsOf(sorted), [{ from: 0, to: 5 * RUN_RECORDS }])

    expect(candidatesIn(bounds, 0, 9_000, -1)).to.deep.equal(numbers(COUNT).slice(-RUN_RECORDS))
  })
})
