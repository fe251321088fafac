import { onAbort, unlessAborted } from '../../base/abort.js'
import { ID_HEADER, keyOfRecord } from '../../chain/index.js'
import { CatenaryError, ClosedError, DeadlineError, InvalidArgumentError } from '../../base/errors.js'
import { parseHeights } from '../partitions/position.js'
import { isRetryable } from '../routing/attempts.js'
import { untimedSelectionOf } from '../selection.js'
import { resultIn } from './acked-batch.js'
import { isPlainCall } from './append-call.js'
import { bytesFor, transientBytesFor } from './record-input.js'
import { hasValidId, withId, withListCount } from './record-ids.js'
import { SharedWriter } from './shared-writer.js'
import { APPEND_OPTIONS, checkCondition, checkProvable } from './write-options.js'
import { mustSign, stamped } from '../authors/signing.js'
import type { Clock } from '../../base/clock.js'
import type { Settings } from '../../chain/index.js'
import type { KeyCondition } from '../../protocols/append/service.js'
import type { AppendResult, ListAppendResult, StreamAppendResult } from './acked-batch.js'
import type { AppendCall, CheckedAppend } from './append-call.js'
import type { RecordInput, ToBytes } from './record-input.js'
import type { SharedTarget, SharedWriterOptions } from './shared-writer.js'
import type { AppendOptions, IfNone } from './write-options.js'
import type { Writer } from './writer.js'
import type { StampContext } from '../authors/signing.js'
import type { ClientContext } from '../client-context.js'

/** Consecutive calls of the `SharedWriter`. They run concurrently, and take one turn among the other appends. */
interface SharedRun {
  /** the value of `#lastTurn` as long as no other append was called after them */
  readonly turn: Promise<unknown>
  /** a promise if the run has to wait for earlier appends */
  readonly begun: SharedWriter | Promise<SharedWriter>
  /** resolves `turn` */
  readonly end: () => void
  /** true once a call has reached the writer */
  hasSent: boolean
  /** the number of calls without a result */
  calls: number
  /** how many of those are plain appends, which only take part to keep their place in the order */
  plainCalls: number
}

/** What an appender needs of its writer. */
type Appending = Pick<Writer, 'failure' | 'close' | 'pendingBytes'> & { flush(): Promise<void> }

/** The functions with which an appender writes to one partition, or to all partitions of a stream. */
export interface Sender<W extends Appending, R> {
  /** @throws {InvalidArgumentError} naming the invalid option */
  check(options: AppendOptions | undefined): CheckedAppend
  makeWriter(): W
  /** Sends a plain append: a single block without an id or a condition. */
  send(writer: W, data: Uint8Array, options: AppendCall['options']): Promise<R>
  readonly routes: SharedWriterOptions['routes']
  /** Converts a result of the `SharedWriter` to the form that `send` returns. */
  resultOf(shared: StreamAppendResult): R
}

export type PartitionAppender = Appender<Writer, AppendResult>

export function partitionSender (target: SharedTarget): Sender<Writer, AppendResult> {
  return {
    check: options => APPEND_OPTIONS.of(options),
    makeWriter: () => target.appendingWriter(undefined),
    async send (writer, data, options) {
      const { pending: queued, index } = writer.add(data, options)
      const { acked } = await queued

      return resultIn(await acked, index)
    },
    routes: async () => ({ targets: [target], fixed: target.settings.partition ?? 0 }),
    resultOf: ({ partition: _, ...result }) => result
  }
}

/**
 * Implements `append`. Plain appends go through a pipelined writer, and all others through a `SharedWriter`. The two
 * take turns, so that all calls keep their order. Both number their blocks, which makes them safe to retry. After a
 * failure, the next call gets a new writer with another producer name.
 */
export class Appender<W extends Appending, R> {
  readonly #sender: Sender<W, R>
  readonly #toBytes: ToBytes
  /** converts a single record, which `#appendOne` copies before it first waits */
  readonly #toTransientBytes: ToBytes
  readonly #hasRecords: boolean
  readonly #settings: Settings
  readonly #context: StampContext
  readonly #clock: Clock
  readonly #tracer: SharedWriterOptions['tracer']
  /** time limit for one append, in ms */
  readonly #deadlineMs: number
  #writer: W | undefined
  #sharedWriter: SharedWriter | undefined
  #run: SharedRun | undefined
  /** settles after the last turn that is queued; undefined if there is none */
  #lastTurn: Promise<unknown> | undefined
  /** when an append that had to wait for its turn was last written or definitely rejected */
  #answeredMs = -Infinity
  /**
   * counts the calls of `close`. Each append notes this number as its generation, so that a `close` gives up only the
   * appends that began before it
   */
  #generation = 0
  /** appends whose generation (see `#generation`) is at most this number are given up */
  #givenUp = -1

  constructor (
    sender: Sender<W, R>,
    settings: Settings,
    context: Pick<ClientContext, 'connector' | 'options'>
  ) {
    const { content } = settings
    const { clock, appendDeadlineMs: deadlineMs } = context.options
    const { tracer } = context.connector
    this.#settings = settings
    this.#context = context
    this.#sender = sender
    this.#toBytes = bytesFor(content)
    this.#toTransientBytes = transientBytesFor(content)
    this.#hasRecords = content === 'records'
    this.#clock = clock
    this.#tracer = tracer
    this.#deadlineMs = deadlineMs
  }

