/** Converts Kafka's record batches to frames and back, without creating an object for each record. */
import { addon } from '../../../base/addon.js'
import { crc32c } from '../../../base/crc32c.js'
import {
  allocateShared,
  BlockCursor,
  Codec,
  concat,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameBuilder,
  LARGE_BLOCK_BYTES_MAX,
  NO_PRODUCER,
  packFrames,
  timeOfRecord
} from '../../../chain/index.js'
import {
  addRecord,
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  CRC_END,
  endBatch,
  finishBatch,
  LENGTH_END,
  RecordReader,
  Scratch,
  TIME_SPAN_MS_MAX
} from '../../../chain/packs/kafka-records.js'
import { compressLz4, compressZstd } from '../../../chain/packs/codecs.js'
import { decompressRecords } from './compression.js'
import { KAFKA, KafkaError } from './errors.js'
import { formatCount } from '../../../base/format-count.js'
import type { Content, Frame, Sequence, Survivor } from '../../../chain/index.js'

interface NativeBatches {
  /**
   * Writes a frame of data into `batch` as one Kafka batch, and returns the batch's length. Returns 0 if the batch
   * doesn't fit, the frame isn't valid, or the frame's records need more than one batch.
   */
  toBatch(frame: Uint8Array, hasRecords: boolean, batch: Uint8Array): number
  /**
   * Works like `toBatch`, for consecutive frames. It stops before the first frame that it can't convert or that has an
   * erased block. `converted` receives two numbers: the total size of the converted frames in bytes, and the number of
   * their blocks.
   */
  toBatches(frames: Uint8Array, hasRecords: boolean, batches: Uint8Array, converted: Uint32Array): number
  /**
   * Writes a batch's uncompressed records into `frame` as blocks, as many as fit, and leaves space for their salts.
   * Returns false if a record is invalid. `state` holds three numbers: the index of the next record, its position in
   * `records`, and the position of the next block in `frame`.
   */
  toBlocks(
    records: Uint8Array,
    count: number,
    baseTime: number,
    hasRecords: boolean,
    frame: Uint8Array,
    state: Uint32Array
  ): boolean
}

/**
 * The addon's functions for batches; undefined if the addon can't be used, or the processor has no instruction for
 * CRC-32C.
 */
export const nativeBatches = addon.kafka as NativeBatches | undefined

export const CODEC_BITS = 7
const APPEND_TIME_BIT = 0x08
const TRANSACTIONAL_BIT = 0x10
const CONTROL_BIT = 0x20
/** the first version of Produce that has record batches */
const BATCHES_FROM = 3
/** the first version of Produce that allows zstd */
const ZSTD_FROM = 7

/** the maximum number of bytes that a block needs in addition to the bytes that its record takes in the Kafka batch */
const BLOCK_EXTRA_BYTES = 64
/**
 * The size at which a batch of survivors (the records that a compaction has kept) ends. It is small, so that even a
 * small response can hold several batches.
 */
const SURVIVORS_BATCH_BYTES = 16 * 1024
/**
 * A frame's size times this factor is nearly always enough for the Kafka batch that the frame is converted to. A batch
 * encodes lengths as zigzag varints, which may take one more byte each than in a frame. On the other hand, a batch
 * omits the salts of the blocks.
 */
const GROWTH_MAX = 1.02

export interface BatchProducer {
  readonly id: number
  readonly epoch: number
  /** the sequence of the first record. Sequences run from 0 to 2³¹ - 1, and then start at 0 again */
  readonly sequence: number
}

/**
 * The offsets `[from, to)` of a batch whose records are all gone, and its time in ms. The time is -1 if it isn't known.
 */
export interface Emptied {
  readonly from: number
  readonly to: number
  readonly timeMs: number
}

/** A batch that a client sent. Its records are still compressed. */
export interface Batch {
  readonly count: number
  /** the idempotent producer that has sent the batch; undefined if the records have no sequences */
  readonly producer?: BatchProducer
  readonly isTransactional?: boolean
  readonly codec: number
  /** the timestamp of the first record, in ms. The timestamps of the other records are relative to it */
  readonly baseTime: number
  readonly records: Uint8Array
}

/**
 * Parses and checks the one batch that a Produce request has for a partition.
 *
 * @param version - the version of the request
 * @throws {KafkaError} naming what is wrong
 */
