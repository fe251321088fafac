/** The permissions that the calls of `transaction/1` need. `transaction.proto` describes the calls. */
import { defineCalls } from '../../../protocols/wire/calls.js'
import { TransactionCall, TransactionResult } from './transaction.pb.js'
import type { ServiceOf } from '../../../protocols/wire/calls.js'

export const TRANSACTION = defineCalls('/catenary/transaction/1', {
  between: 'anyone',
  // 4 MiB of records with their lengths, and as many acknowledged blocks as there may be
  requestBytesMax: 5 * 1024 * 1024,
  answerBytesMax: 16 * 1024 * 1024,
  maxConcurrent: 64,
  request: TransactionCall,
  answer: TransactionResult
}, {
  findCoordinator: { right: 'describe' },
  nextTransaction: { right: 'describe' },
  // the service checks `append` on each target, and `consume` on the group
  commitTransaction: { right: 'append', need: () => ({ right: 'describe' }) },
  listTransactions: { right: 'observe' },
  // the service also checks `read` on all streams
  pauseCommits: { right: 'observe' },
  abortTransaction: { right: 'append', need: ({ id }) => ({ right: 'append', name: id }) },
  stageRecords: { right: 'replicate' },
  inquireTransaction: { right: 'replicate' },
  closeTarget: { right: 'replicate' },
  forgetTarget: { right: 'replicate' },
  cleanCoordinator: { right: 'replicate' },
  checkTarget: { right: 'replicate' },
  commitOffsets: { right: 'replicate' },
  checkUnhandled: { right: 'replicate' },
  acknowledgeBlocks: { right: 'replicate' }
})

export type TransactionService = ServiceOf<typeof TRANSACTION>
