/** A machine with a disk, and the node that runs on it as often as it is started. */
import { StorageError } from '../../../src/base/errors.js'
import { MemberList } from '../../../src/cluster/member-list.js'
import { NodeCore } from '../../../src/node/node-core.js'
import { random } from '../../../src/replication/random.js'
import { DiskStorage } from '../../../src/storage/disk-storage.js'
import { JOURNAL_FILE } from '../../../src/storage/disk/journal.js'
import { NodeState } from '../../../src/storage/database/node-state.js'
import { SimContent, SimNews } from './directory-ports.js'
import { DiskOfProcess, valuesOf } from './disk-of-process.js'
import { journalOf } from './health.js'
import { CHEAP_KEYS } from './keys.js'
import { SimDisk } from './sim-disk.js'
import { SimHost } from './sim-network.js'
import { SimProcess } from './sim-process.js'
import { gatewaysOf } from './sim-socket.js'
import { nodeFeatures } from '../../../src/api/node/features.js'
import { Client } from '../../../src/api/client.js'
import type { Member } from '../../../src/base/members.js'
import type { SegmentId } from '../../../src/chain/index.js'
import type { Logger } from '../../../src/base/log.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { Flip } from './disk-content.js'
import type { Snapshot } from './sim-disk.js'
import type { WallClock } from './sim-process.js'
import type { Life, SimMachine, World } from './world.js'

/** how much later what was trimmed is removed: there is no hour in a run */
const TRIM_DELAY_MS = 400
/** the same of what takes minutes with real nodes */
const DROP_EVERY_MS = 200
const REPAIR_DELAY_MS = 1_000
const LOST_AFTER_MS = 800
const RESTART_MS = 150
/** takes all that may go into it, and is full soon */
const JOURNAL = { directWrites: 0, halfBytes: 64 * 1024 }
/** takes most writes, and evicts them soon */
const TAIL_CACHE = { writeBytesMin: 1024, bytes: 96 * 1024 }
/** end of the key of what a folder shows of its past */
const LIVES_KEY = '/generations'

export class Machine implements SimMachine {
  readonly name: string
  readonly peerId: string
  incarnation: string
  bootId: string
  readonly damage = new Map<SegmentId, readonly Flip[]>()
  readonly damagedEnds = new Set<SegmentId>()
  readonly wall: WallClock = { offsetMicros: 0 }
  readonly disk: SimDisk
  life: Life | undefined
  /** it is never started again */
  isGone = false
  isStale = false
  isLiar = false
  lostMs = -Infinity
  /** the node's cells after the first one, ordered by their numbers. Each is simulated as a machine of its own */
  readonly furtherCells: Machine[] = []
  readonly #world: World
  #cluster: ClusterFile | undefined
  #lives = 0
  #boots = 1
  #folders = 1

  constructor (world: World, index: number, peerId: string, incarnation: string) {
    this.#world = world
    this.name = `node ${index}`
    this.peerId = peerId
    this.incarnation = incarnation
    this.bootId = `${this.name}, boot 1`
    this.disk = new SimDisk(world.random, world.coverage, world.profile.diskMs, world.broken.has('lying-disk'))
    this.disk.onRemoved = path => {
      world.removed(this, path)
    }
  }

