/** `copy/1`: copies a sealed segment starting at a height, with one stream per copy. */
import {
  CERTIFICATE_BYTES_MAX,
  DESCRIPTOR_BYTES_MAX,
  LARGE_FRAME_BYTES_MAX,
  unpackedBytesOf
} from '../../chain/index.js'
import { NO_BYTES } from '../../base/protobuf.js'
import { bytesField } from '../wire/channel.js'
import { OPEN } from '../open/calls.js'
import { CopyAnswer, CopyCredit, CopyRequest } from './copy.pb.js'
import type { ServerStream } from '../wire/streaming-rpc.js'
import type { CopyEvent } from './service.js'

/** An answer has either frames, or the segment's descriptor and open proof, which fit into an Open request. */
const ANSWER_BYTES_MAX = Math.max(LARGE_FRAME_BYTES_MAX, OPEN.requestBytesMax) + DESCRIPTOR_BYTES_MAX +
  CERTIFICATE_BYTES_MAX + 1024
const FRAMES_FIELD = 14

export const COPY: ServerStream<CopyRequest, CopyEvent> = {
  protocol: '/catenary/copy/1',
  between: 'nodes',
  right: 'replicate',
  does: 'read',
  charge: 'cluster',
  requestBytesMax: 256,
  answerBytesMax: ANSWER_BYTES_MAX,
  // concurrent copies between two nodes
  maxConcurrent: 16,
  encodeRequest: CopyRequest.encode,
  decodeRequest: CopyRequest.decode,
  encodeCredit: CopyCredit.encode,
  decodeCredit: CopyCredit.decode,
  encodeEvent: event =>
    event.type === 'frames'
      ? [bytesField(FRAMES_FIELD, event.bytes.length), event.bytes]
      : [CopyAnswer.encode({ segment: event })],
  bytesOf: event => event.type === 'frames' ? unpackedBytesOf(event.bytes) : 0,
  encodeEnd: () => CopyAnswer.encode({ end: undefined }),
  decodeAnswer: bytes => {
    const answer = CopyAnswer.decode(bytes)
    if ('frames' in answer) {
      return { last: false, failure: NO_BYTES, event: { type: 'frames', bytes: answer.frames } }
    }
    if ('segment' in answer) {
      return { last: false, failure: NO_BYTES, event: { type: 'segment', ...answer.segment } }
    }

    return { last: true, failure: 'failure' in answer ? answer.failure : NO_BYTES }
  }
}
