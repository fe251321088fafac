/**
 * A named process that transforms one stream into another: one `PartitionPipeline` for each partition of the source.
 */
import { Cancellation } from '../../../base/abort.js'
import { pause } from '../../../base/deadline.js'
import { InvalidArgumentError, StreamNotFoundError } from '../../../base/errors.js'
import { abortSignal, callback, flag, Options, text } from '../../../base/options.js'
import { decodeGenesis, pairName, pipelineStreamName, wholePipelineName } from '../../../chain/index.js'
import { fenceOf, firstCountOf } from '../../../client/partitions/partitions.js'
import { isHeights, position } from '../../../client/partitions/position.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import { routeInto } from './copied-data.js'
import { PartitionPipeline } from './partition-pipeline.js'
import { PartHandle } from './pipeline-handle.js'
import { retry } from '../../../base/retry.js'
import { AUTHOR_TABLE } from '../../../client/authors/author-options.js'
import { mustSign } from '../../../client/authors/signing.js'
import type { Height } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Partitions } from '../../../client/partitions/partitions.js'
import type { ExactPosition, Place, Position } from '../../../client/partitions/position.js'
import type { MapRecord } from './copied-data.js'
import type { From } from '../../../client/validators.js'
import type { RecordInput } from '../../../client/write/record-input.js'
import type { AuthorOptions } from '../../../client/authors/author-options.js'
import type { SignOption } from '../../../client/authors/signing.js'

/** how often a pipeline looks for added partitions, in ms */
const LOOK_EVERY_MS = 2_000
/**
 * A fence marks the point in each partition at which the source got more partitions. The pipeline of a partition waits
 * at its fence until the pipelines of the other partitions have reached theirs. Meanwhile, it reads their checkpoints
 * at this interval, in ms.
 */
const FENCE_LOOK_MS = 500

