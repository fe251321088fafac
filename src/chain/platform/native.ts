/**
 * Operations that the platform does faster than plain JavaScript: the native addon, if available, computes the chain of
 * a frame in one call, and Node's Buffer handles bytes. A browser build uses `web-native.ts` instead (`browser` in
 * `package.json`).
 */
import { createCipheriv } from 'node:crypto'
import zlib from 'node:zlib'
import { addon } from '../../base/addon.js'
import { allocateBuffer, allocatePooled, joinBuffers } from '../../base/garbage.js'

export { crc32c } from '../../base/crc32c.js'

/**
 * Processes the blocks of a frame, and the tree over their hashes. It never accesses memory outside its arguments,
 * whatever the bytes contain, and keeps no references. It returns false if header and blocks don't match, or an output
 * is too small.
 */
export interface FrameChain {
  /** Returns true if the blocks match the frame's header: sizes, sequences, producer, and only padding after them. */
  isBody(frame: Uint8Array): boolean
  /**
   * Computes the chain from the frame's own header. Writes the last hash, the first 8 bytes of each block's hash as two
   * big-endian words, each whole hash, and those of the blocks before each multiple of 16 in height (`hash-tree.ts`).
   * If it returns false, the outputs are undefined.
   */
  link(
    frame: Uint8Array,
    lastHash: Uint8Array,
    prefixes?: Uint32Array,
    hashes?: Uint8Array,
    leaves?: Uint8Array,
    hints?: Uint8Array
  ): boolean
  /** Like `link`, in another thread. The arrays must not change meanwhile. Missing where there are no threads. */
  readonly linkLater?: (
    frame: Uint8Array,
    lastHash: Uint8Array,
    prefixes: Uint32Array,
    leaves: Uint8Array,
    hashes?: Uint8Array
  ) => Promise<boolean>
  /** Writes the key hash of each block, 0 for none. Also returns false if a block isn't a record. */
  keys(frame: Uint8Array, keys: Int32Array): boolean
  /** Writes the leaf hash of each entry of 32 bytes: that of a Merkle tree (RFC 6962). */
  treeLeaves(entries: Uint8Array, hashes: Uint8Array): boolean
  /** Writes the hash of the tree's node above each two hashes. `hashes` may begin where `children` does. */
  treeNodes(children: Uint8Array, hashes: Uint8Array): boolean
}

export const nativeChain = addon.chain as FrameChain | undefined

/** `native/pack.c`. Like the chain, it never accesses memory outside its arguments, and keeps no references. */
export interface NativePacks {
  /** Writes the salts of a seed into `count` blocks from `at` on, as `drawSalts` does. False if they don't fit. */
  salt(frame: Uint8Array, at: number, count: number, perBlock: number, seed: Uint8Array): boolean
  /**
   * Writes a pack with a batch, except for its codec and checksum, and returns its length. Returns 0 if the frames have
   * no such form, and -1 if the pack doesn't fit. It takes `zstd` as the batch's records if they equal `plain`.
   */
  pack(frames: Uint8Array, hasRecords: boolean, pack: Uint8Array, plain?: Uint8Array, zstd?: Uint8Array): number
  /** Fills `frames` from a pack with a batch. Returns false if the pack is invalid, or has another length of frames. */
  unpack(pack: Uint8Array, frames: Uint8Array): boolean
  /** Overwrites the working memory, which has the records and salts of the last calls. */
  wipe(): void
}

export const nativePacks = addon.packs as NativePacks | undefined

/** Decompressed bytes in memory of their own, or the reason why there are none. */
export type Decompressed = Uint8Array | 'damaged' | 'too large'

/** `native/codecs.c`: returns the length of the output, -1 for damaged input, or -2 if the output doesn't fit. */
type NativeCodec = (input: Uint8Array, output: Uint8Array) => number

export type NativeCodecName = 'zstd' | 'unzstd' | 'lz4' | 'unlz4'

/** `wipe` overwrites libzstd's working memory. */
export const nativeCodecs = addon.codecs as Record<NativeCodecName, NativeCodec> & { wipe(): void } | undefined

