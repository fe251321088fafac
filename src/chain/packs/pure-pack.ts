/**
 * Splits frames into Kafka's records and the remaining information, called the side, and joins them again. This is the
 * JavaScript version of `native/pack.c`.
 *
 * The side has an entry for each frame: its number of blocks (2 bytes), flags (1), time, producer and sequence (32),
 * previous and last hash (64), and its seed or all its salts (16 each).
 *
 * To compress better, time, producer and sequence are stored as their XOR with the same fields of the previous frame.
 * The previous hash is stored as its XOR with that frame's last hash, which gives zeros.
 */
import { bytesEqual, concat, isZero } from '../bytes.js'
import { BlockCursor, BlockKind, FRAME_BLOCKS_MAX, FRAME_HEADER_BYTES } from '../frames/frame.js'
import { AT, MAGIC, padded, saltBytesOf } from '../frames/frame-layout.js'
import { headersOf } from '../frames/frames.js'
import { addRecord, BATCH_HEADER_BYTES, endBatch, RecordReader, Scratch, TIME_SPAN_MS_MAX } from './kafka-records.js'
import { dataViewOf, writeUint64 } from '../numbers.js'
import { invalidPack, PACK_HEADER_BYTES } from './pack-layout.js'
import { checkRecord, timeOfRecord } from '../records/records.js'
import { saltsOf, SEED_BYTES, seedOf, spreadSalts } from '../frames/salts.js'
import { Codec } from './codecs.js'
import type { Frame } from '../frames/frame.js'
import type { Height } from '../numbers.js'
import type { Content } from '../seals/settings.js'

/**
 * Flags of a frame's entry in the side. `HAS_SEED` means that the entry has the seed of the frame's salts instead of
 * all salts. `HAS_TIMES` means that the frame's records have their own times.
 */
const HAS_SEED = 1
export const HAS_TIMES = 2
export const ENTRY_AT = { flags: 2, fields: 3, salts: 99 } as const

export interface Split {
  readonly side: Uint8Array
  /** the Kafka records, uncompressed */
  readonly records: Uint8Array
  /** Returns the complete Kafka batch for the compressed records, with its header. */
  readonly batchOf: (zstd: Uint8Array) => Uint8Array
}

/**
 * Returns true if a frame's blocks can be stored in a Kafka batch, as far as its header shows. It must be a data frame
 * without erased blocks, whose blocks don't each store a sequence.
 */
export function fitsBatch (frame: Frame): boolean {
  return frame.kind === BlockKind.data && !frame.hasErased && !frame.sequences
}

/** Returns the fields of a frame's header that are stored in the frame's entry in the side. */
export function fieldsOf ({ bytes }: Frame): Uint8Array {
  return concat([bytes.subarray(AT.timestamp, AT.reserved2), bytes.subarray(AT.prevHash, FRAME_HEADER_BYTES)])
}

/** Encodes or decodes the header fields of a frame's entry, by an XOR with the fields of the frame before it. */
function masked (fields: Uint8Array, before: Uint8Array | undefined): Uint8Array {
  return fields.map((byte, at) => before == null || at >= 64 ? byte : byte ^ before[at < 32 ? at : at + 32]!)
}

/**
 * Splits frames into Kafka's records and the side. Returns undefined if the frames don't fit a batch.
 *
 * @param areChecked - the blocks are known to be records
 */
export function split (bytes: Uint8Array, content: Content, areChecked = false): Split | undefined {
  const side: Uint8Array[] = []
  const records = new Scratch()
  const batch = { start: 0, offset: 0, count: 0, base: 0, earliest: Infinity, latest: 0 }
  let before: Uint8Array | undefined
  records.reserve(bytes.length)
  for (const frame of headersOf(bytes)) {
    if (!fitsBatch(frame)) {
      return undefined
    }
    const salts = new Uint8Array(SEED_BYTES * frame.count)
    let timed = 0
    for (const cursor = new BlockCursor(frame); cursor.next(); batch.count++) {
      const { data, salt } = cursor
      if (!isZero(salt, SEED_BYTES) || (content === 'records' && !areChecked && !isRecord(data))) {
        return undefined
      }
      salts.set(salt.subarray(0, SEED_BYTES), SEED_BYTES * cursor.index)
      const own = content === 'records' ? timeOfRecord(data) : undefined
      const time = own ?? Math.floor(frame.timestamp / 1000)
      if (batch.count === 0) {
        Object.assign(batch, { offset: frame.height, base: time })
      }
      timed += own == null ? 0 : 1
      batch.earliest = Math.min(batch.earliest, time)
      batch.latest = Math.max(batch.latest, time)
      addRecord(records, data, content, time - batch.base, batch.count)
    }
    if (timed % frame.count > 0 || Number.isNaN(frame.timestamp) || batch.latest - batch.earliest > TIME_SPAN_MS_MAX) {
      return undefined
    }
    const seed = seedOf(frame)
    const fields = fieldsOf(frame)
    const hasSeed = bytesEqual(saltsOf(seed, frame.count), salts)
    const flags = (hasSeed ? HAS_SEED : 0) | (timed > 0 ? HAS_TIMES : 0)
    side.push(Uint8Array.of(frame.count, frame.count >>> 8, flags), masked(fields, before), hasSeed ? seed : salts)
    before = fields
  }

  return {
    side: concat(side),
    records: records.bytes.subarray(0, records.at),
    batchOf: zstd => {
      const whole = concat([new Uint8Array(BATCH_HEADER_BYTES), zstd])
      endBatch({ bytes: whole, at: whole.length }, batch, batch.offset + batch.count, Codec.zstd)
      return whole
    }
  }
}

