import { expect } from 'chai'
import { findSealFault, SEAL_FAULTS, simulateSeals } from './bad-sealer.js'
import type { SealFault } from './bad-sealer.js'

/** where the search for the rarest faults begins, to save time */
const SOONEST: Partial<Record<SealFault, number>> = {
  'unvoted-compacted': 395,
  'unvoted-baseBytes': 450,
  'unvoted-dataEnd': 760
}

describe('a master that sends arbitrary seals', () => {
  it("can't take a stream over, or change, trim or lock it unasked", async () => {
    for (let seed = 0; seed < 100; seed++) {
      expect((await simulateSeals(seed)).violation, `seed ${seed}`).to.equal(undefined)
    }
  })

  for (const fault of SEAL_FAULTS) {
    it(`finds the fault ${fault}`, async () => {
      expect(await findSealFault(fault, SOONEST[fault])).to.have.property('violation')
    })
  }
})
