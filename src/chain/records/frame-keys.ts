import { InvariantError, MalformedRecordError } from '../../base/errors.js'
import { BlockCursor } from '../frames/frame.js'
import { digestsOf } from '../ranges.js'
import { HASH_BYTES } from '../platform/sha256.js'
import { hashOfDigestAt, keyRangeOfRecord } from './records.js'
import type { Frame } from '../frames/frame.js'

/**
 * Returns the key hash of each block of a frame of records, 0 for blocks without a key.
 *
 * @throws {InvariantError} if they aren't records, which no master accepts
 */
export function keysOf (frame: Frame): Int32Array {
  const bounds: number[] = []
  const indexes: number[] = []
  try {
    for (const cursor = new BlockCursor(frame); cursor.next();) {
      const key = cursor.isErased ? undefined : keyRangeOfRecord(cursor.data)
      if (key != null) {
        bounds.push(cursor.dataOffset + key.from, cursor.dataOffset + key.to)
        indexes.push(cursor.index)
      }
    }
  } catch (err) {
    throw err instanceof MalformedRecordError ? new InvariantError('a frame has blocks that are no records') : err
  }

  const digests = digestsOf(frame.bytes, bounds)
  const keys = new Int32Array(frame.count)
  indexes.forEach((index, at) => {
    keys[index] = hashOfDigestAt(digests, at * HASH_BYTES)
  })

  return keys
}
