import { ANY_HORIZON } from './stream-reads.js'
import type { Height } from '../../chain/index.js'
import type { ReadOptions } from './read-options.js'
import type { ReadBatch } from './survivor-batch.js'

interface StreamOfFrames {
  batches(options: ReadOptions): AsyncIterable<ReadBatch>
}

/** Returns the hash of the block at a height, of any kind; undefined if there is none. */
export async function hashAt (
  stream: StreamOfFrames,
  height: Height,
  signal?: AbortSignal
): Promise<Uint8Array | undefined> {
  for await (
    const { frames } of stream.batches({ from: height, until: height + 1, fresh: true, horizon: ANY_HORIZON, signal })
  ) {
    const frame = frames.find(({ end }) => end > height)
    if (frame != null && frame.height <= height) {
      return Uint8Array.from(frame.hashOf(height - frame.height))
    }
  }

  return undefined
}
