import { InvalidArgumentError, RecordNotFoundError } from '../base/errors.js'
import { abortSignal, listOf, Options, shown, whole } from '../base/options.js'
import { throwFirstFailure } from '../base/in-parallel.js'
import { kindOf, ownNameOf, PARTITIONS_MAX, parseToken, partitionCountOf, wholeNameOf } from '../chain/index.js'
import { checkPlacedKeys } from '../protocols/find/service.js'
import { eraseKey, eraseWhere } from './admin/key-erasure.js'
import { requestAsOne } from './admin/requests-of-erasure.js'
import { closeLimit } from './closing.js'
import { CALL_OPTIONS, signalOf } from './options.js'
import { resolveChange } from './stream-settings.js'
import { appendingOptions } from './partition.js'
import { StreamReader } from './partitions/partitioned-reader.js'
import { StreamWriter } from './partitions/partitioned-writer.js'
import { readSelected } from './read/selected-read.js'
import { isHeights, needsPartition, position } from './partitions/position.js'
import { StreamErasures } from './partitions/stream-erasures.js'
import { StreamRecord } from './read/stream-record.js'
import {
  checkedRange,
  FETCH_BLOCK_OPTIONS,
  isSelecting,
  VERIFY_OPTIONS,
  POSITION_OPTIONS
} from './read/read-options.js'
import { sumOfResults } from './read/verify.js'
import { createTimeoutMs } from './routing/router.js'
import { blockToErase, partitionNumber } from './validators.js'
import { Appender } from './write/appender.js'
import { APPEND_OPTIONS } from './write/write-options.js'
import type { Height, Proof, Recovery, Settings, StreamId, Timestamp } from '../chain/index.js'
import type { AddPartitionsRequest } from '../protocols/admin/service.js'
import type { EraseOptions } from './admin/erasures.js'
import type { EraseKeyOptions, EraseWhereOptions } from './admin/key-erasure.js'
import type { CloseOptions } from './closing.js'
import type { CallOptions, InfoOptions, RemoveStreamOptions, TrimOptions } from './options.js'
import type { ChangeableSettings } from './stream-settings.js'
import type { CompactionState, Partition, PartitionInfo } from './partition.js'
import type { RouteOptions } from './partitions/partitioned-writer.js'
import type { Partitions } from './partitions/partitions.js'
import type { ExactPosition, Position, PagedRead, Read } from './partitions/position.js'
import type { StreamErasure } from './partitions/stream-erasures.js'
import type { VerifiedBatch } from './read/stream-record.js'
import type {
  FetchBatchOptions,
  FetchRecordOptions,
  LongPollOptions,
  PollOptions,
  ProveOptions,
  PositionOptions,
  ReadOptions,
  StreamOptions,
  TailOptions,
  VerifyOptions
} from './read/read-options.js'
import type { Tail } from './read/stream-reads.js'
import type { ReadBatch } from './read/survivor-batch.js'
import type { VerifyResult } from './read/verify.js'
import type { StreamSize } from './stream-size.js'
import type { RecordToErase, From } from './validators.js'
import type { Where } from './selection.js'
import type { ListAppendResult, StreamAppendResult } from './write/acked-batch.js'
import type { CheckedAppend } from './write/append-call.js'
import type { RecordData } from './write/record-input.js'
import type { AppendOptions, WriterOptions } from './write/write-options.js'
import type { DataOf, InputOf, Schema, ValueType } from './schema.js'

/** The options of `Stream.append`. In a stream with several partitions, `expectTail` also needs `partition`. */
export interface StreamAppendOptions extends AppendOptions, RouteOptions {}

/** A stream, as the nodes report it. The master, the epoch and the segments are those of its first partition. */
export interface StreamInfo extends PartitionInfo {
  /** true if all partitions are locked */
  readonly locked: boolean
  readonly partitions: readonly PartitionInfo[]
}

/** What a stream needs from its client. @internal */
export interface StreamLookups {
  /** returns the handle of one partition */
  readonly handleOf: (partition: Partition) => CoreStream
  /** returns the id of the partition that has a token's block */
  readonly partitionOf: (token: string, signal: AbortSignal | undefined) => Promise<StreamId>
}

/** the values of the option `store`, as keys of a WeakMap */
const STORES = { result: {}, input: {} }
const TRIM_OPTIONS = new Options('trim', { before: position.needed, signal: abortSignal })
const REFRESH_OPTIONS = new Options('refresh', { signal: abortSignal })

