import { unlessAborted } from '../base/abort.js'
import { BlockNotFoundError, InvalidArgumentError } from '../base/errors.js'
import { abortSignal, listOf, Options, shown, whole } from '../base/options.js'
import { PARTITIONS_MAX, parseToken, pipelineStreamName, wholePipelineName } from '../chain/index.js'
import { closeLimit } from './closing.js'
import { CALL_OPTIONS, resolveChange } from './options.js'
import { FETCH_BLOCK_OPTIONS, TAIL_OPTIONS } from './read/read-options.js'
import { createTimeoutMs } from './routing/router.js'
import { appendingOptions } from './partition.js'
import { Table } from '../features/tables/client/table.js'
import { blockToErase, recordKey } from './validators.js'
import { bytesFor } from './write/block-data.js'
import { APPEND_OPTIONS, checkProvable } from './write/write-options.js'
import { PartitionedGroup } from '../features/groups/client/group.js'
import { PartitionedPipeline, PartitionedPipelineHandle } from '../features/pipelines/client/partitioned-pipeline.js'
import { PartitionedReader } from './partitions/partitioned-reader.js'
import { PartitionedWriter, partitionNumber } from './partitions/partitioned-writer.js'
import { partitionOfKey, partitionOfRecord } from './partitions/partitioner.js'
import { Partitions } from './partitions/partitions.js'
import { formatHeights, needsPartition, position } from './partitions/position.js'
import type { Proof, Settings, StreamId } from '../chain/index.js'
import type { Erasure } from '../protocols/admin/service.js'
import type { AddPartitionsRequest } from '../protocols/admin/service.js'
import type { EraseOptions } from './admin/erasures.js'
import type { ClientContext } from './client-context.js'
import type { CloseOptions } from './closing.js'
import type { CallOptions, ChangeableSettings, InfoOptions, RemoveStreamOptions } from './options.js'
import type { StreamBlock, VerifiedBatch } from './read/block.js'
import type { FetchBlockOptions, StreamOptions, TailOptions } from './read/read-options.js'
import type { Tail } from './read/stream-reads.js'
import type { VerifyResult } from './read/verify.js'
import type { Stream, StreamInfo } from './partition.js'
import type { BlockData } from './write/block-data.js'
import type { AppendOptions } from './write/write-options.js'
import type { PartitionedGroupOptions } from '../features/groups/client/group.js'
import type { PartitionedPipeOptions } from '../features/pipelines/client/partitioned-pipeline.js'
import type { PartitionedRead, PartitionedReadOptions } from './partitions/partitioned-reader.js'
import type {
  PartitionedAppendResult,
  PartitionedWriterOptions,
  RouteOptions
} from './partitions/partitioned-writer.js'
import type { OpenAdded } from './partitions/partitions.js'
import type { Position } from './partitions/position.js'
import type { ReadBatch } from './read/survivor-batch.js'
import type { CompactionResult } from '../features/tables/protocol/compaction.pb.js'

/** With `expectTail`, `partition` is required. */
export interface PartitionedAppendOptions extends AppendOptions, RouteOptions {}

export interface PartitionedSettings extends ChangeableSettings {
  /** number of partitions, up to 1,024. It can only grow */
  readonly partitions?: number | undefined
}

export interface PartitionedTrimOptions extends CallOptions {
  readonly before: Position
}

export interface PartitionedTail {
  /** the end of all partitions, at which a read can begin */
  readonly position: string
  readonly partitions: readonly Tail[]
}

export interface PartitionedInfo extends Pick<StreamInfo, 'name' | 'stream' | 'settings'> {
  /** true if all partitions are locked */
  readonly locked: boolean
  readonly partitions: readonly StreamInfo[]
}

/** What a stream with partitions needs from its client. */
interface Lookups {
  readonly openAdded: OpenAdded
  /** returns the id of the stream that has a token's block */
  readonly streamOf: (token: string, signal: AbortSignal | undefined) => Promise<StreamId>
}

const TRIM_OPTIONS = new Options('trim', { before: position.needed, signal: abortSignal })
const VERIFY_OPTIONS = new Options('verify', { signal: abortSignal })
const REFRESH_OPTIONS = new Options('refresh', { signal: abortSignal })

