/**
 * Finds the streams that a restore examines, and the run of each. A stream that waits for a restore gets exactly the
 * run that the catalog has recorded. Any other stream may need a repair, for which it gets its newest run.
 */
import { parentOf, wholeNameOf } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { describeLackingPartitions } from '../../../cluster/state/recoveries.js'
import { restores } from '../../../cluster/state/restores.js'
import { streams } from '../../../cluster/state/streams.js'
import { inParallel } from '../../../base/in-parallel.js'
import { namedStreams } from '../sources/catalog-replay.js'
import { describeIncomplete, whyCutOff } from './choose-run.js'
import { shell } from '../../../base/shell.js'
import type { CatalogState } from '../../../cluster/state/catalog-state.js'
import type { NamedStream } from '../../../cluster/state/streams.js'
import type { Found, Runs } from './runs.js'
import type { SkippedStream, StreamPart } from './types.js'

export interface Target extends StreamPart {
  /**
   * - `restore`: it was lost with its cluster, and waits for a restore;
   * - `return`: it is purged, or has returned since and waits for a restore;
   * - `repair`: it doesn't wait.
   */
  readonly task: 'restore' | 'return' | 'repair'
  /** the runs, with the one chosen that the stream comes from */
  readonly runs: Runs
  /** what the catalog has to record before the stream is restored: its return, or another run */
  readonly change?: 'return' | 'run' | undefined
}

export interface Targets {
  readonly targets: Target[]
  /** the named streams that can't be restored */
  readonly skipped: SkippedStream[]
}

export class TargetFinder {
  readonly #state: CatalogState
  /** with the run chosen that the caller has named, or else the newest one */
  readonly #runs: Runs
  readonly #isRunGiven: boolean
  /** the recorded runs, by their hashes */
  readonly #recorded = new Map<string, Runs>()

  constructor (state: CatalogState, runs: Runs, isRunGiven: boolean) {
    this.#state = state
    this.#runs = runs
    this.#isRunGiven = isRunGiven
  }

