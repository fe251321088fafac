/**
 * Converts Kafka's record batches to frames and back, without creating an object for each record. A Kafka record has
 * its headers after its value and signed lengths; a Catenary record (`chain/records.ts`) has its value last.
 */
import { randomFillSync } from 'node:crypto'
import { addon } from '../../base/addon.js'
import { crc32c } from '../../base/crc32c.js'
import {
  allocate,
  allocateShared,
  BlockCursor,
  encodeRecord,
  FRAME_BLOCKS_MAX,
  FRAME_HEADER_BYTES,
  FrameBuilder,
  NO_PRODUCER,
  timeOfRecord
} from '../../chain/index.js'
import { unpack } from './compression.js'
import { KAFKA, KafkaError } from './errors.js'
import type { Content, Frame, Sequence, Survivor } from '../../chain/index.js'

interface NativeBatches {
  /**
   * Writes a frame of data as one batch, and returns its length. Returns 0 if the batch doesn't fit, the frame isn't
   * valid, or one batch isn't enough.
   */
  toBatch(frame: Uint8Array, hasRecords: boolean, batch: Uint8Array): number
  /**
   * Writes a batch's uncompressed records as blocks, as many as fit into `frame`. `state` has the index of the next
   * record, where it begins, and where the next block begins in the frame. `salts` has 32 random bytes for each block
   * of a frame. Returns false if a record isn't valid.
   */
  toBlocks(
    records: Uint8Array,
    count: number,
    baseTime: number,
    hasRecords: boolean,
    salts: Uint8Array,
    frame: Uint8Array,
    state: Uint32Array
  ): boolean
}

/** undefined where the addon can't be used, or the processor computes no CRC-32C */
export const nativeBatches = addon.kafka as NativeBatches | undefined

const HEADER_BYTES = 61
/** bytes before those that the batch's length counts */
const LENGTH_END = 12
/** position of the attributes, where the part covered by the checksum begins */
const CRC_END = 21
const MAGIC = 2
const CODEC_BITS = 7
const APPEND_TIME_BIT = 0x08
const TRANSACTIONAL_BIT = 0x10
const CONTROL_BIT = 0x20

const NO_VALUE = 1
const HAS_TIME = 2
const TIME_BYTES = 6
const TIME_END = 2 ** 48
const SALT_BYTES_MAX = 32
/** most bytes that a block needs besides those of its record in the batch */
const BLOCK_EXTRA_BYTES = 64
/** some clients misread batches with times further apart, in ms */
const TIME_SPAN_MS_MAX = 2 ** 31 - 1
/** A batch of survivors ends once it has this size, so that small responses fit several. */
const SURVIVORS_BATCH_BYTES = 16 * 1024
/**
 * Sizes in a batch are twice as large, and may take one more byte, but a block's salt isn't part of a batch: in nearly
 * all cases, this times the size of the frame is enough
 */
const GROWTH_MAX = 1.02
/** most bytes that a record's own fields can need in a batch, besides those of its data */
const RECORD_EXTRA_BYTES = 48
/** a header's name or value takes one more byte in a batch only if it has at least this many */
const LONG_FIELD_BYTES = 64
/** the key and the value of a control record that commits a transaction */
const MARKER = { key: Uint8Array.of(0, 0, 0, 1), value: new Uint8Array(6), headers: [] }

export interface BatchProducer {
  readonly id: number
  readonly epoch: number
  /** of the first record, from 0 to 2³¹ - 1; then it starts at 0 again */
  readonly sequence: number
}

/** A batch that a client sent. Its records are still compressed. */
export interface Batch {
  readonly count: number
  /** undefined if the records aren't numbered */
  readonly producer?: BatchProducer
  readonly isTransactional?: boolean
  readonly codec: number
  /** time of the first record, from which the others are counted, in ms */
  readonly baseTime: number
  readonly records: Uint8Array
}

