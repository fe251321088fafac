/**
 * All components of a node's core. Each of them gets this object, and declares the part that it uses, so that it
 * depends neither on this file nor on the others. They use one another only after all have been created.
 */
import { Access } from '../access/access.js'
import { DirectoryActor } from '../actors/directory-actor.js'
import { ForkWatch } from '../actors/shard/fork-watch.js'
import { CatalogActor } from '../cluster/catalog.js'
import { MemberSync } from '../cluster/membership.js'
import { Removal } from '../cluster/removal.js'
import { StreamQuota } from '../cluster/stream-quota.js'
import { Takeover } from '../cluster/takeover.js'
import { ANNOUNCE_INTERVAL_MS, PUT_AGAIN_MS } from '../directory/directory.js'
import { StreamExistenceCache } from '../directory/stream-existence-cache.js'
import { Admission } from '../protocols/wire/admission.js'
import { CatalogStream } from './components/catalog-stream.js'
import { createDirectory } from './components/create-directory.js'
import { DataDirGenerations } from './components/data-dir-generations.js'
import { guardOf } from './components/guard.js'
import { InvalidDataLog } from './components/invalid-data-log.js'
import { clientOf } from './local-connector.js'
import { networkPeers } from './components/node-peers.js'
import { createGate, createHub } from './protocols.js'
import { NodeAdminService } from './services/admin-service.js'
import { EvictedProducers } from './services/evicted-producers.js'
import { NodeAppendService } from './services/append-service.js'
import { NodeDirectoryService } from './services/directory-service.js'
import { findMaster } from './services/find-master.js'
import { NodeObserveService } from './services/observe-service.js'
import { NodeReadService } from './services/read-service.js'
import { NodeRecoverService } from './services/recover-service.js'
import { ChangeQuota } from './services/change-quota.js'
import { StreamCreator } from './services/stream-creator.js'
import { StopCheck } from './services/stop-check.js'
import { tracedAppends } from './services/traced-appends.js'
import { ShardRuntime } from './shard-runtime.js'
import { ErasureReporter } from './erasure/erasure-reporter.js'
import { ErasureWatch } from './erasure/erasure-watch.js'
import { MissedTrims } from './erasure/missed-trims.js'
import { CoreClient } from '../client/core-client.js'
import { CellRoster } from '../cluster/cell-roster.js'
import { CatchUpGate } from './components/catch-up-gate.js'
import { SavedProducers } from './services/saved-producers.js'
import { CopyCensus } from '../cluster/census/copy-census.js'
import { servedCensus } from './services/census-service.js'
import type { Logger } from '../base/log.js'
import type { Tracer } from '../base/tracer.js'
import type { StreamId } from '../chain/index.js'
import type { MemberList } from '../cluster/member-list.js'
import type { Directory } from '../directory/directory.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { ReplicateHub } from '../protocols/replicate/hub.js'
import type { Guard } from '../protocols/wire/calls.js'
import type { Gate } from '../protocols/wire/gate.js'
import type { Network } from '../protocols/wire/network.js'
import type { ClusterFile } from './start/cluster-file.js'
import type { NodeServices } from './local-connector.js'
import type { HostPorts, NodeParts } from './node-parts.js'
import type { NodePeers } from './components/node-peers.js'
import type { ClusterLevel } from '../base/level.js'
import type { Served } from './served.js'

export class NodeRuntime extends ShardRuntime {
  readonly clusterFile: ClusterFile
  /** id of the cluster, which is that of its catalog */
  readonly cluster: StreamId
  readonly nodeName: string | undefined
  readonly members: MemberList
  readonly host: HostPorts
  readonly network: Network
  readonly logger: (name: string) => Logger
  readonly tracer: Tracer | undefined
  /** each `HOST:PORT` at which features serve clients that don't speak libp2p */
  readonly listeners: readonly string[]
  readonly operatorKeyFile: NodeParts['operatorKeyFile']
  readonly loadWatch: NodeParts['loadWatch']
  readonly recentLines: NodeParts['recentLines']
  readonly metricHistory: NodeParts['metricHistory']
  /** of this process */
  readonly startId: string

  readonly generations: DataDirGenerations
  readonly admission: Admission
  readonly clusterLevel: ClusterLevel
  readonly gate: Gate
  readonly hub: ReplicateHub
  readonly peers: NodePeers
  readonly certificateVerifier: ForkWatch

