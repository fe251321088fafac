/**
 * Splits frames into Kafka's records and the remaining information, called the side, and joins them again.
 *
 * The side has an entry for each frame: its number of blocks (2 bytes), flags (1), time, producer and sequence (32),
 * previous and last hash (64), and its seed or all its salts (16 each).
 *
 * To compress better, time, producer and sequence are stored as their XOR with the same fields of the previous frame.
 * The previous hash is stored as its XOR with that frame's last hash, which gives zeros.
 */
import { bytesEqual, concat } from '../bytes.js'
import { BlockKind, FRAME_BLOCKS_MAX, FRAME_BYTES_MAX, FRAME_HEADER_BYTES } from '../frames/frame.js'
import { AT, MAGIC, padded } from '../frames/frame-layout.js'
import { headersOf } from '../frames/frames.js'
import { BATCH_AT, BATCH_HEADER_BYTES, finishBatch, TIME_SPAN_MS_MAX, writeBatchHeader } from './batch-header.js'
import { BatchReader, NONE } from './batch-reader.js'
import { BatchWriter } from './batch-writer.js'
import { dataViewOf, readUint64, writeUint64 } from '../numbers.js'
import { invalidPack, PACK_HEADER_BYTES, recordsBytesMax } from './pack-layout.js'
import { gatherSalts, saltsOf, SEED_BYTES, spreadSalts, sumOf } from '../frames/salts.js'
import { Codec } from './codecs.js'
import { WorkingMemory } from './working-memory.js'
import type { BatchFacts } from './batch-header.js'
import type { Frame } from '../frames/frame.js'
import type { Height } from '../numbers.js'
import type { Content } from '../seals/settings.js'

/**
 * Flags of a frame's entry in the side. `HAS_SEED` means that the entry has the seed of the frame's salts instead of
 * all salts. `HAS_TIMES` means that the frame's records have their own times.
 */
const HAS_SEED = 1
export const HAS_TIMES = 2
export const ENTRY_AT = { flags: 2, fields: 3, hashes: 35, salts: 99 } as const
/** bytes of each of the two parts of an entry that are stored as an XOR */
const MASKED_BYTES = 32

const sideMemory = new WorkingMemory()
const batchMemory = new WorkingMemory()

/** Its bytes are in working memory, and valid until the next split. */
export interface Split extends BatchFacts {
  readonly side: Uint8Array
  /** the Kafka records, uncompressed */
  readonly records: Uint8Array
}

/**
 * Returns true if a frame's blocks can be stored in a Kafka batch, as far as its header shows. It must be a data frame
 * without erased blocks, whose blocks don't each store a sequence.
 */
export function fitsBatch (frame: Frame): boolean {
  return frame.kind === BlockKind.data && !frame.hasErased && !frame.sequences
}

/** Copies the fields of a frame's header into the entry that begins at the offset `entryAt` of a side. */
export function writeFields ({ bytes }: Frame, side: Uint8Array, entryAt: number): void {
  copyBytes(bytes, AT.timestamp, AT.reserved2, side, entryAt + ENTRY_AT.fields)
  copyBytes(bytes, AT.prevHash, FRAME_HEADER_BYTES, side, entryAt + ENTRY_AT.hashes)
}

/** Returns the complete Kafka batch for compressed records. */
export function batchOf (facts: BatchFacts, zstd: Uint8Array): Uint8Array {
  const batch = concat([new Uint8Array(BATCH_HEADER_BYTES), zstd])
  writeBatchHeader(dataViewOf(batch), 0, facts, facts.offset + facts.count)
  finishBatch(batch, Codec.zstd)

  return batch
}