/** Reads and checks the single batch of a partition. @throws {KafkaError} naming what is wrong */
export function parseBatch (bytes: Uint8Array): Batch {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (bytes.length > CRC_END && view.getInt8(16) < MAGIC) {
    throw new KafkaError(
      KAFKA.unsupportedForMessageFormat,
      `Message format ${view.getInt8(16)} isn't supported. Use a client for Kafka 0.11 or later`
    )
  }
  if (bytes.length < HEADER_BYTES || view.getInt8(16) !== MAGIC || view.getInt32(8) + LENGTH_END !== bytes.length) {
    throw new KafkaError(KAFKA.corruptMessage, `Expected one complete record batch, got ${bytes.length} bytes`)
  }
  if (crc32c(bytes.subarray(CRC_END)) !== view.getUint32(17)) {
    throw new KafkaError(KAFKA.corruptMessage, 'The checksum of the record batch is wrong')
  }
  const attributes = view.getInt16(CRC_END)
  const count = view.getInt32(57)
  if (count <= 0 || view.getInt32(23) !== count - 1 || (attributes & CONTROL_BIT) !== 0) {
    throw new KafkaError(
      KAFKA.invalidRecord,
      `A batch of ${count} records has ${view.getInt32(23)} as its last offset delta, or is a control batch`
    )
  }

  return {
    count,
    producer: producerOf(bytes),
    isTransactional: (attributes & TRANSACTIONAL_BIT) !== 0,
    codec: attributes & CODEC_BITS,
    baseTime: Number(view.getBigInt64(27)),
    records: bytes.subarray(HEADER_BYTES)
  }
}

/** Returns a batch's producer without checking the batch; undefined if it has none. */
export function producerOf (bytes: Uint8Array): BatchProducer | undefined {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const id = bytes.length < HEADER_BYTES ? -1 : Number(view.getBigInt64(43))

  // some clients send an epoch and a sequence without a producer
  return id < 0 ? undefined : { id, epoch: view.getInt16(51), sequence: view.getInt32(53) }
}

export interface FramesOptions {
  readonly content: Content
  readonly frameBytesMax: number
  readonly producer?: Uint8Array
  /** of the first record; 0 if the records aren't numbered */
  readonly sequence: Sequence
}

/** Returns a batch's records as frames to append: one, unless they don't fit. @throws {KafkaError} naming the record */
export function toFrames (batch: Batch, options: FramesOptions): Frame[] {
  const records = unpack(batch.codec, batch.records)

  return toFramesNatively(records, batch, options) ?? toFramesEach(records, batch, options)
}

/** where the addon continues: the number of the next record, its offset, and the offset of its block */
const PROGRESS = new Uint32Array(3)
/** random bytes for later batches: a call for each would cost more than converting a small one */
const saltPool = new Uint8Array(64 * 1024)
let saltsTaken = saltPool.length

/** Returns random bytes, which no other call returns. They are valid until the next call. */
function takeSalts (bytes: number): Uint8Array {
  if (bytes > saltPool.length / 4) {
    return randomFillSync(allocate(bytes))
  }
  if (saltsTaken + bytes > saltPool.length) {
    randomFillSync(saltPool)
    saltsTaken = 0
  }
  saltsTaken += bytes

  return saltPool.subarray(saltsTaken - bytes, saltsTaken)
}

/** Returns undefined where there is no addon, or a record isn't valid or too large. */
export function toFramesNatively (
  records: Uint8Array,
  { count, baseTime }: Batch,
  { content, frameBytesMax, producer = NO_PRODUCER, sequence }: FramesOptions
): Frame[] | undefined {
  if (nativeBatches == null) {
    return undefined
  }
  const frames: Frame[] = []
  const state = PROGRESS.fill(0)
  while (state[0]! < count) {
    const [first, from] = [state[0]!, state[1]!]
    const salts = takeSalts(SALT_BYTES_MAX * Math.min(count - first, FRAME_BLOCKS_MAX))
    const builder = new FrameBuilder({
      producer,
      sequence: sequence === 0 ? 0 : sequence + first,
      bytesMax: frameBytesMax,
      isShortLived: true,
      bytesExpected: FRAME_HEADER_BYTES + records.length - from + BLOCK_EXTRA_BYTES * (count - first)
    })
    const isWritten = builder.addWritten((frame, at) => {
      state[2] = at
      const isValid = nativeBatches.toBlocks(records, count, baseTime, content === 'records', salts, frame, state)
      salts.fill(0) // each is given out once, and isn't kept
      return isValid && state[0]! > first ? { count: state[0]! - first, end: state[2] } : undefined
    })
    if (!isWritten) {
      return undefined
    }
    frames.push(builder.finish())
  }

  return state[1] === records.length ? frames : undefined
}