/**
 * A whole stream, or a single partition of a stream. Records with the same key go to the same partition, and keep their
 * order. Writers and readers continue when partitions are added.
 *
 * Heights, tokens and proofs belong to one partition. So calls such as `poll` and `tail` only work on a stream with a
 * single partition, or on an element of `partitions`. On a stream with several partitions, they throw an
 * {@link InvalidArgumentError}. The first call that notices added partitions throws a {@link PartitionsChangedError}
 * instead.
 */
export class CoreStream<T = unknown, In = InputOf<T>> {
  /** the id of the stream's first partition */
  readonly id: StreamId
  /** the requests to erase records of this stream, and their progress */
  readonly erasures: StreamErasures
  /** @internal */
  readonly parts: Partitions
  readonly #lookups: StreamLookups
  readonly #writers = new Set<Pick<StreamWriter, 'failure' | 'isOver' | 'end'>>()
  /** the typed handles of this stream, by their schema, and then by how they store values */
  #typed: WeakMap<Schema, WeakMap<object, this>> | undefined
  readonly #appender: Appender<StreamWriter, StreamAppendResult>

  /** @internal */
  constructor (parts: Partitions, lookups: StreamLookups) {
    const { first, context: { options } } = parts
    this.id = first.id
    this.parts = parts
    this.erasures = new StreamErasures(parts)
    this.#lookups = lookups
    this.#appender = new Appender(
      {
        check: given => this.#checkAppend(given),
        makeWriter: () => new StreamWriter(parts, appendingOptions(options)),
        send: (writer, data, checked) => writer.add(data, checked),
        routes: async (least, signal) => {
          if (parts.count < least) {
            await parts.refresh(signal, least)
          }
          const targets = parts.all
          if (!parts.isSealed(targets.length)) {
            await parts.sealed(targets.length, options.appendDeadlineMs, signal)
          }
          return { targets, fixed: parts.isFixed ? parts.base : undefined }
        },
        resultOf: result => result
      },
      first.settings,
      parts.context
    )
  }

  /** Returns this stream's handle for a type, which is the same each time. The caller gives it its type. @internal */
  withType (type: ValueType | undefined): this {
    if (type == null) {
      return this
    }
    const Handle = this.constructor as new(parts: Partitions, lookups: StreamLookups) => this
    this.#typed ??= new WeakMap()
    const handles = this.#typed.get(type.schema) ?? new WeakMap<object, this>()
    this.#typed.set(type.schema, handles)
    const way = type.encode ?? STORES[type.store ?? 'result']
    const handle = handles.get(way) ?? new Handle(this.parts.withType(type), this.#lookups)
    handles.set(way, handle)

    return handle
  }

  #handleOf (partition: Partition): this {
    return this.#lookups.handleOf(partition).withType(this.parts.type) as unknown as this
  }

  #allWithSchema (blocks: StreamRecord[]): Array<StreamRecord<T | null>> {
    return blocks.map(block => block.withSchema(this.parts.schema))
  }

  /** the name for `openStream`: `orders` for a whole stream, and `orders/0` for the first of several partitions */
  get name (): string {
    return this.parts.isFixed ? ownNameOf(this.settings) : this.parts.first.name
  }

  /**
   * the partitions that this client knows, each as a stream of its own. Reads, writes and `refresh` discover added
   * partitions
   */
  get partitions (): readonly this[] {
    return this.parts.all.map(partition => this.#handleOf(partition))
  }

  /**
   * the encoded genesis of the stream's first partition; undefined if no node has returned it. Its hash is the stream's
   * id
   */
  get genesis (): Uint8Array | undefined {
    return this.parts.first.genesis
  }

  /**
   * the settings of the stream's first partition, as this client last read them: when it opened the stream, or in a
   * later `info` or `alter`
   */
  get settings (): Settings {
    return this.parts.first.settings
  }

  /** Looks for partitions that were added, and returns all partitions. */
  async refresh (options?: CallOptions): Promise<readonly this[]> {
    return await this.parts.current(REFRESH_OPTIONS.of(options).signal, async () => this.partitions)
  }

  /**
   * Appends a list of records at consecutive heights of one partition. All of them are written, or none. The options
   * `id`, `ifHeight` and `ifAbsent` belong to the first record, and decide for the whole list.
   *
   * @throws {InvalidArgumentError} if the list is empty, has more than 16,384 records, or has keys of several
   * partitions
   * @throws {TooLargeError} if the list doesn't fit into one batch, which has 1 MiB by default
   * @throws as the append of one record does
   */
  append (list: ReadonlyArray<DataOf<In>>, options?: StreamAppendOptions): Promise<ListAppendResult>
  /**
   * Appends one record to the partition of its key. The records of a partition are written in the order of the calls;
   * calls in the same turn of the event loop share a batch.
   *
   * @throws {TailMismatchError} if `expectTail` isn't the stream's last record
   * @throws {IdConflictError} if an earlier record has the same `id`, but another key, value or indexed header
   * @throws {KeyConflictError} if the key's latest record isn't as `ifHeight` or `ifAbsent` expects
   * @throws {SelectorConflictError} if a record matches `ifNone`; {@link TrimmedError} if its `from` is trimmed
   * @throws {AckTimeoutError} if `ack: 'all'` wasn't reached in time; the record stays in the stream
   * @throws {DeadlineError} if no acknowledgement arrived in time; the record may have been written
   * @throws {InvalidArgumentError} if the data can't be written, or an option is invalid
   * @throws {SchemaError} if the stream is typed, and its schema refuses the value
   * @throws {MalformedRecordError} if the stream refuses the record, as a compacted stream does without a key
   * @throws {StreamLockedError} {@link NotAllowedError} {@link TooLargeError} {@link StreamUnavailableError}
   */
  append (data: DataOf<In>, options?: StreamAppendOptions): Promise<StreamAppendResult>
  async append (data: unknown, options?: StreamAppendOptions): Promise<StreamAppendResult> {
    const { parts } = this
    parts.context.calls.keep(this)

    return Array.isArray(data)
      ? await this.#appender.appendList(data, item => parts.prepare(item), options)
      : await this.#appender.append(parts.prepare(data), options)
  }

  #checkAppend (given: StreamAppendOptions | undefined): CheckedAppend {
    if (given != null && 'partition' in Object(given)) {
      const { partition, ...rest } = given
      if (partition === undefined) {
        return this.#checkAppend(rest)
      }
      // This throws if the stream has no such partition.
      this.parts.indexOf(partitionNumber.needed.check(partition, 'append: partition'))
      return { ...APPEND_OPTIONS.of(rest), partition }
    }
    const checked = APPEND_OPTIONS.of(given)
    if (checked.expectTail != null) {
      this.parts.single('append: expectTail')
    } else if (checked.ifHeight != null || checked.ifAbsent || checked.ifNone != null) {
      checkPlacedKeys(this.parts.all)
    }

    return checked
  }

  /** Creates a writer for many records, which batches and pipelines them. Close it after use. */
  writer (options?: WriterOptions): StreamWriter<DataOf<In>> {
    const writer = new StreamWriter<DataOf<In>>(this.parts, options)
    this.parts.context.calls.keep(this)
    // Writers that have ended are forgotten. The exception is the first writer whose error no call has reported yet,
    // because `close` has to throw that error. One is enough, since `close` can throw only one error.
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
   * Yields the stream's records. The records of one partition arrive in order, and so do the records of one key. A
   * majority of each segment's copies vouches for them. An unavailable partition delays only its own records, until the
   * read fails at its deadline.
   *
   * With the option `key`, it reads only the partition of that key, and heights in the options refer to that partition.
   * The same holds for a `where` whose clauses all have keys of one partition. Any other `where` asks several
   * partitions, if the stream has them, and can't be combined with `after` then.
   *
   * @throws {LostRecordsError} if a recovery has cut off the record whose token was passed in the options, or records
   * that were already yielded
   * @throws {CompactedError} if a compaction has removed the record of that token
   * @throws {MissedDeletesError} if a compaction has dropped tombstones that the reader hasn't seen
   * @throws {UnconfirmedError} after the last confirmed record, if too few copies are available to confirm more records
   * before the deadline
   * @throws {NotKnownYetError} after the last record that is known to be committed, if no reachable node finds out
   * before the deadline whether more records follow. That happens when the nodes have just started or lost contact
   */
  stream (options?: StreamOptions): PagedRead<StreamRecord<T | null>> {
    return isSelecting(options)
      ? readSelected<T | null>(this.parts.all, options, this.parts.schema)
      : new StreamReader<T | null>(this.parts, 'stream', options).records()
  }

  /**
   * Like `stream`, but yields many verified records at a time, and only decodes those that the caller iterates over.
   * This is the fastest way to read.
   */
  batches (options?: ReadOptions): PagedRead<ReadBatch<T | null>> {
    return new StreamReader<T | null>(this.parts, 'batches', options).batches()
  }

  /**
   * Like `stream`, but yields the verified frames without decoding blocks, for maximum throughput. Includes frames of
   * all kinds; a batch's `records()` returns only its data blocks. The compacted part of a stream has no frames, and
   * counts as trimmed here. Use `batches` to get its remaining records.
   * @internal
   */
  frames (options?: ReadOptions): Read<VerifiedBatch<T | null>> {
    return new StreamReader<T | null>(this.parts, 'frames', options).batches() as Read<VerifiedBatch<T | null>>
  }

  /**
   * Returns the records after a given record, without waiting for new records; the result may be empty. While no node
   * knows whether more records follow, it retries, and at the deadline returns the records that are known.
   *
   * The result ends at `limit` or `limitBytes`. Without `fresh`, it also ends where the reader's quota is used up, or
   * three seconds after its first record has arrived. So only an empty result shows that no further records follow.
   *
   * @throws {NotKnownYetError} if no following record is known, and no node knows whether one exists
   */
  async poll (options?: PollOptions): Promise<Array<StreamRecord<T | null>>> {
    return this.#allWithSchema(await this.parts.single('poll: a token').poll(options))
  }

  /** Like `poll`, but waits up to `waitMs` for at least one record. */
  async longPoll (options?: LongPollOptions): Promise<Array<StreamRecord<T | null>>> {
    return this.#allWithSchema(await this.parts.single('longPoll: a token').longPoll(options))
  }

  /** Returns the partition that contains, or did contain, the record with this token. @throws {RecordNotFoundError} */
  async partitionOf (token: string, options: CallOptions = {}): Promise<this> {
    return this.#handleOf(await this.#partitionOf(token, CALL_OPTIONS.partitionOf.of(options).signal))
  }

  async #partitionOf (token: string, signal: AbortSignal | undefined): Promise<Partition> {
    parseToken(token)
    const id = await this.#lookups.partitionOf(token, signal)
    const find = (): Partition | undefined => this.parts.all.find(partition => partition.id === id)
    const found = find() ?? await this.parts.current(signal, async () => find())
    if (found == null) {
      throw new RecordNotFoundError(token)
    }

    return found
  }

  /**
   * Calls `work` with the partition that has a token's block. The nodes are only asked for the partition if the stream
   * may have several.
   */
  async #withToken<R> (
    token: string,
    signal: AbortSignal | undefined,
    work: (partition: Partition) => Promise<R>
  ): Promise<R> {
    if (this.parts.count === 1) {
      try {
        return await work(this.parts.first)
      } catch (err) {
        if (!(err instanceof RecordNotFoundError) || (await this.refresh({ signal })).length === 1) {
          throw err
        }
      }
    }

    return await work(await this.#partitionOf(token, signal))
  }

  /**
   * Returns the record with this token.
   *
   * @throws {RecordNotFoundError} if no record has the token
   * @throws {NotKnownYetError} if the record may exist, but no reachable node knows it
   * @throws {ErasedError} if the record's data was erased
   * @throws {RejectedRecordError} if the option `authors` rejects the record
   */
  async fetch (token: string, options?: FetchRecordOptions): Promise<StreamRecord<T | null>> {
    const { signal } = FETCH_BLOCK_OPTIONS.of(options)
    const block = await this.#withToken(token, signal, async partition => await partition.fetch(token, options))

    return block.withSchema(this.parts.schema)
  }

  /**
   * Returns the records between two tokens of one partition, both included; without `to`, all up to the tail. The
   * result ends earlier at `limit` or `limitBytes`.
   *
   * @throws {RecordNotFoundError} if no record has one of the tokens
   * @throws {InvalidArgumentError} if `to` comes before `from`
   */
  async fetchBatch (options: FetchBatchOptions): Promise<Array<StreamRecord<T | null>>> {
    const blocks = await this.#withToken(
      options?.from,
      signalOf(options),
      async partition => await partition.fetchBatch(options)
    )

    return this.#allWithSchema(blocks)
  }

  /**
   * Returns the end of a partition. For the ends of all partitions, call `positionOf('end')`. With the option `fresh`,
   * which is true by default, every record that was acknowledged before the call is below the returned end.
   */
  async tail (options?: TailOptions): Promise<Tail> {
    return await this.parts.single('tail: a height').tail(options)
  }

  /**
   * Returns the height of the first record that isn't older than `time`; the end if there is none.
   *
   * @param time - a Date, microseconds since 1970, or text: a date, a time, or an age such as `24h`
   */
  async heightAt (time: Date | Timestamp | string, options?: PositionOptions): Promise<Height> {
    return await this.parts.single('heightAt: a height').heightAt(time, options)
  }

  /**
   * Converts a position, such as a token, a time or `end`, to a height, as every read does. The height of `end`, or of
   * a time after the newest record, is above every record that was acknowledged before the call.
   *
   * @throws {TrimmedError} if records from the position on are trimmed, unless `allowTrimmed` is set
   * @throws {LostRecordsError} if a recovery has lost the token's record, or the record before the height
   * @throws {RecordNotFoundError} if no record has the token
   * @throws {InvalidArgumentError} for a time more than five seconds ahead, which has no height yet. The call waits
   * for an earlier time to pass
   */
  async heightOf (position: From, options?: PositionOptions): Promise<Height> {
    return await this.parts.single('heightOf: a height').heightOf(position, options)
  }

  /**
   * Converts a position, such as a time or `end`, to a height in each partition.
   *
   * @throws as `heightOf` does
   */
  async positionOf (at: Position, options: PositionOptions = {}): Promise<ExactPosition> {
    const place = position.needed.check(at, 'positionOf: position')
    const { parts } = this
    const { signal, ...wanted } = POSITION_OPTIONS.positionOf.of(options)

    return await parts.current(signal, async signal => {
      const given = await parts.heightsOf(place, { ...wanted, signal })
      const heights = await parts.each(async (stream, index) =>
        given[index] ?? await stream.heightOf('start', { signal })
      )
      // A reader that begins at this position has read no earlier record, so it can't have missed a delete. The
      // position therefore includes the height up to which each partition is compacted now (its horizon), so that the
      // read doesn't fail with a `MissedDeletesError`.
      const horizons = isHeights(place) || this.settings.content !== 'records'
        ? given.horizons
        : await parts.each(async stream => (await stream.compaction({ signal }))?.horizon)

      return parts.positionOf(Object.assign(heights, { horizons }))
    })
  }

  /** Returns the settings, segments and master of every partition, as the nodes currently report them. */
  async info (options: InfoOptions = {}): Promise<StreamInfo> {
    const { last, signal } = CALL_OPTIONS.info.of(options)
    const partitions = await this.parts.eachCurrent(signal, async (stream, signal) => stream.info({ last, signal }))

    return { ...partitions[0]!, name: this.name, locked: partitions.every(({ locked }) => locked), partitions }
  }

  /** Returns the number of records and bytes that the stream keeps now, in all partitions and in the archive. */
  async size (options?: CallOptions): Promise<StreamSize> {
    const { signal } = CALL_OPTIONS.size.of(options)
    const sizes = await this.parts.eachCurrent(signal, async (stream, signal) => stream.size(signal))

    return sizes.reduce((a, b) => ({ entries: a.entries + b.entries, bytes: a.bytes + b.bytes }))
  }

  /**
   * Returns the bytes that one copy of the stream's segments takes on the disks of its nodes, with their indexes. If
   * segments are stored compressed, this is less than `size` reports. The nodes' answers aren't verified. Segments that
   * no reachable node has, such as archived ones, don't count, nor do the records that compactions have kept.
   */
  async storedBytes (options?: CallOptions): Promise<number> {
    const { signal } = CALL_OPTIONS.storedBytes.of(options)
    const all = await this.parts.eachCurrent(signal, async (stream, signal) => stream.storedBytes(signal))

    return all.reduce((sum, bytes) => sum + bytes)
  }

  /** Returns the stream's recoveries, the oldest first, as its seals prove them. */
  async recoveries (options?: CallOptions): Promise<Recovery[]> {
    return await this.parts.single('recoveries: a recovery').recoveries(options)
  }

  /**
   * Returns the number of records with a height in `[from, to)`. That is less than `to - from` if a recovery has
   * skipped heights in the range.
   */
  async countBetween (from: Height, to: Height, options?: CallOptions): Promise<number> {
    return await this.parts.single('countBetween: a height').countBetween(from, to, options)
  }

  /**
   * Returns the height up to which the stream is compacted, and what has remained of that part. The result is verified
   * by seals. It is undefined if the stream was never compacted.
   */
  async compaction (options?: CallOptions): Promise<CompactionState | undefined> {
    return await this.parts.single('compaction: a horizon').compaction(options)
  }

  /**
   * Verifies the hash chain and every seal's certificate, by default from the genesis. In a compacted stream, a check
   * from the genesis also verifies the records that have survived the compaction. With several partitions, the counts
   * in the result are sums, and the heights and the token are those of the first partition.
   *
   * @throws {BrokenChainError} naming height and node; {@link InvalidCertificateError} naming the segment
   */
  async verify (options?: VerifyOptions): Promise<VerifyResult> {
    const { from, to, signal } = checkedRange(VERIFY_OPTIONS.of(options), 'to')
    const { parts } = this

    return sumOfResults(
      await parts.eachCurrent(signal, async stream => {
        if (to != null || from !== 'start') {
          parts.single('verify: a range')
        }
        return await stream.verify(options)
      })
    )
  }

  /**
   * Creates a proof that records are in this stream and on the disks of a majority of their copies. It can be verified
   * without a cluster: see `verifyProof`, and `encodeProof` for the file format. Pass a record that you have read,
   * its token or height, the result of an `append`, or a range of heights. The proof contains the data of these
   * records, and no other data. It is verified before it is returned. In the compacted part of a stream, a proof can
   * contain only one record. The proof names the id of the records' partition.
   *
   * @throws {RecordNotFoundError} {@link TrimmedError} if the record doesn't exist or no longer exists, or if the
   * record at the given height isn't the one that was appended
   * @throws {InvalidCertificateError} {@link InvalidProofError} {@link BrokenChainError} if the proof is invalid
   * @throws {InvalidArgumentError} {@link TooLargeError} {@link StreamUnavailableError}
   */
  async prove (blocks: string | Height | ProveOptions & RouteOptions): Promise<Proof> {
    const { parts } = this
    if (typeof blocks === 'string' && blocks.includes('.')) {
      return await this.#withToken(blocks, undefined, async partition => await partition.prove(blocks))
    }
    if (typeof blocks === 'number') {
      return await this.prove({ height: blocks })
    }
    if (blocks instanceof StreamRecord) {
      return await this.prove(blocks.token)
    }
    if (typeof blocks !== 'object' || blocks === null || !('height' in blocks)) {
      throw new InvalidArgumentError(
        `prove: expected a token, a height, a record, the result of an append or { height, count }, got ${
          shown(blocks)
        }. Records that aren't consecutive need one call each`
      )
    }
    if (!('partition' in blocks)) {
      parts.single('prove: a height')
      return await parts.first.prove(blocks)
    }
    const { partition, ...rest } = blocks
    const index = partitionNumber.needed.check(partition, 'prove: partition') - parts.base
    if (index >= parts.count) {
      await this.refresh({ signal: signalOf(rest) })
    }

    return await parts.at(index).prove(rest)
  }

  /**
   * Changes settings in all partitions, and then adds partitions; omitted settings keep their values. The changes apply
   * to the next segments, which start immediately; writers only see the short pause of a segment change. Everything is
   * checked first, so a refusal changes nothing. If the change then fails in some partitions, the error names them:
   * repeat the call.
   *
   * When partitions are added, most keys move to another partition. Catenary's writers, readers, groups and pipelines
   * keep the order of each key; Kafka's clients don't.
   *
   * @throws {InvalidArgumentError} {@link InvalidDescriptorError} naming the invalid setting. That includes reducing
   * the number of partitions, adding partitions to a table or to the target of a pipeline, and turning on the key index
   * while a key is in the wrong partition
   * @throws {NotAllowedError} {@link StreamLockedError} {@link StreamUnavailableError}
   */
  async alter (settings: ChangeableSettings, options: CallOptions = {}): Promise<Settings> {
    const { signal } = CALL_OPTIONS.alter.of(options)
    const { partitions: count, writers, readers, admins, ...own } = Object(settings) as ChangeableSettings
    if (
      !('partitions' in Object(settings)) && resolveChange(settings) != null &&
      (await this.refresh({ signal })).length === 1
    ) {
      return await this.parts.first.alter(settings, { signal })
    }
    await this.checkAlter(settings, signal)
    if (hasAny(own)) {
      await this.parts.eachCurrent(signal, async (stream, signal) => stream.alter(own, { signal }))
    }
    if (count != null) {
      await this.#grow(count, signal)
    }
    // The lists of permitted peers belong to the first partition only. They are changed last, because the caller may
    // give up its own permission.
    if (hasAny({ writers, readers, admins })) {
      await this.parts.first.alter({ writers, readers, admins }, { signal })
    }

    return this.settings
  }

  /** Throws what `alter` would throw in any partition, and changes nothing. @internal */
  async checkAlter (settings: ChangeableSettings, signal: AbortSignal | undefined): Promise<void> {
    const { partitions: given, ...others } = Object(settings) as ChangeableSettings
    const partitions = whole(1, PARTITIONS_MAX).check(given, 'alter: partitions')
    const { keyIndex } = partitions == null || hasAny(others) ? resolveChange(others) : {}
    const { writers: _, readers: __, admins: ___, ...own } = others
    await this.parts.eachCurrent(signal, async (stream, signal, partition) => {
      const change = partition === 0 ? others : own
      if (hasAny(change)) {
        await stream.checkAlter(change, signal)
      }
    })
    if (partitions != null) {
      this.checkWhole('alter: partitions')
      await this.#addPartitions({ partitions, dryRun: true, keyIndex }, signal)
    }
  }

  /**
   * Permanently deletes the stream's oldest records: all segments that end before the given position. Resolves with the
   * first position that is kept. Readers of deleted records get a `TrimmedError`. The segments' seals are kept, so
   * existing proofs stay valid.
   *
   * @throws {InvalidArgumentError} {@link RecordNotFoundError} for an invalid position
   * @throws {NotAllowedError} {@link StreamLockedError} {@link StreamUnavailableError}
   */
  async trim (options: TrimOptions): Promise<ExactPosition> {
    const { before, signal } = TRIM_OPTIONS.of(options)
    const { parts } = this
    const heights = await parts.current(signal, async signal => {
      if (before === 'end' || before instanceof Date || (parts.count === 1 && !isHeights(before))) {
        return undefined
      }
      // With several partitions, a read takes a single height as a position in partition 0. A trim refuses such a
      // height, because the caller is unlikely to mean that only partition 0 should be trimmed.
      if (before !== 'start' && !isHeights(before)) {
        throw needsPartition(`trim: ${typeof before === 'number' ? 'a height' : 'a token'}`)
      }
      return await parts.heightsOf(before, { allowTrimmed: true, signal })
    })
    const trimAll = async (dryRun: boolean): Promise<Height[]> =>
      await parts.each(async (stream, index) =>
        stream.trimOrCheck({ before: heights == null ? before as From : heights[index] ?? 0, signal }, dryRun)
      )
    if (parts.count > 1) {
      await trimAll(true)
    }

    return parts.positionOf(await trimAll(false))
  }

  /**
   * Requests that the data of these records is destroyed everywhere, including the copies that pipelines and dead
   * letters have made of it. Until the erasure's delay (`delayMs`) is over, `erasures.cancel` withdraws the request.
   * After the delay, no node serves the data, and `erasures.gone` waits until no place that the cluster knows has it.
   * Position, time, length and hashes of the records remain, so the chain and existing proofs stay valid. It returns
   * one erasure for each partition that has any of the records. If it fails for some partitions, repeat the call.
   *
   * @throws {NotErasableError} if a record doesn't exist, or was written while the stream wasn't erasable. Nothing is
   * requested then
   * @throws {RecordNotFoundError} {@link TrimmedError} for a token without a record
   * @throws {NotAllowedError} without the permission `erase`
   */
  async erase (blocks: readonly RecordToErase[], options?: EraseOptions): Promise<StreamErasure[]> {
    const { parts } = this
    const signal = signalOf(options)
    const checked = listOf(blockToErase).needed.check(blocks, 'erase: records')
    await this.refresh({ signal })
    const bySegment = new Map<string, Partition>()
    const byStream = new Map<Partition, RecordToErase[]>()
    if (parts.count !== 1) {
      for (const block of checked) {
        if (typeof block === 'number') {
          throw needsPartition('erase: a height')
        }
        const token = typeof block === 'string' ? block : block.token
        const segment = token.slice(0, token.indexOf('.'))
        const stream = bySegment.get(segment) ?? await this.#partitionOf(token, signal)
        bySegment.set(segment, stream)
        byStream.set(stream, byStream.get(stream) ?? []).get(stream)!.push(block)
      }
    }
    if (byStream.size === 0) {
      byStream.set(parts.first, [...checked])
    }
    await parts.each(async stream =>
      byStream.size > 1 && byStream.has(stream)
        ? await stream.erasures.check(byStream.get(stream)!, options)
        : undefined
    )
    const named = parts.all.filter(stream => byStream.has(stream))

    return await requestAsOne(named, async (stream, link) => {
      const role = { ...link, isOfPartition: parts.isFixed }
      const erasure = await stream.erasures.request(byStream.get(stream)!, options, role)
      return [{ ...erasure, partition: parts.base + parts.all.indexOf(stream) }]
    })
  }

  /**
   * Like `erase`, for all records that currently have this key, in all partitions. Without a key index, it reads the
   * whole stream to find them. If there is no such record, it returns an erasure with 0 records. If it writes a
   * tombstone, the result also has the tombstone's later erasure.
   *
   * The search can't see records that were trimmed, compacted or cut off. So the erasure is only done once the nodes,
   * the archive and the backups have deleted all of those, whatever their keys are.
   *
   * Later writes through the stream's table wait for this call, and aren't erased. Any other write that is in progress
   * may be erased too.
   *
   * @throws {InvalidArgumentError} if the stream holds bytes, and not records
   * @throws as `erase` does
   */
  async eraseKey (key: NonNullable<RecordData['key']>, options?: EraseKeyOptions): Promise<StreamErasure[]> {
    return await eraseKey(this.parts, key, options)
  }

  /**
   * Like `erase`, for all records that currently match `where`, in all partitions. If there is no such record, it
   * returns an erasure with 0 records. It treats the records that it can't see as `eraseKey` does.
   *
   * It writes no tombstone. Each erased record also leaves the history of its key. In an event store, pass `asEvents`.
   *
   * @throws {InvalidArgumentError} without `asEvents`, if a key's previous value would become its latest one again
   * @throws {InvalidArgumentError} if `where` is empty or has an empty clause, or names a header that isn't indexed
   * @throws as `erase` does
   */
  async eraseWhere (where: Where, options?: EraseWhereOptions): Promise<StreamErasure[]> {
    return await eraseWhere(this.parts, where, options)
  }

  /**
   * Permanently ends the stream, by sealing every partition. If that fails for some partitions, the error names them,
   * and the cluster locks them as soon as they are available. On the handle of a single partition, it locks only that
   * partition.
   */
  async lock (options: CallOptions = {}): Promise<void> {
    const { signal } = CALL_OPTIONS.lock.of(options)
    const { parts } = this
    const lockEach = async (): Promise<unknown> =>
      await parts.eachCurrent(signal, async (stream, signal) => stream.lock({ signal }))
    await this.refresh({ signal })
    // A stream with one partition is locked directly. The lock is then also recorded in the catalog, only to prevent
    // partitions from being added at the same time. With several partitions, the lock is recorded in the catalog first,
    // so that the nodes finish the work if this client can't.
    if (parts.count === 1) {
      await lockEach()
    }
    if (!parts.isFixed && kindOf(this.name).holds === 'data') {
      await parts.first.orderLock(signal)
      await this.refresh({ signal })
    }
    if (parts.count > 1) {
      await lockEach()
    }
  }

  /**
   * Removes the stream with its partitions, its groups and the checkpoints of pipelines that write to it. It can no
   * longer be read or written, and its name is free. Its records are deleted after `graceMs`; until then
   * `Client.undeleteStream` brings it back.
   *
   * @throws {NotAllowedError} unless the caller is an admin of the stream, and not only through a grant to everyone;
   * {@link StreamNotFoundError} if the stream is already removed
   * @throws {DeadLettersError} if one of its groups has dead letters that aren't copied to their stream yet
   */
  async remove (options?: RemoveStreamOptions): Promise<void> {
    // The handle of a single partition is refused. Partition 0 has the id of the whole stream, so the nodes would
    // remove all partitions.
    this.checkWhole('a removal')
    await this.parts.first.remove(options)
  }

  /**
   * Flushes and closes the stream's writers; new appends and writers remain possible. As with `Writer.close`, records
   * that aren't acknowledged in time are given up: `append` rejects for its own records, and `close` for all others.
   *
   * @throws {ClosedError} if a writer's records were given up; also the errors of `Writer.close`
   */
  async close (options?: CloseOptions): Promise<void> {
    const limit = closeLimit(this.parts.context.options.clock, options)
    const { signal } = limit
    const writers = [...this.#writers]
    this.#writers.clear()
    const results = await Promise.allSettled([
      this.#appender.close(signal),
      ...writers.map(async writer => writer.end({ signal })),
      ...this.parts.all.map(async partition => partition.close({ signal }))
    ])
    limit.release()
    throwFirstFailure(results)
  }

  /** @internal */
  get isIdle (): boolean {
    return this.#appender.isIdle && [...this.#writers].every(({ isOver }) => isOver)
  }

  /**
   * @throws {InvalidArgumentError} that names the whole stream, if this handle is one of several partitions @internal
   */
  checkWhole (what: string): void {
    const { settings } = this
    if (this.parts.isFixed && partitionCountOf(settings) > 1) {
      throw new InvalidArgumentError(
        `${this.name} is one partition, and ${what} applies to all of them. Name the whole stream, ${
          wholeNameOf(settings)
        }`
      )
    }
  }

  async #addPartitions (request: Omit<AddPartitionsRequest, 'stream'>, signal: AbortSignal | undefined): Promise<void> {
    const { calls, connector, router } = this.parts.context
    await calls.write(signal, async limits =>
      router.call(
        { anyNodeTo: `add partitions to ${this.name}` },
        async (peer, signal) => connector.addPartitions(peer, { stream: this.id, ...request }, signal),
        { ...limits, answerMs: createTimeoutMs(request.partitions) }
      ))
  }

  async #grow (partitions: number, signal: AbortSignal | undefined): Promise<void> {
    const { calls, options } = this.parts.context
    if (partitions > this.parts.count) {
      await this.parts.first.allowPartitions(partitions, signal)
    }
    await this.#addPartitions({ partitions }, signal)
    await calls.run(signal, async signal => {
      await this.parts.refresh(signal, partitions)
      await this.parts.sealed(partitions, options.deadlineMs, signal)
    })
  }
}

function hasAny (settings: object): boolean {
  return Object.values(settings).some(value => value !== undefined)
}
