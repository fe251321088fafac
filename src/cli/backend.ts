import type { KafkaDefaultsOptions } from '../client/admin/cluster.js'
import type { CatalogPlace, Client, Trust } from '../api/surface.js'
import type { NodeArguments } from '../node/start/options.js'
import type { ClusterInitArguments } from './options/layout.js'
import type { Output, Terminal } from './output/terminal.js'

export interface TestnetArguments {
  /** @default 3 */
  readonly nodes?: number
  readonly data?: string
  /** run a demo instead, which appends the lines of `input` */
  readonly demo: boolean
  readonly input?: string
  /** also serve the console */
  readonly console: boolean
  /** also enable an archive */
  readonly archive: boolean
  /** serve Kafka clients, too */
  readonly kafka: boolean
  /** changes the cluster's defaults for topics */
  readonly kafkaDefaults?: KafkaDefaultsOptions
  /** the origins whose pages may use the HTTP API */
  readonly httpApiOrigins?: readonly string[]
}

/** The operations that a command line runs on. */
export interface Backend {
  version(): Promise<string>
  /**
   * @param options.timeoutMs - how long a call may keep trying @default the client's own default
   * @param options.catalog - known position of the cluster's catalog
   * @param options.credential - credential issued by another key
   * @param options.isBulk - the command transfers much data
   * @param options.isBackground - other work comes first
   */
  connect(
    peers: readonly string[],
    keyFile: string | undefined,
    options: {
      readonly timeoutMs?: number,
      readonly zone?: string,
      readonly trust?: Trust,
      readonly trustKeys?: readonly string[],
      readonly catalog?: CatalogPlace,
      readonly credential?: string,
      readonly isBulk?: boolean,
      readonly isBackground?: boolean
    }
  ): Promise<Client>
  testnet(options: TestnetArguments, terminal: Terminal, output: Output): Promise<void>
  initCluster(options: ClusterInitArguments, terminal: Terminal, output: Output): Promise<void>
  runNode(
    options: NodeArguments & { readonly trustKeys?: readonly string[] },
    terminal: Terminal,
    output: Output
  ): Promise<void>
}