/** Like `toFrames`, for all platforms. */
export function toFramesEach (
  records: Uint8Array,
  batch: Batch,
  { content, frameBytesMax, producer = NO_PRODUCER, sequence }: FramesOptions
): Frame[] {
  const reader = new RecordReader(records)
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
          `Record ${index} has ${data.length} bytes, which is more than the topic accepts`
        )
      }
      if (builder != null && builder.count > 0) {
        frames.push(builder.finish())
      }
      builder = new FrameBuilder({
        producer,
        sequence: sequence === 0 ? 0 : sequence + index,
        bytesMax: frameBytesMax,
        bytesExpected: reader.length + 24 * batch.count
      })
    }
  }
  reader.end()

  return [...frames, builder!.finish()]
}

/** Reads the fields of Kafka's records, one after the other. */
class RecordReader {
  readonly bytes: Uint8Array
  /** undefined if the record has none */
  time: number | undefined
  /** half-open ranges of the current record; `keyFrom` and `valueFrom` are -1 for null */
  keyFrom = 0
  keyTo = 0
  valueFrom = 0
  valueTo = 0
  headers = 0
  at = 0
  /** where the current record ends */
  #end = 0

  constructor (bytes: Uint8Array) {
    // parts of a Buffer take several times as long to create
    this.bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }

  get length (): number {
    return this.bytes.length
  }

  /** Moves to the record with this index, whose headers follow at `at`. */
  read (index: number, baseTime: number): void {
    if (index > 0) {
      this.#skipHeaders()
    }
    const length = this.signed()
    this.#end = this.at + length
    this.at++
    const time = baseTime + this.signed()
    const offset = this.signed()
    if (length < 0 || this.#end > this.bytes.length || offset !== index) {
      throw malformed(`record ${index} has offset ${offset} and ${length} bytes`)
    }
    if (time < -1 || time >= TIME_END) {
      throw new KafkaError(KAFKA.invalidTimestamp, `Record ${index} has an invalid time: ${time}`)
    }
    this.time = baseTime === -1 || time === -1 ? undefined : time
    this.keyFrom = this.field()
    this.keyTo = this.at
    this.valueFrom = this.field()
    this.valueTo = this.at
    this.headers = this.signed()
    if (this.headers < 0 || this.headers > this.#end - this.at) {
      throw malformed(`record ${index} has ${this.headers} headers in ${this.#end - this.at} bytes`)
    }
  }

  /** Returns the value of a record for a stream of bytes, which has no place for anything else. */
  onlyValue (index: number): Uint8Array {
    if (this.keyFrom !== -1 || this.valueFrom === -1 || this.headers > 0) {
      throw malformed(`the topic is a stream of bytes, and record ${index} has a key, headers or no value`)
    }

    return this.bytes.subarray(this.valueFrom, this.valueTo)
  }

  /** Checks that the last record ends where the data does. */
  end (): void {
    this.#skipHeaders()
    if (this.at !== this.bytes.length) {
      throw malformed(`${this.bytes.length - this.at} bytes follow the last record`)
    }
  }

  signed (): number {
    const value = this.unsigned()

    return value % 2 === 0 ? value / 2 : -(value + 1) / 2
  }

  unsigned (): number {
    let byte = this.bytes[this.at++]!
    let value = byte & 0x7f
    for (let scale = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = this.bytes[this.at++]!
      value += (byte & 0x7f) * scale
    }
    if (this.at > this.bytes.length) {
      throw malformed('it is cut off')
    }

    return value
  }

  /** Moves past a field with its length. Returns where its content begins, -1 for null. */
  field (): number {
    const length = this.signed()
    if (length < 0) {
      return -1
    }
    const from = this.at
    this.at += length
    if (this.at > this.#end) {
      throw malformed('a field is longer than its record')
    }

    return from
  }

