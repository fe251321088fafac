/**
 * Reads of a stream of records, which may be compacted. The height up to which it is compacted is called the horizon.
 * Below the horizon, the stream's own segments are deleted, and the reads return the records that have survived, from
 * the current generation (see `generation-reader.ts`).
 */
import { RecordNotFoundError, BusyError, CompactedError, MissedDeletesError, TrimmedError } from '../../base/errors.js'
import { lruCache } from '../../base/lru-cache.js'
import { bytesEqual, firstKeptBy, namedBySeal, parseToken, recoveryAround } from '../../chain/index.js'
import { GenerationReader } from './generation-reader.js'
import { timestampOf } from './place.js'
import { ANY_HORIZON, StreamReads } from './stream-reads.js'
import { SurvivorBatch } from './survivor-batch.js'
import { StreamRecord } from './stream-record.js'
import { BlockCollector } from './block-collector.js'
import { countSurvivors } from './verify.js'
import type { Run } from '../../chain/heights.js'
import type { DescribedSegment, Height, SegmentId, Survivor, Timestamp } from '../../chain/index.js'
import type { From } from '../validators.js'
import type { ReaderContext, ReadPlan } from './read-plan.js'
import type { FramesPlan, LastRange, PollPlan, Tail } from './stream-reads.js'
import type { ReadBatch } from './survivor-batch.js'
import type { VerifiedSurvivors } from './verify.js'

/** number of seals that the search for a token's segment reads at a time */
const SEALS_AT_ONCE = 64
/** number of compacted segments whose range of heights is cached */
const SEGMENTS_KEPT = 64

export class RecordReads extends StreamReads {
  readonly #context: ReaderContext
  #generation: GenerationReader | undefined
  readonly #ranges = lruCache<SegmentId, Run>(SEGMENTS_KEPT)

  constructor (context: ReaderContext) {
    super(context)
    this.#context = context
  }

