/** Positions in a stream: one height for each partition, as text such as `0:120,1:77`. */
import { InvalidArgumentError } from '../../base/errors.js'
import { custom } from '../../base/options.js'
import { parsePast } from '../../base/times.js'
import { PARTITIONS_MAX } from '../../chain/index.js'
import { isPlace } from '../validators.js'
import type { Height } from '../../chain/index.js'
import type { From } from '../validators.js'

/**
 * A position in all partitions: `start`, `end`, a time as in `From`, or one height for each partition, as text such as
 * `0:120,1:77`. A partition that the text leaves out is at its start. A single height or a token is a valid position if
 * the stream had one partition when that record was written, even if it has more by now.
 */
export type Position = From

/**
 * A position as a stream reports it. It is usually a height if the stream has one partition, and otherwise text such as
 * `0:120,1:77`. A position within the compacted part is always text, because it also records how far the stream was
 * compacted when the reader began.
 */
export type ExactPosition = Height | string

/** The records or batches of a read, with its position. */
export interface Read<T> extends AsyncGenerator<T, void, undefined> {
  /**
   * The position after everything that was yielded: pass it as `from` to resume. It is undefined until the read has
   * found its start. Once a read with `key` or `where` has ended, it is the position up to which a majority has
   * confirmed that no other record matches, even if none was found. The condition `ifNone` takes that position.
   */
  readonly position: ExactPosition | undefined
}

/** A read that may have the option `last`. */
export interface PagedRead<T> extends Read<T> {
  /**
   * Once a read with `last` has ended: where the page before it ends. Pass it as `until`, with the same other options.
   * It is undefined if no earlier record remains. If the records fill their pages exactly, or the stream is trimmed,
   * the earliest page may be empty.
   */
  readonly previous: ExactPosition | undefined
}

/** The heights of a position, by partition. The height is undefined for a partition that is at its start. */
export type Heights = ReadonlyArray<Height | undefined> & {
  /**
   * For each partition, the height up to which it was compacted when the reader began (its horizon). It only matters
   * while the reader is still below that height.
   */
  readonly horizons?: ReadonlyArray<Height | undefined>
}

/** A position after validation, in which text such as `0:120,1:77` is parsed. */
export type Place = From | Heights

const PAIR = String.raw`\d{1,4}:\d{1,16}(@\d{1,16})?`
const HEIGHTS = new RegExp(`^${PAIR}(,${PAIR})*$`)

/** converts a {@link Position} to a {@link Place} */
export const position = custom<Place>(
  "'start', 'end', a token, a height, heights by partition such as 0:120,1:77, or a time since 1970: a Date, or text such as 2030-01-31T12:00 or 24h",
  value => Array.isArray(value) || isPlace(value),
  given => {
    if (typeof given === 'string') {
      return parseHeights(given) ?? parsePast(given) ?? given
    }

    return Array.isArray(given) ? null : given
  }
)

export function isHeights (place: Place | undefined): place is Heights {
  return Array.isArray(place)
}

/**
 * Parses text such as `0:120,1:77@90`, and returns undefined for other text. The number after `@` is the height up to
 * which that partition was compacted when the reader began.
 *
 * @throws {InvalidArgumentError} if a partition is named twice, or a number is out of range
 */
export function parseHeights (text: string): Heights | undefined {
  if (!HEIGHTS.test(text)) {
    return undefined
  }
  const heights: Array<Height | undefined> = []
  const horizons: Array<Height | undefined> = []
  for (const pair of text.split(',')) {
    const [partition, height, horizon] = pair.split(/[:@]/).map(Number) as [number, Height, Height?]
    if (
      partition >= PARTITIONS_MAX || ![height, horizon ?? 0].every(Number.isSafeInteger) || heights[partition] != null
    ) {
      throw new InvalidArgumentError(`${pair} is out of range, or names its partition a second time`)
    }
    heights[partition] = height
    horizons[partition] = horizon
  }

  return horizons.some(horizon => horizon != null) ? Object.assign(heights, { horizons }) : heights
}

/**
 * Writes heights as text. Undefined heights are left out, and the result is `start` if all heights are undefined.
 *
 * @param base - the number of the first height's partition
 */
export function formatHeights (heights: Heights, base = 0): string {
  return heights.flatMap((height, index) => {
    const horizon = heights.horizons?.[index] ?? 0
    return height == null ? [] : `${base + index}:${height}${height < horizon ? `@${horizon}` : ''}`
  }).join() || 'start'
}

/** Returns the error for using something that belongs to one partition, such as a height, on a stream with several. */
export function needsPartition (what: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `${what} belongs to one partition: select it with stream.partitions[3], or by a name such as orders/3`
  )
}
