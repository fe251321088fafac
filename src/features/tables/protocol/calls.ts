/** The permissions that the calls of `compaction/1` need. `compaction.proto` describes the calls. */
import { defineCalls } from '../../../protocols/wire/calls.js'
import { CompactionCall, CompactionReply } from './compaction.pb.js'

export const COMPACTION = defineCalls('/catenary/compaction/1', {
  between: 'anyone',
  requestBytesMax: 1024,
  answerBytesMax: 256 * 1024,
  maxConcurrent: 32,
  request: CompactionCall,
  answer: CompactionReply
}, {
  compactStream: {
    right: 'trim',
    does: 'change',
    charge: 'changes',
    need: ({ stream }) => ({ right: 'trim', stream })
  },
  holdCompaction: {
    right: 'read',
    does: 'change',
    charge: 'budget',
    need: ({ stream }) => [{ right: 'observe' }, { right: 'read', stream }]
  },
  checkCompaction: { right: 'replicate', does: 'read', charge: 'cluster' },
  tendCompanion: { right: 'replicate', does: 'change', charge: 'cluster' }
})