/**
 * A stream with all its partitions, of which it may have only one. Records with the same key go to the same partition,
 * and keep their order. Heights, tokens and proofs belong to one partition. Returned by `Client.openPartitioned`.
 */
export class PartitionedStream {
  /** the id of partition 0 */
  readonly id: StreamId
  readonly name: string
  readonly #partitions: Partitions
  readonly #streamOf: Lookups['streamOf']
  readonly #writers = new Set<PartitionedWriter>()
  /** the writer behind `append` */
  #appending: PartitionedWriter | undefined

  /** @internal */
  constructor (context: ClientContext, all: readonly Stream[], { openAdded, streamOf }: Lookups) {
    const partitions = new Partitions(context, all, openAdded)
    this.id = partitions.first.id
    this.name = partitions.first.name
    this.#partitions = partitions
    this.#streamOf = streamOf
  }

  /** the partitions that this client knows, as ordinary streams. Reads, writes and `refresh` find added ones */
  get partitions (): readonly Stream[] {
    return this.#partitions.all
  }

  /** the settings of partition 0, as this client last read them */
  get settings (): Settings {
    return this.#partitions.first.settings
  }

  /** Looks for partitions that were added, and returns all. */
  async refresh (options?: CallOptions): Promise<readonly Stream[]> {
    return await this.#current(REFRESH_OPTIONS.of(options).signal, async () => this.partitions)
  }

