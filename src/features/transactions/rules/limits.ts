/** The limits of transactions. */
import { BLOCK_BYTES_MAX } from '../../../chain/index.js'

/** what a block takes in its target besides what it takes when it is staged */
const SEQUENCE_BYTES = 8
/** of the records of a native transaction, which are sent in one request */
export const COMMIT_BYTES_MAX = 4 * 1024 * 1024
/** a new coordinator reads what is staged before it answers */
export const TRANSACTION_BYTES_MAX = 1024 * 1024 * 1024
/** of the unfinished transactions of one coordinator */
export const COORDINATOR_BYTES = {
  shared: 4 * TRANSACTION_BYTES_MAX,
  reserve: 64 * COMMIT_BYTES_MAX,
  reservePerUser: 4 * COMMIT_BYTES_MAX
}
/** least bytes that a staged frame counts as, because each also takes memory */
export const BATCH_BYTES_MIN = 4096
/** of one coordinator: Flink uses a new id for each checkpoint */
export const COORDINATOR_IDS = { shared: 100_000, reserve: 10_000, reservePerUser: 100 }
export const ID_BYTES_MAX = 255
export const TIMEOUT_MS_MAX = 24 * 3_600_000

/** Returns the size of the largest frame that can be staged for a target that accepts frames of this size. */
export function stagedFrameBytesMax (frameBytesMax: number): number {
  return Math.floor(frameBytesMax / 8) * 8 - SEQUENCE_BYTES
}

/** Returns the bytes of records that count against `COMMIT_BYTES_MAX`: one that needs a large frame doesn't. */
export function commitBytesOf (bytes: number, largestBytes: number): number {
  return largestBytes > BLOCK_BYTES_MAX ? bytes - largestBytes : bytes
}
