/**
 * Background jobs for a node's segments, one file each. This folder doesn't depend on writers or readers.
 *
 * This job copies segments that the node should have: sealed segments that are assigned to it and failed verification
 * here or were never here, because its data directory was lost, it was offline, another holder leaves the cluster, or
 * the stream has got more copies or other nodes. A copy is verified from descriptor to seal and certificate, and read
 * again from disk, before it counts.
 */
import { RateLimiter } from '../../base/rate-limiter.js'
import { Backoffs } from '../../base/backoff.js'
import { bytesEqual } from '../../chain/index.js'
import {
  BusyError,
  CatenaryError,
  CorruptSegmentError,
  NoSpaceError,
  StorageError,
  TrimmedError,
  UnknownSegmentError
} from '../../base/errors.js'
import { encodeOpenProof } from '../../protocols/open/codec.js'
import { activeMembers } from '../../placement/holders.js'
import { KeyedJob } from '../runtime/keyed-job.js'
import { copyFrames } from '../lifecycle/catch-up.js'
import { copiedHead, copyOf, paced } from '../lifecycle/copy-of.js'
import { SegmentFilter } from '../sealed/segment-filter.js'
import type { SegmentFilterEvents } from '../sealed/segment-filter.js'
import type { WorkOutcome } from '../runtime/keyed-job.js'
import type { Clock } from '../../base/clock.js'
import type { Descriptor, SegmentId, StreamId } from '../../chain/index.js'
import type { CopyEvent } from '../../protocols/copy/service.js'
import type { SegmentHeader, SegmentStore, ShardRecord, Storage } from '../../storage/segment-store.js'
import type { Logger } from '../../base/log.js'
import type { CertificateVerifier, ShardCatalog, ShardPeers } from '../ports.js'
import type { SealedSegments } from '../sealed/sealed-segments.js'
import type { ListedSegment, SegmentList } from '../sealed/segment-list.js'
import type { Offer, SegmentOffers } from '../sealed/segment-offers.js'
import type { SealHistory } from '../sealed/seal-history.js'
import type { ShardManager } from '../lifecycle/shard-manager.js'
import type { Events } from '../../base/events.js'
import type { StreamHeads } from '../sealed/stream-heads.js'

/**
 * maximum number of concurrent copies: each uses a network stream, and as much disk bandwidth as a disk has for a
 * second or two
 */
const COPIES_MAX = 2
/**
 * maximum number of segments per second that a node copies. Verifying and syncing a small segment costs far more than
 * its bytes, and hundreds of them in a row would delay the writers.
 */
const COPIES_PER_SECOND = 16
/**
 * When a node leaves, copies wait until the open segments have moved away from it. Writers pause during a move, and
 * copies would prolong that. The wait ends `afterMs` after the last move, or `maxMs` after the members have changed.
 */
const MOVES_FIRST = { maxMs: 3_000, afterMs: 400 }
/** interval between checks of the list of segments, in ms, in addition to those after changes */
const LOOK_EVERY_MS = 30_000
/** the same while segments are being copied */
const LOOK_AGAIN_MS = 1_000
const RETRY = { firstMs: 500, maxMs: 60_000 }
/** pauses before a quarantined segment without other copies is read again */
const READ_AGAIN = { firstMs: 1_000, maxMs: 60 * 60_000 }
/** maximum burst of a copy, in seconds of the allowed rate */
const BURST_S = 0.1
/** maximum pause before an unsealed segment is tried again, in ms, because it will be sealed soon */
const UNSEALED_RETRY_MAX_MS = 5_000
/** time without success after which a copy no longer counts as expected soon, in ms */
export const HOPE_MS = 60_000

export interface RepairerOptions {
  readonly storage: Storage
  /** peer id of this node */
  readonly self: string
  readonly sealedSegments: SealedSegments
  readonly segments: SegmentList
  readonly heads: Pick<StreamHeads, 'isLocked'>
  readonly peers: ShardPeers
  readonly offers: Pick<SegmentOffers, 'of' | 'namesOf' | 'copy'>
  readonly certificateVerifier: CertificateVerifier
  readonly catalog: Pick<ShardCatalog, 'erasedIn'>
  readonly clock: Clock
  readonly log: Logger
  readonly shards: Pick<ShardManager, 'isOpen'>
  readonly sealHistory: Pick<SealHistory, 'segment'>
  readonly events: Events<
    SegmentFilterEvents & {
      'archive:changed': unknown,
      'members:changed': unknown,
      'segment:copied': ShardRecord,
      'segment:missed': StreamId,
      'shard:opened': StreamId,
      'shard:quarantined': ShardRecord,
      'stream:assigned': StreamId
    }
  >
  readonly nodeOptions: { readonly repairBytesPerSecond: number }
}

