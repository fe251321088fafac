/** Finds the blocks that pipelines and dead-letter streams have made of a stream's blocks. */
import { BlockCursor, hashToId, pipelineProducerId, pipelineProducerName, toHex } from '../../../chain/index.js'
import { isInAscending } from '../../../chain/heights.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import type { Height, HeightRange, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'

/**
 * A dead-letter stream is written by a numbered series of producers, because each producer has to write in the order of
 * heights, and dead letters come in any order. The search looks for this many producers beyond the last one that it has
 * seen, because the blocks of the first producers may have been trimmed.
 */
const PRODUCERS_AHEAD = 64

/**
 * Describes which blocks to search for: those that the given pipelines have written for the given blocks of a source.
 */
interface Origin {
  readonly source: StreamId
  /** heights in the source, ascending */
  readonly ranges: readonly HeightRange[]
  readonly pipelines: readonly string[]
  /**
   * If true, the result includes blocks that are already erased, because they may have copies in further streams.
   * @default false
   */
  readonly withErased?: boolean
  /**
   * Returns true for additional blocks of these pipelines that should be in the result, even if their source blocks
   * aren't in `ranges`. It isn't called for erased blocks.
   */
  readonly isAlsoWanted?: (data: Uint8Array, sourceHeight: Height) => boolean
}

export interface DerivedBlock {
  readonly height: Height
  readonly token: string
  /** the height of the source's block from which this block was made */
  readonly sourceHeight: Height
  readonly isErased: boolean
}

/**
 * Returns the name of a producer in the series that writes a dead-letter stream. `row` is its number in the series, and
 * number 0 has the name `first`.
 */
export function producerNameInSeries (first: string, row: number): string {
  return row === 0 ? first : `${first}\0${row}`
}

/** Returns the blocks in `target` that the pipelines have made of the given blocks. It reads the whole target. */
export async function derivedFrom (
  { source, ranges, pipelines, withErased = false, isAlsoWanted }: Origin,
  target: Pick<Partition, 'batches'>,
  signal?: AbortSignal
): Promise<DerivedBlock[]> {
  /**
   * For each producer id: the name of the first producer in its series, and its own number in that series. A
   * dead-letter stream is written by a numbered series of producers (see `PRODUCERS_AHEAD`). An ordinary pipeline only
   * uses the first producer of its series.
   */
  const producers = new Map<string, { readonly first: string, readonly row: number }>()
  const ends = new Map<string, number>()
  const lookAhead = (first: string, from: number): void => {
    for (let row = ends.get(first) ?? 0; row < from + PRODUCERS_AHEAD; ends.set(first, ++row)) {
      producers.set(toHex(pipelineProducerId(producerNameInSeries(first, row))), { first, row })
    }
  }
  pipelines.forEach(pipeline => {
    lookAhead(pipelineProducerName(pipeline, source), 0)
  })
  if (producers.size === 0) {
    return []
  }
  const blocks: DerivedBlock[] = []
  for await (const { frames, segment } of target.batches({ fresh: true, horizon: ANY_HORIZON, signal })) {
    for (const frame of frames) {
      const producer = producers.get(toHex(frame.producer))
      if (producer == null) {
        continue
      }
      lookAhead(producer.first, producer.row + 1)
      // The sequence of a pipeline's block is the height of its source block plus one.
      for (const cursor = new BlockCursor(frame); cursor.next();) {
        if (
          ((withErased || !cursor.isErased) && isInAscending(ranges, cursor.sequence - 1)) ||
          (!cursor.isErased && isAlsoWanted?.(cursor.data, cursor.sequence - 1) === true)
        ) {
          const token = `${segment}.${hashToId(frame.hashOf(cursor.index))}`
          blocks.push({ height: cursor.height, token, sourceHeight: cursor.sequence - 1, isErased: cursor.isErased })
        }
      }
    }
  }

  return blocks
}
