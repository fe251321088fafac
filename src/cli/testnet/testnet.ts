/** Runs a cluster of real processes on this machine, for trying it out, tests and benchmarks. */
import { randomBytes } from 'node:crypto'
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import {
  CLUSTER_FILE,
  initCluster,
  listenAddresses,
  nodeFolder,
  readClusterFile
} from '../../node/start/cluster-file.js'
import { DirectoryLockedError, InvalidArgumentError, StorageError } from '../../base/errors.js'
import { isRunning, thisProcess } from '../../base/process-mark.js'
import { throwFirstFailure } from '../../base/in-parallel.js'
import { describeLockHolder, readLockHolder } from '../../node/start/lock-holder.js'
import { exists, writeFresh } from '../../base/files/fresh-file.js'
import { interrupted } from '../process/interrupted.js'
import { portsFrom } from '../../node/start/free-ports.js'
import { NodeProcess } from './node-process.js'
import { operatorKeyOf, TESTNET_FILE, TESTNET_FOLDER } from '../../api/find-cluster.js'
import { renameFile } from '../../base/files/portable-files.js'
import { formatCount } from '../../base/format-count.js'
import type { Client } from '../../api/surface.js'
import type { KafkaDefaultsOptions } from '../../client/admin/cluster.js'
import type { ProcessMark } from '../../base/process-mark.js'
import type { Output, Terminal } from '../output/terminal.js'

const NODES_DEFAULT = 3
/** Kafka's own port: the first node's */
const KAFKA_PORT = 9092
/** the usual port of the Durable Streams protocol: the first node's */
const HTTP_API_PORT = 4437
const ARCHIVE_FOLDER = 'archive'

/** The file by which clients find a running testnet's nodes. */
export interface TestnetFile extends ProcessMark {
  readonly cluster: string
  /** empty while the testnet is starting */
  readonly nodes: ReadonlyArray<
    { readonly peerId: string, readonly addresses: readonly string[], readonly data: string, readonly pid: number }
  >
}

export interface TestnetOptions {
  /** number of nodes of a new cluster @default 3 */
  readonly nodes?: number
  /** directory of the cluster file and the nodes' data; an existing cluster is started again */
  readonly data: string
  /** returns the multiaddrs of a new cluster's node `index`, from 0 @default a free port of 127.0.0.1 */
  readonly listen?: (index: number) => readonly string[]
  /** returns the command that starts the process of node `index`, such as `nsenter` with its options @default none */
  readonly command?: (index: number) => readonly string[]
  /** returns further options of node `index` @default none */
  readonly settings?: (index: number) => readonly string[]
  /** serve Kafka clients, too @default false */
  readonly kafka?: boolean
  /** serve the HTTP API, too @default false */
  readonly httpApi?: boolean
  /** give the nodes a secret, so that users can have passwords @default false */
  readonly hasUsers?: boolean
}

export interface TestnetNode {
  readonly peerId: string
  readonly addresses: readonly string[]
  readonly data: string
  /** undefined while the node isn't running */
  readonly pid: number | undefined
  /** settles when the current process has ended */
  readonly exited: Promise<void>
  kill(signal: NodeJS.Signals): Promise<void>
  restart(): Promise<void>
}

export interface Testnet {
  readonly cluster: string
  /** multiaddrs of all nodes */
  readonly peers: readonly string[]
  readonly nodes: readonly TestnetNode[]
  /** each `HOST:PORT` that serves Kafka clients */
  readonly kafkaServers: readonly string[]
  /** the URL of each node's HTTP API, such as `http://127.0.0.1:4437` */
  readonly httpServers: readonly string[]
  /** the cluster was created with all permissions for anyone, except to operate it */
  readonly isOpen: boolean
  /** Stops all nodes and deletes their addresses; keeps their data. */
  stop(): Promise<void>
}

/**
 * Starts all nodes of a cluster, and creates the cluster first if the directory has none. Resolves when all nodes
 * serve.
 *
 * @throws {DirectoryLockedError} naming the process that already runs it or one of its nodes; the directory is
 * unchanged then
 * @throws {InvalidArgumentError} if the existing cluster has a different number of nodes
 * @throws {InternalError} with a node's last output, if it exits before it serves
 */
