/** Reads a stream for the page: its newest blocks as they arrive, or those that the user searches for. */
import { systemClock } from '../../base/clock.js'
import { withTimeout } from '../../base/deadline.js'
import { LostRecordsError, StreamUnavailableError, TrimmedError, UnconfirmedError } from '../../base/errors.js'
import { countWithoutGaps, decodeSeal, parseFrame, rangeBelow, SealReason, ownNameOf } from '../../chain/index.js'
import {
  batchesOf,
  confirmedOrLinked,
  endOf,
  markOf,
  openStream,
  rethrowUnlessUnconfirmed
} from './confirmed-or-linked.js'
import { blocksOf, matcher, rowOf } from './rows.js'
import { positionOf, whereOf } from './search-plan.js'
import { LIVE_ROWS_MAX, TailSample } from './tail-sample.js'
import { VerifiedBatch } from '../../client/read/stream-record.js'
import { ANY_HORIZON } from '../../client/read/stream-reads.js'
import { selectionOf } from '../../client/selection.js'
import { settingRows } from '../../client/setting-rows.js'
import type { Selector } from '../../chain/records/selector.js'
import type { Recovery, Seal } from '../../chain/index.js'
import type { SelectedRange } from '../../client/read/indexed-read.js'
import type { Client } from '../../api/client.js'
import type { ReadBatch } from '../../client/read/survivor-batch.js'
import type { Partition, PartitionInfo } from '../../client/partition.js'
import type { StreamRecord } from '../../client/read/stream-record.js'
import type { Trust } from '../../client/validators.js'
import type { Mark, StreamView } from '../messages.js'
import type { Search } from '../view/address.js'
import type { OpenedStream } from './confirmed-or-linked.js'

/** number of blocks that the page shows of a search */
export const ROWS_MAX = 100
/** limit of the memory that shown blocks keep: each keeps the frame that it arrived in */
const KEPT_BYTES_MAX = 32 * 1024 * 1024
/** how often the page gets an update, in ms, and how often while it shows a sample */
export const UPDATE_MS = 250
const SAMPLE_MS = 1_000
export const INFO_MS = 3_000
/** A long history is listed less often, because a node takes about a tenth of this time for each segment. */
const INFO_MS_PER_SEGMENT = 1.5
/** a live tail that is further behind, in blocks and in ms, continues at the end */
const BEHIND_BLOCKS = 20_000
const BEHIND_MS = 2_000
/** rates are averages over this time */
const RATE_MS = 5_000
/** numbers of blocks that a backward search reads at a time */
const SEARCH_BLOCKS_FIRST = 2_000
const SEARCH_BLOCKS_MAX = 64_000
/** number of a stream's newest seals that are verified, because they are drawn */
const SEALS_MAX = 16
/** limit for getting them, in ms: a node may have made up a segment */
const SEALS_MS = 10_000

interface Kept {
  readonly height: number
  readonly block: StreamRecord
  readonly mark: Mark
}

export interface WatchOptions {
  readonly client: Client
  readonly name: string
  /** @default the live tail */
  readonly search: Search | undefined
  /** the number of partitions that the page reads, which share the requests for their segments @default 1 */
  readonly partitions?: number
  readonly onView: (view: StreamView) => void
  /** called with the number of records that a majority has confirmed since the last call */
  readonly onVerified: (blocks: number) => void
}

export class StreamWatch {
  readonly #options: WatchOptions
  readonly #stream: Partition
  readonly #signal: AbortSignal
  readonly #isRecord: boolean
  /** the shown blocks, the newest last */
  #kept: Kept[] = []
  readonly #sample = new TailSample<Kept>()
  /** the verified seals, by the number of their segment */
  readonly #seals = new Map<number, Seal>()
  #recoveries: readonly Recovery[] = []
  #isNameConfirmed: boolean
  #info: PartitionInfo | undefined
  #end = 0
  #isEmpty = false
  #skipped = 0
  /** number of blocks that were verified since the last update */
  #newlyVerified = 0
  #verified: StreamView['verified']
  #search: StreamView['search']
  /** ends of the stream at earlier times, for the rate */
  #ends: Array<{ readonly atMs: number, readonly end: number }> = []
  #isScheduled = false

