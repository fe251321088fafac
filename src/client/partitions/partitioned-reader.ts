/**
 * Merges the reads of all partitions, and keeps the order of each key when partitions were added.
 *
 * Every segment has the count by which its records were routed, and a partition's first segment with a higher count is
 * its fence. The read of a partition ends at each fence, and continues only when all other partitions have delivered
 * their segments with lower counts.
 */
import { AnySignal } from '../../base/abort.js'
import { ClosedError, PartitionsChangedError } from '../../base/errors.js'
import { abortSignal, custom, flag, Options, whole } from '../../base/options.js'
import { WINDOW_BYTES } from '../../protocols/wire/window.js'
import { BlockGenerator } from '../read/block-generator.js'
import { peer, recordKey, trust } from '../validators.js'
import { firstCountOf, namePartition } from './partitions.js'
import { formatHeights, needsPartition, position } from './position.js'
import type { Height } from '../../chain/index.js'
import type { StreamBlock } from '../read/block.js'
import type { ReadOptions } from '../read/read-options.js'
import type { Stream } from '../partition.js'
import type { Partitions } from './partitions.js'
import type { Position } from './position.js'
import type { ReadBatch } from '../read/survivor-batch.js'

/** most partitions that a read which doesn't follow has open: with 8, a record takes a quarter more CPU time */
const OPEN_MAX = 4

export interface PartitionedReadOptions extends Omit<ReadOptions, 'from' | 'until' | 'after' | 'last'> {
  /** where each partition begins; to resume a reader, pass its `position` @default 'start' */
  readonly from?: Position | undefined
  /** where each partition stops @default the end */
  readonly until?: Position | undefined
}

/** The blocks or batches of a read, with its position. */
export interface PartitionedRead<T> extends AsyncGenerator<T, void, undefined> {
  /** the position after everything that was yielded; undefined until the read has found its start */
  readonly position: string | undefined
}

const ofOnePartition = custom<never>('omitted', () => {
  throw needsPartition('it')
})

const READ_TABLE = {
  from: position.or('start'),
  until: position,
  after: ofOnePartition,
  last: ofOnePartition,
  follow: flag.or(false),
  limit: whole(0).or(0),
  fresh: flag,
  horizon: whole(0),
  node: peer,
  trust,
  signal: abortSignal
}

const OPTIONS = {
  stream: new Options('stream', { ...READ_TABLE, key: recordKey }),
  batches: new Options('batches', READ_TABLE),
  frames: new Options('frames', READ_TABLE)
}

interface Cursor {
  readonly stream: Stream
  /** the next height; undefined for the start */
  height: Height | undefined
  readonly until: Height | undefined
  /** the count of the segments that it reads, or waits to read */
  count: number
  /** `atEnd`: it has no more blocks now, but may get a fence. `over`: nothing more is read from it */
  state: 'waiting' | 'reading' | 'atEnd' | 'over'
  /** it waits for its fence, although the read doesn't follow */
  seeksFence: boolean
}

/** What the read of one partition has produced. */
interface Step {
  readonly cursor: Cursor
  readonly batches: AsyncGenerator<ReadBatch, void, undefined>
  readonly batch?: ReadBatch | void
  readonly failure?: { readonly err: unknown }
}

export class PartitionedReader {
  readonly #partitions: Partitions
  readonly #call: 'frames' | 'batches'
  readonly #options: ReturnType<typeof OPTIONS.frames.of>
  readonly #cursors: Cursor[] = []
  /** in the order of their arrival, so that the partitions take turns */
  readonly #steps: Step[] = []
  #arrived = Promise.withResolvers<void>()
  #open = 0
  /** number of blocks still to yield */
  #left: number
  /** the blocks of the last batch, which the caller may not have taken yet */
  #current: { readonly partition: number, readonly blocks: ReturnType<ReadBatch['blocks']> } | undefined

  /** @throws {InvalidArgumentError} naming the invalid option of the call */
  constructor (partitions: Partitions, call: keyof typeof OPTIONS, options: PartitionedReadOptions | undefined) {
    this.#partitions = partitions
    this.#options = OPTIONS[call].of(options)
    this.#call = call === 'frames' ? call : 'batches'
    this.#left = this.#options.limit === 0 ? Infinity : this.#options.limit
  }

