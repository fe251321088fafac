/** Keeps the order of a table's calls, and limits how many of them run and wait. */
import PQueue from 'p-queue'
import { unlessAborted } from '../../../base/abort.js'
import { BusyError, CatenaryError, ClosedError, DeadlineError } from '../../../base/errors.js'
import { toHex } from '../../../chain/index.js'
import type { Clock } from '../../../base/clock.js'

/**
 * The maximum number of concurrent reads of one table. More wouldn't be faster, and thousands would time out together.
 */
const READS_MAX = 64
/** the lowest limit for concurrent reads in each partition, however many partitions share `READS_MAX` */
const READS_PER_PARTITION_MIN = 4
/** the maximum number of bytes of data in all unfinished calls. Beyond this limit, a call fails with a `BusyError` */
const QUEUE_BYTES_MAX = 128 * 1024 * 1024
/** the bytes that each call counts against `QUEUE_BYTES_MAX`, in addition to its data */
const CALL_BYTES = 1024
/**
 * How long a call holds back later calls while it waits for the user's code, such as the `change` of `update`, in ms.
 * The limit is needed because that code may itself be waiting for a later call, which would be a deadlock.
 */
const KEEP_PLACE_MS = 1_000
/** the name that stands for all keys of a partition. It can't collide with a key's name, which is hexadecimal */
const ALL_KEYS = '*'

export interface TableCall {
  readonly partition: number
  /** undefined if the call reads all keys */
  readonly key?: Uint8Array
  /**
   * Reads run concurrently with other reads, and writes with other writes. A write that depends on the current value
   * runs `alone`.
   */
  readonly kind: 'read' | 'write' | 'alone'
  /** the size of the data that the call keeps in memory */
  readonly bytes: number
  readonly signal: AbortSignal | undefined
}

/** What a call may do when it is its turn. */
export interface Turn {
  /**
   * Sends a request to the partition. If an earlier request of the same kind found the partition unavailable while this
   * call was waiting, this throws the earlier request's error instead.
   */
  readonly send: <T>(kind: 'read' | 'write', request: () => Promise<T>) => Promise<T>
  /**
   * Waits for the user's code. If that code takes more than a second, later calls may go first, which prevents a
   * deadlock.
   */
  readonly waitFor: <T>(work: () => T | Promise<T>) => Promise<T>
}

/** Consecutive calls of one kind for the same key. They run concurrently, after the previous run of that key. */
interface Run {
  /** the key in hexadecimal, or `ALL_KEYS` */
  readonly name: string
  readonly kind: TableCall['kind']
  /** resolves when the previous `Run` of this key has finished */
  readonly after: Promise<void> | undefined
  readonly finished: PromiseWithResolvers<void>
  calls: number
}

/** The calls of one partition. */
interface Lane {
  /** the last unfinished run of each key */
  readonly runs: Map<string, Run>
  readonly reads: PQueue
  /** resolves when the latest write has been passed to the writer, so that writes keep their order */
  written?: Promise<void>
  /** the number of successful requests */
  answers: number
  /** separately for reads and for writes: all calls whose number is below `before` fail with `err` */
  readonly failed: { [kind in 'read' | 'write']?: { readonly err: Error, readonly before: number } }
}

export class TableQueue {
  readonly #clock: Clock
  readonly #lanes: readonly Lane[]
  readonly #unfinished = new Set<Promise<unknown>>()
  #bytes = 0
  /** the number of the next call */
  #next = 0

