/**
 * Turns the records of a table's partitions into changes. If records that the caller has received are trimmed or lost,
 * the caller's copy of the table may be wrong, so the watch yields `reset` and starts again.
 */
import { Cancellation } from '../../../base/abort.js'
import { pause } from '../../../base/deadline.js'
import {
  CatenaryError,
  ClosedError,
  InvalidArgumentError,
  LostRecordsError,
  MissedDeletesError,
  TrimmedError
} from '../../../base/errors.js'
import { BlockKind, bytesEqual, decodeDescriptor, decodeSealFrame, startHeightOf } from '../../../chain/index.js'
import { UTF_8 } from '../../../chain/records/block-text.js'
import { lossBefore, positionAfter } from '../../../client/read/resumed-read.js'
import { SurvivorBatch } from '../../../client/read/survivor-batch.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import type { Height } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { Heights } from '../../../client/partitions/position.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { ReadBatch } from '../../../client/read/survivor-batch.js'
import type { Trust } from '../../../client/validators.js'
import type { Schema } from '../../../client/schema.js'
import type { AuthorOptions } from '../../../client/authors/author-options.js'

/** pause before a watch starts again after its stream was unavailable, in ms */
const RETRY_MS = 1_000

/** A key as a table returns it: text if it is UTF-8, and otherwise bytes. */
export type TableKey = string | Uint8Array

export type TableChange<T = unknown> =
  /** `block` is the new record */
  | { readonly type: 'put', readonly key: TableKey, readonly record: StreamRecord<T> }
  /** `block` is the tombstone */
  | { readonly type: 'delete', readonly key: TableKey, readonly record: StreamRecord }
  /**
   * The changes so far include everything that was acknowledged before the call of `watch`, or before the last `reset`.
   */
  | { readonly type: 'ready' }
  /** records were trimmed or lost, or deletes may have been missed: discard all keys. The whole table follows */
  | { readonly type: 'reset' }

interface WatchPlan extends AuthorOptions {
  readonly trust: Trust | undefined
  readonly prefix: Uint8Array | undefined
}

/** How far a partition was read. */
interface Cursor {
  readonly stream: Partition
  /** the height after the last record that was yielded or skipped; undefined at the start */
  height: Height | undefined
  /** the height below which the partition was compacted when the watch began to read it from its start */
  horizon: Height | undefined
  /**
   * The lowest height from which the caller may have a record. A trim beyond this height requires a reset. The value is
   * `unknown` until a resumed watch gets its first batch.
   */
  first: Height | 'unknown' | undefined
}

/** The read of one partition. */
interface Reading {
  readonly cursor: Cursor
  readonly batches: AsyncGenerator<ReadBatch, void, undefined>
  /**
   * The height that the read must reach before the watch is ready. It is the partition's end when the read began, or
   * the height up to which a later compaction has gone, because that compaction may have removed records in favor of
   * newer records beyond the old end.
   */
  end: Height
}

export function tableKeyOf (key: Uint8Array): TableKey {
  try {
    return UTF_8.decode(key)
  } catch {
    return Uint8Array.from(key)
  }
}

interface WatchPlan {
  readonly trust: Trust | undefined
  readonly prefix: Uint8Array | undefined
  readonly schema?: Schema | undefined
}

export class TableWatch {
  readonly #streams: readonly Partition[]
  readonly #options: WatchPlan
  #cursors: readonly Cursor[] = []
  #isReady = false

  constructor (
    streams: readonly Partition[],
    options: WatchPlan
  ) {
    this.#streams = streams
    this.#options = options
  }

  /** the height in each partition after all changes that were yielded; empty before the watch has begun */
  get heights (): Heights {
    const cursors = this.#cursors

    return Object.assign(cursors.map(({ height }) => height), { horizons: cursors.map(({ horizon }) => horizon) })
  }

