/** The limits of transactions. */
import { BLOCK_BYTES_MAX } from '../../../chain/index.js'

/** the additional bytes that a staged block may need in its target, where it gets a sequence */
const SEQUENCE_BYTES = 8
/** the maximum number of bytes of a native transaction's records, which are sent in one request */
export const COMMIT_BYTES_MAX = 4 * 1024 * 1024
/**
 * The maximum number of bytes of any transaction. A new coordinator has to read all staged bytes before it can answer.
 */
export const TRANSACTION_BYTES_MAX = 1024 * 1024 * 1024
/** the limits for the bytes of all unfinished transactions of one coordinator; see `FairShares` */
export const COORDINATOR_BYTES = {
  shared: 4 * TRANSACTION_BYTES_MAX,
  reserve: 64 * COMMIT_BYTES_MAX,
  reservePerUser: 4 * COMMIT_BYTES_MAX
}
/**
 * The minimum number of bytes that a staged frame counts as against the limits, because even a small frame takes memory
 * to track.
 */
export const BATCH_BYTES_MIN = 4096
/**
 * The limits for the number of transactional ids and native clients' names that one coordinator remembers. They are
 * high because Flink uses a new id for each of its checkpoints.
 */
export const COORDINATOR_IDS = { shared: 100_000, reserve: 10_000, reservePerUser: 100 }
export const ID_BYTES_MAX = 255
export const TIMEOUT_MS_MAX = 24 * 3_600_000

/** Returns the size of the largest frame that can be staged for a target that accepts frames of this size. */
export function stagedFrameBytesMax (batchBytesMax: number): number {
  return Math.floor(batchBytesMax / 8) * 8 - SEQUENCE_BYTES
}

/**
 * Returns the bytes of a transaction's records that count against `COMMIT_BYTES_MAX`. The largest record doesn't count
 * if it needs a large frame.
 */
export function commitBytesOf (bytes: number, largestBytes: number): number {
  return largestBytes > BLOCK_BYTES_MAX ? bytes - largestBytes : bytes
}
