/**
 * A self-contained proof that blocks are in a stream, at their heights, and on the disks of a majority. It leads from
 * the stream's id (the genesis) along the chain of seals to the segment whose shards signed the receipt, and from the
 * blocks to the receipt's hash or root. Of blocks in between, it contains only the headers. Verifying it needs no
 * cluster, no clock, and no trust in its author.
 */
import { checkNotUndefined } from '../../base/undefined-options.js'
import { InvalidArgumentError, InvalidProofError } from '../../base/errors.js'
import { verifyAnchor } from './anchor.js'
import { trusting, verifyCertificate, verifyMajority } from '../seals/certificate.js'
import { firstSegment, verifySeal, verifySkip } from '../seals/seal-chain.js'
import { acceptedRecoveries } from '../seals/recovery.js'
import { bytesEqual } from '../bytes.js'
import { Survivor } from '../seals/compacted.js'
import { survivorProducerOf } from '../seals/generation.js'
import { decodeGenesis, streamIdOf } from '../seals/genesis.js'
import { haveSigned, partitionClaimBytes } from './partition-link.js'
import { firstSequenceOf } from './proof-blocks.js'
import { VerifiedRecord } from './verified-record.js'
import type { Anchor } from './anchor.js'
import type { Receipt, VerifySignature } from '../seals/certificate.js'
import type { SegmentId, StreamId } from '../ids.js'
import type { Epoch, Height, Timestamp } from '../numbers.js'
import type { PartitionLink } from './partition-link.js'
import type { ProvenRange } from './proof-blocks.js'
import type { CertifiedSeal, DescribedSegment } from '../seals/seal-chain.js'
import type { Content } from '../seals/settings.js'
import type { AcceptedRecoveries, Recovery } from '../seals/recovery.js'

/** If the proof is for the receipt's hash alone, `from` and `to` are both the receipt's end. */
export interface Proof extends ProvenRange, Anchor {
  /** the stream's genesis: its hash is the stream's id */
  readonly genesisBytes: Uint8Array
  /** the seals that lead from segment 0 to the receipt's. They skip segments where `verifySkip` allows it */
  readonly seals: readonly CertifiedSeal[]
  /** signed by a majority of the shards of the segment after the last seal */
  readonly receipt: Receipt
  /** the seal's frame, if the receipt is a recovery's certificate: for blocks that the shards didn't certify */
  readonly recoveryFrame?: Uint8Array
  /**
   * only for a survivor: leads to the descriptor of the compacted stream that names its generation. The rest of the
   * proof is then for the survivor's block in the companion
   */
  readonly compacted?: Pick<Proof, 'genesisBytes' | 'seals'>
  /** only for a partition after the first: ties it to the id of its stream */
  readonly link?: PartitionLink
}

/** What a proof establishes. */
export interface Proven {
  /** with partitions: the id of the one that has the records */
  readonly stream: StreamId
  /**
   * Whether the caller named the stream, and the proof is for it or one of its partitions. If false, the proof is only
   * consistent: anyone can create a cluster of their own, and a proof for a stream of any name.
   */
  readonly isStreamConfirmed: boolean
  /** the name that the stream's creator gave it in the genesis: doesn't prove which stream it is */
  readonly name: string
  /** the type of its records' data, according to its genesis */
  readonly content: Content
  /** the segment whose copies signed, and its number */
  readonly segment: SegmentId
  readonly number: number
  readonly epoch: Epoch
  /** all records below are committed, and `hash` is that of the last of them */
  readonly end: Height
  readonly hash: Uint8Array
  /** peer ids of the copies that signed, out of `shards` */
  readonly signers: readonly string[]
  readonly copies: number
  /** heights of the proven records: `[from, to)` */
  readonly from: Height
  readonly to: Height
  /**
   * the hashes of the records at `from - 1` and at `to - 1`, with 32 bytes each. For a survivor, they are those of the
   * companion
   */
  readonly prevHash: Uint8Array
  readonly lastHash: Uint8Array
  /** the records among the proven ones, except for those that are erased or left out */
  readonly records: readonly VerifiedRecord[]
  /**
   * the heights of the records in the range that are marked as erased. No hash or signature covers that mark, so the
   * proof's author can put it on any record
   */
  readonly erased: readonly Height[]
  /** the heights of the other records in the range whose data the proof's author has left out */
  readonly leftOut: readonly Height[]
  /** the accepted recoveries on which the proof rests, the oldest first */
  readonly recoveries: readonly Recovery[]
  /**
   * only for a survivor: a majority of the stream's copies confirmed the record in the compaction at this time. The
   * segment, the end and the signers are then those of the companion
   */
  readonly compactedAt?: Timestamp
}

