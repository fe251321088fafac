/** Finds out which records the batches of a read contain, and reduces the batches to the acquired records. */
import { countOf, joined, runsOf } from '../../../chain/heights.js'
import { Codec, concat } from '../../../chain/index.js'
import { BATCH_AT, BATCH_HEADER_BYTES, CRC_END, finishBatch, LENGTH_END } from '../../../chain/packs/batch-header.js'
import { FieldReader } from '../../../chain/packs/batch-reader.js'
import { CODEC_BITS, compressBatches } from '../wire/batch.js'
import { decompressRecords } from '../wire/compression.js'
import { splitByRuns } from './record-locks.js'
import type { Run } from '../../../chain/heights.js'

/** One batch, and the offsets that it covers. */
export interface LocatedBatch extends Run {
  readonly bytes: Uint8Array
  /** the number of its records, which is less than that of its offsets after an erasure or a compaction */
  readonly count: number
  /** how many bytes of its records were unpacked so far, in order to look at single records */
  unpackedBytes: number
}

/** Returns the single batches in pieces of memory that each have one or more. */
export function locateBatches (pieces: readonly Uint8Array[]): LocatedBatch[] {
  const batches: LocatedBatch[] = []
  for (const piece of pieces) {
    const view = viewOf(piece)
    for (let at = 0; at < piece.length;) {
      const from = Number(view.getBigInt64(at))
      const to = from + view.getInt32(at + BATCH_AT.lastOffsetDelta) + 1
      const end = at + LENGTH_END + view.getInt32(at + BATCH_AT.length)
      batches.push({
        from,
        to,
        bytes: piece.subarray(at, end),
        count: view.getInt32(at + BATCH_AT.count),
        unpackedBytes: 0
      })
      at = end
    }
  }

  return batches
}

/** Returns the offsets at which the batches have records. */
export function offsetsWithRecords (batches: readonly LocatedBatch[]): Run[] {
  return joined(batches.flatMap((batch): Run[] => {
    const isComplete = batch.count === batch.to - batch.from
    return isComplete ? [batch] : runsOf(recordsIn(batch, [batch]).map(({ offset }) => offset))
  }))
}

/** Returns batches with only the records in ascending runs. Every offset of the runs must have a record. */
export function batchesWithOnly (batches: readonly LocatedBatch[], runs: readonly Run[]): Uint8Array[] {
  const wanted = new Map<Uint8Array, Run[]>(batches.map(({ bytes }) => [bytes, []]))
  for (const piece of splitByRuns(batches, runs).inside) {
    wanted.get(piece.bytes)!.push(piece)
  }

  return batches.flatMap(batch => {
    const own = wanted.get(batch.bytes)!
    if (own.length === 0) {
      return []
    }
    return [countOf(own) === batch.count ? batch.bytes : reduced(batch, own)]
  })
}

export function bytesIn (batches: readonly Uint8Array[]): number {
  return batches.reduce((sum, { length }) => sum + length, 0)
}

/** Returns a copy of a batch with fewer records. Like a compacted batch, it still covers the same offsets. */
function reduced (batch: LocatedBatch, runs: readonly Run[]): Uint8Array {
  const attributes = attributesOf(batch.bytes)
  const records = recordsIn(batch, runs).map(({ bytes }) => bytes)
  const plain = concat([batch.bytes.subarray(0, BATCH_HEADER_BYTES), ...records])
  viewOf(plain).setInt32(BATCH_AT.count, records.length)
  finishBatch(plain, Codec.none)
  const result = compressBatches(plain, attributes & CODEC_BITS)
  finishBatch(result, attributesOf(result) | attributes & ~CODEC_BITS)

  return result
}

/** Returns a batch's records in ascending runs. Their bytes are valid until the next batch is decompressed. */
function recordsIn (batch: LocatedBatch, runs: readonly Run[]): Array<{ offset: number, bytes: Uint8Array }> {
  const plain = decompressRecords(attributesOf(batch.bytes) & CODEC_BITS, batch.bytes.subarray(BATCH_HEADER_BYTES))
  const reader = new FieldReader(plain, what => new Error(`The batch at offset ${batch.from} is invalid: ${what}`))
  batch.unpackedBytes += plain.length
  const records = []
  let index = 0
  while (reader.at < plain.length && index < runs.length) {
    const start = reader.at
    const length = reader.signed()
    const end = reader.at + length
    reader.at++ // This skips the attributes, and the next line skips the time.
    reader.signed()
    const offset = batch.from + reader.signed()
    while (index < runs.length && runs[index]!.to <= offset) {
      index++
    }
    if (offset >= (runs[index]?.from ?? Infinity)) {
      records.push({ offset, bytes: plain.subarray(start, end) })
    }
    reader.at = end
  }

  return records
}

function attributesOf (batch: Uint8Array): number {
  return viewOf(batch).getInt16(CRC_END)
}

function viewOf (bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
