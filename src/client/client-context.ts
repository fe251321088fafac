import type { Calls } from './calls.js'
import type { ResolvedClientOptions } from './options.js'
import type { NodeConnector } from './ports.js'
import type { ProvenSegments } from './read/proven-segments.js'
import type { MajorityVotes } from './routing/majority-votes.js'
import type { MasterFinder } from './routing/master-finder.js'
import type { MetadataCache } from './routing/metadata-cache.js'
import type { Router } from './routing/router.js'

/** The parts of a client that its streams, groups and administration share. */
export interface ClientContext {
  readonly connector: NodeConnector
  readonly metadata: MetadataCache
  readonly masters: MasterFinder
  readonly router: Router
  readonly proven: ProvenSegments
  readonly votes: MajorityVotes
  readonly calls: Calls
  readonly options: ResolvedClientOptions
}
