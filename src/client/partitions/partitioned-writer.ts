/// <reference lib="esnext.disposable" preserve="true" />
/**
 * Routes records to the writers of the partitions. Each such writer is called a lane, and the number of partitions by
 * which records are routed is called the count.
 *
 * Records get sequence numbers across all partitions, and each record is written with its own number. When a partition
 * rejects a frame because partitions were added, the writer holds all new records back. It waits until every frame is
 * answered, and every partition has a segment with the new count. Then it routes the rejected records and the new
 * records by the new count, in their original order.
 *
 * A rejected record may then reach a partition that has already seen higher sequence numbers, and would take the record
 * for a repeat. To prevent that, each count uses a producer name of its own.
 */
import { Cancellation, onAbort, unlessAborted } from '../../base/abort.js'
import {
  AckTimeoutError,
  BusyError,
  ClosedError,
  InvalidArgumentError,
  PartitionsChangedError,
  TooLargeError
} from '../../base/errors.js'
import { Options, shown } from '../../base/options.js'
import { BlockCursor, fromText, PARTITIONS_MAX, producerIdOf } from '../../chain/index.js'
import { PRODUCER_NAME_MAX } from '../../chain/pb/options.pb.js'
import { closeLimit } from '../closing.js'
import { CALL_OPTIONS } from '../options.js'
import { transientBytesFor } from '../write/record-input.js'
import { recordBytesMaxOf } from '../write/frame-size.js'
import { FLUSH_OPTIONS, resolveWriterOptions } from '../write/write-options.js'
import { sinkInto } from '../write/writer.js'
import { partitionOfKey, partitionOfRecord, partitionOfSequence } from '../../chain/records/partitioner.js'
import { partitionNumber } from '../validators.js'
import { mustSign, stamped } from '../authors/signing.js'
import type { Sequence } from '../../chain/index.js'
import type { CloseOptions } from '../closing.js'
import type { CallOptions } from '../options.js'
import type { StreamAppendResult } from '../write/acked-batch.js'
import type { PendingAppend } from '../write/append-queue.js'
import type { RecordInput, ToBytes } from '../write/record-input.js'
import type { FlushOptions, WriterOptions } from '../write/write-options.js'
import type { RecordSource, FrameOptions, Writer } from '../write/writer.js'
import type { Partitions } from './partitions.js'

export interface RouteOptions {
  /**
   * the partition to write to
   * @default the partition of the record's key. Records without a key go to the partitions in turn
   */
  readonly partition?: number | undefined
}

const ROUTE_OPTIONS = new Options('write', { partition: partitionNumber })

/**
 * The longest name of a writer. It leaves room for the suffix `/<number of partitions>`, which is appended to form the
 * producer's name.
 */
const NAME_LENGTH_MAX = PRODUCER_NAME_MAX - `/${PARTITIONS_MAX}`.length
/** the approximate memory of a record that is held back, in bytes, besides its data */
const HELD_BYTES = 64

/** The options and the result promise of one record. Most records have neither. */
interface Wishes extends FrameOptions, RouteOptions {
  readonly result?: PromiseWithResolvers<StreamAppendResult>
}

/** The writer of one partition, for the records that are routed while the stream has a certain number of partitions. */
interface Lane {
  readonly partition: number
  readonly writer: Writer
  /** the lane's unacknowledged frames, in order */
  readonly frames: PendingAppend[]
  /** the lane's share of `StreamWriter.pendingBytes` */
  bytes: number
}

/** The lanes, by partition, for the records that are routed while the stream has `count` partitions. */
interface Routes {
  readonly count: number
  readonly lanes: Array<Lane | undefined>
}

/** The lanes for a number of partitions that the stream had earlier, before partitions were added. */
interface FormerRoutes extends Routes {
  /**
   * for each partition, the last sequence that was written there under this writer's name while the stream had `count`
   * partitions. `last` is the highest of these sequences
   */
  readonly written: readonly Sequence[]
  readonly last: Sequence
}

/**
 * Writes records to a stream, in batches and pipelined. Records have sequence numbers, so a record that is sent again
 * is written once. The records of one partition, and the records of one key, keep their order, even while partitions
 * are added. A failure in any partition is final: the writer rejects every later call, and unacknowledged records may
 * have been written.
 */
