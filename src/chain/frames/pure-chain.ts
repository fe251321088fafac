/**
 * Computes the chain through a frame in JavaScript, block by block, on platforms without the addon: `native/chain.c`
 * does the same in one call.
 */
import { isZero } from '../bytes.js'
import {
  AT,
  FLAG_ERASED,
  FLAG_SEQUENCES,
  FRAME_BLOCKS_MAX,
  LARGE_FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  LENGTH_ERASED,
  LENGTH_LEFT_OUT,
  LENGTH_MASK,
  PRODUCER_BYTES,
  saltBytesOf
} from './frame-layout.js'
import { quickBytes } from '../platform/native.js'
import { dataViewOf, readUint64, writeUint64 } from '../numbers.js'
import { hashOfKey, keyOfRecord } from '../records/records.js'
import { HASH_BYTES, sha256Into } from '../platform/sha256.js'
import type { FrameChain } from '../platform/native.js'
import type { Height } from '../numbers.js'

/** words of a block's prefix */
export const PREFIX_WORDS = 2
/** The leaves of a segment's tree are the hashes of the blocks before each multiple of this height. */
export const LEAF_EVERY = 16
/** kind of blocks with salts */
const DATA = 1

/** the offsets of the fields of the header that a block's hash covers */
export const HASHED = {
  dataHash: 0,
  producer: 32,
  timestamp: 48,
  height: 56,
  sequence: 64,
  kind: 72,
  length: 76,
  prevHash: 80
} as const
export const HASHED_HEADER_BYTES = 112

const scratch = quickBytes(new Uint8Array(HASHED_HEADER_BYTES))
const scratchView = dataViewOf(scratch)
const hash = quickBytes(new Uint8Array(HASH_BYTES))
const hashView = dataViewOf(hash)

/** what is hashed for a leaf of a tree, after a zero, and for a node, after a one */
const leafInput = quickBytes(new Uint8Array(1 + HASH_BYTES))
const nodeInput = quickBytes(new Uint8Array(1 + 2 * HASH_BYTES))
nodeInput[0] = 1

export const pureChain: FrameChain = {
  isBody,
  link,
  keys,
  treeLeaves: (entries, hashes) => hashRow(leafInput, entries, hashes),
  treeNodes: (children, hashes) => hashRow(nodeInput, children, hashes)
}

/** Returns the number of leaves of a segment that begins at `baseHeight`, for all blocks below `end`. */
export function leavesBelow (end: Height, baseHeight: Height): number {
  return Math.floor(end / LEAF_EVERY) - Math.floor(baseHeight / LEAF_EVERY)
}

/** The fields of a header that the blocks depend on. */
interface Header {
  readonly view: DataView
  readonly length: number
  readonly count: number
  readonly isSequenced: boolean
  readonly isSalted: boolean
  readonly hasErased: boolean
  readonly bytesPerBlock: number
  readonly height: number
  readonly sequence: number
}

/** The place of a block's data in its frame. */
interface Body {
  readonly isErased: boolean
  /** bytes of the data */
  readonly size: number
  /** offsets of the salt, or of the data's hash if it is erased; of the data; and of the next block */
  readonly from: number
  readonly dataAt: number
  readonly to: number
}

/** Returns undefined if the header is missing, or describes more bytes than there are. */
function headerOf (bytes: Uint8Array): Header | undefined {
  if (bytes.length < FRAME_HEADER_BYTES) {
    return undefined
  }

  const view = dataViewOf(bytes)
  const length = view.getUint32(AT.length, true)
  const count = view.getUint32(AT.count, true)
  const flags = view.getUint8(AT.flags)
  const isSequenced = (flags & FLAG_SEQUENCES) !== 0
  const height = readUint64(view, AT.height)
  const sequence = readUint64(view, AT.sequence)
  const isPossible = length >= FRAME_HEADER_BYTES && length <= LARGE_FRAME_BYTES_MAX && length <= bytes.length &&
    count >= 1 && count <= FRAME_BLOCKS_MAX &&
    Number.isSafeInteger(height + count) && Number.isSafeInteger(sequence + (isSequenced ? 0 : count - 1))

  return isPossible
    ? {
      view,
      length,
      count,
      isSequenced,
      isSalted: view.getUint8(AT.kind) === DATA,
      hasErased: (flags & FLAG_ERASED) !== 0,
      bytesPerBlock: isSequenced ? 12 : 4,
      height,
      sequence
    }
    : undefined
}

/** Finds the data of the block at `at`. Returns undefined if it isn't within the frame. */
function bodyAt ({ view, length, bytesPerBlock, isSalted }: Header, at: number): Body | undefined {
  if (at + bytesPerBlock > length) {
    return undefined
  }
  const flagged = view.getUint32(at, true)
  const size = flagged & LENGTH_MASK
  const from = at + bytesPerBlock
  const dataAt = from + (isSalted ? saltBytesOf(size) : 0)
  const isErased = flagged >= LENGTH_ERASED

  return dataAt + size > length || (flagged & LENGTH_LEFT_OUT) !== 0 || (isErased && !isSalted)
    ? undefined
    : { isErased, size, from, dataAt, to: dataAt + size }
}

