/** The permissions that the calls of `admin/1` need. `admin.proto` describes the calls. */
import { defineCalls } from '../wire/calls.js'
import { AdminCall, AdminResult } from './admin.pb.js'
import { rightToChange } from './stream-request.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'

export const ADMIN = defineCalls('/catenary/admin/1', {
  between: 'anyone',
  // three lists with the most peers of the longest kind, and a name
  requestBytesMax: 128 * 1024,
  // the longest list of streams with the longest names, or as many shards
  answerBytesMax: 16 * 1024 * 1024,
  maxConcurrent: 32,
  request: AdminCall,
  answer: AdminResult
}, {
  createStream: { right: 'create', need: ({ settings: { name } }) => ({ right: 'create', name }) },
  addPartitions: { right: 'alter', need: ({ stream }) => ({ right: 'alter', stream }) },
  confirmPartition: { right: 'find', need: stream => ({ right: 'find', stream }) },
  listStreams: { right: 'describe' },
  listRemoved: { right: 'describe' },
  lockStream: { right: 'lock', need: ({ stream }) => ({ right: 'lock', stream }) },
  changeStream: { right: 'alter', need: ({ stream, change }) => ({ right: rightToChange(change), stream }) },
  trimStream: { right: 'trim', need: ({ stream }) => ({ right: 'trim', stream }) },
  status: { right: 'describe' },
  scrub: {
    right: 'maintain',
    need: ({ start, segment }) =>
      segment != null ? { right: 'read', segment } : { right: start ? 'maintain' : 'describe' }
  },
  command: { right: 'command' },
  checkCommand: { right: 'command' },
  confirmCommand: { right: 'command' },
  present: { right: 'command' },
  recoveryKeys: { right: 'describe' },
  kafkaDefaults: { right: 'describe' },
  askAccess: { right: 'describe' },
  askHeld: { right: 'maintain' },
  askObstacles: { right: 'maintain' },
  attest: { right: 'maintain' },
  catalogSnapshot: { right: 'observe' },
  introduce: { right: 'maintain' },
  listErasures: { right: 'audit', need: ({ stream }) => ({ right: 'audit', stream }) },
  stateErased: { right: 'audit', need: ({ stream }) => ({ right: 'audit', stream }) }
})

export type AdminService = ServiceOf<typeof ADMIN>
export type AdminDialer = DialerOf<typeof ADMIN>
