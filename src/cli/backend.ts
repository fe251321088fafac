import type { CatalogPlace, Client, Trust } from '../client/index.js'
import type { FirstPeersOptions } from '../node/first-peers.js'
import type { CertificateFiles } from '../kafka/certificate-files.js'
import type { LogLevel } from '../observe/levels.js'
import type { ClusterInitArguments } from './layout.js'
import type { Output, Terminal } from './terminal.js'

export interface TestnetArguments {
  /** @default 3 */
  readonly nodes?: number
  readonly data?: string
  /** run a demo instead, which appends the lines of `input` */
  readonly demo: boolean
  readonly input?: string
  /** also serve the console */
  readonly console: boolean
  /** serve Kafka clients, too */
  readonly kafka: boolean
}

/** How a node is started. */
export interface NodeArguments {
  readonly cluster?: string
  readonly data: string
  readonly name?: string
  readonly init: boolean
  readonly join?: string
  /** how many nodes create a cluster together, or their names */
  readonly expect?: number | readonly string[]
  readonly firstPeers: FirstPeersOptions
  readonly zone?: string
  readonly operator?: string
  readonly listen?: readonly string[]
  readonly announce?: readonly string[]
  /** the data directory may be empty but for its key: it is created again */
  readonly newDirectory: boolean
  /** shards whose epochs are used up get lower ones */
  readonly lowerEpochs: boolean
  readonly scrubPeriodMs: number
  readonly repairDelayMs: number
  readonly repairBytesPerSecond: number
  readonly lostAfterMs: number
  readonly trimDelayMs: number
  /** address that serves health and metrics */
  readonly http?: string
  /** addresses that serve Kafka clients */
  readonly kafka?: readonly string[]
  readonly kafkaCertificate?: CertificateFiles
  /** address that serves the web console, and host names under which it may be opened */
  readonly console?: string
  readonly consoleHosts?: readonly string[]
  readonly consoleDashboard?: string
  readonly log: 'text' | 'json'
  readonly logLevel: LogLevel
}

/** The operations that a command line runs on. */
export interface Backend {
  version(): Promise<string>
  /**
   * @param options.timeoutMs - how long a call may keep trying @default the client's own default
   * @param options.catalog - known position of the cluster's catalog
   * @param options.credential - credential issued by another key
   * @param options.isBackground - the command transfers much data, and other work comes first
   */
  connect(
    peers: readonly string[],
    keyFile: string | undefined,
    options: {
      readonly timeoutMs?: number,
      readonly trust?: Trust,
      readonly catalog?: CatalogPlace,
      readonly credential?: string,
      readonly isBackground?: boolean
    }
  ): Promise<Client>
  testnet(options: TestnetArguments, terminal: Terminal, output: Output): Promise<void>
  initCluster(options: ClusterInitArguments, terminal: Terminal, output: Output): Promise<void>
  runNode(options: NodeArguments, terminal: Terminal, output: Output): Promise<void>
}
