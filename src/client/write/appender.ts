import { onAbort, unlessAborted } from '../../base/abort.js'
import { parseToken } from '../../chain/index.js'
import { ClosedError, DeadlineError, KeyConflictError, TailMismatchError } from '../../base/errors.js'
import { isRetryable } from '../routing/attempts.js'
import { resultIn } from './acked-frame.js'
import { APPEND_OPTIONS, checkCondition, checkProvable } from './write-options.js'
import type { Clock } from '../../base/clock.js'
import type { AppendResult } from './acked-frame.js'
import type { QueuedAppend } from './append-queue.js'
import type { BlockData, ToBytes } from './block-data.js'
import type { AppendOptions } from './write-options.js'
import type { Writer } from './writer.js'

type Condition = Pick<QueuedAppend, 'expectTail' | 'expectKey'>
type CheckedOptions = ReturnType<typeof APPEND_OPTIONS.of>

/**
 * Implements `Stream.append`. It sends all calls, in order, through one writer, so that they get sequence numbers and
 * are safe to retry. After a failure, the next call gets a new writer with another producer name.
 */
export class Appender {
  readonly #makeWriter: () => Writer
  readonly #toBytes: ToBytes
  readonly #isEmpty: () => Promise<boolean>
  readonly #clock: Clock
  /** limit for one append, in ms */
  readonly #deadlineMs: number
  #writer: Writer | undefined
  /** settles after the last conditional append, which must be alone in flight */
  #alone: Promise<unknown> | undefined
  /** when the last conditional append was written or rejected */
  #answeredMs = -Infinity
  /** incremented by each `close`, which gives up earlier appends only */
  #generation = 0
  /** appends of this and earlier generations are given up */
  #givenUp = -1

  /** @param isEmpty - returns true if the stream has no data */
  constructor (
    makeWriter: () => Writer,
    toBytes: ToBytes,
    isEmpty: () => Promise<boolean>,
    { clock, deadlineMs }: { readonly clock: Clock, readonly deadlineMs: number }
  ) {
    this.#makeWriter = makeWriter
    this.#isEmpty = isEmpty
    this.#toBytes = toBytes
    this.#clock = clock
    this.#deadlineMs = deadlineMs
  }

  /** Appends the data as it is at the moment of the call. */
  async append (data: BlockData, options: AppendOptions | undefined): Promise<AppendResult> {
    const checked = APPEND_OPTIONS.of(options)
    const { signal } = checked
    checkCondition('append', options)
    signal?.throwIfAborted()

    return unlessAborted(this.#append(this.#toBytes(data), checked), signal)
  }

  /** Resolves when each append is acknowledged or rejected. When the signal aborts, all are given up. */
  async close (signal: AbortSignal): Promise<void> {
    const generation = this.#generation++
    const stop = onAbort(signal, () => {
      this.#givenUp = Math.max(this.#givenUp, generation)
      this.#writer?.close({ signal }).catch(() => {/* as below */})
    })

    // other clients may append to the same stream meanwhile
    const closed = (this.#alone ?? Promise.resolve()).then(async () => {
      await this.#writer?.close({ signal }).catch(() => {
        // the caller of each failed append has received its error
      })
      this.#writer = undefined // with its last frame
    })
    this.#alone = closed

    try {
      await closed
    } finally {
      stop()
      if (this.#alone === closed) {
        this.#alone = undefined
      }
    }
  }

  async #append (data: Uint8Array, options: CheckedOptions): Promise<AppendResult> {
    const { expectTail, ifHeight, ifAbsent, signal } = checkProvable(options)
    const generation = this.#generation
    if (expectTail != null || ifHeight != null || ifAbsent) {
      const condition: Condition = expectTail == null
        ? { expectKey: ifHeight ?? 'absent' }
        : { expectTail: expectTail === 'empty' ? expectTail : parseToken(expectTail).block }
      const copy = Uint8Array.from(data)
      return this.#takeTurn(signal, async () => this.#appendAlone(copy, condition, options, generation))
    }
    if (this.#alone != null) {
      const copy = Uint8Array.from(data)
      // the next append may start once the writer has this one, without waiting for its answer
      const { written } = await this.#takeTurn(signal, async () => {
        const written = this.#appendShared(copy, options, generation)
        written.catch(() => {/* thrown below */})
        return { written }
      })
      return await written
    }

    return this.#appendShared(data, options, generation)
  }

  async #appendShared (data: Uint8Array, options: CheckedOptions, generation: number): Promise<AppendResult> {
    const { pending: queued, index } = this.#current(generation).add(data, options)
    const { acked } = await queued

    return resultIn(await acked, index)
  }

  /** Appends with nothing else in flight, so that a rejection leaves no gap in the sequence. */
  async #appendAlone (
    data: Uint8Array,
    condition: Condition,
    options: CheckedOptions,
    generation: number,
    isRepeat = false
  ): Promise<AppendResult> {
    const { ack, ackTimeoutMs, proof } = options
    const before = this.#current(generation)
    await before.flush().catch(() => {
      // the caller of each failed append has received its error; a failed writer is replaced below
    })

    const writer = this.#current(generation)
    const pending = writer.addExpecting(data, { ...condition, ack, ackTimeoutMs, proof })
    try {
      return resultIn(await pending.acked, 0)
    } catch (err) {
      if (err instanceof KeyConflictError) {
        writer.takeBack()
      } else if (err instanceof TailMismatchError) {
        writer.takeBack()
        if (condition.expectTail === 'empty' && !isRepeat && await this.#isEmpty().catch(() => false)) {
          // everything was trimmed, and nothing was written after the last trimmed block
          return this.#appendAlone(data, { expectTail: parseToken(err.tail).block }, options, generation, true)
        }
      }
      throw err
    }
  }

  /**
   * Waits for the earlier appends. @throws {DeadlineError} if none of them finishes within the limit of one append; the
   * signal's reason if it aborts before
   */
  async #takeTurn<T> (signal: AbortSignal | undefined, append: () => Promise<T>): Promise<T> {
    const calledMs = this.#clock.nowMs()
    const turn = (this.#alone ?? Promise.resolve()).then(async () => {
      signal?.throwIfAborted() // no caller waits for it any longer, and it was never sent
      if (this.#clock.nowMs() - Math.max(calledMs, this.#answeredMs) >= this.#deadlineMs) {
        throw new DeadlineError(`not sent: the previous append timed out after ${this.#deadlineMs} ms`)
      }
      return await append()
    })
    const settled = turn.then(() => true, (err: unknown) => !isRetryable(err)).then(isAnswered => {
      if (isAnswered) {
        this.#answeredMs = this.#clock.nowMs()
      }
      if (this.#alone === settled) {
        this.#alone = undefined
      }
    })
    this.#alone = settled

    return turn
  }

  /** @throws {ClosedError} if the calls of that generation are given up */
  #current (generation: number): Writer {
    if (generation <= this.#givenUp) {
      throw new ClosedError('not written: closed before it was sent')
    }
    if (this.#writer == null || this.#writer.failure != null) {
      this.#writer = this.#makeWriter()
    }

    return this.#writer
  }
}
