/** Reads of one stream: frames from any position, the end, and single blocks. */
import { BlockKind, dataEndOfSeal, firstKeptBy, parseFrame, rangeBelow, startHeightOf } from '../../chain/index.js'
import { pause } from '../../base/deadline.js'
import { InvalidArgumentError, LostRecordsError, NotKnownYetError, TrimmedError } from '../../base/errors.js'
import { VerifiedBatch } from './stream-record.js'
import { BlockCollector } from './block-collector.js'
import { Followers } from './followers.js'
import { resolvePlace, resolveTime, timestampOf } from './place.js'
import { checkOrder } from './read-options.js'
import { placeOf, Reader } from './reader.js'
import { lossBefore } from './resumed-read.js'
import { erasedRanges } from '../../chain/frames/erased-form.js'
import { without } from '../../chain/heights.js'
import type { Height, Recovery, Timestamp } from '../../chain/index.js'
import type { Run } from '../../chain/heights.js'
import type { From } from '../validators.js'
import type { StreamRecord } from './stream-record.js'
import type { ReadBatch } from './survivor-batch.js'
import type { ReadPosition } from './place.js'
import type { FRAMES_OPTIONS, LONG_POLL_OPTIONS } from './read-options.js'
import type { NodePlace, OnExamined, ReaderContext, ReadPlan } from './read-plan.js'

/** the approximate number of control blocks, such as the seal, at the end of a segment */
const CONTROL_BLOCKS = 8
/** A time that is at most this far ahead of the client's clock is waited for, in ms. */
const AHEAD_MS_MAX = 5_000

export interface Tail {
  /** height after the last record of any kind */
  readonly end: Height
  /** token of the last record, even if its data was erased; undefined in a stream without data */
  readonly token?: string
  readonly height?: Height
  readonly timestamp?: Timestamp
}

/** Selects the frames to read. */
export type FramesPlan =
  & Partial<Omit<ReturnType<typeof FRAMES_OPTIONS.of>, 'fresh'>>
  & Pick<ReadPlan, 'fresh' | 'limit'>
  & { readonly follow: boolean }

/** Where a search for a stream's last records ends. */
export interface LastRange extends Pick<ReadPlan, 'until' | 'fresh'> {
  readonly onExamined?: OnExamined | undefined
}

export type PollPlan = Omit<ReturnType<typeof LONG_POLL_OPTIONS.of>, 'signal' | 'trust' | 'authors' | 'onRejected'>

/**
 * the value of the option `horizon` with which a read never fails with a `MissedDeletesError`. It is for readers that
 * keep no state, and so aren't harmed if compaction has dropped tombstones that they haven't seen
 */
export const ANY_HORIZON = Number.MAX_SAFE_INTEGER

export class StreamReads {
  readonly #context: ReaderContext
  readonly #followers: Followers

  constructor (context: ReaderContext) {
    this.#context = context
    this.#followers = new Followers(context)
  }

  async tail (fresh: boolean, signal: AbortSignal): Promise<Tail> {
    const { end, node, recoveries } = await this.#end({ fresh, giveUpMs: this.#context.options.giveUpMs }, signal)
    // The node that has reported the end is also asked for the last block. That block may be in the previous segment,
    // which another node may lack because it is still copying it.
    const last = await this.#lastBelow(end, recoveries, signal, node)

    return last == null ? { end } : { end, token: last.token, height: last.height, timestamp: last.timestamp }
  }

