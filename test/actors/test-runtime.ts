/** A node's shards with ports of a test in place of the network and the catalog. */
import { ShardRuntime } from '../../src/node/shard-runtime.js'
import { firstSegment } from '../../src/chain/index.js'
import type { CertificateVerifier, ShardCatalog, ShardPeers } from '../../src/actors/ports.js'
import type { StreamId } from '../../src/chain/index.js'
import type { ShardParts } from '../../src/node/shard-runtime.js'

export interface TestRuntimeOptions extends ShardParts {
  readonly peers: ShardPeers
  readonly catalog?: Partial<ShardCatalog>
  readonly certificateVerifier?: CertificateVerifier
  readonly cluster?: StreamId | undefined
}

export class TestRuntime extends ShardRuntime {
  readonly peers: ShardPeers
  readonly catalog: ShardCatalog
  readonly certificateVerifier: CertificateVerifier
  readonly catalogStream = { catchUp: async (): Promise<void> => {}, isRead: false }
  readonly access = { may: (): boolean => true }
  readonly quota = undefined
  readonly cluster: StreamId | undefined

  constructor (options: TestRuntimeOptions) {
    super(options)
    // days pass in a moment, which other nodes would find implausible
    Object.assign(this.clock, { nowMicros: () => options.clock.nowMicros() })
    this.peers = options.peers
    this.catalog = {
      authorise: async () => {},
      genesisOf: () => undefined,
      firstSegmentOf: stream => {
        const genesisBytes = this.catalog.genesisOf(stream)
        return genesisBytes && firstSegment(genesisBytes)
      },
      whyGone: () => undefined,
      awaitsRestore: () => false,
      isPurged: () => false,
      removedAt: () => undefined,
      isBeforeReturn: () => false,
      partitionCount: () => 1,
      assignedTo: () => undefined,
      isLockOrdered: () => false,
      lastRecoveryOf: () => undefined,
      checkSeal: () => {},
      recoveryKeys: [],
      end: 0,
      level: 1,
      lastDue: new Map(),
      companionOf: () => undefined,
      erasedIn: () => [],
      firstErasedIn: () => undefined,
      lastDueOf: () => undefined,
      unsearchedBelow: () => 0,
      archivedBelow: () => 0,
      ...options.catalog
    }
    this.certificateVerifier = options.certificateVerifier ?? { verify: options.verify, checkForFork: async () => {} }
    this.cluster = options.cluster
  }
}
