/** This is separate from `offset.ts`, which clients use too, because an `HttpError` needs Node.js. */
import { HttpError } from '../problem.js'
import { decodeOffset, isOffsetOf } from './offset.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { Offset } from './offset.js'

/**
 * @param created - the height at which the key was created, if the offset has to be one of a key
 * @throws {InvalidArgumentError} if the text is no offset; {@link HttpError} if it is one of another partition or key
 */
export function parseOffset (text: string, partition: StreamId, created?: Height): Offset {
  const offset = decodeOffset(text)
  if (!isOffsetOf(text, partition, created)) {
    throw new HttpError(
      410,
      'The offset belongs to another partition or key, or to a deleted one of the same name. Begin again with the offset -1'
    )
  }

  return offset
}
