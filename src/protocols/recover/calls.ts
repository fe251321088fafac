/** The permissions that the calls of `recover/1` need. `recover.proto` describes the calls. */
import { FRAME_BYTES_MAX, LARGE_FRAME_BYTES_MAX } from '../../chain/index.js'
import { defineCalls } from '../wire/calls.js'
import { RecoverCall, RecoverResult } from './recover.pb.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'

export const RECOVER = defineCalls('/catenary/recover/1', {
  between: 'anyone',
  // An offered part of a segment ends once it exceeds half of `FRAME_BYTES_MAX`, and its last frame may be large.
  requestBytesMax: FRAME_BYTES_MAX + LARGE_FRAME_BYTES_MAX,
  // frames and an open proof
  answerBytesMax: 5 * FRAME_BYTES_MAX + LARGE_FRAME_BYTES_MAX,
  maxConcurrent: 16,
  request: RecoverCall,
  answer: RecoverResult
}, {
  inspectStream: { right: 'maintain', does: 'report', charge: 'cluster' },
  readShard: { right: 'maintain', does: 'read', charge: 'cluster' },
  proposeShards: { right: 'maintain', does: 'report', charge: 'cluster' },
  offerSegments: { right: 'maintain', does: 'store', charge: 'cluster' },
  openProof: { right: 'read', does: 'report', charge: 'budget', need: ({ stream }) => ({ right: 'read', stream }) }
})

export type RecoverService = ServiceOf<typeof RECOVER>
export type RecoverDialer = DialerOf<typeof RECOVER>
