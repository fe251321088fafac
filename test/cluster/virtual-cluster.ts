/**
 * A cluster of whole nodes on the simulator's clock, network and disks, with the interface of `LocalCluster`. Its keys
 * are real, so proofs verify. A seed determines the whole run.
 */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { privateKeyToProtobuf } from '@libp2p/crypto/keys'
import { Client } from '../../src/api/surface.js'
import { wireConnector } from '../../src/client/wire-connector.js'
import { partLogger } from '../../src/observe/log.js'
import { loadKey, OPERATOR_KEY_FILE, peerIdOf, signerOf } from '../../src/transport/keys.js'
import { keepLogLine } from '../node-logs.js'
import { CalmCluster } from '../simulation/node/calm-cluster.js'
import { Content } from '../simulation/node/disk-content.js'
import { OPERATOR_NUMBER } from '../simulation/node/keys.js'
import { SimHost } from '../simulation/node/sim-network.js'
import { SimProcess } from '../simulation/node/sim-process.js'
import { SimBucket } from '../simulation/node/sim-store.js'
import { Cluster } from './cluster.js'
import { contains, hashOfSegment, isSegmentFile } from './data-files.js'
import { eventually } from './eventually.js'
import { restoreDisks } from './restored-disks.js'
import { SeededKeys } from './seeded-keys.js'
import { VirtualTime, WAIT_MS_MAX } from './virtual-time.js'
import { Machine } from '../simulation/node/machine.js'
import type { Meter } from '../../src/base/meter.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { ConnectOptions } from '../../src/api/connect.js'
import type { Node } from '../../src/api/node/create-node.js'
import type { Logger } from '../../src/base/log.js'
import type { ObjectStore } from '../../src/features/archive/store/object-store.js'
import type { ClusterFile } from '../../src/node/start/cluster-file.js'
import type { RuntimeOptions } from '../../src/node/start/options.js'
import type { PeerAddresses } from '../../src/protocols/directory/service.js'
import type { Life, NodeArchiveParts, SimMachine, World } from '../simulation/node/world.js'

/** the number of the first key of a client: nodes and the operator have lower numbers */
const FIRST_CLIENT = 1000
/** Further cells have keys from this number on. */
const FIRST_CELL = 100
/** more than the longest pause between two dials of a member, in ms */
const REDIAL_MS = 1_500

export type VirtualNodeOptions = Partial<
  Pick<
    RuntimeOptions,
    | 'archiveBytesPerSecond'
    | 'indexMemoryBytes'
    | 'lostAfterMs'
    | 'name'
    | 'onLog'
    | 'repairBytesPerSecond'
    | 'repairDelayMs'
    | 'diskSpaceBytes'
    | 'scrubPeriodMs'
    | 'trimDelayMs'
  >
>

export interface SuccessorOptions extends VirtualOptions {
  /** the run of the backup for which the streams wait @default as for `cluster init --restore` */
  readonly run?: number
}

export interface VirtualOptions extends Omit<VirtualNodeOptions, 'diskSpaceBytes'> {
  /** the number of cells of node `index` @default 1 */
  readonly cells?: (index: number) => number
  /** room of node `index` */
  readonly diskSpaceBytes?: (index: number) => number | undefined
  /** meter of node `index` @default no metrics */
  readonly meter?: (index: number) => Meter
  /** failure domain of node `index` */
  readonly zone?: (index: number) => string
  /** gives all nodes the archive `bucket` @default false */
  readonly hasArchive?: boolean
  /** only the operator has permissions @default all clients have all permissions */
  readonly closed?: boolean
  /** the cluster's first level @default the highest */
  readonly level?: number
  /** returns what serves Kafka clients on a node, such as `gatewayOf` @default nothing */
  readonly kafka?: World['kafka']
  /** whether the nodes serve the HTTP API @default false */
  readonly http?: boolean
  /**
   * the share of gossip that is lost @default 0, because gossipsub sends a lost message again while the nodes are
   * connected
   */
  readonly gossipLoss?: number
  /** @default 1, or `CATENARY_TEST_SEED` */
  readonly seed?: number
}

/** The simulated machines, whose nodes have the defaults of real nodes. */
class Machines extends CalmCluster {
  readonly bucket = new SimBucket(this)
  readonly gossipLoss: number
  /** the options that `startNode` has given to single nodes */
  readonly ownOptions = new Map<SimMachine, VirtualNodeOptions>()
  readonly time: VirtualTime
  readonly #options: VirtualOptions

