/** A cluster of nodes that are processes, which may be killed and stopped. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { IS_WINDOWS } from '../../src/base/platform.js'
import { startTestnet } from '../../src/cli/testnet/testnet.js'
import { initCluster } from '../../src/node/start/cluster-file.js'
import { watchLogFile } from '../node-logs.js'
import { Cluster } from './cluster.js'
import type { Testnet, TestnetNode } from '../../src/cli/testnet/testnet.js'

/** Starts nodes that V8 doesn't optimize: they live for seconds, and that takes a quarter of their CPU time. */
export const UNOPTIMIZED = IS_WINDOWS ? [] : ['sh', '-c', 'exec "$0" --no-opt "$@"']

export interface ProcessOptions {
  /** lets V8 optimize the nodes, for long runs @default false */
  readonly isOptimized?: boolean
  /** a module that each node loads first. Such nodes are optimized, and need a Unix shell @default none */
  readonly preload?: URL
  /** the size of each node's heap. Such nodes are optimized, and need a Unix shell @default that of Node.js */
  readonly heapMiB?: number
  /** returns the zone of node `index` @default none */
  readonly zone?: (index: number) => string
  /** lets the nodes serve Kafka clients @default false */
  readonly hasKafka?: boolean
  /** lets the nodes serve the HTTP API, also to users with passwords @default false */
  readonly hasHttpApi?: boolean
  /** further options of `catenary node` @default none */
  readonly settings?: readonly string[]
}

export class ProcessCluster extends Cluster<TestnetNode> {
  readonly #testnet: Testnet
  readonly #stopWatchingLogs: ReadonlyArray<() => void>

  private constructor (dir: string, testnet: Testnet) {
    super(dir, testnet.nodes)
    this.#testnet = testnet
    this.#stopWatchingLogs = testnet.nodes.map((_, index) =>
      watchLogFile(`node ${index + 1}`, `${this.data(index)}.log`)
    )
  }

  static async start (
    nodes: number,
    { isOptimized = false, preload, heapMiB, zone, hasKafka = false, hasHttpApi = false, settings = [] }:
      ProcessOptions = {}
  ): Promise<ProcessCluster> {
    const dir = await mkdtemp(join(tmpdir(), 'catenary-processes-'))
    const plain = isOptimized ? [] : UNOPTIMIZED
    const flags = [
      ...preload == null ? [] : [`--import "${preload.href}"`],
      ...heapMiB == null ? [] : [`--max-old-space-size=${heapMiB}`]
    ]
    const command = flags.length === 0 ? plain : ['sh', '-c', `exec "$0" ${flags.join(' ')} "$@"`]
    try {
      await initCluster(dir, { nodes, zone, open: true })
      return new ProcessCluster(
        dir,
        await startTestnet({
          nodes,
          data: dir,
          kafka: hasKafka,
          httpApi: hasHttpApi,
          hasUsers: hasHttpApi,
          settings: () => settings,
          command: () => command
        })
      )
    } catch (err) {
      await rm(dir, { recursive: true, force: true })
      throw err
    }
  }

  get nodes (): readonly TestnetNode[] {
    return this.#testnet.nodes
  }

  /** each `HOST:PORT` that serves Kafka clients */
  get kafkaServers (): readonly string[] {
    return this.#testnet.kafkaServers
  }

  /** the URL of each node's HTTP API */
  get httpServers (): readonly string[] {
    return this.#testnet.httpServers
  }

  node (index: number): TestnetNode {
    return this.nodes[index]!
  }

  async startNode (index: number): Promise<TestnetNode> {
    await this.node(index).restart()

    return this.node(index)
  }

  async stopNode (index: number): Promise<void> {
    await this.node(index).kill('SIGTERM')
  }

  protected async stopNodes (): Promise<void> {
    await Promise.all(this.nodes.map(async node => {
      await node.kill('SIGKILL')
    }))
    await this.#testnet.stop()
    this.#stopWatchingLogs.forEach(stop => {
      stop()
    })
  }
}
