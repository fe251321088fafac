/** Finds the blocks that pipelines have made of a stream's blocks, by their producers and sequences. */
import { BlockCursor, bytesEqual, hashToId, pipelineProducerId, pipelineProducerName } from '../../../chain/index.js'
import { isInAscending } from '../../../chain/heights.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import type { Height, HeightRange, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'

/** Describes which blocks to search for: those that a pipeline has written for the given blocks of its source. */
interface Origin {
  readonly source: StreamId
  /** heights in the source, ascending */
  readonly ranges: readonly HeightRange[]
  readonly pipeline: string
}

export interface DerivedBlock {
  readonly height: Height
  readonly token: string
  /** the height of the source's block from which this block was made */
  readonly sourceHeight: Height
}

/**
 * Returns the name of a producer in the series that writes a dead-letter stream. `row` is its number in the series, and
 * number 0 has the name `first`.
 */
export function producerNameInSeries (first: string, row: number): string {
  return row === 0 ? first : `${first}\0${row}`
}

/** Returns the blocks with data in `target` that a pipeline has made of the given blocks. It reads the whole target. */
export async function derivedFrom (
  { source, ranges, pipeline }: Origin,
  target: Pick<Partition, 'batches'>,
  signal?: AbortSignal
): Promise<DerivedBlock[]> {
  const producer = pipelineProducerId(pipelineProducerName(pipeline, source))
  const blocks: DerivedBlock[] = []
  for await (const { frames, segment } of target.batches({ fresh: true, horizon: ANY_HORIZON, signal })) {
    for (const frame of frames.filter(frame => bytesEqual(frame.producer, producer))) {
      // The sequence of a pipeline's block is the height of its source block plus one.
      for (const cursor = new BlockCursor(frame); cursor.next();) {
        if (!cursor.isErased && isInAscending(ranges, cursor.sequence - 1)) {
          const token = `${segment}.${hashToId(frame.hashOf(cursor.index))}`
          blocks.push({ height: cursor.height, token, sourceHeight: cursor.sequence - 1 })
        }
      }
    }
  }

  return blocks
}
