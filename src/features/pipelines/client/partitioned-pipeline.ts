/**
 * A pipeline between streams with partitions: one ordinary pipeline for each pair of a source and a target partition,
 * which leaves out the blocks of the other target partitions.
 */
import { AnySignal } from '../../../base/abort.js'
import { pause } from '../../../base/deadline.js'
import { InvalidArgumentError, StreamNotFoundError } from '../../../base/errors.js'
import { abortSignal, callback, objectWith, Options, text } from '../../../base/options.js'
import { decodeGenesis, pairName, pipelineStreamName, wholePipelineName } from '../../../chain/index.js'
import { CALL_OPTIONS } from '../../../client/options.js'
import { checkMapped, copyBetween } from './copied-data.js'
import { isRetryable } from '../../../client/routing/attempts.js'
import { bytesFor } from '../../../client/write/block-data.js'
import { partitionOfRecord, partitionOfSequence } from '../../../client/partitions/partitioner.js'
import { fenceOf, firstCountOf } from '../../../client/partitions/partitions.js'
import { formatHeights, position } from '../../../client/partitions/position.js'
import { PairHandle } from './pipeline-handle.js'
import { PIPE_OPTIONS as PAIR_OPTIONS, Pipeline } from './pipeline.js'
import type { OptionTable } from '../../../base/options.js'
import type { Height } from '../../../chain/index.js'
import type { CallOptions } from '../../../client/options.js'
import type { MapBlock } from './copied-data.js'
import type { LineageReport } from './lineage.js'
import type { PipelineReport } from './pipeline-handle.js'
import type { StreamBlock } from '../../../client/read/block.js'
import type { Partition } from '../../../client/partition.js'
import type { BlockData } from '../../../client/write/block-data.js'
import type { Partitions, StreamHandle } from '../../../client/partitions/partitions.js'
import type { ExactPosition, Place, Position } from '../../../client/partitions/position.js'
import type { PipeOptions as PairOptions } from './pipeline.js'

/** most pairs of a pipeline: each has a stream for its checkpoints, and reads its source partition */
export const PAIRS_MAX = 256
/** how often a pipeline looks for added partitions, in ms */
const LOOK_EVERY_MS = 2_000
/** how often a pair that waits at a fence reads the checkpoints of the others, in ms */
const FENCE_LOOK_MS = 500

export interface PipeOptions {
  /** the pipeline's name: an existing pipeline continues at its last position */
  readonly name: string
  /**
   * As for `Stream.pipe`. It is called once for each partition of the target, and must return the same key every time.
   * @default a copy, into the same partition if both streams have the same number
   */
  readonly map?: MapBlock | undefined
  /** position in the source where a new pipeline begins @default 'start' */
  readonly from?: Position | undefined
  /** called regularly with the position in the source below which all blocks are done; must not throw */
  readonly onProgress?: ((position: ExactPosition) => void) | undefined
  readonly signal?: AbortSignal | undefined
}

const pipelineName = text(95).needed

const PIPE_OPTIONS = new Options('pipe', {
  name: pipelineName,
  map: callback<MapBlock>(),
  from: position.or('start'),
  onProgress: callback<(position: ExactPosition) => void>(),
  signal: abortSignal
})

/** Returns the map of the pairs that write to one partition of the target. */
function mapInto (
  target: Partition,
  count: number,
  source: Pick<Partition, 'settings'>,
  map: MapBlock | undefined
): MapBlock {
  const mapBlock = map ?? copyBetween(source, target)
  const { partition = 0, content } = target.settings
  const toBytes = bytesFor(content)
  const select = (data: BlockData | null | undefined, block: StreamBlock): BlockData | undefined => {
    if (data == null) {
      return undefined
    }
    checkMapped(data, block, source, target)
    const bytes = toBytes(data)
    const chosen = (content === 'records' ? partitionOfRecord(bytes, count) : undefined) ??
      partitionOfSequence(block.height, block.partition, count)

    return chosen === partition ? bytes : undefined
  }

  return count === 1 ? mapBlock : block => {
    // decided by the block's own count, so that a later growth of the source doesn't change where it belongs
    if (map == null && block.partitions === count) {
      return block.partition === partition ? mapBlock(block) : undefined
    }
    const mapped = mapBlock(block)
    return typeof (mapped as { then?: unknown } | null | undefined)?.then === 'function'
      ? Promise.resolve(mapped).then(data => select(data, block))
      : select(mapped as BlockData | null | undefined, block)
  }
}

