/** Runs the simulation of one erasure in a graph of streams. `CATENARY_TEST_SEED` selects other seeds. */
import { TEST_SEED } from '../../seeds.js'
import { GraphSimulation } from './graph-simulation.js'

const SEEDS = 20

describe('an erasure in a random graph of streams', () => {
  for (let seed = SEEDS * TEST_SEED; seed < SEEDS * (TEST_SEED + 1); seed++) {
    it(`leaves no data once it is done, and ends: seed ${seed}`, async () => {
      const trace: string[] = []
      await new GraphSimulation(seed, line => trace.push(line)).run().catch((cause: unknown) => {
        throw new Error(`The run has failed after these steps:\n${trace.join('\n')}`, { cause })
      })
    })
  }
})
