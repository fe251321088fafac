/**
 * Converts between the messages of `append.proto` and the types of the service. This is written by hand for speed:
 * frames are passed on as pieces, and never copied into a message.
 */
import {
  FRAME_BYTES_MAX,
  isPack,
  isQuickPack,
  LARGE_FRAME_BYTES_MAX,
  Pack,
  parseFrame,
  parsePack,
  receivedFrames
} from '../../chain/index.js'
import { InvalidFrameError, ProtocolError } from '../../base/errors.js'
import { checkPresent, NO_BYTES } from '../../base/protobuf.js'
import { isTraceparent } from '../../base/tracer.js'
import { bytesField } from '../wire/channel.js'
import { encodeError } from '../wire/errors.js'
import { AppendAnswer as PbAnswer, AppendRequest as PbRequest } from './append.pb.js'
import { STORED_SALTS_BYTES_MAX } from './service.js'
import type { Frame } from '../../chain/index.js'
import type { AppendAck, AppendHead, AppendPlace, AppendRequest } from './service.js'

export const APPEND_PROTOCOL = '/catenary/append/1'
/** a frame and the request's other fields, the longest of which are the selectors */
export const APPEND_REQUEST_BYTES_MAX = LARGE_FRAME_BYTES_MAX + 64 * 1024
export const APPEND_ANSWER_BYTES_MAX = 16 * 1024 + 2 * STORED_SALTS_BYTES_MAX
/** number of the field `frame` */
const FRAME_FIELD = 14

const NO_SALTS = { salts: NO_BYTES, erased: NO_BYTES }

/** Encodes the request as pieces, without copying the frame's bytes. */
export function encodeAppendRequest (id: number, request: AppendRequest): [Uint8Array, Uint8Array, Uint8Array] {
  const { frame, expectTail, expectKey } = request
  const head = PbRequest.encode({
    id,
    stream: request.stream,
    ack: request.ack,
    follows: request.follows,
    mayBeFrom: request.mayBeFrom,
    producerName: request.producerName,
    expectTail: expectTail === 'empty' ? undefined : expectTail,
    expectEmpty: expectTail === 'empty',
    conditions: expectKey ?? [],
    ifNone: request.ifNone,
    ackTimeoutMs: request.ackTimeoutMs,
    proof: request.proof === true,
    traceparent: request.traceparent ?? '',
    partitions: request.partitions,
    timeoutMs: request.timeoutMs,
    hasIds: request.hasIds,
    readSince: request.readSince,
    codec: frame.pack == null ? frame.codec : undefined,
    frame: NO_BYTES
  })
  const { bytes } = frame.pack ?? frame

  return [head, bytesField(FRAME_FIELD, bytes.length), bytes]
}

/** A request as it has arrived: with its frame, or with a pack that stands for the frame. */
export type ArrivedAppend =
  | { readonly id: number, readonly request: AppendRequest, readonly pack?: undefined }
  | { readonly id: number, readonly request: AppendHead, readonly pack: Pack }

/**
 * Decodes a request, whose frame or pack aliases `bytes`. It doesn't unpack a pack, because a few bytes must not cost a
 * megabyte of work before the request is admitted and allowed. Call `unpackAppend` after those checks.
 *
 * @throws {ProtocolError} {@link InvalidFrameError}
 */
export function decodeAppendRequest (bytes: Uint8Array): ArrivedAppend {
  const pb = PbRequest.decode(bytes)
  if (pb.id === 0) {
    throw new ProtocolError('AppendRequest.id is missing: number the requests from 1')
  }
  const part = isPack(pb.frame) ? parsePack(pb.frame) : parseFrame(pb.frame)
  if (part.length !== pb.frame.length) {
    throw new ProtocolError(`${pb.frame.length - part.length} unexpected bytes after the frame`)
  }

  const request: AppendHead & { frame?: Frame, hasIds?: boolean } = {
    stream: pb.stream,
    frame: undefined,
    ack: pb.ack ?? 'quorum',
    follows: pb.follows,
    ...pb.mayBeFrom == null ? {} : { mayBeFrom: pb.mayBeFrom },
    ...pb.readSince == null ? {} : { readSince: pb.readSince },
    producerName: pb.producerName,
    expectTail: pb.expectEmpty ? 'empty' : pb.expectTail,
    ...pb.conditions.length === 0 ? {} : { expectKey: pb.conditions },
    ...pb.ifNone == null ? {} : { ifNone: pb.ifNone },
    ackTimeoutMs: pb.ackTimeoutMs,
    proof: pb.proof,
    partitions: pb.partitions,
    ...pb.timeoutMs == null ? {} : { timeoutMs: pb.timeoutMs },
    // An invalid trace context is ignored, and doesn't fail the append.
    traceparent: isTraceparent(pb.traceparent) ? pb.traceparent : undefined
  }
  if (pb.hasIds === true) {
    request.hasIds = true
  }
  if (part instanceof Pack) {
    return { id: pb.id, request: { ...request, unpackedBytes: part.framesBytes }, pack: part }
  }
  part.codec = pb.codec
  request.frame = part

  return { id: pb.id, request: request as AppendRequest }
}

