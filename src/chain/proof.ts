/**
 * A self-contained proof that blocks are in a stream, at their heights, and on the disks of a majority. It leads from
 * the stream's id (the genesis) along the chain of seals to the segment whose shards signed the receipt, and from the
 * blocks to the receipt's hash or root. Of blocks in between, it contains only the headers. Verifying it needs no
 * cluster, no clock, and no trust in its author.
 */
import { InvalidArgumentError, InvalidProofError } from '../base/errors.js'
import { bytesEqual, concat } from './bytes.js'
import { verifyCertificate } from './certificate.js'
import { BlockKind } from './frame.js'
import { LENGTH_ERASED, LENGTH_LEFT_OUT, LENGTH_MASK, PRODUCER_BYTES, saltBytesOf } from './frame-layout.js'
import { rootOfPath } from './hash-tree.js'
import { hashToId } from './ids.js'
import { readUint64, writeUint64 } from './numbers.js'
import { HASHED, HASHED_HEADER_BYTES, LEAF_EVERY, leavesBelow } from './pure-chain.js'
import { firstSegment, verifySeal } from './seal-chain.js'
import { HASH_BYTES, sha256 } from './sha256.js'
import type { Receipt, VerifySignature } from './certificate.js'
import type { BlockCursor } from './frame.js'
import type { SegmentId, StreamId } from './ids.js'
import type { Epoch, Height, Timestamp } from './numbers.js'
import type { CertifiedSeal, DescribedSegment } from './seal-chain.js'
import type { Content } from './settings.js'

export interface Proof {
  /** the stream's genesis: its hash is the stream's id */
  readonly genesisBytes: Uint8Array
  /** the seals of all segments before the receipt's, starting with segment 0 */
  readonly seals: readonly CertifiedSeal[]
  /** signed by a majority of the shards of the segment after the last seal */
  readonly receipt: Receipt
  /** heights of the proven blocks: `[from, to)`; both are the receipt's end if the proof is for its hash alone */
  readonly from: Height
  readonly to: Height
  /** hash of the block before `from` */
  readonly prevHash: Uint8Array
  /**
   * the consecutive blocks from `from` on, as `encodeProofBlock` returns them: up to the next leaf of the segment's
   * tree, or to the receipt's end
   */
  readonly blocksBytes: Uint8Array
  /** leads from that leaf to the receipt's root, the lowest hash first; empty if the blocks end at the receipt's end */
  readonly path: readonly Uint8Array[]
}

/**
 * Offsets of a block's fields in a proof. The height is left out, because it follows from the block's position, and so
 * are the high bytes of the timestamp, the sequence and the kind, which are always zero. Then the proof of a record of
 * 1 KiB fits into 5 KB.
 */
const PROVEN = { producer: 0, timestamp: 16, sequence: 23, length: 30, kind: 34, body: 35 } as const

/** Encodes the block at a cursor's position for a proof: with its data and salt, or only with their hash. */
export function encodeProofBlock (cursor: BlockCursor, hasData: boolean): Uint8Array {
  const { frame, sequence, dataBytes, isErased } = cursor
  const fields = new Uint8Array(PROVEN.body)
  const view = new DataView(fields.buffer)
  fields.set(frame.producer)
  // each field overwrites the eighth byte of the one before
  writeUint64(view, PROVEN.timestamp, frame.timestamp)
  writeUint64(view, PROVEN.sequence, sequence)
  view.setUint32(PROVEN.length, dataBytes + (isErased ? LENGTH_ERASED : hasData ? 0 : LENGTH_LEFT_OUT), true)
  fields[PROVEN.kind] = frame.kind

  return concat(hasData && !isErased ? [fields, cursor.salt, cursor.data] : [fields, cursor.dataHash])
}

/** Returns the 112 bytes that the hash of the block at a cursor's position covers. */
export function hashedHeaderOf (cursor: BlockCursor): Uint8Array {
  const block = encodeProofBlock(cursor, false)

  return hashedHeader(block, cursor.height, block.subarray(PROVEN.body), cursor.frame.hashBefore(cursor.index))
}