export function parseBatch (bytes: Uint8Array, version = ZSTD_FROM): Batch {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (bytes.length > CRC_END && view.getInt8(16) < BATCH_MAGIC) {
    throw new KafkaError(
      version < BATCHES_FROM ? KAFKA.unsupportedForMessageFormat : KAFKA.invalidRecord,
      `Message format ${view.getInt8(16)} isn't supported. Use a client for Kafka 0.11 or later`
    )
  }
  if (
    bytes.length < BATCH_HEADER_BYTES || view.getInt8(16) !== BATCH_MAGIC ||
    view.getInt32(8) + LENGTH_END !== bytes.length
  ) {
    const hasOne = bytes.length >= BATCH_HEADER_BYTES && view.getInt32(8) + LENGTH_END >= bytes.length
    throw new KafkaError(
      hasOne ? KAFKA.corruptMessage : KAFKA.invalidRecord,
      `Expected one complete record batch, got ${bytes.length} bytes`
    )
  }
  if (crc32c(bytes.subarray(CRC_END)) !== view.getUint32(17)) {
    throw new KafkaError(KAFKA.corruptMessage, 'The checksum of the record batch is wrong')
  }
  const attributes = view.getInt16(CRC_END)
  const count = view.getInt32(57)
  if (count <= 0 || view.getInt32(23) !== count - 1 || (attributes & CONTROL_BIT) !== 0) {
    throw new KafkaError(
      KAFKA.invalidRecord,
      `A batch of ${formatCount(count, 'record')} has ${
        view.getInt32(23)
      } as its last offset delta, or is a control batch`
    )
  }
  if ((attributes & CODEC_BITS) === Codec.zstd && version < ZSTD_FROM) {
    throw new KafkaError(KAFKA.unsupportedCompressionType, `zstd needs version ${ZSTD_FROM} of Produce, not ${version}`)
  }

  return {
    count,
    producer: producerOf(bytes),
    isTransactional: (attributes & TRANSACTIONAL_BIT) !== 0,
    codec: attributes & CODEC_BITS,
    baseTime: Number(view.getBigInt64(27)),
    records: bytes.subarray(BATCH_HEADER_BYTES)
  }
}

/** Returns a batch's producer without checking the batch; undefined if it has none. */
export function producerOf (bytes: Uint8Array): BatchProducer | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const id = bytes.length < BATCH_HEADER_BYTES ? -1 : Number(view.getBigInt64(43))

  // some clients send an epoch and a sequence without a producer
  return id < 0 ? undefined : { id, epoch: view.getInt16(51), sequence: view.getInt32(53) }
}

/**
 * Returns true if a batch consists of a single record, and its size as sent requires a large frame. It doesn't check
 * the batch.
 */
export function isLargeRecord (bytes: Uint8Array): boolean {
  return bytes.length > FRAME_BYTES_MAX && new DataView(bytes.buffer, bytes.byteOffset).getInt32(57) === 1
}

export interface FramesOptions {
  readonly content: Content
  readonly batchBytesMax: number
  /** the maximum number of bytes of a record that gets a large frame of its own, as for `FrameBuilder` */
  readonly largeBytesMax?: number
  readonly producer?: Uint8Array
  /** the sequence of the first record; 0 if the records aren't numbered */
  readonly sequence: Sequence
  /**
   * If true, a zstd batch's compressed bytes are kept as the frame's pack (its compressed form), so that the records
   * needn't be compressed again.
   *
   * @default false
   */
  readonly mayPack?: boolean
}

/**
 * Converts a batch's records to frames. That is one frame, unless the records don't fit.
 *
 * @throws {KafkaError} naming an invalid record
 */
export function toFrames (batch: Batch, options: FramesOptions): Frame[] {
  const records = decompressRecords(batch.codec, batch.records)
  const frames = toFramesNatively(records, batch, options) ?? toFramesEach(records, batch, options)
  const codec: Codec = batch.codec
  if (codec === Codec.none) {
    return frames
  }
  for (const frame of frames) {
    frame.codec = codec
    if (options.mayPack === true && codec === Codec.zstd && frames.length === 1) {
      frame.pack = packFrames(frame.bytes, { content: options.content, sent: { plain: records, zstd: batch.records } })
    }
  }

  return frames
}

/**
 * Where the addon continues its conversion: the index of the next record, that record's byte position in the batch's
 * records, and the byte position of its block in the frame.
 */
const PROGRESS = new Uint32Array(3)
/**
 * Converts records to frames with the native addon. Returns undefined if there is no addon, or if a record is invalid
 * or too large.
 */
export function toFramesNatively (
  records: Uint8Array,
  { count, baseTime }: Batch,
  { content, batchBytesMax, producer = NO_PRODUCER, sequence }: FramesOptions
): Frame[] | undefined {
  if (nativeBatches == null) {
    return undefined
  }
  const frames: Frame[] = []
  const state = PROGRESS.fill(0)
  while (state[0]! < count) {
    const first = state[0]!
    const from = state[1]!
    const builder = new FrameBuilder({
      producer,
      sequence: sequence === 0 ? 0 : sequence + first,
      bytesMax: batchBytesMax,
      isShortLived: true,
      bytesExpected: FRAME_HEADER_BYTES + records.length - from + BLOCK_EXTRA_BYTES * (count - first)
    })
    const isWritten = builder.addWritten((frame, at) => {
      state[2] = at
      const isValid = nativeBatches.toBlocks(records, count, baseTime, content === 'records', frame, state)
      return isValid && state[0]! > first ? { count: state[0]! - first, end: state[2] } : undefined
    })
    if (!isWritten) {
      return undefined
    }
    frames.push(builder.finish())
  }

  return state[1] === records.length ? frames : undefined
}

