import { expect } from 'chai'
import { GrowthHistory } from '../../src/observe/growth-history.js'
import { RecentLines } from '../../src/observe/recent-lines.js'

const history = (): GrowthHistory => new GrowthHistory({ everyMs: 10, intervals: 4, keysMax: 2 })
const read = (of: GrowthHistory, afterMs?: number): unknown => {
  const { endMs, count, values: grown } = of.read(afterMs)
  return { endMs, count, grown: Object.fromEntries([...grown].map(([key, values]) => [key, [...values]])) }
}

describe('the history of writes', () => {
  it('keeps the growth of each interval, and forgets the oldest', () => {
    const writes = history()
    expect(read(writes)).to.deep.equal({ endMs: 0, count: 0, grown: {} })

    writes.record(1_003)
    writes.add('a', 1)
    writes.add('a', 2)
    writes.record(1_011)
    writes.add('a', 4)
    writes.record(1_019)
    writes.add('a', 3)
    writes.record(1_021)
    expect(read(writes)).to.deep.equal({ endMs: 1_020, count: 2, grown: { a: [3, 7] } })
    expect(read(writes, 1_010)).to.deep.equal({ endMs: 1_020, count: 1, grown: { a: [7] } })

    // A late call counts for the intervals that it has missed.
    writes.add('a', 4)
    writes.record(1_049)
    expect(read(writes)).to.deep.equal({ endMs: 1_040, count: 4, grown: { a: [3, 7, 2, 2] } })
    writes.record(1_050)
    expect(read(writes)).to.deep.equal({ endMs: 1_050, count: 4, grown: { a: [7, 2, 2, 0] } })
  })

  it('does not count what was added while the clock was wrong', () => {
    const writes = history()
    writes.record(10)
    writes.add('a', 400)
    writes.record(9_000)
    writes.add('a', 1)
    writes.record(9_010)

    expect(read(writes)).to.deep.equal({ endMs: 9_010, count: 1, grown: { a: [1] } })
  })
})

describe('the newest lines of the log', () => {
  it('are kept without details, on one line each', () => {
    const lines = new RecentLines()
    lines.add({ level: 'debug', part: 'node', message: 'a detail' }, 1)
    for (let line = 1; line <= 1_001; line++) {
      lines.add({ level: 'info', part: 'node', message: `line\n${line}` }, line)
    }

    expect(lines.after(0)).to.have.length(1_000)
    expect(lines.after(1_000)).to.deep.equal([
      { number: 1_001, atMs: 1_001, level: 'info', part: 'node', message: 'line 1001' }
    ])
  })
})
