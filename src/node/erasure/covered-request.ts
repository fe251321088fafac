import type { Height, StreamId } from '../../chain/index.js'
import type { Erasure } from '../../cluster/state/erasures.js'

/** What a report has to know of a request. */
export type CoveredRequest =
  Pick<
    Erasure,
    | 'height'
    | 'stream'
    | 'blocks'
    | 'reference'
    | 'requestedAt'
    | 'due'
    | 'searchedFrom'
    | 'searchedAt'
    | 'copiesSince'
    | 'isOfPartition'
    | 'isTombstone'
  > &
  {
    /** only for a merged request: true if its erasure lacked its last request when it became due */
    readonly isPartial?: boolean | undefined
  }

/** how a report lists a pending request that only names a tombstone */
export const KEPT_TOMBSTONE = {
  state: 'kept',
  detail: 'its tombstone contains the key, and stays so that readers learn of the deletion'
} as const

/** Returns the requests whose searches began after a height in the catalog. A person may confirm one much later. */
export function begunAfter (requests: readonly CoveredRequest[], after: Height): CoveredRequest[] {
  return requests.filter(({ height, searchedAt = height }) => searchedAt > after)
}

/**
 * Returns true if these requests have searched all the partitions, in one complete search or in one for each.
 * Only a search covers the records that its stream has lost. A list of heights leaves them in files and backups.
 *
 * @param trimmedTo - only accepts a search that has followed a trim of the one partition to this height
 */
export function haveSearched (
  requests: readonly CoveredRequest[],
  partitions: readonly StreamId[],
  trimmedTo?: Height
): boolean {
  const searches = requests.filter(({ searchedFrom = -1 }) => searchedFrom >= (trimmedTo ?? 0))
  if (searches.length === 0 || trimmedTo != null) {
    return searches.length > 0
  }
  const complete = searches.filter(({ isPartial = false }) => !isPartial)
  const searched = new Set(complete.map(({ stream }) => stream))

  return complete.some(({ isOfPartition = false }) => !isOfPartition) || partitions.every(one => searched.has(one))
}
