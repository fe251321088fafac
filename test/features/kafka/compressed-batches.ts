/** Compresses record batches as a producer does, and decompresses those of a response. */
import { gzipSync } from 'node:zlib'
import { snappyCompressor } from 'hysnappy'
import { crc32c } from '../../../src/base/crc32c.js'
import { Codec, compressZstd } from '../../../src/chain/packs/codecs.js'
import { recodeBatch } from '../../../src/features/kafka/wire/batch.js'
import { decompressRecords } from '../../../src/features/kafka/wire/compression.js'

const HEADER_BYTES = 61
const CODEC_BITS = 7

function withRecords (batch: Buffer, codec: Codec, records: Uint8Array): Buffer {
  const changed = Buffer.concat([batch.subarray(0, HEADER_BYTES), records])
  changed.writeInt32BE(changed.length - 12, 8)
  changed.writeInt16BE(batch.readInt16BE(21) & ~CODEC_BITS | codec, 21)
  changed.writeUInt32BE(crc32c(changed.subarray(21)), 17)

  return changed
}

/** Returns a plain batch with a codec. */
export function compressed (batch: Buffer, codec: Codec): Buffer {
  const records = batch.subarray(HEADER_BYTES)
  if (codec === Codec.snappy) {
    return withRecords(batch, codec, snappyCompressor()(records))
  }
  if (codec === Codec.none || codec === Codec.gzip) {
    return withRecords(batch, codec, codec === Codec.none ? records : gzipSync(records))
  }

  return Buffer.from(recodeBatch(withRecords(batch, Codec.zstd, compressZstd(records)!), codec))
}

/** Returns each batch of a response with its codec, and as a plain one. @throws if a checksum is wrong */
export function batchesOf (batches: unknown): Array<{ codec: Codec, bytes: Buffer, plain: Buffer }> {
  const found = []
  for (let rest = Buffer.concat([batches ?? []].flat() as Uint8Array[]); rest.length > 0;) {
    const bytes = rest.subarray(0, 12 + rest.readInt32BE(8))
    if (crc32c(bytes.subarray(21)) !== bytes.readUInt32BE(17)) {
      throw new Error(`The batch at offset ${bytes.readBigInt64BE(0)} has a wrong checksum`)
    }
    const codec: Codec = bytes.readInt16BE(21) & CODEC_BITS
    found.push({
      codec,
      bytes,
      plain: withRecords(bytes, Codec.none, decompressRecords(codec, bytes.subarray(HEADER_BYTES)))
    })
    rest = rest.subarray(bytes.length)
  }

  return found
}