  /** Returns all streams of the cluster. @throws {InvalidBackupError} if the backup lacks a recorded run */
  async all (): Promise<Targets> {
    return { targets: await this.#targetsOf(namedStreams(this.#state)), skipped: [] }
  }

  /**
   * Returns streams with their partitions, groups and pipelines.
   *
   * @throws {InvalidArgumentError} if neither the catalog nor the backup has one of them
   * @throws {InvalidBackupError} if the backup lacks a recorded run
   */
  async named (names: readonly string[]): Promise<Targets> {
    const targets: Target[] = []
    const skipped: SkippedStream[] = []
    for (const name of new Set(names)) {
      const family = await this.#familyOf(name)
      if (typeof family === 'string') {
        skipped.push({ name, reason: family })
      } else {
        targets.push(...family.filter(({ stream }) => targets.every(other => other.stream !== stream)))
      }
    }

    return { targets, skipped }
  }

  /** Returns a stream with all that belongs to it, or why it can't be restored. */
  async #familyOf (nameOrId: string): Promise<Target[] | string> {
    const { byName, byId } = partOf(this.#state, streams)
    let named = byName.get(nameOrId) ?? byId.get(nameOrId)
    if (named == null || !partOf(this.#state, restores).has(named.stream) || this.#isRunGiven) {
      const found = await this.#runs.named(nameOrId)
      const { name, id } = found.backedUp
      if ((byName.get(name)?.stream ?? id) !== id) {
        return `another stream has its name. First remove that one: ${shell`catenary stream remove ${name}`}`
      }
      named = byId.get(id)
      if (named == null) {
        return await this.#purgedFamilyOf(found)
      }
    }
    if (named.purgeAt != null) {
      return `it is removed, and not yet purged. Undo that: ${shell`catenary stream undelete ${named.stream}`}`
    }
    const { name } = named

    return await this.#targetsOf(namedStreams(this.#state).filter(other => belongsTo(this.#partOf(other), name)))
  }

  /** Chooses the run of a purged stream: by default the newest one that has all its parts, and isn't cut off. */
  async #purgedFamilyOf (newest: Found): Promise<Target[] | string> {
    const { id } = newest.backedUp
    if (this.#isRunGiven) {
      return whyCutOff(newest, this.#state) ?? await this.#withAllPartitions(newest, this.#runs)
    }
    for await (const found of this.#runs.with(id)) {
      if (lackedOf(found).length === 0 && whyCutOff(found, this.#state) == null) {
        return await this.#withAllPartitions(newest, this.#runs.choose(found.manifest))
      }
    }

    return whyCutOff(newest, this.#state) ?? describeIncomplete(newest.manifest.run, lackedOf(newest))
  }

  /** Returns what is purged of a stream in the chosen run, or why that isn't enough for a restore. */
  async #withAllPartitions ({ backedUp: { name, id } }: Found, runs: Runs): Promise<Target[] | string> {
    const parts = await this.#purgedParts(name, runs)
    const returning = new Set(parts.map(({ stream }) => stream))
    const later = partOf(this.#state, streams).purgedPartitions.get(id) ?? []
    // A run only has the names of the parts that it lacks, and an earlier stream may have had these names too.
    const partitions = parts.filter(part => part.name !== name && parentOf(part.name) == null)
    if (partitions.some(({ stream }) => !later.includes(stream))) {
      return `run ${runs.chosen.run} has partitions that the cluster doesn't know as those of ${id}. Choose another run`
    }

    return later.every(stream => returning.has(stream)) ? parts : describeLackingPartitions(name)
  }

  async #targetsOf (listed: readonly NamedStream[]): Promise<Target[]> {
    const targets = await inParallel(listed, 1, async named => await this.#targetOf(named))
    // An interrupted restore may have brought back a purged stream without some of its parts.
    const wholes = targets.filter(({ name, partOf, task }) => task === 'return' && name === partOf)
    const parts = await inParallel(wholes, 1, async ({ name, runs }) => await this.#purgedParts(name, runs))

    return [...targets, ...parts.flat()]
  }

  async #targetOf (named: NamedStream): Promise<Target> {
    const part = this.#partOf(named)
    const recorded = partOf(this.#state, restores).get(named.stream)
    if (recorded == null) {
      return { ...part, task: 'repair', runs: this.#runs }
    }
    const task = named.height < (partOf(this.#state, members).restoredAt ?? 0) ? 'restore' : 'return'
    if (this.#isRunGiven) {
      return { ...part, task, runs: this.#runs, change: 'run' }
    }
    const runs = this.#recorded.get(recorded.hash) ?? await this.#runs.chooseRecorded(recorded)
    this.#recorded.set(recorded.hash, runs)

    return { ...part, task, runs }
  }

  /**
   * Returns what is purged of a stream in the chosen run. That includes its groups and pipelines. In contrast, a group
   * that was deleted without its stream only returns if it is named.
   */
  async #purgedParts (name: string, runs: Runs): Promise<Target[]> {
    const { byName, byId } = partOf(this.#state, streams)
    const manifest = runs.chosen.missing?.includes(name) === true ? runs.chosen : (await runs.named(name)).manifest
    const lacked = await inParallel(manifest.missing ?? [], 1, async name => await runs.choose(manifest).newest(name))
    const all = [...manifest.streams, ...lacked.flatMap(found => found?.backedUp ?? [])]
    const settings = new Map(all.map(({ name, settings }) => [name, settings]))

    return all.filter(({ name, id }) => !byId.has(id) && !byName.has(name))
      .map(({ name, id }) => partNamed(name, id, settings.get(parentOf(name) ?? name)?.partition))
      .filter(part => belongsTo(part, name))
      .map(part => ({ ...part, task: 'return', runs, change: 'return' }))
  }

  #partOf ({ name, stream }: NamedStream): StreamPart {
    const parent = partOf(this.#state, streams).byName.get(parentOf(name) ?? name)

    return partNamed(name, stream, parent?.genesis.descriptor.settings.partition)
  }
}

/** @param partition - the number of the partition that the stream is, or that it serves as an internal stream */
function partNamed (name: string, stream: StreamPart['stream'], partition: number | undefined): StreamPart {
  return { name, stream, partOf: wholeNameOf({ name: parentOf(name) ?? name, partition }) }
}

/** Returns true for the stream with this name, for its partitions, and for their internal streams. */
export function belongsTo (part: StreamPart, name: string): boolean {
  return [part.name, part.partOf, parentOf(part.name)].includes(name)
}

/** Returns the names of a stream's partitions and internal streams that its run lacks. */
function lackedOf ({ manifest: { missing = [] }, backedUp }: Found): string[] {
  return missing.filter(name => {
    const partition = parentOf(name) ?? name
    return [partition, partition.replace(/\/[1-9]\d*$/, '')].includes(backedUp.name)
  })
}