/** Converts records to frames in JavaScript, which works on all platforms. */
export function toFramesEach (
  records: Uint8Array,
  batch: Batch,
  { content, batchBytesMax, largeBytesMax, producer = NO_PRODUCER, sequence }: FramesOptions
): Frame[] {
  const reader = new RecordReader(records, malformed)
  const frames: Frame[] = []
  const scratch = new Scratch()
  let builder: FrameBuilder | undefined
  for (let index = 0; index < batch.count; index++) {
    reader.read(index, batch.baseTime)
    const data = content === 'records' ? scratch.recordOf(reader) : reader.onlyValue(index)
    for (let tries = 0; builder?.add(data) !== true; tries++) {
      if (tries === 2) {
        throw new KafkaError(
          KAFKA.messageTooLarge,
          `Record ${index} has ${data.length} bytes, which is more than the topic accepts. Setting its max.message.bytes allows up to ${LARGE_BLOCK_BYTES_MAX}`
        )
      }
      if (builder != null && builder.count > 0) {
        frames.push(builder.finish())
      }
      builder = new FrameBuilder({
        producer,
        sequence: sequence === 0 ? 0 : sequence + index,
        bytesMax: batchBytesMax,
        largeBytesMax,
        bytesExpected: reader.length + 24 * batch.count
      })
    }
  }
  reader.end()

  return [...frames, builder!.finish()]
}

/**
 * Converts a frame of data to batches. That is one batch, unless the records' timestamps are too far apart. The first
 * offset is the frame's height. Erased blocks are left out as Kafka's log cleaner does it: the batch still covers their
 * offsets.
 */
export function toBatches (frame: Frame, content: Content): Uint8Array {
  if (nativeBatches != null && !frame.hasErased) {
    const batch = allocateShared(Math.ceil(frame.length * GROWTH_MAX) + BATCH_HEADER_BYTES)
    const length = nativeBatches.toBatch(frame.bytes, content === 'records', batch)
    if (length > 0) {
      return batch.subarray(0, length)
    }
  }

  return convertEach(frame, content)
}

/**
 * Returns a copy of a pack's zstd batch, compressed with the given codec. The copy is uncompressed if there is no
 * encoder for that codec. There is none for gzip and snappy, and the encoder for lz4 needs the addon.
 */
export function recodeBatch (batch: Uint8Array, codec: Codec): Uint8Array {
  if (codec === Codec.zstd) {
    return concat([batch])
  }
  const plain = decompressRecords(Codec.zstd, batch.subarray(BATCH_HEADER_BYTES))
  const lz4 = codec === Codec.lz4 ? compressLz4(plain) : undefined
  const recoded = concat([batch.subarray(0, BATCH_HEADER_BYTES), lz4 ?? plain])
  finishBatch(recoded, lz4 == null ? Codec.none : codec)

  return recoded
}

/**
 * Compresses uncompressed batches with zstd or lz4, wherever that makes them smaller. With any other codec, they stay
 * uncompressed.
 */
export function compressBatches (batches: Uint8Array, codec: Codec): Uint8Array {
  if (codec !== Codec.zstd && codec !== Codec.lz4) {
    return batches
  }
  const view = new DataView(batches.buffer, batches.byteOffset, batches.byteLength)
  const results: Uint8Array[] = []
  for (let at = 0, end; at < batches.length; at = end) {
    end = at + LENGTH_END + view.getInt32(at + 8)
    const plain = batches.subarray(at + BATCH_HEADER_BYTES, end)
    const records = codec === Codec.zstd ? compressZstd(plain) : compressLz4(plain)
    if (records == null || records.length >= plain.length) {
      results.push(batches.subarray(at, end))
    } else {
      results.push(concat([batches.subarray(at, at + BATCH_HEADER_BYTES), records]))
      finishBatch(results.at(-1)!, codec)
    }
  }

  return concat(results)
}

/** Marks batches as `LogAppendTime` in place, so that clients use the frame's time as the timestamp of each record. */
export function markAppendTime (batches: Uint8Array, frame: Frame): void {
  const view = new DataView(batches.buffer, batches.byteOffset, batches.byteLength)
  for (let at = 0, end; at < batches.length; at = end) {
    end = at + LENGTH_END + view.getInt32(at + 8)
    view.setInt16(at + CRC_END, view.getInt16(at + CRC_END) | APPEND_TIME_BIT)
    view.setBigInt64(at + 35, BigInt(Math.floor(frame.timestamp / 1000)))
    view.setUint32(at + 17, crc32c(batches.subarray(at + CRC_END, end)))
  }
}

