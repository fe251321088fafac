/**
 * The chain of seals: a genesis names the shards of segment 0, their certificate proves its seal, the seal names the
 * shards of segment 1, and so on. The stream's id alone therefore determines whose signatures count in each segment.
 */
import {
  BrokenChainError,
  InvalidArgumentError,
  InvalidCertificateError,
  InvalidDescriptorError
} from '../base/errors.js'
import { bytesEqual } from './bytes.js'
import { verifyCertificate } from './certificate.js'
import { majority } from './descriptor.js'
import { BlockKind } from './frame.js'
import { verifyFrame } from './frame-chain.js'
import { parseFrame } from './frame-parser.js'
import { decodeGenesis, streamIdOf } from './genesis.js'
import { hashToId, isHashId } from './ids.js'
import { decodeSeal } from './seal.js'
import type { Certificate, VerifySignature } from './certificate.js'
import type { Descriptor } from './descriptor.js'
import type { Frame } from './frame.js'
import type { SegmentId, StreamId } from './ids.js'
import type { Seal } from './seal.js'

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
 * Verifies that this frame seals `before`, and that a majority of its shards signed that. Returns the segment that the
 * seal names; undefined if it ends the stream.
 *
 * @throws {InvalidFrameError} {@link BrokenChainError} {@link InvalidCertificateError} {@link InvalidDescriptorError}
 *   naming the invalid part
 */
export async function verifySeal (
  before: Omit<DescribedSegment, 'descriptorBytes'>,
  { frameBytes, certificate }: CertifiedSeal,
  verify: VerifySignature
): Promise<DescribedSegment | undefined> {
  const frame = soleFrame(frameBytes, BlockKind.seal)
  const { seal, segment } = readSealFrame(before, frame)
  await verifySealCertificate(before, frame, certificate, verify)

  return seal.successor == null || seal.successorBytes == null
    ? undefined
    : { stream: before.stream, segment, descriptor: seal.successor, descriptorBytes: seal.successorBytes }
}

/**
 * Returns true if a majority of a known segment's shards has signed this certificate of a later one. An honest shard is
 * then among the signers, and it opens only segments of its stream's chain, so the seals in between need no check.
 */
export function allowsSkip ({ shards }: Descriptor, { signatures }: Certificate): boolean {
  const signers = shards.filter(shard => signatures.some(({ peerId }) => peerId === shard.peerId))

  return signers.length >= majority(shards.length)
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
  if (!allowsSkip(known.descriptor, seal.certificate)) {
    throw new InvalidCertificateError(
      `no majority of the shards of segment ${number} has signed the seal of segment ${sealed.descriptor.number}`
    )
  }

  return await verifySeal(sealed, seal, verify)
}

/**
 * Verifies that the certificate is for this seal, and that a majority of the sealed segment's shards signed it.
 *
 * @throws {InvalidCertificateError} naming the invalid part
 */
export async function verifySealCertificate (
  sealed: Pick<DescribedSegment, 'stream' | 'segment' | 'descriptor'>,
  frame: Frame,
  certificate: Certificate,
  verify: VerifySignature
): Promise<void> {
  if (certificate.stream !== sealed.stream || certificate.segment !== sealed.segment) {
    throw new InvalidCertificateError(`it is of segment ${certificate.segment}, not of ${sealed.segment}`)
  }
  checkCertifiedFrame(frame, certificate)
  await verifyCertificate(certificate, sealed.descriptor.shards, verify)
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
  const { successor, successorBytes } = decodeSeal([...frame.data()][0] as Uint8Array)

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

  const seal = decodeSeal([...frame.data()][0] as Uint8Array)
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
  if (successor != null && successor.baseHeight !== frame.end) {
    throw new InvalidDescriptorError(`the successor starts at ${successor.baseHeight}, not at ${frame.end}`)
  }

  return { seal, segment: hashToId(frame.lastHash) }
}
