/** The header of Kafka's record batches, which are the form in which a pack holds blocks. */
import { dataViewOf } from '../numbers.js'
import { crc32c } from '../platform/native.js'

export const BATCH_HEADER_BYTES = 61
/** the offset after a batch's length field. The length counts the bytes from here on */
export const LENGTH_END = 12
/** the offset of the attributes in a batch, where the part covered by the checksum begins */
export const CRC_END = 21
export const BATCH_MAGIC = 2
/**
 * the largest difference between the times of two records in a batch, in ms. Some clients misread batches with a larger
 * difference
 */
export const TIME_SPAN_MS_MAX = 2 ** 31 - 1

export const BATCH_AT = {
  offset: 0,
  length: 8,
  leaderEpoch: 12,
  magic: 16,
  checksum: 17,
  attributes: CRC_END,
  lastOffsetDelta: 23,
  baseTime: 27,
  latestTime: 35,
  producer: 43,
  epoch: 51,
  sequence: 53,
  count: 57
} as const

/** What a header states about the records of its batch. */
export interface BatchFacts {
  /** the first offset that the batch covers */
  readonly offset: number
  readonly count: number
  /** the time of the first record, in ms */
  readonly baseMs: number
  readonly latestMs: number
}

/** Writes the header of a batch that covers the offsets below `to`, except for what `finishBatch` writes. */
export function writeBatchHeader (view: DataView, at: number, facts: BatchFacts, to: number): void {
  setInt64(view, at + BATCH_AT.offset, facts.offset)
  view.setInt32(at + BATCH_AT.leaderEpoch, -1)
  view.setInt8(at + BATCH_AT.magic, BATCH_MAGIC)
  view.setInt32(at + BATCH_AT.lastOffsetDelta, to - facts.offset - 1)
  setInt64(view, at + BATCH_AT.baseTime, facts.baseMs)
  setInt64(view, at + BATCH_AT.latestTime, facts.latestMs)
  setInt64(view, at + BATCH_AT.producer, -1)
  view.setInt16(at + BATCH_AT.epoch, -1)
  view.setInt32(at + BATCH_AT.sequence, -1)
  view.setInt32(at + BATCH_AT.count, facts.count)
}

/** Writes the length, the attributes and the checksum of a batch that is otherwise complete. */
export function finishBatch (batch: Uint8Array, attributes: number): void {
  finishBatchAt(batch, dataViewOf(batch), 0, batch.length, attributes)
}

/** Like `finishBatch`, for the batch that takes the bytes `[from, to)`. */
export function finishBatchAt (bytes: Uint8Array, view: DataView, from: number, to: number, attributes: number): void {
  view.setInt32(from + BATCH_AT.length, to - from - LENGTH_END)
  view.setInt16(from + BATCH_AT.attributes, attributes)
  view.setUint32(from + BATCH_AT.checksum, crc32c(bytes.subarray(from + CRC_END, to)))
}

function setInt64 (view: DataView, at: number, value: number): void {
  view.setInt32(at, Math.floor(value / 2 ** 32))
  view.setUint32(at + 4, value)
}