/** Splits consecutive frames into Kafka's records and the side. Returns undefined if the frames don't fit a batch. */
export function split (bytes: Uint8Array, content: Content): Split | undefined {
  const side = sideMemory.take(FRAME_BYTES_MAX)
  const memory = batchMemory.take(BATCH_HEADER_BYTES + recordsBytesMax(FRAME_BYTES_MAX))
  const batch = new BatchWriter(bytes, memory, content)
  let sideBytes = 0
  let at = 0
  let beforeAt: number | undefined
  for (const frame of headersOf(bytes)) {
    const { timedCount } = batch
    const salts = side.subarray(sideBytes + ENTRY_AT.salts, sideBytes + ENTRY_AT.salts + SEED_BYTES * frame.count)
    if (beforeAt == null) {
      batch.open(frame.height, 0)
    }
    if (!fitsBatch(frame) || Number.isNaN(frame.timestamp) || !gatherSalts(frame, salts)) {
      return undefined
    }
    if (batch.addFrame(at) != null || batch.batchCount > 1 || (batch.timedCount - timedCount) % frame.count > 0) {
      return undefined
    }
    const seed = sumOf(salts)
    const derived = saltsOf(seed, frame.count)
    const hasSeed = bytesEqual(derived, salts)
    if (hasSeed) {
      salts.set(seed)
    }
    seed.fill(0)
    derived.fill(0)
    side[sideBytes] = frame.count
    side[sideBytes + 1] = frame.count >>> 8
    const seedFlag = hasSeed ? HAS_SEED : 0
    const timesFlag = batch.timedCount > timedCount ? HAS_TIMES : 0
    side[sideBytes + ENTRY_AT.flags] = seedFlag | timesFlag
    writeFields(frame, side, sideBytes)
    if (beforeAt != null) {
      mask(side, sideBytes + ENTRY_AT.fields, sideBytes + ENTRY_AT.hashes, bytes, beforeAt)
    }
    sideBytes += ENTRY_AT.salts + (hasSeed ? SEED_BYTES : salts.length)
    beforeAt = at
    at += frame.length
  }
  batch.flush()
  const { offset, count, baseMs, latestMs } = batch
  const records = memory.subarray(BATCH_HEADER_BYTES, batch.length)

  return { offset, count, baseMs, latestMs, side: side.subarray(0, sideBytes), records }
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
  const baseMs = Number(dataViewOf(batch).getBigInt64(BATCH_AT.baseTime))
  const reader = new BatchReader(records, {
    content,
    baseMs,
    malformed: what => invalid(`has an invalid batch: ${what}`)
  })
  const view = dataViewOf(frames)
  let earliestMs = Infinity
  let latestMs = -Infinity
  let at = 0
  let beforeAt: number | undefined
  for (let entryAt = 0; entryAt < side.length;) {
    const entry = entryOf(side, entryAt, content)
    const start = at
    const until = reader.index + entry.count
    if (start + FRAME_HEADER_BYTES > frames.length) {
      throw tooLong(frames)
    }
    frames.fill(0, start, start + FRAME_HEADER_BYTES)
    view.setUint32(start, MAGIC, true)
    frames[start + AT.kind] = BlockKind.data
    view.setUint32(start + AT.count, entry.count, true)
    writeUint64(view, start + AT.height, height + reader.index)
    copyBytes(side, entryAt + ENTRY_AT.fields, entryAt + ENTRY_AT.hashes, frames, start + AT.timestamp)
    copyBytes(side, entryAt + ENTRY_AT.hashes, entryAt + ENTRY_AT.salts, frames, start + AT.prevHash)
    if (beforeAt != null) {
      mask(frames, start + AT.timestamp, start + AT.prevHash, frames, beforeAt)
    }

    reader.forgetTimes()
    const blocksEnd = reader.putBlocks(frames, start + FRAME_HEADER_BYTES, frames.length, until, entry.hasTimes)
    at = padded(blocksEnd)
    if (reader.index < until || at > frames.length) {
      throw tooLong(frames)
    }
    checkTimes(reader, entry.hasTimes, Math.floor(readUint64(view, start + AT.timestamp) / 1000))
    earliestMs = Math.min(earliestMs, reader.earliestMs)
    latestMs = Math.max(latestMs, reader.latestMs)
    frames.fill(0, blocksEnd, at)
    view.setUint32(start + AT.length, at - start, true)
    const salts = entry.hasSeed ? saltsOf(entry.salts, entry.count) : entry.salts
    spreadSalts(frames, start + FRAME_HEADER_BYTES, 4, salts)
    beforeAt = start
    entryAt += ENTRY_AT.salts + entry.salts.length
  }
  if (at !== frames.length) {
    throw invalid(`has ${at} bytes of frames, not the stated ${frames.length}`)
  }

  // Each field of these records has one canonical form. So they are those of the frames, without a conversion back.
  const facts = { offset: height, count: reader.index, baseMs: reader.firstMs, latestMs }
  if (
    !reader.isCanonical || reader.bytesLeft > 0 || latestMs - earliestMs > TIME_SPAN_MS_MAX ||
    !bytesEqual(batchOf(facts, batch.subarray(BATCH_HEADER_BYTES)), batch)
  ) {
    throw mismatch()
  }
}

interface Entry {
  readonly count: number
  readonly hasSeed: boolean
  readonly hasTimes: boolean
  /** the seed, or all salts */
  readonly salts: Uint8Array
}

function entryOf (side: Uint8Array, at: number, content: Content): Entry {
  const count = side[at]! | side[at + 1]! << 8
  const flags = side[at + ENTRY_AT.flags]!
  const hasSeed = (flags & HAS_SEED) !== 0
  const end = at + ENTRY_AT.salts + SEED_BYTES * (hasSeed ? 1 : count)
  const flagsMax = content === 'records' ? HAS_SEED | HAS_TIMES : HAS_SEED
  if (end > side.length || count < 1 || count > FRAME_BLOCKS_MAX || flags > flagsMax) {
    throw invalid('has an invalid entry for a frame')
  }

  return { count, hasSeed, hasTimes: (flags & HAS_TIMES) !== 0, salts: side.subarray(at + ENTRY_AT.salts, end) }
}

/** Checks that each record of a frame has a time. Without times of their own, that must be the frame's time. */
function checkTimes ({ earliestMs, latestMs }: BatchReader, hasTimes: boolean, frameMs: number): void {
  if (hasTimes && earliestMs === NONE) {
    throw invalid('has no time for a record')
  }
  if (Number.isNaN(frameMs) || (!hasTimes && (earliestMs !== frameMs || latestMs !== frameMs))) {
    throw mismatch()
  }
}

/** Encodes or decodes a frame's fields and its previous hash, by an XOR with the frame at the offset `beforeAt`. */
function mask (target: Uint8Array, fieldsAt: number, prevHashAt: number, frames: Uint8Array, beforeAt: number): void {
  for (let at = 0; at < MASKED_BYTES; at++) {
    target[fieldsAt + at]! ^= frames[beforeAt + AT.timestamp + at]!
    target[prevHashAt + at]! ^= frames[beforeAt + AT.lastHash + at]!
  }
}

/** For so few bytes, a loop is faster than `set` with a view. */
function copyBytes (source: Uint8Array, from: number, end: number, target: Uint8Array, to: number): void {
  for (let at = from; at < end; at++) {
    target[to + at - from] = source[at]!
  }
}

function invalid (what: string): Error {
  return invalidPack(what, PACK_HEADER_BYTES)
}

function tooLong ({ length }: Uint8Array): Error {
  return invalid(`has more than the stated ${length} bytes of frames`)
}

function mismatch (): Error {
  return invalid("has a batch that doesn't match its frames")
}
