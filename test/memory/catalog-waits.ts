/** A catalog at which 5,000 calls have waited in vain for a stream. */
import { idleCatalog } from '../catalog/idle-catalog.js'
import { ManualClock } from '../manual-clock.js'
import { reportGrowth, usedBytes } from './heap.js'

const ROUNDS = 100
const CALLS = 50

const clock = new ManualClock()
const catalog = await idleCatalog(clock)
const before = await usedBytes()
for (let round = 0; round < ROUNDS; round++) {
  const calls = Promise.allSettled(Array.from({ length: CALLS }, async () => await catalog.named('unknown', 1)))
  await clock.advance(1)
  await calls
}
await reportGrowth(before, catalog)
