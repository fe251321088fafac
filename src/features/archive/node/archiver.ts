/**
 * Uploads sealed segments. Once the following segment is sealed too, it verifies a segment's object, and records in the
 * catalog that the segment is archived. The first of a segment's holders (the nodes that store it) starts immediately.
 * Each further holder takes over after another `takeoverMsOf` without progress.
 */
import { KeyedJob } from '../../../actors/runtime/keyed-job.js'
import { unlessAborted } from '../../../base/abort.js'
import { Backoffs } from '../../../base/backoff.js'
import { inParallel } from '../../../base/in-parallel.js'
import { RateLimiter } from '../../../base/rate-limiter.js'
import { isShortOfRoom, policyOf, rankOf, sealedBelow, takeoverMsOf } from './archive-runtime.js'
import { forgetPurged } from '../../../actors/runtime/forget-purged.js'
import type { WorkOutcome } from '../../../actors/runtime/keyed-job.js'
import type { SegmentId, StreamId } from '../../../chain/index.js'
import type { ArchiveRuntime } from './archive-runtime.js'
import type { SegmentObjects } from './segment-objects.js'

const LOOK_EVERY_MS = 1_000
/** number of streams that a node works on concurrently */
const STREAMS_MAX = 4
/**
 * The number of a stream's segments that are archived concurrently. With two, one segment can be uploaded while the
 * object of the other is read back for verification.
 */
const SEGMENTS_MAX = 2
const RETRY = { firstMs: 500, maxMs: 60_000 }
/** maximum pause after a failure on a node that is short of room, in ms */
const SHORT_RETRY_MAX_MS = 2_000
/**
 * A node that is short of disk space takes an upload over from other nodes sooner than usual. For each node that ranks
 * before it, it waits this long, in ms, plus the time to upload and read back `SEGMENTS_MAX` segments.
 */
const SHORT_TAKEOVER_MS = 10_000
/**
 * Limits the rate of the commands that record segments as archived, because the catalog keeps every command forever. A
 * node that is short of disk space ignores this limit.
 */
const RECORDS = { perSecond: 1 / 60, most: 16 }
/**
 * The pause between two commands with which a node records segments as archived, in ms. It grows with the number of
 * nodes, so that each node and the whole cluster stay below the catalog's limits for commands.
 */
const RECORD_PAUSE_MS = { least: 700, perMember: 200 }
/**
 * the maximum number of streams in one command that records segments as archived, so that the command isn't too large
 */
export const RECORD_STREAMS_MAX = 1_024
/** how long a node archives with shorter pauses after an operator has asked for the progress of a flush, in ms */
const HURRY_MS = 30_000

/** This node's work on a stream. It is only a cache: after a restart, the node finds the objects and verifies them. */
interface Progress {
  /**
   * The id of the stream's last recovery. The segment numbers in the other fields refer to the history after this
   * recovery.
   */
  readonly recovery: SegmentId | undefined
  /** Each segment below this number is archived or trimmed, or this node has verified its object. */
  verifiedBelow: number
  /** the number of the last segment that this node has uploaded, or whose object it has found in the archive */
  uploaded: number
  /** the number of the first segment that the last attempt has failed to archive */
  failed?: number | undefined
  /**
   * The first segment that still has to be archived, whether its object can be verified yet, and since when this node
   * has been waiting for other nodes to archive it.
   */
  waiting?: { readonly number: number, readonly isVerifiable: boolean, readonly sinceMs: number } | undefined
}

export class Archiver extends KeyedJob<StreamId> {
  readonly #runtime: ArchiveRuntime
  readonly #objects: SegmentObjects
  readonly #progress = new Map<StreamId, Progress>()
  readonly #recordRetries: Backoffs<StreamId>
  readonly #records: RateLimiter
  /** the earliest time at which this node may record segments as archived again; Infinity while it is doing so */
  #recordAtMs = 0
  #hurriedUntilMs = 0

