/**
 * Deletes the archive's objects that are no longer needed, and finds missing ones. Doing that for one stream is called
 * a sweep. The nodes that store a stream's newest segment take turns to sweep the stream. The catalog's master also
 * renews the cluster's claim on the archive, and deletes the objects of purged streams.
 */
import { isEvidence, listSegment, listStream, sealNameOf, supersedes } from '../store/layout.js'
import { deletedVersions, lockEndsOf } from '../store/retained.js'
import { isTemporary } from '../store/object-store.js'
import { KeyedJob } from '../../../actors/runtime/keyed-job.js'
import { ArchiveDamagedError } from '../../../base/errors.js'
import { isHashId, kindOf } from '../../../chain/index.js'
import { tieOf } from '../../../placement/rank.js'
import { policyOf, rankedHolders, sealedBelow } from './archive-runtime.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { SegmentObject } from '../store/layout.js'
import type { ListedObject, ObjectStore } from '../store/object-store.js'
import type { StreamId } from '../../../chain/index.js'
import type { ArchiveClaim } from './archive-claim.js'
import type { ArchiveRuntime } from './archive-runtime.js'
import type { SegmentObjects } from './segment-objects.js'

const LOOK_EVERY_MS = 5_000
const SWEEP_EVERY_MS = 24 * 60 * 60_000
/**
 * The interval between checks that the store still belongs to this cluster, in ms. With these checks, even an idle node
 * notices when another cluster has taken the store over.
 */
const CLAIM_EVERY_MS = 60_000
/** age at which a temporary file no longer belongs to an upload in progress, in ms */
const ABANDONED_MS = 60 * 60_000
/**
 * The objects of up to this many segments or purged streams are listed with one request each. For more, one long
 * listing is cheaper.
 */
const LISTINGS_MAX = 32
const RETRY = { firstMs: 1_000, maxMs: 60 * 60_000 }
/** maximum pause after the store has failed, in ms */
const STORE_RETRY_MAX_MS = 60_000
/** number of seals that are read together */
const PAGE_SEALS = 256

/** The result of listing a stream's objects. */
export interface Inspection {
  /** the objects of the sealed segments in the stream's chain, by segment number */
  readonly own: ReadonlyMap<number, readonly SegmentObject[]>
  /** the versions that the bucket keeps of deleted objects in the stream's chain, which are trimmed or replaced */
  readonly retained: readonly SegmentObject[]
  readonly others: readonly ListedObject[]
}

/** What this node knows of a stream's objects. */
interface Swept {
  /**
   * The number of the last sweep period in which this node has checked whether it is its turn to sweep the stream. By
   * default, a period is one day.
   */
  period: number
  /**
   * The trims whose objects may still have to be deleted: the number of the first kept segment, and when this node
   * noticed the trim. The oldest comes first.
   */
  readonly trims: Array<{ readonly number: number, readonly atMs: number }>
  /** this node has deleted the objects of the segments before this number */
  deletedBelow: number
  uploaded: number
  foreign: number
  unknown: number
  retained: number
}

export class ArchiveSweeper extends KeyedJob<string> {
  readonly #runtime: ArchiveRuntime
  readonly #store: ObjectStore
  readonly #claim: ArchiveClaim
  readonly #objects: SegmentObjects
  readonly #everyMs: number
  readonly #streams = new Map<StreamId, Swept>()
  /** the purged streams whose objects this node hasn't deleted since it started */
  readonly #purged = new Set<StreamId>()
  #purgedPeriod: number | undefined
  /** for each purged stream, the number of deleted segment objects of which the bucket still keeps versions */
  readonly #retainedOfPurged = new Map<StreamId, number>()
  /** the tasks that `due` has found last, by a description of what each checks */
  readonly #tasks = new Map<string, () => Promise<unknown>>()
  #claimAtMs = 0

