/**
 * Deletes segments that a stream's retention policy no longer requires. The first segment to keep is part of each seal,
 * so that all shards and readers agree: the master computes it, and seals a quiet segment early if necessary. The nodes
 * with trimmed segments delete them after a delay, one file at a time.
 */
import PQueue from 'p-queue'
import { decodeSealFrame, firstKeptBy, parseFrame, SealReason, totalsAfter } from '../../chain/index.js'
import { invariant, NoSpaceError } from '../../base/errors.js'
import { forgetPurged } from '../runtime/forget-purged.js'
import { Job } from '../runtime/job.js'
import { mayTrimBefore } from '../sealed/retention.js'
import type { HeldShard } from '../sealed/held-shards.js'
import { ShardSelection } from '../runtime/shard-selection.js'
import type { Clock } from '../../base/clock.js'
import type { SegmentId, Settings, StreamId } from '../../chain/index.js'
import type { Events } from '../../base/events.js'
import type { ShardCatalog } from '../ports.js'
import type { Logger } from '../../base/log.js'
import type { OpenProof } from '../../protocols/open/service.js'
import type { RoomRequest } from '../../placement/ports.js'
import type { SegmentHeader, ShardRecord, Storage } from '../../storage/segment-store.js'
import type { SealedSegments } from '../sealed/sealed-segments.js'
import type { ListedSegment, SegmentList } from '../sealed/segment-list.js'
import type { SealChange } from '../shard/sealing.js'
import type { SegmentOwner } from '../shard/segment-owner.js'
import type { ClockCheck } from './clock-check.js'
import type { Boundary } from '../sealed/retention.js'
import type { SealHistory } from '../sealed/seal-history.js'
import type { ShardManager } from '../lifecycle/shard-manager.js'

/** interval between checks, in ms */
const LOOK_EVERY_MS = 60_000
/** the shortest interval, in ms: each check goes through all streams of the node */
const LOOK_EVERY_MS_MIN = 50
/** pause between two files, in ms */
const PACE_MS = 50
/**
 * how many archived segments `lookUp` remembers: the first one to keep now, and the next ones, which may become the
 * first while the open segment fills
 */
const CANDIDATES = 4
/** minimum and maximum pause between two early seals of a stream, in ms; it doubles each time */
const EARLY_PAUSE_MIN_MS = 60_000
const EARLY_PAUSE_MAX_MS = 24 * 60 * 60_000

/** A position before which a retention would remove all records. */
export type RetentionBoundary = Pick<ListedSegment, 'baseHeight' | 'baseTimestamp'>

export interface TrimmerOptions {
  readonly features: { mayExpire(owner: SegmentOwner, before: RetentionBoundary): boolean }
  readonly storage: Storage
  readonly segments: SegmentList
  readonly sealedSegments: SealedSegments
  readonly sealHistory: SealHistory
  readonly shards: Pick<ShardManager, 'owner' | 'owners' | 'ownersOf' | 'changes' | 'retire'>
  readonly catalog: Pick<ShardCatalog, 'archivedBelow'>
  readonly events: Pick<
    Events<{ 'master:elected': SegmentOwner, 'shard:quarantined': ShardRecord, 'stream:purged': StreamId }>,
    'on'
  >
  readonly clockCheck: ClockCheck
  readonly clock: Clock
  readonly log: Logger
  readonly nodeOptions: { readonly trimDelayMs: number }
}

export class Trimmer extends Job {
  readonly #options: TrimmerOptions
  readonly #trimDelayMs: number
  /**
   * for each stream: the numbers before which it was trimmed, and when this was noticed; the first entry is due next
   */
  readonly #seen = new Map<StreamId, Array<{ readonly number: number, readonly atMs: number }>>()
  /** for each stream: the number before which the database only has the seals */
  readonly #forgotten = new Map<StreamId, number>()
  /** for each open segment: the archived segments that may be the first one that its seal keeps, ascending */
  readonly #archived = new WeakMap<SegmentOwner, readonly ListedSegment[]>()
  readonly #removing = new PQueue({ concurrency: 1 })
  /** the masters of streams with a retention */
  readonly #retaining: ShardSelection<SegmentOwner>
  /** the open shards of segments that were trimmed */
  readonly #stillOpen: ShardSelection<SegmentOwner>