/** Does the work of `Stream.pipe`. */
export async function pipe (source: Partitions, target: Partitions, options: PipeOptions): Promise<void> {
  await new PartitionedPipeline(source, target, options).run()
}

/** Returns the names of the pipelines that write to any of these partitions, or did so earlier. */
export async function listPipelines (target: Partitions, signal: AbortSignal | undefined): Promise<string[]> {
  const prefixes = await target.eachCurrent(signal, async ({ name }) => pipelineStreamName(name, ''))
  const names = (await target.first.context.streams.listStreams({ signal })).flatMap(({ name }) => {
    const prefix = prefixes.find(prefix => name.startsWith(prefix))
    return prefix == null ? [] : wholePipelineName(name.slice(prefix.length))
  })

  return [...new Set(names)]
}

async function pipeOne (source: Partition, target: Partition, options: PairOptions): Promise<void> {
  const { signal, ...checked } = PAIR_OPTIONS.of(options)
  const { context } = target
  const pipeline = new Pipeline({ source, target, context, streams: context.streams, ...checked })

  await context.calls.run(undefined, async closing => {
    const joined = new AnySignal(signal, closing)
    try {
      await pipeline.run(joined.signal, closing)
    } finally {
      joined.release()
    }
  })
}

/** Runs the pairs of a pipeline. */
class PartitionedPipeline {
  readonly #source: Partitions
  readonly #target: Partitions
  readonly #options: ReturnType<typeof PIPE_OPTIONS.of>
  /** the position of each pair that was started, by source and target partition */
  readonly #places: Array<Map<number, Height | undefined>> = []
  /** the waits at the fences of a count, by count and target partition */
  readonly #barriers = new Map<string, Promise<void>>()

  constructor (source: Partitions, target: Partitions, options: PipeOptions) {
    this.#source = source
    this.#target = target
    this.#options = PIPE_OPTIONS.of(options)
    const { name } = this.#options
    if (wholePipelineName(name) !== name) {
      throw new InvalidArgumentError(
        `pipe: the name ${name} is reserved for a partition of the pipeline ${
          wholePipelineName(name)
        }. Choose one that doesn't end in @ and a number`
      )
    }
    if (source.first.id === target.first.id) {
      throw new InvalidArgumentError(`pipe: the source and the target are the same stream, ${source.first.name}`)
    }
  }

