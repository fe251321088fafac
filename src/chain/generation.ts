/**
 * A generation is the result of one compaction: a plan, the survivors and a manifest, in the stream's companion. A seal
 * introduces it with the votes of the shards that have checked it (`docs/reference/formats.md`).
 */
import { BrokenChainError, InvalidDescriptorError } from '../base/errors.js'
import { bytesEqual, concat, fromHex, fromText } from './bytes.js'
import { verifyMajority } from './certificate.js'
import { firstKeptBy } from './descriptor.js'
import { hashToId, idToHash } from './ids.js'
import { Compacted as PbCompacted, CompanionBlock, Plan as PbPlan } from './pb/descriptor.pb.js'
import { MANIFEST_PARTS_MAX } from './pb/options.pb.js'
import { compactorProducerId } from './producer.js'
import { sha256 } from './sha256.js'
import type { ShardSignature, VerifySignature } from './certificate.js'
import type { Compacted, Descriptor, FirstKept } from './descriptor.js'
import type { SegmentId, StreamId } from './ids.js'
import type { Height, Timestamp } from './numbers.js'
import type { Manifest, ManifestPart, Plan } from './pb/descriptor.pb.js'
import type { Seal } from './seal.js'

export { MANIFEST_PARTS_MAX }
export type { Manifest as GenerationManifest, ManifestPart, Plan as CompactionPlan }

const DOMAIN = fromText('catenary/compacted/1')
/** most bytes of the frames of a part, which a reader keeps in memory until it has verified them */
export const PART_BYTES_MAX = 17 * 1024 * 1024

/** The segment whose seal may introduce a generation. */
interface Sealed {
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly descriptor: Descriptor
}

/** What the shards vote for. */
export interface CheckedGeneration {
  readonly horizon: FirstKept
  readonly compacted: Omit<Compacted, 'time'>
}

/** A generation that a majority has voted for. */
export interface VotedGeneration extends CheckedGeneration {
  readonly votes: readonly ShardSignature[]
}

/** Encodes a plan or a manifest. */
export function encodeCompanionBlock (block: CompanionBlock): Uint8Array {
  return CompanionBlock.encode(block)
}

/** @throws {BrokenChainError} if the data is neither a plan nor a manifest, or has parts that are out of order */
export function decodeCompanionBlock (data: Uint8Array, height: Height): { plan?: Plan, manifest?: Manifest } {
  let block: { plan?: Plan, manifest?: Manifest }
  try {
    block = CompanionBlock.decode(Uint8Array.from(data))
  } catch (err) {
    throw new BrokenChainError(`neither a plan nor a manifest: ${(err as Error).message}`, height)
  }
  const parts = block.manifest?.parts ?? []
  if (
    parts.some(({ lastHeight, end }, index) =>
      end > height || (index > 0 && (lastHeight <= parts[index - 1]!.lastHeight || end <= parts[index - 1]!.end))
    )
  ) {
    throw new BrokenChainError('the parts of the manifest are out of order', height)
  }

  return block
}

/** Returns the producer of the survivors that follow the plan with this hash. */
export function survivorProducerOf (planHash: Uint8Array): { producerName: string, producer: Uint8Array } {
  const producerName = hashToId(planHash)

  return { producerName, producer: compactorProducerId(producerName) }
}

/** Returns the fields with which a plan names the state of the stream that it starts from. */
export function baseOfPlan (
  { firstKept, compacted, lastRecovery }: Descriptor
): Pick<Plan, 'baseNumber' | 'baseManifest' | 'gaps'> {
  return { baseNumber: firstKept?.number ?? 0, baseManifest: compacted?.manifestHash, gaps: lastRecovery?.gaps ?? 0 }
}

/** Returns true if no compaction, trim or recovery has changed the stream since a plan was made. */
export function isPlanFor (plan: Plan, descriptor: Descriptor): boolean {
  return bytesEqual(PbPlan.encode(plan), PbPlan.encode({ ...plan, ...baseOfPlan(descriptor) }))
}

/** Returns the bytes that a shard signs to vote for replacing the stream's present state by a generation. */
export function voteBytes (
  { stream, descriptor }: Omit<Sealed, 'segment'>,
  { horizon, compacted }: CheckedGeneration,
  incarnation: string
): Uint8Array {
  const change = PbPlan.encode({ ...baseOfPlan(descriptor), horizon, dropBelow: 0, expiredBefore: 0 })

  return concat([
    DOMAIN,
    idToHash(stream),
    sha256(change),
    sha256(PbCompacted.encode({ ...compacted, time: 0 })),
    fromHex(incarnation)
  ])
}

/** Returns the generation that a seal introduces; undefined if the successor has the same one, or none. */
export function newGenerationOf (
  { segment, descriptor }: Omit<Sealed, 'stream'>,
  { successor, votes = [] }: Pick<Seal, 'successor' | 'votes'>
): (VotedGeneration & { readonly compacted: Compacted }) | undefined {
  const { compacted, firstKept: horizon } = successor ?? {}
  if (compacted == null || horizon == null) {
    return undefined
  }
  const kept = firstKeptBy(descriptor, segment)
  const isSame = descriptor.compacted != null &&
    bytesEqual(PbCompacted.encode(descriptor.compacted), PbCompacted.encode(compacted)) &&
    kept?.number === horizon.number && kept.id === horizon.id && kept.height === horizon.height

  return isSame ? undefined : { horizon, compacted, votes }
}

/** Checks the rule for seals, except for the signatures. @throws {InvalidDescriptorError} */
export function checkGeneration (sealed: Omit<Sealed, 'stream'>, seal: Seal, time: Timestamp): void {
  const generation = newGenerationOf(sealed, seal)
  if ((generation == null) !== (seal.votes == null)) {
    throw new InvalidDescriptorError('a seal has votes if, and only if, it changes the generation or its horizon')
  }
  if (generation != null && generation.compacted.time !== time) {
    throw new InvalidDescriptorError(`the generation has the time ${generation.compacted.time}, and its seal ${time}`)
  }
}

/** Verifies that a majority of a segment's shards has voted for a generation. @throws {InvalidCertificateError} */
export async function verifyVotes (
  sealed: Sealed,
  generation: VotedGeneration,
  verify: VerifySignature
): Promise<void> {
  await verifyMajority(
    { segment: sealed.segment, signatures: generation.votes },
    sealed.descriptor.shards,
    incarnation => voteBytes(sealed, generation, incarnation),
    verify
  )
}
