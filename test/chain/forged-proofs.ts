/** Edits proofs as a liar would, who can compute checksums but no signatures. */
import { sha256 } from '../../src/chain/index.js'
import { saltBytesOf } from '../../src/chain/frames/frame-layout.js'
import { PROVEN } from '../../src/chain/proofs/proof-blocks.js'
import type { Proof } from '../../src/chain/index.js'

/** Returns the bytes of a proof's first block, which must have its data, and the bytes of the other blocks. */
export function firstAndRest (blocksBytes: Uint8Array): [Buffer, Buffer] {
  const bytes = Buffer.from(blocksBytes)
  const length = bytes.readUInt32LE(PROVEN.length)
  const end = PROVEN.body + saltBytesOf(length) + length

  return [bytes.subarray(0, end), bytes.subarray(end)]
}

/** Replaces the data of a proof's first record with its hash, and adds a flag to its length. */
export function stripped (proof: Proof, flag: number): Proof {
  const [first, rest] = firstAndRest(proof.blocksBytes)
  const fields = first.subarray(0, PROVEN.body)
  fields.writeUInt32LE(fields.readUInt32LE(PROVEN.length) + flag, PROVEN.length)

  return { ...proof, blocksBytes: Buffer.concat([fields, sha256(first.subarray(PROVEN.body)), rest]) }
}
