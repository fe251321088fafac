/** The limits of transactions. */
import { FRAME_HEADER_BYTES } from '../../../chain/index.js'

/** a record is staged in a frame that is a value in one block of at most 1 MiB */
export const RECORD_BYTES_MAX = 1_047_000
/** a frame with only the largest record, its length and its salt */
const STAGED_FRAME_BYTES_MAX = RECORD_BYTES_MAX + FRAME_HEADER_BYTES + 24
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
  reservePerUser: 2 * COMMIT_BYTES_MAX
}
/** least bytes that a staged frame counts as, because each also takes memory */
export const BATCH_BYTES_MIN = 4096
/** of one coordinator: Flink uses a new id for each checkpoint */
export const COORDINATOR_IDS = { shared: 100_000, reserve: 10_000, reservePerUser: 100 }
export const ID_BYTES_MAX = 255
export const TIMEOUT_MS_MAX = 24 * 3_600_000

/** Returns the size of the largest frame that can be staged for a target that accepts frames of this size. */
export function stagedFrameBytesMax (frameBytesMax: number): number {
  return Math.min(STAGED_FRAME_BYTES_MAX, Math.floor(frameBytesMax / 8) * 8 - SEQUENCE_BYTES)
}
