/** Injects random faults and repairs them. There are never more at a time than the guarantees cover. */
import { CATALOG_NAME } from '../../../src/chain/index.js'
import { random, randomInteger } from '../../../src/replication/random.js'
import { Harm } from './harm.js'
import { Health } from './health.js'
import { oneOf } from './machine.js'
import type { ClusterFile } from '../../../src/node/start/cluster-file.js'
import type { SimMachine as Machine, World } from './world.js'

const FIVE_HOURS_MICROS = 5 * 3_600_000_000
/** long enough for an election */
const INTACT_AWAY_MS = 1_500

export class Faults {
  active = false
  readonly #world: World
  readonly #cluster: ClusterFile
  readonly harm: Harm

  constructor (world: World, cluster: ClusterFile) {
    this.#world = world
    this.#cluster = cluster
    this.harm = new Harm(world, new Health(world, cluster))
  }

  start (): void {
    const { network, profile, machines } = this.#world
    const { loss, duplication, reordering } = profile
    this.active = true
    if (profile.trims) {
      // what is kept for an hour is old to one node, and not to the others
      machines[0]!.wall.offsetMicros += FIVE_HOURS_MICROS
    }
    Object.assign(network.trouble, { loss, duplication, reordering })
    this.#plan()
  }

  /** Everything works again. */
  end (): void {
    const { network, machines } = this.#world
    this.active = false
    Object.assign(network.trouble, { loss: 0, duplication: 0, reordering: 0 })
    network.healAll()
    for (const machine of machines) {
      Object.assign(machine.disk.trouble, { full: false, syncErrors: 0, writeErrors: 0, slowness: 1 })
      machine.life?.process.goOn()
      if (machine.isStale) {
        machine.wipe()
      }
      machine.start(this.#cluster)
    }
  }

  #plan (): void {
    const { timeline, random: generator, profile } = this.#world
    timeline.plan(profile.faultEveryMs * 2 * random(generator), () => {
      if (this.active) {
        const machine = oneOf(this.#world, this.#world.machines) as Machine
        this.#wait(
          this[
            oneOf(
              this.#world,
              profile.blackouts
                ? FAULTS_OF_BLACKOUTS
                : profile.lies
                ? FAULTS_OF_LIES
                : profile.moves
                ? FAULTS_OF_MOVES
                : profile.restarts
                ? FAULTS_OF_RESTARTS
                : profile.damagedEnds
                ? FAULTS_OF_DAMAGED_ENDS
                : profile.rollbacks
                ? FAULTS_OF_ROLLBACKS
                : FAULTS
            ) as typeof FAULTS[number]
          ](machine)
        )
        this.#plan()
      }
    })
  }

