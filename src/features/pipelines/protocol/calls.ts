/** The permissions that the calls of `copies/1` need. `copies.proto` describes the calls. */
import { defineCalls } from '../../../protocols/wire/calls.js'
import { CopiesCall, CopiesReply } from './copies.pb.js'

export const COPIES = defineCalls('/catenary/copies/1', {
  between: 'anyone',
  requestBytesMax: 1024,
  answerBytesMax: 16 * 1024 * 1024,
  maxConcurrent: 32,
  request: CopiesCall,
  answer: CopiesReply
}, {
  findCopies: { right: 'erase', does: 'report', charge: 'budget', need: ({ stream }) => ({ right: 'erase', stream }) },
  fenceCopies: { right: 'replicate', does: 'report', charge: 'cluster' },
  // The service also checks the permission `read` on the source, if that is a stream of this cluster.
  addCopier: {
    right: 'append',
    does: 'store',
    charge: 'changes',
    need: ({ target }) => ({ right: 'append', stream: target })
  }
})
