/**
 * Applies erasures to the archive. One node rewrites the objects without the erased data. Every node then checks the
 * objects itself before it states that the data is gone, because any node may have uploaded another object with the
 * data.
 */
import { listSegment, listStream, sealNameOf, supersedes } from '../store/layout.js'
import { deletedVersions } from '../store/retained.js'
import { ObjectLocks } from './object-locks.js'
import { describeRetained, THE_STREAM } from '../../../actors/maintenance/data-place.js'
import { KeyedJob } from '../../../actors/runtime/keyed-job.js'
import { ArchiveDamagedError } from '../../../base/errors.js'
import { fromText, kindOf, toText } from '../../../chain/index.js'
import { policyOf, rankOf, sealedBelow, takeoverMsOf } from './archive-runtime.js'
import { LATE_MS } from './segment-objects.js'
import { UnsearchedObjects } from './unsearched-objects.js'
import { forgetPurged } from '../../../actors/runtime/forget-purged.js'
import { formatCount } from '../../../base/format-count.js'
import { shell } from '../../../base/shell.js'
import type { PlaceEntry } from '../../../actors/maintenance/data-place.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { SegmentObject } from '../store/layout.js'
import type { LockEnds } from './object-locks.js'
import type { ListedObject, ObjectStore } from '../store/object-store.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { ArchiveClaim } from './archive-claim.js'
import type { ArchiveRuntime } from './archive-runtime.js'
import type { ArchiveSweeper } from './archive-sweeper.js'
import type { CutOffObjects } from './cut-off-objects.js'
import type { CertifiedSegment, SegmentObjects } from './segment-objects.js'

const LOOK_EVERY_MS = 1_000
/** number of streams that a node checks concurrently */
const STREAMS_MAX = 4
/**
 * The pauses between attempts to erase grow long, because a bucket's object lock or policy can prevent the deletion for
 * years.
 */
const RETRY = { firstMs: 500, maxMs: 60 * 60_000 }
/**
 * The maximum pause between two attempts to erase, in ms, in two cases: while the store is failing, and while this node
 * waits for another node to rewrite an object.
 */
const WAIT_MAX_MS = 15_000
/** the maximum number of objects or streams that a report names as still having erased data */
export const NAMED_MAX = 16
/** what all entries of the archive in the report of an erasure have in common */
export const ARCHIVE_PLACE = { kind: 'archive', name: 'the archive' } as const

/** An unfinished check that the archived objects of a stream no longer have erased data. */
interface Check {
  /** the height in the catalog at which the stream's last erasure became due */
  readonly lastDue: Height
  /** the numbers of the segments whose objects are known to lack the erased data */
  readonly clean: Set<number>
  /** the objects of each segment that has only locked ones with erased data. Later erasures take this map over */
  readonly locked: Map<number, readonly ListedObject[]>
  /** the objects and versions that still had erased data in the last attempt, and that no lock has kept */
  left: readonly ListedObject[]
  /** the ends of the locks that have kept the others */
  lockEnds?: LockEnds | undefined
  /** the keys of the objects that a recovery has cut off, and that no operator has discarded yet */
  cutOff?: readonly string[]
  /**
   * When the check began, or when it last made progress. Progress means finding another segment whose objects lack the
   * erased data, while it is another node's turn to rewrite them.
   */
  progressMs: number
  /** true if erased data remained after the last attempt, although this node has done all that it can */
  isStuck?: boolean
  /** true if an affected segment has an object with another seal, which no rewriting removes */
  hasForeign?: boolean
}

export class ArchiveEraser extends KeyedJob<StreamId> {
  readonly #runtime: ArchiveRuntime
  readonly #store: ObjectStore
  readonly #claim: ArchiveClaim
  readonly #objects: SegmentObjects
  readonly #sweeper: Pick<ArchiveSweeper, 'removeAbandoned' | 'sweepPurged'>
  readonly #cutOff: CutOffObjects
  readonly #unsearched: UnsearchedObjects
  readonly #locks: ObjectLocks
  /**
   * for each stream: the value of `#stateOf` when this node last made sure that the archive has this node's signed
   * statement of the stream's erasures
   */
  readonly #stated = new Map<StreamId, string>()
  /** for each stream: the height in the catalog below which this node has checked all erasures */
  readonly #checkedTo = new Map<StreamId, Height>()
  readonly #checks = new Map<StreamId, Check>()
  /**
   * No stream's objects are checked for erased data before this time, because the store may still complete an upload
   * from before this node's restart.
   */
  #quietUntilMs: number

