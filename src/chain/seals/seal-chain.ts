/**
 * The chain of seals: a genesis names the shards of segment 0, their certificate proves its seal, the seal names the
 * shards of segment 1, and so on. The stream's id alone therefore determines whose signatures count in each segment.
 */
import {
  BrokenChainError,
  InvalidArgumentError,
  InvalidCertificateError,
  InvalidDescriptorError,
  UpgradeNeededError
} from '../../base/errors.js'
import { bytesEqual } from '../bytes.js'
import { verifyCertificate } from './certificate.js'
import { haveSameLastRecovery, majority } from './descriptor.js'
import { BlockKind } from '../frames/frame.js'
import { verifyFrame } from '../frames/frame-chain.js'
import { parseFrame } from '../frames/frame-parser.js'
import { decodeGenesis, streamIdOf } from './genesis.js'
import { hashToId, isHashId } from '../ids.js'
import { decodeSealFrame } from './seal.js'
import { verifyVotes } from './seal-change.js'
import { checkGeneration } from './generation.js'
import { withNeed } from '../../base/level.js'
import type { Certificate, VerifySignature } from './certificate.js'
import type { Descriptor } from './descriptor.js'
import type { Frame } from '../frames/frame.js'
import type { SegmentId, StreamId } from '../ids.js'
import type { Seal } from './seal.js'
import type { LevelNeed } from '../../base/level.js'

/** A segment with its descriptor. */
export interface DescribedSegment {
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly descriptor: Descriptor
  readonly descriptorBytes: Uint8Array
}

/**
 * A segment that is known to be in the stream's chain. A peer that presents a different segment with the same number
 * presents a different history.
 */
export interface Checkpoint {
  readonly number: number
  readonly segment: SegmentId
}

/** Reads a checkpoint from JSON. @param where - prefix of the error message @throws {InvalidArgumentError} */
export function readCheckpoint (value: unknown, where: string): Checkpoint {
  const { number, segment } = (value ?? {}) as { readonly number?: unknown, readonly segment?: unknown }
  if (!Number.isSafeInteger(number) || (number as number) < 1 || typeof segment !== 'string' || !isHashId(segment)) {
    throw new InvalidArgumentError(`${where}: ${JSON.stringify(value)} has no number from 1 on, or no segment's id`)
  }

  return { number: number as number, segment }
}

/** The frame that seals a segment, and the proof that it is committed. */
export interface CertifiedSeal {
  readonly frameBytes: Uint8Array
  readonly certificate: Certificate
}

/** Returns segment 0 of the stream that begins with this genesis. @throws {InvalidDescriptorError} */
export function firstSegment (genesisBytes: Uint8Array): DescribedSegment {
  const { descriptor, descriptorBytes } = decodeGenesis(genesisBytes)
  const stream = streamIdOf(genesisBytes)

  return { stream, segment: stream, descriptor, descriptorBytes }
}

/**
 * Verifies that this frame seals `before`, and that a majority of its shards or a recovery key signed that, and
 * that a majority voted for what it changes. Returns the segment that the seal names; undefined if it ends the stream.
 *
 * @throws {InvalidFrameError} {@link BrokenChainError} {@link InvalidCertificateError} {@link InvalidDescriptorError}
 *   naming the invalid part
 * @throws {UpgradeNeededError} if the seal is certified, and has something that this version doesn't know
 */
export async function verifySeal (
  before: Omit<DescribedSegment, 'descriptorBytes'>,
  { frameBytes, certificate }: CertifiedSeal,
  verify: VerifySignature
): Promise<DescribedSegment | undefined> {
  const frame = soleFrame(frameBytes, BlockKind.seal)
  let read: [ReturnType<typeof readSealFrame>, LevelNeed | undefined]
  try {
    read = withNeed(() => readSealFrame(before, frame))
  } catch (err) {
    if (err instanceof UpgradeNeededError) {
      await verifySealCertificate(before, frame, certificate, verify) // anyone could have made up the seal
    }
    throw err
  }
  const [{ seal, segment }, need] = read
  await verifySealCertificate(before, frame, certificate, verify, need?.level)
  await verifyRecovery(before, seal, certificate, verify)
  await verifyVotes(before, seal, verify)

  return seal.successor == null || seal.successorBytes == null
    ? undefined
    : { stream: before.stream, segment, descriptor: seal.successor, descriptorBytes: seal.successorBytes }
}

