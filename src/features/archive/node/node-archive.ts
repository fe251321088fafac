/** A node's part in the archive: its jobs, and its answers to operators. */
import { setMaxListeners } from 'node:events'
import { ArchiveUnavailableError, CatenaryError, InvalidArgumentError } from '../../../base/errors.js'
import { ARCHIVE_DAMAGED_MAX, ARCHIVE_PAGE, LEFT_MAX } from '../../../chain/pb/options.pb.js'
import { withDeadline } from '../../../base/deadline.js'
import { ArchiveClaim } from './archive-claim.js'
import { ARCHIVE_PLACE, ArchiveEraser } from './archive-eraser.js'
import { ArchiveRoller } from './archive-roller.js'
import { policyOf, sealedBelow } from './archive-runtime.js'
import { ArchiveSweeper } from './archive-sweeper.js'
import { ArchiveWitness } from './archive-witness.js'
import { Archiver } from './archiver.js'
import { CutOffObjects } from './cut-off-objects.js'
import { LocalCopyRemover } from './local-copy-remover.js'
import { LostHistory } from './lost-history.js'
import { SegmentObjects } from './segment-objects.js'
import { kindOf } from '../../../chain/index.js'
import type { DataPlace, PlaceEntry } from '../../../actors/maintenance/data-place.js'
import type { Job } from '../../../actors/runtime/job.js'
import type { StreamId } from '../../../chain/index.js'
import type { ArchiveRuntime } from './archive-runtime.js'
import type {
  ArchiveProgressRequest,
  ArchiveReportRequest,
  ArchiveReport,
  DiscardCutOffRequest,
  StreamArchiveReport
} from '../protocol/archive.pb.js'

/** the time limit for all requests to the store that one call of an operator causes, in ms */
const STORE_TIMEOUT_MS = 20_000
/** The time limit for collecting one page of an archive report, in ms. The remaining streams go on later pages. */
const PAGE_MS = 3_000

/** The figures for a node's metrics. Computing them takes no request to the store. */
export interface ArchiveFigures {
  /** number of segments that could be archived and aren't, and how long the oldest one has waited, in ms */
  readonly waiting: number
  readonly oldestWaitingMs: number
  /** number of segments that this node has found missing or damaged */
  readonly damaged: number
  /**
   * True if the archive is enabled, but this node has no store, or its last check found that the store isn't claimed by
   * this cluster.
   */
  readonly hasInvalidClaim: boolean
}

/** The components of the archive, which only exist on a node that was started with `--archive`. */
interface Parts {
  readonly claim: ArchiveClaim
  readonly objects: SegmentObjects
  readonly archiver: Archiver
  readonly sweeper: ArchiveSweeper
  readonly eraser: ArchiveEraser
  readonly cutOff: CutOffObjects
  readonly lostHistory: LostHistory
}

export class NodeArchive implements DataPlace {
  readonly name = 'archive'
  readonly #runtime: ArchiveRuntime
  readonly #stop = new AbortController()
  readonly #parts: Parts | undefined
  readonly #jobs: Job[]

  constructor (runtime: ArchiveRuntime) {
    this.#runtime = runtime
    const { archiveStore: store, meter } = runtime
    for (
      const [name, help, read] of [
        ['waiting_segments', 'Segments that wait to be archived', () => this.figures.waiting],
        ['oldest_waiting_seconds', 'How long the oldest one has waited', () => this.figures.oldestWaitingMs / 1000],
        ['damaged_segments', 'Archived segments without a valid object', () => this.figures.damaged],
        ['invalid_claim', '1 if this node may not write to the archive', () => Number(this.figures.hasInvalidClaim)]
      ] as const
    ) {
      meter.gauge(`catenary_archive_${name}`, help, read)
    }
    this.#jobs = [new ArchiveRoller(runtime)]
    if (store == null) {
      return
    }
    setMaxListeners(Infinity, this.#stop.signal) // Each request to the store adds a listener.
    const claim = new ArchiveClaim(runtime, store)
    const objects = new SegmentObjects(runtime, store, claim, this.#stop.signal)
    const sweeper = new ArchiveSweeper(runtime, store, claim, objects)
    const cutOff = new CutOffObjects(runtime, store, objects, sweeper)
    const eraser = new ArchiveEraser(runtime, store, claim, objects, sweeper, cutOff)
    const lostHistory = new LostHistory(runtime, store, claim, objects, sweeper, cutOff)
    const archiver = new Archiver(runtime, objects)
    this.#parts = { claim, objects, archiver, sweeper, eraser, cutOff, lostHistory }
    this.#jobs.push(archiver, new ArchiveWitness(runtime, objects))
    this.#jobs.push(new LocalCopyRemover(runtime, claim, objects), sweeper, eraser, lostHistory)
  }

  start (): void {
    this.#jobs.forEach(job => {
      job.start()
    })
  }