  /** Resolves when all partitions of the source have ended, or the signal aborts. */
  async run (): Promise<void> {
    const { signal: given } = this.#options
    const ending = new AnySignal(given)
    const { signal } = ending
    const running = new Set<Promise<void>>()
    let idle: AnySignal | undefined
    let failure: { readonly err: unknown } | undefined
    const fail = (err: unknown): void => {
      failure ??= given?.aborted === true && err === given.reason ? undefined : { err }
      ending.abort(err as Error)
    }

    try {
      await Promise.all([this.#source.refresh(signal), this.#target.refresh(signal)])
      const from = await this.#start(signal)
      do {
        for (const [source, target] of this.#missingPairs()) {
          const pair = this.#runPair(source, target, from, signal).catch(fail).finally(() => {
            if (running.delete(pair) && running.size === 0) {
              idle?.abort(new Error('all pairs have ended'))
            }
          })
          running.add(pair)
        }
        idle = new AnySignal(signal)
        await pause(this.#source.context.options.clock, LOOK_EVERY_MS, idle.signal).catch(() => {/* seen below */})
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

  /** Returns where new pairs begin. Those of partitions that were added after the first run must not skip records. */
  async #start (signal: AbortSignal): Promise<Place> {
    const { name, from } = this.#options
    if (from !== 'end' && !(from instanceof Date)) {
      return from === 'start' ? from : await this.#source.heightsOf(from, signal)
    }
    const { first } = this.#target
    const own = await first.context.streams.openPartition(pipelineStreamName(first.name, name), { signal })
      .catch((err: unknown) => {
        if (!(err instanceof StreamNotFoundError)) {
          throw err
        }
      })
    if (own?.genesis != null) {
      return new Date(Math.min(from === 'end' ? Infinity : +from, decodeGenesis(own.genesis).createdAt / 1000))
    }

    return await this.#source.heightsOf(from, signal)
  }

  /** Returns the pairs that aren't started yet, and counts them as started. */
  #missingPairs (): Array<[source: number, target: number]> {
    const [{ count: sources, counts }, { count: targets }] = [this.#source, this.#target]
    const isCopy = this.#options.map == null && counts.every(count => count === targets)
    if ((isCopy ? sources : sources * targets) > PAIRS_MAX) {
      throw new InvalidArgumentError(
        `pipe: ${sources} partitions into ${targets} need ${
          isCopy ? sources : sources * targets
        } pipelines, and the maximum is ${PAIRS_MAX}. Use a target with fewer partitions, or pipe single partitions`
      )
    }
    const pairs: Array<[number, number]> = []
    for (let source = 0; source < sources; source++) {
      const places = this.#places[source] ??= new Map()
      for (let target = 0; target < targets; target++) {
        if (!places.has(target) && (!isCopy || source === target)) {
          places.set(target, undefined)
          pairs.push([source, target])
        }
      }
    }

    return pairs
  }

  async #runPair (source: number, target: number, from: Place, signal: AbortSignal): Promise<void> {
    const { name, map, onProgress } = this.#options
    const [reads, writes] = [this.#source.at(source), this.#target.at(target)]
    const mapBlock = mapInto(writes, this.#target.count, reads, map)
    let passed = firstCountOf(this.#source.first)

    await pipeOne(reads, writes, {
      name: pairName(name, source),
      from: Array.isArray(from) ? (from as ReadonlyArray<Height | undefined>)[source] : from as 'start' | Date,
      map: block =>
        block.partitions <= passed
          ? mapBlock(block)
          : this.#passFence(block.partitions, target, signal).then(async () => {
            passed = block.partitions
            return await mapBlock(block)
          }),
      onProgress: ({ upTo }) => {
        this.#places[source]!.set(target, upTo)
        onProgress?.(
          this.#source.positionOf(this.#places.map(places => Math.min(...[...places.values()].map(at => at ?? 0))))
        )
      },
      signal
    })
  }

  /** Resolves when the target partition has everything that the source got before it had this many partitions. */
  async #passFence (count: number, target: number, signal: AbortSignal): Promise<void> {
    if (this.#source.count < count) {
      await this.#source.refresh(signal, count)
    }
    const key = `${count} ${target}`
    const waiting = this.#barriers.get(key) ?? this.#source.each(async (stream, source) => {
      const pair = new PairHandle(this.#target.at(target), pairName(this.#options.name, source))
      // the other pair may run in another process, so its checkpoint counts
      for (let fence: Height | undefined;; await pause(this.#source.context.options.clock, FENCE_LOOK_MS, signal)) {
        fence ??= await fenceOf(stream, count, signal).catch(rethrowUnlessRetryable)
        if (fence === 0 || (fence != null && await doneUpTo(pair, signal) >= fence)) {
          return
        }
      }
    }).then(() => {}, (err: unknown) => {
      this.#barriers.delete(key)
      throw err
    })
    this.#barriers.set(key, waiting)
    await waiting
  }
}

async function doneUpTo (pair: PairHandle, signal: AbortSignal): Promise<Height> {
  const report = await pair.info({ signal }).catch((err: unknown) =>
    err instanceof StreamNotFoundError ? undefined : rethrowUnlessRetryable(err)
  )

  return report?.upTo ?? 0
}

function rethrowUnlessRetryable (err: unknown): undefined {
  if (!isRetryable(err)) {
    throw err
  }

  return undefined
}

/** The state of one pair of a pipeline. */
export interface PairReport extends PipelineReport {
  readonly sourcePartition: number
  readonly targetPartition: number
}

/** A pipeline's state at its last checkpoints. Counts are sums; `source`, `peer` and `runs` are those of the first pair. */
export interface PipelineInfo extends Omit<PipelineReport, 'upTo' | 'end'> {
  /** position in the source below which all blocks are done */
  readonly upTo: ExactPosition
  readonly pairs: readonly PairReport[]
}

export interface VerifyPipelineOptions {
  /** the partitions of the stream that it reads, if that is in another cluster */
  readonly source?: StreamHandle | undefined
  /** the pipeline's `map`, which is called again to verify the data and the omitted blocks */
  readonly map?: MapBlock | undefined
  readonly signal?: AbortSignal | undefined
}

const VERIFY_OPTIONS = new Options(
  'pipeline.verify',
  {
    source: objectWith<StreamHandle>('a stream', 'parts'),
    map: callback<MapBlock>(),
    signal: abortSignal
  } satisfies OptionTable<VerifyPipelineOptions>
)

interface Pair {
  readonly handle: PairHandle
  readonly sourcePartition: number
  readonly targetPartition: number
}

/** A pipeline that writes to a stream with partitions, or reads one. Returned by `PartitionedStream.pipeline`. */
export class PipelineHandle {
  readonly name: string
  readonly #target: Partitions

  /** @internal */
  constructor (target: Partitions, name: string) {
    this.name = text(100).needed.check(name, 'pipeline: name')
    this.#target = target
  }

  /** Returns the state at its last checkpoints. @throws {StreamNotFoundError} if it doesn't exist */
  async info (options?: CallOptions): Promise<PipelineInfo> {
    const { signal } = CALL_OPTIONS.info.of(options)

    const pairs = await this.#each(signal, async ({ handle, ...partitions }) => ({
      ...await handle.info({ signal }),
      name: this.name,
      ...partitions
    }))
    const heights: Height[] = []
    for (const { sourcePartition, upTo } of pairs) {
      heights[sourcePartition] = Math.min(upTo, heights[sourcePartition] ?? upTo)
    }
    const { end: _, lag, sourcePartition: __, targetPartition: ___, ...first } = pairs[0]!

