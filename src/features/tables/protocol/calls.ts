/** The permissions that the calls of `find/1` and `compaction/1` need. The `.proto` files describe the calls. */
import { FRAME_BYTES_MAX } from '../../../chain/index.js'
import { defineCalls } from '../../../protocols/wire/calls.js'
import { FindCall, FindResult } from '../../../protocols/find/find.pb.js'
import { CompactionCall, CompactionReply } from './compaction.pb.js'
import type { ServiceOf } from '../../../protocols/wire/calls.js'

export const FIND = defineCalls('/catenary/find/1', {
  between: 'anyone',
  requestBytesMax: 1024,
  // the last record may begin just below the limit of 1 MiB
  answerBytesMax: 3 * FRAME_BYTES_MAX,
  maxConcurrent: 64,
  request: FindCall,
  answer: FindResult
}, {
  find: { right: 'read', need: ({ stream }) => ({ right: 'read', stream }) }
})

export type FindService = ServiceOf<typeof FIND>

export const COMPACTION = defineCalls('/catenary/compaction/1', {
  between: 'anyone',
  requestBytesMax: 1024,
  answerBytesMax: 256 * 1024,
  maxConcurrent: 32,
  request: CompactionCall,
  answer: CompactionReply
}, {
  compactStream: { right: 'trim', need: ({ stream }) => ({ right: 'trim', stream }) },
  holdCompaction: { right: 'observe' },
  checkCompaction: { right: 'replicate' },
  tendCompanion: { right: 'replicate' }
})
