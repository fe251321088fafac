/**
 * The chain as `docs/reference/formats.md` describes it, slow and obvious: fields are read from a frame's bytes and put
 * into a block's header one by one, with nothing of src/ in between.
 */
import { createHash } from 'node:crypto'

export interface ModelBlock {
  readonly height: bigint
  readonly sequence: bigint
  readonly data: Buffer
  readonly header: Buffer
  readonly hash: Buffer
}

export function modelBlocks (bytes: Uint8Array): ModelBlock[] {
  const frame = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const blocks: ModelBlock[] = []
  const kind = frame.readUInt8(4)
  const ownSequences = (frame.readUInt8(5) & 1) === 1
  const count = frame.readUInt32LE(12)
  const firstHeight = frame.readBigUInt64LE(16)
  const timestamp = frame.readBigUInt64LE(24)
  const producer = frame.subarray(32, 48)
  const firstSequence = frame.readBigUInt64LE(48)
  let prevHash = frame.subarray(64, 96)
  let at = 128

  for (let index = 0; index < count; index++) {
    const flagged = frame.readUInt32LE(at)
    const isErased = flagged >= 0x80000000
    const length = flagged % 0x40000000
    at += 4
    let sequence = firstSequence === 0n ? 0n : firstSequence + BigInt(index)
    if (ownSequences) {
      sequence = frame.readBigUInt64LE(at)
      at += 8
    }
    const saltLength = kind === 1 ? Math.max(16, 32 - length) : 0
    const salted = frame.subarray(at, at + saltLength + length)
    const data = isErased ? Buffer.alloc(0) : salted.subarray(saltLength)
    const dataHash = isErased ? salted.subarray(0, 32) : createHash('sha256').update(salted).digest()
    at += saltLength + length

    const height = firstHeight + BigInt(index)
    const header = Buffer.alloc(112)
    dataHash.copy(header, 0)
    producer.copy(header, 32)
    header.writeBigUInt64LE(timestamp, 48)
    header.writeBigUInt64LE(height, 56)
    header.writeBigUInt64LE(sequence, 64)
    header.writeUInt8(kind, 72)
    header.writeUInt32LE(length, 76)
    prevHash.copy(header, 80)

    const hash = createHash('sha256').update(header).digest()
    blocks.push({ height, sequence, data, header, hash })
    prevHash = hash
  }

  return blocks
}

export function hex (bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}
