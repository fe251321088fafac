/** The input of `append --records`: whole records in the JSON form that `read --json` prints. */
import { InvalidArgumentError, TooLargeError } from '../../base/errors.js'
import { isWhitespace, measureJson } from '../../base/json/json-scanner.js'
import { encodeRecord } from '../../chain/index.js'
import { checkRecordKey, recordRulesOf } from '../../chain/records/record-frame.js'
import { copiedHeaders } from '../../client/write/copied-record.js'
import { recordBytesMaxOf } from '../../client/write/frame-size.js'
import { onlyValueOf, recordOfJson } from '../../client/write/record-of-json.js'
import { ID_HEADER } from '../../chain/records/record-id.js'
import type { Settings } from '../../chain/index.js'

/** JSON writes a control character as six characters, such as `\u0000`. */
const ESCAPED_BYTES = 6
/** the room for the names of a record's fields, its token and so on, in bytes */
const FIELDS_BYTES = 64 * 1024

/** Returns the most bytes that a line with a record of this stream can need. */
export function jsonLineBytesMaxOf (settings: Settings): number {
  return ESCAPED_BYTES * recordBytesMaxOf(settings) + FIELDS_BYTES
}

/**
 * Returns the function that converts a line to a block, or to undefined if the line is blank. It refuses all that the
 * stream would refuse of a single record, because later lines would be on their way by then.
 *
 * @param keepsId - false if the records get new ids
 */
export function jsonRecordMaker (settings: Settings, keepsId: boolean): (line: Uint8Array) => Uint8Array | undefined {
  const bytesMax = recordBytesMaxOf(settings)
  const { isCompacted } = recordRulesOf(settings)

  return line => {
    if (line.every(isWhitespace)) {
      return undefined
    }
    if (measureJson(line) == null) {
      throw new InvalidArgumentError(
        'it is not valid JSON in UTF-8. Write each record on one line, as jq -c does, or put all records into one array'
      )
    }
    const parts = recordOfJson(Buffer.from(line.buffer, line.byteOffset, line.length), { isImport: true })
    if (keepsId && parts.headers.some(({ name, value }) => name === ID_HEADER && value == null)) {
      throw new InvalidArgumentError(
        `its header ${ID_HEADER} is null, so a repeated import would write it again. Give it an id, or remove the header`
      )
    }
    const data = settings.content === 'records'
      ? encodeRecord({ ...parts, headers: copiedHeaders(parts.headers, { keepsId }) })
      : onlyValueOf(parts)
    if (isCompacted) {
      checkRecordKey(data, { isCompacted })
    }
    if (data.length > bytesMax) {
      throw new TooLargeError('The record', data.length, bytesMax)
    }

    return data
  }
}
