import { partitionCountOf } from '../chain/index.js'
import { CoreStream } from '../client/core-stream.js'
import { CALL_OPTIONS, signalOf } from '../client/options.js'
import { partsOf } from '../client/partitions/partitions.js'
import { checkKeyIndex } from '../protocols/find/service.js'
import { Group } from '../features/groups/client/group.js'
import { linkPath } from '../features/http-api/client/link-path.js'
import { findCopies } from '../features/pipelines/client/find-copies.js'
import { listPipelines, PipelineHandle } from '../features/pipelines/client/pipeline-handle.js'
import { Pipeline } from '../features/pipelines/client/pipeline.js'
import { compact } from '../features/tables/client/compaction.js'
import { KeyPlacement } from '../features/tables/client/key-placement.js'
import { Table } from '../features/tables/client/table.js'
import { recordKey } from '../client/validators.js'
import type { CloseOptions } from '../client/closing.js'
import type { Settings } from '../chain/index.js'
import type { CallOptions } from '../client/options.js'
import type { ChangeableSettings } from '../client/stream-settings.js'
import type { GroupOptions } from '../features/groups/client/group-options.js'
import type { LinkOptions } from '../features/http-api/client/link-path.js'
import type { PipeOptions } from '../features/pipelines/client/pipeline.js'
import type { DerivedStreams } from '../features/pipelines/protocol/copies.pb.js'
import type { CompactionResult } from '../features/tables/protocol/compaction.pb.js'
import type { EraseKeyOptions } from '../client/admin/key-erasure.js'
import type { StreamErasure } from '../client/partitions/stream-erasures.js'
import type { TableData } from '../features/tables/client/table.js'
import type { StreamHandle } from '../client/partitions/partitions.js'
import type { DataFor, DataOf, InputOf } from '../client/schema.js'

/**
 * A whole stream, or a single partition of a stream. Returned by `Client`. Records with the same key go to the same
 * partition, and keep their order. Writers, readers, groups and pipelines continue when partitions are added.
 *
 * Heights, tokens and proofs belong to one partition. So calls such as `poll` and `tail` only work on a stream with a
 * single partition, or on an element of `partitions`.
 *
 * A stream that was opened with a schema returns values of the type `T`, and accepts values of the type `In`.
 */
export class Stream<T = unknown, In = InputOf<T>> extends CoreStream<T, In> {
  #table: Table<T, In> | undefined
  readonly #placement = new KeyPlacement(this.parts)

  /**
   * Returns a consumer group of the stream, which delivers each record to one of its members. The options only take
   * effect when the group is created.
   */
  group (name: string, options?: GroupOptions): Group<T> {
    return new Group(this.parts, name, options)
  }

  /**
   * Returns the stream as a table: the latest record of each key. It returns the same handle each time.
   *
   * @throws {InvalidArgumentError} if the stream has no `keyIndex`, or this is one of several partitions
   */
  table (): Table<T, In> {
    this.checkWhole('a table')
    checkKeyIndex(this.settings, this.parts.counts.length > 1 ? () => false : undefined)

    return this.#table ??= new Table(this.parts)
  }

  /**
   * Signs a link with which a browser can read one key over HTTP, and nothing else. Resolves with a path such as
   * `/v1/stream/chats/abc?link=…`, which works at every node. The link is for the key that exists now, and never opens
   * another key of the same name. So create the key with a PUT first.
   *
   * Anyone who has the path can use it. It ends at `until`, when this client's key loses the permission to read the
   * stream, and when the key in the stream is deleted, erased or expires. Its reads count against this client's quota.
   * The client's key needs a grant of its own, because a link doesn't contain a credential.
   *
   * @throws {RecordNotFoundError} if the key doesn't exist, has expired, or wasn't written through its path
   * @throws {InvalidArgumentError} if the stream has no `keyIndex`, or this is one of several partitions
   * @throws as `Table.get` does
   */
  async link (key: string, options?: LinkOptions): Promise<string> {
    this.checkWhole('a link')

    return await linkPath(this.parts, this.table(), key, options)
  }

