/**
 * Shrinks a failing sequence. fast-check would first shrink each number of each operation, which takes hundreds of
 * runs. Leaving out operations and conditions gains far more from each run.
 */
import type { Operation, Sequence } from './operations.js'

/** the optional fields of operations */
const EXTRAS = ['busy', 'slow', 'quota', 'largeKib', 'isInterrupted', 'isLong']

/** Returns the shortest and plainest sequence that it finds for which `fails` returns true. */
export async function shrink (failing: Sequence, fails: (sequence: Sequence) => Promise<boolean>): Promise<Sequence> {
  let best = failing
  const tryWith = async (change: Partial<Sequence>): Promise<void> => {
    const changed = { ...best, ...change }
    if (JSON.stringify(changed) !== JSON.stringify(best) && await fails(changed)) {
      best = changed
    }
  }

  for (let count = Math.ceil(best.operations.length / 2); count >= 1; count = Math.floor(count / 2)) {
    for (let end = best.operations.length; end >= count; end -= count) {
      await tryWith({ operations: best.operations.toSpliced(end - count, count) })
    }
  }
  for (const index of best.operations.keys()) {
    for (const extra of EXTRAS) {
      const operation = best.operations[index]!
      const fields = Object.entries(operation)
      const plainer = Object.fromEntries(fields.filter(([name]) => name !== extra)) as Operation
      const changed = { operations: best.operations.with(index, plainer) }
      const isUnused = fields.some(([name, value]) => name === extra && (value === false || value === 0))
      if (isUnused) {
        best = { ...best, ...changed }
      } else {
        await tryWith(changed)
      }
    }
  }
  await tryWith({ partitions: best.partitions.map(() => 1) })

  return best
}
