/** The permissions that the calls of `ids/1` need. `ids.proto` describes the calls. */
import { defineCalls } from '../../../protocols/wire/calls.js'
import { IdsCall, IdsReply } from './ids.pb.js'

export const IDS = defineCalls('/catenary/ids/1', {
  between: 'nodes',
  // This is enough for the digests of a frame with the highest number of records.
  requestBytesMax: 258 * 1024,
  // A search ends once it has 256 KiB of content hashes, and its last list can have as many again.
  answerBytesMax: (512 + 64) * 1024,
  maxConcurrent: 32,
  request: IdsCall,
  answer: IdsReply
}, {
  saveIds: { right: 'replicate', does: 'change', charge: 'cluster' },
  findIds: { right: 'replicate', does: 'read', charge: 'cluster' }
})