  #skipHeaders (): void {
    for (; this.headers > 0; this.headers--) {
      this.field()
      this.field()
    }
    if (this.at !== this.#end) {
      throw malformed(`a record ends at byte ${this.at}, not at ${this.#end}`)
    }
  }
}

/** Bytes that grow, for one record or one batch after the other. */
class Scratch {
  bytes = new Uint8Array(1024)
  at = 0

  /** Returns a record in Catenary's format. It is valid until the next call. */
  recordOf (reader: RecordReader): Uint8Array {
    const { bytes, time, keyFrom, keyTo, valueFrom, valueTo, headers } = reader
    const headersFrom = reader.at
    this.at = 0
    this.reserve(keyTo - keyFrom + valueTo - valueFrom + RECORD_EXTRA_BYTES)
    this.bytes[this.at++] = (valueFrom === -1 ? NO_VALUE : 0) + (time == null ? 0 : HAS_TIME)
    if (time != null) {
      for (let index = 0, left = time; index < TIME_BYTES; index++, left = Math.floor(left / 0x100)) {
        this.bytes[this.at++] = left
      }
    }
    this.#optional(bytes, keyFrom, keyTo)
    this.unsigned(headers)
    for (let left = headers; left > 0; left--) {
      const nameFrom = reader.field()
      const nameTo = reader.at
      const from = reader.field()
      this.reserve(reader.at - headersFrom + RECORD_EXTRA_BYTES)
      this.unsigned(nameFrom === -1 ? 0 : nameTo - nameFrom)
      this.copy(bytes, nameFrom === -1 ? nameTo : nameFrom, nameTo)
      this.#optional(bytes, from, reader.at)
    }
    reader.at = headersFrom // the reader checks them when it moves on
    if (valueFrom !== -1) {
      this.reserve(valueTo - valueFrom)
      this.copy(bytes, valueFrom, valueTo)
    }

    return this.bytes.subarray(0, this.at)
  }

  unsigned (value: number): void {
    let left = value
    for (; left > 0x7f; left = Math.floor(left / 0x80)) {
      this.bytes[this.at++] = (left & 0x7f) | 0x80
    }
    this.bytes[this.at++] = left
  }

  signed (value: number): void {
    this.unsigned(value < 0 ? -value * 2 - 1 : value * 2)
  }

  copy (bytes: Uint8Array, from: number, to: number): void {
    this.bytes.set(bytes.subarray(from, to), this.at)
    this.at += to - from
  }

  reserve (count: number): void {
    if (this.at + count > this.bytes.length) {
      const grown = new Uint8Array(Math.max(this.at + count, this.bytes.length * 2))
      grown.set(this.bytes.subarray(0, this.at))
      this.bytes = grown
    }
  }

  #optional (bytes: Uint8Array, from: number, to: number): void {
    if (from === -1) {
      this.unsigned(0)
    } else {
      this.unsigned(to - from + 1)
      this.copy(bytes, from, to)
    }
  }
}

/**
 * Returns a frame of data as batches: one, unless its times are too far apart. The first offset is the frame's height.
 * Erased blocks are left out, and keep their offsets. If the last one is erased, a control record takes its place:
 * librdkafka only commits a position after something that it has received.
 */
export function toBatches (frame: Frame, content: Content): Uint8Array {
  if (nativeBatches != null && !frame.hasErased) {
    const batch = allocateShared(Math.ceil(frame.length * GROWTH_MAX) + HEADER_BYTES)
    const length = nativeBatches.toBatch(frame.bytes, content === 'records', batch)
    if (length > 0) {
      return batch.subarray(0, length)
    }
  }

  return convertEach(frame, content)
}

/** Changes batches so that clients take the time of their frame as that of each record. */
export function markAppendTime (batches: Uint8Array, frame: Frame): void {
  const view = new DataView(batches.buffer, batches.byteOffset, batches.byteLength)
  for (let at = 0, end; at < batches.length; at = end) {
    end = at + LENGTH_END + view.getInt32(at + 8)
    view.setInt16(at + CRC_END, view.getInt16(at + CRC_END) | APPEND_TIME_BIT)
    view.setBigInt64(at + 35, BigInt(Math.floor(frame.timestamp / 1000)))
    view.setUint32(at + 17, crc32c(batches.subarray(at + CRC_END, end)))
  }
}