export async function startTestnet (options: TestnetOptions): Promise<Testnet> {
  const data = resolve(options.data)
  const claim = await TestnetClaim.make(data)
  const started = new AbortController()

  try {
    return await startClaimed(data, claim, options, started.signal)
  } catch (err) {
    await claim.release()
    throw err
  } finally {
    started.abort()
  }
}

/** Starts the nodes of a claimed directory. The testnet releases the claim when it is stopped. */
async function startClaimed (
  data: string,
  claim: TestnetClaim,
  options: TestnetOptions,
  started: AbortSignal
): Promise<Testnet> {
  const clusterFile = join(data, CLUSTER_FILE)
  if (!await exists(clusterFile)) {
    await initCluster(data, { nodes: options.nodes ?? NODES_DEFAULT, listen: options.listen, open: true })
  }

  const { cluster, genesis, nodes: members } = await readClusterFile(clusterFile)
  if (options.nodes != null && options.nodes !== members.length) {
    throw new InvalidArgumentError(
      `the cluster in ${data} has ${
        formatCount(members.length, 'node')
      }, not ${options.nodes}: --nodes only applies to a new directory`
    )
  }
  await checkFree(data, members.length)

  const kafkaPorts = options.kafka === true ? await portsFrom(KAFKA_PORT, members.length, started) : []
  const httpPorts = options.httpApi === true ? await portsFrom(HTTP_API_PORT, members.length, started) : []
  const secret = join(data, 'kafka.secret')
  if (options.hasUsers === true && !await exists(secret)) {
    await writeFile(secret, randomBytes(32).toString('hex'), { mode: 0o600 })
  }
  const nodes = members.map((member, index) => new NodeProcess(member.peerId, {
    clusterFile,
    data: nodeFolder(data, index),
    listen: listenAddresses(member),
    logFile: `${nodeFolder(data, index)}.log`,
    command: options.command?.(index),
    settings: [
      ...options.settings?.(index) ?? [],
      ...options.hasUsers === true ? ['--password-secret', secret] : [],
      ...kafkaPorts.length === 0 ? [] : ['--kafka', `${kafkaPorts[index]}`],
      ...httpPorts.length === 0 ? [] : ['--http-api', `${httpPorts[index]}`]
    ]
  }))

  const testnet = new ProcessTestnet(claim, {
    cluster,
    isOpen: genesis.founding?.open === true,
    kafkaServers: kafkaPorts.map(port => `127.0.0.1:${port}`),
    httpServers: httpPorts.map(port => `http://127.0.0.1:${port}`)
  }, nodes)
  try {
    await testnet.start()
  } catch (err) {
    await testnet.stop()
    throw err
  }

  return testnet
}

class ProcessTestnet implements Testnet {
  readonly cluster: string
  readonly isOpen: boolean
  readonly nodes: readonly TestnetNode[]
  readonly kafkaServers: readonly string[]
  readonly httpServers: readonly string[]
  readonly #claim: TestnetClaim
  readonly #processes: readonly NodeProcess[]
  #written: Promise<void> = Promise.resolve()

  constructor (
    claim: TestnetClaim,
    { cluster, isOpen, kafkaServers, httpServers }: Pick<
      Testnet,
      'cluster' | 'isOpen' | 'kafkaServers' | 'httpServers'
    >,
    processes: readonly NodeProcess[]
  ) {
    this.cluster = cluster
    this.isOpen = isOpen
    this.kafkaServers = kafkaServers
    this.httpServers = httpServers
    this.#claim = claim
    this.#processes = processes
    this.nodes = processes.map(node => ({
      peerId: node.peerId,
      data: node.data,
      get addresses () {
        return node.addresses
      },
      get pid () {
        return node.pid
      },
      get exited () {
        return node.exited
      },
      kill: async signal => {
        await node.kill(signal)
      },
      restart: async () => {
        await node.restart()
        await this.#write()
      }
    }))
  }

  get peers (): string[] {
    return this.#processes.flatMap(node => node.addresses)
  }

