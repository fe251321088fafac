/** The seed of virtual clusters and of property tests. It is fixed, unless `CATENARY_TEST_SEED` is set. */
import { randomInt } from 'node:crypto'

const SEED_MAX = 2 ** 31 - 1

function seedOf (text = '1'): number {
  if (text === 'random') {
    return randomInt(SEED_MAX)
  }
  if (!/^\d+$/.test(text) || Number(text) > SEED_MAX) {
    throw new Error(`CATENARY_TEST_SEED must be "random" or a whole number up to ${SEED_MAX}, but is "${text}"`)
  }

  return Number(text)
}

export const TEST_SEED = seedOf(process.env.CATENARY_TEST_SEED)
