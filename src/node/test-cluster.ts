/** A cluster for a program's tests: real nodes in the test's own process. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Options, whole } from '../base/options.js'
import { PEERS_MAX } from '../chain/index.js'
import { initCluster, nodeFolder } from './cluster-file.js'
import { createNode } from './node.js'
import type { OptionTable } from '../base/options.js'
import type { Node } from './node.js'

export interface TestClusterOptions {
  /** number of nodes; streams have a copy on each, up to their `replication` @default 1 */
  readonly nodes?: number | undefined
}

export interface TestCluster extends AsyncDisposable {
  /** multiaddrs of all nodes, for `connect({ peers })` */
  readonly peers: readonly string[]
  /** Stops the nodes and deletes their data. Close clients first. */
  stop(): Promise<void>
}

const OPTIONS = new Options(
  'startTestCluster',
  { nodes: whole(1, PEERS_MAX).or(1) } satisfies OptionTable<TestClusterOptions>
)

/**
 * Starts a new cluster on free ports of 127.0.0.1, in which every client has full access. Its data is in the system's
 * temporary directory. Resolves when streams can be created.
 *
 * @throws {InvalidArgumentError} if `nodes` is invalid
 * @throws {StorageError} if the temporary directory can't be written to
 */
export async function startTestCluster (options: TestClusterOptions = {}): Promise<TestCluster> {
  const { nodes: count } = OPTIONS.of(options)
  const folder = await mkdtemp(join(tmpdir(), 'catenary-test-'))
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
      nodes.push(await createNode({ cluster, data: nodeFolder(folder, index) }))
    }))

    return { peers: cluster.nodes.flatMap(({ addresses }) => addresses), stop, [Symbol.asyncDispose]: stop }
  } catch (err) {
    await stop()
    throw err
  }
}
