/**
 * Transforms one partition of a pipeline's source, so that the target gets each result exactly once.
 *
 * All results are written under a producer that belongs to this pipeline and this source partition. A result's sequence
 * is the height of its source block plus one. So the target itself shows how far the pipeline has got, and it rejects
 * duplicates, whichever instance sends them. The checkpoints in the pipeline's own stream record the lowest height
 * whose result may still be missing in some partition of the target. A new instance continues from there.
 */
import { Cancellation, unlessAborted } from '../../../base/abort.js'
import { pause, withDeadline } from '../../../base/deadline.js'
import {
  DeadlineError,
  ErasedError,
  LostRecordsError,
  PipelineStoppedError,
  ProducerForgottenError,
  SequenceGapError,
  SequenceTakenError,
  StaleCopyError,
  TrimmedError
} from '../../../base/errors.js'
import { inParallel, throwFirstFailure } from '../../../base/in-parallel.js'
import { retry } from '../../../base/retry.js'
import { ownNameOf, wholeNameOf, wholePipelineName } from '../../../chain/index.js'
import { positionAfter } from '../../../client/read/resumed-read.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import { addCopier } from './add-copier.js'
import { heightBehind } from './checkpoint.js'
import { ErasureForwarder } from './erasure-forwarder.js'
import { firstKept, horizonOf } from './lineage.js'
import { openPipelineStream, producerOf } from './own-stream.js'
import { CHECKPOINT_EVERY_MS, HeldElsewhere, OtherSourceError, PipelineLock } from './pipeline-lock.js'
import { TargetLane, UNWRITTEN } from './target-lane.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { shell } from '../../../base/shell.js'
import { describeThrown } from '../../../base/describe-thrown.js'
import type { Clock } from '../../../base/clock.js'
import type { Height, HeightRange } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { From } from '../../../client/validators.js'
import type { PipelineCheckpoint, PipelinePlace } from './checkpoint.js'
import type { Routed, RouteBlock } from './copied-data.js'
import type { AuthorOptions } from '../../../client/authors/author-options.js'

export interface PartitionPipelineOptions extends AuthorOptions {
  /** the name of the part of the pipeline that reads this partition of the source */
  readonly name: string
  readonly source: Partition
  /** true if the pipeline reads no other partition of the source's stream, even if that has or gets further ones */
  readonly readsOnePartition: boolean
  /** the partitions of the target */
  readonly targets: readonly Partition[]
  /**
   * the target's first partition. The pipeline's own stream, which has its checkpoints, is named after this partition
   */
  readonly firstTarget: Partition
  /** Returns the only partition of the target that this pipeline writes to; undefined if it may write to several. */
  readonly onlyTarget: () => number | undefined
  readonly route: RouteBlock
  /** true if the results are signed */
  readonly sign: boolean
  /** where a new pipeline begins */
  readonly from: From
  /** true if the source partition was added after the pipeline had begun. The pipeline then reads it from its start */
  readonly isAdded: boolean
  /**
   * Returns the current end of each partition of the target. A new pipeline has written nothing below these heights.
   */
  readonly targetEnds: () => Promise<readonly Height[]>
  readonly onProgress: (upTo: Height) => void
}

/** maximum bytes in flight to the target */
const IN_FLIGHT_BYTES = 8 * 1024 * 1024
/** the maximum number of the target's partitions that are asked concurrently for the pipeline's last block */
const ASKED_AT_ONCE = 8
/** minimum time between two checkpoints, in ms */
const CHECKPOINT_PAUSE_MS = 1_000
/**
 * At intervals of `LOOK_PAUSES * CHECKPOINT_PAUSE_MS`, the pipeline checks that the target's blocks after the
 * pipeline's last known block are all from other writers. A later search for the pipeline's last block can then skip
 * the checked blocks. The check has to be regular, because blocks can no longer be checked once they are trimmed.
 */
const LOOK_PAUSES = 60
/** how long a pipeline that is stopped waits for its blocks in flight, in ms */
const DRAIN_MS = 5_000
/** number of attempts to map and write a block */
const MAP_TRIES = 6