  async start (): Promise<void> {
    const results = await Promise.allSettled(this.#processes.map(async node => node.start()))
    throwFirstFailure(results)
    await this.#write()
  }

  async stop (): Promise<void> {
    await Promise.all(this.#processes.map(async node => node.stop()))
    await this.#claim.release()
  }

  /** Writes the file; one write at a time, because several nodes may restart concurrently. */
  async #write (): Promise<void> {
    const before = this.#written
    this.#written = before.then(async () => {
      await this.#writeNow()
    }, async () => {
      await this.#writeNow()
    })
    await this.#written
  }

  async #writeNow (): Promise<void> {
    await this.#claim.write(
      this.cluster,
      this.#processes.map(({ peerId, addresses, data, pid }) => ({ peerId, addresses, data, pid: pid ?? 0 }))
    )
  }
}

/**
 * A directory's lock file: it names this process from before the first node starts until it is released. A directory
 * that another process has locked stays unchanged.
 */
class TestnetClaim {
  readonly #file: string
  readonly #mark: ProcessMark

  private constructor (file: string, mark: ProcessMark) {
    this.#file = file
    this.#mark = mark
  }

  /** @throws {DirectoryLockedError} naming the process that runs a testnet there */
  static async make (data: string): Promise<TestnetClaim> {
    const file = join(data, TESTNET_FILE)
    const mark = await thisProcess()
    await mkdir(data, { recursive: true })

    const before = await readClaim(file)
    if (before != null && before !== 'invalid' && await isRunning(before)) {
      throw lockedBy(data, before)
    }
    if (before != null) {
      // left by a process that was killed
      await rm(file, { force: true })
    }
    try {
      await writeFresh(file, formatClaim({ ...mark, cluster: '', nodes: [] }), 0o644)
    } catch (err) {
      if ((err as NodeJS.ErrnoException).code !== 'EEXIST') {
        throw new StorageError(`could not write ${file}: ${(err as Error).message}`, { cause: err })
      }
      // two processes have started at the same moment
      const other = await readClaim(file)
      throw lockedBy(data, other === 'invalid' ? undefined : other)
    }

    return new TestnetClaim(file, mark)
  }

