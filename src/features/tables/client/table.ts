import { pause } from '../../../base/deadline.js'
import { InvalidArgumentError, KeyConflictError, TrimmedError } from '../../../base/errors.js'
import { hashOfKey } from '../../../chain/index.js'
import { checkKeyIndex } from '../../../protocols/find/service.js'
import { partitionOfKey } from '../../../client/partitions/partitioner.js'
import { recordKey } from '../../../client/validators.js'
import { checkCondition } from '../../../client/write/write-options.js'
import { KeyFinder } from '../../../client/read/key-finder.js'
import { TABLE_OPTIONS } from './table-options.js'
import { TableView } from './table-view.js'
import { watchTable } from './table-watch.js'
import type { Proof } from '../../../chain/index.js'
import type { ClientContext } from '../../../client/client-context.js'
import type { StreamBlock } from '../../../client/read/block.js'
import type { ProveOptions } from '../../../client/read/read-options.js'
import type { AppendResult } from '../../../client/write/acked-frame.js'
import type { RecordData } from '../../../client/write/block-data.js'
import type { AppendOptions } from '../../../client/write/write-options.js'
import type { DeleteOptions, GetOptions, PutOptions, UpdateOptions, WatchOptions } from './table-options.js'
import type { TableChange } from './table-watch.js'
import type { Partition } from '../../../client/partition.js'

/** A writer has one conditional append in flight, so the keys of a partition are spread over this many. */
const WRITERS = 16
/**
 * After a conflict, `update` pauses for a random multiple of the attempt's duration, whose limit doubles up to this. So
 * contending clients take turns however slow the cluster is.
 */
const PAUSE_FACTOR_MAX = 64
const PAUSE_MS_MAX = 2_000

/** A key or a value. Text is written as UTF-8. */
export type TableData = NonNullable<RecordData['value']>

/** A record with a proof that it is in its stream. */
export type ProvenRecord = StreamBlock & { readonly proof: Proof }

/**
 * The latest record of each key of a stream with `keyIndex`. Calls that change one key are written in their order.
 * Returned by `Stream.table`.
 */
export class Table {
  readonly #partitions: readonly Partition[]
  readonly #context: ClientContext

  /** @internal */
  constructor (partitions: readonly Partition[]) {
    checkKeyIndex(partitions[0]!.settings)
    this.#partitions = partitions
    this.#context = partitions[0]!.context
  }

