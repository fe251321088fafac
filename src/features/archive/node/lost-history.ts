/**
 * Keeps all erasures open while the archive has records that a restore has lost. The restored catalog doesn't know the
 * pipelines and groups that began after its backup, so the lost records of any stream may be copies of a person's.
 */
import { deletedVersions } from '../store/retained.js'
import { ARCHIVE_PLACE, describeCutOff, NAMED_MAX, saveCheck } from './archive-eraser.js'
import { ObjectLocks } from './object-locks.js'
import { describeRetained } from '../../../actors/maintenance/data-place.js'
import { KeyedJob } from '../../../actors/runtime/keyed-job.js'
import { kindOf } from '../../../chain/index.js'
import { partOf } from '../../../cluster/state/catalog-state.js'
import { members } from '../../../cluster/state/members.js'
import { recoveries } from '../../../cluster/state/recoveries.js'
import { restores } from '../../../cluster/state/restores.js'
import { shell } from '../../../base/shell.js'
import type { DataPlace, PlaceEntry } from '../../../actors/maintenance/data-place.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { StreamId } from '../../../chain/index.js'
import type { ListedObject, ObjectStore } from '../store/object-store.js'
import type { ArchiveClaim } from './archive-claim.js'
import type { ArchiveRuntime } from './archive-runtime.js'
import type { ArchiveSweeper } from './archive-sweeper.js'
import type { CutOffObjects } from './cut-off-objects.js'
import type { LockEnds } from './object-locks.js'
import type { SegmentObjects } from './segment-objects.js'

/** The pauses grow long, because an operator or an object lock can keep the objects for years. */
const SCHEDULE = { everyMs: 5_000, concurrency: 4, retry: { firstMs: 500, maxMs: 60 * 60_000 } }
/** the maximum pause while the store is failing, in ms */
const STORE_RETRY_MAX_MS = 15_000

/** What the last check of a partition has found. */
interface Found {
  /** the number of objects that no operator has discarded yet, by the id of their whole stream */
  readonly undiscarded: ReadonlyMap<StreamId, number>
  /** true if the bucket refuses to delete a version that isn't locked */
  readonly isRefused: boolean
  readonly lockEnds: LockEnds | undefined
}

/**
 * A node checks the partitions that it stores, because only their nodes know which objects are cut off. The key that
 * is the cluster's id stands for the streams that are lost as a whole or purged, which every node checks. A recovered
 * stream may be purged after that check, so every node checks it under its own id then.
 */
export class LostHistory extends KeyedJob<StreamId> implements DataPlace {
  readonly #runtime: ArchiveRuntime
  readonly #claim: ArchiveClaim
  readonly #objects: SegmentObjects
  readonly #sweeper: Pick<ArchiveSweeper, 'sweepPurged'>
  readonly #cutOff: CutOffObjects
  readonly #locks: ObjectLocks
  readonly #found = new Map<StreamId, Found>()
  /** whether a check has found nothing. Only the former cluster has uploaded such objects, so no new ones appear */
  readonly #isClean = new Map<StreamId, boolean>()

  constructor (
    runtime: ArchiveRuntime,
    store: ObjectStore,
    claim: ArchiveClaim,
    objects: SegmentObjects,
    sweeper: Pick<ArchiveSweeper, 'sweepPurged'>,
    cutOff: CutOffObjects
  ) {
    super('lost history in the archive', SCHEDULE, runtime)
    this.#runtime = runtime
    this.#claim = claim
    this.#objects = objects
    this.#sweeper = sweeper
    this.#cutOff = cutOff
    this.#locks = new ObjectLocks(store, runtime.clock)
    runtime.events.on('erasure:due', () => this.wake())
  }

