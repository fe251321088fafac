import { expect } from 'chai'
import { BROKEN_RULES, simulate } from '../features/groups/simulation.js'

const SEEDS = 25
/** seeds in which a broken rule must show at the latest */
const BROKEN_SEEDS = 60

describe('a group, simulated', () => {
  it('completes every block once, by one member at a time, in order if it has one', () => {
    const sums = { takeovers: 0, redelivered: 0, deadLettered: 0, refused: 0, recalls: 0 }
    for (let seed = 1; seed <= SEEDS; seed++) {
      const { wrong, ...counts } = simulate(seed)
      expect(wrong, `seed ${seed}`).to.equal(undefined)
      for (const name of Object.keys(sums) as Array<keyof typeof sums>) {
        sums[name] += counts[name]
      }
    }
    // or nothing was tried
    for (const [name, sum] of Object.entries(sums)) {
      expect(sum, name).to.be.greaterThan(0)
    }
  })

  for (const rule of BROKEN_RULES) {
    it(`detects a violation of the rule ${rule}`, () => {
      const seeds = Array.from({ length: BROKEN_SEEDS }, (_, index) => index + 1)
      expect(seeds.some(seed => simulate(seed, rule).wrong != null)).to.equal(true)
    })
  }
})