  /** @param hasCopy - true if the caller may have records from below the heights in `from` */
  async *changes (from: Heights, hasCopy: boolean, signal: AbortSignal): AsyncGenerator<TableChange, void, undefined> {
    this.#begin(from, hasCopy)
    for (let wasReady = false;;) {
      try {
        for await (const change of this.#read(signal)) {
          wasReady ||= change.type === 'ready'
          yield change
        }
        return
      } catch (err) {
        signal.throwIfAborted()
        if (err instanceof TrimmedError || err instanceof LostRecordsError || err instanceof MissedDeletesError) {
          const hasBegun = this.#isReady || this.#cursors.some(({ height }) => height != null)
          this.#begin([], false)
          if (hasBegun) {
            yield { type: 'reset' }
          }
        } else if (wasReady && err instanceof CatenaryError && err.retryable) {
          await pause(this.#streams[0]!.context.options.clock, RETRY_MS, signal)
        } else {
          throw err
        }
      }
    }
  }

  #begin (from: Heights, hasCopy: boolean): void {
    this.#isReady = false
    this.#cursors = this.#streams.map((stream, index) => {
      const height = from[index] === 0 ? undefined : from[index]
      return {
        stream,
        height,
        horizon: from.horizons?.[index],
        first: hasCopy && height != null ? 'unknown' : undefined
      }
    })
  }

  /** @throws {TrimmedError} if the position to read is trimmed, or if a record is trimmed after it was yielded */
  async *#read (outer: AbortSignal): AsyncGenerator<TableChange, void, undefined> {
    const { prefix, schema } = this.#options
    const limit = new Cancellation(outer)
    try {
      const readings = await Promise.all(this.#cursors.map(async cursor => await this.#open(cursor, limit.signal)))
      const loading = new Set(readings.filter(({ cursor, end }) => end > (cursor.height ?? 0)))
      yield* this.#readyUnless(loading)
      for await (const { reading, batch } of merged(readings)) {
        const { cursor } = reading
        const horizon = batch instanceof SurvivorBatch ? batch.horizon : 0
        if (cursor.first === 'unknown') {
          // This watch resumes an earlier watch, which has seen all trims before this segment. So the caller's records
          // begin at the start height that this segment's descriptor gives for the stream. A batch of compacted records
          // doesn't show that start, so 0 is assumed.
          cursor.first = horizon > 0 ? 0 : startHeightOf(decodeDescriptor(batch.descriptorBytes!))
        }
        checkNotTrimmed(batch, cursor.first)
        cursor.horizon ??= horizon
        for (const block of batch.records()) {
          const { key, value } = block.parts()
          cursor.height = block.height + 1
          if (key != null && (prefix == null || bytesEqual(key.subarray(0, prefix.length), prefix))) {
            cursor.first ??= block.height
            yield { type: value == null ? 'delete' : 'put', key: tableKeyOf(key), record: block.withSchema(schema) }
          }
        }
        checkNotTrimmed(batch, cursor.first)
        cursor.height = positionAfter(batch, cursor.height)
        reading.end = Math.max(reading.end, horizon)
        if (batch.to >= reading.end && loading.delete(reading)) {
          yield* this.#readyUnless(loading)
        }
      }
    } finally {
      limit.abort(new ClosedError('the read has ended'))
    }
  }

  *#readyUnless (loading: ReadonlySet<Reading>): Generator<TableChange, void, undefined> {
    if (loading.size === 0 && !this.#isReady) {
      this.#isReady = true
      yield { type: 'ready' }
    }
  }

  /**
   * Begins the read of one partition. It checks the position itself, because an ordinary read wouldn't always report
   * that earlier records were lost or trimmed.
   *
   * @throws {LostRecordsError} if a recovery has cut off records before the position
   * @throws {TrimmedError} if the position is trimmed
   * @throws {InvalidArgumentError} if the position is after the end
   */
  async #open (cursor: Cursor, signal: AbortSignal): Promise<Reading> {
    const { stream, height: from, horizon } = cursor
    const { trust, authors, onRejected } = this.#options
    const tail = await stream.tail({ trust, signal })
    const loss = from == null ? undefined : lossBefore(await stream.recoveries({ signal }), from)
    if (loss != null) {
      throw loss
    }
    const start = cursor.first == null ? 0 : await stream.heightOf('start', { signal })
    if (from != null && from < start) {
      throw new TrimmedError(stream.id, start, stream.id)
    }
    if (from != null && from > tail.end) {
      throw new InvalidArgumentError(
        `watch: from is height ${from}, but ${stream.name} ends at ${tail.end}. Is it the position of another stream?`
      )
    }

    return {
      cursor,
      end: (tail.height ?? -1) + 1,
      batches: stream.batches(onlyGiven({ from, horizon, follow: true, trust, authors, onRejected, signal }))
    }
  }
}

/** @throws {TrimmedError} if a batch shows that a record that was yielded is no longer kept */
function checkNotTrimmed (batch: ReadBatch, first = Infinity): void {
  const last = batch instanceof SurvivorBatch ? undefined : batch.frames.at(-1)
  // The descriptor is checked even if the batch has no seal, because a read can continue after a trim without getting
  // the trim's seal.
  const descriptor = last?.kind === BlockKind.seal
    ? decodeSealFrame(last).successor
    : decodeDescriptor(batch.descriptorBytes!)
  if (descriptor != null && startHeightOf(descriptor) > first) {
    throw new TrimmedError(descriptor.settings.name, startHeightOf(descriptor), descriptor.firstKept!.id)
  }
}

/** Yields the batches of all readings in the order of their arrival. Each reading fetches one batch ahead. */
async function* merged (
  readings: readonly Reading[]
): AsyncGenerator<{ readonly reading: Reading, readonly batch: ReadBatch }, void, undefined> {
  const arrived: Array<readonly [Reading, Promise<IteratorResult<ReadBatch, void>>]> = []
  let wake = Promise.withResolvers<void>()
  const pull = (reading: Reading): void => {
    const next = reading.batches.next()
    const arrive = (): void => {
      arrived.push([reading, next])
      wake.resolve()
    }
    next.then(arrive, arrive)
  }

  readings.forEach(pull)
  for (let open = readings.length; open > 0;) {
    if (arrived.length === 0) {
      wake = Promise.withResolvers()
      await wake.promise
    }
    const [reading, next] = arrived.shift()!
    const { done, value: batch } = await next
    if (done === true) {
      open--
    } else {
      pull(reading)
      yield { reading, batch }
    }
  }
}
