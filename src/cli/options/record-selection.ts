/** The options `--record-key`, `--header` and `--where`, by which commands select records. */
import { onlyGiven } from '../../base/undefined-options.js'
import { selectionOf, whereOfJson } from '../../client/selection.js'
import { parseHeader } from '../input/records.js'
import { textOption } from '../syntax/arguments.js'
import { UsageError } from '../syntax/usage-error.js'
import type { Where, WhereClause } from '../../api/surface.js'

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

export const whereJsonOption = textOption<Where>(
  'select records by keys, indexed headers and own times, as JSON: {"headers":{"action":["login","logout"]},"time":{"from":"2030-01-01"}}. The stream needs --key-index',
  parseWhere
)

/** @throws {UsageError} unless the text is a valid selector */
function parseWhere (json: string): Where {
  try {
    const where = whereOfJson(json, 'the selector')
    selectionOf(where, 'the selector')
    return where as Where
  } catch (err) {
    throw new UsageError((err as Error).message, { cause: err })
  }
}

/** Returns what the options select; undefined if neither is given. @throws {UsageError} for an invalid header */
export function whereOf ({ recordKey, header }: SelectionArguments): WhereClause | undefined {
  return recordKey == null && header == null
    ? undefined
    : onlyGiven({ key: recordKey, headers: header?.map(parseHeader) })
}
