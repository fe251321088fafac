/** Positions in a stream with partitions: one height for each partition, as text such as `0:120,1:77`. */
import { InvalidArgumentError } from '../../base/errors.js'
import { custom } from '../../base/options.js'
import { parsePast } from '../../base/times.js'
import { PARTITIONS_MAX, TOKEN_LENGTH } from '../../chain/index.js'
import type { Height } from '../../chain/index.js'

/**
 * A position in all partitions: `start`, `end`, a time as in `From`, or one height for each partition, as text such as
 * `0:120,1:77`. A partition that the text leaves out is at its start.
 */
export type Position = string | Date

/** A checked position. A list has the heights by partition, and lacks those that are at their start. */
export type Place = 'start' | 'end' | Date | ReadonlyArray<Height | undefined>

const HEIGHTS = /^\d{1,4}:\d{1,16}(,\d{1,4}:\d{1,16})*$/

/** converts a {@link Position} to a {@link Place} */
export const position = custom<Place>(
  "'start', 'end', a height for each partition such as 0:120,1:77, or a time: a Date, or text such as 24h",
  value => value === 'start' || value === 'end' || Array.isArray(value) || (value instanceof Date && +value >= 0),
  given => {
    if (typeof given === 'number' || (typeof given === 'string' && given.length === TOKEN_LENGTH && given[0] === 'b')) {
      throw needsPartition(typeof given === 'number' ? 'a height' : 'a token')
    }
    return typeof given === 'string'
      ? parseHeights(given) ?? parsePast(given) ?? given
      : Array.isArray(given)
      ? null
      : given
  }
)

/**
 * Returns the heights in text such as `0:120,1:77`, by partition; undefined for other text.
 *
 * @throws {InvalidArgumentError} if a partition is named twice, or a number is out of range
 */
export function parseHeights (text: string): Array<Height | undefined> | undefined {
  if (!HEIGHTS.test(text)) {
    return undefined
  }
  const heights: Array<Height | undefined> = []
  for (const pair of text.split(',')) {
    const [partition, height] = pair.split(':').map(Number) as [number, Height]
    if (partition >= PARTITIONS_MAX || !Number.isSafeInteger(height) || heights[partition] != null) {
      throw new InvalidArgumentError(`${pair} is out of range, or names its partition a second time`)
    }
    heights[partition] = height
  }

  return heights
}

/** Writes heights by partition as text. It leaves out those that are undefined, and is `start` if all are. */
export function formatHeights (heights: ReadonlyArray<Height | undefined>): string {
  return heights.flatMap((height, partition) => height == null ? [] : `${partition}:${height}`).join() || 'start'
}

/** Returns the error for something that only one partition has, such as a height. */
export function needsPartition (what: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `${what} belongs to one partition: select it with stream.partitions[3], or by a name such as orders/3`
  )
}
