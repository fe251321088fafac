import { unlessAborted } from '../../../base/abort.js'
import { pause } from '../../../base/deadline.js'
import { IdConflictError, InvalidArgumentError, KeyConflictError, TrimmedError } from '../../../base/errors.js'
import { listOf } from '../../../base/options.js'
import { concat, decodeRecord, fromText, sha256, toHex, toText } from '../../../chain/index.js'
import { closeLimit } from '../../../client/closing.js'
import { partitionOfKey } from '../../../chain/records/partitioner.js'
import { recordKey } from '../../../client/validators.js'
import { asStored, bytesFor } from '../../../client/write/record-input.js'
import { checkUpdate } from '../../../client/write/typed-values.js'
import { checkCondition } from '../../../client/write/write-options.js'
import { blocksOfPage, KeyFinder } from '../../../client/read/key-finder.js'
import { checkPlacedKeys } from '../../../protocols/find/service.js'
import { TABLE_OPTIONS } from './table-options.js'
import { TableQueue } from './table-queue.js'
import { TableView } from './table-view.js'
import { TableWatch } from './table-watch.js'
import { destinationOf, inSpan } from '../../../base/tracer.js'
import { onlyGiven } from '../../../base/undefined-options.js'
import { selectionOfKey } from '../../../client/selection.js'
import type { Proof } from '../../../chain/index.js'
import type { ClientContext } from '../../../client/client-context.js'
import type { CloseOptions } from '../../../client/closing.js'
import type { Partitions } from '../../../client/partitions/partitions.js'
import type { Heights, Read } from '../../../client/partitions/position.js'
import type { PartitionAppender } from '../../../client/write/appender.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { ProveOptions } from '../../../client/read/read-options.js'
import type { AppendResult } from '../../../client/write/acked-batch.js'
import type { RecordData } from '../../../client/write/record-input.js'
import type { AppendOptions } from '../../../client/write/write-options.js'
import type {
  DeleteOptions,
  GetOptions,
  KeysOptions,
  PutOptions,
  UpdateOptions,
  WatchOptions
} from './table-options.js'
import type { Turn } from './table-queue.js'
import type { TableChange, TableKey } from './table-watch.js'
import type { Partition } from '../../../client/partition.js'
import type { InputOf, TypedRecord } from '../../../client/schema.js'

/** checks the keys of `getMany`. Their number is limited, because all of them have to fit into the queue */
const keysToGet = listOf(recordKey, 100_000).needed
const encode = bytesFor('records')
/**
 * After a conflict, `update` pauses for a random multiple of the time that the attempt took. The highest multiple
 * doubles with each conflict, up to this factor. So contending clients take turns, however slow the cluster is.
 */
const PAUSE_FACTOR_MAX = 64
const PAUSE_MS_MAX = 2_000

/** A key or a value. Text is written as UTF-8. */
export type TableData = NonNullable<RecordData['value']>

/** The values that a table with the input type `In` accepts. */
type TableValue<In> = [In] extends [never] ? TableData : NonNullable<In>

/** A record with a proof that it is in its stream. */
export type ProvenRecord<T = unknown> = StreamRecord<T> & { readonly proof: Proof }

type CheckedGet = ReturnType<typeof TABLE_OPTIONS.get.of>

/** A partition of a table. */
interface Part {
  readonly number: number
  readonly stream: Partition
  readonly appender: PartitionAppender
}

/**
 * The latest record of each key of a stream with `keyIndex`. Returned by `Stream.table`.
 *
 * Calls take effect in the order in which they were made, even if they aren't awaited: a read sees all earlier writes
 * and no later one, and the records of a partition are in the order of their calls. Calls wait in a queue, and their
 * deadlines begin when it is their turn. A call throws a {@link BusyError} if the queue is full. If a partition is
 * unavailable until a call's deadline, the calls that wait behind that call fail too.
 *
 * With several partitions, calls for a key throw an {@link InvalidArgumentError} unless the stream has `placedKeys`.
 */
