/** Frames and packs for the tests and the fuzzer. */
import { crc32c } from '../../src/base/crc32c.js'
import { compressZstd, decompressZstd } from '../../src/chain/packs/codecs.js'
import { Codec, encodeRecord, fillFrame, FrameBuilder, PACK_HEADER_BYTES, sha256 } from '../../src/chain/index.js'
import { BATCH_HEADER_BYTES, finishBatch } from '../../src/chain/packs/batch-header.js'
import { PACK_AT } from '../../src/chain/packs/pack-layout.js'
import { NumberedSalts } from '../salts.js'
import type { Frame, FrameBuilderOptions, Pack } from '../../src/chain/index.js'

export const TIME_MS = 1_700_000_000_000

/** Returns records that compress well, with all kinds of keys, headers and values. */
export function eventsOf (count: number, timeOf?: (index: number) => number | undefined): Uint8Array[] {
  return Array.from({ length: count }, (_, index) =>
    encodeRecord({
      key: index % 3 === 0 ? undefined : Buffer.from('k'.repeat(index % 3 - 1)),
      headers: index % 4 === 1 ? [{ name: 'trace', value: Buffer.alloc(70, index) }, { name: 'é' }] : [],
      value: index % 5 === 2 ? undefined : Buffer.from(`{"order":${index},"item":"book"}`.repeat(index % 7)),
      time: timeOf?.(index)
    }))
}

export function unplaced (blocks: readonly Uint8Array[], options: FrameBuilderOptions = {}): Frame {
  const builder = new FrameBuilder({ clock: new NumberedSalts(), ...options })
  blocks.forEach((data, index) => builder.add(data, 2 * index + 1))

  return builder.finish()
}

/** Places the frames one after the other from height 1,000, and returns their bytes. */
export function placed (...frames: readonly Frame[]): Buffer {
  let [height, prevHash] = [1_000, sha256(Buffer.from('before'))]
  for (const frame of frames) {
    fillFrame(frame, { height, timestamp: (TIME_MS + height) * 1000 + 7, prevHash })
    height = frame.end
    prevHash = frame.lastHash
  }

  return Buffer.concat(frames.map(({ bytes }) => bytes))
}

/** The parts of a pack, decompressed. Without a batch, the side has the frames. */
export interface PackParts {
  readonly header: Uint8Array
  readonly side: Uint8Array
  readonly batchHeader: Uint8Array
  readonly records: Uint8Array
}

export function partsOfPack ({ bytes }: Pack): PackParts {
  const plain = (zstd: Uint8Array): Uint8Array => decompressZstd(zstd, 2 ** 21) as Uint8Array
  const own = Buffer.from(bytes)
  const batchAt = PACK_HEADER_BYTES + own.readUInt32LE(PACK_AT.sideBytes)
  const side = own.subarray(PACK_HEADER_BYTES, batchAt)

  return {
    header: own.subarray(0, PACK_HEADER_BYTES),
    side: own[PACK_AT.isSideCompressed] === 1 ? plain(side) : side,
    batchHeader: own.subarray(batchAt, batchAt + BATCH_HEADER_BYTES),
    records: plain(own.subarray(batchAt + BATCH_HEADER_BYTES))
  }
}

/** Returns a pack of these parts with the right lengths and checksums, as a malicious peer would make it. */
export function forged ({ header, side, batchHeader, records }: PackParts, zstd = compressZstd(records)!): Buffer {
  const stored = header[PACK_AT.isSideCompressed] === 1 ? compressZstd(side)! : side
  const batch = Buffer.concat(batchHeader.length === 0 ? [] : [batchHeader, zstd])
  if (batch.length >= BATCH_HEADER_BYTES) {
    finishBatch(batch, Codec.zstd)
  }
  const bytes = Buffer.concat([header, stored, batch])
  bytes.writeUInt32LE(stored.length, PACK_AT.sideBytes)

  return withChecksum(bytes)
}

/** Writes a pack's length and checksum. */
export function withChecksum (bytes: Buffer): Buffer {
  if (bytes.length >= PACK_HEADER_BYTES) {
    bytes.writeUInt32LE(bytes.length, PACK_AT.length)
    const checksum = crc32c(bytes.subarray(PACK_HEADER_BYTES), crc32c(bytes.subarray(0, PACK_AT.checksum)))
    bytes.writeUInt32LE(checksum, PACK_AT.checksum)
  }

  return bytes
}
