/**
 * Certificates. A shard signs "all up to this hash is committed and on my disk, and I will never cut it". Such
 * signatures of a majority, over the same epoch and hash, form a certificate (`docs/internals/replication.md`, rule 9).
 */
import { InvalidCertificateError } from '../../base/errors.js'
import { fromHex, fromText } from '../bytes.js'
import { majority } from './descriptor.js'
import { hashToId, idToHash, isIncarnation, isPeerId } from '../ids.js'
import { writeUint64 } from '../numbers.js'
import { Receipt as PbReceipt } from '../pb/descriptor.pb.js'
import { HASH_BYTES, sha256 } from '../platform/sha256.js'
import type { Descriptor } from './descriptor.js'
import type { HashId, SegmentId, StreamId } from '../ids.js'
import type { Epoch, Height } from '../numbers.js'
import type { Signature as ShardSignature } from '../pb/descriptor.pb.js'

export type { ShardSignature }

const DOMAIN = fromText('catenary/durable/3')
const RECOVERED_DOMAIN = fromText('catenary/recovered/1')
const INCARNATION_BYTES = 16
/** a recovery key has no data directory */
const NO_INCARNATION = '00'.repeat(INCARNATION_BYTES)
/** bytes of an Ed25519 signature */
const SIGNATURE_BYTES = 64
/** most bytes of an encoded certificate */
export const CERTIFICATE_BYTES_MAX = 4096

/**
 * What a shard signs: everything below `end` is committed, and on its disk in a log of `epoch`. The last of these
 * blocks has `hash`.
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
  /** set for the certificate of a recovery's seal: a recovery key has signed it instead of the shards */
  readonly recovered?: boolean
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
export interface VerifySignature {
  (peerId: string, bytes: Uint8Array, signature: Uint8Array): boolean | Promise<boolean>
  /** peer ids that may sign recoveries although the chain doesn't name them: see {@link trusting} */
  readonly trustedKeys?: readonly string[]
  /** Throws for a seal's certificate that the verifier rejects although it is valid: see {@link checkingSeals}. */
  readonly checkSeal?: SealCheck
}

/** @param number - that of the sealed segment, if it is known */
export type SealCheck = (certificate: Certificate, number: number | undefined, level?: number) => void

/** Returns a verifier that also checks the certificates of seals, as nodes do with their catalog's recoveries. */
export function checkingSeals (verify: VerifySignature, checkSeal: SealCheck): VerifySignature {
  return extended(verify, { checkSeal })
}

function extended (verify: VerifySignature, more: Pick<VerifySignature, 'trustedKeys' | 'checkSeal'>): VerifySignature {
  return Object.assign(
    (peerId: string, bytes: Uint8Array, signature: Uint8Array) => verify(peerId, bytes, signature),
    verify,
    more
  )
}

/** Returns a verifier that also accepts recoveries that these keys have signed, as in a drill with a new key. */
export function trusting (verify: VerifySignature, keys: readonly string[] = []): VerifySignature {
  return keys.length === 0 ? verify : extended(verify, { trustedKeys: [...verify.trustedKeys ?? [], ...keys] })
}

/**
 * Returns the bytes that a shard signs: domain, stream, segment, epoch, end, hash, root and the shard's incarnation, at
 * fixed width.
 *
 * @throws {InvalidCertificateError} if a hash or the incarnation has another width
 */
export function claimBytes (claim: DurableClaim, incarnation: string): Uint8Array {
  if (!isIncarnation(incarnation)) {
    throw new InvalidCertificateError(`incarnation ${incarnation} can't be claimed`)
  }

  return signedBytes(DOMAIN, claim, fromHex(incarnation))
}

/** Returns the bytes that a recovery key signs: like `claimBytes`, with another domain and without an incarnation. */
export function recoveryBytes (claim: DurableClaim): Uint8Array {
  return signedBytes(RECOVERED_DOMAIN, claim, new Uint8Array(0))
}

/**
 * Returns the id of a recovery, given its certificate. The seal's hash wouldn't do: a thief of the key could sign that
 * again with a false root.
 */
export function recoveryIdOf (claim: DurableClaim): HashId {
  return hashToId(sha256(recoveryBytes(claim)))
}

