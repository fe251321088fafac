/** Turns the positions of a range into the heights that its proofs cover. */
import type { Height } from '../../chain/index.js'
import type { From } from '../validators.js'

interface WithSignal {
  readonly signal: AbortSignal
}

/** One partition, in a cluster or in an archive. */
export interface PositionedStream {
  heightOf(position: From, options: WithSignal): Promise<Height>
  heightAt(time: Date, options: WithSignal): Promise<Height>
  compaction(options: WithSignal): Promise<{ readonly horizon: Height } | undefined>
}

export interface RangePositions {
  readonly from: From
  /** @default the end, at the time of the call */
  readonly until: From | undefined
}

/**
 * Returns the heights `[from, to)`, which may be empty, and the stream's end. The compacted part of a stream has no
 * chain, so `start` is the height after it.
 *
 * @throws {TrimmedError} {@link LostRecordsError} and the other errors of `heightOf`
 */
export async function heightsToProve (
  stream: PositionedStream,
  { from, until }: RangePositions,
  signal: AbortSignal
): Promise<{ readonly from: Height, readonly to: Height, readonly end: Height }> {
  // As in a read that doesn't follow the stream, a time in the future is the stream's end.
  const heightOf = async (position: From): Promise<Height> =>
    position instanceof Date ? await stream.heightAt(position, { signal }) : await stream.heightOf(position, { signal })
  const compaction = from === 'start' ? await stream.compaction({ signal }) : undefined
  const kept = await heightOf('start')
  const first = compaction?.horizon ?? await heightOf(from)
  const end = await heightOf('end')
  const last = until == null ? end : await heightOf(until)

  // `heightOf` accepts a trimmed height if only control blocks, such as a seal, were trimmed from there on.
  return { from: Math.max(first, kept), to: Math.min(last, end), end }
}
