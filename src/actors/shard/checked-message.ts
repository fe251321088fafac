import { BlockKind, changesOf, claimBytes, decodeSealFrame, verifyCertificate, verifyVotes } from '../../chain/index.js'
import { InvalidCertificateError } from '../../base/errors.js'
import { withNeed } from '../../base/level.js'
import type { Certificate, Descriptor, Frame, Height, Seal, SegmentId, StreamId } from '../../chain/index.js'
import type { InboundMessage, ShardIndex } from '../../replication/types.js'
import type { CertificateVerifier } from '../ports.js'

export interface CheckContext {
  /** as `SegmentStore.rootBelow`. The signatures of other shards are checked against this shard's own root */
  readonly rootBelow?: (end: Height) => Uint8Array | undefined
  readonly stream: StreamId
  readonly segment: SegmentId
  readonly descriptor: Descriptor
  readonly certificateVerifier: CertificateVerifier
  /** @default any seal that this build knows is accepted */
  readonly catalog?: { readonly level: number }
}

/**
 * Verifies all proofs in another shard's message, which the core relies on. Removes an invalid signature from an
 * answer, and a seal above the cluster's level from an Append. Returns a message without proofs immediately.
 *
 * @throws {InvalidCertificateError} for a certificate that doesn't belong to this segment, or contradicts the known
 *   one, and for a seal with a change that no majority has voted for
 */
export function checkedMessage (
  from: ShardIndex,
  message: InboundMessage,
  context: CheckContext
): InboundMessage | Promise<InboundMessage> {
  if (message.type === 'appendAnswer' && message.proof != null) {
    return checkedAnswer(from, message, context)
  }
  if (message.type !== 'append' && message.type !== 'sealed') {
    return message
  }
  const { certificate } = message
  let seals = NONE
  if (message.type === 'append' && message.frames.some(isSeal)) {
    const [changing, need] = withNeed(() =>
      message.frames.filter(isSeal).flatMap(frame => changingSealIn(frame, context) ?? [])
    )
    if (need != null && need.level > (context.catalog?.level ?? Infinity)) {
      // The seal needs a higher level than this node knows, so only the frames before it are taken. In the catalog,
      // those may raise the level. The master sends the seal again.
      const frames = message.frames.slice(0, message.frames.findIndex(isSeal))
      return checkedMessage(from, { ...message, frames }, context)
    }
    seals = changing
  }
  if (certificate == null && seals.length === 0) {
    return message
  }

  return Promise.all([
    certificate == null ? undefined : checkCertificate(certificate, context),
    ...seals.map(async seal => {
      await verifyVotes(context, seal, context.certificateVerifier.verify).catch((err: Error) => {
        throw new UnvotedSealError(
          `its seal lacks the votes for ${changesOf(context, seal).join(', ')}: ${err.message}`
        )
      })
    })
  ]).then(() => message)
}

/** A master has sent a seal without valid votes, which no correct one does. */
export class UnvotedSealError extends InvalidCertificateError {}

const NONE: readonly Seal[] = []

function isSeal ({ kind }: Frame): boolean {
  return kind === BlockKind.seal
}

function changingSealIn (frame: Frame, context: CheckContext): Seal | undefined {
  try {
    const seal = decodeSealFrame(frame)

    return changesOf(context, seal).length > 0 ? seal : undefined
  } catch {
    return undefined // the core rejects a seal that can't be decoded
  }
}

type AppendAnswer = Extract<InboundMessage, { type: 'appendAnswer' }>

async function checkedAnswer (
  from: ShardIndex,
  message: AppendAnswer,
  { stream, segment, descriptor, certificateVerifier, rootBelow }: CheckContext
): Promise<InboundMessage> {
  const { peerId, incarnation } = descriptor.shards[from]!
  const { end, hash, signature } = message.proof!
  const root = rootBelow?.(end)
  const isGood = root != null &&
    await certificateVerifier.verify(
      peerId,
      claimBytes({ stream, segment, epoch: message.epoch, end, hash, root }, incarnation),
      signature
    )

  return { ...message, proof: isGood ? { end, hash, signature, root } : undefined }
}

/** @throws {InvalidCertificateError} if it doesn't belong to this segment */
export async function checkCertificate (
  certificate: Certificate,
  { stream, segment, descriptor, certificateVerifier }: CheckContext
): Promise<void> {
  if (certificate.segment !== segment || certificate.stream !== stream) {
    throw new InvalidCertificateError(`it is of segment ${certificate.segment}, not of ${segment}`)
  }
  await verifyCertificate(certificate, descriptor, certificateVerifier.verify)
  await certificateVerifier.checkForFork(certificate)
}
