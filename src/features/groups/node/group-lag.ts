/** Measures how far a group is behind: exactly for small lags, and by extrapolation for large ones. */
import { BlockKind } from '../../../chain/index.js'
import { TrimmedError } from '../../../base/errors.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import type { Clock } from '../../../base/clock.js'
import type { Height } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'
import type { GroupState } from '../rules/group-state.js'
import type { GroupLag } from '../protocol/service.js'

const COUNTED_BYTES = 1024 * 1024

export interface LagOptions {
  /** bytes of the stream to read for an exact count @default 1 MiB */
  readonly countedBytes?: number
  readonly signal?: AbortSignal
}

export async function lagOf (
  source: Partition,
  state: Pick<GroupState, 'floor' | 'isLeft'>,
  end: Height,
  clock: Pick<Clock, 'nowMicros'>,
  { countedBytes = COUNTED_BYTES, signal }: LagOptions = {}
): Promise<GroupLag> {
  const from = state.floor
  let [blocks, bytes, read, at] = [0, 0, 0, from]
  let oldest: number | undefined

  try {
    for await (
      const { frames, to } of from < end
        ? source.batches({ from, until: end, horizon: ANY_HORIZON, signal })
        : []
    ) {
      for (const frame of frames) {
        let height = frame.height
        for (const data of frame.kind === BlockKind.data ? frame.data() : []) {
          if (height >= from && state.isLeft(height)) {
            oldest ??= frame.timestamp
            blocks++
            bytes += data.length
          }
          height++
        }
        read += frame.length
        at = frame.end
      }
      at = Math.max(at, to)
      if (read >= countedBytes) {
        break
      }
    }
  } catch (err) {
    if (!(err instanceof TrimmedError)) {
      throw err
    }
    // the group notices it too, and continues after the trimmed blocks
  }

  const more = await source.countBetween(at, end, { signal })
  const age = oldest == null ? {} : { oldestMs: Math.max(0, Math.round((clock.nowMicros() - oldest) / 1000)) }

  return {
    lagBlocks: blocks + more,
    lagBytes: bytes + Math.round(more * (blocks === 0 ? 0 : bytes / blocks)),
    isEstimate: more > 0,
    ...age
  }
}
