/** The streams in which the coordinators of transactions keep their state. */
import { fromText, sha256, TRANSACTION_STREAM_PREFIX } from '../../../chain/index.js'

export const TRANSACTION_STREAMS: readonly string[] = Array.from(
  { length: 16 },
  (_, index) => `${TRANSACTION_STREAM_PREFIX}${index}`
)

/** Returns the number of the coordinator for a transactional id, or for the id of a consumer group's stream. */
export function coordinatorOf (id: string): number {
  return sha256(fromText(id))[0]! % TRANSACTION_STREAMS.length
}