/** Like `toBatches`, for all platforms and frames. */
export function convertEach (frame: Frame, content: Content): Uint8Array {
  const output = new Scratch()
  output.reserve(frame.length + HEADER_BYTES)
  const frameTime = Math.floor(frame.timestamp / 1000)
  let batch = { start: 0, offset: frame.height, count: 0, base: frameTime, earliest: frameTime, latest: frameTime }
  output.at = HEADER_BYTES
  let isLastErased = false
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    isLastErased = cursor.isErased
    if (isLastErased) {
      continue
    }
    const { data, height } = cursor
    const time = content === 'records' ? timeOfRecord(data) ?? frameTime : frameTime
    if (batch.count > 0 && Math.max(batch.latest, time) - Math.min(batch.earliest, time) > TIME_SPAN_MS_MAX) {
      endBatch(output, batch, height)
      batch = { start: output.at, offset: height, count: 0, base: time, earliest: time, latest: time }
      output.reserve(HEADER_BYTES)
      output.at += HEADER_BYTES
    }
    if (batch.count === 0) {
      Object.assign(batch, { base: time, earliest: time, latest: time })
    }
    batch.count++
    batch.earliest = Math.min(batch.earliest, time)
    batch.latest = Math.max(batch.latest, time)
    addRecord(output, data, content, time - batch.base, height - batch.offset)
  }
  if (isLastErased) {
    if (batch.count > 0) {
      endBatch(output, batch, frame.end - 1)
      output.reserve(HEADER_BYTES)
      output.at += HEADER_BYTES
    }
    const marker = {
      start: output.at - HEADER_BYTES,
      offset: frame.end - 1,
      count: 1,
      base: frameTime,
      latest: frameTime
    }
    addRecord(output, encodeRecord(MARKER), 'records', 0, 0)
    endBatch(output, marker, frame.end, CONTROL_BIT)
  } else {
    endBatch(output, batch, frame.end)
  }

  return output.bytes.subarray(0, output.at)
}

/**
 * Returns one batch with survivors from an index on, and the index after its last one. It ends with its last record,
 * because some clients take their next offset from the one and some from the other.
 */
