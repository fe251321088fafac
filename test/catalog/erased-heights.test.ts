import { expect } from 'chai'
import * as fc from 'fast-check'
import { BusyError } from '../../src/base/errors.js'
import { ALL_HEIGHTS, joined, without } from '../../src/chain/heights.js'
import { decodeRuns, encodeRuns } from '../../src/chain/run-codec.js'
import { ErasedHeights, PAGE_HEIGHTS } from '../../src/cluster/state/erased-heights.js'
import { MapValues } from '../fuzz/map-values.js'
import type { Run } from '../../src/chain/heights.js'
import type { DueErasure, ErasedSummary } from '../../src/cluster/state/erased-heights.js'

const STREAM = 'orders'

describe('the erased heights of a cluster', () => {
  let summaries: Map<string, ErasedSummary>
  let store: MapValues
  let heights: ErasedHeights
  /** the runs of each erasure, which became due at its index */
  let erasures: Run[][]

  const restart = async (): Promise<void> => {
    heights = new ErasedHeights(summaries)
    await heights.load(store)
  }
  const begin = async (): Promise<void> => {
    summaries = new Map()
    store = new MapValues()
    erasures = []
    await restart()
  }
  const requestAt = (due: number): DueErasure => (
    { height: due, due, runs: encodeRuns(erasures[due]!), by: 'ada', reference: '', requestedAt: 1, dueAt: 1 }
  )
  const erase = (...runs: Run[]): void => {
    const lastDue = erasures.push(runs) - 1
    const end = Math.max(summaries.get(STREAM)?.end ?? 0, runs.at(-1)!.to)
    summaries.set(STREAM, { count: erasures.length, lastDue, end, digest: new Uint8Array(0) })
    heights.add(STREAM, requestAt(lastDue))
  }
  const replay = (): ErasedHeights => {
    const own = new Map<string, ErasedSummary>()
    const replayed = new ErasedHeights(own)
    for (const due of erasures.keys()) {
      own.set(STREAM, { ...summaries.get(STREAM)!, count: due + 1 })
      replayed.add(STREAM, requestAt(due))
    }
    return replayed
  }
  const sortedAndJoined = (runs: readonly Run[]): Run[] => joined([...runs].sort((a, b) => a.from - b.from))

  beforeEach(begin)

  it('are those of a plain list, in any range, since any height, and after saves and restarts', async () => {
    const height = fc.tuple(fc.nat(3), fc.integer({ min: -3, max: 3 }))
      .map(([page, offset]) => Math.max(0, page * PAGE_HEIGHTS + offset))
    const run = fc.tuple(height, height).map(([a, b]) => ({ from: Math.min(a, b), to: Math.max(a, b) + 1 }))
    const step = fc.record({
      runs: fc.array(run, { minLength: 1, maxLength: 2 }).map(sortedAndJoined),
      after: fc.constantFrom('nothing', 'save', 'restart'),
      range: run,
      since: fc.nat(4)
    })

    await fc.assert(fc.property(fc.array(step, { maxLength: 8 }), async steps => {
      await begin()
      for (const { runs, after, range, since } of steps) {
        erase(...runs)
        if (after !== 'nothing') {
          await heights.save()
        }
        if (after === 'restart') {
          await restart()
        }
        const all = sortedAndJoined(erasures.slice(since).flat())
        expect(heights.runsIn(STREAM, range, since)).to.deep.equal(without(all, without(all, [range])))
        const overlaps = (run: Run): boolean => run.from < range.to && range.from < run.to
        const first = erasures.findIndex((runs, due) => due >= since && runs.some(overlaps))
        expect(heights.firstDue(STREAM, range, since)).to.equal(first === -1 ? Infinity : first)
        expect(heights.countBelow(STREAM, since)).to.equal(Math.min(since, erasures.length))
        expect(decodeRuns(heights.request(STREAM, 0).runs)).to.deep.equal(erasures[0])
      }
    }))
  })

  it('are refused instead of left out while a new node lacks them, except for later heights', async () => {
    erase({ from: 1, to: 2 })
    await restart()
    const replayed = replay()
    erase({ from: 5, to: 6 })
    await heights.save()

    expect(() => heights.runsIn(STREAM, { from: 0, to: 9 })).to.throw(BusyError)
    expect(heights.runsIn(STREAM, { from: 2, to: 9 })).to.deep.equal([{ from: 5, to: 6 }])
    expect(heights.runsIn(STREAM, ALL_HEIGHTS, 1)).to.deep.equal([{ from: 5, to: 6 }])
    expect(() => heights.request(STREAM, 0)).to.throw(BusyError)
    heights.refill(STREAM, replayed, 1)
    await heights.save()
    await restart()
    expect(heights.runsIn(STREAM, ALL_HEIGHTS)).to.deep.equal(erasures.flat())
    expect([0, 1].map(index => heights.request(STREAM, index).due)).to.deep.equal([0, 1])
  })

  it('notice a page that is lost or outdated, and never save over it', async () => {
    erase({ from: 1, to: 2 })
    await heights.save()
    const [[key, outdated]] = await store.list('erased/') as [[string, Uint8Array]]
    erase({ from: 3, to: 4 })
    await heights.save()

    for (const page of [outdated, undefined]) {
      await store.write([[key, page]])
      await restart()
      erase({ from: 10 * erasures.length, to: 10 * erasures.length + 1 })
      await heights.save()
      expect(heights.lacking).to.deep.equal([STREAM])
      expect(() => heights.runsIn(STREAM, ALL_HEIGHTS)).to.throw(BusyError)

      heights.refill(STREAM, replay(), erasures.length)
      await heights.save()
      expect(heights.runsIn(STREAM, ALL_HEIGHTS)).to.deep.equal(erasures.flat())
    }
  })
})
