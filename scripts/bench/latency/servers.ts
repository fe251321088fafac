/** Starts the three servers of each system. They run until this process ends, at the latest. */
import { execFileSync } from 'node:child_process'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { freePorts } from '../../../src/node/start/free-ports.js'
import { startNats } from '../peers/nats.js'
import { ServerProcess } from '../peers/server-process.js'
import type * as NodeLibrary from '../../../src/api/node/index.js'
import type { NatsSettings, NatsTarget } from '../peers/nats.js'

const SERVERS = 3

export interface BuildTarget {
  readonly kind: 'catenary'
  readonly checkout: string
  readonly peers: string[]
  readonly kafkaPorts: readonly number[]
}

/** What a client needs to connect. */
export type TimedTarget =
  | BuildTarget
  | { readonly kind: 'floor', readonly port: number }
  | { readonly kind: 'nats' } & NatsTarget

export interface TimedServers {
  readonly target: TimedTarget
  readonly pids: readonly number[]
}

/** Starts the bundled build of a checkout, which is the code that users run. */
export async function catenaryServers (
  folder: string,
  checkout: string,
  execArgv: string[],
  nodeFlags: readonly string[] = []
): Promise<TimedServers & { readonly target: BuildTarget, stop(): Promise<void> }> {
  const bin = join(checkout, 'dist/src/bin')
  const { CLUSTER_FILE, initCluster, nodeFolder } = await import(join(bin, 'node.js')) as typeof NodeLibrary
  const ports = await freePorts(SERVERS)
  const kafkaPorts = await freePorts(SERVERS)
  await initCluster(folder, { nodes: SERVERS, open: true, listen: index => [`/ip4/127.0.0.1/tcp/${ports[index]}`] })

  const common = [...execArgv, join(bin, 'catenary.js'), 'node', '--cluster', join(folder, CLUSTER_FILE)]
  const nodes = await Promise.all(kafkaPorts.map(async (kafkaPort, index) => {
    const args = [...common, '--data', nodeFolder(folder, index), '--kafka', String(kafkaPort), ...nodeFlags]
    const logFile = join(folder, `${index}.log`)
    const server = await ServerProcess.start({ command: process.execPath, args, logFile })
    await server.until('it served', async () => (await servedAddresses(logFile)).length > 0)

    return { server, addresses: await servedAddresses(logFile) }
  }))
  const peers = nodes.flatMap(({ addresses }) => addresses)

  return {
    target: { kind: 'catenary', checkout, peers, kafkaPorts },
    pids: nodes.map(({ server }) => server.pid),
    async stop () {
      await Promise.all(nodes.map(async ({ server }) => await server.stop('SIGKILL')))
    }
  }
}

async function servedAddresses (logFile: string): Promise<string[]> {
  const line = /^.*"serving".*\n/m.exec(await readFile(logFile, 'utf8'))

  return line == null ? [] : (JSON.parse(line[0]) as { addresses: string[] }).addresses
}

export async function floorServers (folder: string, execArgv: string[]): Promise<TimedServers> {
  const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=floor -keyout -'.split(' ')
  await writeFile(join(folder, 'key.pem'), execFileSync('openssl', request, { stdio: 'pipe' }))
  const start = async (port: number, followers: readonly number[]): Promise<number> => {
    const args = [
      ...execArgv,
      join(import.meta.dirname, 'floor-server.js'),
      folder,
      ...[port, ...followers].map(String)
    ]
    const server = await ServerProcess.start({ command: process.execPath, args, logFile: join(folder, `${port}.log`) })
    await server.untilListening(port)

    return server.pid
  }
  const [masterPort, ...followerPorts] = await freePorts(SERVERS)
  const pids = await Promise.all(followerPorts.map(async port => await start(port, [])))
  pids.push(await start(masterPort!, followerPorts))

  return { target: { kind: 'floor', port: masterPort! }, pids }
}

export async function natsServers (folder: string, settings: NatsSettings): Promise<TimedServers> {
  const { target, processes } = await startNats(SERVERS, folder, settings)

  return { target: { kind: 'nats', ...target as NatsTarget }, pids: processes.map(({ pid }) => pid) }
}
