/** The permissions that the calls of `transaction/1` need. `transaction.proto` describes the calls. */
import { LARGE_FRAME_BYTES_MAX } from '../../../chain/index.js'
import { ALL } from '../../../access/rules.js'
import { defineCalls } from '../../../protocols/wire/calls.js'
import { TransactionCall, TransactionResult } from './transaction.pb.js'
import type { ServiceOf } from '../../../protocols/wire/calls.js'

export const TRANSACTION = defineCalls('/catenary/transaction/1', {
  between: 'anyone',
  // This limit leaves room for 4 MiB of records with their lengths, one large record, and the maximum number of
  // acknowledged blocks.
  requestBytesMax: 5 * 1024 * 1024 + LARGE_FRAME_BYTES_MAX,
  answerBytesMax: 16 * 1024 * 1024,
  maxConcurrent: 64,
  request: TransactionCall,
  answer: TransactionResult
}, {
  findCoordinator: { right: 'transact', does: 'change', charge: 'budget' },
  nextTransaction: { right: 'transact', does: 'change', charge: 'budget' },
  // the service checks `append` on each target, and `consume` on the group
  commitTransaction: { right: 'transact', does: 'store', charge: 'records' },
  listTransactions: { right: 'observe', does: 'report', charge: 'budget' },
  pauseCommits: {
    right: 'read',
    does: 'change',
    charge: 'share',
    need: () => [{ right: 'observe' }, { right: 'read', name: ALL }]
  },
  abortTransaction: {
    right: 'transact',
    does: 'change',
    charge: 'budget',
    need: ({ id }) => ({ right: 'transact', name: id })
  },
  stageRecords: { right: 'replicate', does: 'store', charge: 'cluster' },
  inquireTransaction: { right: 'replicate', does: 'change', charge: 'cluster' },
  closeTarget: { right: 'replicate', does: 'change', charge: 'cluster' },
  forgetTarget: { right: 'replicate', does: 'change', charge: 'cluster' },
  cleanCoordinator: { right: 'replicate', does: 'change', charge: 'cluster' },
  checkTarget: { right: 'replicate', does: 'report', charge: 'cluster' },
  chargeTarget: { right: 'replicate', does: 'change', charge: 'cluster' },
  commitOffsets: { right: 'replicate', does: 'change', charge: 'cluster' },
  checkUnhandled: { right: 'replicate', does: 'report', charge: 'cluster' },
  acknowledgeBlocks: { right: 'replicate', does: 'change', charge: 'cluster' }
})

export type TransactionService = ServiceOf<typeof TRANSACTION>