function isBody (bytes: Uint8Array): boolean {
  const header = headerOf(bytes)
  if (header == null) {
    return false
  }

  const { view, length, count, isSequenced, sequence: first } = header
  const isNumbered = first !== 0
  if (isNumbered === isZero(bytes, AT.producer, AT.producer + PRODUCER_BYTES) || (isSequenced && !isNumbered)) {
    return false
  }

  let at = FRAME_HEADER_BYTES
  let last = 0
  let hasErased = false
  for (let index = 0; index < count; index++) {
    const body = bodyAt(header, at)
    if (body == null) {
      return false
    }
    if (isSequenced) {
      const sequence = readUint64(view, at + 4)
      if (Number.isNaN(sequence) || sequence <= last || (index === 0 && sequence !== first)) {
        return false
      }
      last = sequence
    }
    if (body.isErased) {
      hasErased = true
      if (!isZero(bytes, body.from + HASH_BYTES, body.to)) {
        return false
      }
    }
    at = body.to
  }

  return hasErased === header.hasErased && length - at < 8 && isZero(bytes, at, length)
}

function keys (bytes: Uint8Array, found: Int32Array): boolean {
  const header = headerOf(bytes)
  if (header == null || found.length < header.count) {
    return false
  }

  let at = FRAME_HEADER_BYTES
  for (let index = 0; index < header.count; index++) {
    const body = bodyAt(header, at)
    if (body == null) {
      return false
    }
    try {
      const key = body.isErased ? undefined : keyOfRecord(bytes.subarray(body.dataAt, body.to))
      found[index] = key == null ? 0 : hashOfKey(key)
    } catch {
      return false // not a record
    }
    at = body.to
  }

  return true
}

function link (
  bytes: Uint8Array,
  lastHash: Uint8Array,
  prefixes?: Uint32Array,
  hashes?: Uint8Array,
  leaves?: Uint8Array
): boolean {
  const header = headerOf(bytes)
  if (
    header == null || lastHash.length < HASH_BYTES ||
    (prefixes != null && prefixes.length < header.count * PREFIX_WORDS) ||
    (hashes != null && hashes.length < header.count * HASH_BYTES) ||
    (leaves != null && leaves.length < leavesBelow(header.height + header.count, header.height) * HASH_BYTES)
  ) {
    return false
  }

  const { view, count, isSequenced, height, sequence } = header
  let at = FRAME_HEADER_BYTES
  let leavesAt = 0
  scratch.set(bytes.subarray(AT.producer, AT.producer + PRODUCER_BYTES), HASHED.producer)
  scratch.set(bytes.subarray(AT.timestamp, AT.timestamp + 8), HASHED.timestamp)
  writeUint64(scratchView, HASHED.sequence, 0)
  scratchView.setUint32(HASHED.kind, view.getUint8(AT.kind), true)
  scratch.set(bytes.subarray(AT.prevHash, AT.prevHash + HASH_BYTES), HASHED.prevHash)

  for (let index = 0; index < count; index++) {
    const body = bodyAt(header, at)
    if (body == null) {
      return false
    }

    if (body.isErased) {
      scratch.set(bytes.subarray(body.from, body.from + HASH_BYTES), HASHED.dataHash)
    } else {
      sha256Into(bytes.subarray(body.from, body.to), scratch, HASHED.dataHash)
    }
    writeUint64(scratchView, HASHED.height, height + index)
    if (isSequenced) {
      scratchView.setUint32(HASHED.sequence, view.getUint32(at + 4, true), true)
      scratchView.setUint32(HASHED.sequence + 4, view.getUint32(at + 8, true), true)
    } else if (sequence !== 0) {
      writeUint64(scratchView, HASHED.sequence, sequence + index)
    }
    scratchView.setUint32(HASHED.length, body.size, true)
    sha256Into(scratch, hash, 0)
    at = body.to

    scratch.set(hash, HASHED.prevHash)
    if (prefixes != null) {
      prefixes[index * PREFIX_WORDS] = hashView.getUint32(0)
      prefixes[index * PREFIX_WORDS + 1] = hashView.getUint32(4)
    }
    hashes?.set(hash, index * HASH_BYTES)
    if (leaves != null && (height + index + 1) % LEAF_EVERY === 0) {
      leaves.set(hash, leavesAt)
      leavesAt += HASH_BYTES
    }
  }
  lastHash.set(hash)

  return true
}

/** Hashes messages that stand side by side, each after the first byte of `input`. */
function hashRow (input: Uint8Array, messages: Uint8Array, hashes: Uint8Array): boolean {
  const length = input.length - 1
  const count = messages.length / length
  if (!Number.isInteger(count) || hashes.length < count * HASH_BYTES) {
    return false
  }
  for (let at = 0; at < count; at++) {
    input.set(messages.subarray(at * length, (at + 1) * length), 1)
    sha256Into(input, hashes, at * HASH_BYTES)
  }

  return true
}
