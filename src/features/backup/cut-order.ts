/** The order in which a run of a backup cuts and copies streams. It decides which mixtures of times a restore gets. */
import { kindOf } from '../../chain/index.js'
import { inParallel } from '../../base/in-parallel.js'

/** small requests, which mostly wait for signatures */
const CUTS_CONCURRENTLY = 32
const COPIES_CONCURRENTLY = 4

/** The first two steps return nothing for a stream that is left out. */
export interface RunSteps<Named, Cut, Copy, Catalog> {
  /** Determines where a stream ends in this run. */
  cut(stream: Named): Promise<Cut[]>
  copy(cut: Cut): Promise<Copy[]>
  /** Cuts and copies the catalog. */
  catalog(): Promise<Catalog>
}

/**
 * Cuts the streams of groups and pipelines first, so that the others contain all blocks that these have processed. Cuts
 * the catalog last, after copying, so that it has every recovery in the other streams, and the erasure of all data that
 * the nodes no longer served.
 */
export async function inCutOrder<Named extends { readonly name: string }, Cut, Copy, Catalog> (
  named: readonly Named[],
  steps: RunSteps<Named, Cut, Copy, Catalog>
): Promise<{ readonly streams: Copy[], readonly catalog: Catalog }> {
  const cutAll = async (isInternal: boolean): Promise<Cut[]> => {
    const chosen = named.filter(({ name }) => (kindOf(name).backup !== 'copy') === isInternal)
    return (await inParallel(chosen, CUTS_CONCURRENTLY, async stream => await steps.cut(stream))).flat()
  }
  const cuts = [...await cutAll(true), ...await cutAll(false)]
  const streams = (await inParallel(cuts, COPIES_CONCURRENTLY, async cut => await steps.copy(cut))).flat()

  return { streams, catalog: await steps.catalog() }
}