export class Table<T = unknown, In = InputOf<T>> {
  readonly #partitions: Partitions
  readonly #parts: readonly Part[]
  readonly #context: ClientContext
  readonly #queue: TableQueue

  /** @internal */
  constructor (partitions: Partitions) {
    this.#partitions = partitions
    this.#parts = partitions.all.map((stream, number) => ({
      number,
      stream,
      appender: stream.makeAppender()
    }))
    this.#context = partitions.context
    this.#queue = new TableQueue(partitions.count, this.#context.options.clock)
  }

  /**
   * Returns the latest record of a key; undefined if the key is absent or deleted. Erased records don't count.
   *
   * @throws {UnconfirmedError} if no majority of the copies has given the same answer by the deadline
   * @throws {RejectedRecordError} if the option `authors` rejects the key's latest record or tombstone
   * @throws {BusyError} if the nodes are still indexing the stream at the deadline
   * @throws {NotAllowedError} {@link StreamUnavailableError}
   */
  async get (key: TableData, options: GetOptions & { readonly proof: true }): Promise<ProvenRecord<T> | undefined>
  async get (key: TableData, options?: GetOptions): Promise<StreamRecord<T> | undefined>
  async get (key: TableData, options?: GetOptions): Promise<StreamRecord<T> | undefined> {
    return await this.#inSpan(
      'get',
      () => this.#get(recordKey.needed.check(key, 'get: key'), TABLE_OPTIONS.get.of(options))
    )
  }

  /**
   * Returns what `get` returns for each of up to 100,000 keys, in their order. It isn't a snapshot: other clients may
   * write between the reads of two keys.
   *
   * @throws as `get` does
   */
  async getMany (
    keys: readonly TableData[],
    options: GetOptions & { readonly proof: true }
  ): Promise<Array<ProvenRecord<T> | undefined>>
  async getMany (keys: readonly TableData[], options?: GetOptions): Promise<Array<StreamRecord<T> | undefined>>
  async getMany (keys: readonly TableData[], options?: GetOptions): Promise<Array<StreamRecord<T> | undefined>> {
    const checked = TABLE_OPTIONS.getMany.of(options)
    const all = keysToGet.check(keys, 'getMany: keys')

    return await this.#inSpan('getMany', () => Promise.all(all.map(async key => await this.#get(key, checked))))
  }

  /**
   * Returns all keys that have a value, sorted by their bytes. Later writes wait until this call has read the table.
   *
   * @throws as `Stream.stream` does
   */
  async keys (options?: KeysOptions): Promise<TableKey[]> {
    const { signal, ...wanted } = TABLE_OPTIONS.keys.of(options)
    // The caller's function may write to this table, and such a write waits for this read. So it is awaited afterwards.
    const handlings: Array<Promise<unknown>> = []
    const onRejected: KeysOptions['onRejected'] = wanted.onRejected && ((error, block) => {
      const handling = Promise.resolve(wanted.onRejected!(error, block))
      handling.catch(() => {/* the error is thrown after the read */})
      handlings.push(handling)
    })
    const found = await this.#afterWrites(signal, async (stream, signal) => {
      const keys = new Map<string, TableKey>()
      for await (const change of new TableWatch([stream], { ...wanted, onRejected }).changes([], false, signal)) {
        if (change.type === 'ready') {
          break
        } else if (change.type === 'reset') {
          keys.clear()
        } else if (change.type === 'put') {
          keys.set(toHex(change.record.parts().key!), change.key)
        } else {
          keys.delete(toHex(change.record.parts().key!))
        }
      }
      return [...keys]
    })
    await unlessAborted(Promise.all(handlings), signal)
    const keys = new Map(found.flat())

    return [...keys].sort(([a], [b]) => a < b ? -1 : 1).map(([, key]) => key)
  }

  /**
   * Sets the value of a key.
   *
   * @throws {KeyConflictError} with the key's current height, if a condition fails. Nothing is written then
   * @throws {InvalidArgumentError} for a missing value, or if both `ifHeight` and `ifAbsent` are given
   * @throws {TrimmedError} if the record was written, but `trim` or `compact` removed it before a retry could confirm
   * it
   * @throws as `Stream.append` does
   */
  async put (key: TableData, value: TableValue<In>, options?: PutOptions): Promise<AppendResult> {
    const { headers, ...rest } = TABLE_OPTIONS.put.of(options)
    checkCondition('put', options)
    if (value == null) {
      throw new InvalidArgumentError(`put: the value is ${String(value)}. To remove the key, use delete`)
    }

    return await this.#write('put', { key, value, headers }, rest)
  }

  /** Deletes a key by writing a tombstone, even if the key is absent. @throws as `put` does */
  async delete (key: TableData, options?: DeleteOptions): Promise<AppendResult> {
    return await this.#write('delete', { key, value: null }, TABLE_OPTIONS.delete.of(options))
  }

  /**
   * Replaces a key's value atomically: reads it, calls `change`, and writes the result unless the key has changed
   * meanwhile. In that case the update starts again, so `change` may be called several times.
   *
   * Later writes wait for the update. If `change` takes over a second, later calls of the table go first, because
   * `change` itself may be waiting for one of them.
   *
   * @param change - gets the latest record, or undefined; returns the new value, or null to delete the key
   * @throws {InvalidArgumentError} in a typed table, if the latest value has a field that the schema would drop
   * @throws {DeadlineError} if no acknowledgement arrived in time; the change may have been written
   * @throws as `get` and `put` do, and what `change` throws
   */
  async update (
    key: TableData,
    change: (latest: StreamRecord<T> | undefined) => TableValue<In> | null | Promise<TableValue<In> | null>,
    options?: UpdateOptions
  ): Promise<AppendResult> {
    const { id, headers, sign, authors, signal } = TABLE_OPTIONS.update.of(options)
    const { calls, options: { clock } } = this.#context
    const bytes = recordKey.needed.check(key, 'update: key')
    if (typeof change !== 'function') {
      throw new InvalidArgumentError('update: change must be a function that returns the new value')
    }

    const { type } = this.#partitions
    const part = this.#placedPartOf(bytes)
    const identity = id == null ? {} : { id: idOfUpdate(id, bytes) }
    calls.keep(this)

    return await this.#queue.run(
      { partition: part.number, key: bytes, kind: 'alone', bytes: bytes.length, signal },
      async turn => {
        for (let factor = 4;; factor = Math.min(2 * factor, PAUSE_FACTOR_MAX)) {
          const beganMs = clock.nowMs()
          const latest = await turn.send(
            'read',
            async () => await this.#find(part, bytes, TABLE_OPTIONS.get.of(onlyGiven({ authors, signal })))
          )
          let data: Uint8Array
          try {
            const value = await turn.waitFor(async () => await change(latest))
            if (value === undefined) {
              throw new InvalidArgumentError(
                'update: change returned undefined. Return a value, or null to delete the key'
              )
            }
            data = this.#encode({ key: bytes, value, headers })
            if (type != null && latest != null && value !== null) {
              checkUpdate(type, latest, toText(decodeRecord(data).value!))
            }
          } catch (err) {
            // `change` may have failed only because it has seen the result of the first update with this id.
            const unchanged = encode({ key: bytes, value: latest?.parts().value ?? null })
            const first = id == null || signal?.aborted === true
              ? undefined
              : await findUpdate(part, turn, unchanged, identity)
            if (first == null) {
              throw err
            }
            return first
          }
          signal?.throwIfAborted()
          try {
            const condition = latest == null ? { ifAbsent: true } : { ifHeight: latest.height }
            return await append(part, turn, data, { ...condition, ...identity, sign })
          } catch (err) {
            if (err instanceof IdConflictError && id != null) {
              // The value of a repeat usually differs, because `change` has seen the result of the first update.
              return repeatOf(err)
            }
            if (!(err instanceof KeyConflictError)) {
              throw err
            }
          }
          await calls.run(signal, async signal => {
            await pause(clock, clock.random() * Math.min(factor * (clock.nowMs() - beganMs + 1), PAUSE_MS_MAX), signal)
          })
        }
      }
    )
  }

  /**
   * Yields the changes that build up the table's current content, then `ready`, and then each later change, until the
   * signal aborts or the stream is locked. After `reset`, discard all keys, because the whole table follows again. To
   * resume a watch later, pass its `position` as `from`. If that position can't be continued, the watch yields `reset`.
   *
   * @throws as `Stream.stream` does. After the first `ready`, the watch waits while the stream is unavailable, instead
   * of throwing
   */
  watch (options?: WatchOptions): Read<TableChange<T>> {
    const { from, signal, ...wanted } = TABLE_OPTIONS.watch.of(options)
    const partitions = this.#partitions
    const watch = new TableWatch(partitions.all, { ...wanted, schema: partitions.schema })
    const begin = async (signal: AbortSignal): Promise<Heights> => {
      await this.#afterWrites(signal, async () => {})
      return await partitions.heightsOf(from, { allowTrimmed: true, signal })
    }
    const changes = this.#context.calls.iterate(signal, async function* ({ signal }) {
      yield* watch.changes(await begin(signal), from !== 'end', signal)
    })

    return Object.defineProperty(changes, 'position', {
      get: () => watch.heights.length === 0 ? undefined : partitions.positionOf(watch.heights)
    }) as Read<TableChange<T>>
  }

  /** Loads the table into memory, and keeps it current until it is closed or the signal aborts. @throws as `watch` */
  async view (options?: KeysOptions): Promise<TableView<T>> {
    const { signal } = TABLE_OPTIONS.view.of(options)

    return await TableView.open(this.#partitions.all, signal => this.watch({ ...options, signal }), signal)
  }

  /** Runs `work` after the earlier calls that concern a key, and before the later ones. @internal */
  async inTurn<R> (key: Uint8Array, signal: AbortSignal | undefined, work: () => Promise<R>): Promise<R> {
    const { number: partition } = this.#partOf(key)
    this.#context.calls.keep(this)

    return await this.#queue.run({ partition, key, kind: 'alone', bytes: key.length, signal }, work)
  }

  /** @internal */
  get isIdle (): boolean {
    return this.#queue.isEmpty
  }

  /**
   * Waits for all calls that were made so far. Writes that aren't done by the time limit fail. The table still accepts
   * calls afterwards.
   *
   * @internal
   */
  async close (options: CloseOptions | undefined): Promise<void> {
    const limit = closeLimit(this.#context.options.clock, options)
    await this.#queue.drain(limit.signal)
    await Promise.all(this.#parts.map(async ({ appender }) => await appender.close(limit.signal)))
    limit.release()
  }

  async #get (key: Uint8Array, options: CheckedGet): Promise<StreamRecord<T> | undefined> {
    const part = this.#placedPartOf(key)
    const reading = this.#queue.run(
      { partition: part.number, key, kind: 'read', bytes: key.length, signal: options.signal },
      async turn => await turn.send('read', async () => await this.#find(part, key, options))
    )

    // `calls.run` could be used instead to reject when the client closes, but it takes twice the memory for each
    // waiting call.
    return await unlessAborted(reading, this.#context.calls.closing)
  }

  async #find (part: Part, key: Uint8Array, options: CheckedGet): Promise<StreamRecord<T> | undefined> {
    const { fresh, proof, authors, signal, trust = fresh ? this.#context.options.trust : 'node' } = options
    const { context } = part.stream
    const seeksPrevious = authors != null && part.stream.settings.compact == null
    const limit = seeksPrevious ? 2 : 1
    const { selector } = selectionOfKey(key)
    const finder = new KeyFinder(context, { selector, from: 0, limit, newestFirst: true, fresh, trust })
    const [block, previous] = blocksOfPage(await context.calls.run(signal, async signal => await finder.find(signal)))
    // If a tombstone is all that is left of a key, the key is absent whether the tombstone's author is accepted or not.
    // That doesn't hold in a compacted stream, where a forged tombstone may have displaced the key's value.
    const isAbsent = seeksPrevious && block?.parts().value == null && previous == null
    if (block != null && authors != null && !isAbsent) {
      const check = part.stream.authors.checkFor({ authors, trust, selector })
      await context.calls.run(signal, async signal => await check.demand(block, signal))
    }
    if (block?.parts().value == null) {
      return undefined
    }
    const typed = block.withSchema<T>(this.#partitions.schema)

    return proof ? Object.assign(typed, { proof: await proveRecord(part.stream, block, signal) }) : typed
  }

  /** Calls `read` for each partition, after the writes so far and before later ones. */
  async #afterWrites<R> (
    signal: AbortSignal | undefined,
    read: (stream: Partition, signal: AbortSignal) => Promise<R>
  ): Promise<R[]> {
    return await this.#context.calls.run(
      signal,
      async signal =>
        await Promise.all(
          this.#parts.map(async part =>
            await this.#queue.run(
              { partition: part.number, kind: 'read', bytes: 0, signal },
              async turn => await turn.send('read', async () => await read(part.stream, signal))
            )
          )
        )
    )
  }

  /** Encodes a record. Its value is null only if the caller has asked to delete the key. */
  #encode ({ value, ...others }: TypedRecord<unknown>): Uint8Array {
    const content = value === null && this.#partitions.schema != null ? { tombstone: true } : { value }

    return encode(this.#partitions.prepare({ ...others, ...content }))
  }

  async #write (
    call: string,
    record: TypedRecord<unknown>,
    { signal, ...options }: AppendOptions
  ): Promise<AppendResult> {
    const key = recordKey.needed.check(record.key, `${call}: key`)
    const data = this.#encode({ ...record, key })
    const part = this.#placedPartOf(key)
    const kind = options.ifHeight != null || options.ifAbsent === true ? 'alone' : 'write'
    this.#context.calls.keep(this)

    return await this.#queue.run(
      { partition: part.number, key, kind, bytes: data.length, signal },
      async turn => await append(part, turn, data, options)
    )
  }

  #inSpan<R> (operation: string, work: () => Promise<R>): Promise<R> {
    return inSpan(this.#context.connector.tracer, operation, destinationOf(this.#partitions.first.name), work)
  }

  #placedPartOf (key: Uint8Array): Part {
    checkPlacedKeys(this.#partitions.all)

    return this.#partOf(key)
  }

  #partOf (key: Uint8Array): Part {
    return this.#parts[partitionOfKey(key, this.#parts.length)]!
  }
}