  /** Its batches are those of frames if the call is `frames`. */
  batches (): PartitionedRead<ReadBatch> {
    return this.#withPosition(
      this.#partitions.context.calls.iterate(this.#options.signal, signal => this.#merge(signal, batch => batch))
    )
  }

  blocks (): PartitionedRead<StreamBlock> {
    const take = (batch: ReadBatch): { blocks: () => ReturnType<ReadBatch['blocks']> } => {
      const blocks = batch.blocks()
      this.#current = { partition: batch.partition, blocks }
      return { blocks: () => blocks }
    }

    return this.#withPosition(
      new BlockGenerator(
        this.#partitions.context.calls.iterate(this.#options.signal, signal => this.#merge(signal, take))
      )
    )
  }

  /** Returns the highest count whose segments may be read: the lowest that a partition is still reading. */
  barrier (): number {
    return Math.min(...this.#cursors.map(({ state, count }) => state === 'over' ? Infinity : count))
  }

  #withPosition<T> (values: AsyncGenerator<T, void, undefined>): PartitionedRead<T> {
    const get = (): string | undefined => {
      const heights = this.#cursors.map(({ height }) => height)
      if (this.#current != null) {
        heights[this.#current.partition] = this.#current.blocks.height
      }
      return heights.length === 0 ? undefined : formatHeights(heights)
    }

    return Object.defineProperty(values, 'position', { get }) as PartitionedRead<T>
  }

  async *#merge<T> (outer: AbortSignal, take: (batch: ReadBatch) => T): AsyncGenerator<T, void, undefined> {
    const reading = new AnySignal(outer)
    const { signal } = reading
    try {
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
        cursor.height = wanted.to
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
    const { from, until } = this.#options
    const partitions = this.#partitions
    await partitions.refresh(signal)
    const { all } = partitions
    const starts = await partitions.heightsOf(from, signal)
    const ends = until == null ? undefined : await partitions.heightsOf(until, signal)
    all.forEach((stream, partition) => {
      this.#add(stream, starts[partition], ends == null ? undefined : ends[partition] ?? 0)
    })
    this.#openPassable(signal)
  }

  #add (stream: Stream, height: Height | undefined, until: Height | undefined): void {
    const state = until != null && until <= (height ?? 0) ? 'over' : 'waiting'
    this.#cursors.push({ stream, height, until, count: firstCountOf(stream), state, seeksFence: false })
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
      throw namePartition(err, cursor.stream)
    }

    Object.assign(cursor, { count: err.partitions, state: 'waiting', seeksFence: false })
    if (this.#partitions.count < err.partitions) {
      await this.#partitions.refresh(signal, err.partitions)
    }
    for (const stream of this.#partitions.all.slice(this.#cursors.length)) {
      this.#add(stream, undefined, until == null ? undefined : 0)
    }
  }

  /** Starts the reads that the barrier allows. */
  #openPassable (signal: AbortSignal): void {
    const { follow, limit, fresh, horizon, node, trust } = this.#options
    const cursors = this.#cursors
    const highest = Math.max(...cursors.map(({ state, count }) => state === 'waiting' ? count : 0))
    for (const cursor of cursors.filter(({ state, count }) => state === 'atEnd' && count < highest)) {
      // it may have got more records before its fence, which those after another partition's fence must follow
      Object.assign(cursor, { state: 'waiting', seeksFence: true })
    }
    const barrier = this.barrier()
    // the open reads share the credit. A node still sends each of them at least one part ahead
    const windowBytes = Math.ceil(WINDOW_BYTES / Math.min(cursors.length, follow ? Infinity : OPEN_MAX))

    for (const cursor of cursors) {
      if (cursor.state === 'waiting' && cursor.count <= barrier && (follow || this.#open < OPEN_MAX)) {
        const { stream, height: from, until, count, seeksFence } = cursor
        const options = { from, until, follow: follow || seeksFence, limit, fresh, horizon, node, trust, signal }
        cursor.state = 'reading'
        this.#open++
        this.#pull(cursor, stream.framesToFence(options, { partitions: count, windowBytes }, this.#call))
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