export interface VerifyProofOptions extends AcceptedRecoveries {
  /**
   * id of the expected stream, which covers its partitions and survivors, from a source that you trust
   * @default any stream, and `isStreamConfirmed` is false
   */
  readonly stream?: StreamId
  /** peer ids that may sign recoveries although the stream doesn't name them, as in a drill @default none */
  readonly trustKeys?: readonly string[] | undefined
}

/** @throws {InvalidArgumentError} for `stream: undefined`, which would accept a proof of any stream */
export function checkProofOptions (call: string, options: VerifyProofOptions): void {
  checkNotUndefined(call, options, 'stream', 'accept a proof of any stream')
}

/** Returns a verifier for which the keys of these options may sign recoveries, even if the stream doesn't name them. */
export function trustingKeysOf (verify: VerifySignature, options: VerifyProofOptions): VerifySignature {
  return trusting(verify, [options.trustKeys ?? [], options.recoveryKeys ?? []].flat())
}

/**
 * Verifies a proof from the genesis to the last record. Pass the stream's id: without it the result only says that the
 * proof is consistent.
 *
 * @throws {InvalidProofError} {@link InvalidCertificateError} {@link BrokenChainError} {@link InvalidFrameError} {@link
 *   InvalidDescriptorError} naming the invalid part
 * @throws {RecoveryNotAcceptedError} if it is valid, but rests on a recovery whose id wasn't given
 */
export async function verifyProof (
  proof: Proof,
  verifySignature: VerifySignature,
  options: VerifyProofOptions = {}
): Promise<Proven> {
  checkProofOptions('verifyProof', options)
  const { stream } = options
  if (typeof verifySignature !== 'function') {
    throw new InvalidArgumentError(
      'verifyProof: verify is what checks signatures, as verifySignature does, and was not given'
    )
  }
  if (proof.compacted != null) {
    return await verifySurvivor(proof, verifySignature, options)
  }
  const verify = trustingKeysOf(verifySignature, options)
  const { receipt, recoveryFrame } = proof
  const first = firstSegment(proof.genesisBytes)
  const last = await verifySeals(first, proof.seals, verify)
  const { shards, baseHeight } = last.descriptor
  const { settings } = first.descriptor

  if (receipt.stream !== last.stream || receipt.segment !== last.segment) {
    throw new InvalidProofError(`the receipt is of segment ${receipt.segment}, and the seals lead to ${last.segment}`)
  }
  if (receipt.end <= baseHeight) {
    throw new InvalidProofError(`the receipt ends at ${receipt.end}, where its segment begins`)
  }
  if ((receipt.recovered === true) !== (recoveryFrame != null)) {
    throw new InvalidProofError("it must have a recovery's seal if, and only if, a recovery key has signed the receipt")
  }
  const own = recoveryFrame == null ? undefined : { frameBytes: recoveryFrame, certificate: receipt }
  if (own == null) {
    await verifyCertificate(receipt, last.descriptor, verify)
  } else {
    await verifySeal(last, own, verify)
  }
  const { blocks, lastHash, erased, leftOut } = verifyAnchor(proof, proof, receipt, baseHeight)

  const linking = await confirmStream(stream, proof, verify)
  const recoveries = acceptedRecoveries([...linking, ...proof.seals, ...own == null ? [] : [own]], options)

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
    copies: shards.length,
    from: proof.from,
    to: proof.to,
    prevHash: proof.prevHash,
    lastHash,
    records: blocks.map(block => new VerifiedRecord(block, settings.content === 'records', last.stream)),
    erased,
    leftOut,
    recoveries
  }
}

