import { ErasureSimulation } from './erasure-simulation.js'

describe('the simulation of erasures', () => {
  for (const seed of [5, 13]) {
    it(`finds no data of a done erasure, and every erasure ends: seed ${seed}`, async () => {
      await new ErasureSimulation(seed).run()
    })
  }
})
