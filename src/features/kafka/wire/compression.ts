/** Decompresses record batches. Each decoder stops at a limit, since a few bytes can stand for gigabytes. */
import { gunzipSync } from 'node:zlib'
import { snappyUncompressor } from 'hysnappy'
import { decompressZstd, natively, zstdWindowWork } from '../../../chain/packs/codecs.js'
import { Codec, concat, dataViewOf, LARGE_FRAME_BYTES_MAX } from '../../../chain/index.js'
import { nativeCodecs } from '../../../chain/platform/native.js'
import { KAFKA, KafkaError } from './errors.js'
import type { Decompressed } from '../../../chain/platform/native.js'

/** the maximum number of bytes of a batch's records after decompression */
export const UNPACKED_BYTES_MAX = LARGE_FRAME_BYTES_MAX

const CODECS: ReadonlyArray<((bytes: Uint8Array) => Uint8Array) | undefined> = [
  bytes => bytes,
  gunzip,
  snappy,
  bytes => nativeCodecs == null ? lz4(bytes) : checked('lz4', natively('unlz4', bytes, UNPACKED_BYTES_MAX)),
  bytes => checked('zstd', decompressZstd(bytes, UNPACKED_BYTES_MAX))
]

/**
 * The magic bytes of the Java client's snappy format. They are followed by two version numbers, and then by blocks,
 * each preceded by its length.
 */
const SNAPPY_BLOCKS = Buffer.from([0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0])
const SNAPPY_HEADER_BYTES = 16
/** A snappy block begins with its decompressed length, as a varint of up to this many bytes. */
const SNAPPY_LENGTH_BYTES_MAX = 5
const LZ4_MAGIC = 0x184d2204
const LZ4_MATCH_MIN = 4

/**
 * The snappy decoder, which is created on first use. Its WebAssembly memory never shrinks, so it stays large enough for
 * the largest block so far and that block's output.
 */
let uncompressSnappy: ReturnType<typeof snappyUncompressor> | undefined

/** Releases the memory of the snappy decoder, which still contains the records of earlier batches. */
export function releaseSnappy (): void {
  uncompressSnappy = undefined
}

/**
 * Returns a batch's records uncompressed. @param codec - the lowest three bits of the batch's attributes
 *
 * @throws {KafkaError} if the data is damaged, or larger than `UNPACKED_BYTES_MAX`
 */
export function decompressRecords (codec: number, bytes: Uint8Array): Uint8Array {
  const decode = CODECS[codec]
  if (decode == null) {
    throw new KafkaError(KAFKA.invalidRecord, `Compression ${codec} is unknown`)
  }
  const unpacked = decode(bytes)
  if (unpacked.length > UNPACKED_BYTES_MAX) {
    throw tooLarge()
  }

  return unpacked
}

/**
 * Returns the hidden work of decompressing valid data, expressed as the number of decompressed bytes that would take as
 * long. Only zstd in JavaScript has such work, because a small block can make the decoder move a large window.
 */
export function windowWork (codec: number, bytes: Uint8Array): number {
  return codec === Codec.zstd as number ? zstdWindowWork(bytes, UNPACKED_BYTES_MAX) : 0
}

function checked (codec: string, result: Decompressed): Uint8Array {
  if (typeof result === 'string') {
    throw result === 'too large' ? tooLarge() : damaged(codec)
  }

  return result
}

function tooLarge (): KafkaError {
  return new KafkaError(
    KAFKA.messageTooLarge,
    `The batch has more than ${UNPACKED_BYTES_MAX} bytes when decompressed. Use smaller batches`
  )
}

function damaged (codec: string): KafkaError {
  return new KafkaError(KAFKA.corruptMessage, `The batch can't be decompressed: its ${codec} data is damaged`)
}

