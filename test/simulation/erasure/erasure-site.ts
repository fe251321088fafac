/** The cluster of the simulation of erasures, with its archive and its backups, and what an operator does to them. */
import { backups } from '../../../src/cluster/state/backups.js'
import { foundCatalog, partOf } from '../../../src/cluster/state/catalog-state.js'
import { members } from '../../../src/cluster/state/members.js'
import { backup, restore } from '../../../src/features/backup/index.js'
import { applyNew } from '../../../src/features/backup/sources/catalog-replay.js'
import { eventually } from '../../cluster/eventually.js'
import { mountStore } from '../../cluster/memory-directory.js'
import { RunningStandby } from '../../cluster/running-standby.js'
import { VirtualCluster } from '../../cluster/virtual-cluster.js'
import { DataHolders } from './data-holders.js'
import type { Client } from '../../../src/api/surface.js'
import type { MemoryStore, Versioning } from '../../features/archive/memory-store.js'
import type { Machine } from '../node/machine.js'

const ARCHIVE = '/virtual/archive'
const NODES = 3
/** Trimmed files keep their default delay, which is longer than any run. */
const OPTIONS = { closed: true, hasArchive: true, repairDelayMs: 5_000 }
/** A standby's newest run has everything that is older than this, in ms. */
const STANDBY_LAG_MS = 30_000

export interface SiteProfile {
  readonly hasArchive: boolean
  /** how the buckets of the archive and of the backups treat versions */
  readonly archive: Versioning | undefined
  readonly backups: Versioning | undefined
}

interface Backup {
  readonly location: string
  readonly store: MemoryStore
  /** up to when the backup has everything, in ms since 1970 */
  completeToMs: number
  standby?: RunningStandby
}

export type BackupKind = 'backup' | 'standby'

export class ErasureSite {
  readonly holders = new DataHolders()
  cluster: VirtualCluster
  client!: Client
  /** the backups that still get runs */
  readonly backups = new Map<BackupKind, Backup>()
  readonly #profile: SiteProfile
  readonly #unmounts: Array<() => void> = []
  /** the first nodes of the cluster that are still members, by their indexes */
  #founders: number[] = []
  #down: number | undefined
  #names = NODES

  private constructor (cluster: VirtualCluster, profile: SiteProfile) {
    const { memory } = cluster.world.bucket
    this.cluster = cluster
    this.#profile = profile
    memory.versioning = profile.archive
    this.holders.stores.set('the archive', memory)
    this.#unmounts.push(mountStore(ARCHIVE, memory))
  }

  /** Starts the nodes. Call `prepare` next, and `stop` in any case. */
  static async start (seed: number, profile: SiteProfile): Promise<ErasureSite> {
    return new ErasureSite(await VirtualCluster.start(NODES, { ...OPTIONS, seed }), profile)
  }

  async prepare (): Promise<void> {
    await this.#connect()
    if (this.#profile.hasArchive) {
      await this.client.cluster.archive.enable({ keepLocalMs: 0 })
    }
  }

  async stop (): Promise<void> {
    await this.backups.get('standby')?.standby?.abort()
    this.#unmounts.forEach(unmount => unmount())
    await this.cluster.stop()
  }

  async backUp (keep: number): Promise<void> {
    const nightly = this.backups.get('backup') ?? this.#newBackup('backup')
    const beganMs = this.cluster.now()
    await backup(this.client, nightly.location, { keep })
    nightly.completeToMs = beganMs
  }

  /** Starts a standby. Returns false if there already is one, or if no founder is up to which it could connect. */
  async follow (): Promise<boolean> {
    if (this.backups.has('standby') || this.#founders.every(index => index === this.#down)) {
      return false
    }
    const copy = this.#newBackup('standby')
    copy.standby = new RunningStandby(await this.cluster.operator(), copy.location, { fullEveryMs: 60_000, keep: 1 })
    await copy.standby.next()

    return true
  }

  /** Deletes a backup that gets no more runs, and confirms that. Returns false if it still gets runs. */
  async retire (location: string): Promise<boolean> {
    if ([...this.backups.values()].some(one => one.location === location)) {
      return false
    }
    this.holders.stores.delete(location)
    await this.client.cluster.forgetBackup(location)

    return true
  }

  /** Lets the bucket of the archive or of a backup delete versions from now on. */
  allowDeletions (place: string): void {
    this.holders.stores.get(place)!.versioning = {}
  }

