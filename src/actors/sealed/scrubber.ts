/**
 * Verifies sealed segments on disk, continuously and slowly, so that a changed bit is found before the other copies are
 * damaged as well. Each segment gets an equal share of the period.
 */
import { equals } from 'uint8arrays/equals'
import { toString as bytesToString } from 'uint8arrays/to-string'
import { CorruptSegmentError } from '../../base/errors.js'
import { Job } from '../runtime/job.js'
import { firstIndexIn } from '../../base/first-index.js'
import type { HeldShard } from './held-shards.js'
import type { Clock } from '../../base/clock.js'
import type { SegmentId } from '../../chain/index.js'
import type { ShardRecord, Storage } from '../../storage/segment-store.js'
import type { Logger } from '../../base/log.js'
import type { OpenSealed, SealedSegments } from './sealed-segments.js'
import type { Events } from '../../base/events.js'

/** how long a verification counts on a node that only scrubs on request, in ms */
const FRESH_MS = 7 * 24 * 60 * 60_000
/** maximum pause without anything to verify, and between two checks of the list, in ms */
const IDLE_MS = 60_000
/** minimum interval between two verifications of a segment because of readers' reports, in ms */
const COMPLAINT_PAUSE_MS = 60_000
/** maximum number of reported segments that wait: others are left to the next round */
const COMPLAINTS_MAX = 16
/** name of the database value with the last verified segment */
const CURSOR_VALUE = 'scrubbed'

export interface ScrubberOptions {
  readonly sealedSegments: SealedSegments
  readonly storage: Storage
  readonly clock: Clock
  readonly log: Logger
  readonly events: Events<{ 'segment:copied': ShardRecord }>
  readonly nodeOptions: { readonly scrubPeriodMs: number }
}

/** Results of a run so far. */
export interface ScrubCounts {
  readonly running: boolean
  readonly segments: number
  readonly of: number
  readonly bytes: number
  readonly damaged: number
  readonly indexesMade: number
}

interface ScrubFindings {
  /** 1, or 0 if the disk failed to read the segment */
  segments: number
  bytes: number
  damaged: number
  indexesMade: number
}

export class Scrubber extends Job {
  readonly #options: ScrubberOptions
  readonly #periodMs: number
  readonly #reportedMs = new Map<SegmentId, number>()
  /** when each copy was last verified completely. The key is the copy's record, so a new copy has no entry */
  readonly #wholeMs = new WeakMap<HeldShard, number>()
  #run: ScrubCounts = { running: false, segments: 0, of: 0, bytes: 0, damaged: 0, indexesMade: 0 }
  #reports: Promise<void> = Promise.resolve()

  constructor (options: ScrubberOptions) {
    super('scrubbing', IDLE_MS, options)
    this.#options = options
    this.#periodMs = options.nodeOptions.scrubPeriodMs
    options.events.on('segment:copied', ({ segment }) => {
      this.#saw(segment)
    })
  }

  override start (): void {
    if (this.#periodMs > 0) {
      super.start()
    }
  }

  /** progress of the current or last requested run */
  get progress (): ScrubCounts {
    return this.#run
  }