function gunzip (bytes: Uint8Array): Uint8Array {
  try {
    return gunzipSync(bytes, { maxOutputLength: UNPACKED_BYTES_MAX })
  } catch (err) {
    throw (err as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE' ? tooLarge() : damaged('gzip')
  }
}

function snappy (bytes: Uint8Array): Uint8Array {
  if (bytes.length < SNAPPY_HEADER_BYTES || SNAPPY_BLOCKS.compare(bytes, 0, SNAPPY_BLOCKS.length) !== 0) {
    return snappyBlock(bytes, UNPACKED_BYTES_MAX)
  }

  const view = dataViewOf(bytes)
  const blocks: Uint8Array[] = []
  let left = UNPACKED_BYTES_MAX
  for (let at = SNAPPY_HEADER_BYTES; at < bytes.length;) {
    const end = at + 4 <= bytes.length ? at + 4 + view.getUint32(at) : Infinity
    if (end > bytes.length) {
      throw damaged('snappy')
    }
    const block = snappyBlock(bytes.subarray(at + 4, end), left)
    blocks.push(block)
    left -= block.length
    at = end
  }

  return concat(blocks)
}

/** Checks the length that a block announces before the decoder allocates it. */
function snappyBlock (bytes: Uint8Array, bytesMax: number): Uint8Array {
  let length = 0
  for (let at = 0, byte = 0x80; byte >= 0x80; at++) {
    if (at === Math.min(bytes.length, SNAPPY_LENGTH_BYTES_MAX)) {
      throw damaged('snappy')
    }
    byte = bytes[at]!
    length += (byte & 0x7f) * 2 ** (7 * at)
  }
  if (length > bytesMax) {
    throw tooLarge()
  }

  uncompressSnappy ??= snappyUncompressor()
  try {
    return uncompressSnappy(bytes, length)
  } catch (err) {
    if ((err as Error).name === 'RuntimeError') {
      // A WebAssembly trap may have left the decoder's stack in any state, so the next call creates a new decoder.
      uncompressSnappy = undefined
    }
    throw damaged('snappy')
  }
}

/**
 * Decodes one or more LZ4 frames, as `native/lz4.c` does. Their checksums aren't verified, because the batch has its
 * own. This decoder is our own, because `lz4js` returns wrong bytes for some frames, and `lz4-napi` can't limit its
 * output.
 */
export function lz4 (bytes: Uint8Array): Uint8Array {
  const view = dataViewOf(bytes)
  const output = new Output()
  let at = 0
  while (at < bytes.length) {
    if (at + 7 > bytes.length || view.getUint32(at, true) !== LZ4_MAGIC) {
      throw damaged('lz4')
    }
    const flags = bytes[at + 4]!
    const hasBlockChecksums = (flags & 0x10) !== 0
    at += 7 + ((flags & 0x08) !== 0 ? 8 : 0) + ((flags & 0x01) !== 0 ? 4 : 0)
    while (true) {
      if (at + 4 > bytes.length) {
        throw damaged('lz4')
      }
      const size = view.getUint32(at, true)
      at += 4
      if (size === 0) {
        break
      }
      const length = size & 0x7fffffff
      if (at + length > bytes.length) {
        throw damaged('lz4')
      }
      if (size >= 0x80000000) {
        output.add(bytes, at, length)
      } else {
        lz4Block(bytes.subarray(at, at + length), output)
      }
      at += length + (hasBlockChecksums ? 4 : 0)
    }
    at += (flags & 0x04) !== 0 ? 4 : 0
  }

  return output.finish()
}

function lz4Block (bytes: Uint8Array, output: Output): void {
  let at = 0
  const extended = (count: number): number => {
    let sum = count
    for (let byte = 255; count === 15 && byte === 255; sum += byte) {
      byte = bytes[at++] ?? 0
    }
    return sum
  }
  while (at < bytes.length) {
    const token = bytes[at++]!
    const literals = extended(token >>> 4)
    output.add(bytes, at, literals)
    at += literals
    if (at < bytes.length) {
      const distance = bytes[at]! + 0x100 * (bytes[at + 1] ?? 0)
      at += 2
      output.repeat(distance, extended(token & 15) + LZ4_MATCH_MIN)
    }
  }
}

/** Collects the bytes that LZ4 decodes, up to `UNPACKED_BYTES_MAX`. */
class Output {
  #bytes = new Uint8Array(64 * 1024)
  #at = 0

  add (bytes: Uint8Array, from: number, count: number): void {
    if (from + count > bytes.length) {
      throw damaged('lz4')
    }
    this.#reserve(count)
    this.#bytes.set(bytes.subarray(from, from + count), this.#at)
    this.#at += count
  }

  /** Copies what was written `distance` bytes ago, which may overlap with what is being written. */
  repeat (distance: number, count: number): void {
    if (distance === 0 || distance > this.#at) {
      throw damaged('lz4')
    }
    this.#reserve(count)
    if (distance >= count) {
      this.#bytes.copyWithin(this.#at, this.#at - distance, this.#at - distance + count)
      this.#at += count
    } else {
      for (const end = this.#at + count; this.#at < end; this.#at++) {
        this.#bytes[this.#at] = this.#bytes[this.#at - distance]!
      }
    }
  }

  finish (): Uint8Array {
    return this.#bytes.subarray(0, this.#at)
  }

  #reserve (count: number): void {
    const end = this.#at + count
    if (end <= this.#bytes.length) {
      return
    }
    if (end > UNPACKED_BYTES_MAX) {
      throw tooLarge()
    }
    const grown = new Uint8Array(Math.min(UNPACKED_BYTES_MAX, Math.max(end, this.#bytes.length * 2)))
    grown.set(this.#bytes.subarray(0, this.#at))
    this.#bytes = grown
  }
}