export class StreamWriter<Data = RecordInput> {
  /** the producer's name */
  readonly name: string
  readonly #partitions: Partitions
  readonly #options: ReturnType<typeof resolveWriterOptions>
  readonly #onAck: WriterOptions['onAck']
  readonly #toBytes: ToBytes
  readonly #hasKeys: boolean
  /**
   * True for a writer that signs, and continues an earlier writer. Its signatures differ from the earlier ones, so a
   * master would refuse its repeats as other data. It asks the partitions what they have, and leaves that out.
   */
  readonly #skipsWritten: boolean
  #recordBytesMax: number
  /**
   * Records without a key go to the partitions in turn, beginning with this partition. It is derived from the writer's
   * name
   */
  readonly #first: number
  /** aborts with the error that ends the writer */
  readonly #ending: Cancellation
  #sequence: Sequence
  /**
   * the lanes for the current number of partitions; undefined while records are held back because that number changes
   */
  #routes: Routes | undefined
  /**
   * The lanes for the numbers of partitions that the stream had earlier. A previous writer with this name may have
   * written records at that time. If this writer gets those records again, it sends them to the same partitions as
   * then, which recognize them as repeats.
   */
  #former: readonly FormerRoutes[] = []
  readonly #lanes = new Set<Lane>()
  #held: Array<{ readonly sequence: Sequence, readonly data: Uint8Array }> = []
  readonly #wishes = new Map<Sequence, Wishes>()
  #bytes = 0
  /** resolves when the records that are held back are routed, or the writer has failed */
  #rerouting: Promise<void> | undefined
  /** the highest number of partitions that a node has reported when it rejected a frame */
  #reportedCount = 0
  #missing: AckTimeoutError | undefined
  #changed: PromiseWithResolvers<void> | undefined
  #closing: Promise<void> | undefined
  /** true once a caller has received the error that ended the writer */
  #isReported = false
  /** the last error that a caller of `append` has received */
  #appendError: unknown
  #failure: Error | undefined

  /** @internal */
  constructor (partitions: Partitions, options: WriterOptions | undefined) {
    const resolved = resolveWriterOptions(options)
    const sign = mustSign(resolved, partitions.first.settings)
    this.#options = { ...resolved, sign }
    this.#skipsWritten = sign && resolved.lastSequence != null
    const { name, lastSequence = 0 } = this.#options
    if (name != null && name.length > NAME_LENGTH_MAX) {
      throw new InvalidArgumentError(`writer: name is ${shown(name)}, not text of 1 to ${NAME_LENGTH_MAX} characters`)
    }
    const { context: { calls, options: { clock } }, first: { settings }, count } = partitions
    calls.checkOpen()
    this.name = name ?? clock.randomHex(16)
    this.#partitions = partitions
    this.#onAck = options?.onAck
    this.#toBytes = transientBytesFor(settings.content)
    this.#hasKeys = settings.content === 'records'
    this.#recordBytesMax = recordBytesMaxOf(settings)
    this.#first = partitionOfKey(fromText(this.name), PARTITIONS_MAX)
    this.#ending = new Cancellation()
    this.#sequence = lastSequence
    if (partitions.isSealed(count) && (name == null || partitions.counts.length === 1) && !this.#skipsWritten) {
      this.#routes = { count, lanes: [] }
    }
  }

