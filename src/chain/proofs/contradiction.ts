/** Compares verified proofs, to find shards that have signed two different histories of the same segment. */
import { toHex } from '../bytes.js'
import { chainOf } from './proof-blocks.js'
import type { Certificate } from '../seals/certificate.js'
import type { SegmentId } from '../ids.js'
import type { Height } from '../numbers.js'
import type { Proof } from './proof.js'

/** A certificate that shards have signed, with the known hashes of the chain of blocks that it covers. */
export interface SignedHistory {
  readonly certificate: Certificate
  readonly isSeal: boolean
  /** maps a height to the hash of the block at `height - 1`, in hex. It has only the hashes that are known */
  readonly hashes: ReadonlyMap<Height, string>
}

/** Two certificates of a segment that can't both be true. */
export interface Contradiction {
  readonly segment: SegmentId
  /**
   * the lowest height at which the two histories are known to differ. They have different blocks there, or one history
   * is already sealed
   */
  readonly height: Height
  /**
   * peer ids of the shards that have signed both certificates. There is at least one, because two majorities overlap
   */
  readonly signers: readonly string[]
}

/**
 * Maps each height to the hash of the block at `height - 1`, in hex, for all blocks of a verified proof and the block
 * before them. The receipt's hash isn't among them, because only the shards' word ties it to these blocks.
 */
export function chainedHashesOf (proof: Proof): Map<Height, string> {
  const hashes = new Map([[proof.from, toHex(proof.prevHash)]])
  chainOf(proof, proof.blocksBytes, proof.receipt.segment, (end, hash) => hashes.set(end, toHex(hash)))

  return hashes
}

/**
 * Returns what the shards have signed in a verified proof. Certificates of recoveries are left out, because a recovery
 * may legitimately replace blocks.
 */
export function signedHistoriesOf (proof: Proof, chained = chainedHashesOf(proof)): SignedHistory[] {
  const { receipt, seals, compacted } = proof
  const hashes = new Map(chained).set(receipt.end, toHex(receipt.hash))

  return [
    ...[...compacted?.seals ?? [], ...seals].map(({ certificate }) => ({
      certificate,
      isSeal: true,
      hashes: new Map([[certificate.end, toHex(certificate.hash)]])
    })),
    { certificate: receipt, isSeal: false, hashes }
  ].filter(({ certificate }) => certificate.recovered !== true && certificate.signatures.length > 0)
}

/**
 * Returns the first contradiction between two sets of histories; undefined if none is found. Finding none doesn't prove
 * that the histories are the same.
 */
export function contradictionOf (
  ones: readonly SignedHistory[],
  others: readonly SignedHistory[]
): Contradiction | undefined {
  for (const one of ones) {
    const { segment, signatures } = one.certificate
    for (const other of others.filter(({ certificate }) => certificate.segment === segment)) {
      const height = Math.min(firstDifference(one, other), firstDifference(other, one))
      if (height !== Infinity) {
        const signers = signatures.map(({ peerId }) => peerId)
          .filter(signer => other.certificate.signatures.some(({ peerId }) => peerId === signer))
        return { segment, height, signers }
      }
    }
  }

  return undefined
}

/**
 * Returns the lowest height at which `other` has a block that contradicts the first history; Infinity if there is none.
 */
function firstDifference ({ certificate, isSeal, hashes }: SignedHistory, other: SignedHistory): Height {
  let height = isSeal && other.certificate.end > certificate.end ? certificate.end : Infinity
  for (const [end, hash] of hashes) {
    height = (other.hashes.get(end) ?? hash) === hash ? height : Math.min(height, end - 1)
  }

  return height
}
