/**
 * Finds records by the timestamps that their producers gave them. These timestamps aren't indexed and need not ascend.
 * A search therefore reads the records one after the other, and remembers the greatest timestamp of each stretch that
 * it has read, so that later searches can skip the stretch.
 *
 * In a large partition, a search leaves out the blocks that were written so long before the wanted time that the topic
 * would have refused a record with that time.
 */
import { LRUCache } from 'lru-cache'
import { firstIndex } from '../../../base/first-index.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import type { Clock } from '../../../base/clock.js'
import type { Frame, Height, StreamId } from '../../../chain/index.js'

/** the bytes that a search reads at a time, which form one stretch */
export const SEARCHED_BYTES = 4 * 1024 * 1024
/**
 * How many stretches at the start of a partition are always searched, no matter when they were written. Together they
 * are 64 MiB.
 */
export const OLDEST_STRETCHES = 16
/** how far the clocks of nodes may differ, in ms */
const CLOCK_DIFFERENCE_MS = 60_000
/** the maximum number of stretches that a node remembers. Together they describe 1 TiB of records */
const STRETCHES_MAX = 262_144

/** A partition's records from `start` up to `end`. */
export interface Searched {
  readonly stream: StreamId
  /** true if records carry their own timestamps; false if each record has the time at which its block was appended */
  readonly hasOwnTimes: boolean
  /** how much later than its append a record's own timestamp can be, in ms */
  readonly aheadMsMax: number
  readonly start: Height
  readonly end: Height
  /** Yields the frames of data, starting with the frame that contains a height. */
  frames(from: Height): AsyncIterable<Frame>
  /** Returns the time of each block in ms; -1 for an erased block. */
  timesOf(frame: Frame): readonly number[]
}

export interface TimedOffset {
  /** -1 if there is no such record */
  readonly offset: Height
  readonly timestamp: number
}

const NONE: TimedOffset = { offset: -1, timestamp: -1 }

/** Consecutive blocks that a search has read, with the greatest time of their records. */
interface Stretch {
  readonly from: Height
  readonly to: Height
  readonly greatest: number
}

export class TimeSearch {
  readonly #clock: Clock
  /** the known stretches of each stream, in the order of their first heights */
  readonly #stretches = new LRUCache<StreamId, readonly Stretch[]>({
    maxSize: STRETCHES_MAX,
    sizeCalculation: ({ length }) => length
  })

  constructor (clock: Clock) {
    this.#clock = clock
  }

  /**
   * Returns the first record whose timestamp is at least `timestamp`, in ms.
   *
   * @param untilMs - when the search gives up, by the monotonic clock. A repeated search continues where this search
   * has stopped
   * @throws {KafkaError} if the search has given up. Its code makes clients repeat their request
   */
  async firstSince (partition: Searched, timestamp: number, untilMs: number): Promise<TimedOffset> {
    const { start, end, hasOwnTimes } = partition
    if (!hasOwnTimes) {
      const from = await firstWrittenSince(partition, timestamp)
      return (await this.#search(partition, from, timestamp, untilMs)).found
    }
    const oldest = await this.#search(partition, start, timestamp, untilMs, OLDEST_STRETCHES)
    if (oldest.found !== NONE || oldest.next >= end) {
      return oldest.found
    }
    const writtenMs = Math.min(timestamp, this.#clock.nowMicros() / 1000) - partition.aheadMsMax - CLOCK_DIFFERENCE_MS
    const from = Math.max(oldest.next, await firstWrittenSince(partition, writtenMs))

    return (await this.#search(partition, from, timestamp, untilMs)).found
  }

  /** Returns the first record with the greatest timestamp. `untilMs` and the errors are those of `firstSince`. */
  async withGreatestTime (partition: Searched, untilMs: number): Promise<TimedOffset> {
    if (!partition.hasOwnTimes) {
      const { timestamp } = await newestIn(partition)
      return timestamp < 0 ? NONE : await this.firstSince(partition, timestamp, untilMs)
    }
    let best = NONE
    const read = async (from: Height, to?: Height): Promise<Height> => {
      const { found, next } = await greatestIn(partition, from, to)
      best = isBetter(found, best) ? found : best
      if (next < partition.end) {
        this.#note(partition, { from, to: next, greatest: found.timestamp })
      }
      return next
    }
    const known: Stretch[] = []
    for (let next = partition.start; next < partition.end;) {
      const stretch = this.#stretchAt(partition.stream, next)
      if (stretch == null) {
        next = await read(next)
        if (next < partition.end) {
          this.#checkTime(untilMs, next)
        }
      } else {
        known.push({ ...stretch, from: next })
        next = stretch.to
      }
    }
    // A known stretch is read again, because its greatest record may have been erased, compacted or deleted since.
    for (const { from, to, greatest } of known.sort((a, b) => b.greatest - a.greatest)) {
      if (isBetter({ offset: from, timestamp: greatest }, best)) {
        await read(from, to)
        if (best.timestamp < greatest) {
          this.#checkTime(untilMs, from)
        }
      }
    }

    return best
  }

  /**
   * Searches for the first record, from the height `from` on, whose time is at least `timestamp`. Skips the stretches
   * whose records are known to be earlier than `timestamp`.
   */
  async #search (
    partition: Searched,
    from: Height,
    timestamp: number,
    untilMs: number,
    stretchesMax = Infinity
  ): Promise<{ readonly found: TimedOffset, readonly next: Height }> {
    let next = from
    for (let count = 0; count < stretchesMax && next < partition.end; count++) {
      const known = this.#stretchAt(partition.stream, next)
      if (known != null && known.greatest < timestamp) {
        next = known.to
        continue
      }
      let found = NONE
      let greatest = -1
      const scanned = await scan(partition, next, SEARCHED_BYTES, record => {
        greatest = Math.max(greatest, record.timestamp)
        found = record.timestamp >= timestamp ? record : NONE
        return found !== NONE
      })
      if (found !== NONE || scanned.next >= partition.end) {
        return { found, next: scanned.next }
      }
      this.#note(partition, { from: next, to: scanned.next, greatest })
      next = scanned.next
      this.#checkTime(untilMs, next)
    }

    return { found: NONE, next }
  }

  #checkTime (untilMs: number, next: Height): void {
    if (this.#clock.nowMs() >= untilMs) {
      throw new KafkaError(KAFKA.leaderNotAvailable, `The search for a time has only reached offset ${next} so far`)
    }
  }

  #stretchAt (stream: StreamId, height: Height): Stretch | undefined {
    const stretches = this.#stretches.get(stream) ?? []
    const stretch = stretches[firstIndex(stretches.length, index => stretches[index]!.from > height) - 1]

    return stretch != null && height < stretch.to ? stretch : undefined
  }

  #note ({ stream, start, hasOwnTimes }: Searched, stretch: Stretch): void {
    if (!hasOwnTimes) {
      return
    }
    const others = (this.#stretches.get(stream) ?? []).filter(({ from, to }) => to > start && from !== stretch.from)
    const index = firstIndex(others.length, index => others[index]!.from > stretch.from)
    this.#stretches.set(stream, others.toSpliced(index, 0, stretch))
  }
}