  constructor (
    runtime: ArchiveRuntime,
    store: ObjectStore,
    claim: ArchiveClaim,
    objects: SegmentObjects,
    sweeper: Pick<ArchiveSweeper, 'removeAbandoned' | 'sweepPurged'>,
    cutOff: CutOffObjects
  ) {
    super('erasures in the archive', { everyMs: LOOK_EVERY_MS, concurrency: STREAMS_MAX, retry: RETRY }, runtime)
    this.#runtime = runtime
    this.#store = store
    this.#claim = claim
    this.#objects = objects
    this.#sweeper = sweeper
    this.#cutOff = cutOff
    this.#unsearched = new UnsearchedObjects(runtime, store, objects)
    this.#locks = new ObjectLocks(store, runtime.clock)
    this.#quietUntilMs = runtime.clock.nowMs() + LATE_MS
    runtime.events.on('catalog:read', () => {
      if (runtime.catalog.archive.claims.length === 0) {
        this.#quietUntilMs = 0
      }
    })
    forgetPurged(runtime.events, this.#stated)
    runtime.events.on('erasure:due', () => {
      this.wake()
    })
  }

  /** Returns an entry for each stream whose objects may still have data whose erasure is due. */
  async entries (): Promise<PlaceEntry[]> {
    return (await this.#unchecked()).flatMap(([stream, lastDue]) => {
      const check = this.#checks.get(stream)
      const place = { ...ARCHIVE_PLACE, stream, since: this.#checkedTo.get(stream) ?? 0 }

      const lines = describeCheck(check?.lastDue === lastDue ? check : undefined, this.#runtime.catalog.archive.enabled)

      return lines.map(found => ({ ...place, ...found }))
    })
  }

  /** Restarts the unfinished checks for erased data. Call this after cut-off objects were deleted. */
  recheck (): void {
    this.#checks.clear()
    this.wake()
  }

  protected async due (): Promise<StreamId[]> {
    const { catalog, segments, clock } = this.#runtime
    const unchecked = clock.nowMs() < this.#quietUntilMs ? [] : await this.#unchecked()
    for (const [stream, lastDue] of unchecked) {
      if (!this.active.has(stream) && this.#checks.get(stream)?.lastDue !== lastDue) {
        const { locked = new Map() } = this.#checks.get(stream) ?? {}
        this.#checks.set(stream, { lastDue, clean: new Set(), locked, left: [], progressMs: clock.nowMs() })
        this.pauses.reset(stream)
      }
    }

    const unstated = [...catalog.archive.enabled ? catalog.lastDue.keys() : []].filter(stream =>
      segments.has(stream) && this.#stated.get(stream) !== this.#stateOf(stream)
    )

    return [...unchecked.map(([stream]) => stream), ...unstated]
  }

  #stateOf (stream: StreamId): string {
    return `${this.#runtime.catalog.lastDue.get(stream)} ${policyOf(this.#runtime, stream).mode}`
  }

  /**
   * Uploads this node's signed statement of a stream's erasures. Without it, a reader of the archive would take the
   * missing data for damage.
   */
  async #uploadStatement (stream: StreamId, signal: AbortSignal): Promise<void> {
    const state = this.#stateOf(stream)
    if (this.#runtime.catalog.archive.enabled && this.#stated.get(stream) !== state) {
      if (
        policyOf(this.#runtime, stream).mode === 'on' ||
        (await listStream(this.#store, stream, { signal })).objects.length > 0
      ) {
        await this.#objects.evidence.ensureStatement(stream, signal)
      }
      this.#stated.set(stream, state)
    }
  }

  protected describe (stream: StreamId): string {
    return `erase data of stream ${stream} in the archive`
  }

  protected override pauseMaxMs (_err: unknown, stream: StreamId): number | undefined {
    const { isStuck, lockEnds } = this.#checks.get(stream) ?? {}
    const untilUnlockedMs = (lockEnds?.firstMs ?? Infinity) - this.#runtime.clock.nowMicros() / 1000

    return isStuck === true ? Math.min(RETRY.maxMs, Math.max(RETRY.firstMs, untilUnlockedMs)) : WAIT_MAX_MS
  }

  /**
   * Returns each stream with erasures that this node has yet to check, together with the height in the catalog at which
   * the stream's last erasure became due.
   */
  async #unchecked (): Promise<Array<[StreamId, Height]>> {
    const { catalog, segments, storage } = this.#runtime
    if (catalog.archive.claims.length === 0) {
      return []
    }
    const unchecked: Array<[StreamId, Height]> = []
    // The map is copied, because it may change during the loop.
    const lastDues = [...catalog.lastDue]
    for (const [stream, lastDue] of lastDues) {
      // A node checks a stream if it stores that stream. It also checks a stream if it only stores another partition of
      // it, and that partition was recovered. The reason is that only the nodes of the recovered partition know which
      // of that partition's objects are cut off.
      const isKnown = segments.has(stream) ||
        catalog.partitionsOf(stream).some(other => this.#isRecoveredHere(other.stream))
      if (catalog.isPurged(stream) || (isKnown && kindOf(catalog.nameOf(stream) ?? '').isArchived)) {
        if (!this.#checkedTo.has(stream)) {
          const value = await storage.getValue(valueNameOf(stream))
          this.#checkedTo.set(stream, this.#checkedTo.get(stream) ?? (value == null ? 0 : Number(toText(value))))
        }
        if (lastDue >= this.#checkedTo.get(stream)!) {
          unchecked.push([stream, lastDue])
        }
      }
    }

    return unchecked
  }

  protected async work (stream: StreamId, signal: AbortSignal): Promise<WorkOutcome> {
    const { catalog, storage } = this.#runtime
    const check = this.#checks.get(stream)
    await this.#uploadStatement(stream, signal)
    if (check == null) {
      return 'done'
    }
    // A node that waits for another one has to find cut-off objects too. Its report would otherwise name no remedy.
    const hasWaited = check.left.length > 0 && this.#runtime.clock.nowMs() - check.progressMs > WAIT_MAX_MS
    const isSuspect = check.isStuck === true || check.hasForeign === true || hasWaited
    check.isStuck = false
    await this.#objects.uploadsEnded(stream)
    await this.#claim.confirm(signal)
    const cutOff = await this.#cutOffObjects(stream, isSuspect, signal)
    check.cutOff = cutOff.filter(({ version }) => version == null).map(({ key }) => key)
    const discarded = await this.#withoutRemovable(deletedVersions(cutOff), () => true)
    const own = catalog.isPurged(stream)
      ? await this.#leftOfPurged(stream, signal)
      : [...await this.#unsearched.remove(stream, signal), ...await this.#checkSegments(stream, check)]
    const left = [...own, ...discarded]
    check.left = await this.#locks.unlocked(left, signal)
    check.lockEnds = this.#locks.endsOf(left)
    check.isStuck ||= left.length + check.cutOff.length > 0 && check.left.every(({ version }) => version != null)
    // The node's journal is wiped too, because it may still have erased data of archived segments whose files this node
    // has deleted.
    if (left.length + check.cutOff.length > 0 || this.#isOpenHere(stream, check) || !await storage.wipeJournal()) {
      return 'unfinished'
    }
    await saveCheck(this.#runtime, valueNameOf(stream), String(check.lastDue + 1))
    this.#checkedTo.set(stream, check.lastDue + 1)
    this.#checks.delete(stream)

    return 'done'
  }

  /** The catalog's master deletes a purged stream's objects. Any node deletes the versions that it had to leave. */
  async #leftOfPurged (stream: StreamId, signal: AbortSignal): Promise<SegmentObject[]> {
    const { objects } = await listStream(this.#store, stream, { versions: true, signal })
    if (objects.some(({ version }) => version == null)) {
      this.#sweeper.sweepPurged(stream)
    }

    return await this.#withoutRemovable(objects, () => this.#runtime.catalog.isPurged(stream))
  }

  /** Deletes those versions of deleted objects that are unlocked and not needed, and returns the other objects. */
  async #withoutRemovable<T extends ListedObject> (objects: T[], isUnneeded: (version: T) => boolean): Promise<T[]> {
    const removed = new Set<T>()
    const versions = this.#runtime.catalog.archive.enabled ? deletedVersions(objects) : []
    for (const version of await this.#locks.unlocked(versions, this.signal)) {
      if (isUnneeded(version) && await this.#objects.remove(version.key) === 'deleted') {
        removed.add(version)
      }
    }

    return objects.filter(object => !removed.has(object))
  }

  #isRecoveredHere (stream: StreamId): boolean {
    return this.#runtime.catalog.lastRecoveryOf(stream) != null && this.#runtime.segments.has(stream)
  }

  /**
   * Returns the objects and versions that a recovery or a restore has cut off, in all partitions of a stream. To save
   * listings, a partition is only listed if it was recovered, or if erased data has remained in it after the last
   * attempt. The latter finds a history that was cut off without a recovery, by restoring the nodes from a snapshot.
   */
  async #cutOffObjects (stream: StreamId, isSuspect: boolean, signal: AbortSignal): Promise<ListedObject[]> {
    const objects: ListedObject[][] = []
    for (const { stream: partition } of this.#runtime.catalog.partitionsOf(stream)) {
      if (this.#isRecoveredHere(partition) || (partition === stream && isSuspect)) {
        objects.push(await this.#cutOff.objectsOf(partition, signal))
      }
    }

    return objects.flat()
  }

  /**
   * Returns true if a segment with erased data is still open on this node. Another node may already have sealed and
   * uploaded that segment, so the check can't be finished yet.
   */
  #isOpenHere (stream: StreamId, { clean }: Check): boolean {
    const { catalog, shards } = this.#runtime
    const { descriptor } = shards.tail(stream) ?? {}

    return descriptor != null && !clean.has(descriptor.number) &&
      catalog.firstErasedIn(stream, { from: descriptor.baseHeight, to: Infinity }) != null
  }

  /**
   * Checks the segments that have erased blocks, and rewrites their objects if it is this node's turn. Returns the
   * objects and versions that still have erased data. Nothing of a locked object is read until its lock ends.
   */
  async #checkSegments (stream: StreamId, check: Check): Promise<ListedObject[]> {
    const { catalog, segments, clock, clockCheck } = this.#runtime
    const areLocked = async (objects: readonly ListedObject[]): Promise<boolean> =>
      objects.length > 0 && (await this.#locks.unlocked(objects, this.signal)).length === 0
    const left: ListedObject[] = []
    let isTurn = false
    for await (const number of this.#affected(stream)) {
      const locked = check.locked.get(number) ?? []
      if (check.clean.has(number) || await areLocked(locked)) {
        left.push(...locked)
        continue
      }
      check.locked.delete(number)
      const segment = await this.#objects.certified(stream, number)
      let objects = await this.leftOf(segment)
      isTurn ||= rankOf(this.#runtime, segments.of(stream).at(-1)!) * takeoverMsOf(this.#runtime) <=
        clock.nowMs() - check.progressMs
      const seal = sealNameOf(segment.certificate.hash)
      check.hasForeign ||= objects.some(object => 'seal' in object && object.seal !== seal)
      const current = objects.filter(({ version }) => version == null)
      const needsRewrite = current.length > 0 && !await areLocked(current)
      if (needsRewrite && isTurn && catalog.archive.enabled && await clockCheck.confirm()) {
        await this.#rewrite(segment)
        objects = await this.leftOf(segment)
        check.isStuck ||= objects.length > 0
      }
      if (objects.length === 0) {
        check.clean.add(number)
        check.progressMs = isTurn ? check.progressMs : clock.nowMs()
      } else if (await areLocked(objects)) {
        check.locked.set(number, objects)
      }
      left.push(...objects)
    }

    return left
  }

  async #rewrite (segment: CertifiedSegment): Promise<void> {
    const { others } = await listSegment(this.#store, segment.stream, segment.number, { signal: this.signal })
    await this.#sweeper.removeAbandoned(others)
    await this.#objects.settle(segment, true).catch((err: unknown) => {
      // If the object is damaged, `settle` has already reported that. The erasure continues with the other segments.
      if (!(err instanceof ArchiveDamagedError)) {
        throw err
      }
    })
  }

  /**
   * Returns those objects and earlier versions of a segment that may have data whose erasure is due. It deletes the
   * versions that a newer object has replaced, as far as the bucket allows.
   */
  async leftOf (segment: CertifiedSegment): Promise<ListedObject[]> {
    const { stream, number, certificate } = segment
    const { objects, others } = await listSegment(this.#store, stream, number, { versions: true, signal: this.signal })
    const own = objects.filter(({ seal }) => seal === sealNameOf(certificate.hash))
    const valid: SegmentObject[] = []
    const clean: SegmentObject[] = []
    for (const object of own.filter(({ version }) => version == null)) {
      try {
        const archived = await this.#objects.open(segment, object)
        valid.push(object)
        if (archived.notErased(this.#objects.dueIn(segment)).length === 0) {
          clean.push(object)
        }
      } catch (err) {
        if (!(err instanceof ArchiveDamagedError)) {
          throw err
        }
      }
    }
    // The earlier versions of objects, which a bucket may keep, can't be read. But erasures only accumulate. So if a
    // version has as many erased blocks (the same `form`) as an object that is known to lack the erased data, the
    // version lacks that data too.
    const isClean = (object: SegmentObject): boolean =>
      clean.includes(object) ||
      (object.version != null && own.includes(object) && clean.some(({ form }) => form === object.form))
    const isReplaced = (version: SegmentObject): boolean => valid.some(object => supersedes(object, version))

    return [...await this.#withoutRemovable(objects.filter(object => !isClean(object)), isReplaced), ...others]
  }

  /** Yields the numbers of the sealed segments with data whose erasure has become due since the last complete check. */
  async *#affected (stream: StreamId): AsyncGenerator<number, void, undefined> {
    const { catalog, sealHistory } = this.#runtime
    const end = sealedBelow(this.#runtime, stream)
    const firstFrom = (from: Height): Height | undefined =>
      catalog.firstErasedIn(stream, { from, to: Infinity }, this.#checkedTo.get(stream))
    let height = end === 0 ? undefined : firstFrom(0)
    while (height != null) {
      let number = 0
      let high = end
      while (high - number > 1) {
        const middle = (number + high) >>> 1
        if ((await sealHistory.segment(stream, middle, this.signal)).descriptor.baseHeight <= height) {
          number = middle
        } else {
          high = middle
        }
      }
      let checkedBelow = (await this.#objects.certified(stream, number)).certificate.end
      if (height >= checkedBelow) {
        if (number + 1 === end) {
          return
        }
        // The height is in the gap of a recovery, so the search continues with the next segment.
        checkedBelow = (await sealHistory.segment(stream, number + 1, this.signal)).descriptor.baseHeight
      }
      yield number
      height = firstFrom(checkedBelow)
    }
  }
}

/** Returns the lines of a report for what a check has found so far. */
function describeCheck (
  check: Check | undefined,
  isEnabled: boolean
): Array<Pick<PlaceEntry, 'state' | 'detail' | 'until'>> {
  const { left = [], cutOff = [], lockEnds } = check ?? {}
  const cutOffKeys = new Set(cutOff)
  const others = left.filter(({ key }) => !cutOffKeys.has(key))
  const current = others.filter(({ version }) => version == null)
  const lines: ReturnType<typeof describeCheck> = []
  if (others.length > 0 && !isEnabled) {
    const detail = 'it has the data, and is disabled. An operator has to run catenary archive enable'
    lines.push({ state: 'action', detail })
  } else if (current.length > 0) {
    const names = current.slice(0, NAMED_MAX).map(({ key }) => key.split('/').at(-1))
    lines.push({ state: 'waiting', detail: `these objects still have the data: ${names.join(', ')}` })
  } else if (others.length > 0) {
    lines.push(describeRetained(undefined))
  }
  if (lockEnds != null) {
    lines.push(describeRetained(lockEnds.lastMs * 1000))
  }
  if (cutOff.length > 0) {
    lines.push(describeCutOff(cutOff.length))
  }

  return lines.length > 0 ? lines : [{ state: 'waiting', detail: 'its objects are being checked' }]
}

/**
 * Stores the result of a finished check, so that a restart doesn't repeat that check. Nothing is stored while the
 * cluster has a former archive, because the node may be restarted to take that archive over, which no check has seen.
 */
export async function saveCheck ({ catalog, storage }: ArchiveRuntime, name: string, result: string): Promise<void> {
  if (catalog.archive.formerArchives === 0) {
    await storage.putValue(name, fromText(result))
  }
}

/** Returns the line of a report for a stream's cut-off objects. */
export function describeCutOff (count: number): Pick<PlaceEntry, 'state' | 'detail'> {
  const detail = `no erasure reaches the ${formatCount(count, 'object')} that a recovery has cut off. ` +
    `An operator has to run ${shell`catenary archive discard ${THE_STREAM}`}`

  return { state: 'action', detail }
}

function valueNameOf (stream: StreamId): string {
  return `archive-erased/${stream}`
}
