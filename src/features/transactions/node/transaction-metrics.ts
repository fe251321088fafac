/** The metrics of the coordinators on a node. */
import type { Meter, Sample } from '../../../base/meter.js'
import type { TransactionCoordinator, TransactionCoordinatorOptions } from './transaction-coordinator.js'

/** Registers the gauges, and returns the counters. */
export function registerTransactionMetrics (
  meter: Meter,
  running: () => readonly TransactionCoordinator[]
): TransactionCoordinatorOptions['counters'] {
  const unfinished = () => running().flatMap(({ state }) => [...state.unfinished.values()])
  meter.gauge(
    'catenary_transactions_unfinished',
    'Transactions that are open, or being written',
    () => unfinished().length
  )
  meter.gauge(
    'catenary_transaction_staged_bytes',
    'Records of unfinished transactions',
    () => unfinished().reduce((sum, { bytes }) => sum + bytes, 0)
  )
  meter.gauge(
    'catenary_transaction_decided_seconds',
    'How long a committed transaction has been waiting for a stream or a group, and the last error',
    () => {
      const longest = new Map<string, Sample>()
      for (const { target, failure, waitedMs } of running().flatMap(coordinator => coordinator.waits)) {
        if (waitedMs / 1000 >= (longest.get(target)?.value ?? 0)) {
          longest.set(target, { labels: { target, error: failure?.name ?? '' }, value: waitedMs / 1000 })
        }
      }
      return [...longest.values()]
    },
    ['target', 'error']
  )

  return {
    committed: meter.counter('catenary_transactions_committed_total', 'Transactions that were committed and written'),
    aborted: meter.counter('catenary_transactions_aborted_total', 'Transactions that were aborted'),
    dropped: meter.counter(
      'catenary_transaction_dropped_records_total',
      'Records of committed transactions whose stream was removed before they were written'
    )
  }
}
