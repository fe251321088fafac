/** The options of calls that read. */
import { InvalidArgumentError } from '../../base/errors.js'
import { abortSignal, callback, flag, listOf, milliseconds, objectWith, Options, whole } from '../../base/options.js'
import { height, heightOrToken, peer, place, recordKey, token, trust } from '../validators.js'
import { AUTHOR_TABLE, authors } from '../authors/author-options.js'
import { whereOption } from '../selection.js'
import type { Where } from '../selection.js'
import type { OptionTable } from '../../base/options.js'
import type { Height, Receipt } from '../../chain/index.js'
import type { ListAppendResult } from '../write/acked-batch.js'
import type { RecordData } from '../write/record-input.js'
import type { From, Trust } from '../validators.js'
import type { AuthorOptions, AuthorsOption } from '../authors/author-options.js'

/** the default for the maximum number of blocks in one poll or batch */
const BATCH_LIMIT = 1000
/** the default for the maximum number of bytes of their data: four blocks of the largest size */
const BATCH_LIMIT_BYTES = 32 * 1024 * 1024

interface TrustOption {
  /**
   * With `node`, the call believes a single node instead of a majority. See the option `trust` of `connect`.
   * @default the client's
   */
  readonly trust?: Trust | undefined
}

export interface ReadOptions extends TrustOption, AuthorOptions {
  /**
   * The position of the first record. The read fails with a `TrimmedError` if records from there on are trimmed, and
   * with a `LostRecordsError` if a recovery has lost records before it.
   * @default 'start'
   */
  readonly from?: From | undefined
  /**
   * Use this instead of `from` to resume a reader: the token of the last record that was read. The read verifies that
   * the next records follow that record.
   */
  readonly after?: string | undefined
  /**
   * Reads only this number of records before `until`, or before the current end, and none before `from`. The read's
   * `previous` is the `until` of the page before. With several partitions, these are the newest records of the whole
   * stream by the times at which they were written. To find them, the client reads that many from each partition.
   */
  readonly last?: number
  /** The position to stop before. It fails as `from` does. @default the end */
  readonly until?: From
  /** wait at the end for more records until the signal aborts or the stream is locked @default false */
  readonly follow?: boolean | undefined
  /** maximum number of records; 0: unlimited @default 0 */
  readonly limit?: number
  /**
   * With `true`, the read includes everything that was acknowledged before the call, or fails. With `false`, it returns
   * the records that the contacted node has.
   * @default like `true`, but while the stream has no master, the read returns the available records
   */
  readonly fresh?: boolean | undefined
  /**
   * For a read that resumes in a compacted stream: the stream's horizon at the time when the reader first began at the
   * stream's start. The horizon is the height up to which the stream is compacted. The read fails with a
   * `MissedDeletesError` only if tombstones above this height were dropped, because the reader has never seen the
   * records that earlier tombstones deleted.
   * @default 0, or the current horizon for a read that doesn't resume
   */
  readonly horizon?: Height | undefined
  /** peer id of the node to try first @default a random copy of the segment */
  readonly node?: string | undefined
  readonly signal?: AbortSignal | undefined
}

/** The options of a read that decide which heights its bounds `from`, `after` and `until` have. */
export type Bound = Pick<ReadOptions, 'follow' | 'fresh' | 'trust'>

export interface StreamOptions extends ReadOptions {
  /**
   * reads only the records with this key, including tombstones. Nodes find them without a scan, so the stream needs
   * `keyIndex`. `last` and `limit` count only these records
   * @default all records
   */
  readonly key?: NonNullable<RecordData['key']>
  /**
   * reads only the records that match, such as `{ headers: { customer: 'c7' }, time: { from: '2030-01-31' } }`. A
   * majority of the copies confirms that none is missing. `last` and `limit` count only these records. It can't be
   * combined with `key`
   * @default all records
   */
  readonly where?: Where
}

/** the options by which `stream` selects records */
export const SELECT_TABLE = {
  key: recordKey.notUndefined('read the records of all keys'),
  where: whereOption.notUndefined('read all records')
}

/** Returns true if a read has to use the nodes' indexes. */
export function isSelecting (options: StreamOptions | undefined): boolean {
  return options?.key != null || options?.where != null
}

/** what a read does without the option `until` */
export const TO_THE_END = 'read to the end'