  override async alter (settings: ChangeableSettings, options: CallOptions = {}): Promise<Settings> {
    if (!this.#placement.isAskedBy(settings)) {
      return await super.alter(settings, options)
    }
    const { signal } = CALL_OPTIONS.alter.of(options)
    await this.checkAlter(settings, signal)
    if (partitionCountOf(this.settings) > 1) {
      await this.parts.eachCurrent(signal, async (stream, signal) => await stream.refresh(signal))
      const all = this.parts.all.map(({ settings }) => settings)
      const keyIndex = all.some(one => one.keyIndex === true)
      const placedKeys = all.every(one => one.placedKeys === true)
      // `checkAlter` has checked that every key is in the partition that it belongs to, but masters accept misplaced
      // keys until they have the setting `placedKeys`. So that setting is applied first, and the keys are checked again
      // before any other change is made. If that check fails, the setting is reverted.
      try {
        await super.alter({ keyIndex: true, placedKeys: true }, options)
        await this.#placement.check(signal)
      } catch (err) {
        await super.alter({ keyIndex, placedKeys }).catch(() => {/* the first error names the cause */})
        throw err
      }
    }

    return await super.alter({ ...settings, placedKeys: true }, options)
  }

  /** @internal */
  override async checkAlter (settings: ChangeableSettings, signal: AbortSignal | undefined): Promise<void> {
    await super.checkAlter(settings, signal)
    if (this.#placement.isAskedBy(settings)) {
      await this.#placement.check(signal)
    }
  }

  override async eraseKey (key: TableData, options?: EraseKeyOptions): Promise<StreamErasure[]> {
    const erase = async (): Promise<StreamErasure[]> => await super.eraseKey(key, options)

    // The erasure takes its turn among the table's calls. Otherwise it could find and erase a record that a later call
    // of the table writes.
    return this.settings.keyIndex === true && !this.parts.isFixed
      ? await this.table().inTurn(recordKey.needed.check(key, 'eraseKey: key'), signalOf(options), erase)
      : await erase()
  }

  /**
   * Flushes and closes the stream's writers, and waits for the calls in progress on its table. New writers and calls
   * remain possible afterwards. Records that aren't acknowledged in time are given up. If a pending call has written
   * such a record, that call rejects. For all other such records, `close` rejects.
   *
   * @throws {ClosedError} if a writer's records were given up; also the errors of `Writer.close`
   */
  override async close (options?: CloseOptions): Promise<void> {
    const closing = this.#table?.close(options)
    try {
      await super.close(options)
    } finally {
      await closing
    }
  }

  /**
   * Compacts everything that the stream has now, even records younger than `minLagMs`, and resolves when the compaction
   * is committed. The counts in the result are sums over all partitions, and its `horizon` is that of the first
   * partition.
   *
   * @throws {InvalidArgumentError} if the stream doesn't have the setting `compact`
   * @throws {CompactionError} if a disk is too full, or no majority of the copies confirms the result
   * @throws {NotAllowedError} {@link StreamLockedError} {@link StreamUnavailableError}
   */
  async compact (options?: CallOptions): Promise<CompactionResult> {
    return await compact(this.parts, CALL_OPTIONS.compact.of(options).signal)
  }

  /**
   * Writes the result of `map` for each record to another stream, of this or another cluster. Each result is written
   * exactly once, and the records of each key keep their order. That holds even if the pipeline is killed and
   * restarted, or runs in several processes.
   *
   * Resolves when this stream is locked and completely copied, or when the signal aborts. No partitions can be added to
   * the target stream until the pipeline is deleted.
   *
   * @throws {PipelineStoppedError} with the token of a record for which `map` fails repeatedly
   * @throws {TrimmedError} if the next record was trimmed
   * @throws {MissedDeletesError} if a compaction has dropped tombstones that the pipeline hasn't copied
   * @throws {InvalidArgumentError} {@link NotAllowedError} {@link StreamLockedError} if the target is locked
   */
  async pipe<S extends StreamHandle> (target: S, options: PipeOptions<T | null, DataFor<S>>): Promise<void> {
    await new Pipeline(this.parts, partsOf(target, 'pipe: target'), options as PipeOptions).run()
  }

  /** Returns a handle to inspect, verify and delete a pipeline that writes to this stream. */
  pipeline (name: string): PipelineHandle<DataOf<In>> {
    return new PipelineHandle(this.parts, name)
  }

  /** Lists the names of all pipelines that write to this stream or did so earlier. */
  async pipelines (options?: CallOptions): Promise<string[]> {
    return await listPipelines(this.parts, CALL_OPTIONS.listStreams.of(options).signal)
  }

  /**
   * Returns the pipelines and dead-letter streams of this cluster that copy this stream or its copies, as one node
   * reports them. The result includes streams that the client can't see.
   *
   * @throws {NotAllowedError} without the permission `erase`
   */
  async derived (options?: CallOptions): Promise<DerivedStreams> {
    return await findCopies(this.parts, CALL_OPTIONS.copies.of(options).signal)
  }
}