  constructor (runtime: ArchiveRuntime, store: ObjectStore, claim: ArchiveClaim, objects: SegmentObjects) {
    const everyMs = runtime.maintenance.archiveSweepEveryMs ?? SWEEP_EVERY_MS
    const retry = { ...RETRY, maxMs: Math.min(RETRY.maxMs, everyMs) }
    super('sweep of the archive', { everyMs: LOOK_EVERY_MS, concurrency: 1, retry }, runtime)
    this.#runtime = runtime
    this.#store = store
    this.#claim = claim
    this.#objects = objects
    this.#everyMs = everyMs
    runtime.events.on('stream:purged', stream => {
      this.#streams.delete(stream)
      this.#purged.add(stream)
    })
  }

  /**
   * Returns four counts from this node's last listing of a stream's objects: how many segments are uploaded, and how
   * many objects are from another history, have unknown names, or are retained.
   */
  countsOf (stream: StreamId): Readonly<Pick<Swept, 'uploaded' | 'foreign' | 'unknown' | 'retained'>> | undefined {
    return this.#streams.get(stream)
  }

  /**
   * Notes that a purged stream still has objects, for example because a node has uploaded one after the purge. The
   * catalog's master then deletes them without waiting for the next sweep period.
   */
  sweepPurged (stream: StreamId): void {
    this.#purged.add(stream)
  }

  protected override readonly canWait = (): boolean => true

