/** One version of Catenary, used as an operator does: through its command line, and its library. */
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { NodeProcess } from '../../../src/cli/testnet/node-process.js'
import { CLUSTER_FILE, nodeFolder } from '../../../src/node/start/cluster-file.js'
import { freePorts } from '../../../src/node/start/free-ports.js'
import type * as Library from '../../../src/api/index.js'
import type { ReleasedBuild } from '../released-build.js'

export const NODES = 3

export interface InstallationOptions extends Pick<ReleasedBuild, 'command' | 'library'> {
  /** the folder in which commands run */
  readonly folder: string
  /** the name of the cluster's directory in `folder`. Its archive is next to it */
  readonly cluster: string
  readonly keyFile: string
}

export interface Printed {
  readonly stdout: string
  readonly stderr: string
}

export class Installation {
  kafkaPorts: readonly number[] = []
  readonly #options: InstallationOptions
  readonly #clusterFile: string
  readonly #nodes: NodeProcess[] = []
  readonly #clients: Library.Client[] = []

  constructor (options: InstallationOptions) {
    this.#options = options
    this.#clusterFile = join(options.folder, options.cluster, CLUSTER_FILE)
  }

  /** Runs a command without a cluster. @throws unless it exits with 0 */
  async offline (...args: string[]): Promise<Printed> {
    const { command, folder } = this.#options

    return await promisify(execFile)(process.execPath, [command, ...args], { cwd: folder })
  }

  /** Runs a command as the cluster's operator. */
  async run (...args: string[]): Promise<Printed> {
    return await this.offline(...args, '--peer', this.#clusterFile, '--key', this.#options.keyFile)
  }

  async start (): Promise<void> {
    const { command, folder, cluster } = this.#options
    this.kafkaPorts = await freePorts(NODES)
    for (const [index, port] of this.kafkaPorts.entries()) {
      const data = nodeFolder(join(folder, cluster), index)
      const settings = ['--kafka', `${port}`, '--archive', join(folder, `${cluster}-archive`)]
      const options = { clusterFile: this.#clusterFile, data, settings, logFile: `${data}.log`, main: command }
      this.#nodes.push(new NodeProcess(`node-${index + 1}`, options))
    }
    await Promise.all(this.#nodes.map(async node => await node.start()))
  }

  /** Returns an operator's client. It has today's type, whichever version it is of. */
  async connect (): Promise<Library.Client> {
    const { connect } = await import(this.#options.library) as typeof Library
    const client = await connect({ peers: this.#clusterFile, keyFile: this.#options.keyFile })
    this.#clients.push(client)

    return client
  }

  async stop (): Promise<void> {
    await Promise.allSettled(this.#clients.splice(0).map(async client => await client.close({ timeoutMs: 1 })))
    await Promise.all(this.#nodes.splice(0).map(async node => await node.stop()))
  }
}