/** Completes a block's fields from a proof to the header that its hash covers. */
function hashedHeader (fields: Uint8Array, height: Height, dataHash: Uint8Array, prevHash: Uint8Array): Uint8Array {
  const header = new Uint8Array(HASHED_HEADER_BYTES)
  const view = new DataView(header.buffer)
  header.set(dataHash, HASHED.dataHash)
  header.set(fields.subarray(PROVEN.producer, PROVEN.sequence), HASHED.producer)
  writeUint64(view, HASHED.height, height)
  header.set(fields.subarray(PROVEN.sequence, PROVEN.length), HASHED.sequence)
  view.setUint32(HASHED.kind, fields[PROVEN.kind]!, true)
  view.setUint32(HASHED.length, flaggedLengthOf(fields) & LENGTH_MASK, true)
  header.set(prevHash, HASHED.prevHash)

  return header
}

function flaggedLengthOf (fields: Uint8Array): number {
  return new DataView(fields.buffer, fields.byteOffset).getUint32(PROVEN.length, true)
}

/** Returns the height after the next leaf of the segment's tree, starting with the block at `height`. */
export function leafEndAfter (height: Height): Height {
  return (Math.floor(height / LEAF_EVERY) + 1) * LEAF_EVERY
}

/** A proven block. `data` aliases the proof's memory. */
export interface ProvenBlock {
  /** `<segment>.<hash>` */
  readonly token: string
  readonly height: Height
  /** microseconds since 1970, by the master's clock */
  readonly timestamp: Timestamp
  /** id of the producer */
  readonly producer: Uint8Array
  readonly data: Uint8Array
}

/** What a proof establishes. */
export interface Proven {
  readonly stream: StreamId
  /**
   * Whether the caller named the stream, and the proof is for that one. If false, the proof is only consistent: anyone
   * can create a cluster of their own, and a proof for a stream of any name.
   */
  readonly isStreamConfirmed: boolean
  /** the name that the stream's creator gave it in the genesis: doesn't prove which stream it is */
  readonly name: string
  /** the type of its blocks' data, according to its genesis */
  readonly content: Content
  /** the segment whose shards signed, and its number */
  readonly segment: SegmentId
  readonly number: number
  readonly epoch: Epoch
  /** all blocks below are committed, and `hash` is that of the last of them */
  readonly end: Height
  readonly hash: Uint8Array
  /** peer ids of the shards that signed, out of `shards` */
  readonly signers: readonly string[]
  readonly shardCount: number
  /** heights of the proven blocks: `[from, to)` */
  readonly from: Height
  readonly to: Height
  /** the data blocks among the proven ones */
  readonly blocks: readonly ProvenBlock[]
}

export interface VerifyProofOptions {
  /** id of the expected stream, from a source that you trust @default any stream, and `isStreamConfirmed` is false */
  readonly stream?: StreamId | undefined
}

/**
 * Verifies a proof from the genesis to the last block. Pass the stream's id: without it the result only says that the
 * proof is consistent.
 *
 * @throws {InvalidProofError} {@link InvalidCertificateError} {@link BrokenChainError} {@link InvalidFrameError} {@link
 *   InvalidDescriptorError} naming the invalid part
 */
export async function verifyProof (
  proof: Proof,
  verify: VerifySignature,
  { stream }: VerifyProofOptions = {}
): Promise<Proven> {
  if (typeof verify !== 'function') {
    throw new InvalidArgumentError(
      'verifyProof: verify is what checks signatures, as verifySignature does, and was not given'
    )
  }
  const { receipt } = proof
  const segments = await verifySeals(proof, verify)
  const last = segments[segments.length - 1] as DescribedSegment
  const { shards } = last.descriptor
  const { settings } = (segments[0] as DescribedSegment).descriptor

  if (receipt.stream !== last.stream || receipt.segment !== last.segment) {
    throw new InvalidProofError(`the receipt is of segment ${receipt.segment}, and the seals lead to ${last.segment}`)
  }
  if (receipt.end <= last.descriptor.baseHeight) {
    throw new InvalidProofError(`the receipt ends at ${receipt.end}, where its segment begins`)
  }
  if (stream != null && stream !== last.stream) {
    throw new InvalidProofError(`it is of stream ${last.stream}, not of ${stream}`)
  }
  await verifyCertificate(receipt, shards, verify)

  return {
    stream: last.stream,
    isStreamConfirmed: stream != null,
    name: settings.name,
    content: settings.content ?? 'bytes',
    segment: last.segment,
    number: last.descriptor.number,
    epoch: receipt.epoch,
    end: receipt.end,
    hash: receipt.hash,
    signers: receipt.signatures.map(({ peerId }) => peerId),
    shardCount: shards.length,
    from: proof.from,
    to: proof.to,
    blocks: provenBlocks(proof, segments)
  }
}