  #wait (work: Promise<void> | void): void {
    work?.catch((err: unknown) => {
      this.#world.fail(err)
    })
  }

  /** Does it later, unless everything was made good before. */
  #later (longestMs: number, act: () => void): void {
    const { timeline, random: generator } = this.#world
    timeline.plan(longestMs * random(generator), () => {
      if (this.active) {
        act()
      }
    })
  }

  #say (what: string): void {
    this.#world.trace?.(`FAULT ${what}`)
  }

  #startLater (machine: Machine): void {
    this.#later(this.#world.profile.awayMs, () => {
      machine.start(this.#cluster)
    })
  }

  kill (machine: Machine): void {
    if (machine.life != null) {
      this.#world.coverage.count('kills')
      machine.die(true)
      this.#startLater(machine)
    }
  }

  killAll (): void {
    this.#world.machines.forEach(machine => {
      this.kill(machine)
    })
  }

  async powerCut (machine: Machine): Promise<void> {
    const { timeline, machines, profile, random: generator } = this.#world
    const which = random(generator) < (profile.blackouts ? 0.9 : 0.3) ? machines : [machine]
    const cut = async (): Promise<void> => {
      for (const each of which) {
        await this.#cutPower(each, which.length > 1)
      }
    }
    // most often while something is being synced, since that is what it tears; but what is lost wasn't synced yet
    if (random(generator) < 0.8 && !profile.blackouts) {
      machine.disk.onSync = () => {
        timeline.plan(random(generator) * machine.disk.latencyMs, () => {
          if (this.active) {
            this.#wait(cut())
          }
        })
      }
    } else {
      await cut()
    }
  }

  async #cutPower (machine: Machine, isOutage: boolean): Promise<void> {
    if (machine.life == null || !await this.harm.mayLosePower(machine)) {
      return
    }
    this.#world.coverage.count('power cuts')
    machine.die(false, isOutage)
    if (random(this.#world.random) < 0.25) {
      await this.harm.rotUnsynced(machine)
    }
    if (!this.#world.profile.blackouts && random(this.#world.random) < 0.25) {
      await this.harm.damageEnds(machine)
    }
    this.#startLater(machine)
  }

  /**
   * The machine is away while the others acknowledge blocks. Then they are killed, the newest frames of one are
   * damaged, and the intact ones start last.
   */
  damageEnd (away: Machine): void {
    const { machines, timeline, coverage, random: generator } = this.#world
    away.die(true)
    timeline.plan(200 + 600 * random(generator), () => {
      const damaged = oneOf(this.#world, machines.filter(machine => machine !== away))!
      this.#wait((async () => {
        if (!this.active) {
          return
        }
        machines.forEach(machine => machine.die(true))
        coverage.count('ends damaged while a node was away', Number(await this.harm.damageEnds(damaged)))
        away.start(this.#cluster)
        damaged.start(this.#cluster)
        timeline.plan(INTACT_AWAY_MS, () => {
          machines.forEach(machine => machine.start(this.#cluster))
        })
      })())
    })
  }

  /** Stops a master for long enough that it may be replaced. */
  pauseMaster (): void {
    const masters = this.#world.machines.filter(({ life }) =>
      [...life?.core?.owners ?? []].some(({ role, descriptor }) =>
        role === 'master' && descriptor.settings.name !== CATALOG_NAME
      )
    )
    const master = oneOf(this.#world, masters)
    if (master != null) {
      this.#world.coverage.count('pauses of masters')
      this.pause(master, 4000)
    }
  }

  pause (machine: Machine, longestMs = 2000): void {
    const { life } = machine
    if (life == null || life.process.isStopped) {
      return
    }
    this.#world.coverage.count('pauses')
    this.#say(`${machine.name} is stopped`)
    life.process.stop()
    this.#later(longestMs, () => {
      life.process.goOn()
    })
  }

  partition (machine: Machine): void {
    const { machines, network, coverage, random: generator } = this.#world
    const oneWay = random(generator) < 0.5
    const others = machines.filter(other => other !== machine && random(generator) < 0.8)
    coverage.count(oneWay ? 'one-way partitions' : 'partitions')
    this.#say(
      `${machine.name} ${oneWay ? 'can not reach' : 'is cut off from'} ${others.map(({ name }) => name).join()}`
    )
    const [from, to] = random(generator) < 0.5 ? [machine, undefined] : [undefined, machine]
    for (const other of others) {
      network.cut((from ?? other).peerId, (to ?? other).peerId)
      if (!oneWay) {
        network.cut((to ?? other).peerId, (from ?? other).peerId)
      }
    }
    this.#later(2000, () => {
      others.forEach(other => {
        network.heal(machine.peerId, other.peerId)
        network.heal(other.peerId, machine.peerId)
      })
    })
  }

  reset (): void {
    const connection = oneOf(this.#world, this.#world.network.connections)
    if (connection != null) {
      this.#world.coverage.count('connection resets')
      this.#say('a connection is reset')
      connection.reset()
    }
  }

  halfOpen (): void {
    const connection = oneOf(this.#world, this.#world.network.connections)
    if (connection != null) {
      this.#world.coverage.count('half-open connections')
      this.#say('a connection goes silent')
      connection.goSilent()
    }
  }

  slowLink (machine: Machine): void {
    const { machines, network, coverage } = this.#world
    const other = oneOf(this.#world, machines) as Machine
    coverage.count('slow links')
    network.slow(machine.peerId, other.peerId, 20)
    this.#later(1500, () => {
      network.slow(machine.peerId, other.peerId, 1)
    })
  }

  clockJump (machine: Machine): void {
    const { random: generator, coverage } = this.#world
    coverage.count('clock jumps')
    machine.wall.offsetMicros += Math.floor(
      (random(generator) - 0.5) * 2 * [1e5, 1e7, 1e11][randomInteger(generator, 0, this.#world.profile.trims ? 2 : 3)]!
    )
  }

  async disk (machine: Machine): Promise<void> {
    const { random: generator, coverage } = this.#world
    const { trouble } = machine.disk
    const kind = KINDS[randomInteger(generator, 0, KINDS.length)]!
    if (kind === 'slow') {
      coverage.count('slow disks')
      trouble.slowness = 2 + 30 * random(generator)
    } else if (kind === 'full') {
      trouble.full = true
    } else if (!await this.harm.failDisk(machine, kind)) {
      return
    }
    this.#say(`disk of ${machine.name}: ${kind}`)
    this.#later(1500, () => {
      Object.assign(trouble, { full: false, syncErrors: 0, writeErrors: 0, slowness: 1 })
    })
  }

  async rotSealed (machine: Machine): Promise<void> {
    await this.harm.rotSealed(machine)
  }

  /**
   * A snapshot of its volume is restored after the node has gone on; the operator then gives it a new folder.
   */
  async rollBack (machine: Machine): Promise<void> {
    const { incarnation } = machine
    if (machine.life == null || machine.isStale || machine.damage.size > 0) {
      return
    }
    const snapshot = machine.disk.snapshot()
    this.kill(machine)
    this.#later(1500, () => {
      this.#wait((async () => {
        const isSame = machine.life != null && machine.incarnation === incarnation && !machine.isStale &&
          machine.damage.size === 0
        if (
          !isSame || !await this.harm.isForgetful(machine, snapshot) || !await this.harm.mayLose(machine) ||
          !this.active
        ) {
          return
        }
        this.#world.coverage.count('folders restored')
        machine.restore(snapshot)
        machine.start(this.#cluster)
        this.#later(1500, () => {
          if (machine.isStale) {
            machine.wipe()
            this.#startLater(machine)
          }
        })
      })())
    })
  }

  async wipe (machine: Machine): Promise<void> {
    if (await this.harm.wipe(machine)) {
      this.#world.coverage.count('folders wiped')
      this.#startLater(machine)
    }
  }
}

