/** The virtual cluster of a sequence with its clients, its archive and its backup, and what can happen to them. */
import { signerOf } from '../../src/transport/keys.js'
import { mountStore } from '../cluster/memory-directory.js'
import { VirtualCluster } from '../cluster/virtual-cluster.js'
import { gatewayWithSockets } from '../simulation/node/sim-socket.js'
import { HttpClient } from '../features/http-api/http-client.js'
import { KafkaClient } from './kafka-client.js'
import { ZONES } from './operations.js'
import { onlyGiven } from '../../src/base/undefined-options.js'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import type { Client, QuotaOptions } from '../../src/api/surface.js'
import type { ObjectStore } from '../../src/features/archive/store/object-store.js'
import type { VirtualOptions } from '../cluster/virtual-cluster.js'
import type { Conditions, Outage, Sequence } from './operations.js'

/** The stores are in memory, and tools find them under these paths. */
export const ARCHIVE = '/virtual/archive'
export const BACKUP = '/virtual/backup'
/** how long a node may be away before its streams continue on other nodes, in ms */
export const REPAIR_DELAY_MS = 5_000

const OPTIONS = {
  closed: true,
  hasArchive: true,
  kafka: gatewayWithSockets,
  http: true,
  zone: index => ZONES[index % ZONES.length]!,
  // No answer may depend on gossip.
  gossipLoss: 1,
  trimDelayMs: 1_000,
  repairDelayMs: REPAIR_DELAY_MS,
  // four segments a second, so that operations meet moves that are under way
  repairBytesPerSecond: 256 * 1024
} satisfies VirtualOptions
const SLOW_LINK = { bytesPerMs: 1_250, delayFactor: 20 }
/**
 * Computing takes no virtual time, so a load would commit hundreds of transactions while an operation merely pauses.
 * With this delay, a few dozen keep a transaction under way at every moment.
 */
const BUSY_LINK = { bytesPerMs: Infinity, delayFactor: 8 }
const FAST_LINK = { bytesPerMs: Infinity, delayFactor: 1 }
/** A node accepts twelve records of the usual size in a second. */
const QUOTA = { bytesPerSecond: 48_000 }

export class Site {
  cluster!: VirtualCluster
  operator!: Client
  /** only reads, so whatever it has cached becomes outdated */
  reader!: Client
  /** only commits transactions, so it learns of changes from their errors */
  writer!: Client
  /** may only append and read, so quotas apply to it */
  tenant!: Client
  /** logs in with the tenant's key */
  kafka!: KafkaClient
  kafkaAdmin!: KafkaClient
  /** a client of each node's HTTP API, which logs in with the tenant's key */
  http!: readonly HttpClient[]
  #zonedReader: Client | undefined
  readonly #tenantKey: Ed25519PrivateKey
  readonly #backup: ObjectStore
  readonly #unmounts: Array<() => void>

  private constructor (cluster: VirtualCluster) {
    const { bucket } = cluster.world
    this.cluster = cluster
    this.#tenantKey = cluster.newKey()
    this.#backup = bucket.newMemory()
    this.#unmounts = [mountStore(ARCHIVE, bucket.memory), mountStore(BACKUP, this.#backup)]
  }

  /** Starts the nodes. Call `prepare` next, and `stop` in any case. */
  static async start ({ nodes, seed, cells = 1 }: Omit<Sequence, 'operations'>): Promise<Site> {
    const withCells = cells > 1 ? { cells: () => cells } : {}

    return new Site(await VirtualCluster.start(nodes, { ...OPTIONS, ...withCells, seed: seed ?? 1 }))
  }

  /** Connects the clients, grants their permissions, and enables the archive. */
  async prepare (): Promise<void> {
    await this.#connect()
    await Promise.all([
      this.operator.access.grant({ subject: '@nodes', rights: ['admin'], streams: '*' }),
      this.#grantTenant(undefined),
      this.operator.cluster.archive.enable({ keepLocalMs: 0 })
    ])
  }

