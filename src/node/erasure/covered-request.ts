import type { Height } from '../../chain/index.js'
import type { Erasure } from '../../cluster/state/erasures.js'

/** What a report has to know of a request. */
export type CoveredRequest = Pick<
  Erasure,
  'height' | 'stream' | 'blocks' | 'reference' | 'requestedAt' | 'due' | 'searchedFrom' | 'copiesSince'
>

/**
 * Returns the reference under which a person repeats or answers a request. Requests without a reference must not share
 * one, because an erasure would then settle the lines about another person.
 */
export function referenceOf ({ height, reference }: CoveredRequest): string {
  return reference === '' ? `erasure-${height}` : reference
}

/**
 * Only a search covers the records that its stream has lost. A list of heights leaves them in files and backups.
 *
 * @param trimmedTo - only accepts a search that has followed a trim to this height
 */
export function isSearch ({ searchedFrom }: CoveredRequest, trimmedTo: Height = 0): boolean {
  return searchedFrom != null && searchedFrom >= trimmedTo
}
