import { bytesEqual, parseToken } from '../chain/index.js'
import { RecordNotFoundError, ErasedError, InvalidArgumentError, TrimmedError } from '../base/errors.js'
import { toBlocks } from './read/stream-record.js'
import { pastTime, place } from './validators.js'
import { HEIGHTS_AHEAD_MAX, mayBeTime, timeAsHeightError, timestampOf } from './read/place.js'
import {
  checkedRange,
  checkStart,
  FETCH_BATCH_OPTIONS,
  FETCH_BLOCK_OPTIONS,
  FRAMES_OPTIONS,
  POSITION_OPTIONS,
  TAIL_OPTIONS
} from './read/read-options.js'
import { BlockCollector } from './read/block-collector.js'
import { ANY_HORIZON, StreamReads } from './read/stream-reads.js'
import { RecordReads } from './read/record-reads.js'
import { hasAuthors, PartitionAuthors } from './authors/partition-authors.js'
import { onlyGiven } from '../base/undefined-options.js'
import { askAbout } from './ask-about.js'
import type { DescribedSegment, Height, Timestamp } from '../chain/index.js'
import type { ClientContext } from './client-context.js'
import type { StreamRecord, VerifiedBatch } from './read/stream-record.js'
import type { From, Trust } from './validators.js'
import type {
  Bound,
  FetchBatchOptions,
  FetchRecordOptions,
  LONG_POLL_OPTIONS,
  PositionOptions,
  ReadOptions,
  TailOptions
} from './read/read-options.js'
import type { ReaderContext } from './read/read-plan.js'
import type { FramesPlan, LastRange, Tail } from './read/stream-reads.js'
import type { ReadBatch } from './read/survivor-batch.js'
import type { Divisible } from './authors/author-check.js'
import type { AuthoredPartition } from './authors/partition-authors.js'

/** Reads one partition's blocks, and finds their heights. `Partition` documents these calls. */
export class PartitionReads {
  readonly #context: ClientContext & ReaderContext
  readonly #partition: AuthoredPartition
  /**
   * one `StreamReads` for each value of the option `trust`, because readers at the tail may share a read only if they
   * have the same `trust`
   */
  readonly #reads: Partial<Record<Trust, StreamReads>> = {}
  #authors: PartitionAuthors | undefined

  constructor (context: ClientContext & ReaderContext, partition: AuthoredPartition) {
    this.#context = context
    this.#partition = partition
  }

  batches (options: FramesPlan): AsyncGenerator<ReadBatch, void, undefined> {
    const checked = checkedRange(options, 'until')
    checkStart(checked)

    return this.#iterate(checked, (plan, signal) => this.#readsWith(plan.trust).batches(plan, signal))
  }

  /** Yields verified frames; starts with the first `next()`. */
  frames (options: FramesPlan): AsyncGenerator<VerifiedBatch, void, undefined> {
    const checked = checkedRange(options, 'until')
    checkStart(checked)

    return this.#iterate(checked, (plan, signal) => this.#readsWith(plan.trust).frames(plan, signal))
  }

  framesToFence (
    options: ReadOptions,
    limits: Pick<ReaderContext, 'partitions' | 'windowBytes'>,
    call: 'frames' | 'batches'
  ): AsyncGenerator<ReadBatch, void, undefined> {
    const plan = FRAMES_OPTIONS.of(options)
    const reads = this.#newReads({ ...limits, trust: plan.trust ?? this.#context.options.trust })

    return this.#iterate<ReadBatch>(plan, (plan, signal) => reads[call](plan, signal))
  }

