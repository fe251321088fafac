import { expect } from 'chai'
import { decide, expiredAt, overdueMs } from '../../../src/features/tables/rules/schedule.js'
import type { Compacted, Descriptor, Retention } from '../../../src/chain/index.js'
import type { Decision } from '../../../src/features/tables/rules/schedule.js'

const MIB = 1024 * 1024
const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000]
const NOW = 100 * DAY * 1000
const ago = (ms: number): number => NOW - ms * 1000

function described (compacted?: Partial<Compacted>, retention?: Retention): Descriptor {
  return {
    settings: { segmentBytes: MIB, compact: { minLagMs: 2 * MINUTE, maxLagMs: 7 * DAY, tombstoneMs: DAY }, retention },
    firstKept: { height: 100 },
    compacted: compacted && { bytes: 0, time: NOW, agedBelow: 0, agedSince: 0, ...compacted }
  } as Descriptor
}

/** Returns the decision for segments that began so long ago, or the index of its horizon. */
function decided (agesMs: number[], bytes: number, descriptor = described(), triedBytes = 0): Decision | number {
  const segments = agesMs.map((ms, number) => ({ number, id: '', height: 100 + number, baseTimestamp: ago(ms), bytes }))
  const decision = decide(descriptor, { segments, first: { height: 100, timestamp: ago(agesMs[0]!) }, triedBytes }, NOW)

  return typeof decision === 'string' ? decision : decision.horizon.number
}

describe('the schedule of compactions', () => {
  const busy = [9, 8, 7, 6, 5, 1].map(minutes => minutes * MINUTE)

  it('starts with four full segments, and leaves out those that are too young', () => {
    expect(decided(busy, MIB)).to.equal(4)
    expect(decided(busy.slice(1), MIB)).to.equal('wait')
  })

  it('waits until the dirty bytes exceed the generation, and twice those of a useless attempt', () => {
    expect(decided(busy, MIB, described({ bytes: 4 * MIB }))).to.equal('wait')
    expect(decided(busy, MIB, described(), 2 * MIB)).to.equal('wait')
  })

  it('seals the open segment after an hour if it is large, and after the maximum lag in any case', () => {
    expect([decided([HOUR], 2 * MIB), decided([HOUR], 100), decided([7 * DAY], 100)]).to.deep.equal([
      'seal',
      'wait',
      'seal'
    ])
    expect([decided([7 * DAY, MINUTE], 100), decided([7 * DAY, 2 * MINUTE], 100)]).to.deep.equal(['wait', 1])
  })

  it('ages tombstones from their first compaction, also if others have followed', () => {
    const dropBelow = (compacted: Partial<Compacted>): number => expiredAt(described(compacted), NOW).dropBelow
    expect(dropBelow({ time: ago(DAY - 1) })).to.equal(0)
    expect(dropBelow({ time: ago(DAY) })).to.equal(100)
    expect(dropBelow({ time: ago(HOUR), agedBelow: 40, agedSince: ago(DAY) })).to.equal(40)
    expect(dropBelow({ time: ago(HOUR), agedBelow: 40, agedSince: ago(DAY - 1) })).to.equal(0)
  })

  it('is overdue for an expired tombstone or survivor, without any new record', () => {
    expect(overdueMs(described({ time: ago(8 * DAY + 5), firstTombstone: 3 }), undefined, NOW)).to.equal(5)
    expect(overdueMs(described({ time: ago(9 * DAY) }), undefined, NOW)).to.equal(-Infinity)
    const aging = described({ oldest: ago(2 * HOUR + 5) }, { ageMs: HOUR, bytes: 0, segments: 0 })
    expect(overdueMs(aging, undefined, NOW)).to.equal(5)
    expect(expiredAt(aging, NOW).expiredBefore).to.equal(ago(HOUR))
    expect(expiredAt(described({}, { ageMs: HOUR, bytes: 1, segments: 0 }), NOW).expiredBefore).to.equal(0)
  })
})
