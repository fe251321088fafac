import { CatenaryError, StreamNotFoundError } from '../../../base/errors.js'
import { abortSignal, callback, objectWith, Options, text } from '../../../base/options.js'
import {
  idToHash,
  partitionCountOf,
  partitionName,
  pipelineStreamName,
  wholeNameOf,
  wholePipelineName
} from '../../../chain/index.js'
import { CALL_OPTIONS } from '../../../client/options.js'
import { SILENT_MS } from './pipeline-lock.js'
import { checkLineage } from './lineage.js'
import { decodePipelineCheckpoint } from './checkpoint.js'
import { DEAD_LETTERS_RUN } from './own-stream.js'
import { Partitions } from '../../../client/partitions/partitions.js'
import { formatHeights } from '../../../client/partitions/position.js'
import { routeInto } from './copied-data.js'
import { AUTHOR_TABLE } from '../../../client/authors/author-options.js'
import type { OptionTable } from '../../../base/options.js'
import type { Height, StreamId, Timestamp } from '../../../chain/index.js'
import type { CallOptions } from '../../../client/options.js'
import type { LineageReport } from './lineage.js'
import type { PipelineCheckpoint } from './checkpoint.js'
import type { MapRecord } from './copied-data.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamHandle } from '../../../client/partitions/partitions.js'
import type { ExactPosition } from '../../../client/partitions/position.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { RecordInput } from '../../../client/write/record-input.js'

/** A pipeline's state in one partition of its source, at its last checkpoint. */
export interface PipelineReport {
  readonly name: string
  /** the id of the stream that the pipeline reads */
  readonly source: StreamId
  /** height in the source below which all records are done */
  readonly upTo: Height
  /** the height at which the source ends; undefined if the source isn't a stream of this cluster */
  readonly end?: Height
  /**
   * The number of the source's records from `upTo` on. It is 0 if the pipeline has handled them all. Otherwise it may
   * also count the seals among them, and records that were trimmed or compacted before the pipeline had read them.
   */
  readonly lag?: number
  /** false if the pipeline was stopped, or has written no checkpoint for so long that another instance may take over */
  readonly isRunning: boolean
  /**
   * True if this is no real pipeline, but a group that copies its dead letters. No instance runs then, and `upTo` stays
   * 0. @default false
   */
  readonly isDeadLetters?: boolean
  /** peer id of the current or last instance */
  readonly peer: string
  /** how many times an instance has started the pipeline or taken it over */
  readonly runs: number
  /**
   * For a source in another cluster: the number of its due erasures that the pipeline hasn't requested in the target
   * yet. If it stays above 0, the pipeline probably lacks the permission `erase` on the target. Within one cluster it
   * is always 0, because the nodes pass erasures on.
   */
  readonly openErasures: number
  /** the time of the last checkpoint, in microseconds since 1970 */
  readonly notedAt: Timestamp
}

/**
 * A pipeline's state at the last checkpoints of all partitions of its source. The numbers of records and erasures are
 * sums over these partitions. `source`, `peer` and `runs` are those of partition 0.
 */
export interface PipelineInfo extends Omit<PipelineReport, 'upTo' | 'end'> {
  /** position in the source below which all records are done */
  readonly upTo: ExactPosition
  /**
   * One report for each partition of the source. A partition on which the pipeline hasn't begun has 0 `runs`, and all
   * of its records are lag. If the source can't be read, such partitions are left out, and `lag` is undefined.
   */
  readonly partitions: ReadonlyArray<PipelineReport & { readonly partition: number }>
}

type PartReport = PipelineInfo['partitions'][number]

export interface VerifyPipelineOptions<V = unknown, Data = RecordInput> {
  /** the stream that the pipeline reads. It is only needed if that stream is in another cluster, or typed */
  readonly source?: StreamHandle | undefined
  /** the pipeline's `map`, which is called again to verify the data and the omitted records */
  readonly map?: MapRecord<V, Data>
  /** with `map`: the pipeline's `authors`, so that the records which it has rejected don't count as omitted */
  readonly authors?: readonly string[]
  readonly signal?: AbortSignal | undefined
}

const VERIFY_OPTIONS = new Options(
  'pipeline.verify',
  {
    source: objectWith<StreamHandle>('a stream', 'parts'),
    map: callback<MapRecord>().notUndefined('leave the data unverified'),
    authors: AUTHOR_TABLE.authors,
    signal: abortSignal
  } satisfies OptionTable<VerifyPipelineOptions>
)
const pipelineName = text(100).needed

/** A pipeline that writes to a stream. Returned by `Stream.pipeline`. */
export class PipelineHandle<Data = RecordInput> {
  readonly name: string
  readonly #target: Partitions

  /** @internal */
  constructor (target: Partitions, name: string) {
    this.name = pipelineName.check(name, 'pipeline: name')
    this.#target = target
  }