export const READ_TABLE = {
  from: place,
  after: token,
  last: whole(0).notUndefined('read all records'),
  until: place.notUndefined(TO_THE_END),
  follow: flag.or(false),
  limit: whole(0).or(0).notUndefined('read any number of records'),
  fresh: flag,
  horizon: whole(0),
  node: peer,
  ...AUTHOR_TABLE,
  trust,
  signal: abortSignal
} satisfies OptionTable<ReadOptions>

/** options of `stream`, `batches` and `frames` */
export const STREAM_OPTIONS = new Options('stream', { ...READ_TABLE, ...SELECT_TABLE })
export const BATCHES_OPTIONS = new Options('batches', READ_TABLE)
export const FRAMES_OPTIONS = new Options('frames', READ_TABLE)

/**
 * Rejects a range that ends before it begins, as far as this is known without reading. @throws {InvalidArgumentError}
 */
export function checkedRange<
  T extends { readonly from?: From | undefined, readonly until?: From | undefined, readonly to?: Height | string }
> (options: T, end: 'until' | 'to'): T {
  const from = options.from
  const to = options[end]
  if (typeof from === 'number' && typeof to === 'number') {
    checkOrder(from, to, end)
  }

  return options
}

/** @throws {InvalidArgumentError} if another option sets the start besides `after` */
export function checkStart (
  options: { readonly from?: unknown, readonly after?: string, readonly last?: number }
): void {
  const other = (['from', 'last'] as const).find(name => options[name] != null)
  if (options.after != null && other != null) {
    throw new InvalidArgumentError(`after and ${other} can't be combined: each sets where the read starts`)
  }
}

/** @throws {InvalidArgumentError} if the end, which is the option `name`, is before the start */
export function checkOrder (from: Height | undefined, to: Height | undefined, name: string): void {
  if (from != null && to != null && to < from) {
    throw new InvalidArgumentError(`${name} is height ${to}, before from, which is height ${from}`)
  }
}

export interface PollOptions extends TrustOption, AuthorOptions {
  /** token of the last record that was read @default the stream's start */
  readonly after?: string | undefined
  /** maximum number of records @default 1000 */
  readonly limit?: number | undefined
  /** maximum number of bytes of the records' data. The first record is returned even if it is larger @default 32 MiB */
  readonly limitBytes?: number | undefined
  /** include everything acknowledged before the call, by asking the master @default false */
  readonly fresh?: boolean | undefined
  /** the same as the option `horizon` of `stream` */
  readonly horizon?: Height | undefined
  readonly signal?: AbortSignal | undefined
}

const POLL_TABLE = {
  horizon: whole(0),
  after: token,
  limit: whole(1).or(BATCH_LIMIT),
  limitBytes: whole(1).or(BATCH_LIMIT_BYTES),
  fresh: flag.or(false),
  ...AUTHOR_TABLE,
  trust,
  signal: abortSignal
} satisfies OptionTable<PollOptions>

export const POLL_OPTIONS = new Options('poll', POLL_TABLE)

export interface LongPollOptions extends PollOptions {
  /** how long to wait for a record, in ms @default 30000 */
  readonly waitMs?: number | undefined
}

export const LONG_POLL_OPTIONS = new Options(
  'longPoll',
  {
    ...POLL_TABLE,
    waitMs: milliseconds(0).or(30_000)
  } satisfies OptionTable<LongPollOptions>
)

export interface FetchRecordOptions extends TrustOption, AuthorsOption {
  readonly signal?: AbortSignal | undefined
}

export const FETCH_BLOCK_OPTIONS = new Options(
  'fetch',
  { authors, trust, signal: abortSignal } satisfies OptionTable<FetchRecordOptions>
)

export interface FetchBatchOptions extends TrustOption, AuthorOptions {
  /** token of the first record */
  readonly from: string
  /** token of the last record @default the current last record */
  readonly to?: string
  /** maximum number of records @default 1000 */
  readonly limit?: number | undefined
  /** maximum number of bytes of the records' data. The first record is returned even if it is larger @default 32 MiB */
  readonly limitBytes?: number | undefined
  readonly signal?: AbortSignal | undefined
}