  start (cluster: ClusterFile): void {
    const { timeline, random: generator, network, trace } = this.#world
    if (this.life != null || this.isGone) {
      return
    }

    this.#cluster ??= cluster
    if (this.#world.broken.has('unread-journal')) {
      this.disk.files.delete(JOURNAL_FILE)
    }
    if (this.#world.broken.has('forgotten-catalog')) {
      this.disk.change(
        [...this.disk.values.keys()].filter(key => key.includes('catalog/')).map(key => [key, undefined]),
        true
      )
    }
    const process = new SimProcess(`${this.name}.${++this.#lives}`, timeline, generator, this.wall)
    const host = new SimHost(network, this.peerId, process)
    const life: Life = {
      process,
      host,
      disk: new DiskOfProcess(this.disk, process),
      content: new SimContent(host, () => this.#world.lives.map(({ content }) => content)),
      news: new SimNews(host, () => this.#world.lives.map(({ news }) => news), this.#world),
      members: new (this.#world.broken.has('wanted-drainer')
        ? UndrainedMembers
        : this.#world.broken.has('counted-leaver')
        ? KeptMembers
        : MemberList)(this.#cluster.nodes)
    }
    this.life = life
    trace?.(`${process.name} starts`)
    this.#boot(life, this.#cluster).catch((err: unknown) => {
      trace?.(`${process.name} could not start: ${String(err)}`)
      if (
        !(err instanceof StorageError) && (err as { code?: string }).code !== 'ENOSPC' &&
        (err as { code?: string }).code !== 'EIO'
      ) {
        this.#world.fail(err)
      }
      this.die(true)
      timeline.plan(RESTART_MS, () => {
        this.start(cluster)
      })
    })
  }

  /** The process ends without a word, and with it the machine unless `isMachineUp`. */
  die (isMachineUp: boolean, isOutage = false): void {
    const { life } = this
    if (life == null) {
      return
    }

    this.#world.trace?.(`${life.process.name} ${isMachineUp ? 'dies' : 'has no power'}`)
    this.life = undefined
    life.process.kill()
    life.disk.died()
    this.#world.network.detach(life.host, isMachineUp)
    if (!isMachineUp) {
      this.disk.powerCut(isOutage, isOutage && this.#world.profile.blackouts)
      if (!this.#world.broken.has('same-boot')) {
        this.bootId = `${this.name}, boot ${++this.#boots}`
      }
      this.#world.powerLost()
    }
  }

  /**
   * The process ends, and its data directory is gone but for the key: it is created again, as with `--new-directory`.
   */
  wipe (): void {
    this.die(true)
    this.lostMs = this.#world.timeline.nowMs
    this.#world.trace?.(`FAULT ${this.name} loses its data directory`)
    this.disk.wipe()
    this.damage.clear()
    this.damagedEnds.clear()
    this.isStale = false
    if (this.#world.broken.has('same-incarnation')) {
      return
    }
    this.incarnation = `${String(++this.#folders).padStart(4, '0')}${this.incarnation.slice(4)}`
  }

  /** The process ends, and its data directory is as it was then. */
  restore (snapshot: Snapshot): void {
    this.die(true)
    this.#world.trace?.(`FAULT ${this.name} has its data directory from a snapshot`)
    const lives = [...this.disk.values].filter(([key]) => key.endsWith(LIVES_KEY))
    this.disk.restore(snapshot)
    if (this.#world.broken.has('trusted-folder')) {
      // as if they had not been requested
      lives.forEach(([key, value]) => {
        this.disk.change([[key, value]], true)
      })
    }
    this.isStale = true
  }

  /**
   * Lets the running node admit its next cell.
   *
   * @returns the cluster file with which that cell starts
   */
  async admitCell (cell: Machine): Promise<ClusterFile> {
    const { keys = CHEAP_KEYS } = this.#world
    const { core, members } = this.life!
    const file = await core!.cellRoster.admit({
      signer: keys.signerOf(cell.peerId),
      cell: this.furtherCells.length + 1,
      incarnation: cell.incarnation,
      addresses: []
    })
    this.furtherCells.push(cell)

    // a real file leaves out members without addresses, and the simulated network needs none
    return { ...file, nodes: members.cells() }
  }

  leave (): void {
    this.isGone = true
    this.lostMs = this.#world.timeline.nowMs
    this.die(true)
  }

  async #boot (life: Life, cluster: ClusterFile): Promise<void> {
    const { network, keys = CHEAP_KEYS } = this.#world
    const { disk, host, process } = life
    const values = valuesOf(disk)
    if (await NodeState.open(values) == null) {
      await NodeState.init(values, this.incarnation)
    }
    for (const writes of (await journalOf(this.disk)).values()) {
      this.#world.coverage.count('writes found in journals', writes.length)
    }
    const archive = this.#world.archiveOf?.(this, life)
    const storage = await DiskStorage.open(
      { folder: this.name, disk, values },
      {
        clock: process,
        bootId: this.bootId,
        roomBytes: archive?.roomBytes,
        journal: this.#world.profile.journal ? JOURNAL : undefined,
        tailCache: this.#world.profile.bypassesCache ? TAIL_CACHE : undefined,
        onWarning: warning => {
          this.#world.trace?.(`${process.name} warns: ${warning.message}`)
        }
      }
    )
    const core = new NodeCore(
      {
        cluster,
        name: this.#world.nodeOptionsOf?.(this).name,
        members: life.members,
        storage,
        signer: keys.signerOf(this.peerId),
        verify: keys.verify,
        clock: process,
        meter: this.#world.meterOf?.(this),
        network: host,
        host: {
          protocols: host.protocols,
          content: life.content,
          news: life.news,
          addresses: () => [],
          connected: () => host.connected(),
          remember: async () => {},
          start: async () => {
            network.attach(host)
          },
          stop: async () => {}
        },
        nodeOptions: {
          scrubPeriodMs: this.#world.broken.has('blind-scrubber') ? 0 : this.#world.profile.scrubPeriodMs,
          trimDelayMs: archive?.trimDelayMs ?? TRIM_DELAY_MS,
          ...(this.#world.profile.moves ? { repairDelayMs: REPAIR_DELAY_MS, lostAfterMs: LOST_AFTER_MS } : {}),
          ...this.#world.nodeOptions,
          ...this.#world.nodeOptionsOf?.(this)
        },
        maintenance: {
          ...archive?.maintenance,
          ...(this.isLiar || this.#world.broken.has('trusted-clock') ? { clockApartMaxMs: Infinity } : {}),
          ...(this.#world.profile.moves ? { dropEveryMs: DROP_EVERY_MS } : {})
        },
        logger: name => this.#world.loggerOf?.(this, name) ?? this.#logger(`${process.name} ${name}`)
      },
      [...nodeFeatures(archive?.store), ...gatewaysOf(this.#world, life)],
      Client
    )
    life.storage = storage
    life.core = core
    core.removed.then(() => {
      this.leave()
    }, () => {})
    await core.start()
    life.hasStarted = true
  }

  #logger (name: string): Logger {
    const { trace, coverage } = this.#world
    const say = (format: string, ...args: unknown[]): void => {
      if (format.startsWith('quarantined segment')) {
        coverage.count('shards quarantined')
      } else if (format.startsWith('declaring %s lost')) {
        coverage.count('nodes taken for lost')
      }
      trace?.(`${name}: ${format.replace(/%[sdeo]/g, () => String(args.shift()))}`)
    }

    return Object.assign(say, { error: say, warn: say, trace: () => {} })
  }
}

/** As if a node that drains were wanted all the same. */
class UndrainedMembers extends MemberList {
  override set (members: readonly Member[], asOf?: number): void {
    super.set(members.map(({ isDraining: _, ...member }) => member), asOf)
  }
}

/** As if what a node has counted after it was removed. */
class KeptMembers extends MemberList {
  override set (members: readonly Member[], asOf?: number): void {
    super.set(
      [...this.cells().filter(({ peerId }) => !members.some(member => member.peerId === peerId)), ...members],
      asOf
    )
  }
}

/** One of these, by chance. */
export function oneOf<T> (world: Pick<World, 'random'>, list: readonly T[]): T | undefined {
  return list[Math.floor(random(world.random) * list.length)]
}
