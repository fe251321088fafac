import { expect } from 'chai'
import { reportedOffset } from '../../../src/features/kafka/groups/offsets-after-gaps.js'

describe("a group's offset before the gaps of recoveries", () => {
  const recoveries = [{ cut: 10, resumeAt: 1_000 }, { cut: 1_005, resumeAt: 5_000 }]

  it('is reported as that of the next record if a gap lies before that', () => {
    for (const offset of [8, 10, 12]) {
      expect(reportedOffset(recoveries, { offset, next: 1_000 })).to.equal(1_000)
    }
    expect(reportedOffset(recoveries, { offset: 10, next: 5_000 })).to.equal(5_000)
  })

  it('stays for a consumer that has records to read before the gap', () => {
    expect(reportedOffset(recoveries, { offset: 7, next: 9 })).to.equal(7)
    expect(reportedOffset(recoveries, { offset: 1_002, next: 1_002 })).to.equal(1_002)
  })

  it('is as far from the end as there are unread records, for a client that only observes', () => {
    const lag = (offset: number, last: number): number =>
      last + 1 - reportedOffset(recoveries, { offset, next: offset, last })

    expect([lag(8, 9), lag(9, 1_000), lag(9, 5_001), lag(1_004, 5_000)]).to.deep.equal([2, 2, 8, 2])
  })
})
