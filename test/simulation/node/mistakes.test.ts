/** Shows that the simulation can fail. Most changes of a node move the seeds, and then the search takes minutes. */
import { expect } from 'chai'
import { BROKEN_NODES, findBrokenNode, SEEDS_UNTIL_NOTICED, SOONEST } from './broken.js'
import { NodeSimulation } from './simulation.js'

describe('simulated nodes with a mistake', () => {
  for (const mistake of BROKEN_NODES) {
    it(`show it: ${mistake}`, async () => {
      expect(await findBrokenNode(mistake, SOONEST[mistake], SEEDS_UNTIL_NOTICED)).not.to.equal(undefined)
    })
  }

  for (const mistake of ['wanted-drainer', 'counted-leaver'] as const) {
    it(`recover within the shorter time limit without it: ${mistake}`, async () => {
      const { violation } = await new NodeSimulation(SOONEST[mistake], undefined, [], [mistake]).run()

      expect(violation).to.equal(undefined)
    })
  }
})
