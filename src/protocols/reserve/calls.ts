/** The permissions and checks of the calls of `reserve/1`. `reserve.proto` describes the calls. */
import { DESCRIPTOR_BYTES_MAX, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN } from '../../chain/index.js'
import { InvalidArgumentError } from '../../base/errors.js'
import { defineCalls } from '../wire/calls.js'
import { ReserveCall, ReserveResult } from './reserve.pb.js'
import type { ServiceOf } from '../wire/calls.js'

/** longest reservation, in ms: beyond it, the caller must renew it */
const LEASE_MS_MAX = 10 * 60_000

export const RESERVE = defineCalls('/catenary/reserve/1', {
  between: 'nodes',
  requestBytesMax: DESCRIPTOR_BYTES_MAX + 1024,
  answerBytesMax: 4096,
  maxConcurrent: 64,
  request: ReserveCall,
  answer: ReserveResult
}, {
  reserve: {
    right: 'replicate',
    does: 'change',
    charge: 'cluster',
    check: ({ capacity, leaseMs }) => {
      if (capacity < SEGMENT_BYTES_MIN || capacity > SEGMENT_BYTES_MAX || leaseMs > LEASE_MS_MAX) {
        throw new InvalidArgumentError(`A reservation of ${capacity} bytes for ${leaseMs} ms can't be made`)
      }
    }
  },
  room: { right: 'replicate', does: 'report', charge: 'cluster' },
  release: { right: 'replicate', does: 'change', charge: 'cluster' },
  vote: { right: 'replicate', does: 'change', charge: 'cluster' }
})

export type ReserveService = ServiceOf<typeof RESERVE>