/** As often as they are named. */
const FAULTS = [
  'kill',
  'kill',
  'kill',
  'killAll',
  'powerCut',
  'powerCut',
  'powerCut',
  'pause',
  'pauseMaster',
  'partition',
  'partition',
  'partition',
  'reset',
  'halfOpen',
  'slowLink',
  'clockJump',
  'disk',
  'disk',
  'disk',
  'rotSealed',
  'rotSealed',
  'wipe'
] as const

/** Nothing that destroys: where something is harmed the power isn't cut, since more might be lost than is allowed. */
const FAULTS_OF_BLACKOUTS: ReadonlyArray<typeof FAULTS[number]> = [
  'powerCut',
  'powerCut',
  'powerCut',
  'kill',
  'pause',
  'partition',
  'reset',
  'slowLink',
  'clockJump'
]

/** Where nodes come and go, what they copy is whole but for what is lost with a folder. */
const FAULTS_OF_MOVES: ReadonlyArray<typeof FAULTS[number]> = [
  'kill',
  'kill',
  'pause',
  'partition',
  'reset',
  'slowLink',
  'wipe'
]

/** One that lies is as good as one that is away: no other may lose anything. */
const FAULTS_OF_LIES: ReadonlyArray<typeof FAULTS[number]> = ['kill', 'pause', 'partition', 'reset', 'slowLink']

/** Nothing that harms another machine while one has forgotten what it promised. */
const FAULTS_OF_ROLLBACKS: ReadonlyArray<typeof FAULTS[number] | 'rollBack'> = [
  'rollBack',
  'rollBack',
  'rollBack',
  'kill',
  'kill',
  'pause',
  'partition',
  'reset',
  'slowLink'
]

const FAULTS_OF_DAMAGED_ENDS: ReadonlyArray<typeof FAULTS[number] | 'damageEnd'> = [
  'damageEnd',
  'damageEnd',
  'powerCut',
  'pauseMaster',
  'clockJump'
]

const FAULTS_OF_RESTARTS: ReadonlyArray<typeof FAULTS[number]> = ['kill', 'kill', 'killAll']

/** What a disk does wrong. */
const KINDS = ['slow', 'full', 'writeErrors', 'syncErrors'] as const
