/**
 * Certificates. A shard signs "all up to this hash is on my disk, in this epoch". Such signatures of a majority, over
 * the same epoch and hash, form a certificate: all blocks below are committed (`docs/replication.md`, rule 9).
 */
import { InvalidCertificateError } from '../base/errors.js'
import { fromHex, fromText } from './bytes.js'
import { majority } from './descriptor.js'
import { idToHash, isIncarnation, isPeerId } from './ids.js'
import { writeUint64 } from './numbers.js'
import { Receipt as PbReceipt } from './pb/descriptor.pb.js'
import { HASH_BYTES } from './sha256.js'
import type { Shard } from './descriptor.js'
import type { SegmentId, StreamId } from './ids.js'
import type { Epoch, Height } from './numbers.js'
import type { Signature as ShardSignature } from './pb/descriptor.pb.js'

export type { ShardSignature }

const DOMAIN = fromText('catenary/durable/2')
const INCARNATION_BYTES = 16
/** bytes of an Ed25519 signature */
const SIGNATURE_BYTES = 64
/** most bytes of an encoded certificate */
export const CERTIFICATE_BYTES_MAX = 4096

/**
 * What a shard signs: everything below `end` is on its disk, in a log of `epoch`. The last of these blocks has `hash`.
 */
export interface DurableClaim {
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly epoch: Epoch
  readonly end: Height
  readonly hash: Uint8Array
  /** of the tree over every 16th block hash of the segment below `end` (`hash-tree.ts`) */
  readonly root: Uint8Array
}

/** A claim with the signatures of the shards that make it. The `.proto` files and formats call it a Receipt. */
export interface Certificate extends DurableClaim {
  readonly signatures: readonly ShardSignature[]
}

/** What the author of an append gets as proof: a certificate that covers it. */
export type Receipt = Certificate

/** Signs with a node's peer key. */
export interface Signer {
  readonly peerId: string
  /** Returns the Ed25519 signature of `bytes`, 64 bytes. */
  sign(bytes: Uint8Array): Uint8Array | Promise<Uint8Array>
}

/** Verifies one signature with the public key that an Ed25519 peer id contains. */
export type VerifySignature = (peerId: string, bytes: Uint8Array, signature: Uint8Array) => boolean | Promise<boolean>

/**
 * Returns the bytes that a shard signs: domain, stream, segment, epoch, end, hash, root and the shard's incarnation, at
 * fixed width.
 *
 * @throws {InvalidCertificateError} if a hash or the incarnation has another width
 */
export function claimBytes (claim: DurableClaim, incarnation: string): Uint8Array {
  if (claim.hash.length !== HASH_BYTES || claim.root.length !== HASH_BYTES || !isIncarnation(incarnation)) {
    throw new InvalidCertificateError(
      `a hash of ${claim.hash.length} bytes, a root of ${claim.root.length} or incarnation ${incarnation} can't be claimed`
    )
  }

  const bytes = new Uint8Array(DOMAIN.length + 4 * HASH_BYTES + 16 + INCARNATION_BYTES)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  let at = DOMAIN.length
  bytes.set(DOMAIN)
  bytes.set(idToHash(claim.stream), at)
  bytes.set(idToHash(claim.segment), at += HASH_BYTES)
  writeUint64(view, at += HASH_BYTES, claim.epoch)
  writeUint64(view, at += 8, claim.end)
  bytes.set(claim.hash, at += 8)
  bytes.set(claim.root, at += HASH_BYTES)
  bytes.set(fromHex(incarnation), at += HASH_BYTES)

  return bytes
}

/**
 * Verifies that a majority of `shards` signed this certificate. The caller checks that it is about the segment that
 * these shards belong to.
 *
 * @throws {InvalidCertificateError} if a signature is wrong, duplicated or not from one of the shards, or if there are
 *   too few
 */
export async function verifyCertificate (
  certificate: Certificate,
  shards: readonly Shard[],
  verify: VerifySignature
): Promise<void> {
  const signers = new Set<string>()

  // do these checks before verifying a signature: an invalid certificate then costs no curve arithmetic
  for (const { peerId, incarnation, signature } of certificate.signatures) {
    if (!shards.some(shard => shard.peerId === peerId && shard.incarnation === incarnation)) {
      throw new InvalidCertificateError(`${peerId} (${incarnation}) is not a shard of ${certificate.segment}`)
    }
    if (signers.has(peerId)) {
      throw new InvalidCertificateError(`${peerId} signed twice`)
    }
    if (signature.length !== SIGNATURE_BYTES) {
      throw new InvalidCertificateError(
        `the signature of ${peerId} has ${signature.length} bytes, not ${SIGNATURE_BYTES}`
      )
    }
    signers.add(peerId)
  }
  if (signers.size < majority(shards.length)) {
    throw new InvalidCertificateError(`${signers.size} of ${shards.length} shards are no majority`)
  }

  for (const { peerId, incarnation, signature } of certificate.signatures) {
    if (!await verify(peerId, claimBytes(certificate, incarnation), signature)) {
      throw new InvalidCertificateError(`the signature of ${peerId} is wrong`)
    }
  }
}

export function encodeCertificate (certificate: Certificate): Uint8Array {
  return PbReceipt.encode(certificate)
}

/** @throws {InvalidCertificateError} if the bytes aren't a certificate; its signatures are not checked */
export function decodeCertificate (bytes: Uint8Array): Certificate {
  if (bytes.length > CERTIFICATE_BYTES_MAX) {
    throw new InvalidCertificateError(`${bytes.length} bytes are over the limit of ${CERTIFICATE_BYTES_MAX}`)
  }

  try {
    const certificate = PbReceipt.decode(bytes)
    for (const { peerId, signature } of certificate.signatures) {
      if (!isPeerId(peerId) || signature.length !== SIGNATURE_BYTES) {
        throw new InvalidCertificateError(`a signature has ${signature.length} bytes and peer id ${peerId}`)
      }
    }

    return certificate
  } catch (err) {
    throw err instanceof InvalidCertificateError ? err : new InvalidCertificateError((err as Error).message)
  }
}
