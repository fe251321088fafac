/** Positions of groups in their source, which include the hash of the block below them. */
import { idToHash, toHex, verifyFrame, ZERO_HASH } from '../../../chain/index.js'
import { InvalidArgumentError, ProtocolError, TrimmedError } from '../../../base/errors.js'
import type { Frame, Height } from '../../../chain/index.js'
import type { SourcePosition } from '../rules/types.js'
import type { Partition } from '../../../client/partition.js'

/**
 * A position normally includes the hash of the block below it. In the compacted part of a stream, that block may be
 * gone, so the position has this placeholder instead, and only its height is checked.
 */
export const UNKNOWN_HASH = toHex(ZERO_HASH)

/**
 * Returns the position at a height. If that height is trimmed, it returns the position of the first block that is kept.
 *
 * @throws {InvalidArgumentError} if the stream doesn't reach that height
 */
export async function placeAt (stream: Partition, height: Height): Promise<SourcePosition> {
  // At the start of a stream, the previous hash is the stream's id. That saves reading a block, which might have to
  // come from the archive.
  if (height === 0 && (await stream.provenDescriptor(new AbortController().signal)).firstKept == null) {
    return { height, hash: toHex(idToHash(stream.id)) }
  }
  try {
    for await (const { frames } of stream.frames({ from: Math.max(0, height - 1), limit: 1 })) {
      const frame = frames.find(({ height: first, end }) => first < height && height <= end)
      if (frame != null) {
        return { height, hash: hashBelow(frame, height) }
      }
    }
  } catch (err) {
    const compacted = err instanceof TrimmedError && stream.settings.content === 'records'
      ? await stream.compaction()
      : undefined
    if (compacted != null && height < compacted.horizon) {
      return { height: Math.max(height, compacted.start), hash: UNKNOWN_HASH }
    }
    if (err instanceof TrimmedError && err.height >= height) {
      // A segment's id is the hash of the block before the segment.
      return { height: err.height, hash: toHex(idToHash(err.segment)) }
    }
    throw err
  }
  const recovery = (await stream.recoveries()).find(({ end, resumeAt }) => end < height && height <= resumeAt)
  if (recovery != null) {
    return { height: recovery.resumeAt, hash: toHex(idToHash(recovery.next)) }
  }
  // No block was found below the height. So the position is the start of the first kept segment, whose id is the hash
  // of the block before it.
  const first = (await stream.info()).segments[0]
  if (first != null && height <= first.baseHeight) {
    return { height: first.baseHeight, hash: toHex(idToHash(first.segment)) }
  }

  throw new InvalidArgumentError(`${stream.name} has no record below height ${height}`)
}

/** Returns the hash of the block below a height, which must be inside the frame or at its end. */
export function hashBelow (frame: Frame, height: Height): string {
  if (height === frame.height) {
    return toHex(frame.prevHash)
  }
  if (!verifyFrame(frame)) {
    throw new ProtocolError(`the batch at height ${frame.height} is damaged`)
  }

  return toHex(frame.hashOf(height - frame.height - 1))
}
