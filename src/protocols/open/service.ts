import type { Certificate, SegmentId } from '../../chain/index.js'

/** The data with which a segment is opened. The shard stores it, for its own recovery and to open the next segment. */
export interface OpenProof {
  /** encoded Genesis: only for segment 0 */
  readonly genesisBytes?: Uint8Array
  /** the frame that seals the previous segment: for all other segments */
  readonly sealFrame?: Uint8Array
  /** certificate of that seal, signed by a majority of the previous segment's shards */
  readonly certificate?: Certificate
  /** the producers' frames of the previous segment, in order */
  readonly producersFrames: readonly Uint8Array[]
  /** hash of the last data block before this segment */
  readonly lastData?: Uint8Array
  /** the segment that contains this block: a segment that was sealed early may have no data */
  readonly lastDataSegment?: SegmentId
}

export interface OpenRequest {
  readonly segment: SegmentId
  readonly openProof: OpenProof
}
