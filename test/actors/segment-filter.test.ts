import { expect } from 'chai'
import { FILTER_CHANGES_MAX, SegmentFilter } from '../../src/actors/sealed/segment-filter.js'
import { Events } from '../../src/base/events.js'
import type { NumberedSegment, SegmentFilterEvents } from '../../src/actors/sealed/segment-filter.js'

describe('a filter of segments', () => {
  const segments = [0, 1, 2, 3].map(number => ({ stream: 'stream', segment: `${number}`, number }))
  let events: Events<SegmentFilterEvents>
  let filter: SegmentFilter<NumberedSegment>
  let matching: number[]
  let tests: number
  let input: string

  function search (): { found: number[], tests: number } {
    tests = 0
    const found = filter.find('stream').map(({ number }) => number)

    return { found, tests }
  }

  function change (number: number, times: number): void {
    for (let time = 0; time < times; time++) {
      events.emit('segment:changed', segments[number]!)
    }
  }

  beforeEach(() => {
    events = new Events()
    matching = [2]
    input = 'first'
    filter = new SegmentFilter({
      events,
      of: () => segments,
      get: segment => segments[Number(segment)],
      matches: ({ number }) => {
        tests++
        return matching.includes(number)
      },
      inputsOf: () => [input]
    })
    search()
  })

  it('tests only the segments that have matched or changed', () => {
    matching = [0, 2]
    change(0, 1)
    expect(search()).to.deep.equal({ found: [0, 2], tests: 2 })
    matching = []
    expect(search()).to.deep.equal({ found: [], tests: 2 })
    expect(search()).to.deep.equal({ found: [], tests: 0 })
  })

  it('tests all segments after an input has changed', () => {
    matching = [3]
    input = 'second'
    expect(search()).to.deep.equal({ found: [3], tests: 4 })
  })

  it('tests all segments after more changes than it remembers', () => {
    change(0, FILTER_CHANGES_MAX)
    expect(search().tests).to.equal(2)
    change(0, FILTER_CHANGES_MAX + 1)
    expect(search().tests).to.equal(4)
  })
})
