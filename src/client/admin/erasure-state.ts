/** The words with which the command line and the console say how far one erasure is. */
import { concerns, stateOfPlaces } from '../../chain/proofs/erasure-report.js'
import type { ReportState } from '../../chain/index.js'
import type { Erasure } from '../../protocols/admin/service.js'
import type { ErasureReport } from './erasure-reports.js'

export type ErasureState = 'pending' | 'canceled' | 'due' | ReportState

/** @param report - of the erasure's partition. Without it, all that is known of an erasure is that it is due */
export function erasureStateOf (erasure: Erasure, report: ErasureReport | undefined): ErasureState {
  const { due, canceled } = erasure
  if (due == null) {
    return canceled == null ? 'pending' : 'canceled'
  }
  if (report == null) {
    return 'due'
  }
  if (report.statements.some(({ asOf }) => asOf <= due)) {
    return 'in progress'
  }

  return stateOfPlaces(report.places.filter(place => concerns(place, erasure)))
}
