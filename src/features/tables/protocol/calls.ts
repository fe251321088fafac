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
  compactStream: { right: 'trim', need: ({ stream }) => ({ right: 'trim', stream }) },
  // the service also checks `read` on the stream
  holdCompaction: { right: 'observe' },
  checkCompaction: { right: 'replicate' },
  tendCompanion: { right: 'replicate' }
})
