import { expect } from 'chai'
import { FIGURES, judge } from '../../scripts/stress/soak/verdict.js'
import type { Figure, Finding, Sample } from '../../scripts/stress/soak/verdict.js'

const MIB = 2 ** 20
const CREATED_PER_MINUTE = 100

/** Returns 90 minutes with a sample each. */
function samplesOf (figure: Figure, valueAt: (minute: number) => number): Sample[] {
  return Array.from({ length: 90 }, (_, minute) => ({
    minute,
    operations: 1000 * minute,
    failed: 0,
    created: CREATED_PER_MINUTE * minute,
    subjects: { node: { [figure]: valueAt(minute) } }
  }))
}

const findingOf = (...run: Parameters<typeof samplesOf>): Finding => judge(samplesOf(...run))[0]!
const sawtooth = (minute: number): number => 40 * MIB + minute % 20 * MIB
/** Returns the total CPU time after so many minutes. */
const cpuMs = (ofMinute: (minute: number) => number) => (minutes: number): number =>
  Array.from({ length: minutes }, (_, minute) => ofMinute(minute)).reduce((sum, ms) => sum + ms, 0)

describe('the verdict of a soak', () => {
  it('accepts growth during the warm-up, a sawtooth, and a single step', () => {
    const shapes = [
      (minute: number) => Math.min(minute, 30) * MIB,
      sawtooth,
      (minute: number) => minute < 55 ? MIB : 9 * MIB
    ]

    expect(shapes.map(shape => findingOf('heap', shape).grows)).to.deep.equal([false, false, false])
  })

  it('finds a leak under a much larger sawtooth, and measures it', () => {
    const finding = findingOf('heap', minute => sawtooth(minute) + 1000 * CREATED_PER_MINUTE * minute)

    expect(finding).to.include({ subject: 'node', figure: 'heap', grows: true, growth: 1000, smallestLeak: 0 })
  })

  it('states the smallest leak that would have failed the run', () => {
    const { smallestLeak } = findingOf('heap', sawtooth)
    const growsWith = (leak: number): boolean =>
      findingOf('heap', minute => sawtooth(minute) + leak * CREATED_PER_MINUTE * minute).grows

    expect([growsWith(smallestLeak), growsWith(0.99 * smallestLeak)]).to.deep.equal([true, false])
  })

  it('accepts what is kept on purpose', () => {
    expect(findingOf('disk', minute => FIGURES.disk.kept * CREATED_PER_MINUTE * minute).grows).to.equal(false)
  })

  it('tells operations that become more expensive from a machine that is often busy', () => {
    const busy = cpuMs(minute => minute % 4 === 0 ? 5000 : 5000 + 200 * minute)
    const slowing = cpuMs(minute => 5000 + 200 * minute)

    expect([findingOf('cpuMs', busy).grows, findingOf('cpuMs', slowing).grows]).to.deep.equal([false, true])
  })

  it('refuses a run that is too short', () => {
    expect(() => judge(samplesOf('heap', sawtooth).slice(0, 9))).to.throw(RangeError)
  })
})
