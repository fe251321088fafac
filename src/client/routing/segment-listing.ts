import { firstKeptOf } from './metadata-cache.js'
import type { LookupAnswer, LookupKey, PeerAddresses, SegmentInfo } from '../../protocols/directory/service.js'
import type { InfoOptions } from '../options.js'
import type { MetadataCache } from './metadata-cache.js'

/** maximum number of segments that one lookup request asks for */
export const SEGMENTS_PER_LOOKUP = 512

/**
 * Lists a stream's segments in order, up to the newest segment in `answer`. The list begins with the first segment that
 * is kept, or has only the `last` newest segments.
 *
 * It combines the answers of several nodes, because a node without a shard of the newest segment may know only some
 * segments. If `key` names a segment, only nodes that know that segment answer.
 */
export async function listSegments (
  metadata: MetadataCache,
  key: LookupKey,
  answer: LookupAnswer,
  { last = Infinity, signal }: InfoOptions
): Promise<SegmentInfo[]> {
  const list: SegmentInfo[] = []
  const first = Math.max(firstKeptOf(answer).number, answer.tail.number + 1 - last)
  const count = answer.tail.number - first + 1

  for (const peer of metadata.peers) {
    let more: SegmentInfo[]
    do {
      more = await listedBy(metadata, peer, key, first + list.length, signal)
      list.push(...more)
    } while (more.length > 0 && list.length < count)
    if (list.length >= count) {
      break
    }
  }

  // The nodes that answer may have listed nothing, because they know the newest segment only from the master's
  // announcement. In that case, only the newest segment is returned.
  return list.length === 0 && last !== Infinity ? [answer.tail] : list
}

/** Returns the consecutive segments that one node knows from `fromNumber` on; an empty list if it doesn't answer. */
async function listedBy (
  metadata: MetadataCache,
  peer: PeerAddresses,
  key: LookupKey,
  fromNumber: number,
  signal?: AbortSignal
): Promise<SegmentInfo[]> {
  try {
    const { segments } = await metadata.ask(peer, { key, fromNumber, limit: SEGMENTS_PER_LOOKUP }, signal)
    // `storedBytes` is left out, because it describes one node's files, and not the segment.
    return segments.filter(({ number }, index) => number === fromNumber + index)
      .map(({ storedBytes: _, ...segment }) => segment)
  } catch {
    // Try the next node.
    signal?.throwIfAborted()
    return []
  }
}
