/**
 * What the searches of erasures have covered. A search only sees the records that a stream still serves. The others are
 * unsearched, and an erasure isn't done until they are deleted as a whole, because the catalog must not keep the key
 * that was searched for. Erasures and the nodes' searches for copies add to this module.
 */
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import { restores } from './restores.js'
import { stepsModule, withStep } from './steps.js'
import { streams } from './streams.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { ApplyContext } from './catalog-module.js'
import type { Step } from './steps.js'

/** for each stream, the searches that are due. A step's value is the first height that its searches could see */
export const searches = stepsModule('searches')

/** Records a search that becomes due with the present command. It may have been made long before. */
export function addSearch (stream: StreamId, searchedFrom: Height, context: ApplyContext): void {
  const part = context.part(searches)
  let earlier = part.get(stream) ?? []
  // The searches of a removed stream have to be repeated once it is back, so they no longer stand for all its records.
  if (isInUse(stream, context)) {
    earlier = earlier.map(step => step.value === NOTHING_SEARCHED ? { ...step, value: searchedFrom } : step)
  }
  part.set(stream, withStep(earlier, context.height, searchedFrom, Math.max))
}

/** Returns false if a stream is removed or purged, or waits for a restore. */
export function isInUse (stream: StreamId, { part }: ApplyContext): boolean {
  const named = part(streams).byId.get(stream)

  return named != null && named.purgeAt == null && !part(restores).has(stream)
}

/** Returns the height below which any of these searches saw no records; 0 if they have seen all. */
export function unsearchedBelow (steps: readonly Step[]): Height {
  return Math.max(0, ...steps.map(({ value }) => value))
}