export function batchOfSurvivors (
  survivors: readonly Survivor[],
  from: number,
  hasAppendTime: boolean
): { readonly batch: Uint8Array, readonly to: number } {
  const timeOf = ({ data, timestamp }: Survivor): number =>
    (hasAppendTime ? undefined : timeOfRecord(data)) ?? Math.floor(timestamp / 1000)
  const output = new Scratch()
  const [offset, base] = [survivors[from]!.height, timeOf(survivors[from]!)]
  let [to, earliest, latest] = [from, base, base]
  output.reserve(2 * SURVIVORS_BATCH_BYTES)
  for (output.at = HEADER_BYTES; to < survivors.length && output.at < SURVIVORS_BATCH_BYTES; to++) {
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

/** Returns a batch with a control record, which takes a client past an offset whose record is gone. */
export function markerBatch (offset: number): Uint8Array {
  const output = new Scratch()
  output.at = HEADER_BYTES
  addRecord(output, encodeRecord(MARKER), 'records', 0, 0)
  endBatch(output, { start: 0, offset, count: 1, base: 0, latest: 0 }, offset + 1, CONTROL_BIT)

  return output.bytes.subarray(0, output.at)
}

/** Returns the time of each record of a frame, in ms: its own, or that of its block; -1 if it is erased. */
export function timesOf (frame: Frame, content: Content): number[] {
  const frameTime = Math.floor(frame.timestamp / 1000)
  const times: number[] = []
  for (const cursor = new BlockCursor(frame); cursor.next();) {
    times.push(cursor.isErased ? -1 : (content === 'records' ? timeOfRecord(cursor.data) : undefined) ?? frameTime)
  }

  return times
}

interface OpenBatch {
  /** where it begins in the output */
  readonly start: number
  readonly offset: number
  readonly count: number
  /** time of the first record, in ms */
  readonly base: number
  readonly latest: number
}

/** Writes the header of a batch that covers the offsets below `to`. */
function endBatch (
  { bytes, at }: Scratch,
  { start, offset, count, base, latest }: OpenBatch,
  to: number,
  attributes = 0
): void {
  const view = new DataView(bytes.buffer, start, at - start)
  view.setBigInt64(0, BigInt(offset))
  view.setInt32(8, at - start - LENGTH_END)
  view.setInt32(12, -1) // leader epoch
  view.setInt8(16, MAGIC)
  view.setInt16(CRC_END, attributes)
  view.setInt32(23, to - offset - 1)
  view.setBigInt64(27, BigInt(base))
  view.setBigInt64(35, BigInt(latest))
  view.setBigInt64(43, -1n) // producer, its epoch and sequence
  view.setInt16(51, -1)
  view.setInt32(53, -1)
  view.setInt32(57, count)
  view.setUint32(17, crc32c(bytes.subarray(start + CRC_END, at)))
}

function addRecord (output: Scratch, data: Uint8Array, content: Content, time: number, offset: number): void {
  output.reserve(data.length + Math.ceil(data.length / LONG_FIELD_BYTES) + RECORD_EXTRA_BYTES)
  const reader = new FieldReader(data)
  if (content === 'records') {
    const attributes = data[0]!
    reader.at = (attributes & HAS_TIME) === 0 ? 1 : 1 + TIME_BYTES
    reader.optional()
    const { from: keyFrom, to: keyTo } = reader
    const headers = reader.unsigned()
    const headersFrom = reader.at
    let headersBytes = 0
    for (let left = headers; left > 0; left--) {
      const name = reader.unsigned()
      reader.at += name
      reader.optional()
      headersBytes += sizeOf(name) + name +
        (reader.from === -1 ? 1 : sizeOf(reader.to - reader.from) + reader.to - reader.from)
    }
    const valueFrom = (attributes & NO_VALUE) === 0 ? reader.at : -1
    output.signed(
      1 + sizeOf(time) + sizeOf(offset) + sizeOfField(keyFrom, keyTo) + sizeOfField(valueFrom, data.length) +
        sizeOf(headers) + headersBytes
    )
    output.unsigned(0)
    output.signed(time)
    output.signed(offset)
    addField(output, data, keyFrom, keyTo)
    addField(output, data, valueFrom, data.length)
    output.signed(headers)
    reader.at = headersFrom
    for (let left = headers; left > 0; left--) {
      const name = reader.unsigned()
      addField(output, data, reader.at, reader.at + name)
      reader.at += name
      reader.optional()
      addField(output, data, reader.from, reader.to)
    }
  } else {
    output.signed(1 + sizeOf(time) + sizeOf(offset) + 1 + sizeOfField(0, data.length) + 1)
    output.unsigned(0)
    output.signed(time)
    output.signed(offset)
    output.signed(-1)
    addField(output, data, 0, data.length)
    output.signed(0)
  }
}

/** Reads a Catenary record, which the master has checked. */
class FieldReader {
  readonly #bytes: Uint8Array
  at = 0
  /** the last optional field; -1 if it is absent */
  from = 0
  to = 0

  constructor (bytes: Uint8Array) {
    this.#bytes = bytes
  }

  unsigned (): number {
    let value = 0
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = this.#bytes[this.at++]!
      value += (byte & 0x7f) * scale
    }

    return value
  }

  optional (): void {
    const length = this.unsigned()
    this.from = length === 0 ? -1 : this.at
    this.at += Math.max(0, length - 1)
    this.to = this.at
  }
}

function addField (output: Scratch, data: Uint8Array, from: number, to: number): void {
  if (from === -1) {
    output.signed(-1)
  } else {
    output.signed(to - from)
    output.copy(data, from, to)
  }
}

function sizeOfField (from: number, to: number): number {
  return from === -1 ? 1 : sizeOf(to - from) + to - from
}

/** Returns the bytes of a signed number. */
function sizeOf (value: number): number {
  let size = 1
  for (let left = value < 0 ? -value * 2 - 1 : value * 2; left > 0x7f; left = Math.floor(left / 0x80)) {
    size++
  }

  return size
}

function malformed (what: string): KafkaError {
  return new KafkaError(KAFKA.invalidRecord, `The record batch can't be read: ${what}`)
}
