/** Three nodes whose data directories outlast their processes, so that several builds can run on the same data. */
import { execFile } from 'node:child_process'
import { existsSync, linkSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { promisify } from 'node:util'
import { connect } from '../../../src/api/connect.js'
import { exists } from '../../../src/base/files/fresh-file.js'
import { NodeProcess } from '../../../src/cli/testnet/node-process.js'
import { CLUSTER_FILE, nodeFolder } from '../../../src/node/start/cluster-file.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { NodeState } from '../../../src/storage/database/node-state.js'
import { openKeptSeals, openState } from '../../../src/storage/file-storage.js'
import { KEY_FILE, loadKey, OPERATOR_KEY_FILE, signerOf } from '../../../src/transport/keys.js'
import { eventually } from '../../../test/cluster/eventually.js'
import { fillWithSealed } from '../../../test/cluster/sealed-filler.js'
import { cpuSecondsOfProcess } from '../harness/processes.js'
import type { Client } from '../../../src/api/surface.js'
import type { StreamId } from '../../../src/chain/index.js'

/** the default of `cluster init` */
export const SIZED_NODES = 3
const MAIN_FILE = 'dist/src/bin/catenary.js'
/** Older builds need minutes to start with the largest sizes. */
const PATIENCE_MS = 15 * 60_000
/** Nodes have finished their work once they use less than this share of a core, for this many ms. */
const CALM = { cores: 0.2, forMs: 4_000 }

export class SizedCluster {
  readonly nodes: readonly NodeProcess[]
  readonly #httpPorts: readonly number[]

  private constructor (data: string, build: string, httpPorts: readonly number[]) {
    this.#httpPorts = httpPorts
    this.nodes = httpPorts.map((port, index) => new NodeProcess(`node ${index + 1}`, {
      main: join(build, MAIN_FILE),
      servingTimeoutMs: PATIENCE_MS,
      clusterFile: join(data, CLUSTER_FILE),
      data: nodeFolder(data, index),
      logFile: `${nodeFolder(data, index)}.log`,
      settings: ['--metrics', `${port}`]
    }))
  }

  /** Runs the nodes with a build for the time of a call. */
  static async use<T> (
    data: string,
    build: string,
    work: (cluster: SizedCluster, client: Client) => Promise<T>
  ): Promise<T> {
    const cluster = new SizedCluster(data, build, await freePorts(SIZED_NODES))
    const { nodes } = cluster
    try {
      await Promise.all(nodes.map(async node => await node.start()))
      await Promise.all(nodes.map(async (_, index) => await cluster.untilReady(index)))
      await using client = await connect({
        peers: nodes.flatMap(node => node.addresses),
        keyFile: join(data, OPERATOR_KEY_FILE),
        deadlineMs: PATIENCE_MS
      })

      return await work(cluster, client)
    } finally {
      await Promise.all(nodes.map(async node => await node.stop()))
    }
  }

  /** Requests a path from a node's HTTP server. Returns false unless the node has answered with success. */
  async request (index: number, path: string): Promise<boolean> {
    try {
      const response = await fetch(`http://127.0.0.1:${this.#httpPorts[index]}${path}`)
      await response.arrayBuffer()
      return response.ok
    } catch {
      return false
    }
  }

  async untilReady (index: number): Promise<void> {
    await eventually(`node ${index + 1} is ready`, async () => await this.request(index, '/readyz'), PATIENCE_MS)
  }

  /** Waits until the nodes have finished what an earlier step has begun, such as the elections after a start. */
  async untilCalm (): Promise<void> {
    await eventually('the nodes are calm', async () => {
      const cpuMs = await this.cpuMsDuring(async () => await delay(CALM.forMs))

      return cpuMs < CALM.cores * CALM.forMs
    }, PATIENCE_MS)
  }

  /** Returns the CPU time that the running nodes have used together, in seconds. */
  async cpuSeconds (): Promise<number> {
    const seconds = await Promise.all(this.nodes.flatMap(({ pid }) => pid ?? []).map(cpuSecondsOfProcess))

    return seconds.reduce((sum, some) => sum + some, 0)
  }

  /** Returns the CPU time that the average node uses during some work, in ms. */
  async cpuMsDuring (work: () => Promise<unknown>): Promise<number> {
    const before = await this.cpuSeconds()
    await work()

    return (await this.cpuSeconds() - before) * 1000 / SIZED_NODES
  }
}

/** Lets a build create a cluster, unless the directory has one. The cluster gets the highest level of that build. */
export async function initWithBuild (data: string, build: string): Promise<void> {
  if (!await exists(join(data, CLUSTER_FILE))) {
    await promisify(execFile)(process.execPath, [join(build, MAIN_FILE), 'cluster', 'init', data])
  }
}

/** Fills the data directories of stopped nodes until each stream has `count` sealed segments. */
export async function fillStoppedNodes (data: string, streams: readonly StreamId[], count: number): Promise<void> {
  const folders = Array.from({ length: SIZED_NODES }, (_, index) => nodeFolder(data, index))
  const nodes = await Promise.all(folders.map(async folder => ({
    state: (await NodeState.open(await openState(folder), await openKeptSeals(folder)))!,
    signer: signerOf(await loadKey(join(folder, KEY_FILE)))
  })))
  const writeFile = (path: string, bytes: Uint8Array, isSealed: boolean): void => {
    const [first, ...others] = folders.map(folder => join(folder, path)) as [string, ...string[]]
    writeFileSync(first, bytes)
    for (const other of others) {
      if (!isSealed) {
        writeFileSync(other, bytes)
        continue
      }
      if (existsSync(other)) {
        rmSync(other)
      }
      linkSync(first, other) // This saves two thirds of the disk space.
    }
  }
  try {
    for (const stream of streams) {
      await fillWithSealed({ nodes, writeFile }, stream, count)
    }
  } finally {
    await Promise.all(nodes.map(async ({ state }) => await state.close()))
  }
}
