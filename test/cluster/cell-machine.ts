/** Nodes with cells, as processes. Each has a loopback address of its own for its ranges of ports. Linux only. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { NodeProcess } from '../../src/cli/testnet/node-process.js'
import { CLUSTER_FILE, initCluster, nodeFolder, readClusterFile } from '../../src/node/start/cluster-file.js'
import { endpointOf, freePorts } from '../../src/node/start/free-ports.js'
import { readLockHolder } from '../../src/node/start/lock-holder.js'
import { cellFolder, cellsIn } from '../../src/storage/cell-folders.js'
import { eventually } from './eventually.js'

/** the ports of each machine's first cell */
export const MACHINE_PORTS = { listen: 14_001, kafka: 19_092, http: 19_464 }
/** Many cells on few cores start slowly. */
const START_MS = 180_000

export interface RunningCell {
  readonly name: string
  readonly data: string
  readonly peerId: string
  readonly pid: number
}

export class CellMachine {
  readonly name: string
  readonly host: string
  readonly data: string
  readonly logFile: string
  readonly process: NodeProcess
  readonly #clusterFile: string
  /** the options of the next start */
  readonly #settings: string[] = []

  private constructor (dir: string, index: number, host: string, command: readonly string[]) {
    this.name = `node-${index + 1}`
    this.host = host
    this.data = nodeFolder(dir, index)
    this.logFile = `${this.data}.log`
    this.#clusterFile = join(dir, CLUSTER_FILE)
    const { data, logFile } = this
    this.process = new NodeProcess(this.name, {
      data,
      logFile,
      command,
      settings: this.#settings,
      servingTimeoutMs: START_MS
    })
  }

  /** Creates an open cluster in a directory, without starting its nodes. `command` is as for `NodeProcess`. */
  static async create (
    dir: string,
    nodes: number,
    { command = [] }: { readonly command?: readonly string[] } = {}
  ): Promise<CellMachine[]> {
    // No concurrent search returns the same number, so the addresses are unique on this computer.
    const [unique] = await freePorts(1) as [number]
    const hosts = Array.from({ length: nodes }, (_, index) => `127.${unique >> 8}.${unique & 255}.${index + 1}`)
    const listen = (index: number): string[] => [`/ip4/${hosts[index]}/tcp/${MACHINE_PORTS.listen}`]
    await initCluster(dir, { nodes, listen, open: true })

    return hosts.map((host, index) => new CellMachine(dir, index, host, command))
  }

  /** Returns the nodes that `create` has created in a directory. */
  static async open (dir: string): Promise<CellMachine[]> {
    const { nodes } = await readClusterFile(join(dir, CLUSTER_FILE))

    return nodes.map(({ addresses }, index) => new CellMachine(dir, index, endpointOf(addresses[0]!)!.host, []))
  }

  /** Starts or restarts the node, and resolves when it serves. New cells may still be starting then. */
  async start (cells: number, ...more: string[]): Promise<void> {
    this.#settings.length = 0
    this.#settings.push('--cluster', this.#clusterFile, '--cells', `${cells}`, ...more)
    this.#settings.push(
      '--kafka',
      `${this.host}:${MACHINE_PORTS.kafka}`,
      '--metrics',
      `${this.host}:${MACHINE_PORTS.http}`
    )
    await this.process.restart()
  }

  async get (path: string): Promise<{ readonly status: number, readonly text: string }> {
    const response = await fetch(`http://${this.host}:${MACHINE_PORTS.http}${path}`)

    return { status: response.status, text: await response.text() }
  }

  /** Waits until a health check passes. */
  async until (path: '/readyz' | '/can-stop?reserve=true'): Promise<void> {
    await eventually(`${path} of ${this.name} passes`, async () => (await this.get(path)).status === 200, START_MS)
  }

  /** Returns the cells of a node that is ready, beginning with the first. */
  async cells (): Promise<RunningCell[]> {
    const folders = [this.data, ...(await cellsIn(this.data)).map(cell => cellFolder(this.data, cell))]

    return await Promise.all(folders.map(async (data, cell) => {
      const { pid, peerId } = (await readLockHolder(data))!
      return { name: `${this.name}.${cell}`, data, pid, peerId }
    }))
  }
}

/** Returns true if a process has ended, even if no parent has collected its exit code yet. */
export async function hasEnded (pid: number): Promise<boolean> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => undefined)

  // The main thread becomes a zombie first, and the process keeps its ports until its other threads have ended too.
  return status == null || (/^State:\s+Z/m.test(status) && /^Threads:\s+1$/m.test(status))
}
