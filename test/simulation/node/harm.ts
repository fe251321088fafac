/**
 * What destroys: bits that flip, disks that fail, folders that are lost. It affects as many machines at a time as the
 * guarantees cover: a majority of each segment's shards stays good, and what was harmed is made good before the next of
 * them is.
 */
import { random } from '../../../src/replication/random.js'
import { PAGE_BYTES } from './disk-content.js'
import { pathOf, stateOf } from './health.js'
import { oneOf } from './machine.js'
import type { Health, SegmentHealth } from './health.js'
import type { Generation } from '../../../src/protocols/replicate/service.js'
import type { Snapshot } from './sim-disk.js'
import type { SimMachine, World } from './world.js'

export class Harm {
  readonly #world: World
  readonly #health: Health
  readonly #harmedByDisk = new Set<SimMachine>()
  readonly #rotten = new Set<SimMachine>()

  constructor (world: World, health: Health) {
    this.#world = world
    this.#health = health
  }

  /** The machine's disk fails writes or syncs for a while, if all its segments survive that. */
  async failDisk (machine: SimMachine, kind: 'writeErrors' | 'syncErrors'): Promise<boolean> {
    if (!await this.#mayHarm(machine, ({ sealed }) => !sealed)) {
      return false
    }
    this.#again(this.#harmedByDisk, machine)
    machine.disk.trouble[kind] = 0.3

    return true
  }

  /** The machine's power may be cut: with durability `interval` its shards will be in doubt. */
  async mayLosePower (machine: SimMachine): Promise<boolean> {
    return (await this.#health.look()).every(segment =>
      !segment.holders.includes(machine) || this.#health.survives(segment, machine, true)
    )
  }

  /** True if nothing is lost with the machine. */
  async mayLose (machine: SimMachine): Promise<boolean> {
    return await this.#mayHarm(machine)
  }

  /** True if all segments of the named streams keep a majority while the machine is away. */
  async mayStop (machine: SimMachine, streams: readonly string[]): Promise<boolean> {
    return await this.#mayHarm(machine, ({ descriptor }) => streams.includes(descriptor.settings.name))
  }

  /** True if every other node has seen a later process of the machine than the snapshot has. */
  async isForgetful (machine: SimMachine, { values }: Snapshot): Promise<boolean> {
    const shown = [...values].filter(([key]) => key.endsWith('/generations')).map(([, value]) =>
      Buffer.from(value).toString()
    ).join()
    const others = this.#world.machines.filter(other => other !== machine && !other.isGone)
    const known = await Promise.all(
      others.map(async ({ disk }) =>
        (await stateOf(disk))?.getValue(`generation of ${machine.peerId} ${machine.incarnation}`)
      )
    )

    return known.every(value =>
      value != null && !shown.includes((JSON.parse(Buffer.from(value).toString()) as Generation).startId)
    )
  }

  /** A machine's data directory is lost, but for its key. */
  async wipe (machine: SimMachine): Promise<boolean> {
    if (!await this.#mayHarm(machine)) {
      return false
    }
    machine.wipe()

    return true
  }

  /** A bit of a sealed segment's file flips while the node isn't looking. */
  async rotSealed (machine: SimMachine): Promise<void> {
    const { disk, name, damage } = machine
    const sealed = (await this.#health.look()).filter(segment =>
      isSealedOn(machine, segment) && this.#health.survives(segment, machine)
    )
    const segment = oneOf(this.#world, sealed)
    const path = segment == null ? undefined : pathOf(machine, segment)
    const end = random(this.#world.random) < 0.3 ? '.index' : '.data'
    const flip = segment == null || path == null ? undefined : disk.flip(path + end)
    if (segment != null && flip != null) {
      this.#world.trace?.(`FAULT a bit flips in ${name}'s ${path}${end}`)
      this.#world.rotted.add(machine.peerId)
      if (end === '.data') {
        damage.set(segment.segment, [...damage.get(segment.segment) ?? [], flip])
        this.#again(this.#rotten, machine)
      }
      this.#world.coverage.count(end === '.data' ? 'bits flipped when sealed' : 'bits flipped in indexes')
    }
  }

  /** Where nothing was ever synced, a power cut leaves anything. */
  async rotUnsynced (machine: SimMachine): Promise<void> {
    const { disk } = machine
    const open = (await this.#health.look()).filter(segment =>
      !segment.sealed && segment.holders.includes(machine) && this.#health.survives(segment, machine)
    )
    const segment = oneOf(this.#world, open)
    const path = segment == null ? undefined : pathOf(machine, segment)
    if (path != null && disk.flipUnsynced(`${path}.data`)) {
      this.#world.trace?.(`FAULT ${machine.name}'s ${path} has garbage where nothing was synced`)
      this.#world.coverage.count('bits flipped when unsynced')
    }
  }

  /** Damages the newest frames of the open segments of a machine that is down. Returns false if it has none. */
  async damageEnds (machine: SimMachine): Promise<boolean> {
    let isDamaged = false
    for (const health of await this.#health.look()) {
      const path = pathOf(machine, health)
      if (
        machine.life == null && path != null && !machine.disk.files.has(`${path}.index`) &&
        health.holders.includes(machine) && this.#health.survives(health, machine) &&
        machine.disk.damageEnd(`${path}.data`, PAGE_BYTES)
      ) {
        this.#world.trace?.(`FAULT the end of ${machine.name}'s ${path} is damaged`)
        this.#world.coverage.count('ends damaged')
        machine.damagedEnds.add(health.segment)
        isDamaged = true
      }
    }

    return isDamaged
  }

  /** True if all segments go on without the machine's shards, or all of that kind. */
  async #mayHarm (machine: SimMachine, which: (segment: SegmentHealth) => boolean = () => true): Promise<boolean> {
    return (await this.#health.look()).every(segment =>
      !segment.holders.includes(machine) || !which(segment) || this.#health.survives(segment, machine)
    )
  }

  /** Counts the runs in which more than one machine is harmed that way. */
  #again (before: Set<SimMachine>, machine: SimMachine): void {
    before.add(machine)
    if (before.size > 1) {
      this.#world.coverage.count('harm to another machine')
    }
  }
}

function isSealedOn (machine: SimMachine, segment: SegmentHealth): boolean {
  const path = pathOf(machine, segment)

  return path != null && !segment.harmed.has(machine) && machine.disk.files.has(`${path}.index`)
}
