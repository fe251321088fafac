/**
 * Merges the reads of all partitions, and keeps the order of each key when partitions were added.
 *
 * Adding partitions moves most keys to another partition. So a key's older records may be in one partition, and its
 * newer records in another. To tell them apart, every segment states the number of partitions by which its records were
 * routed, called its count. A partition's first segment with a higher count is called its fence.
 *
 * The read of a partition pauses at each fence. It continues only when all other partitions have delivered their
 * segments with lower counts. So all records that were routed by the old count come before any record that was routed
 * by the new count.
 */
import { Cancellation } from '../../base/abort.js'
import { ClosedError, PartitionsChangedError } from '../../base/errors.js'
import { Options } from '../../base/options.js'
import { WINDOW_BYTES } from '../../protocols/wire/window.js'
import { BlockGenerator } from '../read/block-generator.js'
import { firstCountOf } from './partitions.js'
import { LastRecords } from './last-records.js'
import { formatHeights, isHeights, position } from './position.js'
import {
  checkedRange,
  checkStart,
  READ_TABLE as PARTITION_READ_TABLE,
  SELECT_TABLE,
  TO_THE_END
} from '../read/read-options.js'
import { positionAfter, withCheckedHeights } from '../read/resumed-read.js'
import { SurvivorBatch } from '../read/survivor-batch.js'
import { PARTITIONS_MAX } from '../../chain/index.js'
import { mayBeTime } from '../read/place.js'
import { onlyGiven } from '../../base/undefined-options.js'
import type { Height } from '../../chain/index.js'
import type { StreamRecord } from '../read/stream-record.js'
import type { ReadOptions } from '../read/read-options.js'
import type { Partition } from '../partition.js'
import type { Partitions } from './partitions.js'
import type { ReadBatch } from '../read/survivor-batch.js'
import type { ExactPosition, Heights, PagedRead, Place } from './position.js'
import type { From } from '../validators.js'

/**
 * The maximum number of partitions that are read concurrently. A read that follows the stream has no such limit. With 8
 * instead of 4, reading a record takes a quarter more CPU time.
 */
const OPEN_MAX = 4

const READ_TABLE = { ...PARTITION_READ_TABLE, from: position, until: position.notUndefined(TO_THE_END) }

const OPTIONS = {
  stream: new Options('stream', { ...READ_TABLE, ...SELECT_TABLE }),
  batches: new Options('batches', READ_TABLE),
  frames: new Options('frames', READ_TABLE)
}

interface Cursor {
  readonly stream: Partition
  /** the next height to read; undefined if the read begins at the partition's start */
  height: Height | undefined
  /** the height up to which the partition was compacted when the reader began, if it was compacted */
  horizon: Height | undefined
  readonly until: Height | undefined
  /** the stream's number of partitions, as stated by the segments that this cursor reads, or waits to read */
  count: number
  /**
   * `atEnd` means that the partition has no more blocks now, but may still get a fence: a segment that is written with
   * more partitions. `over` means that nothing more is read from the partition
   */
  state: 'waiting' | 'reading' | 'atEnd' | 'over'
  /**
   * true if the cursor waits at the partition's tail, although the read doesn't follow the stream. It waits for the
   * fence, which is the partition's first segment that is written with more partitions
   */
  seeksFence: boolean
}

/** What the read of one partition has produced. */
interface Step {
  readonly cursor: Cursor
  readonly batches: AsyncGenerator<ReadBatch, void, undefined>
  readonly batch?: ReadBatch | void
  readonly failure?: { readonly err: unknown }
}

export class StreamReader<V = unknown> {
  readonly #partitions: Partitions
  readonly #call: 'frames' | 'batches'
  readonly #options: ReturnType<typeof OPTIONS.frames.of>
  readonly #cursors: Cursor[] = []
  /** the results of the partitions' reads, in the order of their arrival, so that the partitions take turns */
  readonly #steps: Step[] = []
  #arrived = Promise.withResolvers<void>()
  #open = 0
  /** number of blocks still to yield */
  #left: number
  /** the blocks of the last batch, which the caller may not have taken yet */
  #current: { readonly batch: ReadBatch, readonly blocks: ReturnType<ReadBatch['records']> } | undefined
  /** the position until the read has a cursor */
  #start: ExactPosition | undefined
  /** with `last`: where the page before this one ends */
  #previous: ExactPosition | undefined