  /** true if no append waits for its answer */
  get isIdle (): boolean {
    return this.#lastTurn == null && (this.#writer?.failure != null || (this.#writer?.pendingBytes ?? 0) === 0)
  }

  /** Appends the data as it is at the moment of the call. */
  async append (data: RecordInput, options: AppendOptions | undefined): Promise<R> {
    const call = this.#callOf([this.#toTransientBytes(data)], options)

    return await unlessAborted(this.#appendOne(call), call.options.signal)
  }

  /**
   * Appends all items of a list, or none of them.
   *
   * @param prepare - checks and converts an item
   */
  async appendList (
    list: readonly unknown[],
    prepare: (item: unknown) => RecordInput,
    options: AppendOptions | undefined
  ): Promise<ListAppendResult> {
    if (list.length === 0) {
      throw new InvalidArgumentError('append: the list is empty. Give it at least one item')
    }
    const blocks = Array.from(list, (item, index) => {
      try {
        return this.#toBytes(prepare(item))
      } catch (err) {
        if (err instanceof CatenaryError) {
          err.message = `Item ${index} of the list: ${err.message}`
        }
        throw err
      }
    })
    const call = this.#callOf(blocks, options)
    const results = await unlessAborted(this.#appendShared(call), call.options.signal)

    return { ...results[0]!, tokens: results.map(({ token }) => token) }
  }

  /** Appends the finished records of a transaction if all its conditions hold, and returns their positions. */
  async appendTransaction (
    blocks: readonly Uint8Array[],
    keyConditions: readonly KeyCondition[],
    signal: AbortSignal | undefined
  ): Promise<AppendResult[]> {
    const options = APPEND_OPTIONS.of({ signal })
    const call = { blocks, hasRecords: this.#hasRecords, hasId: false, keyConditions, isTransaction: true, options }

    return await unlessAborted(this.#appendShared(call), signal)
  }

  /** Checks a call's options, and gives its records their id and their stamps. It may modify the list `blocks`. */
  #callOf (blocks: Uint8Array[], given: AppendOptions | undefined): AppendCall {
    const options = checkProvable(this.#sender.check(given))
    const { id, ifHeight, ifAbsent, ifNone, signal } = options
    const hasRecords = this.#hasRecords
    checkCondition('append', given)
    signal?.throwIfAborted()

    const hasKeyCondition = ifHeight != null || ifAbsent
    if (hasKeyCondition && hasRecords && keyOfRecord(blocks[0]!) == null) {
      throw new InvalidArgumentError(
        "append: ifHeight and ifAbsent need a key. Give one to the record, or to a list's first record"
      )
    }
    if (id != null) {
      if (!hasRecords) {
        throw new InvalidArgumentError(
          "append: an id is a header of a record, but the stream holds bytes. Create a stream without content: 'bytes'"
        )
      }
      blocks[0] = withId(blocks[0]!, id)
    }
    const lastWithId = hasRecords ? blocks.findLastIndex(hasValidId) : -1
    if (lastWithId > 0) {
      throw new InvalidArgumentError(
        `append: item ${lastWithId} of the list has the header ${ID_HEADER}. A list has one id, which belongs to its first record`
      )
    }
    const sign = mustSign(options, this.#settings)
    if (lastWithId === 0) {
      blocks[0] = withListCount(blocks[0]!, blocks.length, sign)
    }

    return {
      blocks: sign ? blocks.map(record => stamped(record, this.#context)) : blocks,
      hasRecords,
      hasId: lastWithId === 0,
      keyConditions: hasKeyCondition ? [{ index: 0, height: ifHeight }] : [],
      ifNone: ifNone && checkedIfNone(ifNone),
      options: sign ? { ...options, sign } : options
    }
  }

  /**
   * Resolves when all earlier appends are acknowledged or rejected. When the signal aborts, the pending appends are
   * given up.
   */
  async close (signal: AbortSignal): Promise<void> {
    const generation = this.#generation++
    const stop = onAbort(signal, () => {
      this.#givenUp = Math.max(this.#givenUp, generation)
      this.#writer?.close({ signal }).catch(() => {/* each failed append reports its own error */})
      this.#endSharedWriter()
    })

    // `close` takes its turn like an append, because other callers may keep appending to the same stream meanwhile.
    const closed = (this.#lastTurn ?? Promise.resolve()).then(async () => {
      await this.#writer?.close({ signal }).catch(() => {
        // The caller of each failed append has received its error.
      })
      this.#writer = undefined // This releases the writer's last frame.
      this.#endSharedWriter()
    })
    this.#lastTurn = closed

    try {
      await closed
    } finally {
      stop()
      if (this.#lastTurn === closed) {
        this.#lastTurn = undefined
      }
    }
  }

  async #appendOne (call: AppendCall): Promise<R> {
    const run = this.#openRun()
    // If each plain append between two conditional ones took a turn of its own, none of them would share a frame.
    if (!isPlainCall(call) || (run != null && run.calls > run.plainCalls)) {
      const [result] = await this.#appendShared(call)
      return this.#sender.resultOf(result!)
    }
    const { blocks, options } = call
    const generation = this.#generation
    if (this.#lastTurn == null) {
      return await this.#sender.send(this.#current(generation), blocks[0]!, options)
    }
    const copy = new Uint8Array(blocks[0]!)
    // The next append may start as soon as the writer has accepted this block. The promise of the acknowledgement is
    // wrapped in an object, because `#takeTurn` would otherwise wait for it too.
    const { written } = await this.#takeTurn(options.signal, async () => {
      const written = this.#sender.send(this.#current(generation), copy, options)
      written.catch(() => {/* thrown below */})
      return { written }
    })

    return await written
  }

  async #appendShared (call: AppendCall): Promise<StreamAppendResult[]> {
    const copy = { ...call, blocks: call.blocks.map(data => new Uint8Array(data)) }
    const plainCalls = Number(isPlainCall(call))
    const run = this.#openRun() ?? this.#beginRun()
    this.#run = run
    run.calls++
    run.plainCalls += plainCalls
    try {
      const writer = run.begun instanceof SharedWriter ? run.begun : await run.begun
      run.hasSent = true
      return await writer.append(copy)
    } finally {
      run.calls--
      run.plainCalls -= plainCalls
      if (run.calls === 0) {
        this.#endRun(run)
      }
    }
  }

