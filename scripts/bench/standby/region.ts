import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { connect } from '../../../src/api/connect.js'
import { startTestnet } from '../../../src/cli/testnet/testnet.js'
import { CLUSTER_FILE, initCluster } from '../../../src/node/start/cluster-file.js'
import { OPERATOR_KEY_FILE } from '../../../src/transport/keys.js'
import { eventually } from '../../../test/cluster/eventually.js'
import type { Client } from '../../../src/api/surface.js'
import type { Testnet } from '../../../src/cli/testnet/testnet.js'
import type { StandbyRun } from '../../../src/features/backup/index.js'

const CATENARY = join(import.meta.dirname, '../../../src/bin/catenary.js')
const COMMAND_MS_MAX = 900_000
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024

/** A line of `backup --follow --json`, with the time at which it arrived. */
export type StandbyLine = Partial<StandbyRun> & {
  readonly atMs: number,
  readonly moment?: string,
  readonly error?: string
}

/** A process of `catenary backup --follow`. */
export interface StandbyProcess {
  readonly lines: readonly StandbyLine[]
  /** Interrupts the process, and returns its exit code. */
  stop(): Promise<number | null>
}

async function catenary (...args: string[]): Promise<void> {
  await promisify(execFile)(process.execPath, [CATENARY, ...args], {
    timeout: COMMAND_MS_MAX,
    maxBuffer: OUTPUT_BYTES_MAX
  })
}

/** Three node processes, which are operated with the commands of docs/operations/standby.md. */
export class Region {
  readonly testnet: Testnet
  readonly #keyFile: string
  readonly #access: readonly string[]
  readonly #ended = new AbortController()
  readonly #clients: Client[] = []

  private constructor (testnet: Testnet, data: string, keyFile: string) {
    this.testnet = testnet
    this.#keyFile = keyFile
    this.#access = ['--peer', join(data, CLUSTER_FILE), '--key', keyFile]
  }

  /** @param settings - further options of each node */
  static async found (data: string, settings: readonly string[] = []): Promise<Region> {
    await initCluster(data, { nodes: 3 })

    return new Region(await startTestnet({ data, settings: () => settings }), data, join(data, OPERATOR_KEY_FILE))
  }

  /** Starts the nodes of another region with a backup's catalog. Their streams still have to be restored. */
  async successor (data: string, backup: string, settings: readonly string[] = []): Promise<Region> {
    await catenary('cluster', 'init', data, '--restore', backup, '--key', this.#keyFile, '--nodes', '3')

    return new Region(await startTestnet({ data, settings: () => settings }), data, this.#keyFile)
  }

  async connect (): Promise<Client> {
    const client = await connect({ peers: this.testnet.peers, keyFile: this.#keyFile })
    this.#clients.push(client)

    return client
  }

  /** Runs a command as the operator. */
  async run (...args: string[]): Promise<void> {
    await catenary(...args, ...this.#access)
  }

  /** Starts a standby, and resolves after its first full run. */
  async follow (backup: string, ...options: string[]): Promise<StandbyProcess> {
    const args = [CATENARY, 'backup', backup, '--follow', '--json', ...options, ...this.#access]
    const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    const closed = once(child, 'close')
    this.#ended.signal.addEventListener('abort', () => child.kill('SIGKILL'))
    const lines: StandbyLine[] = []
    const errors: string[] = []
    createInterface(child.stdout).on('line', line => lines.push({ ...JSON.parse(line) as object, atMs: Date.now() }))
    createInterface(child.stderr).on('line', line => errors.push(line))
    await eventually(
      'the standby has a full run',
      () => child.exitCode != null || lines.some(({ isFull }) => isFull),
      COMMAND_MS_MAX
    )
    if (child.exitCode != null) {
      throw new Error(`The standby has exited: ${errors.join('\n')}`)
    }

    return {
      lines,
      stop: async () => {
        child.kill('SIGINT')
        await closed
        return child.exitCode
      }
    }
  }

  /** Kills the nodes and the standbys, and closes the clients. */
  async end (): Promise<void> {
    this.#ended.abort()
    await Promise.all(this.testnet.nodes.map(async node => await node.kill('SIGKILL')))
    await Promise.allSettled(this.#clients.map(async client => await client.close({ signal: this.#ended.signal })))
    await this.testnet.stop()
  }
}
