/** Turns the records of a table's partitions into changes, and starts again when a reader's copy may be wrong. */
import { AnySignal } from '../../../base/abort.js'
import { pause } from '../../../base/deadline.js'
import { CatenaryError, ClosedError, LostBlocksError, MissedDeletesError, TrimmedError } from '../../../base/errors.js'
import { BlockKind, decodeDescriptor, decodeSealFrame, startHeightOf } from '../../../chain/index.js'
import { UTF_8 } from '../../../client/read/block-content.js'
import { SurvivorBatch } from '../../../client/read/survivor-batch.js'
import type { Clock } from '../../../base/clock.js'
import type { Height } from '../../../chain/index.js'
import type { StreamBlock } from '../../../client/read/block.js'
import type { ReadBatch } from '../../../client/read/survivor-batch.js'
import type { ReadOptions, TailOptions } from '../../../client/read/read-options.js'
import type { Tail } from '../../../client/read/stream-reads.js'
import type { Trust } from '../../../client/validators.js'

/** pause before a watch starts again after its stream was unavailable, in ms */
const RETRY_MS = 1_000

/** A key as a table returns it: text if it is UTF-8, and otherwise bytes. */
export type TableKey = string | Uint8Array

export type TableChange =
  /** `block` is the new record, or the tombstone */
  | { readonly type: 'put' | 'delete', readonly key: TableKey, readonly block: StreamBlock }
  /** the changes so far include everything that was acknowledged before the call, or before the last `reset` */
  | { readonly type: 'ready' }
  /** records were trimmed or lost, or deletes may have been missed: discard all keys */
  | { readonly type: 'reset' }

/** What a watch needs from each partition. */
export interface WatchedStream {
  tail(options: TailOptions): Promise<Tail>
  batches(options: ReadOptions): AsyncGenerator<ReadBatch, void, undefined>
}

interface Watching {
  readonly trust: Trust | undefined
  readonly clock: Clock
}

/** The read of one partition. */
interface Cursor {
  readonly batches: AsyncGenerator<ReadBatch, void, undefined>
  /** the height after the last record that existed when the read began, or that has replaced such a record */
  end: Height
  /** the height of the first record that was yielded */
  first?: Height
}

export function tableKeyOf (key: Uint8Array): TableKey {
  try {
    return UTF_8.decode(key)
  } catch {
    return Uint8Array.from(key)
  }
}

export async function* watchTable (
  streams: readonly WatchedStream[],
  watching: Watching,
  signal: AbortSignal
): AsyncGenerator<TableChange, void, undefined> {
  let wasReady = false
  for (let hasChanges = false;;) {
    try {
      let isFirst = true
      for await (const change of readOnce(streams, watching, signal)) {
        if (isFirst && hasChanges) {
          yield { type: 'reset' }
        }
        isFirst = false
        hasChanges = true
        wasReady ||= change.type === 'ready'
        yield change
      }
      return
    } catch (err) {
      signal.throwIfAborted()
      if (!(err instanceof TrimmedError || err instanceof LostBlocksError || err instanceof MissedDeletesError)) {
        if (!(wasReady && err instanceof CatenaryError && err.retryable)) {
          throw err
        }
        await pause(watching.clock, RETRY_MS, signal)
      }
    }
  }
}

/** @throws {TrimmedError} also if a record that was yielded is trimmed later */
async function* readOnce (
  streams: readonly WatchedStream[],
  { trust }: Watching,
  outer: AbortSignal
): AsyncGenerator<TableChange, void, undefined> {
  const reading = new AnySignal(outer)
  const { signal } = reading
  try {
    const cursors: Cursor[] = await Promise.all(streams.map(async stream => ({
      end: ((await stream.tail({ trust, signal })).height ?? -1) + 1,
      batches: stream.batches({ follow: true, trust, signal })
    })))
    const loading = new Set(cursors.filter(({ end }) => end > 0))
    if (loading.size === 0) {
      yield { type: 'ready' }
    }
    for await (const { cursor, batch } of merged(cursors)) {
      for (const block of batch.blocks()) {
        const { key, value } = block.record()
        if (key != null) {
          cursor.first ??= block.height
          yield { type: value == null ? 'delete' : 'put', key: tableKeyOf(key), block }
        }
      }
      checkNotTrimmed(batch, cursor)
      cursor.end = Math.max(cursor.end, batch instanceof SurvivorBatch ? batch.horizon : 0)
      if (batch.to >= cursor.end && loading.delete(cursor) && loading.size === 0) {
        yield { type: 'ready' }
      }
    }
  } finally {
    reading.abort(new ClosedError('the read has ended'))
  }
}

/** @throws {TrimmedError} if a batch shows that a record that was yielded is no longer kept */
function checkNotTrimmed (batch: ReadBatch, { first = Infinity }: Cursor): void {
  const last = batch instanceof SurvivorBatch ? undefined : batch.frames.at(-1)
  const descriptor = batch instanceof SurvivorBatch
    ? decodeDescriptor(batch.descriptorBytes!)
    : last?.kind === BlockKind.seal
    ? decodeSealFrame(last).successor
    : undefined
  if (descriptor != null && startHeightOf(descriptor) > first) {
    throw new TrimmedError(descriptor.settings.name, startHeightOf(descriptor), descriptor.firstKept!.id)
  }
}

/** Yields the batches of all cursors in the order of their arrival. Each reads one ahead. */
async function* merged (
  cursors: readonly Cursor[]
): AsyncGenerator<{ readonly cursor: Cursor, readonly batch: ReadBatch }, void, undefined> {
  const arrived: Array<readonly [Cursor, Promise<IteratorResult<ReadBatch, void>>]> = []
  let wake = Promise.withResolvers<void>()
  const pull = (cursor: Cursor): void => {
    const next = cursor.batches.next()
    const arrive = (): void => {
      arrived.push([cursor, next])
      wake.resolve()
    }
    next.then(arrive, arrive)
  }

  cursors.forEach(pull)
  for (let open = cursors.length; open > 0;) {
    if (arrived.length === 0) {
      wake = Promise.withResolvers()
      await wake.promise
    }
    const [cursor, next] = arrived.shift()!
    const { done, value: batch } = await next
    if (done === true) {
      open--
    } else {
      pull(cursor)
      yield { cursor, batch }
    }
  }
}
