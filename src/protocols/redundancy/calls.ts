/** The permissions that the calls of `redundancy/1` need. `redundancy.proto` describes the calls. */
import { defineCalls } from '../wire/calls.js'
import { RedundancyCall, RedundancyReply } from './redundancy.pb.js'

export const REDUNDANCY = defineCalls('/catenary/redundancy/1', {
  between: 'anyone',
  requestBytesMax: 64 * 1024,
  answerBytesMax: 16 * 1024 * 1024,
  maxConcurrent: 32,
  request: RedundancyCall,
  answer: RedundancyReply
}, {
  inventory: { right: 'replicate', does: 'report', charge: 'cluster' },
  countCopies: { right: 'describe', does: 'report', charge: 'budget' },
  countWithout: { right: 'maintain', does: 'report', charge: 'cluster' }
})
