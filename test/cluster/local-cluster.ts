/** A cluster of nodes in this process: real libp2p, real files, in a folder of its own. */
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { LEVEL_MAX } from '../../src/base/level.js'
import { formatCluster } from '../../src/cluster/members.js'
import { freePorts } from '../../src/node/start/free-ports.js'
import { CLUSTER_FILE, clusterOf, initNodes, readClusterFile } from '../../src/node/start/cluster-file.js'
import { createNode } from '../../src/api/node/create-node.js'
import { restoreCluster } from '../../src/features/backup/node/restore-cluster.js'
import { loadKey, makeKey, OPERATOR_KEY_FILE, peerIdOf, signerOf } from '../../src/transport/keys.js'
import { keepLogLine } from '../node-logs.js'
import { patienceMs } from '../patience.js'
import { Cluster } from './cluster.js'
import type { Client } from '../../src/api/surface.js'
import type { ConnectOptions } from '../../src/api/connect.js'
import type { ClusterFile } from '../../src/node/start/cluster-file.js'
import type { NodeOptions } from '../../src/node/start/options.js'
import type { Node } from '../../src/api/node/create-node.js'

export type LocalOptions =
  Partial<
    Pick<
      NodeOptions,
      | 'archive'
      | 'dht'
      | 'firstPeers'
      | 'gossip'
      | 'metrics'
      | 'httpApiHosts'
      | 'httpApiOrigins'
      | 'httpApiProxies'
      | 'tlsCertificate'
      | 'tlsClientCa'
      | 'tlsClientName'
      | 'kafkaMechanisms'
      | 'oauth'
      | 'kafkaRequireTls'
      | 'passwordSecret'
      | 'onLog'
      | 'repairBytesPerSecond'
      | 'repairDelayMs'
      | 'trimDelayMs'
    >
  > &
  {
    /** room of node `index` */
    readonly diskSpaceBytes?: (index: number) => number | undefined,
    /** failure domain of node `index` */
    readonly zone?: (index: number) => string,
    /** port of 127.0.0.1 at which each node serves Kafka clients @default none */
    readonly kafkaPorts?: readonly number[],
    /** port of 127.0.0.1 at which each node serves the HTTP API @default none */
    readonly httpPorts?: readonly number[],
    /** gives all nodes the folder `archive` in the cluster's directory @default false */
    readonly hasArchive?: boolean,
    /** only the operator has permissions @default all clients have all permissions */
    readonly closed?: boolean
  }

export class LocalCluster extends Cluster<Node> {
  readonly file: ClusterFile
  readonly #options: LocalOptions
  readonly #nodes = new Map<number, Node>()

  private constructor (dir: string, file: ClusterFile, options: LocalOptions) {
    super(dir, file.nodes)
    this.file = file
    this.#options = options
  }

  static async start (
    count: number,
    options: LocalOptions = {}
  ): Promise<LocalCluster> {
    const dir = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
    await initNodes(dir, { nodes: count, zone: options.zone, hasOperatorKey: true }, async nodes => {
      const operator = peerIdOf(await makeKey(join(dir, OPERATOR_KEY_FILE)))
      return clusterOf(nodes, Date.now() * 1000, {
        operators: [operator],
        open: options.closed !== true,
        level: LEVEL_MAX
      })
    })

    return await LocalCluster.#run(dir, options)
  }

  /**
   * Starts new nodes with the catalog of a backup.
   *
   * @param options - `keyFile`: a recovery key, which `operator` then uses @default a new key, as in a drill
   */
  static async restore (
    backup: string,
    count: number,
    { keyFile, run, ...options }: LocalOptions & { readonly keyFile?: string, readonly run?: number } = {}
  ): Promise<LocalCluster> {
    const dir = await mkdtemp(join(tmpdir(), 'catenary-cluster-'))
    const recoveryKey = keyFile == null ? 'new' : signerOf(await loadKey(keyFile))
    await restoreCluster(dir, { backup, run, nodes: count, zone: options.zone, recoveryKey }).catch(
      async (err: unknown) => {
        await rm(dir, { recursive: true })
        throw err
      }
    )
    if (keyFile != null) {
      await copyFile(keyFile, join(dir, OPERATOR_KEY_FILE))
    }

    return await LocalCluster.#run(dir, options)
  }

  /** Starts the nodes of an existing directory on other ports. It is deleted when the cluster stops. */
  static async open (dir: string, options: LocalOptions = {}): Promise<LocalCluster> {
    const file = await readClusterFile(join(dir, CLUSTER_FILE))
    const ports = await freePorts(file.nodes.length)
    const nodes = file.nodes.map((node, index) => ({
      ...node,
      addresses: [`/ip4/127.0.0.1/tcp/${ports[index]}/p2p/${node.peerId}`]
    }))
    await writeFile(join(dir, CLUSTER_FILE), formatCluster({ ...file, nodes }))

    // the catalog still has the former addresses
    return await LocalCluster.#run(dir, { ...options, firstPeers: { sources: nodes.flatMap(node => node.addresses) } })
  }

  static async #run (dir: string, options: LocalOptions): Promise<LocalCluster> {
    const cluster = new LocalCluster(dir, await readClusterFile(join(dir, CLUSTER_FILE)), options)
    try {
      await Promise.all(cluster.file.nodes.map(async (_, index) => {
        await cluster.startNode(index)
      }))
    } catch (err) {
      await cluster.stop()
      throw err
    }

    return cluster
  }

  node (index: number): Node {
    return this.#nodes.get(index)!
  }

  async startNode (index: number, options: Partial<NodeOptions> = {}): Promise<Node> {
    const { diskSpaceBytes, kafkaPorts, httpPorts, hasArchive, closed: _, zone: __, ...shared } = this.#options
    const kafka = kafkaPorts == null ? undefined : [`${kafkaPorts[index]}`]
    const onLog = options.onLog ?? shared.onLog
    const node = await createNode({
      cluster: this.file,
      data: this.data(index),
      diskSpaceBytes: diskSpaceBytes?.(index),
      kafka,
      httpApi: httpPorts?.[index]?.toString(),
      archive: hasArchive === true ? join(this.dir, 'archive') : undefined,
      ...shared,
      ...options,
      onLog: line => {
        keepLogLine(`node ${index + 1}`, line)
        onLog?.(line)
      }
    })
    this.#nodes.set(index, node)

    return node
  }

  async stopNode (index: number): Promise<void> {
    await this.#nodes.get(index)?.stop()
    this.#nodes.delete(index)
  }

  override async connect (indexes?: readonly number[], options: Partial<ConnectOptions> = {}): Promise<Client> {
    // on a busy machine, the handshakes of all nodes in one process can take longer than the usual deadline
    return await super.connect(indexes, { deadlineMs: patienceMs(), trustKeys: this.file.trustKeys, ...options })
  }

  protected async stopNodes (): Promise<void> {
    await Promise.all([...this.#nodes.keys()].map(async index => {
      await this.stopNode(index)
    }))
  }
}
