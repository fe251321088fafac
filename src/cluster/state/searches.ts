/**
 * What the searches of erasures have covered. A search only sees the records that a stream still serves. The others are
 * unsearched, and an erasure isn't done until they are deleted as a whole, because the catalog must not keep the key
 * that was searched for. Erasures and the nodes' searches for copies add to this module.
 */
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import { stepsModule, withStep } from './steps.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { Step, StepsByStream } from './steps.js'

/** for each stream, the searches that are due. A step's value is the first height that its searches could see */
export const searches = stepsModule('searches')

/** Records a search that became due at a height in the catalog. */
export function addSearch (part: StepsByStream, stream: StreamId, due: Height, searchedFrom: Height): void {
  // A removed stream that can be searched is back, and its kept records must no longer count as unsearched.
  const earlier = (part.get(stream) ?? []).map(step =>
    step.value === NOTHING_SEARCHED ? { ...step, value: searchedFrom } : step
  )
  part.set(stream, withStep(earlier, due, searchedFrom, Math.max))
}

/** Returns the height below which any of these searches saw no records; 0 if they have seen all. */
export function unsearchedBelow (steps: readonly Step[]): Height {
  return Math.max(0, ...steps.map(({ value }) => value))
}