  /** @throws {InvalidArgumentError} naming the invalid option of the call */
  constructor (partitions: Partitions, call: keyof typeof OPTIONS, options: ReadOptions | undefined) {
    this.#partitions = partitions
    this.#options = OPTIONS[call].of(options)
    const { from, until, after, last } = this.#options
    checkStart({ from, after, last })
    checkedRange({ from: isHeights(from) ? undefined : from, until: isHeights(until) ? undefined : until }, 'until')
    partitions.checkPlace(after ?? from ?? 'start')
    this.#call = call === 'frames' ? call : 'batches'
    this.#left = this.#options.limit === 0 ? Infinity : this.#options.limit
  }

  /** Returns the read as batches. If this reader was created for `frames`, all batches are `VerifiedBatch`es. */
  batches (): PagedRead<ReadBatch<V>> {
    return this.#withPosition(
      this.#partitions.context.calls.iterate(
        this.#options.signal,
        ({ signal }) => this.#merge(signal, batch => this.#typed(batch))
      )
    )
  }

  records (): PagedRead<StreamRecord<V>> {
    const take = (batch: ReadBatch): { records: () => ReturnType<ReadBatch<V>['records']> } => {
      const blocks = this.#typed(batch).records()
      this.#current = { batch, blocks }
      return { records: () => blocks }
    }

    return this.#withPosition(
      new BlockGenerator(
        this.#partitions.context.calls.iterate(this.#options.signal, ({ signal }) => this.#merge(signal, take))
      )
    )
  }

  /**
   * Returns the highest count (number of partitions) whose segments may be read now. That is the lowest count among the
   * unfinished cursors, because all records that were routed by a lower count have to be delivered first.
   */
  barrier (): number {
    return Math.min(...this.#cursors.map(({ state, count }) => state === 'over' ? Infinity : count))
  }

  #typed (batch: ReadBatch): ReadBatch<V> {
    const { schema } = this.#partitions

    return (schema == null ? batch : batch.withSchema(schema)) as ReadBatch<V>
  }

  #withPosition<T> (values: AsyncGenerator<T, void, undefined>): PagedRead<T> {
    const get = (): ExactPosition | undefined => {
      const heights = this.#heights()
      const { batch, blocks } = this.#current ?? {}
      if (batch != null && batch.count > 0 && blocks!.height < batch.to) {
        heights[batch.partition - this.#partitions.base] = blocks!.height
      }
      return heights.length === 0 ? this.#start : this.#partitions.positionOf(heights)
    }

    return Object.defineProperties(values, { position: { get }, previous: { get: () => this.#previous } }) as PagedRead<
      T
    >
  }

  #heights (): Heights & Array<Height | undefined> {
    return Object.assign(this.#cursors.map(({ height }) => height), {
      horizons: this.#cursors.map(({ horizon }) => horizon)
    })
  }

  /**
   * Reads a stream that has one partition. Returns true if partitions were added meanwhile, so that the caller has to
   * continue with all of them.
   */
  async *#readOne<T> (signal: AbortSignal, take: (batch: ReadBatch) => T): AsyncGenerator<T, boolean, undefined> {
    const { until, horizon, follow, limit, fresh, node, trust, authors, onRejected } = this.#options
    const options = { until: until as From, horizon, follow, limit, fresh, node, trust, authors, onRejected }
    const partition = this.#partitions.single('a read')
    try {
      const start = await this.#startOfOne(partition, signal)
      const batches = partition[this.#call](onlyGiven({ ...start, ...options, signal }))
      const heights = { from: heightIn(start.from), until: heightIn(until) }
      for await (const batch of withCheckedHeights(partition, heights, batches, signal)) {
        if (this.#cursors.length === 0) {
          this.#add(partition, batch.from, horizon, undefined)
          const hasEarlier = start.last != null && batch.from > (heights.from ?? 0)
          this.#previous = hasEarlier && batch.from !== heights.until ? batch.from : undefined
        }
        this.#left -= this.#left === Infinity ? 0 : batch.count
        this.#advance(this.#cursors[0]!, batch)
        yield take(batch)
      }
    } catch (err) {
      if (!(err instanceof PartitionsChangedError)) {
        throw err
      }
      await this.#partitions.refresh(signal, err.partitions)
      return this.#left > 0
    }
    this.#start ??= 'start'

    return false
  }

  /** Returns where the read of a single partition begins, and notes a position for the case that it yields nothing. */
  async #startOfOne (partition: Partition, signal: AbortSignal): Promise<Pick<ReadOptions, 'from' | 'after' | 'last'>> {
    const { after, last, until = 'end' } = this.#options
    const from = this.#options.from as From | undefined
    if (from === 'end' || last === 0) {
      this.#start = await partition.heightOfBound(last === 0 ? until as From : 'end', this.#options, signal)
      // A range that begins at the end is empty, and not invalid, if it ends earlier.
      return { from: Math.min(this.#start, heightIn(until) ?? Infinity) }
    }
    if (last != null) {
      const hasFloor = from != null && from !== 'start'
      return { from: hasFloor ? await partition.heightOfBound(from, this.#options, signal) : undefined, last }
    }
    if (after != null) {
      this.#start = await partition.heightOfBound(after, this.#options, signal) + 1
    } else {
      this.#start = from instanceof Date ? from.toISOString() : from
    }

    return { from, after }
  }

  #advance (cursor: Cursor, batch: ReadBatch): void {
    cursor.height = positionAfter(batch, cursor.height)
    // Only the first batch sets the horizon, the height up to which the partition was compacted when the read began. A
    // later compaction may drop tombstones that the reader hasn't seen, and only the old horizon lets the read detect
    // that.
    cursor.horizon ??= batch instanceof SurvivorBatch ? batch.horizon : 0
  }

  async *#merge<T> (outer: AbortSignal, take: (batch: ReadBatch) => T): AsyncGenerator<T, void, undefined> {
    const reading = new Cancellation(outer)
    const { signal } = reading
    try {
      const { from, until } = this.#options
      for (const height of [from, until].filter(mayBeTime)) {
        await this.#partitions.first.checkIsHeight(height, signal)
      }
      const isOne = this.#partitions.count === 1 && !isHeights(from) && !isHeights(until)
      if (isOne && !(yield* this.#readOne(signal, take))) {
        return
      }
      await this.#begin(signal)
      while (this.#open > 0) {
        const { cursor, batches, batch, failure } = this.#steps.shift() ?? await this.#nextStep()
        if (batch == null) {
          this.#open--
          await this.#onEnd(cursor, failure, signal)
          this.#openPassable(signal)
          continue
        }
        const wanted = this.#left === Infinity ? batch : batch.first(this.#left)
        this.#left -= this.#left === Infinity ? 0 : wanted.count
        this.#advance(cursor, wanted)
        yield take(wanted)
        if (this.#left === 0) {
          return
        }
        this.#pull(cursor, batches)
      }
    } finally {
      reading.abort(new ClosedError('the read has ended'))
    }
  }

  async #begin (signal: AbortSignal): Promise<void> {
    const { from, until, last, horizon } = this.#options
    const partitions = this.#partitions
    await partitions.refresh(signal)
    const { all } = partitions
    const hasBegun = this.#cursors.length > 0
    const starts = hasBegun ? this.#heights() : await this.#starts(signal)
    const ends = until == null ? undefined : await partitions.heightsOfBound(until, this.#options, signal)
    // A time or `last` has been converted to heights above. A read from a height would be taken for a resumed read,
    // which fails if compaction has dropped tombstones that it may have missed. To prevent that failure, each read is
    // told up to which height its partition is compacted now (its horizon).
    const horizons = !hasBegun && (from instanceof Date || last != null) &&
        partitions.first.settings.content === 'records'
      ? await partitions.each(async stream => (await stream.compaction({ signal }))?.horizon)
      : starts.horizons
    this.#cursors.length = 0
    all.forEach((stream, index) => {
      this.#add(stream, starts[index], horizons?.[index] ?? horizon, ends == null ? undefined : ends[index] ?? 0)
    })
    this.#openPassable(signal)
  }

  async #starts (signal: AbortSignal): Promise<Heights> {
    const { from = 'start', after, last } = this.#options
    const partitions = this.#partitions
    if (last != null) {
      return await this.#startsOfLast(last, signal)
    }
    const heights = await partitions.heightsOfBound(after ?? from, this.#options, signal)

    return after == null ? heights : [heights[0]! + 1]
  }

  /**
   * Returns the height from which each partition has to be read to get the newest `last` blocks of the whole stream, by
   * their times.
   */
  async #startsOfLast (last: number, signal: AbortSignal): Promise<Heights> {
    const { from = 'start', until = 'end', fresh, node, trust } = this.#options
    const partitions = this.#partitions
    const floors = await partitions.heightsOfBound(from, this.#options, signal)
    const ends = (await partitions.heightsOfBound(until, this.#options, signal)).map(end => end ?? 0)
    const newest = new LastRecords()
    await partitions.each(async (stream, partition) => {
      const until = ends[partition]!
      const from = floors[partition] && Math.min(floors[partition], until)
      for await (const batch of stream[this.#call](onlyGiven({ from, last, until, fresh, node, trust, signal }))) {
        newest.add(partition, batch.records())
      }
    })
    const { starts, isFull } = newest.startsOf(last, ends)
    this.#previous = isFull ? formatHeights(starts, partitions.base) : undefined

    return starts
  }

  #add (stream: Partition, height: Height | undefined, horizon: Height | undefined, until: Height | undefined): void {
    const state = until != null && until <= (height ?? 0) ? 'over' : 'waiting'
    const count = this.#partitions.isFixed ? PARTITIONS_MAX : firstCountOf(stream)
    this.#cursors.push({ stream, height, horizon, until, count, state, seeksFence: false })
  }

  async #nextStep (): Promise<Step> {
    this.#arrived = Promise.withResolvers()
    await this.#arrived.promise

    return this.#steps.shift()!
  }

  async #onEnd (cursor: Cursor, failure: Step['failure'], signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    const { follow, until } = this.#options
    if (failure == null) {
      cursor.state = follow || cursor.seeksFence || until != null ? 'over' : 'atEnd'
      return
    }
    const { err } = failure
    if (!(err instanceof PartitionsChangedError)) {
      throw this.#partitions.named(err, this.#cursors.indexOf(cursor))
    }

    Object.assign(cursor, { count: err.partitions, state: 'waiting', seeksFence: false })
    if (this.#partitions.count < err.partitions) {
      await this.#partitions.refresh(signal, err.partitions)
    }
    for (const stream of this.#partitions.all.slice(this.#cursors.length)) {
      this.#add(stream, undefined, undefined, until == null ? undefined : 0)
    }
  }

  /**
   * Starts reading the waiting partitions. A partition at its fence keeps waiting while other partitions still have
   * records that were routed by a lower count: see `barrier`.
   */
  #openPassable (signal: AbortSignal): void {
    const { follow, limit, fresh, node, trust, authors, onRejected } = this.#options
    const shared = { limit, fresh, node, trust, authors, onRejected, signal }
    const cursors = this.#cursors
    const highest = Math.max(...cursors.map(({ state, count }) => state === 'waiting' ? count : 0))
    for (const cursor of cursors.filter(({ state, count }) => state === 'atEnd' && count < highest)) {
      // Another partition has reached a fence, which is its first segment after partitions were added. This partition
      // may have received more records before its own fence, and those must be delivered first. So it is read again, up
      // to its fence.
      Object.assign(cursor, { state: 'waiting', seeksFence: true })
    }
    const barrier = this.barrier()
    // The partitions' reads share one flow-control window in equal parts. A small share doesn't stall a read, because a
    // node always sends each read at least one message in advance.
    const windowBytes = Math.ceil(WINDOW_BYTES / Math.min(cursors.length, follow ? Infinity : OPEN_MAX))

    for (const cursor of cursors) {
      if (cursor.state === 'waiting' && cursor.count <= barrier && (follow || this.#open < OPEN_MAX)) {
        const { stream, height: from, horizon, until, count, seeksFence } = cursor
        const options = onlyGiven({ ...shared, from, until, follow: follow || seeksFence, horizon })
        cursor.state = 'reading'
        this.#open++
        const batches = stream.framesToFence(options, { partitions: count, windowBytes }, this.#call)
        this.#pull(cursor, withCheckedHeights(stream, { from, until }, batches, signal))
      }
    }
  }

  #pull (cursor: Cursor, batches: Step['batches']): void {
    const arrive = (step: Step): void => {
      this.#steps.push(step)
      this.#arrived.resolve()
    }
    batches.next().then(({ value: batch }) => {
      arrive({ cursor, batches, batch })
    }, (err: unknown) => {
      arrive({ cursor, batches, failure: { err } })
    })
  }
}

function heightIn (place: Place | undefined): Height | undefined {
  return typeof place === 'number' ? place : undefined
}
