import { decodeCertificate, encodeCertificate, FRAME_BYTES_MAX, idToHash, parseFrame } from '../../chain/index.js'
import { ProtocolError } from '../../base/errors.js'
import { isTraceparent } from '../../base/tracer.js'
import { bytesField } from '../wire/channel.js'
import { encodeError } from '../wire/errors.js'
import { decodeWith, hashField, idField, integerField, millisecondsField, NOTHING } from '../wire/fields.js'
import { AppendAnswer as PbAnswer, AppendRequest as PbRequest } from './append.pb.js'
import { PLACES_MAX, PRODUCER_NAME_MAX, STORED_SALTS_BYTES_MAX } from './service.js'
import type { StoredSalts } from '../../chain/index.js'
import type { Ack } from '../../replication/types.js'
import type { AppendPlace as PbPlace } from './append.pb.js'
import type { AppendAck, AppendPlace, AppendRequest } from './service.js'

export const APPEND_PROTOCOL = '/catenary/append/1'
/** a frame and the request's other fields, the longest of which is the name */
export const APPEND_REQUEST_BYTES_MAX = FRAME_BYTES_MAX + 4096
export const APPEND_ANSWER_BYTES_MAX = 16 * 1024 + 2 * STORED_SALTS_BYTES_MAX
/** number of the field `frame` */
const FRAME_FIELD = 14

const ACKS: readonly Ack[] = ['none', 'master', 'quorum', 'all']

/** Encodes the request as pieces, without copying the frame's bytes. */
export function encodeAppendRequest (id: number, request: AppendRequest): [Uint8Array, Uint8Array, Uint8Array] {
  const { frame, expectTail } = request
  const head = PbRequest.encode({
    id: BigInt(id),
    streamId: idToHash(request.stream),
    ack: ACKS.indexOf(request.ack),
    follows: BigInt(request.follows),
    producerName: request.producerName,
    expectTail: expectTail == null || expectTail === 'empty' ? NOTHING : expectTail,
    expectEmpty: expectTail === 'empty',
    ackTimeoutMs: request.ackTimeoutMs,
    proof: request.proof === true,
    traceparent: request.traceparent ?? ''
  })

  return [head, bytesField(FRAME_FIELD, frame.length), frame.bytes]
}

/** `frame` aliases `bytes`. @throws {ProtocolError} {@link InvalidFrameError} */
export function decodeAppendRequest (bytes: Uint8Array): { id: number, request: AppendRequest } {
  const pb = decodeWith('An append request', () => PbRequest.decode(bytes))
  const ack = ACKS[pb.ack]
  if (ack == null) {
    throw new ProtocolError(`Unknown ack ${pb.ack}`)
  }
  if (pb.producerName.length > PRODUCER_NAME_MAX) {
    throw new ProtocolError(
      `A producer's name of ${pb.producerName.length} characters is over the limit of ${PRODUCER_NAME_MAX}`
    )
  }
  const frame = parseFrame(pb.frame)
  if (frame.length !== pb.frame.length) {
    throw new ProtocolError(`${pb.frame.length - frame.length} unexpected bytes after the frame`)
  }

  return {
    id: integerField(pb.id, 'request id'),
    request: {
      stream: idField(pb.streamId, 'stream id'),
      frame,
      ack,
      follows: integerField(pb.follows, 'follows'),
      producerName: pb.producerName,
      expectTail: pb.expectEmpty
        ? 'empty'
        : pb.expectTail.length === 0
        ? undefined
        : hashField(pb.expectTail, 'expectTail'),
      ackTimeoutMs: millisecondsField(pb.ackTimeoutMs, 'ackTimeoutMs'),
      proof: pb.proof,
      // ignore an invalid one
      traceparent: isTraceparent(pb.traceparent) ? pb.traceparent : undefined
    }
  }
}

export interface AppendAnswer {
  /** 0: the message only grants credit */
  readonly id: number
  readonly ack?: AppendAck
  readonly failure?: unknown
  readonly credit: number
}

export function encodeAppendAnswer ({ id, ack, failure, credit }: AppendAnswer): Uint8Array {
  return PbAnswer.encode({
    id: BigInt(id),
    segmentId: ack == null ? NOTHING : idToHash(ack.segment),
    height: BigInt(ack?.height ?? 0),
    timestamp: BigInt(ack?.timestamp ?? 0),
    prevHash: ack?.prevHash ?? NOTHING,
    lastHash: ack?.lastHash ?? NOTHING,
    credit: BigInt(credit),
    receipt: ack?.receipt == null ? NOTHING : encodeCertificate(ack.receipt),
    count: ack?.count ?? 0,
    more: (ack?.more ?? []).map(({ height, timestamp, prevHash, lastHash, count = 0, stored }) => ({
      height: BigInt(height),
      timestamp: BigInt(timestamp),
      prevHash,
      lastHash,
      count,
      ...encodeSalts(stored)
    })),
    ...encodeSalts(ack?.stored),
    repeat: ack?.isRepeat === true,
    failure: failure == null ? NOTHING : encodeError(failure)
  })
}

/** `failure` remains encoded. @throws {ProtocolError} {@link InvalidCertificateError} */
export function decodeAppendAnswer (
  bytes: Uint8Array
): { id: number, ack?: AppendAck, failure: Uint8Array, credit: number } {
  const pb = decodeWith('An append answer', () => PbAnswer.decode(bytes, { limits: { more: PLACES_MAX - 1 } }))
  const hasAck = pb.id !== 0n && pb.failure.length === 0

  return {
    id: integerField(pb.id, 'request id'),
    credit: integerField(pb.credit, 'credit'),
    failure: pb.failure,
    ack: hasAck
      ? {
        segment: idField(pb.segmentId, 'segment id'),
        ...decodePlace(pb),
        ...(pb.more.length === 0 ? {} : { more: pb.more.map(decodePlace) }),
        ...(pb.receipt.length === 0 ? {} : { receipt: decodeCertificate(pb.receipt) }),
        ...(pb.repeat ? { isRepeat: true } : {})
      }
      : undefined
  }
}

function encodeSalts (stored: StoredSalts | undefined): StoredSalts {
  return stored ?? { salts: NOTHING, erased: NOTHING }
}

function decodePlace (pb: PbPlace): AppendPlace {
  return {
    height: integerField(pb.height, 'height'),
    timestamp: integerField(pb.timestamp, 'timestamp'),
    prevHash: hashField(pb.prevHash, 'prevHash'),
    lastHash: hashField(pb.lastHash, 'lastHash'),
    ...(pb.count === 0 ? {} : { count: pb.count }),
    ...(pb.salts.length === 0 ? {} : { stored: { salts: pb.salts, erased: pb.erased } })
  }
}