  /** Starts a run over all segments without pauses, unless one is active. */
  now (): void {
    if (!this.#run.running) {
      const all = [...this.#options.sealedSegments.held.served]
      this.#run = { running: true, segments: 0, of: all.length, bytes: 0, damaged: 0, indexesMade: 0 }
      this.beside(
        this.#readAll(all).finally(() => {
          this.#run = { ...this.#run, running: false }
        })
      )
    }
  }

  /** Records that a copy was verified when it was created. */
  #saw (segment: SegmentId): void {
    const record = this.#options.sealedSegments.record(segment)
    if (record != null) {
      this.#wholeMs.set(record, this.#options.clock.nowMs())
    }
  }

  /** Returns true if the segment was verified within the last period. */
  isFresh (segment: SegmentId): boolean {
    const { clock, sealedSegments } = this.#options
    const record = sealedSegments.record(segment)
    const wholeMs = record == null ? undefined : this.#wholeMs.get(record)

    return wholeMs != null && sealedSegments.serves(segment) &&
      clock.nowMs() - wholeMs <= (this.#periodMs === 0 ? FRESH_MS : this.#periodMs)
  }

  /** Like `isFresh`, but verifies the segment now if necessary. */
  async isWhole (segment: SegmentId): Promise<boolean> {
    if (!this.isFresh(segment)) {
      await this.#read(this.#options.sealedSegments.record(segment), 0)
    }

    return this.isFresh(segment)
  }

  /** Schedules a verification of a segment that a reader found invalid, unless it was verified a moment ago. */
  reportDamage (segment: SegmentId): void {
    const { clock, sealedSegments, log } = this.#options
    const nowMs = clock.nowMs()
    for (const [other, atMs] of this.#reportedMs) {
      if (nowMs - atMs >= COMPLAINT_PAUSE_MS) {
        this.#reportedMs.delete(other)
      }
    }
    if (
      !sealedSegments.serves(segment) || this.#reportedMs.has(segment) || this.#reportedMs.size >= COMPLAINTS_MAX
    ) {
      return
    }

    this.#reportedMs.set(segment, nowMs)
    this.#reports = this.#reports
      .then(async () => {
        await this.#read(sealedSegments.record(segment), 0)
      })
      .catch((err: unknown) => {
        log.error('could not verify segment %s: %e', segment, err)
      })
    this.beside(this.#reports)
  }

  async #readAll (all: readonly SegmentId[]): Promise<void> {
    for (const segment of all) {
      if (this.signal.aborted) {
        return
      }
      const { segments, bytes, damaged, indexesMade } = await this.#read(
        this.#options.sealedSegments.record(segment),
        0
      )
      const run = this.#run
      this.#run = {
        ...run,
        segments: run.segments + segments,
        bytes: run.bytes + bytes,
        damaged: run.damaged + damaged,
        indexesMade: run.indexesMade + indexesMade
      }
    }
  }

  protected override readonly canWait = (): boolean => true

  /** Verifies all segments in rounds as long as the node runs. */
  protected async run (signal: AbortSignal): Promise<void> {
    const { sealedSegments, storage, clock, log } = this.#options
    const kept = await storage.getValue(CURSOR_VALUE)
    let cursor = kept == null ? '' : bytesToString(kept)

    while (!signal.aborted) {
      const all = sealedSegments.held.served
      const next = all[firstIndexIn(all, segment => segment > cursor)] ?? all[0]
      if (next == null) {
        await clock.delay(Math.min(IDLE_MS, this.#periodMs), signal)
        continue
      }

      await this.#read(sealedSegments.record(next), this.#periodMs / all.length)
      cursor = next
      await this.giveWay()
      if (!signal.aborted) {
        // a full disk must not prevent the verification of its data
        await storage.putValue(CURSOR_VALUE, Buffer.from(cursor)).catch((err: unknown) => {
          log.error('could not save the position of the scrub: %e', err)
        })
      }
    }
  }

  /** Verifies one segment in about `shareMs`; quarantines it if it is damaged. */
  async #read (record: HeldShard | undefined, shareMs: number): Promise<ScrubFindings> {
    const { sealedSegments, clock, log } = this.#options
    const { signal } = this
    const found: ScrubFindings = { segments: 1, bytes: 0, damaged: 0, indexesMade: 0 }
    if (record == null || !sealedSegments.serves(record.segment)) {
      return found
    }

    let opened: OpenSealed | undefined
    try {
      opened = await sealedSegments.open(record.segment)
      const { store, record: { certificate } } = opened
      if (
        certificate == null || certificate.end !== store.end || !equals(store.lastHash, certificate.hash)
      ) {
        throw new CorruptSegmentError(`segment ${record.segment}`, 'its seal is not the one that is certified', 0)
      }
      let end: number | undefined
      for await (const { end: readTo, bytes, indexMade } of store.verify()) {
        end = readTo
        found.bytes += bytes
        if (indexMade === true) {
          found.indexesMade++
          log.error('rebuilding the damaged index of segment %s', record.segment)
        }
        await this.#pause(shareMs * Math.min(1, bytes / Math.max(1, store.usedBytes)))
        if (signal.aborted) {
          break
        }
      }
      if (end === certificate.end) {
        this.#wholeMs.set(record, clock.nowMs())
      } else if (!signal.aborted && sealedSegments.record(record.segment) === record) {
        // The verification ended early, because `SealedSegments` closed the file to open others. So it is repeated.
        return await this.#read(record, 0)
      }
    } catch (err) {
      if (err instanceof CorruptSegmentError) {
        found.damaged++
        // A segment that can't be opened is quarantined already.
        if (opened != null) {
          await sealedSegments.quarantine({ ...opened.record, erasedTo: record.erasedTo }, err)
        }
      } else if (!signal.aborted) {
        found.segments = 0
        this.#wholeMs.delete(record) // No other node may delete its copy because of this one.
        log.error('could not verify segment %s again: %e', record.segment, err)
        await clock.delay(shareMs > 0 ? Math.min(IDLE_MS, this.#periodMs) : 0, signal)
      }
    }

    return found
  }

  /** Splits long pauses, because timers have a maximum duration. */
  async #pause (ms: number): Promise<void> {
    const { clock } = this.#options
    for (let leftMs = ms; leftMs > 0 && !this.signal.aborted; leftMs -= IDLE_MS) {
      await clock.delay(Math.min(leftMs, IDLE_MS), this.signal)
    }
  }
}