/** Returns the certificate of a recovery's seal, signed with a recovery key. */
export async function signRecovery (claim: DurableClaim, signer: Signer): Promise<Certificate> {
  const signature = await signer.sign(recoveryBytes(claim))

  return { ...claim, signatures: [{ peerId: signer.peerId, incarnation: NO_INCARNATION, signature }], recovered: true }
}

function signedBytes (domain: Uint8Array, claim: DurableClaim, suffix: Uint8Array): Uint8Array {
  if (claim.hash.length !== HASH_BYTES || claim.root.length !== HASH_BYTES) {
    throw new InvalidCertificateError(
      `a hash of ${claim.hash.length} bytes or a root of ${claim.root.length} can't be claimed`
    )
  }

  const bytes = new Uint8Array(domain.length + 4 * HASH_BYTES + 16 + suffix.length)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  let at = domain.length
  bytes.set(domain)
  bytes.set(idToHash(claim.stream), at)
  at += HASH_BYTES
  bytes.set(idToHash(claim.segment), at)
  at += HASH_BYTES
  writeUint64(view, at, claim.epoch)
  at += 8
  writeUint64(view, at, claim.end)
  at += 8
  bytes.set(claim.hash, at)
  at += HASH_BYTES
  bytes.set(claim.root, at)
  at += HASH_BYTES
  bytes.set(suffix, at)

  return bytes
}

/**
 * Verifies that a majority of a segment's shards signed this certificate, or one of its recovery keys if it is marked
 * as `recovered`. The caller checks that it is about this segment, and that a marked one is that of a recovery's seal.
 *
 * @throws {InvalidCertificateError} if a signature is wrong, duplicated or not from one of the shards, or if there are
 *   too few
 */
export async function verifyCertificate (
  certificate: Certificate,
  { shards, recoveryKeys, number }: Pick<Descriptor, 'shards' | 'recoveryKeys'> & { readonly number?: number },
  verify: VerifySignature
): Promise<void> {
  if (certificate.recovered === true) {
    await verifyRecovered(certificate, recoveryKeys ?? [], verify)
    verify.checkSeal?.(certificate, number)
    return
  }
  await verifyMajority(certificate, shards, incarnation => claimBytes(certificate, incarnation), verify)
}

/**
 * Verifies that a majority of a segment's shards has signed something.
 *
 * @param signedBy - returns the bytes that the shard with an incarnation signs
 * @throws {InvalidCertificateError} as `verifyCertificate`
 */
export async function verifyMajority (
  { segment, signatures }: Pick<Certificate, 'segment' | 'signatures'>,
  shards: Descriptor['shards'],
  signedBy: (incarnation: string) => Uint8Array,
  verify: VerifySignature
): Promise<void> {
  const signers = new Set<string>()

  // do these checks before verifying a signature: an invalid certificate then costs no curve arithmetic
  for (const { peerId, incarnation, signature } of signatures) {
    if (!shards.some(shard => shard.peerId === peerId && shard.incarnation === incarnation)) {
      throw new InvalidCertificateError(`${peerId} (${incarnation}) has no copy of ${segment}`)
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
    throw new InvalidCertificateError(`${signers.size} of ${shards.length} copies are no majority`)
  }

  for (const { peerId, incarnation, signature } of signatures) {
    if (!await verify(peerId, signedBy(incarnation), signature)) {
      throw new InvalidCertificateError(`the signature of ${peerId} is wrong`)
    }
  }
}

async function verifyRecovered (
  certificate: Certificate,
  keys: readonly string[],
  verify: VerifySignature
): Promise<void> {
  const [only, ...more] = certificate.signatures
  if (only?.incarnation !== NO_INCARNATION || only.signature.length !== SIGNATURE_BYTES || more.length > 0) {
    throw new InvalidCertificateError('a recovery must have exactly one signature, without an incarnation')
  }
  if (!keys.includes(only.peerId) && verify.trustedKeys?.includes(only.peerId) !== true) {
    throw new InvalidCertificateError(
      `${only.peerId} has signed a recovery, but isn't a recovery key of segment ${certificate.segment}. If this is a drill, or all recovery keys were lost, pass that key with --trust-key`
    )
  }
  if (!await verify(only.peerId, recoveryBytes(certificate), only.signature)) {
    throw new InvalidCertificateError(`the signature of ${only.peerId} is wrong`)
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