  /**
   * Returns the pipeline's state at its last checkpoints.
   *
   * @throws {StreamNotFoundError} if the pipeline doesn't exist
   */
  async info (options?: CallOptions): Promise<PipelineInfo> {
    const { signal } = CALL_OPTIONS.info.of(options)
    const parts = await this.#each(signal, async (part, partition) => ({
      part,
      report: { ...await part.info({ signal }), name: this.name, partition }
    }))
    const begun = parts.map(({ report }) => report)
    const heights: Height[] = []
    for (const { partition, upTo } of begun) {
      heights[partition] = upTo
    }
    const { end: _, lag, partition: __, ...first } = begun[0]!
    const others = lag == null ? undefined : await parts[0]!.part.notBegun(begun, signal).catch(unknownSource)
    const partitions = [...begun, ...others ?? []].sort((a, b) => a.partition - b.partition)
    const isLagKnown = others != null && begun.every(({ lag }) => lag != null)

    return {
      ...first,
      upTo: heights.length === 1 ? first.upTo : formatHeights(heights),
      ...isLagKnown ? { lag: partitions.reduce((sum, { lag = 0 }) => sum + lag, 0) } : {},
      isRunning: partitions.some(({ isRunning }) => isRunning),
      openErasures: partitions.reduce((sum, { openErasures }) => sum + openErasures, 0),
      partitions
    }
  }

  /**
   * Verifies with the chains of both streams that each record that the pipeline has written was created from one record
   * of its source, in order and without duplicates. It reads the target once for each partition of the source.
   *
   * @throws {BrokenChainError} naming the first invalid record
   */
  async verify<V> (options?: VerifyPipelineOptions<V, Data>): Promise<LineageReport> {
    const checked = VERIFY_OPTIONS.of(options)

    return sumOf(await this.#each(checked.signal, async part => await part.verify(checked)))
  }

  /**
   * Deletes the pipeline's checkpoints. The records that the pipeline has written stay in the target. Stop the pipeline
   * first: a running pipeline would write new checkpoints, and continue after the last record that it has written.
   */
  async delete (options?: CallOptions): Promise<void> {
    const { signal } = CALL_OPTIONS.delete.of(options)
    await this.#each(signal, async part => await part.delete({ signal }))
  }

  async #each<T> (
    signal: AbortSignal | undefined,
    work: (part: PartHandle, partition: number) => Promise<T>
  ): Promise<T[]> {
    const target = this.#target
    const parts = (await partsOfPipelines(target, signal))
      .filter(({ name }) => name === this.name || wholePipelineName(name) === this.name)
      .map(part => ({ ...part, partition: Number(part.name.slice(this.name.length + 1)) }))
    const results: T[] = []
    if (parts.length === 0) {
      // The pipeline isn't among the target's pipelines. Calling `work` for it anyway produces the error that says why
      // it can't be found.
      parts.push({ name: this.name, target, partition: 0 })
    }
    for (const { name, target: written, partition } of parts.sort((a, b) => a.partition - b.partition)) {
      results.push(await work(new PartHandle(written, name), partition))
    }

    return results
  }
}

/** Returns the names of the pipelines that write to any of these partitions, or did so earlier. */
export async function listPipelines (target: Partitions, signal: AbortSignal | undefined): Promise<string[]> {
  return [...new Set((await partsOfPipelines(target, signal)).map(({ name }) => wholePipelineName(name)))]
}

/**
 * Lists the pipelines that write to a target. Each pipeline has a stream for its checkpoints, which is named after a
 * partition of the target, so the pipelines are found by those names. If the stream is named after partition 0, the
 * pipeline writes to the whole target. If it is named after a later partition, the pipeline writes only to that
 * partition.
 */
async function partsOfPipelines (
  target: Partitions,
  signal: AbortSignal | undefined
): Promise<Array<{ readonly name: string, readonly target: Partitions }>> {
  const all = await target.current(signal, async () => target.all)
  const listed = await target.first.context.streams.listStreams({ signal })

  return all.flatMap((partition, index) => {
    const prefix = pipelineStreamName(partition.name, '')
    const written = index === 0 ? target : new Partitions(target.context, [partition])
    return listed.flatMap(({ name }) =>
      name.startsWith(prefix) ? { name: name.slice(prefix.length), target: written } : []
    )
  })
}

function sumOf (reports: readonly LineageReport[]): LineageReport {
  return reports.reduce((sum, report) => ({
    records: sum.records + report.records,
    leftOut: sum.leftOut + report.leftOut,
    notCheckable: sum.notCheckable + report.notCheckable,
    ofLostRecords: sum.ofLostRecords + report.ofLostRecords,
    erased: sum.erased + report.erased,
    isMapChecked: sum.isMapChecked && report.isMapChecked
  }))
}

