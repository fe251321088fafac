/** The permissions that the calls of `producers/1` need. `producers.proto` describes the calls. */
import { defineCalls } from '../wire/calls.js'
import { ProducersCall, ProducersResult } from './producers.pb.js'
import type { ServiceOf } from '../wire/calls.js'

export const PRODUCERS = defineCalls('/catenary/producers/1', {
  between: 'nodes',
  requestBytesMax: 1024,
  // the largest range that a node saves
  answerBytesMax: 9 * 1024 * 1024,
  maxConcurrent: 4,
  request: ProducersCall,
  answer: ProducersResult
}, {
  savedRange: { right: 'replicate', does: 'report', charge: 'cluster' }
})

export type ProducersService = ServiceOf<typeof PRODUCERS>
