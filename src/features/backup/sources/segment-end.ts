/**
 * Derives the open proof of a segment, which is what it takes over from its predecessor, from the predecessor's stored
 * frames.
 */
import { BlockKind } from '../../../chain/index.js'
import type { Frame, SegmentId } from '../../../chain/index.js'
import type { OpenProof } from '../../../protocols/open/service.js'

/**
 * What the next segment needs from the end of a segment: its seal, its table of producers, and its last data block's
 * hash.
 */
export interface SegmentEnd {
  /** undefined if the segment is open */
  readonly sealFrame: Uint8Array | undefined
  readonly producersFrames: Uint8Array[]
  /** hash of its last data block; undefined if it has none */
  readonly lastData: Uint8Array | undefined
}

/** Reads all frames of a segment, and returns what the next segment needs from them. */
export async function endOf (frames: AsyncIterable<Frame>): Promise<SegmentEnd> {
  let sealFrame: Uint8Array | undefined
  let producersFrames: Uint8Array[] = []
  let lastData: Uint8Array | undefined
  for await (const { kind, bytes, lastHash } of frames) {
    if (kind === BlockKind.data) {
      producersFrames = []
      lastData = lastHash
    } else if (kind === BlockKind.producers) {
      producersFrames.push(Uint8Array.from(bytes))
    } else if (kind === BlockKind.seal) {
      sealFrame = Uint8Array.from(bytes)
    }
  }

  // The bytes are copied, because the frames share large buffers, which would stay in memory.
  return { sealFrame, producersFrames, lastData: lastData == null ? undefined : Uint8Array.from(lastData) }
}

/**
 * Returns the part of an open proof that comes from the previous segment, apart from that segment's seal.
 *
 * @param ownProof - returns the previous segment's own open proof, which is only needed if that segment has no data
 */
export async function handedOver (
  segment: SegmentId,
  { producersFrames, lastData: own }: SegmentEnd,
  ownProof: () => Promise<OpenProof | undefined>
): Promise<Pick<OpenProof, 'producersFrames' | 'lastData' | 'lastDataSegment'>> {
  const { lastData, lastDataSegment } = own == null
    ? await ownProof() ?? {}
    : { lastData: own, lastDataSegment: segment }

  return { producersFrames, lastData, lastDataSegment }
}
