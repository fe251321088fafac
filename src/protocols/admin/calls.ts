/** The permissions that the calls of `admin/1` need. `admin.proto` describes the calls. */
import { ALL } from '../../access/rules.js'
import { defineCalls } from '../wire/calls.js'
import { AdminCall, AdminResult } from './admin.pb.js'
import { rightToChange } from './stream-request.js'
import type { DialerOf, ServiceOf } from '../wire/calls.js'

export const ADMIN = defineCalls('/catenary/admin/1', {
  between: 'anyone',
  // The largest request has a stream's name and its three lists of permitted peers, each as long as possible.
  requestBytesMax: 128 * 1024,
  // The largest answer is a full list of streams with the longest names, or a status with as many shards.
  answerBytesMax: 16 * 1024 * 1024,
  maxConcurrent: 32,
  request: AdminCall,
  answer: AdminResult
}, {
  createStream: {
    right: 'create',
    does: 'store',
    charge: 'room',
    need: ({ settings: { name } }) => ({ right: 'create', name })
  },
  addPartitions: { right: 'alter', does: 'store', charge: 'room', need: ({ stream }) => ({ right: 'alter', stream }) },
  confirmPartition: { right: 'find', does: 'report', charge: 'budget', need: stream => ({ right: 'find', stream }) },
  listStreams: { right: 'describe', does: 'report', charge: 'budget' },
  listRemoved: { right: 'describe', does: 'report', charge: 'budget' },
  lockStream: { right: 'lock', does: 'change', charge: 'budget', need: ({ stream }) => ({ right: 'lock', stream }) },
  changeStream: {
    right: 'alter',
    does: 'change',
    charge: 'changes',
    // A change that needs `trim` needs `alter` too, because an ACL can deny `alter` alone. A new replication also needs
    // `reassign`, which is how Kafka's clients change it.
    need: ({ stream, change }) => [
      { right: rightToChange(change), stream },
      { right: 'alter', stream },
      ...change.replication == null ? [] : [{ right: 'reassign', stream } as const]
    ]
  },
  trimStream: { right: 'trim', does: 'change', charge: 'budget', need: ({ stream }) => ({ right: 'trim', stream }) },
  status: { right: 'describe', does: 'report', charge: 'budget' },
  scrub: {
    right: 'maintain',
    does: 'change',
    charge: 'cluster',
    need: ({ start, segment }) =>
      segment != null ? { right: 'read', segment } : { right: start ? 'maintain' : 'describe' }
  },
  command: { right: 'command', does: 'store', charge: 'changes' },
  checkCommand: { right: 'command', does: 'report', charge: 'budget' },
  confirmCommand: { right: 'command', does: 'report', charge: 'budget' },
  present: { right: 'command', does: 'change', charge: 'budget' },
  recoveryKeys: { right: 'describe', does: 'report', charge: 'budget' },
  kafkaDefaults: { right: 'describe', does: 'report', charge: 'budget' },
  listUsers: { right: 'describe', does: 'report', charge: 'budget' },
  encryptPassword: { right: 'alter', does: 'report', charge: 'budget', need: () => ({ right: 'alter', name: ALL }) },
  askAccess: { right: 'describe', does: 'report', charge: 'budget' },
  keyNames: { right: 'describe', does: 'report', charge: 'budget' },
  askHeld: { right: 'maintain', does: 'report', charge: 'cluster' },
  askObstacles: { right: 'maintain', does: 'report', charge: 'cluster' },
  attest: { right: 'maintain', does: 'report', charge: 'cluster' },
  catalogSnapshot: { right: 'observe', does: 'report', charge: 'budget' },
  introduce: { right: 'maintain', does: 'change', charge: 'cluster' },
  listErasures: {
    right: 'audit',
    does: 'report',
    charge: 'budget',
    need: ({ stream }) => ({ right: 'audit', stream })
  },
  purgedPartitions: {
    right: 'audit',
    does: 'report',
    charge: 'budget',
    need: ({ stream }) => ({ right: 'audit', stream })
  },
  mayEraseUntil: {
    right: 'audit',
    does: 'report',
    charge: 'budget',
    need: ({ stream }) => ({ right: 'audit', stream })
  },
  stateErased: { right: 'audit', does: 'report', charge: 'budget', need: ({ stream }) => ({ right: 'audit', stream }) }
})

export type AdminService = ServiceOf<typeof ADMIN>
export type AdminDialer = DialerOf<typeof ADMIN>