  /** Replaces the file atomically, because others may read it at any time. */
  async write (cluster: string, nodes: TestnetFile['nodes']): Promise<void> {
    const temporary = `${this.#file}.${process.pid}`
    await writeFile(temporary, formatClaim({ ...this.#mark, cluster, nodes }))
    await renameFile(temporary, this.#file)
  }

  async release (): Promise<void> {
    await rm(this.#file, { force: true })
  }
}

function lockedBy (data: string, testnet: TestnetFile | undefined): DirectoryLockedError {
  const by = testnet == null
    ? undefined
    : `the testnet of ${
      describeLockHolder({ pid: testnet.pid, addresses: testnet.nodes.flatMap(node => node.addresses) })
    }`

  return new DirectoryLockedError(data, { by })
}

function formatClaim (file: TestnetFile): string {
  return `${JSON.stringify(file, undefined, 2)}\n`
}

/** Reads a testnet's file. Returns undefined if there is none. */
async function readClaim (file: string): Promise<TestnetFile | 'invalid' | undefined> {
  let text: string
  try {
    text = await readFile(file, 'utf8')
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code === 'ENOENT') {
      return undefined
    }
    throw new StorageError(`could not read ${file}: ${(err as Error).message}`, { cause: err })
  }

  try {
    const { pid, started, cluster, nodes } = JSON.parse(text) as TestnetFile
    return Number.isSafeInteger(pid) && pid > 0 && Array.isArray(nodes) ? { pid, started, cluster, nodes } : 'invalid'
  } catch {
    // incomplete after a power failure: its process no longer runs
    return 'invalid'
  }
}

/** Checks that no node runs, alone or as the rest of a killed testnet. @throws {DirectoryLockedError} */
async function checkFree (data: string, count: number): Promise<void> {
  for (let index = 0; index < count; index++) {
    const folder = nodeFolder(data, index)
    const lockHolder = await readLockHolder(folder)
    if (lockHolder != null && await isRunning(lockHolder)) {
      throw new DirectoryLockedError(folder, { by: describeLockHolder(lockHolder) })
    }
  }
}

/**
 * Runs a testnet until it is interrupted. Reports nodes that exit or are killed.
 *
 * @param options.kafka - also serve Kafka clients
 * @param options.kafkaDefaults - changes the cluster's defaults for topics
 * @param options.httpApiOrigins - the origins whose pages may use the HTTP API
 * @param options.console - also serve the console
 * @param options.archive - enable an archive in the directory. Once it exists, the nodes always get it
 */
export async function runTestnet (
  options: {
    readonly nodes?: number,
    readonly data?: string,
    readonly kafka?: boolean,
    readonly kafkaDefaults?: KafkaDefaultsOptions,
    readonly httpApiOrigins?: readonly string[],
    readonly console?: boolean,
    readonly archive?: boolean
  },
  terminal: Terminal,
  output: Output
): Promise<void> {
  const data = resolve(terminal.cwd, options.data ?? TESTNET_FOLDER)
  output.note(`starting in ${data}`)
  const archive = join(data, ARCHIVE_FOLDER)
  const settings = options.archive === true || await exists(archive) ? ['--archive', archive] : []
  settings.push(...(options.httpApiOrigins ?? []).flatMap(origin => ['--http-api-origin', origin]))
  const isNew = !await exists(join(data, CLUSTER_FILE))
  const testnet = await startTestnet({
    nodes: options.nodes,
    data,
    kafka: options.kafka,
    httpApi: true,
    hasUsers: true,
    settings: () => settings
  })
  let stopConsole = async (): Promise<void> => {}

  const connectOperator = async (): Promise<Client> => {
    const { connect } = await import('../../api/connect.js')

    return await connect({ peers: testnet.peers, keyFile: await operatorKeyOf(data, terminal.cwd) })
  }

  try {
    if (options.kafkaDefaults != null || options.archive === true) {
      const client = await connectOperator()
      try {
        if (options.kafkaDefaults != null) {
          await client.cluster.setKafkaDefaults(options.kafkaDefaults)
        }
        if (options.archive === true) {
          await client.cluster.archive.enable()
          output.note(`sealed segments are archived in ${archive}`)
        }
      } finally {
        await client.close()
      }
    }
    const isOpen = testnet.isOpen && (isNew || await isStillOpen(connectOperator))
    await reportServing(testnet, isOpen, data, output)
    if (options.console === true) {
      const { serveConsole } = await import('../commands/console/serve-console.js')
      const client = await connectOperator()
      stopConsole = async () => {
        await client.close()
      }
      const server = await serveConsole(client, { isPublic: isOpen }, output)
      stopConsole = async () => {
        await server.stop()
        await client.close()
      }
    }
    for (const { data, exited } of testnet.nodes) {
      void exited.then(() => {
        if (!terminal.interrupt.aborted) {
          output.note(`${basename(data)} has exited. See ${data}.log. It is started again with the testnet`)
        }
      })
    }
    await interrupted(terminal.interrupt)
  } finally {
    output.note('stopping')
    await stopConsole()
    await testnet.stop()
  }
}

/** Returns true if anyone is still an admin of all streams. It returns false if that can't be determined. */
async function isStillOpen (connectOperator: () => Promise<Client>): Promise<boolean> {
  let client: Client | undefined
  try {
    client = await connectOperator()
    const entries = await client.access.list()
    return entries.some(({ subject, right, pattern }) => subject === '*' && right === 'admin' && pattern === '*')
  } catch {
    // The nodes also serve if the operator's key was moved away or revoked.
    return false
  } finally {
    await client?.close()
  }
}

async function reportServing (testnet: Testnet, isOpen: boolean, data: string, output: Output): Promise<void> {
  const kafka = testnet.kafkaServers.length === 0 ? undefined : testnet.kafkaServers.join()
  await output.result(
    { event: 'serving', cluster: testnet.cluster, data, peers: testnet.peers, kafka, http: testnet.httpServers },
    testnet.peers.join('\n')
  )
  if (isOpen) {
    output.note(
      "testnet is open: anyone who can connect has full access, except to cluster administration and to locking or trimming other users' streams"
    )
  }
  output.note(`for HTTP clients: ${testnet.httpServers[0]}/v1/stream/NAME`)
  if (kafka != null) {
    output.note(`for Kafka clients: bootstrap.servers=${kafka}`)
  }
  output.note(`cluster ${testnet.cluster} serves clients. To stop it, press Ctrl-C`)
}