/** The part of a pipeline that reads one partition of the source. @internal */
export class PartHandle {
  readonly name: string
  readonly #target: Partitions

  constructor (target: Partitions, name: string) {
    this.name = pipelineName.check(name, 'pipeline: name')
    this.#target = target
  }

  /**
   * Returns the pipeline's state at its last checkpoint.
   *
   * @throws {StreamNotFoundError} if the pipeline doesn't exist
   */
  async info (options?: CallOptions): Promise<PipelineReport> {
    const { signal } = CALL_OPTIONS.info.of(options)
    const { clock } = this.#target.context.options
    const { checkpoint, notedAt } = await this.#last(signal)
    const { source, upTo, peer, runs, openErasures, released } = checkpoint
    const behind = await this.#source(checkpoint, signal)
      .then(async stream => await lagBehind(stream, upTo, signal))
      .catch(unknownSource)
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

  /** Returns a report for each partition of the source's stream that the pipeline has to read, and hasn't begun. */
  async notBegun (begun: readonly PartReport[], signal: AbortSignal | undefined): Promise<PartReport[]> {
    const { checkpoint } = await this.#last(signal)
    if (checkpoint.readsOnePartition === true || checkpoint.run === DEAD_LETTERS_RUN) {
      return []
    }
    const source = await this.#source(checkpoint, signal)
    await source.refresh(signal)
    const known = new Set(begun.map(({ partition }) => partition))
    const reports: PartReport[] = []
    for (let partition = 0; partition < partitionCountOf(source.settings); partition++) {
      if (!known.has(partition)) {
        const name = partitionName(wholeNameOf(source.settings), partition)
        const other = await source.context.streams.openPartition(name, { signal })
        const state = { upTo: 0, isRunning: false, runs: 0, openErasures: 0 }
        reports.push({ ...begun[0]!, ...state, ...await lagBehind(other, 0, signal), source: other.id, partition })
      }
    }

    return reports
  }

  async verify ({ source: given, map, authors, signal }: VerifyPipelineOptions): Promise<LineageReport> {
    const { checkpoint } = await this.#last(signal)
    const { begun, upTo } = checkpoint
    const { all, first, count } = this.#target
    const source = given?.parts.all.find(({ id }) => id === checkpoint.source) ?? given?.parts.first ??
      await this.#source(checkpoint, signal)
    const schemas = { source: given?.parts.schema, target: this.#target.type }
    const route = map == null ? undefined : routeInto(source, first, count, map, schemas)
    const reports: LineageReport[] = []
    for (const [index, target] of all.entries()) {
      const check = authors && source.authors.checkFor({ authors })
      const made = route && (async (block: StreamRecord) => {
        const range = { from: block.height, to: block.height + 1 }
        const rejected = check &&
          await source.context.calls.run(signal, async signal => await check.rejectedAmong([block], range, signal))
        if (rejected?.length === 1) {
          return undefined
        }
        const routed = await route(block)
        return routed?.partition === index ? routed.data : undefined
      })
      reports.push(await checkLineage({ source, target, name: this.name, made, begun, upTo, signal }))
    }
    const sum = sumOf(reports)

    // The check of the target's partition 0 counts a source block as left out if its result went to another partition
    // of the target. So these blocks are subtracted.
    return { ...sum, leftOut: Math.max(0, reports[0]!.leftOut - (sum.records - reports[0]!.records)) }
  }

  async delete ({ signal }: CallOptions): Promise<void> {
    const { id } = await this.#own(signal)
    await this.#target.first.context.command({ streamRemoved: { streamId: idToHash(id), graceMs: 0 } }, signal)
  }

  /**
   * Opens the pipeline's own stream by its name, and checks that it belongs to this target: the name may have been
   * reused after the target was removed.
   */
  async #own (signal: AbortSignal | undefined): Promise<Partition> {
    const { first: target } = this.#target
    const { streams } = target.context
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

  async #source ({ source }: PipelineCheckpoint, signal: AbortSignal | undefined): Promise<Partition> {
    return await this.#target.first.context.streams.openPartition(source, { signal })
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

/** Returns the source's end, and the lag of a pipeline that has handled all records below `upTo`. */
async function lagBehind (
  source: Partition,
  upTo: Height,
  signal: AbortSignal | undefined
): Promise<{ end: Height, lag: number }> {
  const { end, height: last } = await source.tail({ signal })
  const recordsEnd = last == null ? await source.heightOf('start', { signal }) : last + 1
  const from = upTo < recordsEnd ? await source.skipTrimmedSeals(upTo, signal) : upTo

  return { end, lag: await source.countLagBetween(from, recordsEnd, { signal }) }
}

/** Ignores the error for a source that can't be read, such as one in another cluster. Its lag is then unknown. */
function unknownSource (err: unknown): undefined {
  if (!(err instanceof CatenaryError)) {
    throw err
  }

  return undefined
}
