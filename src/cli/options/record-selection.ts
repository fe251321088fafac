/** The options `--record-key` and `--header`, by which commands select records. */
import { onlyGiven } from '../../base/undefined-options.js'
import { parseHeader } from '../input/records.js'
import type { WhereClause } from '../../api/surface.js'

export interface SelectionArguments {
  readonly recordKey?: string
  readonly header?: readonly string[]
}

export const selectHeaderOption = {
  type: 'string',
  array: true,
  describe:
    'select the records with this header, as name=value; the stream needs --indexed-headers. If it is repeated or combined with --record-key, all must match'
} as const

/** Returns what the options select; undefined if neither is given. @throws {UsageError} for an invalid header */
export function whereOf ({ recordKey, header }: SelectionArguments): WhereClause | undefined {
  return recordKey == null && header == null
    ? undefined
    : onlyGiven({ key: recordKey, headers: header?.map(parseHeader) })
}