  constructor (time: VirtualTime, keys: SeededKeys, count: number, options: VirtualOptions) {
    const { zone = () => '', closed, level, kafka, http, seed = time.seed } = options
    const zones = Array.from({ length: count }, (_, index) => zone(index))
    super(seed, count, {
      timeline: time.timeline,
      keys,
      zones,
      closed,
      level,
      kafka,
      http,
      moves: false,
      isStopped: true
    })
    this.time = time
    this.gossipLoss = options.gossipLoss ?? 0
    this.#options = options
  }

  nodeOptionsOf (machine: SimMachine): VirtualNodeOptions {
    return {
      scrubPeriodMs: undefined,
      trimDelayMs: undefined,
      ...this.#options,
      diskSpaceBytes: this.#options.diskSpaceBytes?.(this.#indexOf(machine)),
      ...this.ownOptions.get(this.machines[this.#indexOf(machine)]!)
    }
  }

  archiveOf (machine: SimMachine, { process }: Life): NodeArchiveParts {
    const { diskSpaceBytes, trimDelayMs } = this.nodeOptionsOf(machine)
    const store = this.#options.hasArchive === true ? this.bucket.storeOf(process, machine.name) : undefined

    return { store, roomBytes: diskSpaceBytes, trimDelayMs, maintenance: {} }
  }

  meterOf (machine: SimMachine): Meter | undefined {
    return this.#options.meter?.(this.#indexOf(machine))
  }

  loggerOf (machine: SimMachine, part: string): Logger {
    const { onLog } = this.nodeOptionsOf(machine)

    return partLogger(part, unnamed => {
      const core = machine.life?.core
      const line = { ...unnamed, node: core?.name, message: core?.withNames(unnamed.message) ?? unnamed.message }
      keepLogLine(`node ${this.#indexOf(machine) + 1}`, line)
      onLog?.(line)
    })
  }

  override fail (err: unknown): void {
    this.time.onFailure(err as Error)
  }

  #indexOf (machine: SimMachine): number {
    return this.machines.findIndex(node => [node, ...node.furtherCells].some(cell => cell === machine))
  }
}

export class VirtualCluster extends Cluster<Node> {
  readonly file: ClusterFile
  readonly time: VirtualTime
  /** the machines, their network and their bucket, for tests that disturb them */
  readonly world: Machines
  readonly operatorKey: Ed25519PrivateKey
  readonly #keys: SeededKeys
  readonly #clientProcesses: SimProcess[] = []
  #keysMade = 0
  #cellsMade = 0
  #isStopped = false

  private constructor (keys: SeededKeys, world: Machines, file: ClusterFile, operatorKey: Ed25519PrivateKey) {
    // only the operator's key is there, and what the test adds
    super(mkdtempSync(join(tmpdir(), 'catenary-virtual-')), file.nodes)
    this.file = file
    this.time = world.time
    this.operatorKey = operatorKey
    this.world = world
    this.#keys = keys
    writeFileSync(join(this.dir, OPERATOR_KEY_FILE), privateKeyToProtobuf(operatorKey), { mode: 0o600 })
  }

  static async start (count: number, options: VirtualOptions = {}): Promise<VirtualCluster> {
    const time = VirtualTime.use(options.seed)
    const keys = new SeededKeys(time.clock.randomHex(8))
    const world = new Machines(time, keys, count, options)

    return await new VirtualCluster(keys, world, world.cluster, keys.keyOf(OPERATOR_NUMBER)).#startNodes(options)
  }

  /**
   * Kills all nodes, and starts as many new ones with the catalog of a backup. The new cluster has the same operator
   * and the same bucket.
   */
  async replace (backup: ObjectStore, options: SuccessorOptions = {}): Promise<VirtualCluster> {
    return await this.successor(backup, options, async () => {
      this.file.nodes.forEach((_, index) => this.killNode(index))
      await this.stop()
    })
  }

  /** Like `replace`, but this cluster keeps running on its own network, unless `before` stops it. */
  async successor (
    backup: ObjectStore,
    { run, ...options }: SuccessorOptions = {},
    before?: () => Promise<void>
  ): Promise<VirtualCluster> {
    const time = VirtualTime.use()
    const keys = new SeededKeys(time.clock.randomHex(8))
    // with the same seed, the new nodes would repeat the random ids of the former ones
    const world = new Machines(time, keys, this.size, { ...options, seed: parseInt(time.clock.randomHex(3), 16) })
    world.bucket.memory = this.world.bucket.memory
    let file: ClusterFile
    try {
      await before?.()
      const disks = world.machines.map(({ disk }) => disk)
      const recoveryKey = signerOf(this.operatorKey)
      const { nodes } = world.cluster
      file = await restoreDisks({ backup, run, recoveryKey, nodes, disks, clock: time.clock })
    } catch (err) {
      await time.release()
      throw err
    }

    return await new VirtualCluster(keys, world, file, this.operatorKey).#startNodes(options)
  }

