/** Measures how far a group is behind: exactly for small lags, and by extrapolation for large ones. */
import { BlockKind } from '../../../chain/index.js'
import { TrimmedError } from '../../../base/errors.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import type { Clock } from '../../../base/clock.js'
import type { Frame, Height } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { GroupState } from '../rules/group-state.js'
import type { GroupLag } from '../protocol/service.js'

const COUNTED_BYTES = 1024 * 1024

export interface LagOptions {
  /**
   * The maximum number of bytes of the source that are read to count the lag exactly. The rest of a larger lag is
   * estimated. @default 1 MiB
   */
  readonly countedBytes?: number
  /** the height below which the group will receive nothing, even though the blocks exist @default 0 */
  readonly start?: Height | undefined
  readonly signal?: AbortSignal
}

export async function lagOf (
  source: Partition,
  state: Pick<GroupState, 'floor' | 'isLeft'>,
  end: Height,
  clock: Pick<Clock, 'nowMicros'>,
  { countedBytes = COUNTED_BYTES, start = 0, signal }: LagOptions = {}
): Promise<GroupLag> {
  const from = Math.max(state.floor, Math.min(start, end))
  let blocks = 0
  let bytes = 0
  let read = 0
  let at = from
  let oldest: number | undefined
  const count = (frame: Frame): void => {
    for (const cursor = frame.cursor(); cursor.next();) {
      if (cursor.height >= from && !cursor.isErased && state.isLeft(cursor.height)) {
        oldest ??= frame.timestamp
        blocks++
        bytes += cursor.dataBytes
      }
    }
  }
  try {
    if (from < end) {
      for await (const { frames, to } of source.batches({ from, until: end, horizon: ANY_HORIZON, signal })) {
        for (const frame of frames) {
          if (frame.kind === BlockKind.data) {
            count(frame)
          }
          read += frame.length
          at = frame.end
        }
        at = Math.max(at, to)
        if (read >= countedBytes) {
          break
        }
      }
    }
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
    if (err.height > from) {
      // The group will continue after the trimmed blocks, so they don't count.
      return await lagOf(source, state, end, clock, { countedBytes, start: err.height, signal })
    }
  }

  if (at === from && from < end) {
    at = await source.skipTrimmedSeals(from, signal)
  }

  const more = await source.countLagBetween(at, end, { signal })
  const age = oldest == null ? {} : { oldestMs: Math.max(0, Math.round((clock.nowMicros() - oldest) / 1000)) }

  return {
    lagRecords: blocks + more,
    lagBytes: bytes + Math.round(more * (blocks === 0 ? 0 : bytes / blocks)),
    isEstimate: more > 0,
    ...age
  }
}