  /**
   * id of the producer, which the records contain: pass it to `Stream.prove` to leave out the data of other producers
   */
  get producer (): Uint8Array {
    return producerIdOf(this.#partitions.context.connector.peerId, this.#producerOf(this.#partitions.count))
  }

  /** sequence of the last accepted record, which may not be written yet */
  get lastSequence (): Sequence {
    return this.#sequence
  }

  /**
   * Sequence up to which all records are acknowledged. Pass it as `lastSequence` to a writer of the same name in the
   * program's next run, which must write the same records after it. Partitions may be added in between.
   */
  get ackedSequence (): Sequence {
    let next = this.#held[0]?.sequence ?? this.#sequence + 1
    for (const { frames, writer } of this.#lanes) {
      next = Math.min(next, frames[0]?.frame.sequence ?? writer.openSequence ?? next)
    }

    return next - 1
  }

  /** the error that ended the writer, if any */
  get failure (): Error | undefined {
    return this.#failure
  }

  /** true if the writer has ended, and has no error that still has to be reported to a caller */
  get isOver (): boolean {
    return this.#ending.signal.aborted && (this.#failure == null || this.#isReported)
  }

  /** bytes accepted and not yet acknowledged, in all partitions */
  get pendingBytes (): number {
    return this.#bytes
  }

  /**
   * Accepts one record and copies its data. Returns false when the limit of unacknowledged bytes is reached: wait for
   * `drained()` before writing more.
   *
   * @throws {InvalidArgumentError} if the data can't be written, or the stream doesn't have the partition
   * @throws {MalformedRecordError} if the data is invalid in a stream of records
   * @throws {TooLargeError} if the data doesn't fit into a batch of the stream
   * @throws {BusyError} if the unacknowledged bytes reach twice that limit, because the caller didn't wait for
   * `drained()`
   */
  write (data: Data, options?: RouteOptions): boolean {
    this.#take(this.#encode(data), options === undefined ? undefined : ROUTE_OPTIONS.of(options))

    return this.#bytes < this.#options.inFlightBytes
  }

  /** Writes one record and waits for its acknowledgement. */
  async append (data: Data, options?: RouteOptions): Promise<StreamAppendResult> {
    return await this.add(this.#encode(data), ROUTE_OPTIONS.of(options))
  }

  /**
   * Like `append`, for data that is already encoded, with options for its frame. If the writer refuses the block, this
   * method throws synchronously instead of returning a rejected promise.
   * @internal
   */
  add (data: Uint8Array, options: FrameOptions & RouteOptions): Promise<StreamAppendResult> {
    const result = Promise.withResolvers<StreamAppendResult>()
    // The options are copied field by field for speed. Using the spread operator here, and for the result in
    // `#onAnswer`, would make a run of small appends a third slower.
    const { ack, ackTimeoutMs, proof, sign, partition } = options
    this.#take(data, { ack, ackTimeoutMs, proof, sign, partition, result })

    return result.promise
  }

  /** Resolves when the writer accepts more records. @throws the error that ended the writer; {@link ClosedError} */
  async drained (options?: CallOptions): Promise<void> {
    const { signal } = CALL_OPTIONS.drained.of(options)
    signal?.throwIfAborted()
    for (this.#checkOpen(); this.#bytes >= this.#options.inFlightBytes; this.#checkOpen()) {
      await unlessAborted(this.#change(), signal)
    }
  }

  /**
   * Sends all accepted records and resolves when they are acknowledged.
   *
   * @throws {AckTimeoutError} if batches didn't reach every copy in time; the writer remains usable
   * @throws the error that ended the writer
   */
  async flush (options?: FlushOptions): Promise<void> {
    const { signal } = FLUSH_OPTIONS.of(options)
    signal?.throwIfAborted()
    const last = this.#sequence
    this.#send()
    while (this.#failure == null && this.ackedSequence < last) {
      await unlessAborted(this.#change(), signal)
    }
    this.#checkFailure()
    const missing = this.#missing
    this.#missing = undefined
    if (missing != null) {
      throw missing
    }
  }

  /**
   * Flushes and ends the writer. Records that aren't acknowledged within the timeout, or when the signal aborts, are
   * given up; they may have been written.
   *
   * @throws {ClosedError} if records were given up; also the errors of `flush`
   */
  async close (options?: CloseOptions): Promise<void> {
    const limit = closeLimit(this.#partitions.context.options.clock, options)
    const isFirst = this.#closing == null
    this.#closing ??= this.#close()
    this.#notify()
    const stop = onAbort(limit.signal, () => {
      const [lane] = this.#lanes
      if (this.#lanes.size === 1 && this.#held.length === 0) {
        // If only one partition's writer has blocks, closing that writer gives a better error: it knows how many blocks
        // are given up, and whether they were sent.
        lane!.writer.close({ signal: limit.signal }).catch(() => {/* `onFailure` gets the error */})
      } else if (this.ackedSequence < this.#sequence) {
        this.#stop(
          new ClosedError('closed before all records were acknowledged: they may have been written', {
            cause: limit.signal.reason
          })
        )
      }
    })
    try {
      if (isFirst) {
        await this.#closing
      } else {
        await this.#closing.catch(() => {/* the first call reports it */})
      }
    } finally {
      stop()
      limit.release()
    }
  }

  /** Like `close`, but rejects only with errors that no caller has received. */
  async end (options?: CloseOptions): Promise<void> {
    const wasReported = this.#isReported
    await this.close(options).catch((err: unknown) => {
      if (!wasReported && err !== this.#appendError) {
        throw err
      }
    })
  }

  /** Gives up all unacknowledged records immediately. */
  abort (reason: Error = new ClosedError('the writer is closed', { retryable: false })): void {
    this.#stop(reason)
    this.#isReported = true
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.end()
  }

  /**
   * Writes an iterable of records, or of lists of records, at the pace that the stream accepts, and flushes. Use it as
   * the last stage of a pipe.
   */
  readonly sink = async (source: RecordSource<Data>): Promise<void> => {
    try {
      await sinkInto(this, source, this.#ending.signal, this.#partitions.context.options.clock)
    } catch (err) {
      this.#isReported ||= err === this.#failure
      throw err
    }
  }

  async #close (): Promise<void> {
    try {
      await this.flush()
    } finally {
      // After a failure in one partition, the others may still acknowledge the frames that they have received. So their
      // answers are awaited before the writers are aborted.
      await this.#answered()
      const closed = new ClosedError('the writer is closed', { retryable: false })
      this.#ending.abort(closed)
      this.#lanes.forEach(({ writer }) => {
        writer.abort(closed)
      })
    }
  }

  #encode (data: Data): Uint8Array {
    // After a restart, a named writer has to repeat its records exactly, so they must not depend on a trace.
    const prepared = this.#options.name == null ? this.#partitions.prepare(data) : this.#partitions.untyped(data)

    return this.#toBytes(prepared)
  }

  #checkFailure (): void {
    if (this.#failure != null) {
      this.#isReported = true
      throw this.#failure
    }
  }

