import { expect } from 'chai'
import { mayTrimBefore } from '../../src/actors/sealed/retention.js'
import type { Boundary } from '../../src/actors/sealed/retention.js'

const DAY_MS = 86_400_000
const NOW = 100 * DAY_MS * 1000
const all = { bytes: 0, ageMs: 0, segments: 0 }

/** The starts of segments 0 to 4 and the end. Each has 10 bytes; the last block of number n is 4 - n days old. */
function segments (change: Partial<Boundary> = {}): Boundary[] {
  return [0, 1, 2, 3, 4, 5].map(number => ({
    baseBytes: 10 * number,
    baseFull: number,
    baseTimestamp: NOW - (5 - number) * DAY_MS * 1000,
    ...change
  }))
}

function firstToKeep (boundaries: readonly Boundary[], retention: typeof all, now: number): number {
  return Math.max(0, boundaries.findLastIndex(start => mayTrimBefore(start, boundaries.at(-1)!, retention, now)))
}

describe('retention', () => {
  it('keeps everything without a bound', () => {
    expect(firstToKeep(segments(), all, NOW)).to.equal(0)
  })

  it('keeps at least the specified number of bytes, time span and number of full segments', () => {
    expect([1, 10, 11, 30, 1000].map(bytes => firstToKeep(segments(), { ...all, bytes }, NOW))).to.deep.equal([
      4,
      4,
      3,
      2,
      0
    ])
    expect([0.5, 1, 2.5, 9].map(days => firstToKeep(segments(), { ...all, ageMs: days * DAY_MS }, NOW))).to.deep.equal([
      4,
      4,
      2,
      0
    ])
    expect([1, 2, 9].map(count => firstToKeep(segments(), { ...all, segments: count }, NOW))).to.deep.equal([4, 3, 0])
  })

  it('trims a segment only if no bound requires it', () => {
    expect(firstToKeep(segments(), { bytes: 11, ageMs: 2.5 * DAY_MS, segments: 1 }, NOW)).to.equal(2)
  })

  it('trims everything that has expired, including the newest segment', () => {
    expect(firstToKeep(segments(), { ...all, ageMs: DAY_MS / 2 }, NOW + DAY_MS * 1000)).to.equal(5)
  })

  it('does not count segments that were sealed early', () => {
    expect(firstToKeep(segments({ baseFull: 0 }), { ...all, segments: 1 }, NOW)).to.equal(0)
  })
})
