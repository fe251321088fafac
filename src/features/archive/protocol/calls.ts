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
  claimArchive: { right: 'maintain' },
  archiveReport: { right: 'observe' },
  sealForArchive: { right: 'maintain' },
  archiveProgress: { right: 'maintain' },
  discardCutOff: { right: 'maintain' }
})