/** level 1, and a window of 2 MiB, more than a pack needs: `ZSTD_c_compressionLevel` and `ZSTD_c_windowLog` */
const ZSTD_PARAMS = { 100: 1, 101: 21 }

interface Zstd {
  readonly compress: (bytes: Uint8Array) => Uint8Array
  readonly decompress: (frame: Uint8Array, bytesMax: number) => Decompressed
}

/** Encodes and decodes one zstd frame. Browsers lack it. */
export const platformZstd: Zstd | undefined = {
  compress: bytes => zlib.zstdCompressSync(bytes, { params: ZSTD_PARAMS, pledgedSrcSize: bytes.length }),
  decompress: (frame, bytesMax) => {
    try {
      return zlib.zstdDecompressSync(frame, { maxOutputLength: Math.max(1, bytesMax) })
    } catch (err) {
      return (err as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE' ? 'too large' : 'damaged'
    }
  }
}

/** Encrypts each 16 bytes with AES-128. */
export function encryptBlocks (key: Uint8Array, blocks: Uint8Array): Uint8Array {
  return createCipheriv('aes-128-ecb', key, null).setAutoPadding(false).update(blocks)
}

/** Returns the same memory as the type that the platform handles fastest, without a copy. */
export function quickBytes (bytes: Uint8Array): Uint8Array {
  return asBuffer(bytes)
}

/** A Buffer like any other, but its constructor takes a third of the time of `subarray`. */
class View extends Uint8Array {}
Object.setPrototypeOf(View.prototype, Buffer.prototype)
Reflect.deleteProperty(View.prototype, 'constructor')

/** Returns a view of memory. Several times as fast as `subarray` if the caller keeps `memory` in a field. */
export function viewOf (memory: ArrayBufferLike, at: number, length: number): Uint8Array {
  return new View(memory as ArrayBuffer, at, length)
}

/** Returns uninitialised memory that no other array shares. */
export function allocate (length: number): Uint8Array {
  return allocateBuffer(length)
}

/**
 * Returns uninitialised memory that begins at a multiple of 8. If it is small, it shares a buffer of 8 KiB with other
 * arrays, and keeps all of that alive: use it for bytes that are soon released. A buffer of its own would cost more
 * than hashing a small frame.
 */
export function allocateShared (length: number): Uint8Array {
  return allocatePooled(length)
}

/** V8 keeps arrays up to this size in its heap, and has to move them out before native code can read them. */
const HEAP_BYTES_MAX = 64

// These functions are on the hot path, and return Buffers. Elsewhere, `uint8arrays` does the same work: it compares and
// encodes in JavaScript, which is slower.

export function concat (parts: readonly Uint8Array[]): Uint8Array {
  return joinBuffers(parts)
}

export function bytesEqual (a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length || a.length > HEAP_BYTES_MAX) {
    return a.length === b.length && asBuffer(a).equals(b)
  }
  for (let at = 0; at < a.length; at++) {
    if (a[at] !== b[at]) {
      return false
    }
  }

  return true
}

export function toHex (bytes: Uint8Array): string {
  return asBuffer(bytes).toString('hex')
}

/** `text` must be hex. */
export function fromHex (text: string): Uint8Array {
  return Buffer.from(text, 'hex')
}

export function toBase64 (bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64')
}

/** Returns arbitrary bytes for text that isn't base64: their `toBase64` differs from the text. */
export function fromBase64 (text: string): Uint8Array {
  return Buffer.from(text, 'base64')
}

/** Encodes as base64url, without padding. */
export function toBase64Url (bytes: Uint8Array): string {
  return asBuffer(bytes).toString('base64url')
}

/** Returns arbitrary bytes for text that isn't base64url: their `toBase64Url` differs from the text. */
export function fromBase64Url (text: string): Uint8Array {
  return Buffer.from(text, 'base64url')
}

/** Decodes UTF-8; invalid bytes become U+FFFD. */
export function toText (bytes: Uint8Array): string {
  return asBuffer(bytes).toString()
}

/** Encodes as UTF-8. */
export function fromText (text: string): Uint8Array {
  return Buffer.from(text)
}

function asBuffer (bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
