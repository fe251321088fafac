/** The types of fields that only `group.proto` has. */
import { ProtocolError } from '../../../base/errors.js'
import { countOf } from '../../../chain/heights.js'
import { decodeRuns, encodeRuns } from '../../../chain/run-codec.js'
import { CREDIT_MAX } from '../rules/step.js'
import type { FieldType } from '../../../base/protobuf.js'
import type { Run } from '../../../chain/heights.js'
import type { SettledLease } from '../rules/types.js'

export type { SettledLease }

/** the maximum number of blocks that one list of runs may name */
const BLOCKS_MAX = 524_288
/**
 * The maximum number of runs (ranges of heights) in a list. It is reached if a member that holds the most blocks
 * possible, `CREDIT_MAX`, settles every second block.
 */
const RUNS_MAX = CREDIT_MAX / 2

/** Ascending ranges of heights. On the wire, each is two varints: the gap before it, and its length. */
export type Runs = readonly Run[]

export const runsField: FieldType<Uint8Array, Runs> = {
  encode: encodeRuns,
  decode: (bytes, name) => {
    let runs: Runs
    try {
      runs = decodeRuns(bytes, RUNS_MAX)
    } catch (err) {
      throw new ProtocolError(`${name} can't be decoded: ${(err as Error).message}`, { cause: err })
    }
    if (countOf(runs) > BLOCKS_MAX) {
      throw new ProtocolError(`${name} has runs of more than ${BLOCKS_MAX} records`)
    }

    return runs
  }
}

/**
 * Decodes the runs of a lease only on their first use, so that a sender without permission can't make the node spend
 * time on decoding them.
 */
export const settledLeaseField: FieldType<Omit<SettledLease, 'runs'> & { runs: Uint8Array }, SettledLease> = {
  encode: lease => ({ ...lease, runs: encodeRuns(lease.runs) }),
  decode: ({ lease, runs: bytes, how, delayMs, reason }, name) => {
    let runs: Runs | undefined

    return {
      lease,
      get runs () {
        runs ??= runsField.decode(bytes, name)
        return runs
      },
      how,
      delayMs,
      reason
    }
  }
}
