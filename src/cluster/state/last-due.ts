import { partOf } from './catalog-state.js'
import { erasures } from './erasures.js'
import { searches } from './searches.js'
import type { Height, StreamId } from '../../chain/index.js'
import type { CatalogState } from './catalog-state.js'

/**
 * Returns, for each stream with erasures, the last height in the catalog at which something became due in it. That may
 * be a search that has found nothing, because its unsearched records have to be deleted too.
 */
export function lastDueIn (state: CatalogState): Map<StreamId, Height> {
  const lastDue = new Map(partOf(state, erasures).lastDue)
  for (const [stream, steps] of partOf(state, searches)) {
    lastDue.set(stream, Math.max(lastDue.get(stream) ?? 0, steps.at(-1)!.last))
  }

  return lastDue
}
