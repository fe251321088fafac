import { bytesEqual, parseFrame } from '../../chain/index.js'
import { InvalidLogError } from '../../base/errors.js'
import { readEntries, TILE_WIDTH } from './tiles.js'
import type { CertifiedSeal, Height } from '../../chain/index.js'
import type { Partition } from '../../client/partition.js'
import type { ReadLogFile, TileBuilder } from './tiles.js'

export interface EntriesOptions {
  /** the height of the first block, and the height to stop before. No gap of a recovery may lie between them */
  readonly from: Height
  readonly until: Height
  /** if true, the read waits for blocks that the answering node doesn't have yet */
  readonly follow: boolean
  readonly signal: AbortSignal | undefined
  /** receives the tiles that have become full, by path, before more blocks are read */
  readonly onFull: (files: ReadonlyMap<string, Uint8Array>) => Promise<void>
}

/** Adds the hashes of a stream's next blocks to a log. @throws {InvalidLogError} if they don't follow its last entry */
export async function addEntries (
  stream: Partition,
  builder: TileBuilder,
  { from, until, follow, signal, onFull }: EntriesOptions
): Promise<void> {
  if (from >= until) {
    return
  }
  const offset = from - builder.size
  for await (const { frames, number } of stream.frames({ from, until, follow, signal })) {
    if (builder.size + offset < frames[0]!.height) {
      addTrimmed(builder, offset, frames[0]!.height, await stream.seals(number - 1, number, signal))
    }
    for (const frame of frames) {
      const first = builder.size + offset - frame.height
      if (
        first < 0 ||
        (builder.lastEntry != null &&
          !bytesEqual(first === 0 ? frame.prevHash : frame.hashOf(first - 1), builder.lastEntry))
      ) {
        throw new InvalidLogError(
          `the record of stream ${stream.id} at height ${
            builder.size + offset
          } does not follow its last entry. It belongs to another stream`
        )
      }
      builder.add(frame.hashesOf(first, Math.min(frame.count, until - frame.height)))
    }
    await onFull(builder.takeFull())
  }
  signal?.throwIfAborted()
}

/**
 * Adds the hashes of the last blocks of a trimmed segment, up to the height `until`. If a segment is trimmed after all
 * its data was read, the reader skips the control blocks at its end. The log needs their hashes too. They are taken
 * from the segment's seal, which is still known, and which also contains the hash of the block before it.
 *
 * @param offset - a block's height minus its index in the log
 */
function addTrimmed (builder: TileBuilder, offset: number, until: Height, seals: readonly CertifiedSeal[]): void {
  const hashes = new Map(
    seals.map(({ frameBytes }) => parseFrame(frameBytes)).flatMap(seal =>
      [[seal.height - offset - 1, seal.prevHash], [seal.height - offset, seal.lastHash]] as const
    )
  )
  const last = hashes.get(builder.size - 1)
  if (last != null && !bytesEqual(last, builder.lastEntry!)) {
    return // The caller will report that the blocks don't follow the log's last entry.
  }
  for (
    let hash = hashes.get(builder.size);
    builder.size + offset < until && hash != null;
    hash = hashes.get(builder.size)
  ) {
    builder.add(hash)
  }
}

/**
 * Reads the entries below the index `until` from the log's own files, and adds them to the builder. This is needed for
 * blocks that a recovery has cut off, because the stream no longer has them.
 */
export async function addStored (
  builder: TileBuilder,
  read: ReadLogFile,
  { until, size, onFull }: Pick<EntriesOptions, 'onFull'> & { readonly until: number, readonly size: number }
): Promise<void> {
  for await (const entry of readEntries(read, builder.size, until, size)) {
    builder.add(entry)
    if (builder.size % TILE_WIDTH === 0) {
      await onFull(builder.takeFull())
    }
  }
}