/** Verifies the proof of a companion's block, and that the block is a survivor of the generation that a seal names. */
async function verifySurvivor (
  { compacted: chain, link, ...proof }: Proof,
  verify: VerifySignature,
  options: VerifyProofOptions
): Promise<Proven> {
  const { stream } = options
  const first = firstSegment(chain!.genesisBytes)
  const { compacted } = (await verifySeals(first, chain!.seals, trustingKeysOf(verify, options))).descriptor
  const linking = await confirmStream(stream, { ...chain!, link }, trustingKeysOf(verify, options))
  if (compacted == null) {
    throw new InvalidProofError(`its seals of stream ${first.stream} lead to no compaction`)
  }
  const proven = await verifyProof(proof, verify, { ...options, stream: compacted.companion })
  const [block] = proven.records
  if (
    block == null || proven.to !== proven.from + 1 || block.height <= compacted.planHeight ||
    block.height >= compacted.manifestHeight ||
    !bytesEqual(block.producer, survivorProducerOf(compacted.planHash).producer)
  ) {
    throw new InvalidProofError('it is not for one survivor of the generation that its seals name')
  }
  const { token, height, timestamp, producer, data } = new Survivor(block.data, firstSequenceOf(proof.blocksBytes) - 1)

  return {
    ...proven,
    stream: first.stream,
    isStreamConfirmed: stream != null,
    name: first.descriptor.settings.name,
    content: 'records',
    from: height,
    to: height + 1,
    records: [new VerifiedRecord({ token, height, timestamp, producer, data }, true, first.stream)],
    recoveries: [...acceptedRecoveries([...linking, ...chain!.seals], options), ...proven.recoveries],
    compactedAt: compacted.time
  }
}

/**
 * Checks that a chain, whose seals and receipt are verified, is the expected stream or one of its partitions. Returns
 * the seals of partition 0 on which that rests.
 *
 * @throws {InvalidProofError} and the errors of `verifySeal`
 */
export async function confirmStream (
  expected: StreamId | undefined,
  { genesisBytes, seals, receipt, link }: Pick<Proof, 'genesisBytes' | 'seals' | 'link'> & {
    readonly receipt?: Receipt
  },
  verify: VerifySignature
): Promise<readonly CertifiedSeal[]> {
  const stream = streamIdOf(genesisBytes)
  if (expected == null || expected === stream) {
    return []
  }
  if (decodeGenesis(genesisBytes).partitionOf !== expected) {
    throw new InvalidProofError(`it is of stream ${stream}, not of ${expected}`)
  }
  if (link != null && streamIdOf(link.genesisBytes) === expected) {
    const { segment, descriptor } = await verifySeals(firstSegment(link.genesisBytes), link.seals, verify)
    if (link.signatures.length > 0) {
      const signedBy = (incarnation: string): Uint8Array => partitionClaimBytes(stream, incarnation)
      await verifyMajority({ segment, signatures: link.signatures }, descriptor.shards, signedBy, verify)
      return link.seals
    }
    if (haveSigned(descriptor, [...seals.map(({ certificate }) => certificate), ...receipt == null ? [] : [receipt]])) {
      return link.seals
    }
  }

  throw new InvalidProofError(
    `it is of stream ${stream}, which claims to be a partition of ${expected}, but the copies of that stream haven't confirmed it. If the stream's owner confirms the partition's id, use that one`
  )
}

/** Returns the segment that the seals lead to. One without signatures only names the segment that a skip ends in. */
export async function verifySeals (
  first: DescribedSegment,
  seals: readonly CertifiedSeal[],
  verify: VerifySignature
): Promise<DescribedSegment> {
  let segment = first
  for (let index = 0; index < seals.length; index++) {
    const seal = seals[index]!
    const next = seal.certificate.signatures.length === 0 && index + 1 < seals.length
      ? await verifySkip(segment, seal, seals[++index]!, verify)
      : await verifySeal(segment, seal, verify)
    if (next == null) {
      throw new InvalidProofError(`the seal of segment ${segment.descriptor.number} ends the stream`)
    }
    segment = next
  }

  return segment
}