  private constructor (options: WatchOptions, { stream, isNameConfirmed }: OpenedStream, signal: AbortSignal) {
    this.#options = options
    this.#stream = stream
    this.#isNameConfirmed = isNameConfirmed
    this.#signal = signal
    this.#isRecord = stream.settings.content === 'records'
  }

  /**
   * Watches a stream until the signal aborts.
   *
   * @throws {HistoryMismatchError} if the stream lacks a segment that the browser has verified earlier
   */
  static async run (options: WatchOptions, signal: AbortSignal): Promise<void> {
    const watch = new StreamWatch(options, await openStream(options.client, options.name, signal), signal)
    await watch.#learn()
    await Promise.all([
      watch.#keepLearning(),
      watch.#verifySeals(),
      options.search == null ? watch.#follow() : watch.#find(options.search)
    ])
  }

  async #learn (): Promise<void> {
    const [info, { end, isEmpty }] = await Promise.all([
      this.#stream.info({ signal: this.#signal }),
      endOf(this.#stream, this.#signal)
    ])
    if (info.segments.at(-1)!.segment !== this.#info?.segments.at(-1)!.segment) {
      this.#recoveries = await this.#stream.recoveries({ signal: this.#signal })
    }
    this.#info = info
    this.#isEmpty = isEmpty
    this.#end = Math.max(this.#end, end)
    this.#update()
  }

  async #keepLearning (): Promise<void> {
    while (!this.#signal.aborted) {
      const { partitions = 1 } = this.#options
      const pauseMs = partitions * Math.max(UPDATE_MS, INFO_MS_PER_SEGMENT * this.#info!.segments.length)
      await systemClock.delay(Math.max(INFO_MS, pauseMs), this.#signal)
      await this.#learn().catch(() => {/* the next attempt may succeed */})
      await this.#confirmName()
    }
  }

  /** @throws {StreamUnavailableError} if a majority has another stream for the name, which the next attempt opens */
  async #confirmName (): Promise<void> {
    if (this.#isNameConfirmed) {
      return
    }
    const { client, name } = this.#options
    const { stream, isNameConfirmed } = await openStream(client, name, this.#signal)
    if (stream.id !== this.#stream.id) {
      throw new StreamUnavailableError(name, [], [`the name means ${stream.id}, not ${this.#stream.id}`])
    }
    this.#isNameConfirmed = isNameConfirmed
    this.#update()
  }

  /** Verifies the newest seals whenever nodes report another segment. */
  async #verifySeals (): Promise<void> {
    // this also compares the stream with what the browser remembers
    await this.#stream.provenDescriptor(this.#signal)
    for (let next = 0; !this.#signal.aborted; await systemClock.delay(INFO_MS, this.#signal)) {
      const to = this.#info!.segments.at(-1)!.number
      const from = Math.max(next, to - SEALS_MAX)
      // seals that no node has yet are drawn as linked
      const seals = await withTimeout(
        systemClock,
        SEALS_MS,
        this.#signal,
        async signal => await this.#stream.seals(from, to, signal)
      ).catch(() => [])
      for (const [at, { frameBytes }] of seals.entries()) {
        this.#seals.set(from + at, decodeSeal(parseFrame(frameBytes).data().next().value!))
        next = from + at + 1
        this.#update()
      }
    }
  }

  /** Follows the stream until it ends. While it has no majority, shows the newest blocks of one node. */
  async #follow (): Promise<void> {
    for (let hasEnded = false; !hasEnded;) {
      try {
        hasEnded = await this.#followConfirmed()
      } catch (err) {
        if (err instanceof LostRecordsError) {
          continue // with the newest blocks that remain
        }
        rethrowUnlessUnconfirmed(err)
        await this.#readNewest(err instanceof UnconfirmedError ? 'node' : 'majority')
        await systemClock.delay(INFO_MS, this.#signal)
      }
    }
  }