  /** Returns entries that concern the erasures of all streams. */
  async entries (): Promise<PlaceEntry[]> {
    const unclean = await this.due()
    const found = unclean.flatMap(stream => this.#found.get(stream) ?? [])
    const undiscarded = Map.groupBy(found.flatMap(one => [...one.undiscarded]), ([stream]) => stream)
    const lines = [...undiscarded].slice(0, NAMED_MAX).map(([stream, counts]) =>
      this.#describeObjects(stream, counts.reduce((sum, [, count]) => sum + count, 0))
    )
    const lockedUntilMs = found.reduce((last, { lockEnds }) => Math.max(last, lockEnds?.lastMs ?? 0), 0)
    if (lockedUntilMs > 0) {
      lines.push(describeRetained(lockedUntilMs * 1000))
    }
    if (found.some(({ isRefused }) => isRefused)) {
      lines.push(describeRetained(undefined))
    }
    if (found.length < unclean.length) {
      lines.push({ state: 'waiting', detail: 'its objects are being checked' })
    }

    return lines.map(line => ({ ...ARCHIVE_PLACE, ...line }))
  }

  /** Restarts the unfinished checks. Call this after cut-off objects were deleted. */
  recheck (): void {
    for (const stream of this.#found.keys()) {
      this.pauses.reset(stream)
    }
    this.#found.clear()
    this.wake()
  }

  protected async due (): Promise<StreamId[]> {
    const { catalog, cluster, segments, storage } = this.#runtime
    const isRestored = partOf(catalog.state, members).restoredAt != null
    if (!isRestored || catalog.archive.claims.length === 0 || catalog.lastDue.size === 0) {
      return []
    }
    // Until then, all erasures wait anyway, and it isn't known which streams will be recovered, and which purged.
    if (partOf(catalog.state, restores).size > 0) {
      return []
    }
    const purged = [...partOf(catalog.state, recoveries).keys()].filter(stream => catalog.isPurged(stream))
    const recovered = [...segments.streams].filter(stream =>
      catalog.lastRecoveryOf(stream) != null && kindOf(catalog.nameOf(stream) ?? '').isArchived
    )
    const streams = [...new Set([cluster, ...recovered, ...purged])]
    for (const stream of streams.filter(stream => !this.#isClean.has(stream))) {
      const value = await storage.getValue(valueNameOf(stream))
      this.#isClean.set(stream, this.#isClean.get(stream) ?? value != null)
    }

    return streams.filter(stream => !this.#isClean.get(stream))
  }

  protected describe (stream: StreamId): string {
    return `find the objects that a restore has cut off from ${stream}`
  }

  protected override pauseMaxMs (err: unknown, stream: StreamId): number | undefined {
    const unlockedAtMs = this.#found.get(stream)?.lockEnds?.firstMs ?? Infinity
    const untilUnlockedMs = Math.max(SCHEDULE.retry.firstMs, unlockedAtMs - this.#runtime.clock.nowMicros() / 1000)

    return err == null ? Math.min(SCHEDULE.retry.maxMs, untilUnlockedMs) : STORE_RETRY_MAX_MS
  }

  protected async work (stream: StreamId, signal: AbortSignal): Promise<WorkOutcome> {
    await this.#claim.confirm(signal)
    const byWhole = await this.#objectsOf(stream, signal)
    const undiscarded = new Map<StreamId, number>()
    for (const [whole, objects] of byWhole) {
      const current = objects.filter(({ version }) => version == null)
      if (current.length > 0) {
        undiscarded.set(whole, current.length)
      }
    }
    if (undiscarded.has(stream) && this.#runtime.catalog.isPurged(stream)) {
      this.#sweeper.sweepPurged(stream)
    }
    const versions = await this.#withoutRemovable(deletedVersions([...byWhole.values()].flat()), signal)
    if (undiscarded.size + versions.length > 0) {
      const isRefused = (await this.#locks.unlocked(versions, signal)).length > 0
      this.#found.set(stream, { undiscarded, isRefused, lockEnds: this.#locks.endsOf(versions) })
      return 'unfinished'
    }
    await saveCheck(this.#runtime, valueNameOf(stream), 'clean')
    this.#isClean.set(stream, true)
    this.#found.delete(stream)

    return 'done'
  }

  /** Returns the lost objects and their versions, by the id of their whole stream. */
  async #objectsOf (stream: StreamId, signal: AbortSignal): Promise<Map<StreamId, ListedObject[]>> {
    const { catalog, cluster } = this.#runtime
    if (stream === cluster) {
      return await this.#cutOff.ofLostStreams(signal)
    }
    if (catalog.isPurged(stream)) {
      return await this.#cutOff.ofPurgedStream(stream, signal)
    }
    const whole = catalog.byStream(stream)?.genesis.partitionOf ?? stream

    return new Map([[whole, await this.#cutOff.objectsOf(stream, signal)]])
  }

  /** Deletes those versions of discarded objects that are unlocked, and returns the ones that are left. */
  async #withoutRemovable (versions: ListedObject[], signal: AbortSignal): Promise<ListedObject[]> {
    const removed = new Set<ListedObject>()
    const removable = this.#runtime.catalog.archive.enabled ? await this.#locks.unlocked(versions, signal) : []
    for (const version of removable) {
      if (await this.#objects.remove(version.key) === 'deleted') {
        removed.add(version)
      }
    }

    return versions.filter(version => !removed.has(version))
  }

  #describeObjects (stream: StreamId, count: number): Pick<PlaceEntry, 'state' | 'detail' | 'until' | 'about'> {
    const { catalog } = this.#runtime
    if (catalog.isPurged(stream)) {
      const left = 'it has a purged stream, which may have copies'
      return catalog.archive.enabled
        ? { state: 'waiting', detail: `${left}. Its objects are being deleted` }
        : { state: 'action', detail: `${left}. An operator has to run catenary archive enable` }
    }
    if (!this.#cutOff.isLost(stream)) {
      return { ...describeCutOff(count), about: stream }
    }
    const detail = 'it has a stream that is newer than the restored backup, and may have copies. ' +
      `An operator has to run ${shell`catenary archive discard ${stream}`}`

    return { state: 'action', detail }
  }
}

function valueNameOf (stream: StreamId): string {
  return `archive-restored/${stream}`
}
