/** The environment of a node: real components, or the simulator's. */
import type { LoadWatch } from './components/load-watch.js'
import type { MaintenanceOptions } from '../actors/ports.js'
import type { Clock } from '../base/clock.js'
import type { Logger } from '../base/log.js'
import type { Meter } from '../base/meter.js'
import type { Tracer } from '../base/tracer.js'
import type { Signer, VerifySignature } from '../chain/index.js'
import type { MemberList } from '../cluster/member-list.js'
import type { ContentDirectory, News } from '../directory/ports.js'
import type { PeerAddresses } from '../protocols/directory/service.js'
import type { GateOptions } from '../protocols/wire/gate.js'
import type { Network } from '../protocols/wire/network.js'
import type { MetricHistory } from '../observe/metric-history.js'
import type { RecentLines } from '../observe/recent-lines.js'
import type { Storage } from '../storage/segment-store.js'
import type { ClusterFile } from './start/cluster-file.js'
import type { ReplicateHub } from '../protocols/replicate/hub.js'
import type { IdleMemoryOptions } from './components/idle-memory.js'
import type { RuntimeOptions } from './start/options.js'
import type { Service } from './service-list.js'

/** A node's network. */
export interface HostPorts {
  readonly protocols: GateOptions['libp2p']
  readonly content?: ContentDirectory
  readonly news?: News
  /** counts rejected peers */
  readonly refusals?: GateOptions['refusals']
  /** called each time that a peer violates a protocol */
  readonly offended?: GateOptions['onOffence']
  readonly sharedAddressOf?: GateOptions['sharedAddressOf']
  /** multiaddrs of this node, with its peer id; empty before `start` */
  addresses(): string[]
  /** peer ids of the connected peers */
  connected(): string[]
  /** Saves addresses for later connections. */
  remember(peer: PeerAddresses): Promise<void>
  start(): Promise<void>
  stop(): Promise<void>
}

/** The components that a node uses. It closes the storage and stops the host. */
export interface NodeParts {
  readonly cluster: ClusterFile
  /** the node's new name @default it keeps the one in the catalog */
  readonly name?: string
  readonly members: MemberList
  readonly storage: Storage
  readonly signer: Signer
  readonly verify: VerifySignature
  readonly clock: Clock
  readonly network: Network
  readonly host: HostPorts
  readonly maintenance?: MaintenanceOptions
  /** @default the defaults */
  readonly nodeOptions?: Partial<RuntimeOptions>
  /** returns a logger with this name */
  readonly logger: (name: string) => Logger
  /** the newest lines of the log, for observers @default none */
  readonly recentLines?: RecentLines
  /** the last hour of the metrics, for observers. It must also be the `meter` @default none */
  readonly metricHistory?: MetricHistory
  /** returns the path of an operator's key in the data directory, if there is one */
  readonly operatorKeyFile?: () => Promise<string | undefined>
  /** @default the status has no load */
  readonly loadWatch?: Pick<LoadWatch, 'load'>
  /** @default no metrics */
  readonly meter?: Meter
  /** @default no traces */
  readonly tracer?: Tracer
  /** serves health checks and metrics from before the node starts until it has stopped */
  readonly endpoint?: Service & { readonly url: string | undefined }
  /** additional services that run while the node serves requests @default none */
  readonly beside?: (runtime: IdleMemoryOptions & { readonly hub: ReplicateHub }) => readonly Service[]
}
