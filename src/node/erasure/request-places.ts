/** The lines of a report that keep "done" from meaning more than the requests have asked for. */
import { NOTHING_FOUND } from '../../chain/proofs/erasure-report.js'
import { NOTHING_SEARCHED } from '../../protocols/admin/nothing-searched.js'
import type { StatedPlace } from '../../chain/index.js'
import type { Erasure } from '../../cluster/state/erasures.js'

const ABOUT_ALL = { kind: 'request', isOwn: false, since: 0, only: [] } as const

/**
 * Says whether the searches have found nothing, and which parts of an erasure were canceled and not requested again.
 *
 * @param requests - those of all partitions of a stream that the report is about, including canceled ones
 * @param reference - of all these requests. Without one, nothing shows that a canceled request belongs to the others
 */
export function placesAboutRequests (
  requests: ReadonlyArray<Pick<Erasure, 'height' | 'blocks' | 'searchedFrom' | 'canceled'>>,
  reference: string | undefined
): StatedPlace[] {
  const active = requests.filter(({ canceled }) => canceled == null)
  if (active.length === 0) {
    return []
  }
  const newest = active.reduce((last, { height }) => Math.max(last, height), 0)
  const unrepeated = requests.filter(({ blocks, canceled = -1 }) =>
    reference != null && blocks > 0 && canceled > newest
  )
  if (unrepeated.length > 0) {
    const detail = 'it was canceled, so its records stay. Erase them with the same reference, or confirm with ' +
      '--searched that none is left to erase'
    return unrepeated.map(({ height }) => ({ ...ABOUT_ALL, name: `the request ${height}`, state: 'action', detail }))
  }
  const isEmpty = active.every(({ blocks, searchedFrom }) => blocks === 0 && searchedFrom !== NOTHING_SEARCHED)

  return isEmpty ? [{ ...ABOUT_ALL, name: 'the search', state: 'done', detail: NOTHING_FOUND }] : []
}
