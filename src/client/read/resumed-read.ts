/**
 * Checks the heights at which a user's read begins and ends. Such a height usually is the position of an earlier read.
 * The check needs no request unless the read meets a recovery's gap, or its range ends between two segments.
 */
import { LostRecordsError, TrimmedError } from '../../base/errors.js'
import { BlockKind, decodeSealFrame, recoveryAround } from '../../chain/index.js'
import { VerifiedBatch } from './stream-record.js'
import type { Height, Recovery } from '../../chain/index.js'
import type { ReaderContext } from './read-plan.js'
import type { ReadBatch } from './survivor-batch.js'

/**
 * A range of fewer heights than this can't span the gap that a recovery leaves in the heights, because such a gap is at
 * least a thousand times as large. So such a range can be judged without looking up the stream's recoveries.
 */
export const WITHOUT_GAP_BLOCKS = 1_000_000

/** What the checks need of a partition. */
export interface CheckedPartition {
  readonly context: Pick<ReaderContext, 'proven' | 'stream'>
  recoveries(options: { readonly signal: AbortSignal | undefined }): Promise<readonly Recovery[]>
  heightOf(position: Height, options: { readonly signal: AbortSignal }): Promise<Height>
}

/**
 * Returns the position from which a read continues after a batch. It is never between a recovery's cut and the end of
 * its gap, because such a position means that the reader has seen lost records. So it passes the producers' blocks only
 * together with their seal, which may be a recovery's.
 *
 * @param before - the position before the batch
 */
export function positionAfter (batch: ReadBatch, before: Height = batch.from): Height {
  const frames = batch instanceof VerifiedBatch ? batch.frames : []
  const last = frames.at(-1)
  if (last?.kind === BlockKind.producers) {
    return frames.findLast(({ kind }) => kind === BlockKind.data)?.end ?? before
  }
  if (last?.kind !== BlockKind.seal || last.end !== batch.to) {
    return batch.to
  }

  return decodeSealFrame(last).successor?.baseHeight ?? batch.to
}

/** Returns the error for a position after records that one of these recoveries has lost; undefined if none has. */
export function lossBefore (recoveries: readonly Recovery[], position: Height): LostRecordsError | undefined {
  const lost = recoveryAround(recoveries, position)

  return lost && new LostRecordsError(lost.stream, lost.id, lost.cut, lost.resumeAt)
}

/**
 * Like `lossBefore`, for the recoveries of a partition.
 *
 * @param end - a height that the partition has reached. Later recoveries aren't looked for
 */
export async function findLoss (
  partition: Pick<CheckedPartition, 'recoveries'>,
  position: Height,
  end: Height,
  signal?: AbortSignal
): Promise<LostRecordsError | undefined> {
  return end - position < WITHOUT_GAP_BLOCKS ? undefined : lossBefore(await partition.recoveries({ signal }), position)
}

/** @throws {LostRecordsError} the result of `findLoss` */
export async function checkNotLost (...args: Parameters<typeof findLoss>): Promise<void> {
  const loss = await findLoss(...args)
  if (loss != null) {
    throw loss
  }
}

/**
 * Yields the batches of a read, and fails where `heightOf` would fail for its heights.
 *
 * @throws {LostRecordsError} before the first batch, if `from` is lost. After the last batch, if `until` is lost
 * @throws {TrimmedError} if `until` is trimmed
 */
export async function* withCheckedHeights (
  partition: CheckedPartition,
  { from, until }: { readonly from: Height | undefined, readonly until: Height | undefined },
  batches: AsyncIterable<ReadBatch>,
  signal: AbortSignal
): AsyncGenerator<ReadBatch, void, undefined> {
  /** `from`, until the read has reached a record */
  let unchecked = from
  let last: ReadBatch | undefined
  try {
    for await (const batch of batches) {
      if (unchecked != null) {
        await checkNotLost(partition, unchecked, positionAfter(batch), signal)
        unchecked = batch.count === 0 ? unchecked : undefined
      }
      last = batch
      yield batch
    }
  } catch (err) {
    // A reader that skips the trimmed records must still learn that it has seen lost ones.
    if (err instanceof TrimmedError && unchecked != null) {
      await checkNotLost(partition, unchecked, err.height, signal)
    }
    throw err
  }

  if (unchecked != null) {
    // A read that skips a gap proves the segment after it, even if that segment has no record yet.
    const { proven, stream } = partition.context
    await checkNotLost(partition, unchecked, proven.lastKnown(stream)?.descriptor.baseHeight ?? 0, signal)
  }
  const endsWithRecord = last instanceof VerifiedBatch && last.frames.at(-1)?.kind === BlockKind.data
  if (until != null && !endsWithRecord) {
    await partition.heightOf(until, { signal })
  }
}
