/** Builds the key indexes of this node's segments: in the background, or immediately for a search that needs one. */
import PQueue from 'p-queue'
import { Job } from '../../../../actors/runtime/job.js'
import { nextTurn } from '../../../../base/clock.js'
import { BusyError, CorruptSegmentError } from '../../../../base/errors.js'
import { withDeadline } from '../../../../base/deadline.js'
import { framesOf, verifyFrame } from '../../../../chain/index.js'
import { OpenKeys } from './open-keys.js'
import { keyHashesOf } from './record-key.js'
import { SegmentFilter } from '../../../../actors/sealed/segment-filter.js'
import type { SegmentFilterEvents } from '../../../../actors/sealed/segment-filter.js'
import type { Scrubber } from '../../../../actors/sealed/scrubber.js'
import type { SealedSegments } from '../../../../actors/sealed/sealed-segments.js'
import type { ListedSegment, SegmentList } from '../../../../actors/sealed/segment-list.js'
import type { ShardManager, ShardManagerEvents } from '../../../../actors/lifecycle/shard-manager.js'
import type { Clock } from '../../../../base/clock.js'
import type { Events } from '../../../../base/events.js'
import type { Logger } from '../../../../base/log.js'
import type { SegmentId, StreamId } from '../../../../chain/index.js'
import type { Storage } from '../../../../storage/segment-store.js'

const LOOK_EVERY_MS = 30_000
/** bytes of frames that are indexed in one turn of the event loop */
const SLICE_BYTES = 1024 * 1024
/** pause after each slice that no search waits for, in ms */
const PAUSE_MS = 10
/** how long a stream counts as in use after a search, in ms */
const IN_USE_MS = 10 * 60_000
/** how long a client should wait, in ms, before it repeats a search whose index wasn't ready */
const RETRY_AFTER_MS = 200

export interface KeyIndexerOptions {
  readonly storage: Pick<Storage, 'fileBytes' | 'roomBytes' | 'hasKeys' | 'keyIndexesLost' | 'indexKeys' | 'searchKeys'>
  readonly shards: Pick<ShardManager, 'readable'>
  readonly segments: Pick<SegmentList, 'streams' | 'get' | 'getKept' | 'newest' | 'of'>
  readonly sealedSegments: Pick<SealedSegments, 'serves'>
  readonly scrubber: Pick<Scrubber, 'reportDamage'>
  readonly events: Events<SegmentFilterEvents & Pick<ShardManagerEvents, 'segment:held'>>
  readonly clock: Clock
  readonly log: Logger
}

export class KeyIndexer extends Job {
  readonly open: OpenKeys
  readonly #options: KeyIndexerOptions
  /**
   * Builds the indexes that searches wait for, one at a time. The background job may build another index at the same
   * time.
   */
  readonly #queue = new PQueue({ concurrency: 1 })
  readonly #unindexed: SegmentFilter<ListedSegment>
  readonly #building = new Map<SegmentId, Promise<void>>()
  /** when each stream was last searched */
  readonly #searchedMs = new Map<StreamId, number>()

