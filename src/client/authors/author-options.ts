import { InvalidArgumentError } from '../../base/errors.js'
import { callback, custom, shown } from '../../base/options.js'
import { isPeerId } from '../../chain/index.js'
import type { RejectedRecordError } from '../../base/errors.js'
import type { OptionTable } from '../../base/options.js'
import type { StreamRecord } from '../read/stream-record.js'

export interface AuthorsOption {
  /**
   * The peer ids of the accepted authors. A record is rejected unless one of them has signed it for its partition. A
   * copy of an earlier record is rejected too. A call for one record then throws a `RejectedRecordError`, and other
   * calls skip the record. Setting the option to undefined is an error.
   * @default all records are accepted
   */
  readonly authors?: readonly string[]
}

export interface AuthorOptions extends AuthorsOption {
  /**
   * Called for each record that is skipped because of `authors`. If it throws, the read ends with that error. If it
   * returns a promise, the read waits for that promise.
   * @default one process warning for each partition
   */
  readonly onRejected?: ((error: RejectedRecordError, block: StreamRecord) => unknown) | undefined
}

export const authors = custom<readonly string[]>('a list of one or more peer ids', value => {
  if (!Array.isArray(value)) {
    return false
  }
  for (const id of value) {
    if (typeof id !== 'string' || !isPeerId(id)) {
      throw new InvalidArgumentError(`${shown(id)} is not a peer id. To see those of named keys: catenary key list`)
    }
  }

  return value.length > 0
}).notUndefined('accept all records')

export const AUTHOR_TABLE = {
  authors,
  onRejected: callback<NonNullable<AuthorOptions['onRejected']>>()
} satisfies OptionTable<AuthorOptions>