  constructor (options: TrimmerOptions) {
    const { trimDelayMs } = options.nodeOptions
    super('trimming', Math.min(LOOK_EVERY_MS, Math.max(LOOK_EVERY_MS_MIN, trimDelayMs)), options)
    this.#options = options
    this.#retaining = new ShardSelection(
      options,
      ({ role, descriptor }) => role === 'master' && descriptor.settings.retention != null
    )
    this.#stillOpen = new ShardSelection(
      options,
      ({ stream, descriptor }) => options.segments.isTrimmed(stream, descriptor.number)
    )
    this.#trimDelayMs = trimDelayMs
    options.events.on('shard:quarantined', () => {
      this.wake()
    })
    forgetPurged(options.events, this.#seen, this.#forgotten)
    options.events.on('master:elected', owner => {
      const lookingUp = this.#lookUpOrLog(owner)
      if (lookingUp != null) {
        this.beside(lookingUp)
      }
    })
  }

  /**
   * Returns the first part of the stream to keep if the segment is sealed now; undefined if that changes nothing.
   *
   * @param settings - the stream's settings from the next segment on
   * @param at - the time for comparing the age of data @default now
   */
  keptAfter (
    owner: SegmentOwner,
    reason: SealReason,
    settings: Settings,
    at = this.#options.clock.nowMicros()
  ): SealChange['firstKept'] {
    const { clockCheck, features, segments } = this.#options
    const { retention } = settings
    if (retention == null || (retention.ageMs > 0 && !clockCheck.isGood)) {
      return undefined
    }
    const end = endOf(owner, reason)
    const mayExpire = (before: Boundary & RetentionBoundary): boolean =>
      mayTrimBefore(before, end, retention, at) && features.mayExpire(owner, before)
    if (mayExpire({ ...end, baseHeight: owner.store.end })) {
      return { allBefore: owner.store.end }
    }
    const mayBeFirst = (segment: ListedSegment): boolean =>
      segment.number <= owner.descriptor.number && mayExpire(segment)
    const [listed] = segments.around(owner.stream, mayBeFirst)
    const archived = this.#archived.get(owner)?.findLast(mayBeFirst)

    return trimmedTo(
      owner,
      archived != null && archived.number > (listed?.number ?? -1) ? archived : listed,
      segments.firstKept(owner.stream)
    )
  }

  /**
   * Searches the seals for the first segment to keep, for `keptAfter`, which can't wait and only knows listed segments.
   * Returns undefined if the stream has no archived segments or no retention.
   */
  lookUp (owner: SegmentOwner, { retention }: Settings = owner.descriptor.settings): Promise<void> | undefined {
    const { catalog, segments, sealHistory, clock } = this.#options
    const { stream, descriptor: { number } } = owner
    if (retention == null || catalog.archivedBelow(stream) <= (segments.firstKept(stream)?.number ?? 0)) {
      return undefined
    }
    const end = endOf(owner, SealReason.trimmed)
    const now = clock.nowMicros()

    return sealHistory.findLast(stream, segment => mayTrimBefore(segment, end, retention, now)).then(async found => {
      const from = found?.number ?? segments.firstKept(stream)?.number ?? 0
      this.#archived.set(owner, await sealHistory.between(stream, from, Math.min(from + CANDIDATES, number)))
    })
  }

  /**
   * Reserves disk space. If necessary, deletes trimmed segments before their delay is over, or counts those that the
   * seal with this segment will trim. Optional files give way last.
   *
   * @throws {NoSpaceError}
   */
  async reserve ({ keptFrom = 0, ...reservation }: RoomRequest): Promise<void> {
    const { storage } = this.#options
    try {
      await this.#withoutTrimmed(async () => await storage.reserve(reservation))
    } catch (err) {
      if (!(err instanceof NoSpaceError)) {
        throw err
      }
      const comingBytes = this.#bytesBefore(reservation.stream, keptFrom)
      await this.#withoutOptional(async () => await storage.reserve({ ...reservation, comingBytes }), comingBytes)
    }
  }

  /**
   * Runs `work`. If it lacks disk space, deletes trimmed segments and optional files, and runs it again.
   *
   * @throws {NoSpaceError}
   */
  async withRoom<T> (work: () => Promise<T>): Promise<T> {
    return await this.#withoutOptional(async () => await this.#withoutTrimmed(work))
  }

  /**
   * Repeats `work` while it lacks disk space that deleting an optional file may free.
   *
   * @param comingBytes - the part of the needed space that `work` expects from a trim
   */
  async #withoutOptional<T> (work: () => Promise<T>, comingBytes = 0): Promise<T> {
    while (true) {
      try {
        return await work()
      } catch (err) {
        if (!(err instanceof NoSpaceError)) {
          throw err
        }
        if (!await this.#options.storage.giveWay(err.neededBytes - comingBytes) && !await this.#removeDamaged()) {
          throw err
        }
      }
    }
  }

  /**
   * Deletes a quarantined file whose segment is no longer needed, or is complete here. Returns false if no such
   * file exists.
   */
  async #removeDamaged (): Promise<boolean> {
    const { storage, sealedSegments, segments, log } = this.#options
    const isSpare = ({ stream, segment, descriptor: { number } }: SegmentHeader): boolean =>
      sealedSegments.serves(segment) || number < (segments.firstKept(stream)?.number ?? 0)
    const spare = (await storage.quarantined()).find(({ header }) => header != null && isSpare(header))
    if (spare == null) {
      return false
    }
    log('deleting the damaged file %s to free disk space', spare.name)
    await storage.removeQuarantined(spare.name)

    return true
  }

  /**
   * Repeats `work` while it lacks disk space that deleting a trimmed segment before its delay may free.
   *
   * @throws {NoSpaceError} if no trimmed segment is left
   */
  async #withoutTrimmed<T> (work: () => Promise<T>): Promise<T> {
    while (true) {
      try {
        return await work()
      } catch (err) {
        if (!(err instanceof NoSpaceError) || !await this.#removeOldest()) {
          throw err
        }
      }
    }
  }

  /** Deletes trimmed segments until this node has free disk space. */
  async makeRoom (): Promise<void> {
    const { storage, log } = this.#options
    try {
      while (storage.roomBytes === 0 && await this.#removeOldest()) {
        this.signal.throwIfAborted()
      }
    } catch (err) {
      log('could not delete trimmed segments, will retry: %e', err)
    }
  }

  /** Deletes a trimmed segment, even before its delay is over. */
  async removeNow (record: HeldShard): Promise<void> {
    await this.#inTurn(async () => {
      await this.#remove(record)
    })
  }

  /**
   * Stops an open shard of a trimmed segment if it has missed its seal, because no other shard is left to send that
   * seal. The shard can then be deleted like a sealed one.
   */
  async retire (segment: SegmentId): Promise<void> {
    const { shards } = this.#options
    await this.#inTurn(async () => {
      const owner = shards.owner(segment)
      if (owner != null && owner.certificate == null) {
        await shards.retire(owner)
      }
    })
  }

  /** Deletes the trimmed segments of some streams without the usual delay. */
  async removeTrimmed (streams: ReadonlySet<StreamId>): Promise<void> {
    for (const record of this.#trimmed().filter(({ stream }) => streams.has(stream))) {
      await this.removeNow(record)
    }
  }

  /** Deletes the oldest trimmed segment immediately; returns false if there is none. */
  async #removeOldest (): Promise<boolean> {
    const [oldest] = this.#trimmed()
    if (oldest == null) {
      return false
    }
    this.#options.log('deleting segment %d of %s immediately to free disk space', oldest.number, oldest.stream)
    await this.removeNow(oldest)

    return true
  }

  /** Returns the size of this node's files for a stream's segments before a number, including an open one. */
  #bytesBefore (stream: StreamId, before: number): number {
    const { sealedSegments, shards, storage } = this.#options
    const open = shards.ownersOf(stream).filter(({ record }) => record.number < before)
    const gone = [...sealedSegments.held.between(stream, 0, before), ...open]

    return gone.reduce((sum, { segment }) => sum + (storage.fileBytes(segment) ?? 0), 0)
  }

  #lookUpOrLog (owner: SegmentOwner): Promise<void> | undefined {
    return this.lookUp(owner)?.catch((err: unknown) => {
      this.#options.log(
        'could not apply the retention of stream %s to its archived segments, will retry: %e',
        owner.stream,
        err
      )
    })
  }

  protected async run (): Promise<void> {
    const { clockCheck } = this.#options
    for (const owner of this.#retaining.owners()) {
      const lookingUp = this.#lookUpOrLog(owner)
      if (lookingUp != null) {
        await lookingUp
      }
    }
    const isAging = ({ descriptor: { settings } }: SegmentOwner): boolean => (settings.retention?.ageMs ?? 0) > 0
    const aging = this.#retaining.owners().filter(owner => owner.certificate == null && isAging(owner))
    if (aging.length > 0 && await clockCheck.compare()) {
      for (const owner of aging) {
        await this.#sealIfDue(owner)
      }
    } else {
      // a node with a correct clock should be master: this one would never trim anything
      aging.filter(() => clockCheck.isWrong).forEach(owner => {
        owner.post({ type: 'resign' })
      })
    }
    await this.#removeDue()
  }

  /**
   * Seals a segment early once its first block has expired or, if earlier segments are kept, once it has been open for
   * as long as data is kept. That seal trims the earlier segments, and the next one the segment itself, even without
   * further writes. An empty segment without earlier ones is never sealed.
   */
  async #sealIfDue (owner: SegmentOwner): Promise<void> {
    const { clock, log, segments } = this.#options
    const { store, stream, descriptor: { baseHeight, baseTimestamp, number, settings } } = owner
    const since = number > (segments.firstKept(stream)?.number ?? 0) || owner.descriptor.compacted != null
      ? baseTimestamp
      : store.frameAt(baseHeight)?.timestamp
    if (since == null || owner.role !== 'master' || owner.sealing.isOn) {
      return
    }
    const now = clock.nowMicros()
    const ageMicros = settings.retention!.ageMs * 1000
    // An early seal is useless if another bound of the retention, such as its size, keeps the expired blocks anyway.
    if (
      since > now - ageMicros || this.keptAfter(owner, SealReason.trimmed, settings, now + ageMicros) == null ||
      now < this.#earlySealAt(owner)
    ) {
      return
    }

    try {
      log('sealing segment %d of %s early, because its records have expired', owner.descriptor.number, owner.stream)
      await owner.sealEarly(SealReason.trimmed)
    } catch (err) {
      log('could not seal segment %s: %e', owner.segment, err)
    }
  }

  /**
   * Returns the earliest time for an early seal: if the segment was itself created by one, after twice the duration of
   * the previous segment.
   */
  #earlySealAt ({ descriptor: { baseTimestamp, predecessor }, openProof }: SegmentOwner): number {
    if (reasonOf(openProof) !== SealReason.trimmed) {
      return 0
    }
    const before = predecessor == null ? undefined : this.#options.segments.get(predecessor)
    const lastedMs = (baseTimestamp - (before?.baseTimestamp ?? baseTimestamp)) / 1000

    return baseTimestamp + 1000 * Math.min(EARLY_PAUSE_MAX_MS, Math.max(EARLY_PAUSE_MIN_MS, 2 * lastedMs))
  }

  async #removeDue (): Promise<void> {
    const { segments, sealedSegments, clock, log, sealHistory } = this.#options
    const nowMs = clock.nowMs()
    const removable = this.#trimmed()
    const stillOpen = this.#stillOpen.owners()

    for (const stream of segments.trimmedStreams) {
      const { number } = segments.firstKept(stream)!
      const seen = this.#seen.get(stream) ?? []
      this.#seen.set(stream, seen)
      try {
        if (seen.at(-1)?.number !== number) {
          await sealHistory.fill(stream, number, this.signal)
          seen.push({ number, atMs: nowMs })
        }
        for (const { segment } of stillOpen.filter(record => record.stream === stream)) {
          await this.retire(segment)
          const record = sealedSegments.record(segment)
          if (record != null) {
            removable.push(record)
          }
        }
        const own = removable.filter(record => record.stream === stream)
        // Damaged and incomplete copies are deleted without the delay. They serve no reader, and would raise alerts.
        for (const record of own.filter(({ state, isLastCopy }) => state !== 'sealed' && isLastCopy !== true)) {
          await this.removeNow(record)
        }
        const due = seen.findLastIndex(({ atMs }) => nowMs - atMs >= this.#trimDelayMs)
        if (due !== -1) {
          seen.splice(0, due)
          const before = seen[0]!.number
          await this.#removeAll(stream, before, own.filter(record => record.number < before))
        }
      } catch (err) {
        if (this.signal.aborted) {
          return
        }
        log('could not delete trimmed segments of stream %s, will retry: %e', stream, err)
      }
    }
  }

  async #removeAll (stream: StreamId, before: number, records: readonly HeldShard[]): Promise<void> {
    const { clock, segments } = this.#options
    for (const record of records) {
      this.signal.throwIfAborted()
      await this.removeNow(record)
      await clock.delay(PACE_MS, this.signal)
    }
    if (this.#forgotten.get(stream) !== before) {
      await segments.forgetTrimmed(stream)
      this.#forgotten.set(stream, before)
    }
  }

  /** Returns this node's shards that a committed seal has trimmed, the oldest first. */
  #trimmed (): HeldShard[] {
    const { sealedSegments, segments } = this.#options

    return [...segments.trimmedStreams]
      .flatMap(stream => sealedSegments.held.between(stream, 0, segments.firstKept(stream)!.number))
      .sort((a, b) => a.number - b.number)
  }

  async #remove ({ stream, segment, number }: HeldShard): Promise<void> {
    const { segments, sealedSegments, sealHistory } = this.#options
    if (sealedSegments.record(segment) == null) {
      return
    }
    await sealHistory.fill(stream, number + 1, this.signal)
    // The segment is no longer known as trimmed if a purge has deleted the stream's list meanwhile.
    invariant(
      segments.isTrimmed(stream, number) || !segments.has(stream),
      () => `no seal has trimmed segment ${segment}`
    )
    await sealedSegments.remove(segment)
  }

  /** Runs one deletion at a time. */
  async #inTurn (work: () => Promise<void>): Promise<void> {
    const turn = this.#removing.add(work)
    this.beside(this.#removing.onIdle())
    await turn
  }
}

/** Returns what a seal contains to keep a stream from a segment on; undefined if that trims nothing. */
export function trimmedTo (
  { descriptor, segment }: SegmentOwner,
  kept: ListedSegment | undefined,
  present = firstKeptBy(descriptor, segment)
): SealChange['firstKept'] {
  if (kept == null || kept.number <= (present?.number ?? 0)) {
    // The compacted records count as one more segment before the first kept one, so this trim removes only them.
    return kept != null && kept.number === present?.number && descriptor.compacted != null ? present : undefined
  }

  return { number: kept.number, id: kept.segment, height: kept.baseHeight }
}

/** Returns the end of a stream if its open segment is sealed now. */
function endOf ({ store, descriptor }: SegmentOwner, reason: SealReason): Boundary {
  return {
    ...totalsAfter(descriptor, store.usedBytes, reason === SealReason.full),
    baseTimestamp: store.frameAt(store.end - 1)?.timestamp ?? descriptor.baseTimestamp
  }
}

/** Returns the reason of the previous segment's seal. */
function reasonOf ({ sealFrame }: OpenProof): SealReason | undefined {
  return sealFrame == null ? undefined : decodeSealFrame(parseFrame(sealFrame)).reason
}
