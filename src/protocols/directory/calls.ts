/** The permissions that the calls of `directory/1` need. `directory.proto` describes the calls. */
import { defineCalls } from '../wire/calls.js'
import { DirectoryCall, DirectoryResult } from './directory.pb.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'

export const DIRECTORY = defineCalls('/catenary/directory/1', {
  between: 'anyone',
  requestBytesMax: 1024,
  answerBytesMax: 2 * 1024 * 1024,
  maxConcurrent: 64,
  request: DirectoryCall,
  answer: DirectoryResult
}, {
  lookup: {
    right: 'find',
    does: 'report',
    charge: 'budget',
    // permission is checked once the stream is identified
    need: ({ key }) => ({
      right: 'find',
      what: `stream ${Object.values(key)[0] as string}`,
      ...('stream' in key ? { stream: key.stream } : {})
    })
  },
  seals: { right: 'find', does: 'report', charge: 'budget', need: ({ stream }) => ({ right: 'find', stream }) },
  certify: { right: 'read', does: 'report', charge: 'budget', need: ({ stream }) => ({ right: 'read', stream }) },
  // permission is checked once the stream is identified
  confirmName: {
    right: 'find',
    does: 'report',
    charge: 'budget',
    need: ({ name }) => ({ right: 'find', what: `stream ${name}` })
  }
})

export type DirectoryService = ServiceOf<typeof DIRECTORY>
export type DirectoryDialer = DialerOf<typeof DIRECTORY>
