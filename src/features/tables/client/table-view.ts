import { Cancellation } from '../../../base/abort.js'
import { ClosedError } from '../../../base/errors.js'
import { toHex } from '../../../chain/index.js'
import { FollowedErasures } from './followed-erasures.js'
import { tableKeyOf } from './table-watch.js'
import type { Partition } from '../../../client/partition.js'
import type { StreamRecord } from '../../../client/read/stream-record.js'
import type { TableChange, TableKey } from './table-watch.js'

/**
 * The prefix with which a key that isn't UTF-8 is stored in the view's map. No text key can begin with it, because it
 * is half of a surrogate pair.
 */
const BYTES_MARK = '\ud800'

/**
 * A table in memory: a read-only map from each key to its latest record. It follows the stream, so it lags a moment
 * behind writes, and longer while the stream is unavailable. It drops an erased record about five seconds after the
 * erasure is due. If the view can no longer follow the stream, every use of it throws the reason.
 */
export class TableView<T = unknown> implements Iterable<[TableKey, StreamRecord<T>]> {
  readonly #following: Cancellation
  readonly #erasures: FollowedErasures
  #records = new Map<string, StreamRecord<T>>()
  /** the map that gets the changes. It differs from `#records` while the table is being loaded */
  #changing = new Map<string, StreamRecord<T>>()
  #ended: Promise<unknown> = Promise.resolve()
  #failure: { readonly err: unknown } | undefined

  private constructor (partitions: readonly Partition[], signal: AbortSignal | undefined) {
    this.#following = new Cancellation(signal)
    this.#erasures = new FollowedErasures(partitions)
  }

  /** Opens a view, and resolves once it has loaded the table. @internal */
  static async open<T> (
    partitions: readonly Partition[],
    watch: (signal: AbortSignal) => AsyncIterable<TableChange<T>>,
    signal: AbortSignal | undefined
  ): Promise<TableView<T>> {
    const view = new TableView<T>(partitions, signal)
    const following = view.#following
    const ready = Promise.withResolvers<void>()
    const fail = (err: unknown): void => {
      view.#failure ??= { err }
      view.#records.clear()
      view.#changing.clear()
      following.abort(err as Error)
      ready.reject(err)
    }
    // The watch of a locked stream ends, but its records can still be erased.
    view.#ended = Promise.all([
      view.#follow(watch(following.signal), ready.resolve).catch(fail),
      view.#erasures.follow(() => view.#dropErased(), following.signal).catch(fail)
    ]).finally(() => {
      following.release()
    })
    await ready.promise

    return view
  }

  get size (): number {
    return this.#current.size
  }

  get (key: TableKey): StreamRecord<T> | undefined {
    return this.#current.get(nameOf(key))
  }

  has (key: TableKey): boolean {
    return this.#current.has(nameOf(key))
  }

  *keys (): Generator<TableKey, void, undefined> {
    for (const [key] of this.entries()) {
      yield key
    }
  }

  values (): IterableIterator<StreamRecord<T>> {
    return this.#current.values()
  }

  *entries (): Generator<[TableKey, StreamRecord<T>], void, undefined> {
    for (const [name, block] of this.#current) {
      yield [name.startsWith(BYTES_MARK) ? block.parts().key! : name, block]
    }
  }

  forEach (call: (block: StreamRecord<T>, key: TableKey, view: this) => void): void {
    for (const [key, block] of this.entries()) {
      call(block, key, this)
    }
  }

  [Symbol.iterator] (): Generator<[TableKey, StreamRecord<T>], void, undefined> {
    return this.entries()
  }

  /** Stops following the stream. */
  async close (): Promise<void> {
    this.#following.abort(new ClosedError('the view is closed', { retryable: false }))
    await this.#ended
  }

  get #current (): ReadonlyMap<string, StreamRecord<T>> {
    if (this.#failure != null) {
      throw this.#failure.err
    }

    return this.#records
  }

  /** Applies changes to the view. After a reset, the old content stays visible until the new content is complete. */
  async #follow (changes: AsyncIterable<TableChange<T>>, onReady: () => void): Promise<void> {
    for await (const change of changes) {
      switch (change.type) {
        case 'put':
          if (this.#erasures.has(change.record)) {
            this.#changing.delete(nameOf(change.key))
          } else {
            this.#changing.set(nameOf(change.key), change.record.detached())
          }
          break
        case 'delete':
          this.#changing.delete(nameOf(change.key))
          break
        case 'reset':
          this.#changing = new Map()
          break
        case 'ready':
          this.#records = this.#changing
          onReady()
      }
    }
  }

  #dropErased (): void {
    for (const records of new Set([this.#records, this.#changing])) {
      for (const [name, record] of records) {
        if (this.#erasures.has(record)) {
          records.delete(name)
        }
      }
    }
  }
}

function nameOf (given: TableKey): string {
  const key = typeof given === 'string' ? given : tableKeyOf(given)

  return typeof key === 'string' ? key : BYTES_MARK + toHex(key)
}
