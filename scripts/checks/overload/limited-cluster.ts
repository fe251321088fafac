/** Nodes of any build, each in a cgroup with a CPU limit, as in Kubernetes. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, open, readFile, rmdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { freePorts } from '../../../src/node/start/free-ports.js'
import type { ChildProcess } from 'node:child_process'

/** the period of a cgroup's quota in Kubernetes, in ms */
export const PERIOD_MS = 100
const IS_V1 = existsSync('/sys/fs/cgroup/cpu/cpu.cfs_quota_us')

export class LimitedCluster {
  readonly peers: string[] = []
  readonly brokers: string[] = []
  readonly #folder: string
  readonly #count: number
  readonly #groups: string[] = []
  readonly #nodes: Array<{ child: ChildProcess, exited: Promise<unknown> }> = []

  /** @param folder - gets the nodes' data and logs */
  constructor (folder: string, count = 3) {
    this.#count = count
    this.#folder = folder
  }

  /** Starts the nodes without a limit. @param build - the folder of a built checkout */
  async start (build: string, nodeFlags: readonly string[]): Promise<void> {
    const main = join(build, 'dist/src/bin/catenary.js')
    const catenary = async (...args: string[]): Promise<unknown> =>
      await promisify(execFile)(process.execPath, [main, ...args])
    const home = join(this.#folder, 'cluster')
    const file = join(home, 'cluster.json')
    // These come first, because the ports that `cluster init` chooses are no longer reserved once it has ended.
    const kafkaPorts = await freePorts(this.#count)
    await catenary('cluster', 'init', home, '--nodes', `${this.#count}`)
    await Promise.all(kafkaPorts.map(async (port, index) => {
      const group = `/sys/fs/cgroup/${IS_V1 ? 'cpu/' : ''}catenary-overload-${process.pid}-${index}`
      await mkdir(group)
      this.#groups.push(group)
      // the weight of four processes, so that a node gets its limit on a busy machine too
      await writeFile(join(group, IS_V1 ? 'cpu.shares' : 'cpu.weight'), IS_V1 ? '4096' : '400')
      const log = await open(this.#logOf(index), 'a')
      const node = ['node', '--cluster', file, '--data', join(home, `node-${index + 1}`), '--kafka', `${port}`]
      const command = [process.execPath, ...nodeFlags, main, ...node, '--log-level', 'info']
      // the IPC channel ends the node if the check is killed
      const child = spawn('sh', ['-c', 'echo $$ > "$0"; exec "$@"', join(group, 'cgroup.procs'), ...command], {
        cwd: this.#folder,
        stdio: ['ignore', 'pipe', log.fd, 'ipc']
      })
      this.#nodes.push({ child, exited: once(child, 'exit') })
      await log.close()
      for await (const line of createInterface({ input: child.stdout! })) {
        if (line.includes('"serving"')) {
          this.peers.push(...(JSON.parse(line) as { addresses: string[] }).addresses)
          this.brokers.push(`127.0.0.1:${port}`)
          return
        }
      }
      throw new Error(`A node didn't start:\n${await readFile(this.#logOf(index), 'utf8')}`)
    }))
    await catenary('grant', '*', 'create,append,read,consume', '*', '--peer', file, '--key', join(home, 'operator.key'))
  }

  /**
   * Limits each node to this share of a core, or lifts the limit.
   *
   * @param periodMs - a node that has used up its share of such a period is paused until the next period
   */
  async limit (cores: number, periodMs = PERIOD_MS): Promise<void> {
    const periodUs = 1000 * periodMs
    const unlimited = IS_V1 ? '-1' : 'max'
    const quota = cores < Infinity ? `${Math.round(cores * periodUs)}` : unlimited
    for (const group of this.#groups) {
      if (IS_V1) {
        await writeFile(join(group, 'cpu.cfs_period_us'), `${periodUs}`)
        await writeFile(join(group, 'cpu.cfs_quota_us'), quota)
      } else {
        await writeFile(join(group, 'cpu.max'), `${quota} ${periodUs}`)
      }
    }
  }

  signal (index: number, signal: NodeJS.Signals): void {
    this.#nodes[index]!.child.kill(signal)
  }

  /** Counts what the nodes have logged so far. `reelections` leaves out the first master of each segment. */
  async events (): Promise<{ elections: number, reelections: number, lost: number }> {
    const logs = await Promise.all(this.#nodes.map(async (_, index) => await readFile(this.#logOf(index), 'utf8')))
    const all = (pattern: RegExp): string[] => logs.join('').match(pattern) ?? []
    const masters = all(/master of \S+, segment \d+, in epoch/g)

    return {
      elections: masters.length,
      reelections: masters.length - new Set(masters).size,
      lost: all(/disconnected from/g).length
    }
  }

  async stop (signal: NodeJS.Signals): Promise<void> {
    await this.limit(Infinity)
    await Promise.all(this.#nodes.map(async ({ child, exited }) => {
      child.kill(signal)
      await exited
    }))
    for (const group of this.#groups.splice(0)) {
      await rmdir(group)
    }
  }

  #logOf (index: number): string {
    return join(this.#folder, `node-${index + 1}.log`)
  }
}
