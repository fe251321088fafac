/** Runs further seeds of the simulation of erasures. `CATENARY_TEST_SEED` selects other ones. */
import { TEST_SEED } from '../../seeds.js'
import { ErasureSimulation } from './erasure-simulation.js'

const SEEDS = 6

describe('the simulation of erasures', () => {
  for (let seed = SEEDS * TEST_SEED; seed < SEEDS * (TEST_SEED + 1); seed++) {
    it(`finds no data of a done erasure, and every erasure ends: seed ${seed}`, async () => {
      const trace: string[] = []
      await new ErasureSimulation(seed, line => trace.push(line)).run().catch((cause: unknown) => {
        throw new Error(`The run has failed after these steps:\n${trace.join('\n')}`, { cause })
      })
    })
  }
})