/** Returns the id of an update's record. It depends on the key too, so that one event can update several keys. */
function idOfUpdate (id: string, key: Uint8Array): string {
  return toHex(sha256(concat([sha256(key), fromText(id)])))
}

/** Returns the earlier update with an id, if there is one. It writes nothing, because its condition never holds. */
async function findUpdate (
  part: Part,
  turn: Turn,
  data: Uint8Array,
  identity: AppendOptions
): Promise<AppendResult | undefined> {
  try {
    return await append(part, turn, data, { ...identity, ifHeight: Number.MAX_SAFE_INTEGER - 1 })
  } catch (err) {
    if (err instanceof IdConflictError) {
      return repeatOf(err)
    }
    if (err instanceof KeyConflictError) {
      return undefined
    }
    throw err
  }
}

function repeatOf ({ token, height, timestamp }: IdConflictError): AppendResult {
  return { token, height, timestamp, provisional: false, repeated: true }
}

/**
 * Appends a record. It takes no signal, because later calls must wait for the outcome even if this call was aborted.
 */
async function append (part: Part, turn: Turn, data: Uint8Array, options: AppendOptions): Promise<AppendResult> {
  return await turn.send('write', async () => await part.appender.append(asStored(data), options))
}

/**
 * Proves a record by its token. If a compaction has removed the segment that the token names, the record is proven by
 * its height.
 */
async function proveRecord (
  stream: { prove(blocks: ProveOptions): Promise<Proof> },
  { height, token }: StreamRecord,
  signal: AbortSignal | undefined
): Promise<Proof> {
  return await stream.prove({ height, token, signal }).catch(async (err: unknown) => {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
    return await stream.prove({ height, signal })
  })
}
