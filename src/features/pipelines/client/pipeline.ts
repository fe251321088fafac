/**
 * A named process that transforms one stream into another, exactly once. Each written block has the height of its
 * source block plus one as its sequence, under a producer that only this pipeline uses. So the target itself shows the
 * pipeline's progress, and rejects duplicates of any instance. Blocks that were left out are recorded in the pipeline's
 * own stream.
 */
import { Backoff } from '../../../base/backoff.js'
import { AnySignal, unlessAborted } from '../../../base/abort.js'
import { pause, withDeadline } from '../../../base/deadline.js'
import {
  DeadlineError,
  InvalidArgumentError,
  LostBlocksError,
  PipelineStoppedError,
  ProducerForgottenError,
  SequenceGapError,
  SequenceTakenError,
  TrimmedError
} from '../../../base/errors.js'
import { abortSignal, callback, Options, text } from '../../../base/options.js'
import { bytesEqual } from '../../../chain/index.js'
import { place } from '../../../client/validators.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import { bytesFor } from '../../../client/write/block-data.js'
import { checkMapped, copyBetween } from './copied-data.js'
import { ErasureForwarder } from './erasure-forwarder.js'
import { HeldElsewhere, CHECKPOINT_EVERY_MS, PipelineLock } from './pipeline-lock.js'
import { firstKept, horizonOf } from './lineage.js'
import { heightBehind } from './checkpoint.js'
import { IN_FLIGHT_BYTES, IdempotentWriter, writingAs } from './idempotent-writer.js'
import { openPipelineStream } from './own-stream.js'
import { lastSequenceOf } from '../../../client/write/sequence-writer.js'
import type { OptionTable } from '../../../base/options.js'
import type { Height, HeightRange, Sequence } from '../../../chain/index.js'
import type { From } from '../../../client/validators.js'
import type { StreamBlock } from '../../../client/read/block.js'
import type { BlockData } from '../../../client/write/block-data.js'
import type { MapBlock } from './copied-data.js'
import type { PipelineCheckpoint, PipelinePlace } from './checkpoint.js'
import type { IdempotentWriterOptions, TargetContext } from './idempotent-writer.js'
import type { PipedStream, StreamsOfCluster } from './streams.js'

