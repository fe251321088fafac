/**
 * Finds records by their own times, which no index has and which need not ascend. The result is exact in a partition of
 * up to {@link SEARCHED_BYTES}. In a larger one, it is exact unless a record is out of order by more than that, or
 * across a recovery.
 */
import type { Frame, Height } from '../../chain/index.js'

export const SEARCHED_BYTES = 4 * 1024 * 1024

/** A partition's records from `start` up to `end`. */
export interface Searched {
  readonly start: Height
  readonly end: Height
  /** Yields the frames of data from the one that contains a height. */
  frames(from: Height): AsyncIterable<Frame>
  /** Returns the time of each block in ms; -1 for an erased one. */
  timesOf(frame: Frame): readonly number[]
}

export interface TimedOffset {
  /** -1 if there is no such record */
  readonly offset: Height
  readonly timestamp: number
}

const NONE: TimedOffset = { offset: -1, timestamp: -1 }

/** Returns the first record whose time isn't before the given one, in ms. */
export async function firstSince (partition: Searched, timestamp: number): Promise<TimedOffset> {
  let found = NONE
  const isFirst = (record: TimedOffset): boolean => (found = record.timestamp >= timestamp ? record : NONE) !== NONE
  const { next, blocks } = await scan(partition, partition.start, SEARCHED_BYTES, isFirst)
  if (found !== NONE || next >= partition.end) {
    return found
  }

  // the frame before `low` has only earlier records, and the one at `high` has a later one
  let [low, high] = [next, partition.end]
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2)
    const probed = await scan(partition, middle, 1, isFirst)
    if (found !== NONE || probed.blocks === 0) {
      high = middle
    } else {
      low = probed.next
    }
  }
  await scan(partition, Math.max(next, high - blocks), 2 * SEARCHED_BYTES, isFirst)
  if (found === NONE) {
    await scan(partition, high, SEARCHED_BYTES, isFirst)
  }

  return found
}

/** Returns the first record with the greatest time, among the oldest and the newest ones. */
export async function withGreatestTime (partition: Searched): Promise<TimedOffset> {
  let found = NONE
  const compare = (record: TimedOffset): boolean => {
    found = record.timestamp > found.timestamp ? record : found
    return false
  }
  const { next, blocks } = await scan(partition, partition.start, SEARCHED_BYTES, compare)
  // if the newest blocks are much larger than the oldest, skip ahead until the rest fits
  for (let [from, count] = [next, blocks]; from < partition.end; count = Math.ceil(count / 2)) {
    from = (await scan(partition, Math.max(from, partition.end - count), SEARCHED_BYTES, compare)).next
  }

  return found
}

/**
 * Passes records to `isLast` until it returns true, or this many bytes were read. Returns the height after the last
 * frame, or the partition's end if nothing follows, and the number of blocks that were passed.
 */
async function scan (
  partition: Searched,
  from: Height,
  bytesMax: number,
  isLast: (record: TimedOffset) => boolean
): Promise<{ readonly next: Height, readonly blocks: number }> {
  let [bytes, blocks] = [0, 0]
  for await (const frame of from < partition.end ? partition.frames(from) : []) {
    const isFound = partition.timesOf(frame).some((timestamp, index) =>
      frame.height + index >= from && ++blocks > 0 && isLast({ offset: frame.height + index, timestamp })
    )
    bytes += frame.length
    if (isFound || bytes >= bytesMax) {
      return { next: frame.end, blocks }
    }
  }

  return { next: partition.end, blocks }
}