  async stop (): Promise<void> {
    this.#stop.abort()
    await Promise.all(this.#jobs.map(async job => {
      await job.stop()
    }))
  }

  /** Returns the archive's entries in the reports of erasures; none if the cluster has never had an archive. */
  async entries (): Promise<PlaceEntry[]> {
    const left = this.#parts == null
      ? this.#unreachable()
      : [...await this.#parts.eraser.entries(), ...await this.#parts.lostHistory.entries()]
    const done = { ...ARCHIVE_PLACE, state: 'done', detail: 'no object has the data' } as const

    return this.#runtime.catalog.archive.claims.length === 0 ? left : [...left, done]
  }

  /** Returns a warning if any single node could destroy the archive's objects. */
  async caveats (): Promise<string[]> {
    const isSafe = this.#parts == null || !this.#runtime.catalog.archive.enabled ||
      await this.#parts.claim.keepsVersions(this.#stop.signal)

    return isSafe ? [] : [
      'Any node can delete the archived history. Use a bucket that keeps versions, without the permission s3:DeleteObjectVersion'
    ]
  }

  get figures (): ArchiveFigures {
    const { catalog, segments } = this.#runtime
    const { enabled } = catalog.archive
    const waiting = (enabled ? [...segments.streams] : []).map(stream => this.#waitingOf(stream))

    return {
      waiting: waiting.reduce((sum, { waiting }) => sum + waiting, 0),
      oldestWaitingMs: waiting.reduce((most, { oldestWaitingMs }) => Math.max(most, oldestWaitingMs), 0),
      damaged: this.#parts?.objects.damaged.length ?? 0,
      hasInvalidClaim: enabled && (this.#parts == null || this.#parts.claim.problem != null)
    }
  }

  /** Claims the archive for this cluster, and returns the claim's id. @throws {InvalidArgumentError} */
  async claim (takeOver: boolean): Promise<string> {
    return await this.#limited(async signal => await this.#neededParts.claim.take(takeOver, signal))
  }

  get #neededParts (): Parts {
    if (this.#parts == null) {
      throw new InvalidArgumentError('This node has no archive. Start every node with --archive')
    }

    return this.#parts
  }

  /**
   * Returns how many of a stream's segments with numbers less than `below` this node can't confirm to be in the
   * archive.
   */
  async progress ({ stream, below }: ArchiveProgressRequest): Promise<number> {
    const { segments, shards } = this.#runtime
    const { archiver, objects } = this.#neededParts
    archiver.hurry()
    const sealed = sealedBelow(this.#runtime, stream)
    const end = below ?? (shards.hasLockedEnd(stream) ? sealed : sealed + 1)
    const left = Math.max(0, end - segments.firstNeeded(stream))
    if (left !== 1 || sealed < end) {
      return left
    }

    // Only the newest sealed segment is left. The catalog never records that one as archived, so its object is checked
    // directly.
    return await this.#limited(async () => {
      const last = await objects.certified(stream, end - 1)
      return await objects.isUploaded(last) ? await objects.confirmArchived(last).then(() => 0) : 1
    })
  }

  /**
   * Deletes up to `LEFT_MAX` objects of a partition that a recovery or a restore has cut off, and returns their keys.
   */
  async discard ({ stream, dryRun }: DiscardCutOffRequest): Promise<string[]> {
    const { claim, cutOff, eraser, lostHistory } = this.#neededParts
    const { catalogStream, segments } = this.#runtime
    const { signal } = this.#stop
    await claim.confirm(signal)
    await catalogStream.catchUp()
    // Only the nodes that store a partition know which of its objects belong to its chain.
    if (!segments.has(stream) && !cutOff.isLost(stream)) {
      return []
    }
    const keys = (await cutOff.keysOf(stream, signal)).slice(0, LEFT_MAX)
    if (!dryRun) {
      await cutOff.discard(stream, keys, signal)
      eraser.recheck()
      lostHistory.recheck()
    }

    return keys
  }

  /** Returns one page of this node's view of the archive. */
  async report ({ after, inspect, withoutStreams, only }: ArchiveReportRequest): Promise<ArchiveReport> {
    const { archiveStore, catalog, catalogStream, sealedSegments, segments, clock } = this.#runtime
    await catalogStream.catchUp()
    const { enabled, keepLocalMs } = catalog.archive
    const store = await this.#storeReport(after == null && inspect)
    const streams: StreamArchiveReport[] = []
    const damaged = (stream: StreamId): StreamArchiveReport['damaged'] =>
      (this.#parts?.objects.damaged ?? []).filter(segment => segment.stream === stream).sort((a, b) =>
        a.number - b.number
      )
    const untilMs = clock.nowMs() + PAGE_MS
    const listed = withoutStreams ? [] : [...segments.streams].filter(id => id > (after ?? '')).sort()
    for (const stream of listed) {
      const name = catalog.ownNameOf(stream)
      const isAsked = only == null || only === stream || only === catalog.byStream(stream)?.genesis.partitionOf
      if (name == null || !kindOf(name).isArchived || !isAsked) {
        continue
      }
      const { sweeper, cutOff } = this.#parts ?? {}
      let cutOffCount = 0
      if (inspect && sweeper != null && store.problem == null && catalog.archive.claims.length > 0) {
        await this.#limited(
          async signal => {
            await sweeper.inspect(stream, signal)
            cutOffCount = catalog.lastRecoveryOf(stream) == null ? 0 : (await cutOff!.keysOf(stream, signal)).length
          },
          `listing the objects of ${name} took more than ${
            STORE_TIMEOUT_MS / 1000
          } s. If it has very many, run: catenary archive status --no-inspect`
        )
        sweeper.retry(stream)
      }
      const all = damaged(stream)
      const { uploaded = 0, foreign = 0, unknown = 0, retained = 0 } = sweeper?.countsOf(stream) ?? {}
      streams.push({
        stream,
        name,
        ...policyOf(this.#runtime, stream),
        sealedBelow: sealedBelow(this.#runtime, stream),
        archivedBelow: catalog.archivedBelow(stream),
        archived: segments.firstNeeded(stream) - (segments.firstKept(stream)?.number ?? 0),
        uploaded,
        localCopies: sealedSegments.held.countBefore(stream, catalog.archivedBelow(stream)),
        ...this.#waitingOf(stream),
        damagedCount: all.length,
        damaged: all.slice(0, ARCHIVE_DAMAGED_MAX).map(({ number, reason }) => ({ number, reason })),
        foreignObjects: Math.max(foreign, cutOffCount),
        unknownNames: unknown,
        retainedObjects: retained
      })
      if (streams.length === ARCHIVE_PAGE || clock.nowMs() >= untilMs) {
        break
      }
    }

    const isAboutAll = after == null && only == null && !withoutStreams
    const retainedOfPurged = isAboutAll ? await this.#retainedOfPurged(inspect && store.problem == null) : 0

    return { enabled, keepLocalMs, location: archiveStore?.location, ...store, streams, retainedOfPurged }
  }

  async #retainedOfPurged (inspect: boolean): Promise<number> {
    const { cluster, shards } = this.#runtime
    const sweeper = this.#parts?.sweeper
    if (sweeper == null || shards.tail(cluster)?.role !== 'master') {
      return 0
    }
    if (inspect) {
      await this.#limited(
        async signal => await sweeper.inspectPurged(signal),
        `listing the objects of purged streams took more than ${
          STORE_TIMEOUT_MS / 1000
        } s. If there are very many, run: catenary archive status --no-inspect`
      )
    }

    return sweeper.retainedOfPurged
  }

  async #storeReport (
    isFresh: boolean
  ): Promise<Pick<ArchiveReport, 'problem' | 'claims' | 'harmfulRules' | 'areRulesKnown'>> {
    const unknown = { claims: [], harmfulRules: [], areRulesKnown: false }
    const claim = this.#parts?.claim
    if (claim == null) {
      return { ...unknown, problem: 'it was started without --archive' }
    }
    try {
      return await this.#limited(async signal => {
        const { ids, problem } = await claim.check(signal)
        const rules = await claim.harmfulRules(signal, isFresh ? 0 : undefined)
        return { problem, claims: ids, harmfulRules: rules ?? [], areRulesKnown: rules != null }
      })
    } catch (err) {
      if (!(err instanceof CatenaryError)) {
        throw err
      }
      return { ...unknown, problem: err.message }
    }
  }

  /**
   * Returns how many of a stream's segments wait to be archived, and for how long. A segment begins to wait when the
   * following segment is sealed.
   */
  #waitingOf (stream: StreamId): Pick<ArchiveFigures, 'waiting' | 'oldestWaitingMs'> {
    const { catalog, segments, clock } = this.#runtime
    const first = segments.firstNeeded(stream)
    const waiting = catalog.archive.enabled && policyOf(this.#runtime, stream).mode === 'on'
      ? Math.max(0, sealedBelow(this.#runtime, stream) - 1 - first)
      : 0
    const since = waiting === 0 ? undefined : segments.numbered(stream, first + 2) ?? segments.of(stream).at(-1)

    return {
      waiting,
      oldestWaitingMs: since == null ? 0 : Math.max(0, Math.floor((clock.nowMicros() - since.baseTimestamp) / 1000))
    }
  }

  /** Names the streams whose erased data may be in an archive that this node can't check. */
  #unreachable (): PlaceEntry[] {
    const { catalog } = this.#runtime
    const detail = "it can't be checked. An operator has to start the node with --archive"

    return [...catalog.lastDue.keys()].filter(stream => catalog.archive.enabled || catalog.archivedBelow(stream) > 0)
      .map(stream => ({ ...ARCHIVE_PLACE, state: 'action', stream, detail }))
  }

  /**
   * Runs work with a time limit.
   *
   * @param reason - the reason in the `ArchiveUnavailableError` if the work takes too long
   */
  async #limited<T> (
    work: (signal: AbortSignal) => Promise<T>,
    reason = `it hasn't answered within ${STORE_TIMEOUT_MS / 1000} s`
  ): Promise<T> {
    const { archiveStore, clock } = this.#runtime
    const late = (): Error => new ArchiveUnavailableError(archiveStore!.location, reason)

    return await withDeadline(clock, STORE_TIMEOUT_MS, { signal: this.#stop.signal, late }, work)
  }
}
