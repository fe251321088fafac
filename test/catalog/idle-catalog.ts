import { Events } from '../../src/base/events.js'
import { CatalogActor } from '../../src/cluster/catalog.js'
import { MapValues } from '../fuzz/map-values.js'
import { memoryLog } from '../actors/fixtures.js'
import { verifySignature } from '../chain/examples.js'
import { catalogGenesis } from './commands.js'
import type { Clock } from '../../src/base/clock.js'
import type { CatalogEvents } from '../../src/cluster/catalog.js'

/** Returns the catalog of a new cluster, which never gets a block. */
export async function idleCatalog (clock: Clock, events = new Events<CatalogEvents>()): Promise<CatalogActor> {
  const catalog = new CatalogActor({
    clusterFile: { genesisBytes: catalogGenesis() },
    catalogStream: { async *follow () {}, snapshot: async () => undefined },
    events,
    storage: { erasedPages: new MapValues(), getValue: async () => undefined, putValue: async () => {} },
    verify: verifySignature,
    clock,
    logger: memoryLog
  })
  await catalog.load()

  return catalog
}