  /** Returns a client like `reader`, which has a zone. */
  async zonedReader (): Promise<Client> {
    this.#zonedReader ??= await this.cluster.connect(undefined, {
      privateKey: this.cluster.operatorKey,
      zone: ZONES[1]
    })

    return this.#zonedReader
  }

  async stop (): Promise<void> {
    this.#unmounts.forEach(unmount => unmount())
    await this.cluster.stop()
  }

  /** Loses all nodes, and starts new ones with the catalog of the backup. */
  async replaceCluster (): Promise<void> {
    const { length } = this.cluster.cellsOf(0)
    const withCells = length > 1 ? { cells: () => length } : {}
    this.cluster = await this.cluster.replace(this.#backup, { ...OPTIONS, ...withCells })
    await this.#connect()
  }

  /** Runs `work` with the links and the quota that the conditions call for. */
  async under ({ busy = false, slow = false, quota = false }: Conditions, work: () => Promise<void>): Promise<void> {
    if (quota) {
      await this.#grantTenant(QUOTA)
    }
    if (slow) {
      this.#setLinks(SLOW_LINK)
    } else if (busy) {
      this.#setLinks(BUSY_LINK)
    }
    const [outcome] = await Promise.allSettled([work()])
    this.#setLinks(FAST_LINK)
    if (quota) {
      await this.#grantTenant(undefined)
    }
    if (outcome.status === 'rejected') {
      throw outcome.reason
    }
  }

  /** Makes the nodes of a zone fail, and lets them return after `work`. */
  async duringOutage ({ zone, how }: Outage, work: () => Promise<void>): Promise<void> {
    const { network } = this.cluster.world
    const nodes = [...this.cluster.file.nodes.keys()].filter(index => index % ZONES.length === zone)
    const failing = nodes.flatMap(index => this.cluster.cellsOf(index))
    const others = this.#peers().filter(peer => failing.every(({ peerId }) => peerId !== peer))
    for (const machine of failing) {
      if (how === 'cut off') {
        for (const other of others) {
          network.cut(machine.peerId, other)
          network.cut(other, machine.peerId)
        }
      } else {
        machine.die(how === 'killed')
      }
    }
    try {
      await work()
    } finally {
      network.healAll()
      await Promise.all(nodes.map(async index => await this.cluster.startNode(index)))
    }
  }

  async #connect (): Promise<void> {
    const { cluster } = this
    const privateKey = cluster.operatorKey
    this.operator = await cluster.connect(undefined, { privateKey })
    this.reader = await cluster.connect(undefined, { privateKey })
    this.#zonedReader = undefined
    this.writer = await cluster.connect(undefined, { privateKey })
    this.tenant = await cluster.connect(undefined, { privateKey: this.#tenantKey })
    this.kafka = new KafkaClient(cluster, signerOf(this.#tenantKey))
    this.http = cluster.file.nodes.map((_, node) => HttpClient.of(cluster, node, signerOf(this.#tenantKey)))
    this.kafkaAdmin = new KafkaClient(cluster, signerOf(privateKey))
  }

  async #grantTenant (quota: QuotaOptions | undefined): Promise<void> {
    await this.operator.access.grant(
      onlyGiven({ subject: this.tenant.peerId, rights: ['append', 'read'], streams: '*', quota })
    )
  }

  /** Returns the peer ids of all nodes and clients. */
  #peers (): string[] {
    return [...this.cluster.world.machines, this.operator, this.tenant].map(({ peerId }) => peerId)
  }

  #setLinks ({ bytesPerMs, delayFactor }: typeof SLOW_LINK): void {
    const { network } = this.cluster.world
    for (const from of this.#peers()) {
      for (const to of this.#peers()) {
        network.limit(from, to, bytesPerMs)
        network.slow(from, to, delayFactor)
      }
    }
  }
}