/**
 * Returns true for an error after which the pipeline reads its position again and continues. That is the case if
 * another instance has written, a recovery has cut off blocks, an erasure has overtaken a result, or a stream is
 * temporarily unreachable.
 */
function isPassing (err: unknown): boolean {
  return err instanceof HeldElsewhere || err instanceof SequenceGapError || err instanceof SequenceTakenError ||
    err instanceof ProducerForgottenError || err instanceof LostRecordsError ||
    err instanceof ErasedError || err instanceof StaleCopyError ||
    (err instanceof Error && 'retryable' in err && isRetryable(err))
}

/**
 * Returns the height at which a stream continues after a recovery, if `err` reports blocks that the recovery has lost.
 *
 * @throws `err` if it is any other error
 */
function afterGap (err: unknown): Height {
  if (err instanceof LostRecordsError) {
    return err.resumeAt
  }
  throw err
}

export class PartitionPipeline {
  readonly #options: PartitionPipelineOptions
  readonly #clock: Clock

  constructor (options: PartitionPipelineOptions) {
    this.#options = options
    this.#clock = options.firstTarget.context.options.clock
  }

  /** Runs until the source has ended, or the signal aborts. @param closing - aborts when nothing more may be written */
  async run (signal: AbortSignal, closing: AbortSignal): Promise<void> {
    const { name, source, readsOnePartition, firstTarget: target, from, isAdded, targetEnds } = this.#options
    const { connector: { signer, verify }, streams } = target.context
    // The height for `from` is looked up only once. If the pipeline's checkpoints are deleted while this instance runs,
    // the instance begins a new pipeline, which must begin at the same height.
    let begun: Height | undefined = isAdded ? 0 : undefined
    // `from: 'start'` means the source's first block that isn't trimmed, because blocks that were trimmed before the
    // pipeline began don't matter.
    const begin = async (): Promise<Height> => {
      if (from === 'start' && !isAdded) {
        return await firstKept(source, signal)
      }
      begun ??= await source.heightOf(from, { signal }).catch(afterGap)
      return begun
    }
    const instance = {
      run: this.#clock.randomHex(16),
      signer,
      verify,
      source: source.id,
      readsOnePartition,
      target: target.id,
      isOvertaken: async (place: PipelinePlace) => await this.#isOvertaken(place, signal),
      start: async () => ({ begun: await begin(), targets: (await targetEnds()).map(end => ({ last: 0, end })) })
    }
    let attempts = 0
    let isInCluster: boolean | undefined
    let readSince: Height | undefined

    await retry(async () => {
      const isStart = attempts++ === 0
      const own = await openPipelineStream({ target, name, streams }, signal)
      const lock = await PipelineLock.take(own, instance, isStart, signal)
      isInCluster ??= await addCopier(target, { source: source.id, name, kind: 'pipeline' }, signal)
      try {
        await new Run({ ...this.#options, isInCluster, readSince }, lock, signal).work(begin, closing)
      } catch (err) {
        if (err instanceof StaleCopyError) {
          readSince = err.readSince
        }
        throw err
      }
    }, { firstMs: 50, maxMs: 2_000, clock: this.#clock, signal, isFinal: err => !isPassing(err) }).catch(
      (err: unknown) => {
        if (!signal.aborted) {
          throw this.#withRemedy(err)
        }
      }
    )
  }

  /** Adds names and a remedy to an error that means that the source lacks the pipeline's next block. */
  #withRemedy (err: unknown): unknown {
    const { source, firstTarget } = this.#options
    const name = wholePipelineName(this.#options.name)
    const failure = `Pipeline ${name} can't continue with ${ownNameOf(source.settings)}`
    const remedy = `run "${shell`catenary pipeline delete ${
      wholeNameOf(firstTarget.settings)
    } ${name}`}", and start it again`
    if (err instanceof TrimmedError && err.stream === source.id) {
      err.message = `${failure}: the records below height ${err.height} were trimmed before it had read them all. ` +
        `To continue without them, ${remedy}`
    } else if (err instanceof OtherSourceError) {
      err.message = `${failure}: ${err.message}. Give this pipeline another name. ` +
        `Or, if the source was removed and created again, ${remedy}`
    }

    return err
  }

  async #isOvertaken ({ targets: places }: PipelinePlace, signal: AbortSignal): Promise<boolean> {
    const written = this.#options.targets.flatMap((target, index) => {
      const { last, end } = places[index] ?? UNWRITTEN
      return last > 0 ? { target, end } : []
    })

    return (await inParallel(
      written,
      ASKED_AT_ONCE,
      async ({ target, end }) => end < ((await target.recoveries({ signal })).at(-1)?.resumeAt ?? 0)
    )).includes(true)
  }
}

