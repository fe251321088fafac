/**
 * A generation is the result of one compaction: a plan, the survivors and a manifest, in the stream's companion. A seal
 * introduces it with the votes of the shards that have checked it (`docs/reference/formats.md`).
 */
import { LARGE_FRAME_BYTES_MAX } from '../frames/frame-layout.js'
import { BrokenChainError, InvalidDescriptorError } from '../../base/errors.js'
import { bytesEqual, concat } from '../bytes.js'
import { firstKeptBy } from './descriptor.js'
import { hashToId } from '../ids.js'
import {
  Compacted as PbCompacted,
  CompanionBlock,
  FirstKept as PbFirstKept,
  Plan as PbPlan
} from '../pb/descriptor.pb.js'
import { MANIFEST_PARTS_MAX } from '../pb/options.pb.js'
import { compactorProducerId } from '../producer.js'
import type { Compacted, Descriptor, FirstKept } from './descriptor.js'
import type { SegmentId } from '../ids.js'
import type { Height, Timestamp } from '../numbers.js'
import type { Manifest, ManifestPart, Plan } from '../pb/descriptor.pb.js'
import type { Seal } from './seal.js'

export { MANIFEST_PARTS_MAX }
export type { Manifest as GenerationManifest, ManifestPart, Plan as CompactionPlan }

/** most bytes of the frames of a part, which a reader keeps in memory until it has verified them */
export const PART_BYTES_MAX = 16 * 1024 * 1024 + LARGE_FRAME_BYTES_MAX

/** The segment whose seal may introduce a generation. */
interface Sealed {
  readonly segment: SegmentId
  readonly descriptor: Descriptor
}

/** What the shards vote for. */
export interface CheckedGeneration {
  readonly horizon: FirstKept
  readonly compacted: Omit<Compacted, 'time'>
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

/** Returns true if two generations differ at most in their time. */
export function isSameGeneration (a: CheckedGeneration, b: CheckedGeneration): boolean {
  const encoded = ({ horizon, compacted }: CheckedGeneration): Uint8Array =>
    concat([PbFirstKept.encode(horizon), PbCompacted.encode({ ...compacted, time: 0 })])

  return bytesEqual(encoded(a), encoded(b))
}

/** Returns the generation that a seal introduces; undefined if the successor has the same one, or none. */
export function newGenerationOf (
  { segment, descriptor }: Sealed,
  { successor }: Pick<Seal, 'successor'>
): (CheckedGeneration & { readonly compacted: Compacted }) | undefined {
  const { compacted, firstKept: horizon } = successor ?? {}
  if (compacted == null || horizon == null) {
    return undefined
  }
  const before = descriptor.compacted
  const isSame = before?.time === compacted.time &&
    isSameGeneration({ horizon: firstKeptBy(descriptor, segment)!, compacted: before }, { horizon, compacted })

  return isSame ? undefined : { horizon, compacted }
}

/** Checks the rule for seals, except for the votes. @throws {InvalidDescriptorError} */
export function checkGeneration (sealed: Sealed, seal: Seal, time: Timestamp): void {
  const generation = newGenerationOf(sealed, seal)
  if (generation != null && seal.recovery != null) {
    throw new InvalidDescriptorError("a recovery has no votes, so it can't change the generation or its horizon")
  }
  if (generation != null && generation.compacted.time !== time) {
    throw new InvalidDescriptorError(`the generation has the time ${generation.compacted.time}, and its seal ${time}`)
  }
}