/**
 * Returns true if a majority of a known segment's shards has signed this certificate of a later one. An honest shard is
 * then among the signers, and it opens only segments of its stream's chain, so the seals in between need no check.
 * A skip never crosses a recovery, so that no proof hides one.
 */
export function allowsSkip (known: Descriptor, later: Descriptor, { signatures, recovered }: Certificate): boolean {
  const signers = known.shards.filter(shard => signatures.some(({ peerId }) => peerId === shard.peerId))

  return signers.length >= majority(known.shards.length) && recovered !== true && haveSameLastRecovery(known, later)
}

/**
 * Like `verifySeal`, for the seal of any later segment than `known` that {@link allowsSkip}. The light clients of
 * Tendermint skip headers by the same rule.
 *
 * @param previous - the seal before `seal`. Its hash is the sealed segment's id, so its signatures aren't needed
 * @throws as `verifySeal`
 */
export async function verifySkip (
  known: Omit<DescribedSegment, 'descriptorBytes'>,
  previous: CertifiedSeal,
  seal: CertifiedSeal,
  verify: VerifySignature
): Promise<DescribedSegment | undefined> {
  const { number } = known.descriptor
  const sealed = namedBySeal(known.stream, previous.frameBytes)
  checkCertifiedFrame(parseFrame(previous.frameBytes), previous.certificate)
  if (sealed?.descriptor.streamId !== known.stream || sealed.descriptor.number <= number) {
    throw new InvalidDescriptorError(`a skip from segment ${number} doesn't lead to a later segment of ${known.stream}`)
  }
  if (!haveSameLastRecovery(known.descriptor, sealed.descriptor)) {
    throw new InvalidDescriptorError(`a skip from segment ${number} to ${sealed.descriptor.number} hides a recovery`)
  }
  if (!allowsSkip(known.descriptor, sealed.descriptor, seal.certificate)) {
    throw new InvalidCertificateError(
      `no majority of the copies of segment ${number} has signed the seal of segment ${sealed.descriptor.number}`
    )
  }

  return await verifySeal(sealed, seal, verify)
}

/**
 * Verifies that the certificate is for this seal, and that a majority of the sealed segment's shards signed it.
 *
 * @throws {InvalidCertificateError} naming the invalid part
 */
async function verifySealCertificate (
  sealed: Pick<DescribedSegment, 'stream' | 'segment' | 'descriptor'>,
  frame: Frame,
  certificate: Certificate,
  verify: VerifySignature,
  level?: number
): Promise<void> {
  if (certificate.stream !== sealed.stream || certificate.segment !== sealed.segment) {
    throw new InvalidCertificateError(`it is of segment ${certificate.segment}, not of ${sealed.segment}`)
  }
  checkCertifiedFrame(frame, certificate)
  await verifyCertificate(certificate, sealed.descriptor, verify)
  verify.checkSeal?.(certificate, sealed.descriptor.number, level)
}

/** Verifies that a seal is a recovery if, and only if, its certificate says so, and the shards' receipt in it. */
async function verifyRecovery (
  { stream, segment, descriptor }: Omit<DescribedSegment, 'descriptorBytes'>,
  { recovery }: Seal,
  { recovered, signatures }: Certificate,
  verify: VerifySignature
): Promise<void> {
  if (recovery?.signer !== (recovered === true ? signatures[0]!.peerId : undefined)) {
    throw new InvalidCertificateError(
      recovery == null
        ? 'a recovery key has signed a seal that is not a recovery'
        : `the recovery is not signed by ${recovery.signer}, which its seal names`
    )
  }
  if (recovery?.receipt == null) {
    return
  }

  const { receipt, cut } = recovery
  if (receipt.stream !== stream || receipt.segment !== segment || receipt.recovered === true) {
    throw new InvalidCertificateError(`the recovery's receipt is not from the copies of segment ${segment}`)
  }
  if (receipt.end > cut || receipt.end <= descriptor.baseHeight) {
    throw new InvalidCertificateError(
      `the recovery's receipt ends at ${receipt.end}, and its segment has the heights from ${descriptor.baseHeight} to the cut at ${cut}`
    )
  }
  await verifyCertificate(receipt, descriptor, verify)
}