interface RunOptions extends PartitionPipelineOptions {
  /** true if the source belongs to the target's cluster, whose nodes then pass its erasures on */
  readonly isInCluster: boolean
  /** the value of the last `StaleCopyError` before this run */
  readonly readSince: Height | undefined
}

/** The work of an instance while it has the lock. */
class Run {
  readonly #options: RunOptions
  readonly #clock: Clock
  readonly #lock: PipelineLock
  /** the checkpoint as it was when this instance took the lock */
  readonly #noted: PipelineCheckpoint
  readonly #stopping: AbortSignal
  readonly #ending: Cancellation
  /**
   * The lanes, each of which writes to one partition of the target, by the partition's number. A lane is usually opened
   * when it gets its first block. `#findPlace` opens some lanes at the start of the run, to find the pipeline's last
   * block in their partitions.
   */
  readonly #lanes = new Map<number, TargetLane>()
  /** all blocks of the source below this height were left out, or given to a lane */
  #reached = 0
  #failure: Error | undefined

  constructor (options: RunOptions, lock: PipelineLock, signal: AbortSignal) {
    this.#options = options
    this.#clock = options.firstTarget.context.options.clock
    this.#lock = lock
    this.#noted = lock.checkpoint
    this.#stopping = signal
    this.#ending = new Cancellation(signal)
  }

