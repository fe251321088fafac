/** `read/1` reads runs of a segment's frames, and `hashes/1` their hashes. */
import {
  concat,
  decodeCertificate,
  encodeCertificate,
  FRAME_BYTES_MAX,
  framesOf,
  idToHash,
  VERIFY_AHEAD_BYTES_MIN,
  verifyAhead
} from '../../chain/index.js'
import { ProtocolError } from '../../base/errors.js'
import { bytesField } from '../wire/channel.js'
import {
  decodeWith,
  hashesField,
  hashField,
  idField,
  integerField,
  millisecondsField,
  NOTHING
} from '../wire/fields.js'
import { ReadAnswer as PbAnswer, ReadCredit as PbCredit, ReadRequest as PbRequest } from './read.pb.js'
import type { ServerStream, StreamAnswer } from '../wire/streaming-rpc.js'
import type { Frame } from '../../chain/index.js'
import type { FramesAhead, ReadEvent, ReadFrom, ReadRequest } from './service.js'

/** pieces of frames, the largest of which is one frame, and a descriptor */
const ANSWER_BYTES_MAX = FRAME_BYTES_MAX + 128 * 1024
/** number of the field `frames` */
const FRAMES_FIELD = 14

const FROM = ['start', 'end', 'height', 'time', 'block'] as const
const REASONS = ['sealed', 'limit', 'timeout'] as const

function encodeReadRequest ({ stream, segment, from, until, limit, waitMs, fresh, anchors }: ReadRequest): Uint8Array {
  const forever = waitMs === Infinity

  return PbRequest.encode({
    streamId: idToHash(stream),
    segmentId: segment == null ? NOTHING : idToHash(segment),
    from: FROM.indexOf(from.type),
    position: BigInt(from.type === 'height' ? from.height : from.type === 'time' ? from.time : 0),
    blockHash: from.type === 'block' ? from.hash : NOTHING,
    until: until == null || !Number.isFinite(until) ? undefined : BigInt(until),
    limit: BigInt(limit),
    waitMs: BigInt(forever ? 0 : Math.ceil(waitMs)),
    forever,
    fresh,
    anchors
  })
}

/** @throws {ProtocolError} */
function decodeReadRequest (bytes: Uint8Array): ReadRequest {
  const pb = decodeWith('A read request', () => PbRequest.decode(bytes))

  return {
    stream: idField(pb.streamId, 'stream id'),
    segment: pb.segmentId.length === 0 ? undefined : idField(pb.segmentId, 'segment id'),
    from: decodeFrom(pb),
    until: pb.until == null ? undefined : integerField(pb.until, 'until'),
    limit: integerField(pb.limit, 'limit'),
    waitMs: pb.forever ? Infinity : millisecondsField(pb.waitMs, 'waitMs'),
    fresh: pb.fresh,
    ...pb.anchors ? { anchors: true } : {}
  }
}

function decodeFrom (pb: PbRequest): ReadFrom {
  const type = FROM[pb.from]

  switch (type) {
    case 'start':
    case 'end':
      return { type }
    case 'height':
      return { type, height: integerField(pb.position, 'height') }
    case 'time':
      return { type, time: integerField(pb.position, 'time') }
    case 'block':
      return { type, hash: hashField(pb.blockHash, 'block hash') }
    default:
      throw new ProtocolError(`Unknown start ${pb.from} of a read`)
  }
}

function encodeReadCredit (bytes: number): Uint8Array {
  return PbCredit.encode({ bytes: BigInt(bytes) })
}

/** @throws {ProtocolError} */
function decodeReadCredit (bytes: Uint8Array): number {
  return integerField(decodeWith('A read credit', () => PbCredit.decode(bytes)).bytes, 'credit')
}

