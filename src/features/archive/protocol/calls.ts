/** The permissions that the calls of `archive/1` need. `archive.proto` describes the calls. */
import { defineCalls } from '../../../protocols/wire/calls.js'
import { ArchiveCall, ArchiveReply } from './archive.pb.js'

export const ARCHIVE = defineCalls('/catenary/archive/1', {
  between: 'anyone',
  requestBytesMax: 1024,
  answerBytesMax: 16 * 1024 * 1024,
  maxConcurrent: 32,
  request: ArchiveCall,
  answer: ArchiveReply
}, {
  claimArchive: { right: 'maintain', does: 'change', charge: 'cluster' },
  archiveReport: { right: 'observe', does: 'report', charge: 'budget' },
  sealForArchive: { right: 'maintain', does: 'change', charge: 'cluster' },
  archiveProgress: { right: 'maintain', does: 'report', charge: 'cluster' },
  discardCutOff: { right: 'maintain', does: 'change', charge: 'cluster' }
})