/** Verifies the segments from the first to the receipt's, each named by the certified seal before it. */
async function verifySeals ({ genesisBytes, seals }: Proof, verify: VerifySignature): Promise<DescribedSegment[]> {
  let segment = firstSegment(genesisBytes)
  const segments = [segment]

  for (const seal of seals) {
    const next = await verifySeal(segment, seal, verify)
    if (next == null) {
      throw new InvalidProofError(`the seal of segment ${segment.descriptor.number} ends the stream`)
    }
    segments.push(next)
    segment = next
  }

  return segments
}

function provenBlocks (proof: Proof, segments: readonly DescribedSegment[]): ProvenBlock[] {
  const { from, to, receipt, path } = proof
  const { segment, descriptor: { baseHeight } } = segments.at(-1) as DescribedSegment
  const { blocks, end, hash } = chainOf(proof, segment)
  if (from < baseHeight || to < from || to > end) {
    throw new InvalidProofError(
      `it is for the blocks from ${from} to ${to}, and has those from ${from} to ${end} of a segment that begins at ${baseHeight}`
    )
  }

  if (end === receipt.end) {
    if (!bytesEqual(hash, receipt.hash) || path.length > 0) {
      throw new InvalidProofError(`the blocks end at ${end} with another hash than the receipt`)
    }
  } else {
    const root = end % LEAF_EVERY === 0 && end < receipt.end
      ? rootOfPath(hash, leavesBelow(end, baseHeight) - 1, leavesBelow(receipt.end, baseHeight), path)
      : undefined
    if (root == null || !bytesEqual(root, receipt.root)) {
      throw new InvalidProofError(`the blocks end at ${end}, and do not lead to the receipt's root`)
    }
  }

  return blocks
}

/** Computes the chain through a proof's blocks. Returns those that have their data. */
function chainOf (
  { from, to, prevHash, blocksBytes }: Proof,
  segment: SegmentId
): { readonly blocks: ProvenBlock[], readonly end: Height, readonly hash: Uint8Array } {
  const blocks: ProvenBlock[] = []
  let hash = prevHash
  let height = from

  for (let at = 0; at < blocksBytes.length; height++) {
    const fields = take(blocksBytes, at, PROVEN.body, height)
    at += PROVEN.body
    const flagged = flaggedLengthOf(fields)
    const length = flagged & LENGTH_MASK
    const hasData = flagged === length
    if (
      (hasData && (fields[PROVEN.kind] !== BlockKind.data || height >= to)) ||
      flagged >= LENGTH_ERASED + LENGTH_LEFT_OUT
    ) {
      throw new InvalidProofError(`its block at height ${height} is not what belongs there`)
    }
    const saltBytes = hasData ? saltBytesOf(length) : 0
    const body = take(blocksBytes, at, hasData ? saltBytes + length : HASH_BYTES, height)
    at += body.length

    const header = hashedHeader(fields, height, hasData ? sha256(body) : body, hash)
    hash = sha256(header)
    if (hasData) {
      blocks.push({
        token: `${segment}.${hashToId(hash)}`,
        height,
        timestamp: readUint64(new DataView(header.buffer), HASHED.timestamp),
        producer: header.slice(HASHED.producer, HASHED.producer + PRODUCER_BYTES),
        data: body.subarray(saltBytes)
      })
    }
  }

  return { blocks, end: height, hash }
}

function take (bytes: Uint8Array, from: number, length: number, height: Height): Uint8Array {
  if (from + length > bytes.length) {
    throw new InvalidProofError(`its block at height ${height} is incomplete`)
  }

  return bytes.subarray(from, from + length)
}
