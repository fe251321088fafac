import { CatenaryError, StreamNotFoundError } from '../../../base/errors.js'
import { abortSignal, callback, objectWith, Options, text } from '../../../base/options.js'
import { idToHash, pipelineStreamName } from '../../../chain/index.js'
import { CALL_OPTIONS } from '../../../client/options.js'
import { SILENT_MS } from './pipeline-lock.js'
import { checkLineage } from './lineage.js'
import { decodePipelineCheckpoint } from './checkpoint.js'
import { DEAD_LETTERS_RUN } from './own-stream.js'
import type { Clock } from '../../../base/clock.js'
import type { OptionTable } from '../../../base/options.js'
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'
import type { CallOptions } from '../../../client/options.js'
import type { LineageReport } from './lineage.js'
import type { PipelineCheckpoint } from './checkpoint.js'
import type { MapBlock } from './copied-data.js'
import type { PipedStream } from './streams.js'
import type { Partition, PartitionContext } from '../../../client/partition.js'

/** A pipeline's state at its last checkpoint. */
export interface PipelineReport {
  readonly name: string
  /** id of the stream that it reads */
  readonly source: StreamId
  /** height in the source below which all blocks are done */
  readonly upTo: Height
  /** end of the source; undefined if that isn't a stream of this cluster */
  readonly end?: Height
  /** number of the source's blocks from `upTo` to `end` */
  readonly lag?: number
  /** false if it was stopped, or hasn't written a checkpoint for so long that another instance may take over */
  readonly isRunning: boolean
  /** true if a group copies its dead letters this way. Then nothing runs, and `upTo` stays 0 @default false */
  readonly isDeadLetters?: boolean
  /** peer id of the current or last instance */
  readonly peer: string
  /** number of starts and changes of the instance */
  readonly runs: number
  /**
   * number of the source's due erasures that it hasn't requested in the target yet; more than 0 for long if it lacks
   * the permission `erase` there
   */
  readonly openErasures: number
  /** microseconds since 1970 */
  readonly notedAt: Timestamp
}

interface VerifyPipelineOptions {
  /** the stream that it reads, if that is in another cluster */
  readonly source?: PipedStream | undefined
  /** the pipeline's `map`, which is called again to verify the data and the omitted blocks */
  readonly map?: MapBlock | undefined
  readonly signal?: AbortSignal | undefined
}

const VERIFY_OPTIONS = new Options(
  'pipeline.verify',
  {
    source: objectWith<PipedStream>('a stream', 'id', 'stream'),
    map: callback<MapBlock>(),
    signal: abortSignal
  } satisfies OptionTable<VerifyPipelineOptions>
)
const pipelineName = text(100).needed

/** The part of a pipeline that reads one partition and writes to one. */
export class PairHandle {
  readonly name: string
  readonly #target: Pick<PartitionContext, 'streams' | 'command'> & {
    readonly target: Partition,
    readonly clock: Clock
  }

  constructor (target: Partition, name: string) {
    const { streams, command, options: { clock } } = target.context
    this.name = pipelineName.check(name, 'pipeline: name')
    this.#target = { target, streams, clock, command }
  }

  /** Returns the state at its last checkpoint. @throws {StreamNotFoundError} if it doesn't exist */
  async info (options?: CallOptions): Promise<PipelineReport> {
    const { signal } = CALL_OPTIONS.info.of(options)
    const { clock } = this.#target
    const { checkpoint, notedAt } = await this.#last(signal)
    const { source, upTo, peer, runs, openErasures, released } = checkpoint
    const behind = await this.#source(checkpoint, signal).then(async stream => {
      const { end } = await stream.tail({ signal })
      return { end, lag: await stream.countBetween(upTo, end, { signal }) }
    }).catch(
      (err: unknown) => {
        if (err instanceof CatenaryError) {
          return undefined
        }
        throw err
      }
    )
    const isRunning = !released && clock.nowMicros() - notedAt < SILENT_MS * 1000

    return {
      name: this.name,
      source,
      upTo,
      ...behind,
      isRunning,
      ...checkpoint.run === DEAD_LETTERS_RUN ? { isDeadLetters: true } : {},
      peer,
      runs,
      openErasures,
      notedAt
    }
  }

  /**
   * Verifies with both chains that each block that the pipeline has written was created from one block of its source,
   * in order and without duplicates.
   *
   * @throws {BrokenChainError} naming the first invalid block
   */
  async verify (options?: VerifyPipelineOptions): Promise<LineageReport> {
    const { source, map, signal } = VERIFY_OPTIONS.of(options)
    const { checkpoint } = await this.#last(signal)

    return await checkLineage({
      source: source ?? await this.#source(checkpoint, signal),
      target: this.#target.target,
      name: this.name,
      map,
      begun: checkpoint.begun,
      upTo: checkpoint.upTo,
      signal
    })
  }

  /**
   * Deletes the pipeline's checkpoints; its blocks stay in the target. Stop the pipeline before: a running one starts
   * again after its last block.
   */
  async delete (options?: CallOptions): Promise<void> {
    const { signal } = CALL_OPTIONS.delete.of(options)
    const { id } = await this.#own(signal)
    await this.#target.command({ streamRemoved: { streamId: idToHash(id), graceMs: 0 } }, signal)
  }

  /**
   * Opens the pipeline's own stream by its name, and checks that it belongs to this target: the name may have been
   * reused after the target was removed.
   */
  async #own (signal: AbortSignal | undefined): Promise<PipedStream> {
    const { target, streams } = this.#target
    const own = pipelineStreamName(target.name, this.name)
    const [{ id }, found] = await Promise.all([
      streams.openPartition(target.name, { signal }),
      streams.openPartition(own, { signal })
    ])
    if (id !== target.id) {
      throw new StreamNotFoundError(own)
    }

    return found
  }

  async #source ({ source }: PipelineCheckpoint, signal: AbortSignal | undefined): Promise<PipedStream> {
    return await this.#target.streams.openPartition(source, { signal })
  }

  async #last (
    signal: AbortSignal | undefined
  ): Promise<{ readonly checkpoint: PipelineCheckpoint, readonly notedAt: Timestamp }> {
    const own = await this.#own(signal)
    const { token } = await own.tail({ signal })
    if (token == null) {
      throw new StreamNotFoundError(own.name)
    }
    const { data, timestamp } = await own.fetch(token, { signal })

    return { checkpoint: decodePipelineCheckpoint(data), notedAt: timestamp }
  }
}