  /** Shows the newest blocks that any node has. Those that were verified before stay so. */
  async #readNewest (trust: Trust): Promise<void> {
    const verified = new Set(this.#kept.flatMap(({ block, mark }) => mark === 'verified' ? block.token : []))
    const from = Math.max(this.#info!.segments[0]!.baseHeight, this.#end - LIVE_ROWS_MAX)
    const kept: Kept[] = []
    for await (const batch of batchesOf(this.#stream, { from, until: this.#end, trust, signal: this.#signal })) {
      for (const block of blocksOf(batch)) {
        kept.push({ height: block.height, block, mark: verified.has(block.token) ? 'verified' : markOf(batch) })
      }
    }
    this.#kept = kept.length === 0 ? this.#kept : kept
    this.#update()
  }

  /** Replaces the shown blocks with the newest ones, as they arrive. Returns false if it has fallen behind. */
  async #followConfirmed (): Promise<boolean> {
    const batches = this.#stream.batches({
      last: LIVE_ROWS_MAX,
      horizon: ANY_HORIZON,
      fresh: false,
      follow: true,
      signal: this.#signal
    })
    let isFirst = true
    for await (const batch of batches) {
      this.#kept = isFirst ? [] : this.#kept
      isFirst = false
      this.#take(batch, () => true)
      const left = batch.commitEnd - batch.to
      if (
        left > BEHIND_BLOCKS && batch instanceof VerifiedBatch &&
        systemClock.nowMicros() - batch.frames.at(-1)!.timestamp > BEHIND_MS * 1000
      ) {
        this.#skipped += left
        return false
      }
    }

