/** A cluster for a program's tests: real nodes in the test's own process. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { flag, Options, whole } from '../../base/options.js'
import { PEERS_MAX } from '../../chain/index.js'
import { Client } from '../surface.js'
import { wireConnector } from '../../client/wire-connector.js'
import { Libp2pNetwork } from '../../protocols/wire/network.js'
import { createClientHost } from '../../transport/client-host.js'
import { loadKey, OPERATOR_KEY_FILE, signerOf } from '../../transport/keys.js'
import { verifySignature } from '../../transport/signatures.js'
import { initCluster, nodeFolder } from '../../node/start/cluster-file.js'
import { createNode } from './create-node.js'
import type { OptionTable } from '../../base/options.js'
import type { ClusterFile } from '../../node/start/cluster-file.js'
import type { Node } from './create-node.js'

export interface TestClusterOptions {
  /** number of nodes; streams have a copy on each, up to their `replication` @default 1 */
  readonly nodes?: number | undefined
  /** move sealed segments to an archive in a directory, and delete them from the nodes immediately @default false */
  readonly archive?: boolean | undefined
}

export interface TestCluster extends AsyncDisposable {
  /** multiaddrs of all nodes, for `connect({ peers })` */
  readonly peers: readonly string[]
  /** the directory of the archive, for `openArchive`; undefined without the option `archive` */
  readonly archive: string | undefined
  /** Stops the nodes and deletes their data. Close clients first. */
  stop(): Promise<void>
}

const OPTIONS = new Options(
  'startTestCluster',
  { nodes: whole(1, PEERS_MAX).or(1), archive: flag.or(false) } satisfies OptionTable<TestClusterOptions>
)

/**
 * Starts a new cluster on free ports of 127.0.0.1, in which every client has full access. Its data is in the system's
 * temporary directory. Resolves when streams can be created.
 *
 * @throws {InvalidArgumentError} if `nodes` is invalid
 * @throws {StorageError} if the temporary directory can't be written to
 */
export async function startTestCluster (options: TestClusterOptions = {}): Promise<TestCluster> {
  const { nodes: count, archive: hasArchive } = OPTIONS.of(options)
  const folder = await mkdtemp(join(tmpdir(), 'catenary-test-'))
  const archive = hasArchive ? join(folder, 'archive') : undefined
  const nodes: Node[] = []
  const stop = async (): Promise<void> => {
    await Promise.all(nodes.map(async node => {
      await node.stop()
    }))
    await rm(folder, { recursive: true, force: true })
  }
  try {
    const cluster = await initCluster(folder, { nodes: count, open: true })
    await Promise.all(cluster.nodes.map(async (_, index) => {
      nodes.push(await createNode({ cluster, data: nodeFolder(folder, index), archive }))
    }))
    if (hasArchive) {
      await enableArchive(cluster, join(folder, OPERATOR_KEY_FILE))
    }
    const peers = cluster.nodes.flatMap(({ addresses }) => addresses)

    return { peers, archive, stop, [Symbol.asyncDispose]: stop }
  } catch (err) {
    await stop()
    throw err
  }
}

async function enableArchive ({ nodes: peers }: ClusterFile, operatorKeyFile: string): Promise<void> {
  const privateKey = await loadKey(operatorKeyFile)
  const host = await createClientHost({ privateKey })
  await host.start()
  const connector = wireConnector(signerOf(privateKey), new Libp2pNetwork(host.libp2p), verifySignature, async () => {
    await host.stop()
  })
  const client = new Client(connector, { peers: peers.map(({ peerId, addresses }) => ({ peerId, addresses })) })
  try {
    await client.cluster.archive.enable({ keepLocalMs: 0 })
  } finally {
    await client.close()
  }
}
