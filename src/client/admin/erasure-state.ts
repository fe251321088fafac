/** The words with which the command line and the console say how far an erasure is. */
import type { Erasure } from '../../protocols/admin/service.js'
import type { ErasureReport } from './erasures.js'

export type ErasureState = 'pending' | 'canceled' | 'due' | 'in progress' | 'done'

/** @param report - of the erasure's partition. Without it, all that is known of an erasure is that it is due */
export function erasureStateOf ({ due, canceled }: Erasure, report: ErasureReport | undefined): ErasureState {
  if (due == null) {
    return canceled == null ? 'pending' : 'canceled'
  }
  if (report == null) {
    return 'due'
  }

  return report.missing.length === 0 && report.statements.every(({ asOf }) => asOf > due) ? 'done' : 'in progress'
}