  protected due (): Iterable<string> {
    const { cluster, catalog, segments, shards, clock } = this.#runtime
    const tasks = this.#tasks
    tasks.clear()
    if (!catalog.archive.enabled) {
      return []
    }
    const isMaster = (): boolean => shards.tail(cluster)?.role === 'master'
    if (clock.nowMs() >= this.#claimAtMs) {
      tasks.set('the claim', async () => {
        this.#claimAtMs = clock.nowMs() + CLAIM_EVERY_MS
        if (isMaster()) {
          await this.#claim.renew(this.signal)
        } else {
          await this.#claim.check(this.signal)
        }
      })
    }
    if (isMaster()) {
      tasks.set('purged streams', async () => await this.#removePurged())
    }
    for (const stream of [...segments.streams].filter(stream => kindOf(catalog.nameOf(stream) ?? '').isArchived)) {
      tasks.set(`stream ${stream}`, async () => await this.#tend(stream))
    }
    for (const { stream, number } of this.#objects.damaged) {
      tasks.set(
        `segment ${number} of ${stream}`,
        async () => await this.#objects.settle(await this.#objects.certified(stream, number))
      )
    }

    return tasks.keys()
  }

  protected async work (what: string): Promise<WorkOutcome> {
    await this.#tasks.get(what)?.()

    return 'done'
  }

  protected describe (what: string): string {
    return `check ${what} in the archive`
  }

  protected override pauseMaxMs (err: unknown): number | undefined {
    return err instanceof ArchiveDamagedError ? undefined : STORE_RETRY_MAX_MS
  }

  /**
   * Returns the number of a stream's current sweep period. A stream's objects are checked once in each period. Each
   * stream's periods begin at a different time, to spread the load.
   */
  #periodOf (stream: StreamId): number {
    const share = parseInt(tieOf(stream, '').slice(0, 8), 16) / 2 ** 32

    return Math.floor(this.#runtime.clock.nowMicros() / 1000 / this.#everyMs + share)
  }

  #sweptOf (stream: StreamId): Swept {
    const swept = this.#streams.get(stream) ??
      { period: this.#periodOf(stream), trims: [], deletedBelow: 0, uploaded: 0, foreign: 0, unknown: 0, retained: 0 }
    this.#streams.set(stream, swept)

    return swept
  }

  /**
   * Returns the number of the first segment whose object must be kept. The object of a trimmed segment is kept for
   * `trimDelayMs` after this node has noticed the trim.
   */
  trimmedBelow (stream: StreamId): number {
    const { segments, clock } = this.#runtime
    const { trims } = this.#sweptOf(stream)
    const number = segments.firstKept(stream)?.number ?? 0
    if (number < (trims.at(-1)?.number ?? 0)) {
      trims.length = 0 // A recovery has cut off the seal that trimmed the stream.
    }
    if (number > (trims.at(-1)?.number ?? 0)) {
      trims.push({ number, atMs: clock.nowMs() })
    }
    const due = trims.findLastIndex(({ atMs }) => this.isTrimDue(atMs))
    trims.splice(0, Math.max(0, due))

    return due === -1 ? 0 : trims[0]!.number
  }

  /** Returns true if the objects of trimmed segments may be deleted now, given when this node noticed the trim. */
  isTrimDue (noticedMs: number): boolean {
    const { clock, nodeOptions } = this.#runtime

    return clock.nowMs() - noticedMs >= nodeOptions.trimDelayMs
  }

  async #tend (stream: StreamId): Promise<void> {
    const { self, catalog, segments } = this.#runtime
    const newest = segments.of(stream).at(-1)
    if (newest == null || catalog.byStream(stream) == null) {
      return
    }
    const swept = this.#sweptOf(stream)
    const trimmedBelow = this.trimmedBelow(stream)
    const period = this.#periodOf(stream)
    if (period === swept.period && trimmedBelow <= swept.deletedBelow) {
      return
    }
    const holders = rankedHolders(this.#runtime, newest)
    if (period !== swept.period && holders[period % holders.length] === self) {
      await this.#sweep(stream, trimmedBelow)
    } else if (trimmedBelow > swept.deletedBelow && holders[0] === self) {
      await this.#removeTrimmed(stream, swept.deletedBelow, trimmedBelow)
    }
    swept.period = period
    // The trimmed objects count as deleted even if deleting them was another node's turn. If that node fails, the next
    // sweep finds the remaining objects.
    swept.deletedBelow = trimmedBelow
  }

  async #removeTrimmed (stream: StreamId, from: number, before: number): Promise<void> {
    const { signal } = this
    await this.#claim.confirm(signal)
    const listed = before - from > LISTINGS_MAX ? (await listStream(this.#store, stream, { signal })).objects : []
    for (let number = from; number < before && before - from <= LISTINGS_MAX; number++) {
      listed.push(...(await listSegment(this.#store, stream, number, { signal })).objects)
    }
    for (const { key } of await this.own(stream, listed.filter(({ number }) => number < before))) {
      await this.#objects.remove(key)
    }
  }

  /** Lists a stream's objects, and reports each archived segment that has no object as missing. */
  async inspect (stream: StreamId, signal: AbortSignal): Promise<Inspection> {
    const { catalog, segments, shards } = this.#runtime
    await this.#claim.confirm(signal)
    // `sealed` and `archivedBelow` are read before the objects are listed. Otherwise they could cover segments that
    // were uploaded too late to be in the listing.
    const sealed = sealedBelow(this.#runtime, stream)
    const archivedBelow = Math.min(sealed, catalog.archivedBelow(stream))
    const listing = await listStream(this.#store, stream, { versions: true, signal })
    const objects = listing.objects.filter(({ number }) => number < sealed)
    const others = listing.others.filter(({ version }) => version == null)
    const known = objects.filter(({ version }) => version == null)
    const ownObjects = await this.own(stream, known)
    const own = Map.groupBy(ownObjects, ({ number }) => number)
    // A node that no longer has the stream doesn't learn of its trims, and would report trimmed segments as missing.
    const isCurrent = shards.tail(stream) != null || shards.hasLockedEnd(stream)
    let rechecks = LISTINGS_MAX
    for (let number = segments.firstKept(stream)?.number ?? 0; number < archivedBelow && isCurrent; number++) {
      // If a segment seems to have no object, its objects are listed again with a separate request, because a long
      // listing can miss an object that is being replaced.
      const again = own.has(number) || rechecks-- <= 0
        ? []
        : await this.own(stream, (await listSegment(this.#store, stream, number, { signal })).objects)
      if (!own.has(number) && again.length === 0) {
        this.#objects.noteMissing(stream, number)
      }
    }
    const foreign = known.length - ownObjects.length
    const unknown = others.filter(({ key }) => !isTemporary(key) && !isEvidence(key)).length
    // The version of a needed object isn't retained: it is the way back after a person has deleted the object.
    const retained = (await this.own(stream, deletedVersions(objects))).filter(version =>
      segments.isTrimmed(stream, version.number) || own.get(version.number)?.some(one => supersedes(one, version))
    )
    Object.assign(this.#sweptOf(stream), { uploaded: own.size, foreign, unknown, retained: retained.length })

    return { own, retained, others }
  }

  /** Checks a stream's damaged segments again without the usual pause. */
  retry (stream: StreamId): void {
    for (const { number } of this.#objects.damaged.filter(damaged => damaged.stream === stream)) {
      this.pauses.reset(`segment ${number} of ${stream}`)
      this.wake()
    }
  }

  /** Deletes the objects that a stream no longer needs, and verifies one of the remaining objects. */
  async #sweep (stream: StreamId, trimmedBelow: number): Promise<void> {
    const { catalog, segments, sealedSegments, clock } = this.#runtime
    const { own, retained, others } = await this.inspect(stream, this.signal)
    await this.removeAbandoned(others)
    for (const { key } of [...own.values(), retained].flat().filter(({ number }) => number < trimmedBelow)) {
      await this.#objects.remove(key)
    }
    // Besides writing new pages of seals (the objects that store a stream's seals), this call replaces lost pages, and
    // deletes the duplicates that arise when two nodes write the same page.
    await this.#objects.writeSeals(stream, Math.min(catalog.archivedBelow(stream), segments.newest(stream)!.number))
    // The catalog only records the newest sealed segment as archived once the next one is sealed, which can take long.
    // `inspect` only looks for the objects of recorded segments, so the code below checks whether the newest sealed
    // segment has lost its object.
    const last = segments.numbered(stream, sealedBelow(this.#runtime, stream) - 1)
    if (
      last != null && !own.has(last.number) && sealedSegments.serves(last.segment) &&
      policyOf(this.#runtime, stream).mode === 'on'
    ) {
      await this.#objects.ensureUploaded(await this.#objects.certified(stream, last.number))
    }
    const kept = [...own.keys()].filter(number => !segments.isTrimmed(stream, number))
    const chosen = kept[Math.floor(clock.random() * kept.length)]
    // If the stream has erasures, the objects that the catalog hasn't recorded as archived are verified too. A node
    // that has since left the cluster may have uploaded erased data, and no other check would find it.
    const isUnchecked = (number: number): boolean =>
      number >= catalog.archivedBelow(stream) && catalog.lastDue.has(stream)
    const replaced = await this.#unlockedAmong(retained.filter(({ number }) => !segments.isTrimmed(stream, number)))
    const hasSurplus = (number: number): boolean => own.get(number)!.length > 1 || replaced.has(number)
    for (const number of kept.filter(number => number === chosen || hasSurplus(number) || isUnchecked(number))) {
      const segment = await this.#objects.certified(stream, number)
      await this.#objects.settle(segment, replaced.has(number)).catch((err: unknown) => {
        // If the segment is damaged, `settle` has already reported that, and a separate task checks the segment again.
        if (!(err instanceof ArchiveDamagedError)) {
          throw err
        }
      })
    }
  }

  /** Returns the numbers of the segments of which one of these versions is no longer locked. */
  async #unlockedAmong (versions: readonly SegmentObject[]): Promise<Set<number>> {
    const endsMs = await lockEndsOf(this.#store, versions, { signal: this.signal })
    const nowMs = this.#runtime.clock.nowMicros() / 1000

    return new Set(versions.filter((_, index) => endsMs[index]! <= nowMs).map(({ number }) => number))
  }

  /** Deletes the temporary files that crashed uploads have left. It deletes no other files in `listed`. */
  async removeAbandoned (listed: readonly ListedObject[]): Promise<void> {
    const beforeMs = this.#runtime.clock.nowMicros() / 1000 - ABANDONED_MS
    for (const { key } of listed.filter(({ key, modifiedMs }) => isTemporary(key) && modifiedMs < beforeMs)) {
      await this.#objects.remove(key)
    }
  }

  /** Returns the objects whose seals are in the stream's chain. @param listed - ordered by number */
  async own<T extends Pick<SegmentObject, 'number' | 'seal'>> (stream: StreamId, listed: readonly T[]): Promise<T[]> {
    const names = new Map<number, string>()
    const last = listed.at(-1)?.number
    if (last != null) {
      // `certified` also makes sure that this node has all earlier seals, and knows the stream's last recovery.
      names.set(last, sealNameOf((await this.#objects.certified(stream, last)).certificate.hash))
    }
    for (const { number } of listed) {
      if (!names.has(number)) {
        const seals = await this.#runtime.sealHistory.list(stream, number, Math.min(PAGE_SEALS, last! - number))
        seals.forEach(({ certificate }, index) => names.set(number + index, sealNameOf(certificate.hash)))
      }
    }

    return listed.filter(({ number, seal }) => names.get(number) === seal)
  }

  /** Returns true if all objects of a stream may be deleted. */
  isPurged (stream: StreamId): boolean {
    return this.#runtime.catalog.isPurged(stream)
  }

  /** the number of deleted segment objects of purged streams of which the bucket kept versions when last seen */
  get retainedOfPurged (): number {
    return [...this.#retainedOfPurged].reduce((sum, [stream, count]) => sum + (this.isPurged(stream) ? count : 0), 0)
  }

  /** Brings `retainedOfPurged` up to date. */
  async inspectPurged (signal: AbortSignal): Promise<void> {
    const streams = await this.#mayHaveObjects([...this.#runtime.catalog.allStreams.purged.keys()], signal)
    this.#retainedOfPurged.clear()
    for (const stream of streams) {
      const { objects } = await listStream(this.#store, stream, { versions: true, signal })
      this.#retainedOfPurged.set(stream, new Set(deletedVersions(objects).map(({ key }) => key)).size)
    }
  }

  /** Returns the purged streams that are worth a listing of their own. Among many, one long listing finds them. */
  async #mayHaveObjects (purged: readonly StreamId[], signal: AbortSignal): Promise<Iterable<StreamId>> {
    return purged.length > LISTINGS_MAX ? await this.#listPurged(signal) : purged
  }

  async #listPurged (signal: AbortSignal): Promise<Set<StreamId>> {
    const streams = new Set<StreamId>()
    for await (const listed of this.#store.list('streams/', { versions: true, signal })) {
      const stream = listed.key.split('/')[1] ?? ''
      if (isHashId(stream) && this.isPurged(stream)) {
        streams.add(stream)
      }
    }

    return streams
  }

  /**
   * Deletes the objects of newly purged streams. Once in each sweep period, it also deletes objects that were uploaded
   * after their stream was purged, and the versions that a lock had kept.
   */
  async #removePurged (): Promise<void> {
    const { cluster, catalog } = this.#runtime
    const { signal } = this
    const period = this.#periodOf(cluster)
    const fresh = [...this.#purged]
    this.#purgedPeriod ??= period
    const isDue = period !== this.#purgedPeriod && catalog.allStreams.purged.size > 0
    if (isDue) {
      this.#retainedOfPurged.clear()
    }
    const streams = isDue ? await this.#listPurged(signal) : await this.#mayHaveObjects(fresh, signal)
    for (const stream of streams) {
      await this.#claim.confirm(signal)
      const { objects, pages, others } = await listStream(this.#store, stream, { versions: true, signal })
      const listed = [...objects, ...pages, ...others.filter(({ key }) => isTemporary(key) || isEvidence(key))]
      const retained = new Set<string>()
      for (const key of new Set(listed.map(({ key }) => key))) {
        await this.#claim.confirmDeletable(signal)
        // The stream may have been restored from a backup meanwhile.
        if (this.isPurged(stream) && await this.#store.remove(key, { signal }) === 'retained') {
          retained.add(key)
        }
      }
      this.#retainedOfPurged.set(stream, retained.intersection(new Set(objects.map(({ key }) => key))).size)
    }
    fresh.forEach(stream => this.#purged.delete(stream))
    this.#purgedPeriod = period
  }
}
