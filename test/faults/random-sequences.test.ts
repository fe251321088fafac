/** A short run of `npm run sequences`, and the sequences that have found a fault. */
import fc from 'fast-check'
import { KEPT } from '../sequences/kept.js'
import { sequences } from '../sequences/operations.js'
import { runSequence } from '../sequences/world.js'

describe('sequences of operations', () => {
  it('agree with the model if they are random', async () => {
    const property = fc.asyncProperty(sequences(10), async sequence => await runSequence(sequence))
    // a fixed seed keeps the gate repeatable, and shrinking is left to the script
    await fc.assert(property, { seed: 1, numRuns: 2, unbiased: true, endOnFailure: true })
  })

  for (const [title, sequence] of Object.entries(KEPT)) {
    it(title, async () => {
      await runSequence(sequence)
    })
  }
})
