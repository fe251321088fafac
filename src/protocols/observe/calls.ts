/** The permissions that the calls of `observe/1` need. `observe.proto` describes the calls. */
import { defineCalls } from '../wire/calls.js'
import { ObserveCall, ObserveResult } from './observe.pb.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'

export const OBSERVE = defineCalls('/catenary/observe/1', {
  between: 'anyone',
  requestBytesMax: 4096,
  // The largest answer has a status of 16 MiB, and the list of the segments that have left the status.
  answerBytesMax: 17 * 1024 * 1024,
  maxConcurrent: 16,
  request: ObserveCall,
  answer: ObserveResult
}, {
  watch: { right: 'describe', does: 'report', charge: 'budget' },
  history: { right: 'observe', does: 'report', charge: 'budget' },
  byteHistory: { right: 'observe', does: 'report', charge: 'budget' },
  logLines: { right: 'observe', does: 'report', charge: 'budget' },
  metrics: { right: 'observe', does: 'report', charge: 'budget' },
  lags: { right: 'observe', does: 'report', charge: 'budget' }
})

export type ObserveService = ServiceOf<typeof OBSERVE>
export type ObserveDialer = DialerOf<typeof OBSERVE>