export interface PipeOptions {
  /** the pipeline's name: an existing pipeline continues at its last position */
  readonly name: string
  /**
   * Returns the data to write for a block, or nothing to leave the block out. @default a copy: records stay records,
   * and between a stream of records and one of bytes the value is written; the pipeline stops at a tombstone, which has
   * no value
   */
  readonly map?: MapBlock | undefined
  /** position in the source where a new pipeline begins @default 'start' */
  readonly from?: From | undefined
  /** called regularly with the current position; must not throw */
  readonly onProgress?: ((place: PipelinePlace) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

export const PIPE_OPTIONS = new Options(
  'pipe',
  {
    name: text(100).needed,
    map: callback<MapBlock>(),
    from: place.or('start'),
    onProgress: callback<(place: PipelinePlace) => void>(),
    signal: abortSignal
  } satisfies OptionTable<PipeOptions>
)

export interface PipelineOptions extends Omit<ReturnType<typeof PIPE_OPTIONS.of>, 'signal'> {
  readonly source: PipedStream
  readonly target: PipedStream
  /** of the target */
  readonly context: TargetContext
  /** of the target's cluster */
  readonly streams: StreamsOfCluster
}

/** minimum time between two checkpoints, in ms */
const CHECKPOINT_PAUSE_MS = 1_000
/**
 * number of these pauses between two scans of other writers' blocks in the target: once they are trimmed, it can't be
 * checked that none of them was the pipeline's
 */
const LOOK_PAUSES = 60
/** limit for blocks in flight when a pipeline is stopped, in ms */
const DRAIN_MS = 5_000
/** number of attempts to map and write a block */
const MAP_TRIES = 6

/**
 * Returns true if another instance has written, or the target is temporarily unreachable: the pipeline then reads its
 * position again.
 */
function isPassing (err: unknown): boolean {
  return err instanceof HeldElsewhere || err instanceof SequenceGapError || err instanceof SequenceTakenError ||
    err instanceof ProducerForgottenError || err instanceof LostBlocksError ||
    (err instanceof Error && 'retryable' in err && isRetryable(err))
}

/** Returns where a stream continues after a lost block. @throws any other error */
function afterGap (err: unknown): Height {
  if (err instanceof LostBlocksError) {
    return err.resumeAt
  }
  throw err
}

/** The position from which a pipeline continues. */
interface FoundPlace {
  readonly place: PipelinePlace
  /** the pipeline's last sequence, as the target's master knows it */
  readonly follows: Sequence
}

/** Returns true for a promise of any realm or library. */
function isThenable<T> (value: T | PromiseLike<T>): value is PromiseLike<T> {
  return typeof (value as { then?: unknown } | null | undefined)?.then === 'function'
}

export class Pipeline {
  readonly #options: PipelineOptions
  readonly #map: MapBlock
  readonly #writing: IdempotentWriterOptions
  readonly #run: string

  constructor (options: PipelineOptions) {
    const { source, target, name, context } = options
    if (source.id === target.id) {
      throw new InvalidArgumentError(`pipe: the source and the target are the same stream, ${source.name}`)
    }
    if (source.settings.durability !== 'sync') {
      throw new InvalidArgumentError(
        `pipe: the source must have durability sync, and ${source.name} has ${source.settings.durability}: blocks that it loses could not be removed from ${target.name}`
      )
    }
    this.#options = options
    this.#map = options.map ?? copyBetween(source, target)
    this.#run = context.options.clock.randomHex(16)
    this.#writing = writingAs(name, source.id, target, context)
  }

  /** Runs the pipeline. @param closing - aborts when nothing more may be written */
  async run (signal: AbortSignal, closing: AbortSignal): Promise<void> {
    const { source, target, from, context: { connector: { signer, verify }, options: { clock } } } = this.#options
    const backoff = new Backoff({ firstMs: 50, maxMs: 2_000 })
    // looked up once: keeps its value if the pipeline is deleted meanwhile and starts again
    let begun: Height | undefined
    const start = async (): Promise<{ readonly begun: Height, readonly targetEnd: Height }> => ({
      // blocks that were trimmed before it began don't matter
      begun: from === 'start'
        ? await firstKept(source, signal)
        : begun ??= await source.heightOf(from, { signal }).catch(afterGap),
      targetEnd: (await target.tail({ signal })).end
    })
    const instance = {
      run: this.#run,
      signer,
      verify,
      source: source.id,
      target: target.id,
      resumedAt: async () => await this.#resumedAt(signal),
      start
    }

    for (let isStart = true;; isStart = false) {
      try {
        const lock = await PipelineLock.take(await openPipelineStream(this.#options, signal), instance, isStart, signal)
        const found = lock.checkpoint.doubted
          ? await this.#compare(lock, (await start()).begun, signal)
          : await this.#placeOf(lock.checkpoint, signal)
        if (found.place.upTo <= lock.checkpoint.begun) {
          lock.beginAt(await horizonOf(source, signal))
        }
        await this.#work(lock, found, signal, closing)
        return
      } catch (err) {
        if (signal.aborted) {
          return
        }
        if (!isPassing(err)) {
          throw err
        }
      }
      await backoff.wait(clock, signal).catch(() => {/* stopped: seen above */})
    }
  }

  /** Continues from the target's state until the source has ended or the signal aborts. */
  async #work (
    lock: PipelineLock,
    { place, follows }: FoundPlace,
    signal: AbortSignal,
    closing: AbortSignal
  ): Promise<void> {
    const { source, target, name, context: { options: { clock } } } = this.#options
    const ending = new AnySignal(signal)
    let failure: Error | undefined
    const fail = (err: unknown): void => {
      if (!ending.signal.aborted) {
        failure = err as Error
        ending.abort(failure)
      }
    }
    const writer = new IdempotentWriter(this.#writing, place, follows, fail)
    const unwritten = (): HeightRange[] => [{ from: writer.place.upTo, to: Infinity }]
    const erasures = new ErasureForwarder({ source, target, name, unwritten, clock }, lock.checkpoint)
    const forwarding = erasures.run(ending.signal)
    const checkpointing = this.#keepCheckpointing(lock, writer, erasures, ending.signal).catch(fail)
    let ended: { readonly by: unknown } | undefined

    try {
      const { horizon = 0 } = lock.checkpoint
      for await (const batch of source.batches({ from: place.upTo, horizon, follow: true, signal: ending.signal })) {
        for (const block of batch.blocks()) {
          const written = this.#write(writer, block, ending.signal)
          if (written != null) {
            await unlessAborted(written, ending.signal)
          }
          writer.reached(block.height + 1)
          if (writer.bytes > IN_FLIGHT_BYTES) {
            await unlessAborted(writer.drained(IN_FLIGHT_BYTES), ending.signal)
          }
        }
        writer.reached(batch.to)
        writer.flush()
        await unlessAborted(writer.drained(IN_FLIGHT_BYTES), ending.signal)
      }
      await unlessAborted(writer.drained(), ending.signal)
      await erasures.forwardOrWarn(ending.signal) // the source has ended, so nothing else would
    } catch (err) {
      ended = signal.aborted ? undefined : { by: failure ?? err }
      // the blocks that were already mapped may be written, whatever the reason of the end
      writer.flush()
      await withDeadline(
        clock,
        DRAIN_MS,
        { signal: closing, late: () => new DeadlineError('not written in time') },
        async () => {
          await writer.drained()
        }
      ).catch(() => {/* the next one finds out */})
    } finally {
      ending.abort(new Error('the pipeline has stopped'))
      await Promise.all([checkpointing, forwarding])
      writer.close()
    }
    const limit = new AnySignal(clock.timeout(DRAIN_MS), closing)
    const last = { ...writer.place, ...erasures.state }
    await unlessAborted(lock.write(last, { released: true, signal: limit.signal }), limit.signal).catch(
      () => {/* others notice that it sends no heartbeats */}
    )
    limit.release()
    if (ended != null) {
      throw ended.by
    }
  }

  /**
   * Returns the position after a checkpoint of another peer. The checkpoint itself isn't trusted: blocks that it
   * wrongly reports as done would be missing in the target. So the pipeline continues after its last block there, and
   * processes the blocks again that were left out since.
   *
   * @param begun - where this instance would begin
   */
  async #compare (lock: PipelineLock, begun: Height, signal: AbortSignal): Promise<FoundPlace> {
    const { source, target, name } = this.#options
    const { checkpoint } = lock
    const { end } = await target.tail({ fresh: true, signal })
    const follows = await unlessAborted(lastSequenceOf(this.#writing), signal)
    const { last, targetEnd } = follows === 0
      ? await this.#lastIn({ upTo: 0, last: 0, targetEnd: 0 }, signal)
      : { last: follows, targetEnd: end }
    if (last === 0 && checkpoint.last > 0 && await firstKept(target, signal) > 0) {
      throw new PipelineStoppedError(name, '', `${target.name} has lost what would say how far it was`)
    }
    const first = Math.min(checkpoint.begun, begun)
    // for trimmed blocks the checkpoint is the only information
    const upTo = Math.max(heightBehind(last), first, Math.min(checkpoint.upTo, await firstKept(source, signal)))
    lock.endDoubt(first)

    return { place: { upTo, last, targetEnd: Math.max(targetEnd, end) }, follows }
  }

  async #resumedAt (signal: AbortSignal): Promise<Height> {
    return (await this.#options.target.recoveries({ signal })).at(-1)?.resumeAt ?? 0
  }

  async #placeOf (checkpoint: PipelineCheckpoint, signal: AbortSignal): Promise<FoundPlace> {
    const follows = await unlessAborted(lastSequenceOf(this.#writing), signal)
    // a new pipeline has written nothing; any other may have written after its last checkpoint
    const { last, targetEnd } = follows === 0 && checkpoint.runs > 1
      ? await this.#lastIn(checkpoint, signal)
      : { last: follows, targetEnd: checkpoint.targetEnd }
    // process blocks again that were left out after a block which is no longer in the target
    const upTo = last >= checkpoint.last ? Math.max(heightBehind(last), checkpoint.upTo) : heightBehind(last)

    return { place: { upTo, last, targetEnd }, follows }
  }

  /**
   * Finds the pipeline's last block in the target, after so many other producers have written to it that its master has
   * forgotten the pipeline.
   */
  async #lastIn (
    { last: known, targetEnd: from }: PipelinePlace,
    signal: AbortSignal,
    until?: Height
  ): Promise<Pick<PipelinePlace, 'last' | 'targetEnd'>> {
    const { target, name } = this.#options
    let [last, targetEnd] = [known, from]
    try {
      for await (const { frames, to } of target.frames({ from, until, fresh: true, signal })) {
        for (const frame of frames) {
          if (bytesEqual(frame.producer, this.#writing.producer)) {
            last = Math.max(last, frame.lastSequence)
          }
        }
        targetEnd = to
      }
    } catch (err) {
      if (!(err instanceof TrimmedError)) {
        throw err
      }
      if (known > 0) {
        throw new PipelineStoppedError(name, '', `${target.name} has lost what would say how far it was`, {
          cause: err
        })
      }
      return await this.#lastIn({ upTo: 0, last, targetEnd: err.height }, signal)
    }

    return { last, targetEnd }
  }

  /** Scans the target for the pipeline's last block, and records up to where it has none of its blocks after that. */
  async #look (writer: IdempotentWriter, signal: AbortSignal): Promise<void> {
    const { place } = writer
    if (place.last > 0) {
      const { target } = this.#options
      const { end } = await target.tail({ fresh: true, signal })
      // without new blocks in the source, no write would show that the target has lost some
      const recovery = (await target.recoveries({ signal })).find(({ resumeAt }) => place.targetEnd < resumeAt)
      if (recovery != null) {
        writer.fail(new LostBlocksError(target.id, recovery.id, recovery.cut, recovery.resumeAt))
        return
      }
      const last = await unlessAborted(lastSequenceOf(this.#writing), signal)
      // others may write faster than it reads
      writer.hasSeen(last === 0 ? await this.#lastIn(place, signal, end) : { last, targetEnd: end })
    }
  }

  /** Writes a block; returns a promise only if the caller has to wait. */
  #write (writer: IdempotentWriter, block: StreamBlock, signal: AbortSignal): Promise<void> | undefined {
    const { source, target } = this.#options
    const take = (data: BlockData | null | undefined): void => {
      if (data != null) {
        checkMapped(data, block, source, target)
        writer.write(bytesFor(target.settings.content)(data), block.height + 1)
      }
    }
    try {
      const mapped = this.#map(block)
      if (isThenable(mapped)) {
        return Promise.resolve(mapped).then(take).catch(async (err: unknown) => {
          await this.#tryAgain(take, block, err, signal)
        })
      }
      take(mapped)
      return undefined
    } catch (err) {
      return this.#tryAgain(take, block, err, signal)
    }
  }

  /** Retries a block that can't be mapped. No block is skipped: repeated failures stop the pipeline. */
  async #tryAgain (
    take: (data: BlockData | null | undefined) => void,
    block: StreamBlock,
    first: unknown,
    signal: AbortSignal
  ): Promise<void> {
    const { name, context: { options: { clock } } } = this.#options
    const backoff = new Backoff({ firstMs: 100, maxMs: 5_000 })
    let cause = first
    for (let tries = 1; tries < MAP_TRIES; tries++) {
      await pause(clock, backoff.next(), signal)
      try {
        take(await this.#map(block))
        return
      } catch (err) {
        cause = err
      }
    }

    throw new PipelineStoppedError(name, block.token, String((cause as Error | undefined)?.message ?? cause), { cause })
  }

  /** Writes a checkpoint when the position has changed, and regularly as a heartbeat. @throws {HeldElsewhere} */
  async #keepCheckpointing (
    lock: PipelineLock,
    writer: IdempotentWriter,
    erasures: ErasureForwarder,
    signal: AbortSignal
  ): Promise<void> {
    const { onProgress, context: { options: { clock } } } = this.#options
    let looking: Promise<void> | undefined
    for (let [checkpointedMs, pauses] = [clock.nowMs(), 1];; pauses++) {
      await pause(clock, CHECKPOINT_PAUSE_MS, signal)
      writer.flush() // the next batch of the source may take long
      if (pauses % LOOK_PAUSES === 0) {
        // in parallel: there may be much to read, and an instance without heartbeats loses its lock
        looking ??= this.#look(writer, signal).catch(() => {/* it is looked again soon */}).finally(() => {
          looking = undefined
        })
      }
      const { place } = writer
      if (place.upTo !== lock.checkpoint.upTo || clock.nowMs() - checkpointedMs >= CHECKPOINT_EVERY_MS) {
        await lock.write({ ...place, ...erasures.state }, { signal })
        checkpointedMs = clock.nowMs()
        onProgress?.(place)
      }
    }
  }
}