  /**
   * Appends one block to the partition of its key. Blocks of one partition are written in the order of the calls.
   *
   * @throws as `Stream.append` does; {@link InvalidArgumentError} for `expectTail` without `partition`
   */
  async append (data: BlockData, options?: PartitionedAppendOptions): Promise<PartitionedAppendResult> {
    const { partition: given, ...rest } = options ?? {}
    const partition = partitionNumber.check(given, 'append: partition')
    const { ack, ackTimeoutMs, proof, signal } = checkProvable(APPEND_OPTIONS.of(rest))
    if ('ifHeight' in rest || rest.ifAbsent === true) {
      const record = bytesFor(this.settings.content)(data)
      const chosen = partition ??
        (this.settings.content === 'records' ? partitionOfRecord(record, this.#partitions.count) : undefined) ?? 0
      return { ...await this.#partitions.at(chosen).append(record, rest), partition: chosen }
    }
    if ('expectTail' in rest) {
      if (partition == null) {
        throw needsPartition('append: expectTail')
      }
      return { ...await this.#partitions.at(partition).append(data, rest), partition }
    }
    this.#partitions.context.calls.checkOpen()
    signal?.throwIfAborted()
    if (this.#appending == null || this.#appending.failure != null) {
      this.#appending = new PartitionedWriter(this.#partitions, appendingOptions(this.#partitions.context.options))
    }

    return await unlessAborted(this.#appending.add(data, { ack, ackTimeoutMs, proof, partition }), signal)
  }

  /** Creates a writer for many blocks, which batches and pipelines them. Close it after use. */
  writer (options?: PartitionedWriterOptions): PartitionedWriter {
    const writer = new PartitionedWriter(this.#partitions, options)
    // keep one failed writer whose error no call has reported: `close` can throw only one
    const untold = [...this.#writers].find(({ failure, isOver }) => failure != null && !isOver)
    for (const other of this.#writers) {
      if (other !== untold && (other.isOver || other.failure != null)) {
        this.#writers.delete(other)
      }
    }
    this.#writers.add(writer)

    return writer
  }

  /**
   * Yields the data blocks of all partitions: those of one partition, and those of one key, in order. An unavailable
   * partition delays only its own blocks, until the read fails at its deadline.
   *
   * @throws as `Stream.stream` does, naming the partition
   */
  stream (options?: PartitionedReadOptions): PartitionedRead<StreamBlock>
  /** With `key`, it reads the partition of that key, as `Stream.stream` does. Heights are those of that partition. */
  stream (options?: StreamOptions): AsyncGenerator<StreamBlock, void, undefined>
  stream (options?: StreamOptions): AsyncGenerator<StreamBlock, void, undefined> {
    const key = recordKey.check(options?.key, 'stream: key')

    return key == null
      ? new PartitionedReader(this.#partitions, 'stream', options as PartitionedReadOptions).blocks()
      : this.#partitions.at(partitionOfKey(key, this.#partitions.count)).stream(options)
  }

  /** Returns all partitions as one table. @throws {InvalidArgumentError} if the stream has no `keyIndex` */
  table (): Table {
    return new Table(this.partitions.map(({ tablePartition }) => tablePartition))
  }

  /** Like `stream`, but yields the verified frames without decoding blocks. */
  frames (options?: PartitionedReadOptions): PartitionedRead<VerifiedBatch> {
    return new PartitionedReader(this.#partitions, 'frames', options).batches() as PartitionedRead<VerifiedBatch>
  }

  /** Like `frames`, but includes the survivors of compactions, as `Stream.batches` does. */
  batches (options?: PartitionedReadOptions): PartitionedRead<ReadBatch> {
    return new PartitionedReader(this.#partitions, 'batches', options).batches()
  }

  /** Returns the partition that contains, or did contain, the block with this token. @throws {BlockNotFoundError} */
  async partitionOf (token: string, options: CallOptions = {}): Promise<Stream> {
    const { signal } = CALL_OPTIONS.heightOf.of(options)
    parseToken(token)
    const id = await this.#streamOf(token, signal)
    const isIt = (stream: Stream): boolean => stream.id === id
    const found = this.partitions.find(isIt) ?? (await this.refresh({ signal })).find(isIt)
    if (found == null) {
      throw new BlockNotFoundError(token)
    }

    return found
  }

  /** Returns the block with this token, from any partition. @throws as `Stream.fetch` does */
  async fetch (token: string, options: FetchBlockOptions = {}): Promise<StreamBlock> {
    const { signal } = FETCH_BLOCK_OPTIONS.of(options)

    return await (await this.partitionOf(token, { signal })).fetch(token, options)
  }

  /** Proves a block, given its token or the result of its `append`. The proof names the id of its partition. */
  async prove (block: string | PartitionedAppendResult): Promise<Proof> {
    if (typeof block === 'string') {
      return await (await this.partitionOf(block)).prove(block)
    }
    const { partition, ...appended } = Object(block) as PartitionedAppendResult
    if (partition == null) {
      throw needsPartition('prove: a height')
    }
    if (partition >= this.#partitions.count) {
      await this.refresh()
    }

    return await this.#partitions.at(partition).prove(appended)
  }

  /** Returns the end of every partition. */
  async tail (options: TailOptions = {}): Promise<PartitionedTail> {
    const checked = TAIL_OPTIONS.of(options)
    const partitions = await this.#each(checked.signal, async (stream, signal) => stream.tail({ ...checked, signal }))

    return { position: formatHeights(partitions.map(({ end }) => end)), partitions }
  }

  /** Returns the heights that a position has now, as text such as `0:120,1:77`. */
  async positionOf (at: Position, options: CallOptions = {}): Promise<string> {
    const place = position.needed.check(at, 'positionOf: position')

    return await this.#current(
      CALL_OPTIONS.heightOf.of(options).signal,
      async signal => formatHeights((await this.#partitions.heightsOf(place, signal)).map(height => height ?? 0))
    )
  }

  /** Returns the settings, segments and master of every partition. */
  async info (options: InfoOptions = {}): Promise<PartitionedInfo> {
    const { last, signal } = CALL_OPTIONS.info.of(options)
    const partitions = await this.#each(signal, async (stream, signal) => stream.info({ last, signal }))
    const { name, id: stream, settings } = this

    return { name, stream, settings, locked: partitions.every(({ locked }) => locked), partitions }
  }

  /** Verifies the chain of every partition, as `Stream.verify` does. */
  async verify (options?: CallOptions): Promise<VerifyResult[]> {
    return await this.#each(VERIFY_OPTIONS.of(options).signal, async (stream, signal) => stream.verify({ signal }))
  }

  /**
   * Changes settings in all partitions, and then adds partitions. Retention applies to each partition. Everything is
   * checked first, so a refusal changes nothing. If partitions fail after that, the error names them: repeat the call.
   *
   * With more partitions, most keys move to another one. Catenary's writers, readers, groups and pipelines keep the
   * order of each key; Kafka's clients don't.
   *
   * @throws {InvalidArgumentError} for fewer partitions than the stream has, or more for the target of a pipeline
   * @throws as `Stream.alter` does
   */
  async alter (settings: PartitionedSettings, options: CallOptions = {}): Promise<Settings> {
    const { signal } = CALL_OPTIONS.alter.of(options)
    await this.checkAlter(settings, signal)
    const { partitions: count, writers, readers, admins, ...own } = settings
    if (hasAny(own)) {
      await this.#each(signal, async (stream, signal) => stream.alter(own, { signal }))
    }
    if (count != null) {
      await this.#grow(count, signal)
    }
    // the lists exist once. They come last, because the caller may give up its own permission
    if (hasAny({ writers, readers, admins })) {
      await this.#partitions.first.alter({ writers, readers, admins }, { signal })
    }

    return this.settings
  }

  /** Throws what `alter` would throw in any partition, and changes nothing. @internal */
  async checkAlter (settings: PartitionedSettings, signal: AbortSignal | undefined): Promise<void> {
    const { partitions: given, ...others } = Object(settings) as PartitionedSettings
    const partitions = whole(1, PARTITIONS_MAX).check(given, 'alter: partitions')
    const { keyIndex } = partitions == null || hasAny(others) ? resolveChange(others) : {}
    const { writers: _, readers: __, admins: ___, ...own } = others
    await this.#each(signal, async (stream, signal, partition) => {
      const change = partition === 0 ? others : own
      await (hasAny(change) ? stream.checkAlter(change, signal) : undefined)
    })
    if (partitions != null) {
      await this.#addPartitions({ partitions, dryRun: true, keyIndex }, signal)
    }
  }

  /** Compacts every partition, as `Stream.compact` does. Resolves with the result for each. */
  async compact (options: CallOptions = {}): Promise<CompactionResult[]> {
    const { signal } = CALL_OPTIONS.compact.of(options)
    await this.#each(signal, async (stream, signal) => {
      if ((await stream.provenDescriptor(signal)).settings.compact == null) {
        throw new InvalidArgumentError(`${stream.name} doesn't have the setting compact, so nothing was compacted`)
      }
    })

    return await this.#each(signal, async (stream, signal) => stream.compact({ signal }))
  }

  /** Trims every partition, as `Stream.trim` does. Resolves with the first position that is kept. */
  async trim (options: PartitionedTrimOptions): Promise<string> {
    const { before, signal } = TRIM_OPTIONS.of(options)
    const heights = before === 'end' || before instanceof Date
      ? undefined
      : await this.#current(signal, async signal => this.#partitions.heightsOf(before, signal))
    const trimAll = async (dryRun: boolean): Promise<number[]> =>
      await this.#each(
        signal,
        async (stream, signal, partition) =>
          stream.trimOrCheck(
            { before: heights == null ? before as 'end' | Date : heights[partition] ?? 0, signal },
            dryRun
          )
      )
    await trimAll(true)

    return formatHeights(await trimAll(false))
  }

  /**
   * Requests the erasure of blocks, given their tokens or the blocks themselves, as `Stream.erase` does. Returns one
   * erasure for each partition that has any of them. If it fails for some partitions, repeating the call is safe.
   */
  async erase (
    blocks: ReadonlyArray<string | Pick<StreamBlock, 'height' | 'token'>>,
    options?: EraseOptions
  ): Promise<Array<Erasure & { readonly partition: number }>> {
    const bySegment = new Map<string, Stream>()
    const byStream = new Map<Stream, Array<typeof blocks[number]>>()
    for (const block of listOf(blockToErase).needed.check(blocks, 'erase: blocks')) {
      if (typeof block === 'number') {
        throw needsPartition('erase: a height')
      }
      const token = typeof block === 'string' ? block : block.token
      const segment = token.slice(0, token.indexOf('.'))
      const stream = bySegment.get(segment) ?? await this.partitionOf(token, { signal: options?.signal })
      bySegment.set(segment, stream)
      byStream.set(stream, byStream.get(stream) ?? []).get(stream)!.push(block)
    }
    await this.#partitions.each(async stream =>
      byStream.size > 1 && byStream.has(stream)
        ? await stream.erasures.check(byStream.get(stream)!, options)
        : undefined
    )
    const erasures = await this.#partitions.each(async (stream, partition) =>
      byStream.has(stream) ? { ...await stream.erase(byStream.get(stream)!, options), partition } : undefined
    )

    return erasures.filter(erasure => erasure != null)
  }

  /** Returns a consumer group of all partitions. The options apply when the group is created. */
  group (name: string, options?: PartitionedGroupOptions): PartitionedGroup {
    return new PartitionedGroup(this.#partitions, name, options)
  }

  /**
   * Writes the result of `map` for each block to the partition of its key in another stream, exactly once, as
   * `Stream.pipe` does. Results of blocks with the same key keep their order. The target can't get more partitions
   * afterwards.
   *
   * @throws {InvalidArgumentError} if it needs more than 256 pairs of a source and a target partition
   */
  async pipe (target: PartitionedStream, options: PartitionedPipeOptions): Promise<void> {
    if (!(target instanceof PartitionedStream)) {
      throw new InvalidArgumentError(`pipe: target must be a stream returned by openPartitioned, got ${shown(target)}`)
    }
    await new PartitionedPipeline(this.#partitions, target.#partitions, options).run()
  }

  /** Returns a handle to inspect, verify and delete a pipeline that writes to this stream. */
  pipeline (name: string): PartitionedPipelineHandle {
    return new PartitionedPipelineHandle(this.#partitions, name)
  }

  /** Lists the names of all pipelines that write to any partition, or did so earlier. */
  async pipelines (options: CallOptions = {}): Promise<string[]> {
    const prefixes = (await this.refresh(options)).map(({ name }) => pipelineStreamName(name, ''))
    const names = (await this.#partitions.first.groupSource.context.streams.listStreams(options)).flatMap(
      ({ name }) => {
        const prefix = prefixes.find(prefix => name.startsWith(prefix))
        return prefix == null ? [] : wholePipelineName(name.slice(prefix.length))
      }
    )

    return [...new Set(names)]
  }

  /** Permanently seals every partition. If it fails for some, which the error names, repeat the call. */
  async lock (options: CallOptions = {}): Promise<void> {
    await this.#each(CALL_OPTIONS.lock.of(options).signal, async (stream, signal) => stream.lock({ signal }))
  }

  /** Removes the stream with all partitions, as `Stream.remove` does. */
  async remove (options: RemoveStreamOptions = {}): Promise<void> {
    await this.#partitions.first.removeWhole(options)
  }

  /** Flushes and closes the stream's writers, as `Stream.close` does. */
  async close (options?: CloseOptions): Promise<void> {
    const limit = closeLimit(this.#partitions.context.options.clock, options)
    const { signal } = limit
    const [appending, writers] = [this.#appending, [...this.#writers]]
    this.#appending = undefined
    this.#writers.clear()
    const [, ...results] = await Promise.allSettled([
      appending?.close({ signal }), // the caller of each failed append has received its error
      ...writers.map(async writer => writer.end({ signal }))
    ])
    limit.release()
    const failed = results.find(result => result.status === 'rejected')
    if (failed != null) {
      throw failed.reason
    }
  }

  async #addPartitions (request: Omit<AddPartitionsRequest, 'stream'>, signal: AbortSignal | undefined): Promise<void> {
    const { calls, connector, router } = this.#partitions.context
    await calls.write(signal, async limits =>
      router.call(
        { anyNodeTo: `add partitions to ${this.name}` },
        async (peer, signal) => connector.addPartitions(peer, { stream: this.id, ...request }, signal),
        { ...limits, answerMs: createTimeoutMs(request.partitions) }
      ))
  }

  async #grow (partitions: number, signal: AbortSignal | undefined): Promise<void> {
    const { calls, options } = this.#partitions.context
    await this.#addPartitions({ partitions }, signal)
    await calls.run(signal, async signal => {
      await this.#partitions.refresh(signal, partitions)
      await this.#partitions.sealed(partitions, options.deadlineMs, signal)
    })
  }

  /** Runs `work` once the partitions are up to date. */
  async #current<T> (signal: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return await this.#partitions.context.calls.run(signal, async signal => {
      await this.#partitions.refresh(signal)
      return await work(signal)
    })
  }

  async #each<T> (
    signal: AbortSignal | undefined,
    work: (stream: Stream, signal: AbortSignal, partition: number) => Promise<T>
  ): Promise<T[]> {
    return await this.#current(
      signal,
      async signal => this.#partitions.each(async (stream, partition) => work(stream, signal, partition))
    )
  }
}

function hasAny (settings: object): boolean {
  return Object.values(settings).some(value => value !== undefined)
}