    return true
  }

  async #find (search: Search): Promise<void> {
    const { from } = search
    const where = whereOf(search, this.#stream.settings)
    const isWanted = matcher(search, this.#isRecord)
    this.#search = { done: false, isFull: false, blocks: 0, bytes: 0, at: 0 }
    if (where !== undefined) {
      await this.#findIndexed(selectionOf(where, 'Where').selector, from, isWanted)
    } else if (from === '') {
      await this.#findBackward(isWanted)
    } else {
      for await (const batch of batchesOf(this.#stream, { from: positionOf(from), signal: this.#signal })) {
        this.#take(batch, isWanted)
        if (isFull(this.#kept)) {
          break
        }
      }
    }
    this.#search = { ...this.#search, done: true, isFull: isFull(this.#kept) }
    this.#update()
  }

  /** Asks the nodes' indexes for the records of a selector, so that the page reads no others. */
  async #findIndexed (selector: Selector, start: string, isWanted: (block: StreamRecord) => boolean): Promise<void> {
    const signal = this.#signal
    let range: SelectedRange = this.#isForward
      ? { from: await this.#stream.heightOf(positionOf(start), { allowTrimmed: true, signal }), limit: ROWS_MAX }
      : { last: ROWS_MAX }
    while (!isFull(this.#kept)) {
      const { blocks, next, mark } = await confirmedOrLinked(async trust => ({
        ...await this.#pageOf(selector, { ...range, trust }),
        mark: trust === 'majority' ? 'verified' as const : 'linked' as const
      }))
      const at = blocks.at(this.#isForward ? -1 : 0)?.height
      const found = blocks.filter(isWanted).map((block): Kept => ({ height: block.height, block, mark }))
      this.#keep([...this.#kept, ...found].sort((a, b) => a.height - b.height))
      const bytes = blocks.reduce((sum, { data }) => sum + data.length, this.#search!.bytes)
      this.#search = { ...this.#search!, blocks: this.#search!.blocks + blocks.length, bytes, at }
      this.#update()
      if (next == null) {
        return
      }
      range = next
    }
  }

  /** Returns the first batch of a read forward, or the newest batches of a read backward, and the range after them. */
  async #pageOf (
    selector: Selector,
    range: SelectedRange
  ): Promise<{ readonly blocks: readonly StreamRecord[], readonly next: SelectedRange | undefined }> {
    const batches = this.#stream.select(selector, { ...range, fresh: false, horizon: ANY_HORIZON }, this.#signal)
    let kept: Array<Pick<Kept, 'block'>> = []
    let until: number | undefined
    for await (const { blocks, to, previous } of batches) {
      if (this.#isForward && blocks.length > 0) {
        return { blocks, next: { from: to, limit: ROWS_MAX } }
      }
      const all = [...kept, ...blocks.map(block => ({ block }))]
      kept = limited(all, ROWS_MAX)
      until = kept.length < all.length ? kept[0]!.block.height : until ?? previous
    }

    return { blocks: kept.map(({ block }) => block), next: until == null ? undefined : { until, last: ROWS_MAX } }
  }

  /** Searches from the end of the stream to its start, part by part. */
  async #findBackward (isWanted: (block: StreamRecord) => boolean): Promise<void> {
    let { end: until } = await endOf(this.#stream, this.#signal)
    /** the first height that isn't trimmed, as far as it is known */
    let start = 0
    for (
      let size = SEARCH_BLOCKS_FIRST;
      until > start && !isFull(this.#kept);
      size = Math.min(2 * size, SEARCH_BLOCKS_MAX)
    ) {
      const { from, to } = rangeBelow(this.#recoveries, until, size)
      const newer = this.#kept
      this.#kept = []
      try {
        for await (const batch of batchesOf(this.#stream, {
          from: Math.min(to, Math.max(from, start)),
          until: to,
          signal: this.#signal
        })) {
          this.#take(batch, isWanted)
        }
        until = from
      } catch (err) {
        if (!(err instanceof TrimmedError)) {
          throw err
        }
        start = Math.max(err.height, start + 1)
        this.#kept = [] // what is left of this part is read again
      }
      this.#keep([...this.#kept, ...newer])
    }
  }

  /** Adds the blocks of a batch that are wanted. */
  #take (batch: ReadBatch, isWanted: (block: StreamRecord) => boolean): void {
    const mark = markOf(batch)
    if (mark === 'verified' && batch instanceof VerifiedBatch) {
      const { from, to, number, confirmedBy, shards } = batch
      this.#newlyVerified += to - from
      this.#verified = to < (this.#verified?.to ?? 0)
        ? this.#verified
        : { to, segment: number, nodes: confirmedBy, of: shards.length, atMs: Date.now() }
    }
    this.#end = Math.max(this.#end, batch.to)
    if (this.#search != null) {
      const bytes = batch.frames.reduce((sum, { length }) => sum + length, 0)
      this.#search = {
        ...this.#search,
        blocks: this.#search.blocks + (batch instanceof VerifiedBatch ? batch.to - batch.from : batch.count),
        bytes: this.#search.bytes + bytes,
        at: batch.from
      }
    }
    // of a live tail only the newest blocks are shown
    const shown = this.#search == null && batch instanceof VerifiedBatch
      ? batch.after(Math.max(batch.from, batch.to - LIVE_ROWS_MAX))
      : batch
    const found: Kept[] = []
    for (const block of blocksOf(shown)) {
      if (isWanted(block)) {
        found.push({ height: block.height, block, mark })
        if (this.#isForward && this.#kept.length + found.length >= ROWS_MAX) {
          break
        }
      }
    }
    this.#keep([...this.#kept, ...found])
    this.#update()
  }

  /** Shows the newest of these blocks, as many as fit. A search from a position shows the oldest ones. */
  #keep (ascending: readonly Kept[]): void {
    const most = this.#search == null ? LIVE_ROWS_MAX : ROWS_MAX
    this.#kept = this.#isForward ? limited(ascending.toReversed(), most).reverse() : limited(ascending, most)
  }

  /** true if the search starts at a position that the user has given */
  get #isForward (): boolean {
    return (this.#options.search?.from ?? '') !== ''
  }

  /** Sends the page the current state, a few times per second at most. */
  #update (): void {
    if (this.#isScheduled) {
      return
    }
    this.#isScheduled = true
    systemClock.after(this.#sample.isSample ? SAMPLE_MS : UPDATE_MS, () => {
      this.#isScheduled = false
      if (!this.#signal.aborted && this.#info != null) {
        this.#options.onVerified(this.#newlyVerified)
        this.#newlyVerified = 0
        this.#options.onView(this.#view(this.#info))
        if (this.#sample.isSample) {
          this.#update()
        }
      }
    })
  }

  #view ({ stream, settings, locked, master, segments }: PartitionInfo): StreamView {
    const shown = this.#options.search == null ? this.#sample.next(this.#kept) : this.#kept
    const rows = shown.map(({ block, mark }) => rowOf(block, this.#isRecord, mark))
    const { compacted, firstKept } = this.#seals.get(segments.at(-1)!.number - 1)?.successor ?? {}

    return {
      name: ownNameOf(settings),
      id: stream,
      isNameConfirmed: this.#isNameConfirmed,
      settings,
      settingRows: settingRows(settings),
      locked,
      master: master?.peerId,
      segments: segments.map((reported, at) => {
        const { number, baseHeight, shards } = this.#seals.get(reported.number - 1)?.successor ?? reported
        // nodes don't list the seal that ends a stream, but a read of its last blocks verifies it
        const isLockVerified = locked && at === segments.length - 1 && this.#verified?.to === this.#end
        const reason = isLockVerified ? SealReason.locked : this.#seals.get(number)?.reason
        // other nodes may have taken over the copies of a sealed segment
        const holders = reported.sealed ? reported.shards : shards
        return {
          number,
          baseHeight,
          sealed: reported.sealed,
          isArchived: reported.archived === true,
          end: this.#recoveries.find(({ resumeAt }) => resumeAt === segments[at + 1]?.baseHeight)?.end,
          nodes: reported.archived === true ? [] : holders.map(({ peerId }) => peerId),
          seal: reason == null ? undefined : SealReason[reason]
        }
      }),
      compacted: compacted && { horizon: firstKept!.height, records: compacted.records },
      recoveries: this.#recoveries.map(({ id, key, timestamp, cut, resumeAt }) => ({
        id,
        key,
        timestamp,
        cut,
        resumeAt
      })),
      rows: this.#isForward ? rows : rows.reverse(),
      end: this.#end,
      isEmpty: this.#isEmpty && rows.length === 0,
      verified: this.#verified,
      recordsPerSecond: this.#rate(),
      isSample: this.#sample.isSample,
      skipped: this.#skipped,
      search: this.#search
    }
  }

  #rate (): number | undefined {
    const atMs = systemClock.nowMs()
    if (this.#end > 0) {
      this.#ends = [...this.#ends.filter(({ atMs: then }) => atMs - then < RATE_MS), { atMs, end: this.#end }]
    }
    const [first] = this.#ends

    return first == null || atMs - first.atMs < RATE_MS / 5
      ? undefined
      : countWithoutGaps(this.#recoveries, first.end, this.#end) * 1000 / (atMs - first.atMs)
  }
}

/** Returns true if a search can't show any further block. */
function isFull (kept: readonly Kept[]): boolean {
  return kept.length >= ROWS_MAX || kept.reduce((sum, { block }) => sum + block.data.length, 0) > KEPT_BYTES_MAX
}

/** Drops the first blocks if there are too many, or if they keep too much memory. */
function limited<T extends Pick<Kept, 'block'>> (kept: readonly T[], most: number): T[] {
  let bytes = 0
  let count = 0
  while (count < Math.min(kept.length, most) && bytes <= KEPT_BYTES_MAX) {
    bytes += kept[kept.length - 1 - count]!.block.data.length
    count++
  }

  return kept.slice(kept.length - count)
}