  #checkOpen (): void {
    this.#checkFailure()
    if (this.#closing != null) {
      throw new ClosedError('the writer is closed', { retryable: false })
    }
  }

  #take (plain: Uint8Array, wishes: Wishes | undefined): void {
    const data = this.#options.sign === true ? stamped(plain, this.#partitions.context) : plain
    this.#checkOpen()
    if (data.length > this.#recordBytesMax) {
      this.#recordBytesMax = recordBytesMaxOf(this.#partitions.first.settings) // The stream's limit may have been raised.
    }
    if (data.length > this.#recordBytesMax) {
      throw new TooLargeError('A record', data.length, this.#recordBytesMax)
    }
    const most = 2 * this.#options.inFlightBytes + this.#recordBytesMax
    if (this.#bytes > most) {
      throw new BusyError(
        `${this.#bytes} bytes are not acknowledged yet, and the maximum is ${most}: wait for drained()`
      )
    }
    if (wishes?.partition != null) {
      wishes = { ...wishes, partition: this.#partitions.indexOf(wishes.partition) }
    }

    const sequence = ++this.#sequence
    if (wishes != null) {
      this.#wishes.set(sequence, wishes)
    }
    if (!this.#route(data, sequence, wishes)) {
      this.#hold(Uint8Array.from(data), sequence)
      this.#reroute()
    }
  }

  /**
   * Passes a record to its partition's writer. Returns false if the record has to be held back, because the writer is
   * still switching to a new number of partitions.
   */
  #route (data: Uint8Array, sequence: Sequence, wishes: Wishes | undefined): boolean {
    let routes = this.#routes
    if (routes == null || (wishes?.partition ?? 0) >= routes.count) {
      return false
    }
    for (const former of this.#former) {
      const { last, written, count } = former
      if (sequence <= last && sequence <= (written[this.#partitionOf(data, sequence, wishes, count)] ?? 0)) {
        routes = former // The partition already has the record, and acknowledges it as a repeat.
        break
      }
    }
    if (this.#skipsWritten && routes !== this.#routes) {
      this.#skip(sequence)
      return true
    }
    const partition = this.#partitionOf(data, sequence, wishes, routes.count)
    routes.lanes[partition] ??= this.#openLane(partition, routes.count)
    const lane = routes.lanes[partition]
    try {
      lane.writer.writeNumbered(data, sequence, wishes)
    } catch (err) {
      // The record was checked against the size limit of partition 0, but this partition has a lower limit. The record
      // already has its sequence number and can't be left out, so the writer fails.
      this.#hold(data, sequence)
      this.#fail(this.#partitions.named(err as Error, partition))
    }
    this.#count(lane)

    return true
  }

  #skip (sequence: Sequence): void {
    this.#takeWishes(sequence)?.result?.reject(
      new InvalidArgumentError(
        `An earlier writer named ${this.name} has written record ${sequence}, and a writer that signs can't return its position. Repeat records with write instead of append`
      )
    )
  }

  #partitionOf (data: Uint8Array, sequence: Sequence, wishes: Wishes | undefined, count: number): number {
    return count === 1 ? 0 : wishes?.partition ?? (this.#hasKeys ? partitionOfRecord(data, count) : undefined) ??
      partitionOfSequence(sequence - 1, this.#first, count)
  }

  #hold (data: Uint8Array, sequence: Sequence): void {
    this.#held.push({ sequence, data })
    this.#bytes += data.length + HELD_BYTES
  }

  #openLane (partition: number, count: number): Lane {
    const stream = this.#partitions.at(partition)
    const written = this.#skipsWritten ? this.#former.at(-1)!.last : 0
    const lastSequence = written > (this.#options.lastSequence ?? 0) ? written : this.#options.lastSequence
    const writer = stream.partitionWriter(
      { ...this.#options, lastSequence, name: this.#producerOf(count), onAck: undefined },
      {
        partitions: this.#partitions.isFixed ? undefined : count,
        isNew: this.#options.name == null,
        pendingBytes: () => this.#bytes,
        onFrame: pending => {
          lane.frames.push(pending)
          pending.acked.then(() => {
            this.#onAnswer(lane, pending)
          }, (err: Error) => {
            this.#onAnswer(lane, pending, err)
          })
        },
        onFailure: err => {
          if (err instanceof PartitionsChangedError) {
            this.#reportedCount = Math.max(this.#reportedCount, err.partitions)
            this.#reroute()
          } else if (!this.#ending.signal.aborted) {
            this.#fail(this.#partitions.named(err, partition))
          }
        }
      }
    )
    const lane: Lane = { partition, writer, frames: [], bytes: 0 }
    this.#lanes.add(lane)

    return lane
  }

  /**
   * Returns the producer's name for the records that are routed while the stream has `count` partitions. With a single
   * partition, it is the same name that a plain `Writer` uses.
   */
  #producerOf (count: number): string {
    return count === 1 ? this.name : `${this.name}/${count}`
  }

  /**
   * Handles the outcome of a frame. A frame that has failed stays in `lane.frames`, so that `ackedSequence` doesn't
   * advance past it.
   */
  #onAnswer (lane: Lane, pending: PendingAppend, err?: Error): void {
    const { frames } = lane
    const partition = this.#partitions.base + lane.partition
    if (err == null || err instanceof AckTimeoutError) {
      this.#missing ??= err
      frames.splice(frames.indexOf(pending), 1)
    }
    for (const part of pending.parts) {
      this.#onAck?.(part, partition)
      if (this.#wishes.size > 0) {
        part.sequences().forEach((sequence, index) => {
          this.#takeWishes(sequence)?.result?.resolve(Object.assign(part.result(index), { partition }))
        })
      }
    }
    if (err != null && !(err instanceof PartitionsChangedError)) {
      for (const cursor = new BlockCursor(pending.frame); this.#wishes.size > 0 && cursor.next();) {
        this.#reject(this.#takeWishes(cursor.sequence), err)
      }
    }
    this.#count(lane)
    this.#notify()
  }

  /** Passes an error to the caller of an `append`, if there is one. */
  #reject (wishes: Wishes | undefined, err: Error): void {
    if (wishes?.result != null) {
      this.#isReported ||= this.#failure != null
      this.#appendError = err
      wishes.result.reject(err)
    }
  }

  #takeWishes (sequence: Sequence): Wishes | undefined {
    const wishes = this.#wishes.get(sequence)
    this.#wishes.delete(sequence)

    return wishes
  }

  #count (lane: Lane): void {
    const { pendingBytes, failure } = lane.writer
    // The bytes of a failed lane aren't subtracted, because its rejected frames stay in memory until they are routed
    // again.
    if (failure == null) {
      this.#bytes += pendingBytes - lane.bytes
      lane.bytes = pendingBytes
    }
  }

  /** Makes each partition's writer finish and send the frame that it is filling. */
  #send (): void {
    this.#lanes.forEach(({ writer }) => {
      writer.send()
    })
  }

  /** Resolves when every frame that was passed to a partition's writer is acknowledged or rejected. */
  async #answered (): Promise<void> {
    this.#send()
    await Promise.allSettled([...this.#lanes].flatMap(({ frames }) => frames.map(async ({ acked }) => await acked)))
  }

  /** Holds new records back until they can be routed by the stream's current number of partitions. */
  #reroute (): void {
    this.#routes = undefined
    this.#rerouting ??= this.#changeRoutes().catch((err: Error) => {
      this.#fail(err)
    })
  }

  async #changeRoutes (): Promise<void> {
    const partitions = this.#partitions
    const { signal } = this.#ending
    // A partition's writer reports its failure before it has rejected all its frames, so let it finish that first.
    await Promise.resolve()
    await this.#answered()
    signal.throwIfAborted()
    this.#holdRejected()
    if (partitions.count < this.#reportedCount) {
      await partitions.refresh(signal, this.#reportedCount)
    }
    const { count, counts } = partitions
    await partitions.sealed(count, this.#options.deadlineMs, signal)
    // Find out what a previous writer with this name has written while the stream had fewer partitions. The partitions
    // no longer accept records that are routed by an earlier number of partitions, so the answers are final.
    const former: FormerRoutes[] = []
    if (this.#options.name != null) {
      for (const earlier of counts.filter(earlier => earlier < count || this.#skipsWritten)) {
        const written = await partitions.each(async (stream, partition) =>
          partition < earlier ? await stream.lastSequenceOf(this.#producerOf(earlier), signal) : 0
        )
        former.push({ count: earlier, lanes: [], written, last: Math.max(...written) })
      }
    }
    signal.throwIfAborted()

    const held = this.#held
    this.#former = former
    this.#routes = { count, lanes: [] }
    this.#rerouting = undefined
    this.#held = []
    this.#bytes = 0
    for (const { data, sequence } of held) {
      if (this.#failure != null || !this.#route(data, sequence, this.#wishes.get(sequence))) {
        this.#hold(data, sequence)
        this.#reroute()
      }
    }
    this.#send()
    this.#notify()
  }

  /** Closes the partitions' writers, and holds back the records that they couldn't write, to route them again later. */
  #holdRejected (): void {
    for (const { frames, writer } of this.#lanes) {
      for (const { frame } of frames) {
        for (const cursor = new BlockCursor(frame); cursor.next();) {
          this.#held.push({ sequence: cursor.sequence, data: cursor.data })
        }
      }
      writer.abort(new PartitionsChangedError(this.#partitions.first.id, this.#reportedCount))
    }
    this.#lanes.clear()
    this.#held.sort((a, b) => a.sequence - b.sequence)
  }

  /** Ends the writer. Frames that were already sent to the partitions may still be acknowledged. */
  #fail (err: Error): void {
    if (this.#failure != null || this.#ending.signal.aborted) {
      return
    }
    this.#failure = err
    this.#ending.abort(err)
    void this.#answered().then(() => {
      this.#wishes.forEach(wishes => {
        this.#reject(wishes, err)
      })
      this.#wishes.clear()
    })
    this.#notify()
  }

  /** Ends the writer, and gives up the frames in flight. */
  #stop (reason: Error): void {
    this.#fail(reason)
    this.#lanes.forEach(({ writer }) => {
      writer.abort(reason)
    })
  }

  async #change (): Promise<void> {
    this.#changed ??= Promise.withResolvers()
    await this.#changed.promise
  }

  #notify (): void {
    this.#changed?.resolve()
    this.#changed = undefined
  }
}
