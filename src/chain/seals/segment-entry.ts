import type { SegmentId, StreamId } from '../ids.js'

/** One entry of the list that every shard of a stream keeps: the stream's segments and the nodes that hold them. */
export interface SegmentEntry {
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly number: number
  readonly descriptorBytes: Uint8Array
}

/** Identifies a reservation of disk space for a segment that has no id yet. */
export interface ReservationKey {
  readonly stream: StreamId
  readonly number: number
  /** hex */
  readonly nonce: string
}
