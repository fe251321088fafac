import { REDUNDANCY } from '../../protocols/redundancy/calls.js'
import { served } from '../served.js'
import type { Access } from '../../access/access.js'
import type { StreamId } from '../../chain/index.js'
import type { CatalogActor } from '../../cluster/catalog.js'
import type { CopyCensus } from '../../cluster/census/copy-census.js'
import type { CatalogStream } from '../components/catalog-stream.js'
import type { Served } from '../served.js'

export interface CensusServiceOptions {
  readonly cluster: StreamId
  readonly census: CopyCensus
  readonly access: Pick<Access, 'may'>
  readonly catalog: Pick<CatalogActor, 'allStreams' | 'isPurged'>
  readonly catalogStream: Pick<CatalogStream, 'recheck'>
}

/** Returns the protocol with which nodes and clients count the copies of streams. */
export function servedCensus ({ cluster, census, access, catalog, catalogStream }: CensusServiceOptions): Served {
  // Any client that knows the cluster's id may find the catalog, so the right `find` would protect nothing there.
  // Counting the catalog's copies therefore requires the right to read it.
  const maySee = (caller: string, stream: StreamId): boolean =>
    access.may(caller, stream === cluster ? 'read' : 'find', { stream })
  const isKnown = (stream: StreamId): boolean => catalog.allStreams.byId.has(stream) || catalog.isPurged(stream)

  return served(REDUNDANCY, {
    inventory: async request => await census.inventories(request),
    async countCopies ({ streams, withCatalog }, caller) {
      // This node may be behind in the catalog, and a count without a stream would hide that the stream lacks copies.
      if (!streams.every(stream => stream === cluster || isKnown(stream))) {
        await catalogStream.recheck()
      }
      const asked = withCatalog === true ? [cluster, ...streams] : streams
      return await census.count(asked.filter(stream => maySee(caller, stream)))
    },
    countWithout: async request => await census.pageWithout(request)
  })
}
