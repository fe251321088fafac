/** Verifies the authorization to open a segment: a genesis, or the certified seal of the previous segment. */
import {
  BlockKind,
  checkCertifiedFrame,
  decodeGenesis,
  decodeSealFrame,
  hashToId,
  parseFrame,
  soleFrame,
  streamIdOf,
  verifySeal
} from '../../chain/index.js'
import {
  BrokenChainError,
  InvalidCertificateError,
  InvalidDescriptorError,
  UnknownSegmentError
} from '../../base/errors.js'
import { verifyProducers } from '../../protocols/open/producers.js'
import type { Certificate, DescribedSegment, Descriptor, Frame, SegmentId, StreamId } from '../../chain/index.js'
import type { OpenProof, OpenRequest } from '../../protocols/open/service.js'
import type { SegmentHeader, ReadableStore } from '../../storage/segment-store.js'
import type { CertificateVerifier } from '../ports.js'

export interface OpenProofContext {
  readonly certificateVerifier: CertificateVerifier
  /** the segment is sealed and has a successor, so its producers aren't needed @default false */
  readonly isOld?: boolean
  /** returns the descriptor of a segment that this node knows */
  readonly descriptorOf: (segment: SegmentId) => Promise<Descriptor | undefined>
  /**
   * Returns the segment that certified seals lead to from the stream's genesis. @throws {StreamUnavailableError} if no
   * reachable node has them @default not available
   */
  readonly provenAt?: (stream: StreamId, number: number) => Promise<Pick<DescribedSegment, 'segment' | 'descriptor'>>
}

/**
 * Verifies everything in a request to open a segment, from the seal's frame to the last signature. The previous
 * segment's descriptor is never taken from the sender, who could otherwise name shards with its own keys and sign for
 * them.
 *
 * @throws {InvalidDescriptorError} {@link BrokenChainError} {@link InvalidCertificateError} naming the invalid part
 */
export async function verifyOpenProof (request: OpenRequest, context: OpenProofContext): Promise<SegmentHeader> {
  const { genesisBytes } = request.openProof

  return genesisBytes == null ? await verifySealed(request, context) : verifyGenesis(request.segment, genesisBytes)
}

function verifyGenesis (segment: SegmentId, genesisBytes: Uint8Array): SegmentHeader {
  const stream = streamIdOf(genesisBytes)
  if (stream !== segment) {
    throw new InvalidDescriptorError(`the genesis is that of ${stream}, not of ${segment}`)
  }
  const { descriptor, descriptorBytes } = decodeGenesis(genesisBytes)

  return { stream, segment, descriptor, descriptorBytes }
}

async function verifySealed (
  request: OpenRequest,
  { certificateVerifier, descriptorOf, provenAt, isOld }: OpenProofContext
): Promise<SegmentHeader> {
  const { segment, openProof: { sealFrame, certificate } } = request
  if (sealFrame == null || certificate == null) {
    throw new InvalidCertificateError(`segment ${segment} can't be opened without a certified seal`)
  }

  const before = await descriptorOf(certificate.segment) ?? await provenBefore(sealFrame, certificate, provenAt)
  const sealed = { stream: certificate.stream, segment: certificate.segment, descriptor: before }
  if ((before.streamId ?? certificate.segment) !== certificate.stream) {
    throw new InvalidCertificateError(
      `segment ${certificate.segment} is of stream ${
        before.streamId ?? certificate.segment
      }, not of ${certificate.stream}`
    )
  }
  const next = await verifySeal(sealed, { frameBytes: sealFrame, certificate }, certificateVerifier.verify)
  await certificateVerifier.checkForFork(certificate)
  if (next == null) {
    throw new InvalidDescriptorError('the seal has no successor')
  }
  if (next.segment !== segment) {
    throw new BrokenChainError(`the seal opens ${next.segment}, not ${segment}`, certificate.end)
  }
  verifyProducers(request.openProof, isOld)

  return next
}

/** Returns the proven descriptor of the previous segment. Only its number is taken from the sender's seal. */
async function provenBefore (
  sealFrame: Uint8Array,
  certificate: Certificate,
  provenAt: OpenProofContext['provenAt']
): Promise<Descriptor> {
  const { stream, segment } = certificate
  if (provenAt == null) {
    throw new UnknownSegmentError(segment)
  }
  const frame = soleFrame(sealFrame, BlockKind.seal)
  checkCertifiedFrame(frame, certificate) // before other nodes are asked for the history
  const { successor } = decodeSealFrame(frame)
  if (successor == null || successor.number === 0) {
    throw new InvalidDescriptorError('the seal has no successor')
  }
  const number = successor.number - 1
  const proven = await provenAt(stream, number)
  if (proven.segment !== segment) {
    throw new InvalidCertificateError(
      `segment ${number} of stream ${stream} is ${proven.segment}, not ${segment}`
    )
  }

  return proven.descriptor
}

/**
 * Creates the open proof of a sealed segment's successor.
 *
 * @param openProof - the open proof of the sealed segment itself
 */
export async function successorOpenProof (
  store: ReadableStore,
  openProof: OpenProof,
  certificate: NonNullable<OpenProof['certificate']>
): Promise<{ segment: SegmentId, openProof: OpenProof, successor: Descriptor } | undefined> {
  let sealFrame: Frame | undefined
  let { lastData, lastDataSegment } = openProof
  const producersFrames: Uint8Array[] = []

  for await (const frame of framesBackwards(store)) {
    if (frame.kind === BlockKind.seal) {
      sealFrame = frame
    } else if (frame.kind === BlockKind.producers) {
      producersFrames.unshift(Uint8Array.from(frame.bytes))
    } else if (frame.kind === BlockKind.data) {
      lastData = Uint8Array.from(frame.lastHash)
      lastDataSegment = store.header.segment
      break
    }
  }
  if (sealFrame == null) {
    return undefined
  }

  const { successor } = decodeSealFrame(sealFrame)
  if (successor == null) {
    return undefined
  }

  return {
    segment: hashToId(sealFrame.lastHash),
    successor,
    openProof: { sealFrame: Uint8Array.from(sealFrame.bytes), certificate, producersFrames, lastData, lastDataSegment }
  }
}

/** Returns the segment that the seal at the end of a log names, whether the seal is committed or not. */
export async function successorOf (
  store: ReadableStore
): Promise<{ readonly segment: SegmentId, readonly descriptor: Descriptor } | undefined> {
  for await (const frame of framesBackwards(store)) {
    const descriptor = frame.kind === BlockKind.seal ? decodeSealFrame(frame).successor : undefined
    return descriptor == null ? undefined : { segment: hashToId(frame.lastHash), descriptor }
  }

  return undefined
}

async function* framesBackwards (store: ReadableStore): AsyncGenerator<Frame> {
  let height = store.end

  while (height > store.header.descriptor.baseHeight) {
    const place = store.frameAt(height - 1)
    if (place == null) {
      return
    }
    await store.load(place.height, place.end, place.length)
    const [bytes] = store.read(place.height, place.end, place.length)
    yield parseFrame(bytes!)
    height = place.height
  }
}