  constructor (partitions: number, clock: Clock) {
    const concurrency = Math.max(READS_PER_PARTITION_MIN, Math.floor(READS_MAX / partitions))
    this.#clock = clock
    this.#lanes = Array.from(
      { length: partitions },
      () => ({ runs: new Map(), reads: new PQueue({ concurrency }), answers: 0, failed: {} })
    )
  }

  get isEmpty (): boolean {
    return this.#unfinished.size === 0
  }

  /**
   * Runs a call after the earlier calls that could change its result, or whose results it could change. If the call's
   * signal aborts, the promise rejects immediately, but later calls still wait for the requests that it has sent.
   *
   * @throws {BusyError} if the queue is full
   */
  async run<T> (call: TableCall, work: (turn: Turn) => Promise<T>): Promise<T> {
    const bytes = CALL_BYTES + call.bytes
    if (this.#bytes + bytes > QUEUE_BYTES_MAX) {
      throw new BusyError(
        `The table's queue is full, so the call was not sent. Wait for some of the ${this.#unfinished.size} earlier calls`
      )
    }
    const running = this.#inTurn(call, work).finally(() => {
      this.#bytes -= bytes
      this.#unfinished.delete(running)
    })
    this.#bytes += bytes
    this.#unfinished.add(running)

    return await unlessAborted(running, call.signal)
  }

  /**
   * Resolves when all calls so far have finished. If the signal aborts first, the writes that haven't been sent yet
   * fail.
   */
  async drain (signal: AbortSignal): Promise<void> {
    const before = this.#next++
    await unlessAborted(Promise.allSettled(this.#unfinished), signal).catch(() => {
      for (const { failed } of this.#lanes) {
        failed.write = { err: new ClosedError('not written: closed before it was sent'), before }
      }
    })
  }

  async #inTurn<T> ({ partition, key, kind, signal }: TableCall, work: (turn: Turn) => Promise<T>): Promise<T> {
    const lane = this.#lanes[partition]!
    const number = this.#next++
    const runs = namesOf(key, kind).map(name => join(lane, name, kind))
    const leave = (): void => {
      runs.splice(0).forEach(run => {
        if (--run.calls === 0) {
          run.finished.resolve()
          if (lane.runs.get(run.name) === run) {
            lane.runs.delete(run.name)
          }
        }
      })
    }
    const start = async (): Promise<T> => {
      signal?.throwIfAborted()
      return await work({
        send: async (kind, request) => await this.#send(lane, kind, { number, signal }, request),
        waitFor: async work => await this.#waitFor(work, leave)
      })
    }
    const earlier = runs.map(({ after }) => after)
    const written = kind === 'write' ? Promise.withResolvers<void>() : undefined
    if (written != null) {
      earlier.push(lane.written)
      lane.written = written.promise
    }

    try {
      for (const finished of earlier) {
        await finished
      }
      const result = kind === 'read' ? lane.reads.add(start) : start()
      written?.resolve()
      return await result
    } finally {
      leave()
    }
  }

  async #send<T> (
    lane: Lane,
    kind: 'read' | 'write',
    { number, signal }: { readonly number: number, readonly signal: AbortSignal | undefined },
    request: () => Promise<T>
  ): Promise<T> {
    const { answers, failed: { [kind]: failure } } = lane
    if (failure != null && number < failure.before) {
      throw failure.err
    }
    try {
      const result = await request()
      lane.answers++
      return result
    } catch (err) {
      // If the partition is unavailable, the calls that are waiting for it fail too. Otherwise each of them would try
      // until its own deadline, and a later write might overtake the write that has failed.
      const isUnavailable = err instanceof CatenaryError && err.retryable && err !== signal?.reason
      if (isUnavailable && lane.failed[kind] === failure && (kind === 'write' || lane.answers === answers)) {
        lane.failed[kind] = {
          err: kind === 'read'
            ? err
            : new DeadlineError(`not sent, because an earlier write has failed: ${err.message}`, { cause: err }),
          before: this.#next
        }
      }
      throw err
    }
  }

  async #waitFor<T> (work: () => T | Promise<T>, leave: () => void): Promise<T> {
    const next = this.#next
    const check = (): void => {
      if (this.#next > next) {
        leave()
      } else {
        stop = this.#clock.after(KEEP_PLACE_MS, check)
      }
    }
    let stop = this.#clock.after(KEEP_PLACE_MS, check)
    try {
      return await work()
    } finally {
      stop()
    }
  }
}

/**
 * Returns the names of the queues in which a call waits: that of its key, or `ALL_KEYS` if it reads all keys. A write
 * waits in both, because it also has to wait for the calls that read all keys.
 */
function namesOf (key: Uint8Array | undefined, kind: TableCall['kind']): string[] {
  if (key == null) {
    return [ALL_KEYS]
  }
  return kind === 'read' ? [toHex(key)] : [toHex(key), ALL_KEYS]
}

/**
 * Adds a call to the last `Run` of a key if it may run together with the calls in that `Run`. Otherwise, the call
 * begins a new `Run`, which waits for the last.
 */
function join ({ runs }: Lane, name: string, kind: TableCall['kind']): Run {
  const last = runs.get(name)
  const run = last?.kind === kind && kind !== 'alone'
    ? last
    : { name, kind, after: last?.finished.promise, finished: Promise.withResolvers<void>(), calls: 0 }
  runs.set(name, run)
  run.calls++

  return run
}
