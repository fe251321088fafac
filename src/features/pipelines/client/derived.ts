/** Finds the blocks that pipelines and dead-letter streams have made of a stream's blocks. */
import { BlockCursor, hashToId, pipelineProducerId, pipelineProducerName, toHex } from '../../../chain/index.js'
import { isIn } from '../../../chain/heights.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import type { Height, HeightRange, StreamId } from '../../../chain/index.js'
import type { Partition } from '../../../client/partition.js'

/**
 * A dead-letter stream has a series of producers, because the letters come in any order. So many are looked for beyond
 * the last one that was seen: the blocks of the first ones may have been trimmed.
 */
const PRODUCERS_AHEAD = 64

/** Blocks of a source, and the pipelines that may have made something of them. */
interface Origin {
  readonly source: StreamId
  /** heights in the source, ascending */
  readonly ranges: readonly HeightRange[]
  readonly pipelines: readonly string[]
  /** also returns blocks that are already erased, of which others may have been made @default false */
  readonly withErased?: boolean
  /** also returns the blocks for which this returns true, whatever they were made of. It gets no erased ones */
  readonly isAlsoWanted?: (data: Uint8Array, sourceHeight: Height) => boolean
}

export interface DerivedBlock {
  readonly height: Height
  readonly token: string
  /** height of the block in the source that it was made of */
  readonly sourceHeight: Height
  readonly isErased: boolean
}

/** Returns the name of one of the producers that write a dead-letter stream. Row 0 is the first one's own name. */
export function producerNameInSeries (first: string, row: number): string {
  return row === 0 ? first : `${first}\0${row}`
}

/** Returns the blocks in `target` that were made of these blocks. Reads all of the target, if there is a pipeline. */
export async function derivedFrom (
  { source, ranges, pipelines, withErased = false, isAlsoWanted }: Origin,
  target: Pick<Partition, 'batches'>,
  signal?: AbortSignal
): Promise<DerivedBlock[]> {
  /** by producer id: the name of its series, and its place in it */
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
      // such a block's sequence is one more than the height that it was made of
      for (const cursor = new BlockCursor(frame); cursor.next();) {
        if (
          ((withErased || !cursor.isErased) && isIn(ranges, cursor.sequence - 1)) ||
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