export interface PipeOptions<V = unknown, Data = RecordInput> extends SignOption, AuthorOptions {
  /** The pipeline's name. If a pipeline with this name exists, it continues from its last position. */
  readonly name: string
  /**
   * Returns the data to write for a record, or nothing to leave the record out.
   *
   * Without a map, the pipeline copies each record, into the same partition if both streams have the same number of
   * partitions. If only one of the streams has records, a record's value corresponds to a record's data in the other
   * stream. A tombstone has no value, so copying one into a stream of bytes stops the pipeline.
   *
   * @default a copy
   */
  readonly map?: MapRecord<V, Data>
  /** position in the source where a new pipeline begins @default 'start' */
  readonly from?: Position
  /** called regularly with the position in the source below which all records are done; must not throw */
  readonly onProgress?: ((position: ExactPosition) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

export const PIPE_OPTIONS = new Options('pipe', {
  name: text(95).needed,
  map: callback<MapRecord>().notUndefined('copy all records as they are'),
  from: position.or('start').notUndefined('begin with the oldest record'),
  sign: flag,
  ...AUTHOR_TABLE,
  onProgress: callback<(position: ExactPosition) => void>(),
  signal: abortSignal
})

export class Pipeline {
  readonly #source: Partitions
  readonly #target: Partitions
  readonly #sign: boolean
  readonly #options: ReturnType<typeof PIPE_OPTIONS.of>
  /** for each partition of the source whose pipeline was started, the height below which all blocks are done */
  readonly #places: Array<Height | undefined> = []
  /**
   * The waits at the source's fences (the points at which it got more partitions), by the new number of partitions. All
   * partitions share each wait.
   */
  readonly #barriers = new Map<number, Promise<void>>()
  /** the number of partitions that the source had when the pipeline began */
  #firstCount = 1
  #targetEnds: Promise<Height[]> | undefined

  constructor (source: Partitions, target: Partitions, options: PipeOptions) {
    this.#source = source
    this.#target = target
    this.#options = PIPE_OPTIONS.of(options)
    this.#sign = mustSign(this.#options, target.first.settings)
    const { name } = this.#options
    if (wholePipelineName(name) !== name) {
      throw new InvalidArgumentError(
        `pipe: the name ${name} is reserved for a partition of the pipeline ${
          wholePipelineName(name)
        }. Choose one that doesn't end in @ and a number`
      )
    }
    this.#checkApart()
    const { name: sourceName, settings: { durability } } = source.first
    if (durability !== 'sync') {
      throw new InvalidArgumentError(
        `pipe: the source must have durability sync, and ${sourceName} has ${durability}: records that it loses could not be removed from ${target.first.name}`
      )
    }
  }

  /** @throws {InvalidArgumentError} if the pipeline would read its own results, and so never end */
  #checkApart (): void {
    const written = new Set(this.#target.all.map(({ id }) => id))
    const both = this.#source.all.find(({ id }) => written.has(id))
    if (both != null) {
      throw new InvalidArgumentError(`pipe: the source and the target are the same stream, ${both.name}`)
    }
  }

  /** Resolves when all partitions of the source have ended, or the signal aborts. */
  async run (): Promise<void> {
    await this.#target.context.calls.run(undefined, async closing => await this.#run(closing))
  }

  /** @param closing - aborts when nothing more may be written */
  async #run (closing: AbortSignal): Promise<void> {
    const { signal: given } = this.#options
    const ending = new Cancellation(given, closing)
    const { signal } = ending
    const running = new Set<Promise<void>>()
    let idle: Cancellation | undefined
    let failure: { readonly err: unknown } | undefined
    const fail = (err: unknown): void => {
      failure ??= signal.aborted ? undefined : { err }
      ending.abort(err as Error)
    }

    try {
      const from = await retry(async () => await this.#start(signal), {
        maxMs: LOOK_EVERY_MS,
        clock: this.#source.context.options.clock,
        signal,
        isFinal: err => !isRetryable(err)
      })
      do {
        while (this.#places.length < this.#source.count) {
          const part = this.#runPartition(this.#places.push(undefined) - 1, from, signal, closing).catch(fail).finally(
            () => {
              if (running.delete(part) && running.size === 0) {
                idle?.abort(new Error('all partitions have ended'))
              }
            }
          )
          running.add(part)
        }
        idle = new Cancellation(signal)
        await pause(this.#source.context.options.clock, LOOK_EVERY_MS, idle.signal).catch(() => {/* ends early */})
        idle.release()
        await this.#source.refresh(signal).catch(rethrowUnlessRetryable)
      } while (!signal.aborted && (running.size > 0 || this.#places.length < this.#source.count))
    } catch (err) {
      fail(err)
    }
    await Promise.all(running)
    ending.release()
    if (failure != null) {
      throw failure.err
    }
  }

  /** Returns where a new pipeline begins in the partitions that the source had at the pipeline's first run. */
  async #start (signal: AbortSignal): Promise<Place> {
    const { name, from } = this.#options
    await Promise.all([this.#source.refresh(signal), this.#target.refresh(signal)])
    this.#checkApart()
    const { first } = this.#target
    const own = await first.context.streams.openPartition(pipelineStreamName(first.name, name), { signal })
      .catch((err: unknown) => {
        if (!(err instanceof StreamNotFoundError)) {
          throw err
        }
      })
    const begunAt = own?.genesis == null ? undefined : decodeGenesis(own.genesis).createdAt
    this.#firstCount =
      this.#source.all.filter(({ genesis }, index) =>
        index === 0 || begunAt == null || genesis == null || decodeGenesis(genesis).createdAt < begunAt
      ).length
    if (begunAt != null && this.#source.count === 1 && typeof from === 'string' && from !== 'end') {
      return from // If `from` is a token, its height is looked up later, and only if the pipeline has no checkpoint.
    }
    if (begunAt != null && (from === 'end' || from instanceof Date)) {
      return new Date(Math.min(from === 'end' ? Infinity : +from, begunAt / 1000))
    }

    // A pipeline that has begun ignores `from`, which may be trimmed by now.
    return from === 'start' ? from : await this.#source.heightsOf(from, { allowTrimmed: begunAt != null, signal })
  }

  async #runPartition (index: number, from: Place, signal: AbortSignal, closing: AbortSignal): Promise<void> {
    const { name, map, authors, onRejected, onProgress } = this.#options
    const { all: targets, count, first } = this.#target
    const source = this.#source.at(index)
    const route = routeInto(source, first, count, map, { source: this.#source.schema, target: this.#target.type })
    const keepsPartition = map == null && (first.settings.placedKeys !== true || source.settings.placedKeys === true)
    let passed = this.#source.isFixed ? Infinity : firstCountOf(this.#source.first)

    await new PartitionPipeline({
      name: pairName(name, index),
      source,
      readsOnePartition: this.#source.isFixed,
      targets,
      firstTarget: first,
      sign: this.#sign,
      authors,
      onRejected,
      onlyTarget: () => keepsPartition && this.#source.counts.every(each => each === count) ? index : undefined,
      route: block =>
        block.partitions <= passed ? route(block) : this.#passFence(block.partitions, signal).then(async () => {
          passed = block.partitions
          return await route(block)
        }),
      from: startOfPartition(from, index),
      isAdded: index >= this.#firstCount,
      targetEnds: async () => await this.#endsOfTarget(signal),
      onProgress: upTo => {
        this.#places[index] = upTo
        onProgress?.(this.#source.positionOf(this.#places))
      }
    }).run(signal, closing)
  }

  /**
   * Returns the end of each partition of the target. Concurrent callers share one answer, which may be slightly
   * outdated. That is safe, because a height that is too low only makes a later search for the pipeline's last block
   * longer.
   */
  async #endsOfTarget (signal: AbortSignal): Promise<Height[]> {
    this.#targetEnds ??= this.#target.each(async partition => (await partition.tail({ signal })).end).finally(() => {
      this.#targetEnds = undefined
    })
    return await this.#targetEnds
  }

  /**
   * Resolves when the pipeline has processed everything that the source got before it had `count` partitions. Waiting
   * for this keeps the order of a key that has moved to another partition.
   */
  async #passFence (count: number, signal: AbortSignal): Promise<void> {
    if (this.#source.count < count) {
      await this.#source.refresh(signal, count)
    }
    const waiting = this.#barriers.get(count) ?? this.#source.each(async (stream, source) => {
      const part = new PartHandle(this.#target, pairName(this.#options.name, source))
      // Another process may be running that partition, so its progress is read from its checkpoints.
      for (let fence: Height | undefined;; await pause(this.#source.context.options.clock, FENCE_LOOK_MS, signal)) {
        fence ??= await fenceOf(stream, count, signal).catch(rethrowUnlessRetryable)
        if (fence === 0 || (fence != null && await hasPassed(part, stream, fence, signal))) {
          return
        }
      }
    }).then(() => {}, (err: unknown) => {
      this.#barriers.delete(count)
      throw err
    })
    this.#barriers.set(count, waiting)
    await waiting
  }
}

/** Returns where a new pipeline begins in one partition. A token only names a block of partition 0. */
function startOfPartition (from: Place, index: number): From {
  if (isHeights(from)) {
    return from[index] ?? 'start'
  }
  const isToken = typeof from === 'string' && from !== 'start'
  return isToken && index > 0 ? 'start' : from
}

/** Returns true if a partition's last checkpoint shows that all of its records below `fence` are done. */
async function hasPassed (part: PartHandle, source: Partition, fence: Height, signal: AbortSignal): Promise<boolean> {
  try {
    const { upTo } = await part.info({ signal })

    return upTo >= fence || await source.skipTrimmedSeals(upTo, signal) >= fence
  } catch (err) {
    if (err instanceof StreamNotFoundError || isRetryable(err)) {
      return false
    }
    throw err
  }
}

function rethrowUnlessRetryable (err: unknown): undefined {
  if (!isRetryable(err)) {
    throw err
  }

  return undefined
}