  /** Kills a node, and leaves it down. Returns false if another node is down. */
  kill (choice: number): boolean {
    if (this.#down != null) {
      return false
    }
    this.#down = this.#founders[choice % this.#founders.length]!
    this.cluster.killNode(this.#down)

    return true
  }

  /** Starts the node that is down. Returns false if there is none. */
  async revive (): Promise<boolean> {
    if (this.#down == null) {
      return false
    }
    await this.cluster.startNode(this.#down)
    this.#down = undefined

    return true
  }

  /** Adds a node and removes another one, whose disk stays as it is. One founder stays, so that clients can connect. */
  async replaceNode (choice: number): Promise<boolean> {
    const { cluster, client } = this
    if (this.#founders.length === 1) {
      return false
    }
    const index = this.#down ?? this.#founders[choice % this.#founders.length]!
    const machine = cluster.world.machines[index]!
    const force = this.#down != null
    this.holders.machines.add(await cluster.joinNode(`node-${++this.#names}`, client))
    await client.cluster.drain(machine.peerId, { acceptFewerCopies: true })
    await eventually('the node can be removed', async () => {
      await cluster.sleep(3_000)
      return await client.cluster.remove(machine.peerId, { force }).then(() => true, (err: Error) => {
        if (!['NodeNeededError', 'NodeLossError', 'BusyError'].includes(err.name)) {
          throw err
        }
      })
    }, 240_000)
    cluster.killNode(index)
    this.#founders = this.#founders.filter(other => other !== index)
    this.#down = undefined

    return true
  }

  /** Wipes the disk of a former node, and confirms that. */
  async forget (peerId: string): Promise<void> {
    this.#wipe(machine => machine.peerId === peerId)
    await this.client.cluster.forget(peerId)
  }

  /** Loses all nodes, and restores a backup on new ones. Returns the time up to which nothing is lost, in ms. */
  async restore (kind: BackupKind, withArchive: boolean): Promise<number> {
    const source = this.backups.get(kind)!
    const standby = this.backups.get('standby')?.standby
    const completeToMs = kind === 'backup' ? source.completeToMs : this.cluster.now() - STANDBY_LAG_MS
    await standby?.abort()
    this.backups.clear()
    this.cluster = await this.cluster.replace(source.store, OPTIONS)
    await this.#connect()
    const { hasArchive } = this.#profile
    const options = hasArchive && withArchive ? { archive: ARCHIVE, acceptErased: true, acceptLoss: true } : {}
    await eventually('no stream is skipped', async () => {
      return (await restore(this.client, source.location, options)).skipped.length === 0
    }, 240_000)
    if (hasArchive && !withArchive) {
      await this.client.cluster.archive.enable({ takeOver: true })
    }
    this.backups.set('backup', { location: source.location, store: source.store, completeToMs })
    await this.#deleteUnknown()

    return completeToMs
  }

  /** A restored cluster doesn't know the nodes and backups that were added after the run, so the operator has to. */
  async #deleteUnknown (): Promise<void> {
    const catalog = await this.client.openPartition((await this.client.cluster.catalog()).cluster)
    const state = foundCatalog(catalog.genesis!)
    await applyNew(catalog, state, new AbortController().signal)
    const { members: present, removed } = partOf(state, members)
    const known = [...partOf(state, backups).values()].map(({ location }) => location)
    this.#wipe(({ peerId }) => !present.has(peerId) && !removed.has(peerId))
    for (const location of this.holders.stores.keys()) {
      if (location !== 'the archive' && !known.includes(location)) {
        this.holders.stores.delete(location)
      }
    }
  }

  #wipe (isMeant: (machine: Machine) => boolean): void {
    for (const machine of [...this.holders.machines].filter(isMeant)) {
      this.holders.machines.delete(machine)
    }
  }

  #newBackup (kind: BackupKind): Backup {
    const location = `/virtual/${this.#unmounts.length}/${kind}`
    const store = this.cluster.world.bucket.newMemory()
    const made = { location, store, completeToMs: 0 }
    store.versioning = this.#profile.backups && { ...this.#profile.backups }
    this.#unmounts.push(mountStore(location, store))
    this.holders.stores.set(location, store)
    this.backups.set(kind, made)

    return made
  }

  async #connect (): Promise<void> {
    this.client = await this.cluster.operator()
    this.#founders = [...this.cluster.file.nodes.keys()]
    this.#down = undefined
    for (const machine of this.cluster.world.machines) {
      this.holders.machines.add(machine)
    }
  }
}