/** Encodes the event as pieces, without copying the frames' bytes. */
function encodeReadEvent (event: ReadEvent): Uint8Array[] {
  switch (event.type) {
    case 'segment':
      return [encodeAnswer({
        segment: {
          segmentId: idToHash(event.segment),
          number: BigInt(event.number),
          descriptor: event.descriptorBytes,
          height: BigInt(event.height),
          commitEnd: BigInt(event.commitEnd),
          certificate: event.certificate == null ? NOTHING : encodeCertificate(event.certificate)
        }
      })]
    case 'hashes':
      return [encodeAnswer({ hashes: event.bytes })]
    case 'frames':
      return [
        encodeAnswer({
          commitEnd: BigInt(event.commitEnd),
          anchor: event.anchor && { blocks: event.anchor.blocksBytes, path: concat(event.anchor.path) }
        }),
        bytesField(FRAMES_FIELD, event.bytes.length),
        event.bytes
      ]
    case 'tail':
      return [encodeAnswer({ tail: { commitEnd: BigInt(event.commitEnd) } })]
    case 'end':
      return [encodeAnswer({ end: { reason: REASONS.indexOf(event.reason) + 1 } })]
  }
}

function encodeAnswer (answer: Partial<PbAnswer>): Uint8Array {
  return PbAnswer.encode({ commitEnd: 0n, hashes: NOTHING, frames: NOTHING, failure: NOTHING, ...answer })
}

/** `failure` remains encoded; frames may alias `bytes`. @throws {ProtocolError} */
function decodeReadAnswer (bytes: Uint8Array): StreamAnswer<ReadEvent> {
  const { segment, tail, end, hashes, frames, anchor, commitEnd, failure } = decodeWith(
    'A read answer',
    () => PbAnswer.decode(bytes)
  )
  if (failure.length > 0) {
    return { last: true, failure }
  }

  const event = eventOf()

  return { event, last: event.type === 'end', failure }

  function eventOf (): ReadEvent {
    if (segment != null) {
      return {
        type: 'segment',
        segment: idField(segment.segmentId, 'segment id'),
        number: integerField(segment.number, 'number'),
        descriptorBytes: segment.descriptor,
        height: integerField(segment.height, 'height'),
        commitEnd: integerField(segment.commitEnd, 'commitEnd'),
        ...segment.certificate.length === 0 ? {} : { certificate: decodeCertificate(segment.certificate) }
      }
    }
    if (hashes.length > 0) {
      return { type: 'hashes', bytes: hashes }
    }
    if (tail != null) {
      return { type: 'tail', commitEnd: integerField(tail.commitEnd, 'commitEnd') }
    }
    if (end != null) {
      const reason = REASONS[end.reason - 1]
      if (reason == null) {
        throw new ProtocolError(`Unknown reason ${end.reason} of a read's end`)
      }
      return { type: 'end', reason }
    }

    // blocks keep their message in memory, and a malicious node can pad it
    const own = frames.length * 2 < bytes.length ? new Uint8Array(frames) : frames

    return {
      type: 'frames',
      bytes: own,
      commitEnd: integerField(commitEnd, 'commitEnd'),
      ...anchor == null ? {} : { anchor: { blocksBytes: anchor.blocks, path: hashesField(anchor.path, 'path') } },
      ahead: own.length < VERIFY_AHEAD_BYTES_MIN ? undefined : framesAhead(own)
    }
  }
}

/** Parses frames, and starts to verify them in another thread. Leaves invalid ones to the reader. */
function framesAhead (bytes: Uint8Array): FramesAhead {
  const frames: Frame[] = []
  try {
    for (const frame of framesOf(bytes)) {
      frames.push(frame)
    }
  } catch {
    // the reader reports what is wrong, after the frames before it
  }

  return { frames, verified: Promise.all(frames.map(verifyAhead)) }
}

export const READ: ServerStream<ReadRequest, ReadEvent> = {
  protocol: '/catenary/read/1',
  between: 'anyone',
  right: 'read',
  requestBytesMax: 4096,
  answerBytesMax: ANSWER_BYTES_MAX,
  // concurrent reads of one client
  maxConcurrent: 384,
  encodeRequest: encodeReadRequest,
  decodeRequest: decodeReadRequest,
  encodeCredit: encodeReadCredit,
  decodeCredit: decodeReadCredit,
  encodeEvent: encodeReadEvent,
  bytesOf: event => event.type === 'frames' || event.type === 'hashes' ? event.bytes.length : 0,
  decodeAnswer: decodeReadAnswer
}

/** Every read of an open segment needs one of these as well, so they have their own limits: reads can't starve them. */
export const HASHES: ServerStream<ReadRequest, ReadEvent> = {
  ...READ,
  protocol: '/catenary/hashes/1',
  hasOwnBudget: true,
  decodeRequest: bytes => ({ ...decodeReadRequest(bytes), hashesOnly: true })
}
