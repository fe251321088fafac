/**
 * Uploads sealed segments, verifies their objects once the next segment is sealed too, and records that in the catalog.
 * The first of a segment's holders starts immediately, and each other one after a time without progress.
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
/** number of a stream's segments in progress, so that one can be sent while another one is read back */
const SEGMENTS_MAX = 2
const RETRY = { firstMs: 500, maxMs: 60_000 }
/** maximum pause after a failure on a node that is short of room, in ms */
const SHORT_RETRY_MAX_MS = 2_000
/** Such a node waits this long for each rank, in ms, plus the time for transferring its segments twice. */
const SHORT_TAKEOVER_MS = 10_000
/** Records are rare, because the catalog keeps them forever. They don't wait if the node is short of room. */
const RECORDS = { perSecond: 1 / 60, most: 16 }
/** pause between two records, in ms, and for each member: a node, and all of them, stay below the limits of commands */
const RECORD_PAUSE_MS = { least: 700, perMember: 200 }
/** number of streams in a record, which then fits a command */
export const RECORD_STREAMS_MAX = 1_024
/** how long a node hurries after an operator has asked for its progress, in ms */
const HURRY_MS = 30_000

/** This node's work on a stream. It is only a cache: after a restart, the node finds the objects and verifies them. */
interface Progress {
  /** the stream's last recovery, which the numbers refer to */
  readonly recovery: SegmentId | undefined
  /** each earlier segment is archived or trimmed, or this node has verified its object */
  verifiedBelow: number
  /** the last segment that this node has found an object of, or has uploaded */
  uploaded: number
  /** the first segment that the last attempt has failed to archive */
  failed?: number | undefined
  /** the work that this node has been leaving to others, and since when */
  waiting?: { readonly number: number, readonly isVerifiable: boolean, readonly sinceMs: number } | undefined
}

export class Archiver extends KeyedJob<StreamId> {
  readonly #runtime: ArchiveRuntime
  readonly #objects: SegmentObjects
  readonly #progress = new Map<StreamId, Progress>()
  readonly #recordRetries: Backoffs<StreamId>
  readonly #records: RateLimiter
  /** the earliest time of the next record; Infinity while one is in progress */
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

  /** Works as promptly as a node that is short of room, for a while, because an operator waits. */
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
      this.#progress.clear() // the store may be another one when it is enabled again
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

  /** Returns the numbers of the stream's next segments, if it is this node's turn. */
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
    // a node keeps its turn as long as the progress is its own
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

    // the holders of a segment may not learn that its successor is sealed, so the successor's holders verify it too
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
    // if the stream has moved on, the nodes that verify the object later have no copy to replace it with
    const hasMoved = shards.tail(stream) == null && !shards.isLocked(stream)
    const done = new Set<number>()
    try {
      await inParallel(numbers, SEGMENTS_MAX, async number => {
        const segment = await this.#objects.certified(stream, number)
        const isRecovered = number === catalog.lastRecoveryOf(stream)?.recovery.number
        await (verifiable.includes(number) || hasMoved || isRecovered
          ? this.#objects.settle(segment)
          : this.#objects.ensureUploaded(segment))
        if (isRecovered) {
          // until a page has this seal, older pages lead readers into the history that was cut off
          await this.#objects.writeSeals(stream, number + 1)
        } else if (number === segments.firstKept(stream)?.number) {
          // no object leads readers here from the genesis
          await this.#objects.writeSeals(stream, number)
        }
        done.add(number)
      })
    } finally {
      progress.failed = numbers.find(number => !done.has(number))
      // a segment that keeps failing must not hold back the one before it
      for (let number = numbers[0]!; done.has(number); number++) {
        progress.uploaded = number
        progress.verifiedBelow = verifiable.includes(number) ? number + 1 : progress.verifiedBelow
      }
    }

    return 'more'
  }

  /** Writes the seals of the verified segments, and then records them. */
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
      Math.max(RECORD_PAUSE_MS.least, RECORD_PAUSE_MS.perMember * peers.members().length)
  }
}
