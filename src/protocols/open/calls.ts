/** The call of `open/1`: opens a shard of a segment. */
import { FRAME_BYTES_MAX, idToHash } from '../../chain/index.js'
import { ProtocolError } from '../../base/errors.js'
import { defineCall, defineCalls, messageOf } from '../wire/calls.js'
import { idField, NOTHING } from '../wire/fields.js'
import { openProofFromPb, openProofToPb, PRODUCERS_FRAMES_MAX } from './codec.js'
import { OpenAnswer as PbAnswer, OpenRequest as PbRequest } from './open.pb.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'
import type { OpenRequest } from './service.js'

/** Returns once the empty shard is on disk. Idempotent. @throws {InvalidCertificateError} {@link NoRoomError} */
const open = defineCall<PbRequest, PbAnswer, OpenRequest, void>({
  right: 'replicate',
  asks: () => true,
  encodeRequest: ({ segment, openProof }) => ({ segmentId: idToHash(segment), openProof: openProofToPb(openProof) }),
  // besides a ProtocolError, throws the errors of an invalid certificate
  decodeRequest: ({ segmentId, openProof }) => {
    if (openProof == null) {
      throw new ProtocolError('An Open has no proof of the segment to open')
    }

    return { segment: idField(segmentId, 'segment id'), openProof: openProofFromPb(openProof) }
  },
  answers: ({ opened }) => opened,
  encodeAnswer: () => ({ opened: true }),
  decodeAnswer: () => undefined
})

export const OPEN = defineCalls(
  '/catenary/open/1',
  {
    between: 'nodes',
    // producers' frames, the seal, and a certificate or a genesis
    requestBytesMax: 4 * FRAME_BYTES_MAX,
    answerBytesMax: 16 * 1024,
    // after a node fails, all segments of a pair of nodes may roll at the same time
    maxConcurrent: 256,
    request: messageOf(
      'An Open',
      PbRequest,
      { segmentId: NOTHING },
      { openProof: { producersFrames: PRODUCERS_FRAMES_MAX } }
    ),
    answer: messageOf('The answer to an Open', PbAnswer, { opened: false, failure: NOTHING })
  },
  { open }
)

export type OpenService = ServiceOf<typeof OPEN>
export type OpenDialer = DialerOf<typeof OPEN>
