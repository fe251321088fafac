import { bytesEqual, parseFrame } from '../chain/index.js'
import { InvalidLogError } from '../base/errors.js'
import type { CertifiedSeal, Height } from '../chain/index.js'
import type { Stream } from '../client/index.js'
import type { TileBuilder } from './tiles.js'

export interface EntriesOptions {
  /** height to stop before */
  readonly until: Height
  /** wait for blocks that a node doesn't know yet */
  readonly follow: boolean
  readonly signal: AbortSignal | undefined
  /** receives the files that are full, before more blocks are read */
  readonly onFull: (files: ReadonlyMap<string, Uint8Array>) => Promise<void>
}

/** Adds the hashes of a stream's next blocks to a log. @throws {InvalidLogError} if they don't follow its last entry */
export async function addEntries (
  stream: Stream,
  builder: TileBuilder,
  { until, follow, signal, onFull }: EntriesOptions
): Promise<void> {
  if (builder.size >= until) {
    return
  }
  for await (const { frames, number } of stream.frames({ from: builder.size, until, follow, signal })) {
    if (builder.size < frames[0]!.height) {
      addTrimmed(builder, frames[0]!.height, await stream.seals(number - 1, number, signal))
    }
    for (const frame of frames) {
      const first = builder.size - frame.height
      if (
        first < 0 ||
        (builder.lastEntry != null &&
          !bytesEqual(first === 0 ? frame.prevHash : frame.hashOf(first - 1), builder.lastEntry))
      ) {
        throw new InvalidLogError(
          `the block of stream ${stream.id} at height ${builder.size} does not follow its last entry. It belongs to another stream`
        )
      }
      builder.add(frame.hashesOf(first, Math.min(frame.count, until - frame.height)))
    }
    await onFull(builder.takeFull())
  }
  signal?.throwIfAborted()
}

/**
 * Adds the control blocks before a height that ended a segment and were trimmed with it: a reader that had all data
 * before them continues after them. The seal is known, and contains the hash of the block before it.
 */
function addTrimmed (builder: TileBuilder, until: Height, seals: readonly CertifiedSeal[]): void {
  const hashes = new Map(
    seals.map(({ frameBytes }) => parseFrame(frameBytes)).flatMap(seal =>
      [[seal.height - 1, seal.prevHash], [seal.height, seal.lastHash]] as const
    )
  )
  const last = hashes.get(builder.size - 1)
  if (last != null && !bytesEqual(last, builder.lastEntry!)) {
    return // the caller reports that the blocks don't follow
  }
  for (let hash = hashes.get(builder.size); builder.size < until && hash != null; hash = hashes.get(builder.size)) {
    builder.add(hash)
  }
}