export class Repairer extends KeyedJob<SegmentId> {
  readonly #options: RepairerOptions
  /** partial copies that are being deleted */
  readonly #removing = new Set<SegmentId>()
  readonly #limiter: RateLimiter
  readonly #copyLimiter: RateLimiter
  /** since when no node could provide each segment */
  readonly #inVainSinceMs = new Map<SegmentId, number>()
  /** quarantined segments that were read again without success, with growing pauses */
  readonly #readInVain: Backoffs<SegmentId>
  /** the segments that are open here or assigned to this node, and that aren't complete here */
  readonly #incomplete: SegmentFilter<ListedSegment>
  #wanted: ListedSegment[] | undefined
  #lookedMs = 0
  /** when the members last changed, and when a segment that has to move was last seen */
  #changedMs = -Infinity
  #movingMs = -Infinity

  constructor (options: RepairerOptions) {
    super('repair', { everyMs: RETRY.firstMs, concurrency: COPIES_MAX, retry: RETRY, isPrioritized: true }, options)
    this.#options = options
    this.#incomplete = new SegmentFilter({
      events: options.events,
      of: stream => options.segments.of(stream),
      get: segment => options.segments.getKept(segment),
      matches: listed =>
        !options.sealedSegments.serves(listed.segment) &&
        (options.shards.isOpen(listed.segment) || this.#isAssignedHere(listed)),
      inputsOf: stream => options.segments.holderInputsOf(stream, options.peers.cells())
    })
    this.#readInVain = new Backoffs(options.clock, READ_AGAIN)
    const perSecond = options.nodeOptions.repairBytesPerSecond
    this.#limiter = new RateLimiter({ clock: options.clock, perSecond, most: perSecond * BURST_S })
    this.#copyLimiter = new RateLimiter({ clock: options.clock, perSecond: COPIES_PER_SECOND, most: COPIES_MAX })
    options.events.on('members:changed', () => {
      this.#changedMs = options.clock.nowMs()
      this.wake()
    })
    options.events.on('archive:changed', () => {
      this.#wanted = this.#wanted?.filter(({ stream, number }) => !options.segments.isArchived(stream, number))
    })
    options.events.on('shard:quarantined', () => {
      this.wake()
    })
    options.events.on('shard:opened', stream => {
      this.look(stream)
    })
    options.events.on('stream:assigned', stream => {
      this.look(stream)
    })
  }

  /**
   * number of segments that still have to be copied here: those expected soon, and those that no node could provide for
   * a while
   */
  get missing (): { readonly soon: number, readonly inVain: number } {
    const nowMs = this.#options.clock.nowMs()
    const lacking = this.#wanted ?? this.#lacking(this.#options.segments.streams)
    const wanted = lacking.filter(listed => !this.#isOpenElsewhere(listed))
    const inVain = wanted.filter(({ segment }) => nowMs - (this.#inVainSinceMs.get(segment) ?? nowMs) >= HOPE_MS).length

    return { soon: wanted.length - inVain, inVain }
  }

  /** Returns true for a stream's newest segment if it has no shard here, and no node has it sealed. */
  #isOpenElsewhere (listed: ListedSegment): boolean {
    const { self, heads, segments, peers } = this.#options
    const isSealed = segments.hasLater(listed.stream, listed) || heads.isLocked(listed.stream)

    return this.#inVainSinceMs.has(listed.segment) && !isSealed &&
      listed.shards.every(({ peerId }) => peerId !== self) && listed.shards.some(({ peerId }) => peers.isUp(peerId))
  }

  /** Checks all streams for missing segments. */
  override wake (): void {
    this.#wanted = undefined
    super.wake()
  }

  /** Checks one stream for missing segments; the results for the others stay valid. */
  look (stream: StreamId): void {
    if (this.#wanted != null) {
      this.#wanted = newestFirst([
        ...this.#wanted.filter(listed => listed.stream !== stream),
        ...this.#lacking([stream])
      ])
    }
    super.wake()
  }

  /** Like `look`, after the stream has got a new source: segments that no node could provide are tried immediately. */
  retry (stream: StreamId): void {
    for (const { segment } of this.#options.segments.of(stream)) {
      this.pauses.reset(segment)
      this.#inVainSinceMs.delete(segment)
    }
    this.look(stream)
  }

  protected due (): SegmentId[] {
    const nowMs = this.#options.clock.nowMs()
    if (this.#wanted == null || nowMs - this.#lookedMs >= LOOK_EVERY_MS) {
      this.#wanted = newestFirst(this.#lacking(this.#options.segments.streams))
      this.#lookedMs = nowMs
      this.#giveUp(this.#wanted)
    }

    return this.#waitsForMoves(this.#wanted, nowMs)
      ? []
      : [...this.#offeredFirst(this.#wanted)].map(({ segment }) => segment).filter(id => !this.#removing.has(id))
  }

  protected describe (segment: SegmentId): string {
    return `copy segment ${segment}`
  }

  protected override pauseMaxMs (err: unknown): number | undefined {
    return err instanceof UnknownSegmentError ? UNSEALED_RETRY_MAX_MS : undefined
  }

  /**
   * Yields the segments that a client offers, and then all. The client gives up unless they are copied soon, and during
   * a restore many others have no source yet.
   */
  *#offeredFirst (wanted: readonly ListedSegment[]): Iterable<ListedSegment> {
    const byStream = new Map<StreamId, readonly Offer[]>()
    for (const listed of wanted) {
      const { stream, segment, number } = listed
      const offers = byStream.get(stream) ?? this.#options.offers.of(stream)
      byStream.set(stream, offers)
      if (
        offers.some(({ offered: { from, to }, declined }) => from <= number && number < to && !declined.has(segment))
      ) {
        yield listed
      }
    }
    yield* wanted
  }

  #waitsForMoves (wanted: readonly ListedSegment[], nowMs: number): boolean {
    if (nowMs - this.#changedMs >= MOVES_FIRST.maxMs) {
      return false
    }
    const { peers, segments } = this.#options
    const staying = new Set(activeMembers(peers.cells()).map(({ peerId }) => peerId))
    const hasToMove = (stream: StreamId): boolean =>
      segments.of(stream).at(-1)?.shards.some(({ peerId }) => !staying.has(peerId)) === true
    if ([...new Set(wanted.map(({ stream }) => stream))].some(hasToMove)) {
      this.#movingMs = nowMs
    }

    return nowMs - this.#movingMs < MOVES_FIRST.afterMs
  }

  /** Returns the segments of these streams that are assigned to this node, and neither complete here nor archived. */
  #lacking (streams: Iterable<StreamId>): ListedSegment[] {
    const { segments, sealedSegments, shards } = this.#options
    const lacking: ListedSegment[] = []

    for (const stream of streams) {
      for (const listed of this.#incomplete.find(stream)) {
        // a shard that has failed counts as open for a moment after it is quarantined
        const isOpen = shards.isOpen(listed.segment) && sealedSegments.record(listed.segment)?.state !== 'quarantined'
        if (!isOpen && !segments.isArchived(stream, listed.number) && this.#isAssignedHere(listed)) {
          lacking.push(listed)
        }
      }
    }

    return lacking
  }

  #isAssignedHere (listed: ListedSegment): boolean {
    const { self, segments, peers } = this.#options

    return segments.holdersOf(listed, peers.cells()).some(({ peerId }) => peerId === self)
  }

  /** Deletes partial copies of segments that are now assigned to other nodes. */
  #giveUp (wanted: readonly ListedSegment[]): void {
    const { sealedSegments, segments, log } = this.#options
    for (const { segment, stream, number, state } of [...sealedSegments.unserved]) {
      if (
        state !== 'copying' || this.active.has(segment) || this.#removing.has(segment) ||
        segments.get(segment) == null ||
        segments.isArchived(stream, number) ||
        wanted.some(listed => listed.segment === segment)
      ) {
        continue
      }
      this.#removing.add(segment)
      log('stopped copying segment %d of %s: it belongs on other nodes', number, stream)
      this.beside(
        sealedSegments.remove(segment).finally(() => {
          this.#removing.delete(segment)
        })
      )
    }
  }

  protected async work (segment: SegmentId, signal: AbortSignal): Promise<WorkOutcome> {
    const { segments, clock } = this.#options
    const listed = segments.get(segment)
    try {
      if (this.#copyLimiter.use('') < 0) {
        await clock.delay(this.#copyLimiter.backInMs(''), signal)
      }
      if (listed != null) {
        await this.#copy(listed)
      }
    } catch (err) {
      if (isOwn(err)) {
        this.#inVainSinceMs.delete(segment) // other nodes can hold a segment that this node's disk can't store
      } else if (!this.#inVainSinceMs.has(segment)) {
        this.#inVainSinceMs.set(segment, clock.nowMs())
      }
      throw err
    }
    this.#inVainSinceMs.delete(segment)
    // checking all segments after each copy would take time that grows with the square of their number
    this.#wanted = this.active.size === 1 || clock.nowMs() - this.#lookedMs >= LOOK_AGAIN_MS
      ? undefined
      : this.#wanted?.filter(other => other.segment !== segment)

    return 'more'
  }

  /** Copies a segment from one holder after the other. @throws the last error unless the segment is complete here */
  async #copy (listed: ListedSegment): Promise<void> {
    const { self, peers, offers, log, sealedSegments, events } = this.#options
    const record = await sealedSegments.readRecord(listed.segment)
    if (record?.isLastCopy === true && await this.#isFileThere(listed.segment)) {
      throw new CorruptSegmentError(listed.segment, record.reason ?? '', 0)
    }
    let failure: unknown = new UnknownSegmentError(listed.segment)

    // if a shard has left, other members hold the segment, too
    const holders = new Set([...listed.shards, ...peers.cells()].map(({ peerId }) => peerId))
    const offered = offers.namesOf(listed.stream)
    for (const peerId of [...holders, ...offered]) {
      if (peerId === self || !(peers.isUp(peerId) || offered.includes(peerId)) || this.signal.aborted) {
        continue
      }
      try {
        await this.#copyFrom(peerId, listed)
        return
      } catch (err) {
        // it is normal that a segment isn't sealed yet
        if (!(err instanceof UnknownSegmentError)) {
          log('could not copy segment %s from %s: %e', listed.segment, peerId, err)
        }
        if (err instanceof TrimmedError) {
          // One node's report isn't enough, so the segment counts as missing until a seal proves the trim.
          events.emit('segment:missed', listed.stream)
        }
        failure = isOwn(failure) ? failure : err
      }
    }

    if (!await this.#verifyAgain(listed.segment)) {
      throw failure
    }
  }

  async #isFileThere (segment: SegmentId): Promise<boolean> {
    try {
      await (await this.#options.storage.open(segment)).close()
      return true
    } catch (err) {
      if (err instanceof CorruptSegmentError) {
        return false
      }
      throw err
    }
  }

  /**
   * Reads a quarantined segment again, which no other node has: its failure may have been a temporary problem of the
   * disk. If it is complete up to its certified seal, it is served again, and the other nodes copy it.
   */
  async #verifyAgain (segment: SegmentId): Promise<boolean> {
    const { sealedSegments, storage, log } = this.#options
    const record = await sealedSegments.readRecord(segment)
    if (record?.state !== 'quarantined' || record.certificate == null || !this.#readInVain.isDue(segment)) {
      return false
    }

    let store: SegmentStore | undefined
    try {
      store = await storage.open(segment)
      if (!store.sealed) {
        await store.seal()
      }
      await checkWhole(store, record)
      const openProof = (await storage.shard(segment))?.openProof ?? record.openProof
      await this.#serve({ ...record, openProof, state: 'sealed', reason: undefined, unsyncedBoot: undefined }, store)
      log('segment %s, which no other node has, is complete', segment)
      return true
    } catch (err) {
      this.#readInVain.fail(segment)
      log('discarding unusable local copy of segment %s: %e', segment, err)
      await store?.close()
      return false
    }
  }

  async #serve (sealed: ShardRecord, store: SegmentStore): Promise<void> {
    const { sealedSegments, storage, events } = this.#options
    await storage.putShard(sealed)
    if (sealedSegments.record(sealed.segment) == null) {
      // The copy was deleted meanwhile, for example because its segment is archived. So its files are gone.
      await store.close()
      await storage.remove(sealed.segment)
      return
    }
    sealedSegments.hold(sealed, store)
    this.#readInVain.reset(sealed.segment)
    events.emit('segment:copied', sealed)
  }

  async #copyFrom (peer: string, listed: ListedSegment): Promise<void> {
    const { segment } = listed
    const { sealedSegments, certificateVerifier, offers: peers, clock, segments } = this.#options
    const store = sealedSegments.record(segment)?.state === 'copying' ? await this.#unfinished(segment) : undefined
    const events = copyOf(peer, segment, store?.end ?? listed.baseHeight, { peers, clock, signal: this.signal })

    try {
      const head = await copiedHead(peer, listed, await events.next(), {
        certificateVerifier,
        isOld: listed.number < (segments.newest(listed.stream)?.number ?? 0),
        descriptorOf: async id => await segments.descriptorOf(id) ?? await this.#before(listed, id)
      })
      const record: ShardRecord = {
        stream: listed.stream,
        segment,
        number: listed.number,
        hardState: { epoch: head.certificate.epoch, logEpoch: head.certificate.epoch },
        state: 'copying',
        openProof: encodeOpenProof(head.openProof),
        certificate: head.certificate
      }
      const into = store ?? await this.#begin(record, head.header)
      await this.#fill(into, record, peer, paced(events, { limiter: this.#limiter, clock, signal: this.signal }))

      await this.#serve({ ...record, state: 'sealed' }, into)
    } finally {
      await events.return()
    }
  }

  /**
   * Returns the descriptor of the previous segment, which this node may never have had: the copy is verified with it.
   */
  async #before ({ stream, number }: ListedSegment, segment: SegmentId): Promise<Descriptor | undefined> {
    const before = number === 0 ? undefined : await this.#options.sealHistory.segment(stream, number - 1, this.signal)

    return before?.segment === segment ? before.descriptor : undefined
  }

  /** Returns the partial copy of an earlier attempt; undefined if it is unusable. */
  async #unfinished (segment: SegmentId): Promise<SegmentStore | undefined> {
    const { storage, log } = this.#options
    try {
      const store = await storage.open(segment)
      return store.sealed ? undefined : store
    } catch (err) {
      log('discarding unusable download of segment %s: %e', segment, err)
      return undefined
    }
  }

  /** Creates an empty file for the copy, and quarantines an existing one. */
  async #begin (record: ShardRecord, header: SegmentHeader): Promise<SegmentStore> {
    const { storage, sealedSegments, shards } = this.#options
    if (shards.isOpen(record.segment)) {
      throw new BusyError(`Segment ${record.segment} was opened meanwhile`)
    }
    // The copy is recorded before any `await`, so that a request to open the segment notices it.
    sealedSegments.hold(record)
    await storage.quarantine(record.segment)
    await storage.putShard(record)

    return await storage.create(header)
  }

  async #fill (
    store: SegmentStore,
    record: ShardRecord,
    peer: string,
    events: AsyncIterable<CopyEvent>
  ): Promise<void> {
    const certificate = record.certificate!
    try {
      await copyFrames({ store, certificate, peer, catalog: this.#options.catalog, events })
      await store.seal()
    } catch (err) {
      if (err instanceof StorageError) {
        // after an error the store rejects all further calls, even if the disk was only full: the next attempt opens
        // the file again
        await store.close()
      } else if (err instanceof CatenaryError && !err.retryable && !store.sealed) {
        // it is unknown how much of it was valid
        store.cut(store.header.descriptor.baseHeight)
        await store.sync()
      }
      throw err
    }

    await checkWhole(store, record)
  }
}

/** Verifies the complete file. @throws {CorruptSegmentError} unless it contains the segment up to its certified seal */
async function checkWhole (store: SegmentStore, { segment, certificate }: ShardRecord): Promise<void> {
  let end: number | undefined
  for await (const verified of store.verify()) {
    end = verified.end
  }
  if (end !== certificate!.end || !bytesEqual(store.lastHash, certificate!.hash)) {
    throw new CorruptSegmentError(`segment ${segment}`, `it ends at ${end}, not at ${certificate!.end}`, 0)
  }
}

/** Returns true for errors of this node's own disk: other nodes can still provide the segment. */
function isOwn (err: unknown): boolean {
  return err instanceof StorageError || err instanceof NoSpaceError
}

function newestFirst (segments: readonly ListedSegment[]): ListedSegment[] {
  return [...segments].sort((a, b) => b.number - a.number)
}