/** Works like `toBatches`, but in JavaScript, so that it handles all platforms and all frames. */
export function convertEach (frame: Frame, content: Content): Uint8Array {
  const output = new Scratch()
  output.reserve(frame.length + BATCH_HEADER_BYTES)
  const frameTime = Math.floor(frame.timestamp / 1000)
  let batch = { start: 0, offset: frame.height, count: 0, base: frameTime, earliest: frameTime, latest: frameTime }
  output.at = BATCH_HEADER_BYTES
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    if (cursor.isErased) {
      continue
    }
    const { data, height } = cursor
    const time = content === 'records' ? timeOfRecord(data) ?? frameTime : frameTime
    if (batch.count > 0 && Math.max(batch.latest, time) - Math.min(batch.earliest, time) > TIME_SPAN_MS_MAX) {
      endBatch(output, batch, height)
      batch = { start: output.at, offset: height, count: 0, base: time, earliest: time, latest: time }
      output.reserve(BATCH_HEADER_BYTES)
      output.at += BATCH_HEADER_BYTES
    }
    if (batch.count === 0) {
      Object.assign(batch, { base: time, earliest: time, latest: time })
    }
    batch.count++
    batch.earliest = Math.min(batch.earliest, time)
    batch.latest = Math.max(batch.latest, time)
    addRecord(output, data, content, time - batch.base, height - batch.offset)
  }
  endBatch(output, batch, frame.end)

  return output.bytes.subarray(0, output.at)
}

/**
 * Converts survivors (the records that a compaction has kept) to one batch, starting at the index `from`. Returns the
 * batch, and the index of the first survivor that isn't in it. The batch's offsets end with its last record. Some
 * clients take their next offset from the batch's header and others from its last record, so the two must agree.
 */
export function batchOfSurvivors (
  survivors: readonly Survivor[],
  from: number,
  hasAppendTime: boolean
): { readonly batch: Uint8Array, readonly to: number } {
  const timeOf = ({ data, timestamp }: Survivor): number =>
    (hasAppendTime ? undefined : timeOfRecord(data)) ?? Math.floor(timestamp / 1000)
  const output = new Scratch()
  const offset = survivors[from]!.height
  const base = timeOf(survivors[from]!)
  let to = from
  let earliest = base
  let latest = base
  output.reserve(2 * SURVIVORS_BATCH_BYTES)
  for (output.at = BATCH_HEADER_BYTES; to < survivors.length && output.at < SURVIVORS_BATCH_BYTES; to++) {
    const survivor = survivors[to]!
    const time = timeOf(survivor)
    const spanMs = Math.max(latest, time) - Math.min(earliest, time)
    if (spanMs > (hasAppendTime ? 0 : TIME_SPAN_MS_MAX) || survivor.height - offset >= 2 ** 31) {
      break
    }
    earliest = Math.min(earliest, time)
    latest = Math.max(latest, time)
    addRecord(output, survivor.data, 'records', time - base, survivor.height - offset)
  }
  const header = { start: 0, offset, count: to - from, base, latest }
  endBatch(output, header, survivors[to - 1]!.height + 1, hasAppendTime ? APPEND_TIME_BIT : 0)

  return { batch: output.bytes.slice(0, output.at), to }
}

/**
 * Returns a batch without records, which moves a client past offsets whose records are gone. Kafka's log cleaner leaves
 * such a batch at the end of what it has cleaned.
 */
export function emptyBatch ({ from, to, timeMs }: Emptied, hasAppendTime: boolean): Uint8Array {
  const bytes = new Uint8Array(BATCH_HEADER_BYTES)
  const header = { start: 0, offset: from, count: 0, base: -1, latest: timeMs }
  endBatch({ bytes, at: bytes.length }, header, to, hasAppendTime ? APPEND_TIME_BIT : 0)

  return bytes
}

/**
 * Returns the time of each record of a frame, in ms. That is the record's own timestamp if it has one, and otherwise
 * the time of its block. An erased record gets -1.
 */
export function timesOf (frame: Frame, content: Content): number[] {
  const frameTime = Math.floor(frame.timestamp / 1000)
  const times: number[] = []
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    times.push(cursor.isErased ? -1 : (content === 'records' ? timeOfRecord(cursor.data) : undefined) ?? frameTime)
  }

  return times
}

function malformed (what: string, isTime = false): KafkaError {
  return new KafkaError(
    isTime ? KAFKA.invalidTimestamp : KAFKA.invalidRecord,
    `The record batch can't be read: ${what}`
  )
}
