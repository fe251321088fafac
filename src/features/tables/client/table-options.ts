/** The options of a table's calls. */
import { abortSignal, custom, flag, Options } from '../../../base/options.js'
import { ack, height, trust } from '../../../client/validators.js'
import type { OptionTable } from '../../../base/options.js'
import type { Height } from '../../../chain/index.js'
import type { Ack } from '../../../replication/types.js'
import type { Trust } from '../../../client/validators.js'
import type { RecordData } from '../../../client/write/block-data.js'

export interface WatchOptions {
  /** `node`: accept the word of one node, as the option of `connect` does @default the client's */
  readonly trust?: Trust | undefined
  readonly signal?: AbortSignal | undefined
}

export interface GetOptions extends WatchOptions {
  /**
   * true: the result includes everything acknowledged before the call, and a majority confirms it; false: one node
   * answers, which may lag or lie @default true
   */
  readonly fresh?: boolean | undefined
  /** add a proof that the record is in the stream, which doesn't show that it is the latest one @default false */
  readonly proof?: boolean | undefined
}

export interface DeleteOptions {
  /** height of the key's latest record: the call fails if it is another one, or if the option is set to undefined */
  readonly ifHeight?: Height | undefined
  /** what has to happen before the acknowledgement @default 'quorum' */
  readonly ack?: Ack | undefined
  /** ends the wait; the record may have been written */
  readonly signal?: AbortSignal | undefined
}

export interface PutOptions extends DeleteOptions {
  /** the call fails if the key has a value @default false */
  readonly ifAbsent?: boolean | undefined
  /** the record's headers @default none */
  readonly headers?: RecordData['headers']
}

export type UpdateOptions = Pick<PutOptions, 'headers' | 'signal'>

const WATCH_TABLE = { trust, signal: abortSignal } satisfies OptionTable<WatchOptions>
const DELETE_TABLE = { ifHeight: height, ack, signal: abortSignal } satisfies OptionTable<DeleteOptions>
/** they are checked when the record is encoded */
const headers = custom<NonNullable<RecordData['headers']>>('headers', () => true)

export const TABLE_OPTIONS = {
  get: new Options(
    'get',
    { ...WATCH_TABLE, fresh: flag.or(true), proof: flag.or(false) } satisfies OptionTable<GetOptions>
  ),
  put: new Options('put', { ...DELETE_TABLE, ifAbsent: flag, headers } satisfies OptionTable<PutOptions>),
  delete: new Options('delete', DELETE_TABLE),
  update: new Options('update', { headers, signal: abortSignal } satisfies OptionTable<UpdateOptions>),
  watch: new Options('watch', WATCH_TABLE),
  view: new Options('view', WATCH_TABLE)
}