  /** @param begin - returns where this instance would begin a new pipeline */
  async work (begin: () => Promise<Height>, closing: AbortSignal): Promise<void> {
    try {
      this.#reached = await this.#findPlace(begin)
      if (this.#reached <= this.#lock.checkpoint.begun) {
        this.#lock.beginAt(await horizonOf(this.#options.source, this.#ending.signal))
      }
      await this.#pipe(closing)
    } finally {
      this.#ending.abort(new Error('the pipeline has stopped'))
      this.#lanes.forEach(({ writer }) => {
        writer.close()
      })
    }
  }

  /**
   * The pipeline's position: the height below which every source block is left out or has its result acknowledged by
   * the target, and the pipeline's last result in each partition of the target.
   */
  get #place (): PipelinePlace {
    const lacking = [...this.#lanes.values()].map(({ writer }) => (writer.firstUnacked ?? Infinity) - 1)
    const targets = this.#options.targets.map((_, index) =>
      this.#lanes.get(index)?.place ?? (this.#noted.doubted ? undefined : this.#noted.targets[index]) ?? UNWRITTEN
    )

    return { upTo: Math.min(this.#reached, ...lacking), targets }
  }

  /**
   * Returns the height from which the run continues. Usually that is the height in the checkpoint. A checkpoint that
   * another peer has written isn't trusted (it is `doubted`), because the result of any block that it wrongly reports
   * as done would be missing in the target. In that case the run continues after the pipeline's last block in each
   * target partition. It then maps the later blocks again, even those that were left out before.
   */
  async #findPlace (begin: () => Promise<Height>): Promise<Height> {
    const { source, targets } = this.#options
    const onlyTarget = targets.length === 1 ? 0 : this.#options.onlyTarget()
    const { doubted, upTo, begun, targets: noted } = this.#noted
    const deciding = [...targets.keys()].filter(index =>
      (noted[index]?.last ?? 0) > 0 || (onlyTarget == null ? doubted : index === onlyTarget)
    )
    const lanes = await inParallel(deciding, ASKED_AT_ONCE, async index => ({ index, lane: await this.#open(index) }))
    const first = doubted ? Math.min(begun, await begin()) : begun
    // Trimmed blocks of the source can't be mapped again. So even a doubted checkpoint is believed if it reports such
    // blocks as done.
    const floor = doubted ? Math.max(first, Math.min(upTo, await firstKept(source, this.#ending.signal))) : first
    if (doubted) {
      this.#lock.endDoubt(first)
    }
    const needs = lanes.map(({ index, lane }) => {
      const { last } = lane.place
      // If the target has lost results that the checkpoint reports as written, the run continues directly after the
      // last result that is left.
      return Math.max(heightBehind(last), doubted || last < (noted[index]?.last ?? 0) ? floor : upTo)
    })

    // `onlyTarget` only holds while the source has as many partitions as the target, and the source may have got more
    // since. Blocks after the checkpoint may then belong in target partitions that weren't examined above. So with
    // several target partitions, the run never continues later than a trusted checkpoint.
    return Math.min(...needs, ...targets.length > 1 && !doubted ? [upTo] : [])
  }

  async #open (index: number): Promise<TargetLane> {
    const { name, source, targets, sign, readSince } = this.#options
    const onFailure = (err: Error): void => {
      this.#fail(err)
    }
    const producer = { ...producerOf(name, source.id), sign, readSince }
    const options = { name, producer, target: targets[index]!, onFailure }
    const lane = await TargetLane.open(
      options,
      this.#noted.targets[index] ?? UNWRITTEN,
      this.#noted,
      this.#ending.signal
    )
    this.#ending.signal.throwIfAborted()
    this.#lanes.set(index, lane)

    return lane
  }

  #fail (err: unknown): void {
    if (!this.#ending.signal.aborted) {
      this.#failure = err as Error
      this.#ending.abort(this.#failure)
    }
  }

  /** Continues until the source has ended or the signal aborts. */
  async #pipe (closing: AbortSignal): Promise<void> {
    const { source, targets, name, authors, onRejected, isInCluster } = this.#options
    const clock = this.#clock
    const lock = this.#lock
    const { signal } = this.#ending
    const unwritten = (): HeightRange[] => [{ from: this.#place.upTo, to: Infinity }]
    const erasures = isInCluster
      ? undefined
      : new ErasureForwarder({ source, targets, name, unwritten, clock }, lock.checkpoint)
    const forwarding = erasures?.run(signal)
    const checkpointing = this.#keepCheckpointing(erasures).catch((err: unknown) => {
      this.#fail(err)
    })
    const windowBytes = IN_FLIGHT_BYTES / (this.#options.onlyTarget() == null ? targets.length : 1)
    let ended: { readonly by: unknown } | undefined

    try {
      const { horizon = 0 } = lock.checkpoint
      const reading = onlyGiven({ from: this.#reached, horizon, follow: true, authors, onRejected, signal })
      for await (const batch of source.batches(reading)) {
        for (const block of batch.records()) {
          const written = this.#write(block, windowBytes)
          if (written != null) {
            await unlessAborted(written, signal)
          }
        }
        this.#reached = positionAfter(batch, this.#reached)
        this.#flush()
      }
      await this.#drained(signal)
      await erasures?.forwardOrWarn(signal) // The source has ended, so this is the last chance to forward erasures.
    } catch (err) {
      ended = this.#stopping.aborted ? undefined : { by: this.#failure ?? err }
      this.#ending.abort(err as Error)
      // Whatever has ended the run, the results of the blocks that were already mapped get `DRAIN_MS` to be written.
      await withDeadline(
        clock,
        DRAIN_MS,
        { signal: closing, late: () => new DeadlineError('not written in time') },
        async signal => {
          await this.#drained(signal)
        }
      ).catch(() => {/* the next run finds out which blocks were written */})
    } finally {
      this.#ending.abort(new Error('the pipeline has stopped'))
      await Promise.all([checkpointing, forwarding])
    }
    const limit = new Cancellation(clock.timeout(DRAIN_MS), closing)
    const last = { ...this.#place, ...erasures?.state }
    await unlessAborted(lock.write(last, { released: true, signal: limit.signal }), limit.signal).catch(
      () => {/* other instances take over when the checkpoints stop */}
    )
    limit.release()
    if (ended != null) {
      throw ended.by
    }
  }

  #flush (): void {
    this.#lanes.forEach(({ writer }) => {
      writer.flush()
    })
  }

  /**
   * Waits until the target has acknowledged the results of all lanes. If one lane fails, it still waits for the others
   * before it throws.
   */
  async #drained (signal: AbortSignal): Promise<void> {
    const results = await Promise.allSettled(
      [...this.#lanes.values()].map(async ({ writer }) => await writer.drained(0, signal))
    )
    throwFirstFailure(results)
  }

  /** Maps and writes a block; returns a promise only if the caller has to wait. */
  #write (block: StreamRecord, windowBytes: number): Promise<void> | undefined {
    try {
      const routed = this.#options.route(block)
      const lane = routed instanceof Promise || routed == null ? undefined : this.#lanes.get(routed.partition)
      if (routed != null && lane == null) {
        return this.#writeSlowly(block, () => routed, windowBytes)
      }
      lane?.writer.switchCodec(block.codec)
      lane?.writer.write((routed as Routed).data, block.height + 1)
      this.#reached = block.height + 1
      return lane != null && lane.writer.bytes > windowBytes ? lane.writer.drained(windowBytes) : undefined
    } catch (err) {
      return this.#writeSlowly(block, () => {
        throw err
      }, windowBytes)
    }
  }

  /**
   * Maps and writes a block, and retries if the map fails. No block is skipped: repeated failures stop the pipeline.
   */
  async #writeSlowly (block: StreamRecord, first: RouteBlock, windowBytes: number): Promise<void> {
    const { name, route } = this.#options
    const { signal } = this.#ending
    let tries = 0
    /** false while a lane is being opened, so that an error of the target isn't retried as an error of the map */
    let isMapping = true
    const lane = await retry(async () => {
      const routeBlock = tries === 0 ? first : route
      tries++
      const routed = await routeBlock(block)
      // After the run has ended, a result isn't written, because the last checkpoint wouldn't include it.
      signal.throwIfAborted()
      if (routed == null) {
        this.#reached = block.height + 1
        return undefined
      }
      isMapping = false
      const lane = this.#lanes.get(routed.partition) ?? await this.#open(routed.partition)
      isMapping = true
      lane.writer.switchCodec(block.codec)
      lane.writer.write(routed.data, block.height + 1)
      this.#reached = block.height + 1
      return lane
    }, { firstMs: 100, maxMs: 5_000, clock: this.#clock, signal, isFinal: () => !isMapping || tries >= MAP_TRIES })
      .catch((cause: unknown) => {
        const reason = describeThrown(cause)
        throw isMapping && !signal.aborted ? new PipelineStoppedError(name, block.token, reason, { cause }) : cause
      })
    await lane?.writer.drained(windowBytes)
  }

  /** Writes a checkpoint when the position has changed, and regularly as a heartbeat. @throws {HeldElsewhere} */
  async #keepCheckpointing (erasures: ErasureForwarder | undefined): Promise<void> {
    const clock = this.#clock
    const lock = this.#lock
    const { signal } = this.#ending
    let looking: Promise<unknown> | undefined
    let checkpointedMs = clock.nowMs()
    for (let pauses = 1;; pauses++) {
      await pause(clock, CHECKPOINT_PAUSE_MS, signal)
      this.#flush() // Buffered results are sent now, because the source's next batch may take long.
      if (pauses % LOOK_PAUSES === 0) {
        // The lanes' check of the target (`look`) runs in the background, because it may have much to read. Waiting for
        // it would delay the checkpoints, and an instance that writes no checkpoints loses its lock.
        looking ??= inParallel([...this.#lanes.values()], 1, async lane => {
          await lane.look(signal).catch((err: unknown) => {
            // Only lost blocks end the run. Any other error is ignored, because the check is repeated soon.
            if (err instanceof LostRecordsError) {
              this.#fail(err)
            }
          })
        }).finally(() => {
          looking = undefined
        })
      }
      const place = this.#place
      if (place.upTo !== lock.checkpoint.upTo || clock.nowMs() - checkpointedMs >= CHECKPOINT_EVERY_MS) {
        await lock.write({ ...place, ...erasures?.state }, { signal })
        checkpointedMs = clock.nowMs()
        this.#options.onProgress(place.upTo)
      }
    }
  }
}