/** Returns the frame in the pack of an append. @throws {InvalidFrameError} */
export function unpackAppend (pack: Pack): Frame {
  if (!isQuickPack(pack)) {
    throw new InvalidFrameError('the pack of an append has too many zstd blocks: compress it without flushing', 0)
  }
  const frames = receivedFrames(pack.bytes, FRAME_BYTES_MAX)
  if (frames.length !== 1) {
    throw new InvalidFrameError(`the pack of an append has ${frames.length} frames, not one`, 0)
  }

  return frames[0]!
}

export interface AppendAnswer {
  /** 0: the message only grants credit, or reports overload or progress */
  readonly id: number
  readonly ack?: AppendAck
  readonly failure?: unknown
  readonly credit: number
  /** reports overload, with the number of the client's requests that wait for their turn */
  readonly waiting?: number
}

export function encodeAppendAnswer ({ id, ack, failure, credit, waiting }: AppendAnswer): Uint8Array {
  const { salts, erased } = ack?.stored ?? NO_SALTS

  return PbAnswer.encode({
    id,
    segment: ack?.segment,
    height: ack?.height ?? 0,
    timestamp: ack?.timestamp ?? 0,
    prevHash: ack?.prevHash,
    lastHash: ack?.lastHash,
    credit,
    waiting,
    receipt: ack?.receipt,
    anchor: ack?.anchor,
    segmentNumber: ack?.segmentNumber,
    count: ack?.count ?? 0,
    more: ack?.more?.map(place => ({ ...place, count: place.count ?? 0, ...place.stored ?? NO_SALTS })) ?? [],
    isRepeat: ack?.isRepeat === true,
    salts,
    erased,
    failure: failure == null ? NO_BYTES : encodeError(failure)
  })
}

/** `failure` remains encoded. @throws {ProtocolError} {@link InvalidCertificateError} */
export function decodeAppendAnswer (
  bytes: Uint8Array
): { id: number, ack?: AppendAck, failure: Uint8Array, credit: number, waiting?: number } {
  const pb = PbAnswer.decode(bytes)

  return {
    id: pb.id,
    credit: pb.credit,
    ...pb.waiting == null ? {} : { waiting: pb.waiting },
    failure: pb.failure,
    ack: pb.id !== 0 && pb.failure.length === 0
      ? {
        segment: checkPresent(pb.segment, 'AppendAnswer.segment'),
        ...placeOf(pb),
        ...(pb.more.length === 0 ? {} : { more: pb.more.map(placeOf) }),
        ...(pb.receipt == null ? {} : { receipt: pb.receipt }),
        ...(pb.anchor == null ? {} : { anchor: pb.anchor }),
        ...(pb.segmentNumber == null ? {} : { segmentNumber: pb.segmentNumber }),
        ...(pb.isRepeat ? { isRepeat: true } : {})
      }
      : undefined
  }
}

function placeOf (pb: PbAnswer | PbAnswer['more'][number]): AppendPlace {
  return {
    height: pb.height,
    timestamp: pb.timestamp,
    prevHash: checkPresent(pb.prevHash, 'AppendAnswer.prevHash'),
    lastHash: checkPresent(pb.lastHash, 'AppendAnswer.lastHash'),
    ...(pb.count === 0 ? {} : { count: pb.count }),
    ...(pb.salts.length === 0 ? {} : { stored: { salts: pb.salts, erased: pb.erased } })
  }
}