  /** Returns the stream's end, the node that has reported it, and the recoveries before it. */
  async #end (
    plan: Pick<ReadPlan, 'fresh' | 'giveUpMs'>,
    signal: AbortSignal
  ): Promise<{ readonly end: Height, readonly node: string | undefined, readonly recoveries: readonly Recovery[] }> {
    const { proven, router } = this.#context
    let place: NodePlace | undefined
    const end = await placeOf(this.#context, {
      from: { type: 'end' },
      limit: 0,
      waitMs: 0,
      ...plan,
      signal,
      onPlace: reported => {
        place = reported
      }
    })
    const { node, isRecovered = false } = place ?? {}
    const recovered = !isRecovered ? [] : await router.repeat(signal, async signal => {
      const known = proven.lastKnown(this.#context.stream)
      const segment = known != null && known.segment === place?.segment
        ? known
        : await proven.newest(this.#context, signal)
      return await proven.recoveriesBefore(this.#context, segment, signal)
    })

    return { end, node, recoveries: recovered.map(({ recovery }) => recovery) }
  }

  /** Returns the last data block below a height, even if it is erased. */
  async #lastBelow (
    end: Height,
    recoveries: readonly Recovery[],
    signal: AbortSignal,
    node?: string
  ): Promise<StreamRecord | undefined> {
    // The last blocks may be control blocks: look back in growing steps for data.
    for (let count = 1, below = end, kept = 0; below > kept; count *= 8) {
      const { from, to } = rangeBelow(recoveries, below, count)
      const found = await this.#between(
        Math.max(kept, from),
        to,
        batch => [...batch.records()].slice(-1),
        signal,
        { giveUpMs: this.#context.options.giveUpMs, node, withErased: true }
      )
      if (found.all.length > 0) {
        return found.all.at(-1)
      }
      kept = Math.max(kept, found.kept)
      below = from
    }

    return undefined
  }

  /** Adds the token of the last remaining block to a `LostRecordsError`. Returns other errors unchanged. */
  async #completed (err: unknown, signal = new AbortController().signal): Promise<unknown> {
    if (!(err instanceof LostRecordsError) || err.token != null) {
      return err
    }
    const last = await this.#context.proven.recoveries(this.#context, signal)
      .then(async recoveries => await this.#lastBelow(err.cut, recoveries, signal))
      .catch(() => undefined) // Without the token, the caller can still continue from the heights in the error.

    return new LostRecordsError(err.stream, err.recovery, err.cut, err.resumeAt, last?.token)
  }

  /**
   * Returns the height of a position. All reads get their heights from here.
   *
   * @param fresh - how current the end must be: see `wanted` in `ReadConsistencyOptions`
   * @throws {TrimmedError} {@link LostRecordsError} {@link RecordNotFoundError} {@link InvalidArgumentError}
   */
  async heightOf (position: From, fresh: ReadPlan['fresh'], signal: AbortSignal): Promise<Height> {
    try {
      if (typeof position === 'number') {
        await this.#checkHeight(position, signal)
        return position
      }
      if (position instanceof Date) {
        return await this.#heightOfDate(position, fresh, signal)
      }
      return await this.placeOf(position, fresh, signal)
    } catch (err) {
      throw await this.#completed(err, signal)
    }
  }

  /**
   * Like `heightOf`, for a position at which a read begins or ends. If the read doesn't follow the stream, a time in
   * the future is the stream's end. The read itself checks a height, which saves a request: see `resumed-read.ts`.
   */
  async heightOfBound (
    position: From,
    { follow, fresh }: Pick<FramesPlan, 'follow' | 'fresh'>,
    signal: AbortSignal
  ): Promise<Height> {
    if (typeof position === 'number') {
      return position
    }

    return position instanceof Date && !follow
      ? await this.heightAt(timestampOf(position), fresh, signal)
      : await this.heightOf(position, fresh, signal)
  }

  /**
   * Like `heightAt`, for a height that later appends can't change. A time in the future has no such height yet, unless
   * the stream's own time has reached it. Two clocks may differ, so this waits for a time that is only a little ahead.
   */
  async #heightOfDate (date: Date, fresh: ReadPlan['fresh'], signal: AbortSignal): Promise<Height> {
    const { clock } = this.#context.options
    const time = timestampOf(date)
    const aheadMs = (): number => (time - clock.nowMicros()) / 1000
    if (aheadMs() > 0 && time > ((await this.tail(fresh === true, signal)).timestamp ?? 0)) {
      if (aheadMs() > AHEAD_MS_MAX) {
        throw new InvalidArgumentError(
          `The position ${date.toISOString()} is in the future, so it has no height yet. Use end, or an earlier time`
        )
      }
      await pause(clock, Math.max(0, Math.ceil(aheadMs())), signal)
    }

    return await this.heightAt(time, fresh, signal)
  }

  /** @throws {TrimmedError} {@link LostRecordsError} if the seals show that a reader at this height misses records */
  async #checkHeight (height: Height, signal: AbortSignal): Promise<void> {
    const { proven, router, stream } = this.#context
    const { newest, recoveries } = await router.repeat(signal, async signal => {
      const newest = await proven.newest(this.#context, signal)
      return { newest, recoveries: await proven.recoveriesBefore(this.#context, newest, signal) }
    })
    const loss = lossBefore(recoveries.map(({ recovery }) => recovery), height)
    if (loss != null) {
      throw loss
    }
    const start = startHeightOf(newest.descriptor)
    if (height < start && !await this.hadOnlyControlBlocks(height, start, signal)) {
      throw new TrimmedError(stream, start, firstKeptBy(newest.descriptor, newest.segment)!.id)
    }
  }

  /** Returns the height of `start`, `end` or a token. */
  protected async placeOf (position: string, fresh: ReadPlan['fresh'], signal: AbortSignal): Promise<Height> {
    const place = await resolvePlace(this.#context.metadata, this.#context.stream, position, signal)

    return await this.#heightOfPlace(place, position === 'end' && fresh, signal)
  }

  /** Returns the height of the first block that isn't older than the time; the end if there is none. */
  async heightAt (time: Timestamp, fresh: ReadPlan['fresh'], signal: AbortSignal): Promise<Height> {
    const place = await resolveTime(this.#context.metadata, this.#context.stream, time, signal)

    return await this.#heightOfPlace(place, fresh, signal)
  }

  async #heightOfPlace (place: ReadPosition, fresh: ReadPlan['fresh'], signal: AbortSignal): Promise<Height> {
    const { giveUpMs } = this.#context.options

    return await placeOf(this.#context, { ...place, limit: 1, waitMs: 0, fresh, giveUpMs, signal })
  }

  /** Returns the block at a token's position, even if it is erased; undefined if there is none yet. */
  async blockAt (token: string, signal: AbortSignal): Promise<StreamRecord | undefined> {
    const place = await resolvePlace(this.#context.metadata, this.#context.stream, token, signal)
    const [block] = await this.collect({
      ...place,
      limit: 1,
      withErased: true,
      waitMs: 0,
      fresh: false,
      giveUpMs: this.#context.options.giveUpMs,
      signal
    })

    return block
  }

  /**
   * Returns the blocks after the token `after`, or from `start` on if there is no such token. Waits up to `waitMs` for
   * at least one block.
   */
  async collectAfter (
    { after, limit, limitBytes, fresh, waitMs }: PollPlan,
    signal: AbortSignal,
    start: From = 'start'
  ): Promise<StreamRecord[]> {
    const { metadata, stream, options: { clock, giveUpMs } } = this.#context
    const untilMs = clock.nowMs() + waitMs
    const place = await resolvePlace(metadata, stream, after ?? start, signal)
    const collector = new BlockCollector(clock, { limitBytes, mayEndEarly: !fresh })
    const plan = { ...place, isAfter: after != null, limit, fresh, waitMs, giveUpMs, signal }
    const blocks = await this.collect(plan, collector)
    const leftMs = untilMs - clock.nowMs()
    if (blocks.length === 0 && leftMs > 0) {
      // The stream is locked, so the read has returned immediately. Wait anyway, or a caller that polls in a loop would
      // spin.
      await pause(clock, leftMs, signal)
    }

    return blocks
  }

  /** Like `frames`. For a compacted stream, `RecordReads` overrides it to include the records that have survived. */
  batches (plan: FramesPlan, signal: AbortSignal): AsyncGenerator<ReadBatch, void, undefined> {
    return this.frames(plan, signal)
  }

  async *frames (
    { from = 'start', after, last, until: before, follow, limit, fresh, node }: FramesPlan,
    signal: AbortSignal
  ): AsyncGenerator<VerifiedBatch, void, undefined> {
    const until = before == null ? undefined : await this.heightOfBound(before, { follow, fresh }, signal)
    const start = last == null
      ? after ?? from
      : await this.notBefore(from, (await this.#heightOfLast(last, { until, fresh }, signal)).from, until, signal)
    const waitMs = follow ? Number.POSITIVE_INFINITY : 0
    let height: Height | undefined
    const onPlace: ReadPlan['onPlace'] = place => {
      height ??= place.height
    }
    const plan = { isAfter: after != null, until, limit, waitMs, fresh, node, signal, onPlace }
    const isFollower = follow && until == null && limit === 0 && node == null && fresh !== true
    const read = (place: ReadPosition): AsyncGenerator<VerifiedBatch, void, undefined> =>
      isFollower
        ? this.#followers.follow({ ...plan, ...place })
        : new Reader(this.#context, { ...plan, ...place }).batches()
    try {
      const place = await resolvePlace(this.#context.metadata, this.#context.stream, start, signal)
      yield* read(place)
      if (place.from.type === 'block') {
        checkOrder(height, until, 'until')
      }
    } catch (err) {
      if (
        !(err instanceof TrimmedError) || height != null || typeof start !== 'number' ||
        !await this.hadOnlyControlBlocks(start, err.height, signal)
      ) {
        throw await this.#completed(err, signal)
      }
      yield* read(await resolvePlace(this.#context.metadata, this.#context.stream, err.height, signal))
    }
  }

  /**
   * Returns true if the trimmed heights `[from, to)` had only control blocks, such as seals. A reader at `from` has
   * then lost no data.
   */
  async hadOnlyControlBlocks (from: Height, to: Height, signal: AbortSignal): Promise<boolean> {
    const { proven, router, metadata, stream } = this.#context
    for (let at = from; at < to;) {
      const { seal, end } = await router.repeat(signal, async signal => {
        const newest = await proven.newest(this.#context, signal)
        const { segment: { descriptor: { number } }, end } = await proven.containing(this.#context, at, newest, signal)
        if (end === Infinity) {
          throw metadata.unavailable(stream)
        }
        const [seal] = await proven.listSeals(this.#context, number, number + 1, signal)
        return { seal: seal!, end }
      })
      if (at < dataEndOfSeal(parseFrame(seal.frameBytes))) {
        return false
      }
      at = end
    }

    return true
  }

  /**
   * Yields frames that the caller knows to be committed. If a node doesn't have them yet, the read waits for them.
   *
   * @param last - the batch that was read before. If `from` is in the same segment, no lookup is needed
   */
  async *decided (
    from: Height,
    until: Height | undefined,
    signal: AbortSignal,
    last?: ReadBatch
  ): AsyncGenerator<ReadBatch, void, undefined> {
    const isSame = last instanceof VerifiedBatch && last.frames[0]!.height <= from && from < last.commitEnd
    // A client with a zone doesn't stay with the last node, which may be in another zone.
    const node = isSame && this.#context.metadata.zonePreference == null ? last.node : undefined
    const place = isSame
      ? { from: { type: 'height', height: from } as const, segment: last.segment, shards: last.shards, node }
      : await resolvePlace(this.#context.metadata, this.#context.stream, from, signal)
    yield* new Reader(this.#context, {
      ...place,
      until,
      limit: 0,
      waitMs: Number.POSITIVE_INFINITY,
      fresh: undefined,
      signal
    }).batches()
  }

  /**
   * Reads the blocks between two heights, and collects what `pick` selects from them. Trimmed blocks are skipped. In
   * that case, `kept` is the first height that isn't trimmed.
   */
  async #between<T> (
    from: Height,
    until: Height,
    pick: (batch: VerifiedBatch) => readonly T[],
    signal: AbortSignal,
    plan: Pick<ReadPlan, 'giveUpMs' | 'node' | 'withErased'> = {}
  ): Promise<{ readonly all: T[], readonly kept: Height }> {
    for (let kept = 0;;) {
      const start = Math.max(from, kept)
      const all: T[] = []
      if (start >= until) {
        return { all, kept }
      }
      try {
        const place = await resolvePlace(this.#context.metadata, this.#context.stream, start, signal)
        for await (const batch of new Reader(this.#context, {
          ...place,
          until,
          limit: 0,
          waitMs: 0,
          fresh: 'decided',
          ...plan,
          signal
        }).batches()) {
          all.push(...pick(batch))
        }
        return { all, kept }
      } catch (err) {
        if (!(err instanceof TrimmedError) || err.height <= start) {
          throw err
        }
        kept = err.height
      }
    }
  }

  /** Like `#heightOfLast`, but also counts the surviving records in the compacted part of the stream. */
  async heightOfLast (count: number, range: LastRange, signal: AbortSignal): Promise<Height> {
    const { from, missing } = await this.#heightOfLast(count, range, signal)

    return missing === 0 || from === 0
      ? from
      : await this.heightOfEarlier(missing, { ...range, until: Math.min(from, range.until ?? from) }, signal)
  }

  /** Returns where a read with `last` begins, given where it would begin without `from`. @throws as `heightOf` */
  protected async notBefore (
    from: From,
    height: Height,
    until: Height | undefined,
    signal: AbortSignal
  ): Promise<Height> {
    const floor = from === 'start' ? 0 : await this.heightOf(from, undefined, signal)

    return Math.min(Math.max(floor, height), until ?? Infinity)
  }

  /**
   * Returns the height of the record that is `count` records before `until`, in the part of the stream whose segments
   * are deleted. Only a compacted stream has such records.
   */
  protected async heightOfEarlier (
    _count: number,
    { until }: LastRange & { until: Height },
    _signal: AbortSignal
  ): Promise<Height> {
    return until
  }

  /**
   * Returns the height from which a read gets the last `count` data blocks before `until`, or before the end. If the
   * kept segments have fewer data blocks, `missing` is the number of blocks that they lack.
   */
  async #heightOfLast (
    count: number,
    { until, fresh, onExamined }: LastRange,
    signal: AbortSignal
  ): Promise<{ readonly from: Height, readonly missing: number }> {
    const { end, recoveries } = await this.#end({ fresh }, signal)
    const runsOf = (batch: VerifiedBatch): readonly Run[] => {
      onExamined?.(batch.frames.reduce((sum, { length }) => sum + length, 0))
      return dataRuns(batch)
    }
    let from = Math.min(until ?? Infinity, end)
    let missing = count
    for (let back = count, kept = 0; missing > 0 && from > kept; back = Math.max(missing + CONTROL_BLOCKS, 2 * back)) {
      const range = rangeBelow(recoveries, from, back)
      from = Math.max(kept, range.from)
      // The heights of the data blocks are collected as ranges, because there may be too many blocks to keep in memory.
      const found = await this.#between(from, range.to, runsOf, signal)
      for (const run of found.all.reverse()) {
        if (run.to - run.from >= missing) {
          return { from: run.to - missing, missing: 0 }
        }
        missing -= run.to - run.from
      }
      kept = found.kept
      from = Math.max(from, kept)
    }

    return { from, missing }
  }

  /**
   * Adds the blocks that already exist after a segment's seal. If no node can answer now, it doesn't fail, because the
   * caller already has blocks to return.
   */
  async #collectBehind (seal: VerifiedBatch, limit: number, plan: ReadPlan, collector: BlockCollector): Promise<void> {
    const { giveUpMs, fresh, signal } = plan
    const from = { type: 'height', height: seal.to } as const
    try {
      await this.collect({ from, behind: seal, limit, waitMs: 0, fresh, giveUpMs, signal }, collector)
    } catch {
      signal?.throwIfAborted()
    }
  }

  /**
   * Collects the data blocks that a plan selects, until the collector has enough. If the plan waits for new blocks,
   * this returns as soon as it has some blocks and has reached the tail.
   */
  async collect (plan: ReadPlan, collector = new BlockCollector(this.#context.options.clock)): Promise<StreamRecord[]> {
    const { blocks } = collector
    const reader = new Reader(this.#context, { ...plan, endsWith: err => collector.endsWith(err) })
    try {
      for await (const batch of reader.batches()) {
        if (!collector.add(batch.records())) {
          break
        }
        if (plan.waitMs > 0 && blocks.length > 0 && batch.to >= batch.commitEnd) {
          const left = plan.limit === 0 ? 0 : plan.limit - blocks.length
          if (batch.frames.at(-1)?.kind === BlockKind.seal && (plan.limit === 0 || left > 0)) {
            await this.#collectBehind(batch, left, plan, collector)
          }
          break
        }
      }
    } catch (err) {
      if (!(err instanceof NotKnownYetError) || blocks.length === 0) {
        throw await this.#completed(err, plan.signal)
      }
    }

    return blocks
  }
}

/** Returns the heights of a batch's data blocks that aren't erased, as ranges. */
function dataRuns ({ frames, from, to }: VerifiedBatch): Run[] {
  return frames.filter(({ kind }) => kind === BlockKind.data)
    .flatMap(frame =>
      without([{ from: Math.max(frame.height, from), to: Math.min(frame.end, to) }], erasedRanges(frame))
    )
    .filter(run => run.from < run.to)
}