  constructor (runtime: ArchiveRuntime, objects: SegmentObjects) {
    super('archiving', { everyMs: LOOK_EVERY_MS, concurrency: STREAMS_MAX, retry: RETRY }, runtime)
    this.#runtime = runtime
    this.#objects = objects
    this.#recordRetries = new Backoffs(runtime.clock, RETRY)
    this.#records = new RateLimiter({ clock: runtime.clock, ...RECORDS })
    forgetPurged(runtime.events, this.#progress)
  }

  /** For a while, works as promptly as a node that is short of room. Call this when an operator waits for a flush. */
  hurry (): void {
    this.#hurriedUntilMs = this.#runtime.clock.nowMs() + HURRY_MS
  }

  get #isUrgent (): boolean {
    return this.#runtime.clock.nowMs() < this.#hurriedUntilMs || isShortOfRoom(this.#runtime)
  }

  protected override readonly canWait = (): boolean => !this.#isUrgent

  protected due (): StreamId[] {
    const { catalog, segments } = this.#runtime
    if (!catalog.archive.enabled) {
      this.#progress.clear() // The progress is forgotten, because the archive may be enabled again with another store.
      return []
    }
    const isUrgent = this.#isUrgent
    for (const stream of segments.streams) {
      if (segments.firstNeeded(stream) < sealedBelow(this.#runtime, stream) && this.#isOn(stream)) {
        this.#progressOf(stream)
      } else {
        this.#progress.delete(stream)
      }
    }
    this.#recordIfDue(isUrgent)

    return [...this.#progress.keys()].filter(stream =>
      !this.active.has(stream) && this.#next(stream, isUrgent).length > 0
    )
  }

  protected describe (stream: StreamId): string {
    return `archive segment ${this.#progress.get(stream)?.failed} of ${stream}`
  }

  protected override pauseMaxMs (): number | undefined {
    return this.#isUrgent ? SHORT_RETRY_MAX_MS : undefined
  }

  #recordIfDue (isUrgent: boolean): void {
    const { catalog, segments, self, clock } = this.#runtime
    const verified = [...this.#progress].filter(([stream, { verifiedBelow }]) => {
      const { proposed } = catalog.byStream(stream)?.archiving ?? {}
      return verifiedBelow > Math.max(segments.firstNeeded(stream), proposed?.by === self ? proposed.below : 0) &&
        this.#recordRetries.isDue(stream)
    })
    if (verified.length > 0 && clock.nowMs() >= this.#recordAtMs && (isUrgent || this.#records.backInMs('') === 0)) {
      this.#records.use('', isUrgent ? 0 : 1)
      this.#recordAtMs = Infinity
      this.beside(this.#record(verified.slice(0, RECORD_STREAMS_MAX)))
    }
  }

  #isOn (stream: StreamId): boolean {
    return policyOf(this.#runtime, stream).mode === 'on'
  }

