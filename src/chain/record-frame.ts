import { MalformedRecordError, TooLargeError } from '../base/errors.js'
import { COMPACTED_RECORD_BYTES_MAX } from './compacted.js'
import { BlockCursor } from './frame.js'
import { checkRecord, keyRangeOfRecord } from './records.js'
import type { Frame } from './frame.js'

/** @throws {MalformedRecordError} naming the first block that isn't a valid record */
export function checkRecordFrame (frame: Frame, isCompacted: boolean): void {
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    try {
      checkRecord(cursor.data)
    } catch (err) {
      throw err instanceof MalformedRecordError
        ? new MalformedRecordError(`block ${cursor.index} of the frame: ${err.reason}`, err.at)
        : err
    }
    if (isCompacted && keyRangeOfRecord(cursor.data) == null) {
      throw new MalformedRecordError(
        'it has no key, which a compacted stream requires. Give each record a key: on the command line, with --key-separator',
        0
      )
    }
    if (isCompacted && cursor.dataBytes > COMPACTED_RECORD_BYTES_MAX) {
      throw new TooLargeError('A record of a compacted stream', cursor.dataBytes, COMPACTED_RECORD_BYTES_MAX)
    }
  }
}