  constructor (options: KeyIndexerOptions) {
    super('key indexes', LOOK_EVERY_MS, options)
    this.#options = options
    this.#unindexed = new SegmentFilter({
      events: options.events,
      of: stream => options.segments.of(stream),
      get: segment => options.segments.getKept(segment),
      matches: ({ segment }) => options.sealedSegments.serves(segment) && !options.storage.hasKeys(segment),
      inputsOf: () => [options.storage.keyIndexesLost]
    })
    this.open = new OpenKeys(options.clock)
    options.events.on('segment:held', ({ segment }) => {
      this.open.drop(segment)
      if (this.#searchedMs.size > 0 && this.#searchedMs.has(options.segments.get(segment)?.stream ?? '')) {
        // The job is woken in the next turn, because the segment's owner only stops later in this turn of the event
        // loop.
        options.clock.defer(() => {
          this.wake()
        })
      }
    })
  }

  /** Records that a stream is being searched. The stream's segments are then indexed without pauses. */
  noteSearch (stream: StreamId): void {
    const isNew = !this.#searchedMs.has(stream)
    this.#searchedMs.set(stream, this.#options.clock.nowMs())
    if (isNew) {
      this.wake()
    }
  }

  /**
   * Returns the blocks of a sealed segment whose keys have this hash, as their ordinals (positions) in the segment.
   *
   * @param untilMs - until when to wait for the segment's index, by the monotonic clock. Building continues after that
   * @throws {BusyError} if that takes longer; {@link CorruptSegmentError} {@link StorageError}
   */
  async search (segment: SegmentId, hash: number, newestFirst: boolean, untilMs: number): Promise<Iterable<number>> {
    const { storage, clock } = this.#options
    const late = (): Error => new BusyError(`The keys of segment ${segment} are being indexed`, RETRY_AFTER_MS)
    const indexed = await storage.searchKeys(segment, hash, newestFirst)
    if (indexed != null) {
      return indexed
    }
    const building = this.#once(segment, async () => {
      await this.#queue.add(async () => {
        await this.#build(segment)
      })
    })
    await withDeadline(clock, Math.max(1, untilMs - clock.nowMs()), { late }, async () => {
      await building
    })
    const built = await storage.searchKeys(segment, hash, newestFirst)
    if (built == null) {
      throw late() // An erasure has removed the new index again.
    }

    return built
  }

  override async stop (): Promise<void> {
    await super.stop()
    await Promise.allSettled(this.#building.values())
  }

  protected async run (signal: AbortSignal): Promise<void> {
    const { segments, sealedSegments, storage, clock, log } = this.#options
    this.open.dropIdle()
    for (const [stream, searchedMs] of this.#searchedMs) {
      if (clock.nowMs() - searchedMs >= IN_USE_MS) {
        this.#searchedMs.delete(stream)
      }
    }
    const missing = [...segments.streams].filter(stream => this.#isIndexed(stream))
      .flatMap(stream => this.#unindexed.find(stream).toReversed())
    for (const { segment } of missing) {
      // An index may have been deleted to make room for a segment. So the job only builds indexes while the disk has
      // room. A search builds the index that it needs in any case.
      const hasRoom = storage.roomBytes >= (storage.fileBytes(segment) ?? 0)
      if (!signal.aborted && hasRoom && sealedSegments.serves(segment) && !storage.hasKeys(segment)) {
        await this.#once(segment, async () => {
          await this.#build(segment)
        }).catch((err: unknown) => {
          log('could not index the keys of segment %s, will retry: %e', segment, err)
        })
      }
    }
  }

  /**
   * Returns true if a stream's segments are indexed in the background. A compacted stream and its companion are only
   * indexed while they are being searched, because their segments are soon replaced, and many such streams are never
   * searched.
   */
  #isIndexed (stream: StreamId): boolean {
    const { keyIndex, compact } = this.#options.segments.newest(stream)?.settings ?? {}

    return this.#searchedMs.has(stream) || (keyIndex === true && compact == null)
  }

  async #once (segment: SegmentId, build: () => Promise<void>): Promise<void> {
    const building = this.#building.get(segment) ?? build().finally(() => this.#building.delete(segment))
    this.#building.set(segment, building)
    await building
  }

  async #build (segment: SegmentId): Promise<void> {
    try {
      await this.#options.storage.indexKeys(segment, async () => await this.#hashesOf(segment))
    } catch (err) {
      if (err instanceof CorruptSegmentError) {
        this.#options.scrubber.reportDamage(segment)
      }
      throw err
    }
  }

  /**
   * Returns the key hash of each block of a segment. It verifies the frames, because an index of damaged keys would
   * hide records.
   */
  async #hashesOf (segment: SegmentId): Promise<Int32Array> {
    const { shards, clock } = this.#options
    const { store: { header: { stream, descriptor: { baseHeight, settings } }, end } } = await shards.readable(segment)
    const hashes = new Int32Array(end - baseHeight)
    for (let next = baseHeight; next < end;) {
      this.signal.throwIfAborted()
      const { store, read } = await shards.readable(segment)
      const loading = store.load(next, end, SLICE_BYTES)
      if (loading != null) {
        await loading
        continue
      }
      for (const frame of read(next, end, SLICE_BYTES).flatMap(piece => [...framesOf(piece)])) {
        if (frame.height !== next || !verifyFrame(frame)) {
          throw new CorruptSegmentError(`segment ${segment}`, `the frame at height ${next} is damaged`, 0)
        }
        hashes.set(keyHashesOf(frame, settings), next - baseHeight)
        next = frame.end
      }
      await (this.#searchedMs.has(stream) ? nextTurn(clock) : clock.delay(PAUSE_MS, this.signal))
    }

    return hashes
  }
}