  async heightOfLast (count: number, range: LastRange, signal: AbortSignal): Promise<Height> {
    return await this.#context.calls.run(
      signal,
      async signal => await this.#readsWith(undefined).heightOfLast(count, range, signal)
    )
  }

  poll ({ signal, ...plan }: ReturnType<typeof LONG_POLL_OPTIONS.of>): Promise<StreamRecord[]> {
    return this.#context.calls.run(
      signal,
      async signal =>
        hasAuthors(plan) ? this.authors.poll(plan, signal) : this.#readsWith(plan.trust).collectAfter(plan, signal)
    )
  }

  async fetch (token: string, options: FetchRecordOptions): Promise<StreamRecord> {
    const { authors, trust, signal } = FETCH_BLOCK_OPTIONS.of(options)
    const { block: hash } = parseToken(token)
    const reading = this.#ask(signal, async signal => this.#readsWith(trust).blockAt(token, signal))
    const block = await reading.catch((err: unknown) => {
      throw err instanceof RecordNotFoundError ? new RecordNotFoundError(token) : err
    })
    if (block == null || !bytesEqual(block.hash, hash)) {
      throw new RecordNotFoundError(token)
    }
    if (block.isErased) {
      throw new ErasedError(block.height)
    }
    if (authors != null) {
      await this.#context.calls.run(
        signal,
        async signal => await this.authors.demand(block, { authors, trust }, signal)
      )
    }

    return block
  }

  async fetchBatch (options: FetchBatchOptions): Promise<StreamRecord[]> {
    const { from, to, limit, limitBytes, authors, onRejected, trust, signal } = FETCH_BATCH_OPTIONS.of(options)
    const last = to == null ? undefined : await this.fetch(to, onlyGiven({ authors, trust, signal }))
    const collector = new BlockCollector(this.#context.options.clock, { limitBytes })
    const { blocks } = collector
    const until = last == null ? undefined : last.height + 1
    try {
      for await (const block of toBlocks(
        this.batches({
          from,
          horizon: ANY_HORIZON,
          after: undefined,
          last: undefined,
          until,
          follow: false,
          limit,
          fresh: last == null ? undefined : 'decided',
          node: undefined,
          authors,
          onRejected,
          trust,
          signal
        })
      )) {
        if (!collector.add([block])) {
          break
        }
      }
    } catch (err) {
      throw err instanceof InvalidArgumentError && last != null
        ? new InvalidArgumentError(`fetchBatch: to is the record at height ${last.height}, which comes before from`, {
          cause: err
        })
        : err
    }

    const end = blocks.at(-1)
    if (last != null && end == null) {
      throw new InvalidArgumentError(`fetchBatch: to is the record at height ${last.height}, which comes before from`)
    }
    const isLimited = collector.isFull || blocks.length >= limit
    if (last != null && end?.token !== last.token && (end == null || !isLimited || end.height >= last.height)) {
      throw new RecordNotFoundError(last.token)
    }

    return blocks
  }

  async tail (options: TailOptions): Promise<Tail> {
    const { fresh, trust, signal } = TAIL_OPTIONS.of(options)

    return this.#ask(signal, async signal => this.#readsWith(trust).tail(fresh, signal))
  }

  async heightAt (time: Date | Timestamp | string, options: PositionOptions): Promise<Height> {
    const { fresh, ...wanted } = POSITION_OPTIONS.heightAt.of(options)
    const timestamp = timestampOf(pastTime.needed.check(time, 'heightAt: time'))

    return await this.#resolve(wanted, async (reads, signal) => await reads.heightAt(timestamp, fresh, signal))
  }

  async heightOf (position: From, options: PositionOptions): Promise<Height> {
    const { fresh, ...wanted } = POSITION_OPTIONS.heightOf.of(options)
    const from = place.needed.check(position, 'heightOf: position')
    if (mayBeTime(from)) {
      await this.checkIsHeight(from, wanted.signal)
    }
    if (typeof from === 'number' && wanted.allowTrimmed) {
      return from
    }

    return await this.#resolve(wanted, async (reads, signal) => await reads.heightOf(from, fresh, signal))
  }

  async #resolve (
    { allowTrimmed, trust, signal }: PositionOptions,
    work: (reads: StreamReads, signal: AbortSignal) => Promise<Height>
  ): Promise<Height> {
    try {
      return await this.#ask(signal, async signal => await work(this.#readsWith(trust), signal))
    } catch (err) {
      if (allowTrimmed === true && err instanceof TrimmedError) {
        return err.height
      }
      throw err
    }
  }

  async heightOfBound (position: From, bound: Bound, signal: AbortSignal): Promise<Height> {
    const follow = bound.follow ?? false
    if (mayBeTime(position)) {
      await this.checkIsHeight(position, signal)
    }

    return await this.#ask(
      signal,
      async signal => await this.#readsWith(bound.trust).heightOfBound(position, { follow, fresh: bound.fresh }, signal)
    )
  }

  async hadOnlyControlBlocks (from: Height, to: Height, signal: AbortSignal): Promise<boolean> {
    return await this.#readsWith().hadOnlyControlBlocks(from, to, signal)
  }

  async skipTrimmedSeals (height: Height, signal: AbortSignal | undefined): Promise<Height> {
    const start = await this.heightOf('start', { signal })
    const isSkipped = height < start &&
      await this.#ask(signal, async signal => await this.hadOnlyControlBlocks(height, start, signal))

    return isSkipped ? start : height
  }

  async checkIsHeight (height: Height, signal: AbortSignal | undefined): Promise<void> {
    const isFar = (segment: DescribedSegment | undefined): boolean =>
      height > (segment?.descriptor.baseHeight ?? 0) + HEIGHTS_AHEAD_MAX
    const { proven } = this.#context
    if (!isFar(proven.lastKnown(this.#context.stream))) {
      return
    }
    if (isFar(await this.#ask(signal, async signal => await proven.newest(this.#context, signal)))) {
      throw timeAsHeightError(height, this.#partition.settings.name)
    }
  }

  decided (from: Height, until: Height | undefined, signal: AbortSignal, last?: ReadBatch): AsyncIterable<ReadBatch> {
    return this.#context.calls.iterate(signal, ({ signal }) => this.#readsWith().decided(from, until, signal, last))
  }

  get authors (): PartitionAuthors {
    this.#authors ??= new PartitionAuthors(
      this.#partition,
      trust => this.#readsWith(trust),
      this.#context.options.clock
    )

    return this.#authors
  }

  #readsWith (trust = this.#context.options.trust): StreamReads {
    this.#reads[trust] ??= this.#newReads({ trust })

    return this.#reads[trust]
  }

  #newReads (changes: Partial<ReaderContext>): StreamReads {
    const context = { ...this.#context, ...changes }

    return this.#partition.settings.content === 'records' ? new RecordReads(context) : new StreamReads(context)
  }

  /** Yields the batches of a read, without the records that its option `authors` rejects. */
  #iterate<B extends Divisible<B>> (
    plan: FramesPlan,
    read: (plan: FramesPlan, signal: AbortSignal) => AsyncGenerator<B, void, undefined>
  ): AsyncGenerator<B, void, undefined> {
    if (!hasAuthors(plan)) {
      return this.#context.calls.iterate(plan.signal, ({ signal }) => read(plan, signal))
    }
    const check = this.authors.checkFor(plan)

    return this.#context.calls.iterate(
      plan.signal,
      ({ signal }) => check.batches(read({ ...plan, limit: 0 }, signal), plan, signal)
    )
  }

  #ask<T> (signal: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return askAbout(this.#context, this.#context.stream, signal, work)
  }
}