  readonly catalog: CatalogActor
  readonly catalogStream: CatalogStream
  readonly catchUpGate: CatchUpGate
  readonly membership: MemberSync
  readonly takeover: Takeover
  readonly cellRoster: CellRoster
  readonly removal: Removal
  readonly erasureReporter: ErasureReporter
  readonly erasureWatch: ErasureWatch
  readonly quota: StreamQuota
  readonly access: Access

  readonly directory: Directory
  readonly directoryActor: DirectoryActor
  readonly existence: StreamExistenceCache

  readonly changeQuota: ChangeQuota
  readonly creator: StreamCreator
  readonly guard: Guard
  readonly readService: NodeReadService
  readonly evictedProducers: EvictedProducers
  readonly savedProducers: SavedProducers
  readonly services: NodeServices
  readonly invalidData: InvalidDataLog
  readonly census: CopyCensus
  readonly censusProtocol: Served
  readonly stopCheck: StopCheck
  /** the node's own client */
  readonly client: CoreClient

  constructor (parts: NodeParts, listeners: readonly string[]) {
    super({ ...parts, log: parts.logger('node') })
    this.clusterFile = parts.cluster
    this.cluster = parts.cluster.cluster
    this.nodeName = parts.name
    this.members = parts.members
    this.host = parts.host
    this.network = parts.network
    this.logger = parts.logger
    this.tracer = parts.tracer
    this.listeners = listeners
    this.operatorKeyFile = parts.operatorKeyFile
    this.loadWatch = parts.loadWatch
    this.recentLines = parts.recentLines
    this.metricHistory = parts.metricHistory
    this.startId = this.clock.randomHex(16)

    this.catalog = new CatalogActor(this)
    this.clusterLevel = { catalog: this.catalog, recheck: async () => await this.catalogStream.recheck() }
    this.generations = new DataDirGenerations(this)
    this.admission = new Admission(this)
    this.gate = createGate(this)
    this.hub = createHub(this)
    this.peers = networkPeers(this)
    this.certificateVerifier = new ForkWatch(this)

    this.catalogStream = new CatalogStream(this)
    this.catchUpGate = new CatchUpGate(this)
    this.membership = new MemberSync(this)
    this.takeover = new Takeover(this)
    this.cellRoster = new CellRoster(this)
    this.removal = new Removal(this)
    this.eraser.addPlace(new MissedTrims(this))
    this.erasureReporter = new ErasureReporter(this)
    this.erasureWatch = new ErasureWatch(this)
    this.quota = new StreamQuota(this)
    this.access = new Access(this)

    this.directory = createDirectory(this)
    this.directoryActor = new DirectoryActor(this, {
      announceIntervalMs: ANNOUNCE_INTERVAL_MS,
      putAgainMs: PUT_AGAIN_MS
    })
    this.existence = new StreamExistenceCache(this)

    this.changeQuota = new ChangeQuota(this)
    this.creator = new StreamCreator(this)
    this.guard = guardOf(this)
    this.readService = new NodeReadService(this)
    this.savedProducers = new SavedProducers(this)
    this.evictedProducers = new EvictedProducers(this)
    this.services = {
      append: tracedAppends(this.tracer, new NodeAppendService(this)),
      read: this.readService,
      directory: new NodeDirectoryService(this),
      admin: new NodeAdminService(this),
      recover: new NodeRecoverService(this),
      observe: new NodeObserveService(this)
    }
    this.census = new CopyCensus(this)
    this.censusProtocol = servedCensus(this)
    this.stopCheck = new StopCheck(this)
    this.invalidData = new InvalidDataLog(this)
    this.client = clientOf(CoreClient, this, true)
    this.events.on('stream:purged', stream => this.client.forget(stream))
  }

  /** Returns the known addresses of a node. */
  readonly addressesOf = (peer: string): readonly string[] =>
    this.members.has(peer) ? this.members.addressesOf(peer) : this.directory.addressesOf(peer)

  /** Finds a stream's master on behalf of a peer that wants to write. Rejects if the stream is unknown. */
  readonly findMaster = async (stream: StreamId, peer: string): Promise<PeerAddresses | undefined> =>
    await findMaster(stream, peer, this)
}