  /** Returns the run that a call can join without overtaking an earlier call, if there is one. */
  #openRun (): SharedRun | undefined {
    const run = this.#run

    return run != null && run.calls > 0 && run.turn === this.#lastTurn ? run : undefined
  }

  #beginRun (): SharedRun {
    const generation = this.#generation
    const begun = this.isIdle ? this.#currentShared(generation) : this.#takeTurn(undefined, async () => {
      await this.#writer?.flush().catch(() => {
        // The caller of each failed append has received its error.
      })
      return this.#currentShared(generation)
    })
    // The calls of the run wait for `begun`, so the run ends after all earlier turns.
    const { promise: turn, resolve: end } = Promise.withResolvers<void>()
    this.#lastTurn = turn

    return { turn, begun, end, hasSent: false, calls: 0, plainCalls: 0 }
  }

  #endRun ({ turn, end, hasSent }: SharedRun): void {
    if (hasSent) {
      this.#answeredMs = this.#clock.nowMs()
    }
    if (this.#lastTurn === turn) {
      this.#lastTurn = undefined
    }
    end()
  }

  /** @throws {ClosedError} as `#current` does */
  #currentShared (generation: number): SharedWriter {
    this.#checkNotGivenUp(generation)
    this.#sharedWriter ??= new SharedWriter({ routes: this.#sender.routes, clock: this.#clock, tracer: this.#tracer })

    return this.#sharedWriter
  }

  #endSharedWriter (): void {
    this.#sharedWriter?.abort(new ClosedError('closed before it was acknowledged: it may have been written'))
    this.#sharedWriter = undefined
    this.#run = undefined
  }

  /**
   * Calls `append` once all earlier queued appends have finished.
   *
   * @throws {DeadlineError} if no earlier append is answered within the deadline of one append
   * @throws the signal's reason, if it aborts before this append's turn
   */
  async #takeTurn<T> (signal: AbortSignal | undefined, append: () => Promise<T>): Promise<T> {
    const calledMs = this.#clock.nowMs()
    const turn = (this.#lastTurn ?? Promise.resolve()).then(async () => {
      signal?.throwIfAborted() // The append wasn't sent yet, so an abort can still cancel it.
      if (this.#clock.nowMs() - Math.max(calledMs, this.#answeredMs) >= this.#deadlineMs) {
        throw new DeadlineError(`not sent: the previous append timed out after ${this.#deadlineMs} ms`)
      }
      return await append()
    })
    const settled = turn.then(() => true, (err: unknown) => !isRetryable(err)).then(isAnswered => {
      if (isAnswered) {
        this.#answeredMs = this.#clock.nowMs()
      }
      if (this.#lastTurn === settled) {
        this.#lastTurn = undefined
      }
    })
    this.#lastTurn = settled

    return turn
  }

  /**
   * Returns the writer, and replaces it first if it has failed.
   *
   * @throws {ClosedError} if a `close` has given up the append, which has noted `generation` when it began
   */
  #current (generation: number): W {
    this.#checkNotGivenUp(generation)
    if (this.#writer == null || this.#writer.failure != null) {
      this.#writer = this.#sender.makeWriter()
    }

    return this.#writer
  }

  #checkNotGivenUp (generation: number): void {
    if (generation <= this.#givenUp) {
      throw new ClosedError('not written: closed before it was sent')
    }
  }
}

function checkedIfNone ({ where, from = 0 }: IfNone): AppendCall['ifNone'] {
  return {
    selection: untimedSelectionOf(where, 'append: ifNone: where'),
    from: typeof from === 'number' ? from : parseHeights(from)!
  }
}