  override async *batches (plan: FramesPlan, signal: AbortSignal): AsyncGenerator<ReadBatch, void, undefined> {
    const { from = 'start', after, last, limit } = plan
    const until = plan.until == null ? undefined : await this.heightOfBound(plan.until, plan, signal)
    let at: From = after ?? from
    if (after == null && last != null) {
      const height = await this.heightOfLast(last, { until, fresh: plan.fresh }, signal)
      at = await this.notBefore(from, height, until, signal)
    } else if (after == null && from === 'start') {
      at = this.#context.kept?.height ?? 0
    }
    let isAfter = after != null
    /**
     * true while a read from `start` has yielded nothing, so that it may still move forward if the stream is trimmed
     */
    let isAtStart = after == null && last == null && from === 'start'
    // `began` is the height up to which the stream was compacted when the reader began (its horizon). A reader that
    // doesn't resume has seen no earlier record, so it can't have missed a delete. For such a reader, `began` is set at
    // the first batch.
    let began = plan.horizon ?? (isAtStart || last != null || from === 0 || from instanceof Date ? undefined : 0)
    let left = limit === 0 ? Infinity : limit
    // The survivors of the last known compaction (its generation) are read without asking whether that is still the
    // latest one. If a later compaction has replaced them, the read fails with a `TrimmedError`, which is handled
    // below.
    let known = !isAtStart && typeof at === 'number' && at >= (this.#context.kept?.height ?? 0) &&
        at < (this.#generation?.horizon.height ?? 0)
      ? this.#generation
      : undefined

    while (true) {
      try {
        const rest = { ...plan, last: undefined, until, limit: left === Infinity ? 0 : left }
        const batches: AsyncIterable<ReadBatch> = known == null
          ? this.frames({ ...rest, ...isAfter ? { after } : { after: undefined, from: at } }, signal)
          : this.#survivors(known, at as Height, { until, began }, signal)
        for await (const whole of batches) {
          const batch = left !== Infinity && whole instanceof SurvivorBatch ? whole.first(left) : whole
          began ??= known?.horizon.height ?? 0
          at = batch.to
          isAfter = false
          isAtStart = false
          left -= left === Infinity ? 0 : batch.count
          yield batch
          if (left === 0 && known != null) {
            return
          }
        }
        if (known == null || (until ?? Infinity) <= known.horizon.height) {
          return
        }
        known = undefined
      } catch (err) {
        if (!(err instanceof TrimmedError || (err instanceof RecordNotFoundError && isToken(at)))) {
          throw err
        }
        const { generation, start } = await this.#after(err, signal)
        if (isAtStart) {
          at = Math.max(at as Height, start.height)
        } else if (typeof at === 'number' && at < start.height) {
          if (!await this.#maySkip(at, start.height, signal)) {
            throw err instanceof TrimmedError && err.stream === start.stream && generation == null ? err : start
          }
          at = start.height
        } else if (generation == null && typeof at !== 'number') {
          throw err
        } else if (typeof at !== 'number') {
          at = await this.#heightInGeneration(at, err, signal) + Number(isAfter)
          isAfter = false
        }
        known = generation != null && at < generation.horizon.height ? generation : undefined
      }
    }
  }

  override async *decided (
    from: Height,
    until: Height | undefined,
    signal: AbortSignal,
    last?: ReadBatch
  ): AsyncGenerator<ReadBatch, void, undefined> {
    let at = from
    try {
      if (from >= (this.#generation?.horizon.height ?? 0)) {
        for await (const batch of super.decided(from, until, signal, last)) {
          at = batch.to
          yield batch
        }
      }
      if (at >= (this.#generation?.horizon.height ?? 0)) {
        return
      }
    } catch (err) {
      if (!(err instanceof TrimmedError)) {
        throw err
      }
    }
    if (at < (until ?? Infinity)) {
      yield* this.batches({ from: at, until, follow: true, limit: 0, fresh: undefined, horizon: ANY_HORIZON }, signal)
    }
  }

  override async collectAfter (plan: PollPlan, signal: AbortSignal): Promise<StreamRecord[]> {
    try {
      return await super.collectAfter(plan, signal, this.#context.kept?.height ?? 0)
    } catch (err) {
      if (!(err instanceof TrimmedError || (err instanceof RecordNotFoundError && plan.after != null))) {
        throw err
      }
    }
    const { limitBytes, fresh } = plan
    const collector = new BlockCollector(this.#context.options.clock, { limitBytes, mayEndEarly: !fresh })
    const { blocks } = collector
    let to: Height | undefined
    try {
      for await (const batch of this.batches({ ...plan, follow: false }, signal)) {
        to = batch.to
        if (!collector.add(batch.records())) {
          break
        }
      }
    } catch (err) {
      if (!collector.endsWith(err)) {
        throw err
      }
    }

    return blocks.length > 0 || plan.waitMs === 0
      ? blocks
      : await super.collectAfter(to == null ? plan : { ...plan, after: undefined }, signal, to)
  }

  override async tail (fresh: boolean, signal: AbortSignal): Promise<Tail> {
    const tail = await super.tail(fresh, signal)
    const [last] = tail.token != null || tail.end === 0 ? [] : await this.#lastSurvivors(tail.end, 1, signal)

    return last == null ? tail : { ...tail, token: last.token, height: last.height, timestamp: last.timestamp }
  }

  protected override async placeOf (position: string, fresh: ReadPlan['fresh'], signal: AbortSignal): Promise<Height> {
    try {
      const height = await super.placeOf(position, fresh, signal)

      return position === 'start' && height > 0 ? (await this.generation(signal))?.compacted.start ?? height : height
    } catch (err) {
      if (!(err instanceof TrimmedError || (err instanceof RecordNotFoundError && isToken(position)))) {
        throw err
      }
      const { generation, start } = await this.#after(err, signal)
      if (position === 'start') {
        return start.height
      }
      if (generation == null) {
        throw err
      }
      return await this.#heightInGeneration(position, err, signal)
    }
  }

  override async heightAt (time: Timestamp, fresh: ReadPlan['fresh'], signal: AbortSignal): Promise<Height> {
    return await super.heightAt(time, fresh, signal).catch(async (err: unknown) => {
      if (!(err instanceof TrimmedError) || (await this.#after(err, signal)).generation == null) {
        throw err
      }
      return await this.#inGeneration(
        async generation => await generation?.heightAt(time, signal) ?? err.height,
        signal
      )
    })
  }

  /** @throws {CompactedError} if a compaction has removed the block */
  override async blockAt (token: string, signal: AbortSignal): Promise<StreamRecord | undefined> {
    return await super.blockAt(token, signal).catch(async (err: unknown) => {
      if (!(err instanceof TrimmedError || err instanceof RecordNotFoundError)) {
        throw err
      }
      await this.#after(err, signal)
      const survivor = await this.#survivorOf(token, err, signal)

      return StreamRecord.of(survivor, this.#context.proven.lastKnown(this.#context.stream)?.descriptorBytes)
    })
  }

  /**
   * Returns a reader of the survivors of the stream's latest compaction; undefined if the stream was never compacted.
   */
  async generation (signal: AbortSignal): Promise<GenerationReader | undefined> {
    return this.#generationOf(await this.#context.proven.newest(this.#context, signal))
  }

  /**
   * Verifies and counts all survivors of the latest compaction. Returns undefined if the stream was never compacted.
   */
  async verifySurvivors (signal: AbortSignal): Promise<VerifiedSurvivors | undefined> {
    await this.generation(signal)

    return await this.#inGeneration(
      async generation =>
        generation && await countSurvivors(generation.compacted, generation.parts(0, Infinity, signal)),
      signal
    )
  }

  protected override async heightOfEarlier (
    count: number,
    { until, onExamined }: LastRange & { until: Height },
    signal: AbortSignal
  ): Promise<Height> {
    const survivors = await this.#lastSurvivors(until, count, signal)
    onExamined?.(survivors.reduce((sum, { data }) => sum + data.length, 0))

    return survivors[0]?.height ?? until
  }

  async #lastSurvivors (below: Height, count: number, signal: AbortSignal): Promise<Survivor[]> {
    await this.generation(signal)

    return await this.#inGeneration(async generation => await generation?.lastBelow(below, count, signal) ?? [], signal)
  }

  /** @throws {MissedDeletesError} {@link TrimmedError} */
  #survivors (
    generation: GenerationReader,
    from: Height,
    { until = Infinity, began = Infinity }: { readonly until: Height | undefined, readonly began: Height | undefined },
    signal: AbortSignal
  ): AsyncIterable<SurvivorBatch> {
    const { compacted: { start, deletesEnd }, horizon } = generation
    if (from < start) {
      throw new TrimmedError(this.#context.stream, start, horizon.id)
    }
    if (deletesEnd > Math.max(began, from)) {
      throw new MissedDeletesError(this.#context.stream, from)
    }

    return generation.batches(from, until, signal)
  }

  /**
   * Call this after a read has reported missing blocks, in the stream or in the companion stream that holds its
   * survivors. It proves the stream's newest descriptor, which shows how far the stream is trimmed or compacted. In the
   * result, `generation` reads the latest compaction's survivors, and `start` is the error to throw for positions
   * before the start of the stream.
   */
  async #after (
    err: Error,
    signal: AbortSignal
  ): Promise<{ readonly generation: GenerationReader | undefined, readonly start: TrimmedError }> {
    const { proven, router, stream } = this.#context

    return await router.repeat(signal, async signal => {
      const newest = await proven.newest(this.#context, signal)
      const kept = firstKeptBy(newest.descriptor, newest.segment) ?? { height: 0, id: stream }
      const generation = this.#generationOf(newest)
      if (
        err instanceof TrimmedError &&
        (err.stream === stream ? kept.height : generation?.compacted.planHeight ?? Infinity) < err.height
      ) {
        throw new BusyError(`No seal of stream ${stream} explains yet why ${err.stream} starts at height ${err.height}`)
      }

      return { generation, start: new TrimmedError(stream, generation?.compacted.start ?? kept.height, kept.id) }
    })
  }

  /**
   * Returns true if a read may skip the trimmed heights `[from, to)`. They must have had no records, and no recovery
   * may have lost the block before them, because the read would then hide that loss from its caller.
   */
  async #maySkip (from: Height, to: Height, signal: AbortSignal): Promise<boolean> {
    const { proven, router } = this.#context
    const recoveries = await router.repeat(signal, async signal => await proven.recoveries(this.#context, signal))

    return recoveryAround(recoveries, from) == null && await this.hadOnlyControlBlocks(from, to, signal)
  }

  #generationOf (newest: DescribedSegment): GenerationReader | undefined {
    const { compacted } = newest.descriptor
    if (compacted == null) {
      this.#generation = undefined
    } else if (
      this.#generation == null || !bytesEqual(this.#generation.compacted.manifestHash, compacted.manifestHash)
    ) {
      this.#generation = new GenerationReader(this.#context, newest)
    }

    return this.#generation
  }

  /**
   * Runs `work` with the reader of the last known compaction's survivors. If a later compaction replaces these
   * survivors meanwhile, it runs `work` again with the new reader.
   */
  async #inGeneration<T> (
    work: (generation: GenerationReader | undefined) => Promise<T>,
    signal: AbortSignal
  ): Promise<T> {
    while (true) {
      try {
        return await work(this.#generation)
      } catch (err) {
        if (!(err instanceof TrimmedError) || err.stream === this.#context.stream) {
          throw err
        }
        await this.#after(err, signal)
      }
    }
  }

  /**
   * Returns the height of a token or a time in the compacted part of the stream.
   *
   * @param missing - the error to throw if the position isn't in the compacted part
   */
  async #heightInGeneration (position: string | Date, missing: Error, signal: AbortSignal): Promise<Height> {
    return typeof position === 'string'
      ? (await this.#survivorOf(position, missing, signal)).height
      : await this.#inGeneration(
        async generation => await generation?.heightAt(timestampOf(position), signal) ?? Promise.reject(missing),
        signal
      )
  }

  async #survivorOf (token: string, missing: Error, signal: AbortSignal): Promise<Survivor> {
    const { stream } = this.#context
    const { block: hash } = parseToken(token)

    return await this.#inGeneration(async generation => {
      const range = generation && await this.#rangeOf(token.slice(0, token.indexOf('.')), generation, signal)
      if (generation == null || range == null || range.to > generation.horizon.height) {
        throw missing
      }
      for await (const { survivors } of generation.batches(range.from, range.to, signal)) {
        const found = survivors.find(survivor => bytesEqual(survivor.hash, hash))
        if (found != null) {
          return found
        }
      }
      const { compacted: { start }, horizon } = generation
      throw range.from < start ? new TrimmedError(stream, start, horizon.id) : new CompactedError(stream, range.from)
    }, signal)
  }

  /**
   * Returns the range of heights of a segment that was compacted. The segment is deleted, so this searches the seals
   * for it, the newest first.
   */
  async #rangeOf (segment: SegmentId, { horizon }: GenerationReader, signal: AbortSignal): Promise<Run | undefined> {
    const { proven, router, stream } = this.#context
    for (let to = horizon.number; to > 0 && !this.#ranges.has(segment); to -= SEALS_AT_ONCE) {
      // One more seal is read, because a segment's first height is in the seal of the segment before it.
      const first = Math.max(0, to - SEALS_AT_ONCE - 1)
      const seals = await router.repeat(
        signal,
        async signal => await proven.listSeals(this.#context, first, to, signal)
      )
      const index = seals.findIndex(({ certificate }) => certificate.segment === segment)
      if (index > 0 || (index === 0 && first === 0)) {
        const from = index === 0 ? 0 : namedBySeal(stream, seals[index - 1]!.frameBytes)!.descriptor.baseHeight
        this.#ranges.set(segment, { from, to: seals[index]!.certificate.end })
      }
    }

    return this.#ranges.get(segment)
  }
}

function isToken (position: From): boolean {
  return typeof position === 'string' && position.includes('.')
}
