/** Compacts the streams that this node masters, one at a time, when that is due or a client asks for it. */
import { Job } from '../../../../actors/runtime/job.js'
import {
  BusyError,
  CompactionError,
  InvalidArgumentError,
  isTemporary,
  NotMasterError
} from '../../../../base/errors.js'
import { checkAllowed } from '../../../../chain/admin-changes.js'
import { companionName, firstKeptBy, SealReason, toHex } from '../../../../chain/index.js'
import { decide, hasExpired, overdueMs } from '../../rules/schedule.js'
import { hasData } from '../../../../node/services/stream-changes.js'
import { CompactionRun, masteredTail, OvertakenError } from './compaction-run.js'
import { resultSoon } from './result-soon.js'
import { askToTend } from '../../client/compaction.js'
import { ShardSelection } from '../../../../actors/runtime/shard-selection.js'
import type { SegmentList } from '../../../../actors/sealed/segment-list.js'
import { howToGet } from '../../../../protocols/find/service.js'
import { mayGetCompaction } from '../table-rules.js'
import type { KeyIndexObstacles } from '../table-rules.js'
import type { ShardManager } from '../../../../actors/lifecycle/shard-manager.js'
import type { ClockCheck } from '../../../../actors/maintenance/clock-check.js'
import type { SegmentOwner } from '../../../../actors/shard/segment-owner.js'
import type { Events } from '../../../../base/events.js'
import type { Logger } from '../../../../base/log.js'
import type { Counter, Meter } from '../../../../base/meter.js'
import type { CheckedGeneration, Height, StreamId } from '../../../../chain/index.js'
import type { DirtyPart, DirtySegment } from '../../rules/schedule.js'
import type { Storage } from '../../../../storage/segment-store.js'
import type { CompactionOrder, CompactionRunOptions } from './compaction-run.js'
import type { CompactionResult } from '../../protocol/compaction.pb.js'
import type { StreamHeads } from '../../../../actors/sealed/stream-heads.js'

const LOOK_EVERY_MS = 10_000
const CONFIRM_TIMEOUT_MS = 5_000
/**
 * The pause after a stream's first failed compaction, in ms. It doubles with each further failure, up to
 * `PAUSE_MS_MAX`.
 */
const PAUSE_MS_MIN = 10_000
const PAUSE_MS_MAX = 24 * 3_600_000
/** how long a backup keeps a stream from being compacted, unless it renews that hold, in ms */
const HOLD_MS = 3 * 60_000
/**
 * How many times a compaction is tried for one request of a client. Several attempts may be needed, because an attempt
 * fails if an erasure becomes due while it runs.
 */
const PLANS_MAX = 3
/** the maximum number of clients' requests that can wait for the compaction of one stream */
const REQUESTS_MAX = 16
/** Unless a compaction is overdue, it is only written if it shrinks its input to this share or less. */
const SHRINKS_TO = 0.75

export interface CompactorOptions extends CompactionRunOptions {
  readonly storage: CompactionRunOptions['storage'] & Pick<Storage, 'fileBytes'>
  readonly shards: Pick<ShardManager, 'tail' | 'owners' | 'changes' | 'owner' | 'untilSealIsKnown'>
  readonly heads: Pick<StreamHeads, 'isLocked'>
  readonly catalog: CompactionRunOptions['catalog'] & KeyIndexObstacles['catalog']
  readonly segments: Pick<SegmentList, 'of'>
  readonly clockCheck: Pick<ClockCheck, 'confirm'>
  readonly events: Events<{ 'master:elected': SegmentOwner }>
  readonly meter: Meter
  readonly log: Logger
}

/**
 * What the master remembers about a stream's compactions. It is only in memory, because the next master can do without
 * it.
 */
class Progress {
  /** the results of clients' requests by their nonces, and the requests that wait for the next run */
  readonly results = new Map<string, Promise<CompactionResult>>()
  readonly waiting: Array<PromiseWithResolvers<CompactionResult>> = []
  /** for each peer that keeps the stream from being compacted, when that hold ends */
  readonly holds = new Map<string, number>()
  /** no record below this height needs a compaction */
  cleanTo: Height = 0
  first: DirtyPart['first']
  triedBytes = 0
  failedTo: Height = -1
  pauseMs = 0
  retryAtMs = 0
  /** the stream's generation and replication when `#tend` last called the companion's master */
  tended: string | undefined
}

