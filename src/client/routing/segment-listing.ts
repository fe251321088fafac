import { firstKeptOf } from './metadata-cache.js'
import type { LookupAnswer, LookupKey, PeerAddresses, SegmentInfo } from '../../protocols/directory/service.js'
import type { InfoOptions } from '../options.js'
import type { MetadataCache } from './metadata-cache.js'

/** maximum number of segments in a request */
export const SEGMENTS_PER_LOOKUP = 512

/**
 * Lists a stream's segments in order, from the first one that is kept, or of the `last` ones, to the newest one in
 * `answer`. Combines the answers of several nodes, since those without a shard of the newest segment may know less. If
 * the key is a segment, only asks nodes that know it.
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

  // the nodes that answer may know the newest segment only from an announcement
  return list.length === 0 && last !== Infinity ? [answer.tail] : list
}

/** Returns the consecutive segments that one node knows from this number on; an empty list if it doesn't answer. */
async function listedBy (
  metadata: MetadataCache,
  peer: PeerAddresses,
  key: LookupKey,
  fromNumber: number,
  signal?: AbortSignal
): Promise<SegmentInfo[]> {
  try {
    const { segments } = await metadata.ask(peer, { key, fromNumber, limit: SEGMENTS_PER_LOOKUP }, signal)
    // the size of one node's files is no fact about the segment
    return segments.filter(({ number }, index) => number === fromNumber + index)
      .map(({ storedBytes: _, ...segment }) => segment)
  } catch {
    // try the next node
    signal?.throwIfAborted()
    return []
  }
}