  /**
   * Returns the latest record of a key; undefined if the key is absent or deleted. Erased records don't count.
   *
   * @throws {UnconfirmedError} if no majority of the shards gives the same answer until the deadline
   * @throws {BusyError} if nodes are still indexing the stream then
   * @throws {NotAllowedError} {@link StreamUnavailableError}
   */
  async get (key: TableData, options: GetOptions & { readonly proof: true }): Promise<ProvenRecord | undefined>
  async get (key: TableData, options?: GetOptions): Promise<StreamBlock | undefined>
  async get (key: TableData, options?: GetOptions): Promise<StreamBlock | undefined> {
    const { fresh, proof, signal, trust = fresh ? this.#context.options.trust : 'node' } = TABLE_OPTIONS.get.of(options)
    const bytes = recordKey.needed.check(key, 'get: key')
    const stream = this.#partitionOf(bytes)
    const { context } = stream
    const finder = new KeyFinder(context, { key: bytes, from: 0, limit: 1, newestFirst: true, fresh, trust })
    const { blocks: [block] } = await context.calls.run(signal, async signal => await finder.find(signal))
    if (block?.record().value == null) {
      return undefined
    }

    return proof ? Object.assign(block, { proof: await proveRecord(stream, block, signal) }) : block
  }

  /**
   * Sets the value of a key.
   *
   * @throws {KeyConflictError} with the key's current height, if a condition fails. Nothing is written then
   * @throws {InvalidArgumentError} for a missing value, or both conditions
   * @throws {TrimmedError} if the record was written, but `trim` or `compact` removed it before a retry could confirm
   * it
   * @throws as `Stream.append` does
   */
  async put (key: TableData, value: TableData, options?: PutOptions): Promise<AppendResult> {
    const { headers, ifHeight, ...rest } = TABLE_OPTIONS.put.of(options)
    checkCondition('put', options)
    if (value == null) {
      throw new InvalidArgumentError(`put: the value is ${String(value)}. To remove the key, use delete`)
    }

    return await this.#write('put', { key, value, headers }, { ...rest, ...ifHeight == null ? {} : { ifHeight } })
  }

  /** Deletes a key by writing a tombstone, also if it is absent. @throws as `put` does */
  async delete (key: TableData, options?: DeleteOptions): Promise<AppendResult> {
    const { ifHeight, ...rest } = TABLE_OPTIONS.delete.of(options)
    checkCondition('delete', options)

    return await this.#write('delete', { key }, { ...rest, ...ifHeight == null ? {} : { ifHeight } })
  }

  /**
   * Replaces a key's value atomically: reads it, calls `change`, and writes the result unless the key has changed
   * meanwhile. In that case it starts again, so `change` may be called several times.
   *
   * @param change - gets the latest record, or undefined; returns the new value, or null to delete the key
   * @throws {DeadlineError} if no acknowledgement arrived in time; the change may have been written
   * @throws as `get` and `put` do, and what `change` throws
   */
  async update (
    key: TableData,
    change: (latest: StreamBlock | undefined) => TableData | null | Promise<TableData | null>,
    options?: UpdateOptions
  ): Promise<AppendResult> {
    const { headers, signal } = TABLE_OPTIONS.update.of(options)
    const { calls, options: { clock } } = this.#context
    const bytes = recordKey.needed.check(key, 'update: key')
    if (typeof change !== 'function') {
      throw new InvalidArgumentError('update: change must be a function that returns the new value')
    }

    for (let factor = 4;; factor = Math.min(2 * factor, PAUSE_FACTOR_MAX)) {
      const beganMs = clock.nowMs()
      const latest = await this.get(bytes, { signal })
      const value = await change(latest)
      if (value === undefined) {
        throw new InvalidArgumentError('update: change returned undefined. Return a value, or null to delete the key')
      }
      try {
        const condition = latest == null ? { ifAbsent: true } : { ifHeight: latest.height }
        return await this.#write('update', { key: bytes, value, headers }, { ...condition, signal })
      } catch (err) {
        if (!(err instanceof KeyConflictError)) {
          throw err
        }
      }
      await calls.run(signal, async signal => {
        await pause(clock, clock.random() * Math.min(factor * (clock.nowMs() - beganMs + 1), PAUSE_MS_MAX), signal)
      })
    }
  }

  /**
   * Yields the changes that lead to the table's content, then `ready`, and then each later change, until the signal
   * aborts or the stream is locked. After `reset`, discard everything: it starts again.
   *
   * @throws as `Stream.stream` does. After the first `ready`, it waits for an unavailable stream instead
   */
  watch (options?: WatchOptions): AsyncGenerator<TableChange, void, undefined> {
    const { trust, signal } = TABLE_OPTIONS.watch.of(options)
    const { calls, options: { clock } } = this.#context

    return calls.iterate(signal, signal => watchTable(this.#partitions, { trust, clock }, signal))
  }

  /** Loads the table into memory, and keeps it current until it is closed or the signal aborts. @throws as `watch` */
  async view (options?: WatchOptions): Promise<TableView> {
    const { trust, signal } = TABLE_OPTIONS.view.of(options)

    return await TableView.open(signal => this.watch({ trust, signal }), signal)
  }

  async #write (call: string, record: RecordData, options: AppendOptions): Promise<AppendResult> {
    const key = recordKey.needed.check(record.key, `${call}: key`)
    this.#context.calls.checkOpen()

    return await this.#partitionOf(key).appender(hashOfKey(key) & (WRITERS - 1)).append({ ...record, key }, options)
  }

  #partitionOf (key: Uint8Array): Partition {
    return this.#partitions[partitionOfKey(key, this.#partitions.length)]!
  }
}

/** Proves a record by its token. A survivor has left the chain that its token names, so it is proven by its height. */
async function proveRecord (
  stream: { prove(blocks: ProveOptions): Promise<Proof> },
  { height, token }: StreamBlock,
  signal: AbortSignal | undefined
): Promise<Proof> {
  return await stream.prove({ height, token, signal }).catch(async (err: unknown) => {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
    return await stream.prove({ height, signal })
  })
}