    return {
      ...first,
      upTo: heights.length === 1 ? heights[0]! : formatHeights(heights),
      ...lag == null ? {} : { lag: pairs.reduce((sum, { lag = 0 }) => sum + lag, 0) },
      isRunning: pairs.every(({ isRunning }) => isRunning),
      openErasures: pairs.reduce((sum, { openErasures }) => sum + openErasures, 0),
      pairs
    }
  }

  /**
   * Verifies each pair, as `PairHandle.verify` does, and returns the sums of their reports. A block of the source
   * is left out once for each other partition of the target.
   */
  async verify (options?: VerifyPipelineOptions): Promise<LineageReport> {
    const { source, map, signal } = VERIFY_OPTIONS.of(options)
    const { first } = this.#target

    const reports = await this.#each(signal, async ({ handle, targetPartition }) => {
      const { source: id } = await handle.info({ signal })
      const reads = source?.parts.all.find(stream => stream.id === id) ??
        await first.context.streams.openPartition(id, { signal })
      const mapBlock = map == null
        ? undefined
        : mapInto(this.#target.at(targetPartition), this.#target.count, reads, map)
      return await handle.verify({ source: reads, map: mapBlock, signal })
    })

    return reports.reduce((sum, report) => ({
      blocks: sum.blocks + report.blocks,
      leftOut: sum.leftOut + report.leftOut,
      notCheckable: sum.notCheckable + report.notCheckable,
      ofLostBlocks: sum.ofLostBlocks + report.ofLostBlocks,
      erased: sum.erased + report.erased,
      isMapChecked: sum.isMapChecked && report.isMapChecked
    }))
  }

  /** Deletes the checkpoints of all pairs; their blocks stay in the target. Stop the pipeline before. */
  async delete (options?: CallOptions): Promise<void> {
    const { signal } = CALL_OPTIONS.delete.of(options)
    await this.#each(signal, async ({ handle }) => handle.delete({ signal }))
  }

  async #each<T> (signal: AbortSignal | undefined, work: (pair: Pair) => Promise<T>): Promise<T[]> {
    await this.#target.context.calls.run(signal, async signal => this.#target.refresh(signal))
    const { all, first } = this.#target
    const listed = await first.context.streams.listStreams({ signal })
    const results: T[] = []
    for (const [targetPartition, target] of all.entries()) {
      const prefix = pipelineStreamName(target.name, '')
      const pairs = listed.flatMap(({ name }) => name.startsWith(prefix) ? name.slice(prefix.length) : [])
        .filter(name => name === this.name || wholePipelineName(name) === this.name)
        .map(name => ({ name, sourcePartition: Number(name.slice(this.name.length + 1)) }))
      for (const { name, sourcePartition } of pairs.sort((a, b) => a.sourcePartition - b.sourcePartition)) {
        results.push(await work({ handle: new PairHandle(target, name), sourcePartition, targetPartition }))
      }
    }
    if (results.length === 0) {
      throw new StreamNotFoundError(pipelineStreamName(first.name, this.name))
    }

    return results
  }
}
