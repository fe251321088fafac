import { nextTurn } from '../../base/clock.js'
import type { Clock } from '../../base/clock.js'

/** A simple loop over this many items takes less than a millisecond. */
export const ITEMS_PER_STEP = 32_768

/** Calls `work` for consecutive parts of the items from 0 to `count`, and lets other work run between the calls. */
export async function inSteps (
  count: number,
  clock: Pick<Clock, 'defer'>,
  work: (from: number, to: number) => void
): Promise<void> {
  for (let from = 0; from < count; from += ITEMS_PER_STEP) {
    if (from > 0) {
      await nextTurn(clock)
    }
    work(from, Math.min(count, from + ITEMS_PER_STEP))
  }
}
