/** Adds a copier to the catalog on behalf of a client, whose permissions the caller has checked. */
import { partOf } from './state/catalog-state.js'
import { copierKey, copiers } from './state/copiers.js'
import type { CatalogChange } from '../chain/index.js'
import type { CopierAdded } from '../chain/pb/catalog.pb.js'
import type { CatalogActor } from './catalog.js'

export interface AddCopierOptions {
  readonly catalog: Pick<CatalogActor, 'partitionsOf' | 'state'>
  readonly catalogStream: { catchUp(): Promise<void>, submit(change: CatalogChange): Promise<unknown> }
}

/**
 * Resolves once the catalog has the copier, with all present partitions of its target.
 *
 * @param beforeWrite - is called if a command is needed, and may refuse it by throwing
 */
export async function ensureCopier (
  { catalog, catalogStream }: AddCopierOptions,
  copier: CopierAdded,
  beforeWrite?: () => void
): Promise<void> {
  if (!hasCopier(catalog, copier)) {
    await catalogStream.catchUp()
  }
  if (!hasCopier(catalog, copier)) {
    beforeWrite?.()
    await catalogStream.submit({ copierAdded: copier })
  }
}

function hasCopier (catalog: AddCopierOptions['catalog'], copier: CopierAdded): boolean {
  const { all, targets } = partOf(catalog.state, copiers)
  const partitions = catalog.partitionsOf(copier.target)
  const isWhole = partitions[0]?.stream === copier.target
  const known = all.get(copierKey(copier))
  const hasProducers = known != null && (known.usedProducers ?? 0) >= (copier.usedProducers ?? 0)

  return hasProducers && (!isWhole || partitions.every(({ stream }) => targets.has(stream)))
}