/** The sections of a pack. `side` and `records` are decompressed, and `batch` is the batch as it is stored. */
type Sections = Record<'side' | 'batch' | 'records', Uint8Array>

/**
 * Rebuilds a pack's frames in `frames`, which must have exactly the size of the unpacked frames.
 *
 * It also checks that the batch is, byte for byte, the one that these frames convert to. No hash covers the batch, and
 * Kafka's consumers receive it as it is, so a node could otherwise show them different records.
 *
 * @throws {InvalidFrameError}
 */
export function join ({ side, batch, records }: Sections, content: Content, height: Height, frames: Uint8Array): void {
  const invalid = (what: string): Error => invalidPack(what, PACK_HEADER_BYTES)
  const reader = new RecordReader(records, what => invalid(`has an invalid batch: ${what}`))
  const baseTime = Number(dataViewOf(batch).getBigInt64(27))
  const view = dataViewOf(frames)
  const scratch = new Scratch()
  let at = 0
  let index = 0
  const reserve = (bytes: number): number => {
    at += bytes
    if (at > frames.length) {
      throw invalid(`has more than the stated ${frames.length} bytes of frames`)
    }
    return at - bytes
  }
  let fields: Uint8Array | undefined
  frames.fill(0)
  const sideView = dataViewOf(side)
  for (let rest = side; rest.length > 0;) {
    if (rest.length < ENTRY_AT.salts) {
      throw invalid('has an invalid entry for a frame')
    }
    const entryAt = side.length - rest.length
    const count = sideView.getUint16(entryAt, true)
    const flags = sideView.getUint8(entryAt + ENTRY_AT.flags)
    const end = ENTRY_AT.salts + SEED_BYTES * ((flags & HAS_SEED) !== 0 ? 1 : count)
    const flagsMax = content === 'records' ? HAS_SEED | HAS_TIMES : HAS_SEED
    if (end > rest.length || count < 1 || count > FRAME_BLOCKS_MAX || flags > flagsMax) {
      throw invalid('has an invalid entry for a frame')
    }
    const start = reserve(FRAME_HEADER_BYTES)
    fields = masked(rest.subarray(ENTRY_AT.fields, ENTRY_AT.salts), fields)
    view.setUint32(start, MAGIC, true)
    frames[start + AT.kind] = BlockKind.data
    view.setUint32(start + AT.count, count, true)
    writeUint64(view, start + AT.height, height + index)
    frames.set(fields.subarray(0, 32), start + AT.timestamp)
    frames.set(fields.subarray(32), start + AT.prevHash)
    for (const last = index + count; index < last; index++) {
      reader.read(index, baseTime)
      if ((flags & HAS_TIMES) === 0) {
        reader.time = undefined
      } else if (reader.time == null) {
        throw invalid(`has no time for record ${index}`)
      }
      const data = content === 'records' ? scratch.recordOf(reader) : reader.onlyValue(index)
      view.setUint32(reserve(4 + saltBytesOf(data.length) + data.length), data.length, true)
      frames.set(data, at - data.length)
    }
    const stored = rest.subarray(ENTRY_AT.salts, end)
    spreadSalts(frames, start + FRAME_HEADER_BYTES, 4, (flags & HAS_SEED) !== 0 ? saltsOf(stored, count) : stored)
    reserve(padded(at) - at)
    view.setUint32(start + AT.length, at - start, true)
    rest = rest.subarray(end)
  }
  if (at !== frames.length) {
    throw invalid(`has ${at} bytes of frames, not the stated ${frames.length}`)
  }
  const expected = split(frames, content, true)
  if (
    expected == null || !bytesEqual(expected.records, records) ||
    !bytesEqual(expected.batchOf(batch.subarray(BATCH_HEADER_BYTES)), batch)
  ) {
    throw invalid("has a batch that doesn't match its frames")
  }
}

function isRecord (data: Uint8Array): boolean {
  try {
    checkRecord(data)
    return true
  } catch {
    return false
  }
}