/**
 * Checks that a certificate names the end of this seal. It doesn't verify the signatures.
 *
 * @throws {InvalidCertificateError} if it names another position
 */
export function checkCertifiedFrame (frame: Frame, certificate: Certificate): void {
  if (certificate.end !== frame.end || !bytesEqual(certificate.hash, frame.lastHash)) {
    throw new InvalidCertificateError(`it speaks of height ${certificate.end}, not of the seal at ${frame.height}`)
  }
}

/**
 * Returns the segment that a seal's frame names, without checking signatures: for a seal whose hash is known. Undefined
 * if it ends the stream.
 */
export function namedBySeal (stream: StreamId, frameBytes: Uint8Array): DescribedSegment | undefined {
  const frame = soleFrame(frameBytes, BlockKind.seal)
  const { successor, successorBytes } = decodeSealFrame(frame)

  return successor == null || successorBytes == null
    ? undefined
    : { stream, segment: hashToId(frame.lastHash), descriptor: successor, descriptorBytes: successorBytes }
}

/** Returns the only frame in `bytes`, with its chain verified. @throws {InvalidFrameError} {@link BrokenChainError} */
export function soleFrame (bytes: Uint8Array, kind: BlockKind): Frame {
  const frame = parseFrame(bytes)
  if (frame.kind !== kind || frame.length !== bytes.length) {
    throw new BrokenChainError(
      `expected a frame of kind ${BlockKind[kind]} alone, not ${BlockKind[frame.kind]} in ${bytes.length} bytes`,
      frame.height
    )
  }
  if (!verifyFrame(frame)) {
    throw new BrokenChainError('the hashes do not end in lastHash', frame.height)
  }

  return frame
}

/**
 * Decodes a seal's frame, and checks that it can be the seal of this segment. @throws {InvalidDescriptorError} {@link
 * BrokenChainError}
 */
export function readSealFrame (
  { stream, segment, descriptor }: Omit<DescribedSegment, 'descriptorBytes'>,
  frame: Frame
): { seal: Seal, segment: SegmentId } {
  if (frame.height < descriptor.baseHeight) {
    throw new BrokenChainError(`the seal is below its segment, which begins at ${descriptor.baseHeight}`, frame.height)
  }

  const seal = decodeSealFrame(frame)
  const { successor } = seal
  if (
    successor != null &&
    (successor.streamId !== stream || successor.predecessor !== segment || successor.number !== descriptor.number + 1)
  ) {
    throw new InvalidDescriptorError(
      `the seal's successor follows on segment ${successor.predecessor} of ${successor.streamId}, not on ${segment}`
    )
  }
  const kept = [descriptor.firstKept?.number ?? 0, successor?.firstKept?.number ?? 0] as const
  if (successor != null && kept[1] < kept[0]) {
    throw new InvalidDescriptorError(
      `the seal keeps the stream from segment ${kept[1]} on, which was trimmed to ${kept[0]}`
    )
  }
  if (successor != null) {
    checkGap(descriptor, frame, successor, seal.recovery)
  }
  checkGeneration({ segment, descriptor }, seal, frame.timestamp)

  return { seal, segment: hashToId(frame.lastHash) }
}

/** Checks that a recovery leaves a gap in the heights and records it, and that any other seal does neither. */
function checkGap (sealed: Descriptor, frame: Frame, successor: Descriptor, recovery: Seal['recovery']): void {
  const gap = successor.baseHeight - frame.end
  if (recovery == null) {
    if (gap !== 0) {
      throw new InvalidDescriptorError(`the successor starts at ${successor.baseHeight}, not at ${frame.end}`)
    }
    if (!haveSameLastRecovery(sealed, successor)) {
      throw new InvalidDescriptorError('the seal changes the last recovery, but is not a recovery')
    }
    return
  }

  if (recovery.cut < sealed.baseHeight || recovery.cut > frame.height) {
    throw new InvalidDescriptorError(`the recovery's cut at ${recovery.cut} is outside its segment`)
  }
  const { lastRecovery } = successor
  if (
    gap < 1 || lastRecovery?.number !== successor.number || lastRecovery.gaps !== (sealed.lastRecovery?.gaps ?? 0) + gap
  ) {
    throw new InvalidDescriptorError(
      `the recovery ends at ${frame.end}, and its successor at ${successor.baseHeight} doesn't record a gap of that size`
    )
  }
}
