/** The permission that the call of `open/1` needs. `open.proto` describes the call. */
import { FRAME_BYTES_MAX } from '../../chain/index.js'
import { defineCalls } from '../wire/calls.js'
import { OpenCall, OpenResult } from './open.pb.js'
import type { ServiceOf } from '../wire/calls.js'

export const OPEN = defineCalls('/catenary/open/1', {
  between: 'nodes',
  // producers' frames, the seal, and a certificate or a genesis
  requestBytesMax: 4 * FRAME_BYTES_MAX,
  answerBytesMax: 16 * 1024,
  // after a node fails, all segments of a pair of nodes may roll at the same time
  maxConcurrent: 256,
  request: OpenCall,
  answer: OpenResult
}, {
  open: { right: 'replicate', does: 'change', charge: 'cluster' }
})

export type OpenService = ServiceOf<typeof OPEN>
