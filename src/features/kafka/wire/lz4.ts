/**
 * LZ4's frames. The package `lz4-napi` encodes and decodes their blocks. Its own decoder of frames isn't used, because
 * it can't limit its output.
 */
import { createRequire } from 'node:module'
import { MODULE_URL } from '../../../base/module-url.js'
import { concat, dataViewOf } from '../../../chain/index.js'
import { WorkingMemory } from '../../../chain/packs/working-memory.js'
import type * as Library from 'lz4-napi'
import type { Decompressed } from '../../../chain/platform/native.js'

const MAGIC = 0x184d2204
/** bits of a frame's flags */
const HAS_DICTIONARY_ID = 0x01
const HAS_CONTENT_CHECKSUM = 0x04
const HAS_CONTENT_SIZE = 0x08
const HAS_BLOCK_CHECKSUMS = 0x10
const HAS_INDEPENDENT_BLOCKS = 0x20
/** the bit of a block's size that marks it as uncompressed */
const IS_STORED = 0x80000000
/** the size of the blocks that are written, and the furthest that a block refers back */
const BLOCK_BYTES = 64 * 1024
/** One byte of a block stands for at most this many. */
const RATIO_MAX = 255
/** Each block costs a call, however small it is. Kafka's clients write one for 64 KiB, or for each flush. */
export const LZ4_BLOCKS_MAX = 16_384
/** the magic, independent blocks without checksums, blocks of 64 KiB, and the checksum of these two bytes */
const HEADER = Uint8Array.of(0x04, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82)
const END_MARK = new Uint8Array(4)

const input = new WorkingMemory()
const output = new WorkingMemory()
/** null if the package has no binary for this machine */
let loaded: typeof Library | null | undefined

/** Only nodes whose clients use LZ4 load it. Its blocks have their decoded length in four bytes before them. */
function library (): typeof Library | null {
  if (loaded === undefined) {
    try {
      loaded = createRequire(MODULE_URL)('lz4-napi') as typeof Library
    } catch {
      loaded = null
    }
  }

  return loaded
}

export function hasLz4 (): boolean {
  return library() != null
}

/** Returns the bytes as one frame of independent blocks, as Kafka's clients require. It needs {@link hasLz4}. */
export function compressLz4 (bytes: Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [HEADER]
  for (let at = 0; at < bytes.length; at += BLOCK_BYTES) {
    const plain = Buffer.from(bytes.buffer, bytes.byteOffset + at, Math.min(BLOCK_BYTES, bytes.length - at))
    const block = library()!.compressSync(plain)
    const isSmaller = block.length - 4 < plain.length
    block.writeUInt32LE(isSmaller ? block.length - 4 : IS_STORED + plain.length)
    parts.push(...isSmaller ? [block] : [block.subarray(0, 4), plain])
  }

  return concat([...parts, END_MARK])
}

/**
 * Decodes any number of frames, to at most `bytesMax` bytes in `LZ4_BLOCKS_MAX` blocks. Their checksums aren't
 * verified, because the batch has its own. It needs {@link hasLz4}.
 */
export function decompressLz4 (bytes: Uint8Array, bytesMax: number): Decompressed {
  const view = dataViewOf(bytes)
  const plain = output.take(bytesMax)
  const sizeAt = (at: number): number | undefined => at + 4 <= bytes.length ? view.getUint32(at, true) : undefined
  let length = 0
  let blocks = 0
  for (let at = 0; at < bytes.length;) {
    if (at + HEADER.length > bytes.length || view.getUint32(at, true) !== MAGIC) {
      return 'damaged'
    }
    const flags = view.getUint8(at + 4)
    const bytesIf = (flag: number, count: number): number => (flags & flag) === 0 ? 0 : count
    const blockBytesMax = 1 << 8 + 2 * (view.getUint8(at + 5) >>> 4 & 7)
    const historyBytes = BLOCK_BYTES - bytesIf(HAS_INDEPENDENT_BLOCKS, BLOCK_BYTES)
    const frameStart = length
    at += HEADER.length + bytesIf(HAS_CONTENT_SIZE, 8) + bytesIf(HAS_DICTIONARY_ID, 4)
    for (let size = sizeAt(at); size !== 0; size = sizeAt(at)) {
      const end = at + 4 + (size ?? 0) % IS_STORED
      if (size == null || end > bytes.length) {
        return 'damaged'
      }
      const stored = bytes.subarray(at + 4, end)
      const history = plain.subarray(Math.max(frameStart, length - historyBytes), length)
      const block = size >= IS_STORED ? stored : decodeBlock(stored, blockBytesMax, history)
      if (block == null) {
        return 'damaged'
      }
      if (length + block.length > bytesMax || ++blocks > LZ4_BLOCKS_MAX) {
        return 'too large'
      }
      plain.set(block, length)
      length += block.length
      at = end + bytesIf(HAS_BLOCK_CHECKSUMS, 4)
    }
    at += END_MARK.length + bytesIf(HAS_CONTENT_CHECKSUM, 4)
  }

  return concat([plain.subarray(0, length)])
}

/** Returns undefined if the block is damaged, or has more bytes than its frame allows. */
function decodeBlock (block: Uint8Array, bytesMax: number, history: Uint8Array): Uint8Array | undefined {
  const { uncompressSync } = library()!
  const prefixed = input.take(4 + block.length)
  dataViewOf(prefixed).setUint32(0, Math.min(bytesMax, RATIO_MAX * block.length), true)
  prefixed.set(block, 4)
  try {
    return uncompressSync(prefixed, history.length === 0 ? undefined : history)
  } catch {
    return undefined
  }
}
