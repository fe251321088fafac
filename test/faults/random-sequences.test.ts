/** A short run of `npm run sequences`, and the sequences that have found a fault. */
import { expect } from 'chai'
import { KEPT } from '../sequences/kept.js'
import { sequenceOf } from '../sequences/operations.js'
import { runSequence } from '../sequences/world.js'
import { TEST_SEED } from '../seeds.js'
import type { Sequence } from '../sequences/operations.js'

const RANDOM_SEQUENCES = 3
const OPERATIONS_MAX = 10

describe('sequences of operations', () => {
  for (let seed = TEST_SEED; seed < TEST_SEED + RANDOM_SEQUENCES; seed++) {
    it(`agree with the model: npm run sequences -- --minutes 0 --length ${OPERATIONS_MAX} --seed ${seed}`, async () => {
      await runSequence(await sequenceOf(seed, OPERATIONS_MAX))
    })
  }

  it('run in the same way each time', async () => {
    const sequence: Sequence = {
      nodes: 3,
      partitions: [1],
      operations: [
        { op: 'produce', key: 0, count: 4, largeKib: 1_100, codec: 'zstd', acks: 'all', batch: 3, isInterrupted: true },
        { op: 'restore', archive: true }
      ]
    }
    const timesOfSteps = async (): Promise<number[]> => {
      const times: number[] = []
      await runSequence(sequence, (_operation, _refusal, nowMs) => times.push(nowMs))
      return times
    }

    expect(await timesOfSteps()).to.deep.equal(await timesOfSteps())
  })

  for (const [title, sequence] of Object.entries(KEPT)) {
    it(title, async () => {
      await runSequence(sequence)
    })
  }
})