export class Compactor extends Job {
  readonly #options: CompactorOptions
  readonly #masters: ShardSelection<SegmentOwner>
  readonly #streams = new Map<StreamId, Progress>()
  readonly #done: Counter
  readonly #failed: Counter

  constructor (options: CompactorOptions) {
    super('compaction', LOOK_EVERY_MS, options)
    this.#options = options
    this.#masters = new ShardSelection(options, owner => owner.role === 'master' && this.#isCompacted(owner))
    const { meter, events, clock } = options
    this.#done = meter.counter('catenary_compactions_total', 'Compactions that this node has committed')
    this.#failed = meter.counter('catenary_compaction_failures_total', 'Compactions that have failed on this node')
    const compacted = (): SegmentOwner[] =>
      this.#mastered().filter(({ descriptor }) => descriptor.settings.compact != null)
    meter.gauge(
      'catenary_compaction_dirty_bytes',
      'Bytes above the horizons of the compacted streams that this node is master of',
      () => compacted().reduce((sum, owner) => sum + this.#dirtyBytes(owner), 0)
    )
    meter.gauge(
      'catenary_compaction_overdue_seconds',
      'The longest time since maxLagMs has required a compaction of a stream that this node is master of',
      () =>
        Math.max(
          0,
          ...compacted().map(({ descriptor, stream }) =>
            overdueMs(descriptor, this.#streams.get(stream)?.first, clock.nowMicros()) / 1000
          )
        )
    )
    events.on('master:elected', ({ descriptor: { compacted, firstKept, settings } }) => {
      // A trim may have removed the compacted part of the stream. The survivors of that part can then be trimmed from
      // the companion.
      if (compacted == null && firstKept != null && settings.keyIndex === true) {
        clock.defer(() => {
          this.wake()
        })
      }
    })
  }

  override async stop (): Promise<void> {
    await super.stop()
    for (const stream of this.#streams.keys()) {
      this.#forget(stream)
    }
  }

  /**
   * Compacts a stream now. Returns undefined if the compaction is still running after a moment. The client then repeats
   * the request with the same nonce to get the result.
   *
   * @param charge - is called with the stream's name for each new request, and throws to refuse the request
   */
  async compact (
    owner: SegmentOwner,
    nonce: string,
    charge: (name: string) => void
  ): Promise<CompactionResult | undefined> {
    const { settings } = owner.descriptor
    const { name, compact } = settings
    checkAllowed(name, 'compaction')
    if (compact == null) {
      const mayAlter = mayGetCompaction(this.#options, owner.stream, settings)
      throw new InvalidArgumentError(
        `${name} is not a compacted stream. ${howToGet(['--compact'], settings, mayAlter)}`
      )
    }
    const { results, waiting } = this.#progressOf(owner.stream)
    if (!results.has(nonce)) {
      if (waiting.length >= REQUESTS_MAX) {
        throw new BusyError(`${REQUESTS_MAX} requests are waiting for a compaction of ${name}`)
      }
      charge(name)
      waiting.push(Promise.withResolvers())
      results.set(nonce, waiting.at(-1)!.promise)
      ;[...results.keys()].slice(0, -2 * REQUESTS_MAX).forEach(old => results.delete(old))
    }
    if (waiting.length > 0) {
      // A repeated request wakes the job too, because the job's previous run may have skipped the stream while it had
      // no open segment.
      this.wake()
    }

    return await resultSoon(results.get(nonce)!, this.#options.clock).catch((err: unknown) => {
      results.delete(nonce)
      throw err
    })
  }

  /**
   * Keeps a stream from being compacted for a while, so that a backup can copy it. With `release`, it ends the peer's
   * hold.
   */
  hold ({ stream }: SegmentOwner, peer: string, release: boolean): void {
    const { holds } = this.#progressOf(stream)
    if (release) {
      holds.delete(peer)
    } else {
      holds.set(peer, this.#options.clock.nowMs() + HOLD_MS)
    }
  }

  protected override readonly canWait = (): boolean =>
    ![...this.#streams.values()].some(({ waiting }) => waiting.length > 0)

  protected async run (signal: AbortSignal): Promise<void> {
    const { shards, clock, log } = this.#options
    for (const stream of this.#streams.keys()) {
      if (shards.tail(stream)?.role !== 'master') {
        this.#forget(stream)
      }
    }
    for (const owner of this.#mastered()) {
      const { stream, descriptor: { settings: { name } } } = owner
      const progress = this.#progressOf(stream)
      const asked = progress.waiting.splice(0)
      try {
        if (asked.length > 0) {
          const result = await this.#compactAll(stream, progress, signal)
          asked.forEach(({ resolve }) => resolve(result))
        } else if (clock.nowMs() >= progress.retryAtMs) {
          await this.#compactIfDue(stream, progress, signal)
        }
      } catch (caught) {
        const err = signal.aborted ? caught : await this.#busyIfOvertaken(caught, owner)
        asked.forEach(({ reject }) => reject(signal.aborted ? new NotMasterError(stream, undefined) : err))
        if (signal.aborted) {
          return
        }
        if (!(err instanceof NotMasterError) && !this.#isHeld(progress)) {
          // The pause before the next attempt has a higher limit if a compaction has failed permanently
          // (`CompactionError`), because each such failure leaves useless blocks in the companion.
          progress.pauseMs = Math.min(
            err instanceof CompactionError ? PAUSE_MS_MAX : HOLD_MS,
            Math.max(PAUSE_MS_MIN, 2 * progress.pauseMs)
          )
          progress.retryAtMs = clock.nowMs() + progress.pauseMs
          if (err instanceof OvertakenError || isTemporary(err)) {
            log('will compact %s again in %d s: %e', name, progress.pauseMs / 1000, err)
          } else {
            this.#failed.add()
            log.error('could not compact %s, will retry in %d s: %e', name, progress.pauseMs / 1000, err)
          }
        }
      }
    }
  }

  /**
   * Replaces the error of a compaction with a `BusyError` if a trim or another master may have removed its input.
   * Nothing is wrong in that case, and a client repeats its request.
   *
   * @param before - the stream's open segment before the compaction
   */
  async #busyIfOvertaken (err: unknown, before: SegmentOwner): Promise<unknown> {
    if (err instanceof OvertakenError || isTemporary(err)) {
      return err
    }
    const { stream, descriptor } = before
    const tail = this.#options.shards.tail(stream)
    const isUnchanged = tail != null && tail.descriptor.firstKept?.number === descriptor.firstKept?.number &&
      tail.descriptor.compacted?.manifestHeight === descriptor.compacted?.manifestHeight
    // A master that has stalled may not know yet that it was replaced.
    if (isUnchanged && await tail.confirm(CONFIRM_TIMEOUT_MS).then(() => true, () => false)) {
      return err
    }

    return new BusyError(
      `${descriptor.settings.name} was trimmed or has lost its master during a compaction: ${(err as Error).message}`
    )
  }

  /**
   * Returns the open segments that this node is master of, for the streams that are compacted or still have a
   * companion.
   */
  #mastered (): SegmentOwner[] {
    return this.#masters.owners().filter(owner => this.#options.shards.tail(owner.stream) === owner)
  }

  /** Returns true for a stream that is compacted or still has a companion, unless the stream was removed. */
  #isCompacted ({ stream, descriptor: { settings: { name, compact, content } } }: SegmentOwner): boolean {
    const { catalog } = this.#options

    return content === 'records' && catalog.byName(name)?.stream === stream &&
      (compact != null || catalog.byName(companionName(name))?.genesis.companionOf === stream)
  }

  async #compactIfDue (stream: StreamId, progress: Progress, signal: AbortSignal): Promise<void> {
    const { clock, clockCheck, log } = this.#options
    await this.#tend(stream, progress, signal)
    const owner = await masteredTail(this.#options, stream, signal)
    const { descriptor } = owner
    if (descriptor.settings.compact == null) {
      return
    }
    const first = await this.#firstDirty(owner, progress, signal)
    const segments = this.#dirtySegments(owner)
    const decision = decide(descriptor, { segments, first, triedBytes: progress.triedBytes }, clock.nowMicros())
    if (decision === 'wait' || this.#isHeld(progress) || !await clockCheck.confirm()) {
      return
    }
    if (decision === 'seal') {
      log('sealing segment %d of %s early, so that it can be compacted', descriptor.number, descriptor.settings.name)
      await owner.sealEarly(SealReason.compacting)
      return
    }

    const { horizon, bytes } = decision
    const isOverdue = overdueMs(descriptor, first, clock.nowMicros()) >= 0
    const isWorth: CompactionOrder['isWorth'] = marks => {
      const isClean = marks.survivors === marks.records && !marks.hasNewTombstones
      if (isClean && overdueMs(descriptor, undefined, clock.nowMicros()) < 0) {
        Object.assign(progress, { cleanTo: horizon.height, first: undefined })
        return false
      }
      return isOverdue || marks.bytes <= SHRINKS_TO * (bytes + (descriptor.compacted?.bytes ?? 0))
    }
    if (await this.#run(owner, progress, { horizon, horizonMin: 0, isWorth }, signal) == null) {
      progress.triedBytes = bytes
    }
  }

  async #compactAll (stream: StreamId, progress: Progress, signal: AbortSignal): Promise<CompactionResult> {
    this.#checkNotHeld(progress)
    let owner = await masteredTail(this.#options, stream, signal)
    const bytesBefore = this.#dirtyBytes(owner) + (owner.descriptor.compacted?.bytes ?? 0)
    if (hasData(owner) && !owner.sealing.isOn) {
      await owner.sealEarly(SealReason.compacting)
      owner = await masteredTail(this.#options, stream, signal)
    }
    const { number, baseHeight: height } = owner.descriptor
    const horizon = { number, id: owner.segment, height }
    const bytes = this.#dirtyBytes(owner) + (owner.descriptor.compacted?.bytes ?? 0)
    // Every compaction adds a segment. So a stream that is beyond its quota is only compacted if the compaction shrinks
    // the stream.
    const isWorth: CompactionOrder['isWorth'] = marks => !owner.sealing.isOn || marks.bytes <= SHRINKS_TO * bytes

    let generation: CheckedGeneration | undefined
    for (let plans = 1;; plans++) {
      Object.assign(progress, { cleanTo: 0, first: undefined })
      const first = await this.#firstDirty(owner, progress, signal)
      try {
        if ((first?.height ?? height) < height || hasExpired(owner.descriptor, this.#options.clock.nowMicros())) {
          generation = await this.#run(owner, progress, { horizon, horizonMin: height, isWorth }, signal)
        }
        break
      } catch (err) {
        if (!(err instanceof CompactionError) || plans === PLANS_MAX) {
          throw err
        }
        owner = await masteredTail(this.#options, stream, signal)
      }
    }
    const { horizon: firstKept, compacted } = generation ?? { ...owner.descriptor, horizon: owner.descriptor.firstKept }
    // The seal may have moved the stream to other nodes, in which case this node has no open segment of it.
    const tail = this.#options.shards.tail(stream)
    const bytesAfter = (tail == null ? 0 : this.#dirtyBytes(tail)) + (compacted?.bytes ?? 0)

    return { bytesBefore, bytesAfter, horizon: firstKept?.height ?? 0, records: compacted?.records ?? 0 }
  }

  async #run (
    owner: SegmentOwner,
    progress: Progress,
    order: Omit<CompactionOrder, 'failedTo' | 'checkAllowed'>,
    signal: AbortSignal
  ): Promise<CheckedGeneration | undefined> {
    const { log, client } = this.#options
    const checkAllowed = (): void => {
      this.#checkNotHeld(progress)
    }
    const run = new CompactionRun(this.#options, owner, { ...order, failedTo: progress.failedTo, checkAllowed }, signal)
    const generation = await run.run().catch((err: unknown) => {
      progress.failedTo = (err instanceof CompactionError ? run.planHeight : undefined) ?? progress.failedTo
      throw err
    })
    if (generation != null) {
      const { horizon, compacted: { records, bytes, companion } } = generation
      Object.assign(progress, { cleanTo: 0, first: undefined, triedBytes: 0, pauseMs: 0, retryAtMs: 0 })
      this.#done.add()
      log(
        'compacted %s below height %d to %d records in %d bytes',
        owner.descriptor.settings.name,
        horizon.height,
        records,
        bytes
      )
      await client.openPartition(companion, { signal }).then(async opened => await askToTend(opened, false, signal))
        .catch((err: unknown) => {
          log('could not trim the companion of %s, will retry: %e', owner.descriptor.settings.name, err)
        })
    }

    return generation
  }

  /**
   * Asks the companion's master to trim old generations, and to adopt the stream's replication. A generation is the
   * result of one compaction. Each master of the stream asks once for each combination of generation and replication.
   * So a new master asks again, because the previous master may have failed before it could ask.
   */
  async #tend (stream: StreamId, progress: Progress, signal: AbortSignal): Promise<void> {
    const { catalog, client } = this.#options
    const { settings: { name, replication }, firstKept, compacted } =
      (await masteredTail(this.#options, stream, signal)).descriptor
    const named = catalog.byName(companionName(name))
    const generation = compacted == null ? `${firstKept?.number}` : toHex(compacted.manifestHash)
    const state = `${generation} ${replication}`
    if (named != null && progress.tended !== state) {
      await askToTend(await client.openPartition(named.stream, { signal }), false, signal)
      progress.tended = state
    }
  }

  /**
   * Returns the first record that no compaction has looked at. It reads the stream only if the result may have changed
   * since the last call.
   */
  async #firstDirty (owner: SegmentOwner, progress: Progress, signal: AbortSignal): Promise<DirtyPart['first']> {
    const from = Math.max(progress.cleanTo, owner.descriptor.firstKept?.height ?? 0)
    const until = Math.max(owner.commitEnd, owner.descriptor.baseHeight)
    if ((progress.first?.height ?? -1) < from) {
      progress.first = undefined
      const source = await this.#options.client.openPartition(owner.stream, { signal })
      if (from < until) {
        for await (const batch of source.frames({ from, until, limit: 1, fresh: true, signal })) {
          const [block] = batch.records()
          progress.first ??= block && { height: block.height, timestamp: block.timestamp }
          progress.cleanTo = progress.first?.height ?? batch.to
        }
      }
    }

    return progress.first
  }

  /** Returns the segments that aren't compacted yet, as far as this node knows them. */
  #dirtySegments (owner: SegmentOwner): DirtySegment[] {
    const { segments, shards, storage } = this.#options
    const { stream, segment, descriptor, store } = owner
    const kept = firstKeptBy(descriptor, segment) ?? { number: 0, id: stream, height: 0 }
    const known = [
      ...segments.of(stream).filter(({ number }) => number >= kept.number && number < descriptor.number),
      { ...descriptor, segment }
    ].map(({ number, segment: id, baseHeight: height, baseTimestamp, baseBytes = 0 }, index, all) => ({
      number,
      id,
      height,
      baseTimestamp,
      bytes: (id === segment ? store : shards.owner(id)?.store)?.usedBytes ?? Math.max(
        storage.fileBytes(id) ?? descriptor.settings.segmentBytes,
        // A compressed file is smaller than its frames, so the size of the frames is taken from the descriptors if
        // possible.
        all[index + 1]?.number === number + 1 ? (all[index + 1]!.baseBytes ?? 0) - baseBytes : 0
      )
    }))

    return known[0]!.number === kept.number ? known : [{ ...kept, baseTimestamp: 0, bytes: 0 }, ...known]
  }

  #dirtyBytes (owner: SegmentOwner): number {
    return this.#dirtySegments(owner).reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Returns the peers that currently keep the stream from being compacted. */
  #holdersOf ({ holds }: Progress): string[] {
    return [...holds].filter(([, untilMs]) => untilMs > this.#options.clock.nowMs()).map(([peer]) => peer)
  }

  #isHeld (progress: Progress): boolean {
    return this.#holdersOf(progress).length > 0
  }

  #checkNotHeld (progress: Progress): void {
    if (this.#isHeld(progress)) {
      const peers = this.#holdersOf(progress).join(', ')
      throw new BusyError(
        `A backup is copying the stream, which is not compacted until that has ended. Its key is ${peers}`
      )
    }
  }

  #progressOf (stream: StreamId): Progress {
    return this.#streams.get(stream) ?? this.#streams.set(stream, new Progress()).get(stream)!
  }

  #forget (stream: StreamId): void {
    this.#streams.get(stream)?.waiting.forEach(({ reject }) => reject(new NotMasterError(stream, undefined)))
    this.#streams.delete(stream)
  }
}
