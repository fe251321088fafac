import { served } from '../../node/served.js'
import { CopyCensus } from './node/copy-census.js'
import { InheritedReplication } from './node/inherited-replication.js'
import { RedundancyMonitor } from './node/redundancy-monitor.js'
import { REDUNDANCY } from './protocol/calls.js'
import type { StreamId } from '../../chain/index.js'
import type { Feature } from '../../node/feature.js'
import type { NodeFeature } from '../../node/feature-list.js'

export const redundancy: Feature<NodeFeature & { readonly census: CopyCensus }> = {
  name: 'redundancy',
  create (core) {
    const census = new CopyCensus(core)
    const inherited = new InheritedReplication(core)
    // Any client that knows the cluster's id may find the catalog, so the right `find` would protect nothing there.
    // Counting the catalog's copies therefore requires the right to read it.
    const maySee = (caller: string, stream: StreamId): boolean =>
      core.access.may(caller, stream === core.cluster ? 'read' : 'find', { stream })

    return {
      census,
      services: [new RedundancyMonitor({ ...core, census }), inherited],
      protocols: [served(REDUNDANCY, {
        inventory: async streams => census.inventories(streams),
        async countCopies ({ streams, withCatalog }, caller) {
          const asked = withCatalog === true ? [core.cluster, ...streams] : streams
          return await census.count(asked.filter(stream => maySee(caller, stream)))
        }
      })],
      rules: {
        allowance: async ({ descriptor }, changes) =>
          changes.includes('settings') ? await inherited.allowance(descriptor) : {}
      },
      copies: 'none',
      losses: { records: 'unaffected', durability: 'unaffected', stream: 'unaffected' }
    }
  }
}