/** Returns a height below which all blocks were written before `timeMs`. The times of blocks never decrease. */
async function firstWrittenSince (partition: Searched, timeMs: number): Promise<Height> {
  let low = partition.start
  let high = partition.end
  while (low < high) {
    const middle = low + Math.floor((high - low) / 2)
    const frame = await firstFrameFrom(partition, middle)
    if (frame == null || Math.floor(frame.timestamp / 1000) >= timeMs) {
      high = middle
    } else {
      low = frame.end
    }
  }

  return low
}

async function firstFrameFrom (partition: Searched, from: Height): Promise<Frame | undefined> {
  for await (const frame of partition.frames(from)) {
    if (frame.end > from) {
      return frame
    }
  }

  return undefined
}

function isBetter (record: TimedOffset, than: TimedOffset): boolean {
  return record.timestamp > than.timestamp || (record.timestamp === than.timestamp && record.offset < than.offset)
}

/** Returns the first record with the greatest timestamp in the heights `[from, to)`, or in one stretch without `to`. */
async function greatestIn (
  partition: Searched,
  from: Height,
  to?: Height
): Promise<{ readonly found: TimedOffset, readonly next: Height }> {
  let found = NONE
  const { next } = await scan(partition, from, to == null ? SEARCHED_BYTES : Infinity, record => {
    if (record.offset >= (to ?? Infinity)) {
      return true
    }
    found = isBetter(record, found) ? record : found
    return false
  })

  return { found, next: to ?? next }
}

/** Returns one of the newest records that aren't erased, in a partition whose records have their blocks' times. */
async function newestIn (partition: Searched): Promise<TimedOffset> {
  let to = await firstWrittenSince(partition, Infinity)
  let newest = NONE
  for (let count = 1; newest === NONE && to > partition.start; count *= 2) {
    const from = Math.max(partition.start, to - count)
    newest = (await greatestIn(partition, from, to)).found
    to = from
  }

  return newest
}

/**
 * Passes records to `isLast` until it returns true, or `bytesMax` bytes were read. In the result, `next` is the height
 * after the last frame that was read, or the partition's end if no frame follows.
 */
async function scan (
  partition: Searched,
  from: Height,
  bytesMax: number,
  isLast: (record: TimedOffset) => boolean
): Promise<{ readonly next: Height }> {
  if (from >= partition.end) {
    return { next: partition.end }
  }
  let bytes = 0
  for await (const frame of partition.frames(from)) {
    const isFound = partition.timesOf(frame).some((timestamp, index) =>
      frame.height + index >= from && isLast({ offset: frame.height + index, timestamp })
    )
    bytes += frame.length
    if (isFound || bytes >= bytesMax) {
      return { next: frame.end }
    }
  }

  return { next: partition.end }
}