  async #startNodes ({ cells }: VirtualOptions): Promise<this> {
    const { machines } = this.world
    machines.forEach(machine => machine.start(this.file))
    try {
      await eventually('all nodes have started', () => machines.every(({ life }) => life?.hasStarted))
      if (cells != null) {
        for (const index of this.file.nodes.keys()) {
          await this.setCells(index, cells(index))
        }
        await this.untilConnected()
      }
    } catch (err) {
      await this.stop()
      throw err
    }

    return this
  }

  /** Returns the cells of a node, beginning with the first one. */
  cellsOf (index: number): Machine[] {
    const node = this.world.machines[index]!

    return [node, ...node.furtherCells]
  }

  /**
   * Changes the number of a running node's cells. Resolves when new cells have started, and when surplus ones are
   * removed and their disks are wiped.
   */
  async setCells (index: number, count: number): Promise<void> {
    const { world, time } = this
    const node = world.machines[index]!
    const { cellRoster } = node.life!.core!
    cellRoster.keep(count)
    while (this.cellsOf(index).length < count) {
      const number = FIRST_CELL + this.#cellsMade++
      const cell = new Machine(world, number, this.#keys.peerIdOf(number), String(number).padStart(32, '0'))
      world.add(cell, await time.within('a cell is admitted', node.admitCell(cell)))
      await eventually('a new cell has started', () => cell.life?.hasStarted)
    }
    await eventually(
      `node ${index + 1} has ${count} cells`,
      () => cellRoster.further().length === count - 1,
      WAIT_MS_MAX
    )
    for (const cell of node.furtherCells.splice(count - 1)) {
      cell.leave()
      cell.wipe()
      await time.within('a cell is forgotten', cellRoster.forget(cell.peerId))
    }
  }

  /** Admits and starts a further node. With the name of a member that is down, it takes over from that member. */
  async joinNode (name: string, operator: Client): Promise<Machine> {
    const number = FIRST_CELL + this.#cellsMade++
    const machine = new Machine(this.world, number, this.#keys.peerIdOf(number), String(number).padStart(32, '0'))
    const { peerId, incarnation } = machine
    const place = { peerId, zone: '', addresses: [] }
    const admitting = operator.admin[2].command({
      nodeAdmitted: { ...place, name, incarnation: Buffer.from(incarnation, 'hex') }
    })
    const asOf = await this.time.within('a node is admitted', admitting)
    const others = (await operator.cluster.cells()).filter(cell => cell.peerId !== peerId)
      .map(({ peerId, host, cell }) => ({ ...place, peerId, incarnation: '', ...host == null ? {} : { host, cell } }))
    const { number: newest, segment } = await operator.cluster.catalog()
    const checkpoint = newest === 0 ? {} : { checkpoint: { number: newest, segment } }
    this.world.add(machine, {
      ...this.file,
      ...checkpoint,
      isJoined: true,
      asOf,
      nodes: [{ ...place, incarnation }, ...others]
    })
    await eventually('the new node has started', () => machine.life?.hasStarted)

    return machine
  }

  /** Resolves when all running cells follow the catalog, and have had the time to connect to each other. */
  async untilConnected (): Promise<void> {
    for (const { core } of this.world.lives) {
      await eventually('a cell has read its admission', () => core!.name)
    }
    await this.sleep(REDIAL_MS)
  }

  /** Returns the time of the nodes' wall clocks, in ms since 1970. */
  now (): number {
    return Math.floor(this.time.clock.nowMicros() / 1000)
  }

  /** Lets virtual time pass. */
  async sleep (ms: number): Promise<void> {
    await this.time.within('the end of a pause', this.time.clock.delay(ms), ms + WAIT_MS_MAX)
  }

  /** Returns a new key, which is the same in every run. */
  newKey (): Ed25519PrivateKey {
    return this.#keys.keyOf(FIRST_CLIENT + this.#keysMade++)
  }

  /** Starts a process for a client, and returns its end of the network. The process ends with the cluster. */
  newHost (peerId: string): SimHost {
    const { network, random, timeline } = this.world
    const process = new SimProcess(`client ${this.#clientProcesses.length}`, timeline, random, { offsetMicros: 0 })
    this.#clientProcesses.push(process)

    return new SimHost(network, peerId, process)
  }

  node (index: number): Node {
    const core = this.world.machines[index]!.life!.core!
    const { peerId, addresses, metrics: http, removed, unsupported } = core
    const client = (): Client => {
      const local = core.client()
      this.time.calls.watch(local)
      return local
    }

    return {
      peerId,
      addresses,
      metrics: http,
      removed,
      unsupported,
      client,
      stop: async () => await this.stopNode(index)
    }
  }

  async startNode (index: number, options: VirtualNodeOptions = {}): Promise<Node> {
    const machine = this.world.machines[index]!
    this.world.ownOptions.set(machine, options)
    const cells = this.cellsOf(index)
    cells.forEach(cell => cell.start(this.file))
    await eventually(`node ${index + 1} has started`, () => cells.every(({ life }) => life?.hasStarted))

    return this.node(index)
  }

  async stopNode (index: number): Promise<void> {
    for (const cell of this.cellsOf(index).reverse()) {
      const core = cell.life?.core
      if (core != null) {
        await this.time.within(`node ${index + 1} has stopped`, core.stop())
      }
      cell.die(true)
    }
  }

  /** Ends a node immediately, as SIGKILL does. */
  killNode (index: number): void {
    this.cellsOf(index).forEach(cell => cell.die(true))
  }

  /** @throws always, so that no test searches an empty directory and finds nothing wrong */
  override data (): never {
    throw new Error('A virtual node has no data directory. Use files(), pathsOf() or filesWith() of its cluster')
  }

  /** Returns the files of a node's data directory, by their paths in it. The buffers are the files, not copies. */
  files (index: number): Map<string, Buffer> {
    return new Map(
      this.cellsOf(index).flatMap(({ disk: { files } }, cell) => {
        const folder = cell === 0 ? '' : `cells/${cell}/`
        return [...files].map(([path, { memory, size }]) => [folder + path, memory.subarray(0, size)] as const)
      })
    )
  }

  /** Returns the paths of a stream's files on a node that have this ending, in order. */
  pathsOf (index: number, stream: string, ending = ''): string[] {
    return [...this.files(index).keys()].filter(path => path.startsWith(`streams/${stream}/`) && path.endsWith(ending))
      .sort()
  }

  /** Replaces a file of a node that is stopped. */
  writeFile (index: number, path: string, data: Uint8Array): void {
    const content = new Content()
    content.write([data], 0, data.length)
    this.world.machines[index]!.disk.files.set(path, content.copy())
  }

  /** Returns a peer that speaks the protocols itself: what it sends is up to the test. */
  newPeer (): SimHost {
    return new SimHost(this.world.network, peerIdOf(this.newKey()), this.time.clock)
  }

  /** Returns the names of all files, database entries, objects and versions that contain a text, also in packs. */
  filesWith (text: string | Uint8Array): string[] {
    const places = this.file.nodes.flatMap((_, index) =>
      [...this.files(index), ...this.cellsOf(index).flatMap(({ disk }) => [...disk.values])].map(([path, data]) => ({
        name: `node-${index + 1}/${path}`,
        data
      }))
    )
    const { objects, versions } = this.world.bucket.memory
    for (const [key, { data }] of objects) {
      places.push({ name: `archive/${key}`, data })
    }
    for (const { key, version, data } of versions) {
      places.push({ name: `archive/${key}, version ${version}`, data })
    }

    return places.filter(({ data }) => contains(Buffer.from(data.buffer, data.byteOffset, data.length), text))
      .map(({ name }) => name)
  }

  override async stop (): Promise<void> {
    if (this.#isStopped) {
      return
    }
    this.#isStopped = true
    try {
      await this.time.within('the clients and nodes have stopped', super.stop(), 2 * WAIT_MS_MAX)
    } finally {
      this.#clientProcesses.forEach(process => {
        process.kill()
      })
      this.world.end()
      await this.time.release()
    }
  }

  protected override async newClient (
    nodes: readonly PeerAddresses[],
    { privateKey, keyFile, ...options }: Partial<ConnectOptions>
  ): Promise<Client> {
    const key = keyFile == null ? privateKey ?? this.newKey() : await loadKey(keyFile)
    const signer = signerOf(key as Ed25519PrivateKey)
    const host = this.newHost(signer.peerId)
    const clock = host.process
    const connector = wireConnector(signer, host, this.#keys.verify, async () => {
      host.network.detach(host, true)
    })
    const peers = nodes.map(({ peerId, addresses }) => ({ peerId, addresses }))
    const client = new Client(connector, { trustKeys: this.file.trustKeys, clock, ...options, peers })
    this.time.calls.watch(client)

    return client
  }

  override async dataFiles (index: number, stream: string, before: number): Promise<Map<string, string>> {
    const files = this.files(index)
    const paths = this.pathsOf(index, stream).filter(path => isSegmentFile(basename(path), before))

    return new Map(paths.map(path => [basename(path), hashOfSegment(path, files.get(path)!)]))
  }

  protected async stopNodes (): Promise<void> {
    await Promise.all([...this.file.nodes.keys()].map(async index => {
      await this.stopNode(index)
    }))
  }
}
