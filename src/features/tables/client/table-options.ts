/** The options of a table's calls. */
import { abortSignal, custom, flag, Options } from '../../../base/options.js'
import { position } from '../../../client/partitions/position.js'
import { ack, recordKey, trust } from '../../../client/validators.js'
import { absenceCondition, heightCondition, recordId } from '../../../client/write/write-options.js'
import { AUTHOR_TABLE, authors } from '../../../client/authors/author-options.js'
import type { OptionTable } from '../../../base/options.js'
import type { Height } from '../../../chain/index.js'
import type { Ack } from '../../../chain/ack.js'
import type { Position } from '../../../client/partitions/position.js'
import type { Trust } from '../../../client/validators.js'
import type { RecordData } from '../../../client/write/record-input.js'
import type { AuthorOptions, AuthorsOption } from '../../../client/authors/author-options.js'
import type { SignOption } from '../../../client/authors/signing.js'

export interface TableReadOptions {
  /**
   * With `node`, the answer of one node is accepted without confirmation, as with the option `trust` of `connect`.
   * @default the client's setting
   */
  readonly trust?: Trust | undefined
  readonly signal?: AbortSignal | undefined
}

export interface KeysOptions extends TableReadOptions, AuthorOptions {
  /** only the keys that begin with this text or these bytes. The client still reads all records @default all keys */
  readonly prefix?: NonNullable<RecordData['key']>
}

export interface WatchOptions extends KeysOptions {
  /**
   * The `position` of an earlier watch, in order to resume that watch, or `end` for new changes only @default 'start'
   */
  readonly from?: Position | undefined
}

export interface GetOptions extends TableReadOptions, AuthorsOption {
  /**
   * If true, the result includes every write that was acknowledged before the call, and a majority confirms it. If
   * false, a single node answers, which may lag behind or lie. @default true
   */
  readonly fresh?: boolean | undefined
  /**
   * Adds a proof that the record is in the stream. The proof doesn't show that it is the key's latest record. @default
   * false
   */
  readonly proof?: boolean | undefined
}

export interface DeleteOptions extends SignOption {
  /** Makes the call idempotent, like the option `id` of `append`. */
  readonly id?: string
  /**
   * The height that the key's latest record must have, or the call fails. Passing the option with the value undefined
   * is an error.
   */
  readonly ifHeight?: Height
  /** what has to happen before the write is acknowledged @default 'quorum' */
  readonly ack?: Ack | undefined
  /** ends the wait; the record may have been written */
  readonly signal?: AbortSignal | undefined
}

export interface PutOptions extends DeleteOptions {
  /** the call fails if the key has a value @default false */
  readonly ifAbsent?: boolean
  /** the record's headers @default none */
  readonly headers?: RecordData['headers']
}

export interface UpdateOptions extends Pick<PutOptions, 'headers' | 'sign' | 'signal'>, AuthorsOption {
  /**
   * Identifies the cause of the update, for example by the token of the record that a worker handles. If the same key
   * was already updated with this id within the stream's `idWindowMs`, the result of `change` is dropped, and the call
   * returns the first update's position with `repeated: true`. One id can update several keys, each of them once.
   */
  readonly id?: string
}

const READ_TABLE = { trust, signal: abortSignal } satisfies OptionTable<TableReadOptions>
const GET_TABLE = { ...READ_TABLE, authors, fresh: flag.or(true), proof: flag.or(false) } satisfies OptionTable<
  GetOptions
>
const KEYS_TABLE = {
  ...READ_TABLE,
  ...AUTHOR_TABLE,
  prefix: recordKey.notUndefined('select all keys')
} satisfies OptionTable<KeysOptions>
const DELETE_TABLE = {
  id: recordId,
  ifHeight: heightCondition,
  ack,
  sign: flag,
  signal: abortSignal
} satisfies OptionTable<
  DeleteOptions
>
/** accepts any value, because headers are checked when the record is encoded */
const headers = custom<NonNullable<RecordData['headers']>>('headers', () => true)

export const TABLE_OPTIONS = {
  get: new Options('get', GET_TABLE),
  getMany: new Options('getMany', GET_TABLE),
  keys: new Options('keys', KEYS_TABLE),
  put: new Options('put', { ...DELETE_TABLE, ifAbsent: absenceCondition, headers } satisfies OptionTable<PutOptions>),
  delete: new Options('delete', DELETE_TABLE),
  update: new Options(
    'update',
    { id: recordId, headers, sign: flag, authors, signal: abortSignal } satisfies OptionTable<UpdateOptions>
  ),
  watch: new Options('watch', { ...KEYS_TABLE, from: position.or('start') }),
  view: new Options('view', KEYS_TABLE)
}