  #progressOf (stream: StreamId): void {
    const recovery = this.#runtime.catalog.lastRecoveryOf(stream)?.recovery.id
    if (!this.#progress.has(stream) || this.#progress.get(stream)!.recovery !== recovery) {
      this.#progress.set(stream, { recovery, verifiedBelow: 0, uploaded: -1 })
    }
  }

  /**
   * Returns the numbers of the stream's segments that this node should upload or verify now. The list is empty if there
   * are none, or if it is another node's turn.
   */
  #next (stream: StreamId, isUrgent: boolean): number[] {
    const { segments, sealedSegments, clock, nodeOptions } = this.#runtime
    const progress = this.#progress.get(stream)!
    const first = Math.max(segments.firstNeeded(stream), progress.verifiedBelow)
    const end = sealedBelow(this.#runtime, stream)
    const isVerifiable = first + 1 < end
    if (first >= end || (!isVerifiable && progress.uploaded >= first)) {
      progress.waiting = undefined
      return []
    }
    // This node waits for some time before it takes archiving over from other nodes. The wait starts again whenever
    // another node has made progress on the stream. This node's own progress doesn't restart the wait, so once it has
    // taken over, it continues.
    const { waiting } = progress
    if (
      waiting == null ||
      (first > progress.verifiedBelow && (waiting.number !== first || waiting.isVerifiable !== isVerifiable))
    ) {
      progress.waiting = { number: first, isVerifiable, sinceMs: clock.nowMs() }
    }
    const transferMs = 2 * SEGMENTS_MAX * segments.newest(stream)!.settings.segmentBytes /
      nodeOptions.archiveBytesPerSecond * 1000
    const takeoverMs = Math.min(takeoverMsOf(this.#runtime), isUrgent ? SHORT_TAKEOVER_MS + transferMs : Infinity)
    const isTurnAt = (number: number): boolean => {
      const listed = segments.numbered(stream, number)
      return listed != null && number < end && sealedSegments.serves(listed.segment) &&
        rankOf(this.#runtime, listed) * takeoverMs <= clock.nowMs() - progress.waiting!.sinceMs
    }

    // A segment's object is only verified once the next segment is sealed. The nodes that store the segment may never
    // learn of that later seal. So the nodes that store the next segment may verify the object too.
    const numbers: number[] = []
    for (let number = first; number < first + SEGMENTS_MAX && (isTurnAt(number) || isTurnAt(number + 1)); number++) {
      numbers.push(number)
    }

    return numbers
  }

  protected async work (stream: StreamId): Promise<WorkOutcome> {
    const { catalog, segments, shards } = this.#runtime
    const progress = this.#progress.get(stream)
    if (progress == null) {
      return 'done'
    }
    const numbers = this.#next(stream, this.#isUrgent)
    const verifiable = numbers.filter(number => number + 1 < sealedBelow(this.#runtime, stream))
    // If the stream has moved to other nodes, this node verifies each object immediately after uploading it. The nodes
    // that would verify the object later have no copy of the segment, so they couldn't replace a damaged object.
    const hasMoved = shards.tail(stream) == null && !shards.hasLockedEnd(stream)
    const done = new Set<number>()
    try {
      await inParallel(numbers, SEGMENTS_MAX, async number => {
        const segment = await this.#objects.certified(stream, number)
        const isRecovered = number === catalog.lastRecoveryOf(stream)?.recovery.number
        if (verifiable.includes(number) || hasMoved || isRecovered) {
          await this.#objects.settle(segment)
        } else {
          await this.#objects.ensureUploaded(segment)
        }
        if (isRecovered) {
          // The seal of a recovery is uploaded immediately. Until it is, the older pages of seals in the archive lead
          // readers into the history that was cut off.
          await this.#objects.writeSeals(stream, number + 1)
        } else if (number === segments.firstKept(stream)?.number) {
          // The earlier segments are trimmed, so readers need their seals to get from the genesis to this segment.
          await this.#objects.writeSeals(stream, number)
        }
        done.add(number)
      })
    } finally {
      progress.failed = numbers.find(number => !done.has(number))
      // The segments that have succeeded are recorded in `progress` even if a later segment has failed, so that a
      // segment that keeps failing doesn't hold back earlier ones.
      for (let number = numbers[0]!; done.has(number); number++) {
        progress.uploaded = number
        progress.verifiedBelow = verifiable.includes(number) ? number + 1 : progress.verifiedBelow
      }
    }

    return 'more'
  }

  /** Uploads the seals of the verified segments, and then records in the catalog that these segments are archived. */
  async #record (verified: ReadonlyArray<readonly [StreamId, Progress]>): Promise<void> {
    const { catalogStream, peers, clock, log } = this.#runtime
    const { signal } = this
    const entries = verified.map(([streamId, { verifiedBelow, recovery }]) => ({
      streamId,
      archivedBelow: verifiedBelow,
      recovery
    }))
    const written = await inParallel(entries, STREAMS_MAX, async entry => {
      const { streamId: stream, archivedBelow: before } = entry
      try {
        await this.#objects.writeSeals(stream, before)
        return [entry]
      } catch (err) {
        this.#recordRetries.fail(stream, this.pauseMaxMs())
        if (!signal.aborted) {
          log('could not archive the seals of %s, will retry: %e', stream, err)
        }
        return []
      }
    })
    const streams = written.flat()
    try {
      if (streams.length > 0) {
        await unlessAborted(catalogStream.submit({ segmentsArchived: { streams } }), signal)
      }
      streams.forEach(({ streamId }) => {
        this.#recordRetries.reset(streamId)
      })
    } catch (err) {
      streams.forEach(({ streamId }) => {
        this.#recordRetries.fail(streamId, this.pauseMaxMs())
      })
      if (!signal.aborted) {
        log('could not record archived segments: %e', err)
      }
    }
    this.#recordAtMs = clock.nowMs() +
      Math.max(RECORD_PAUSE_MS.least, RECORD_PAUSE_MS.perMember * peers.cells().length)
  }
}