export const FETCH_BATCH_OPTIONS = new Options(
  'fetchBatch',
  {
    from: token.needed,
    to: token.notUndefined(TO_THE_END),
    ...AUTHOR_TABLE,
    limit: whole(1).or(BATCH_LIMIT),
    limitBytes: whole(1).or(BATCH_LIMIT_BYTES),
    trust,
    signal: abortSignal
  } satisfies OptionTable<FetchBatchOptions>
)

export interface TailOptions extends TrustOption {
  /** include everything acknowledged before the call @default true */
  readonly fresh?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

export const TAIL_OPTIONS = new Options(
  'tail',
  {
    fresh: flag.or(true),
    trust,
    signal: abortSignal
  } satisfies OptionTable<TailOptions>
)

export interface PositionOptions extends TrustOption {
  /**
   * With `false`, `end` and a time after the newest record are the end of the node that is asked, which may lag. With
   * `true`, the master has a majority confirm that end.
   * @default true
   */
  readonly fresh?: boolean | undefined
  /**
   * With `true`, a trimmed token or time becomes the first height that is kept, and a height is returned unchecked.
   * @default false
   */
  readonly allowTrimmed?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

const POSITION_TABLE = {
  fresh: flag.or(true),
  allowTrimmed: flag.or(false),
  trust,
  signal: abortSignal
} satisfies OptionTable<PositionOptions>

export const POSITION_OPTIONS = {
  heightAt: new Options('heightAt', POSITION_TABLE),
  heightOf: new Options('heightOf', POSITION_TABLE),
  positionOf: new Options('positionOf', POSITION_TABLE)
}

export interface VerifyProgress {
  /** height up to which the chain is verified */
  readonly height: Height
  /** height of the stream's end, as the node knows it */
  readonly end: Height
  readonly bytes: number
}

export interface VerifyOptions {
  /** @default 'start' */
  readonly from?: From | undefined
  /**
   * height to stop before, or token of the last record to verify @default the end, as confirmed by the master if there
   * is one
   */
  readonly to?: Height | string
  /** tokens to look for. The result's `found` has those that are in the verified range @internal */
  readonly find?: readonly string[]
  readonly signal?: AbortSignal | undefined
  readonly onProgress?: ((progress: VerifyProgress) => void) | undefined
}

export const VERIFY_OPTIONS = new Options(
  'verify',
  {
    from: place.or('start'),
    to: heightOrToken.notUndefined('verify up to the end'),
    find: listOf(token).notUndefined('look for no token'),
    signal: abortSignal,
    onProgress: callback()
  } satisfies OptionTable<VerifyOptions>
)

/** The fields of an append's result, all optional, so that such a result can be passed to `prove`. */
type OfAppended = Partial<Omit<ListAppendResult, 'partition'>>

/** The records to prove: the result of an append with `proof: true`, or a range of heights. */
export interface ProveOptions extends OfAppended {
  /** height of the first record */
  readonly height: Height
  /**
   * The number of records to prove, including control records such as seals. A proof ends at the end of a segment at
   * the latest. To prove the remaining records, request another proof from the height `to` of the returned proof.
   * @default 1, or for the result of appending a list, the number of its `tokens`
   */
  readonly count?: number | undefined
  /** include only the data of records with this producer id in the proof @default all */
  readonly producer?: Uint8Array
  /** A proof whose blocks have more bytes is refused early, with a `TooLargeError`. @default 32 MiB @internal */
  readonly bytesMax?: number | undefined
  /**
   * To prove only the stream's hash at the end of a receipt, pass the receipt here, its end as `height`, and a `count`
   * of 0.
   */
  readonly receipt?: Receipt | undefined
  readonly signal?: AbortSignal | undefined
}

export const PROVE_OPTIONS = new Options(
  'prove',
  {
    height: height.needed,
    count: whole(0),
    bytesMax: whole(1),
    tokens: listOf(token).notUndefined('prove one record'),
    producer: objectWith<Uint8Array>('16 bytes', 'byteLength').notUndefined('include the data of all producers'),
    token: token.notUndefined('prove whichever record has this height'),
    // The next three fields are accepted because an append's result has them. They aren't compared with the
    // block, because the token already identifies it.
    timestamp: whole(0),
    provisional: flag,
    repeated: flag,
    receipt: objectWith<Receipt>('a receipt', 'segment', 'epoch', 'end', 'hash', 'signatures'),
    signal: abortSignal
  } satisfies OptionTable<ProveOptions>
)
