import type { Entry } from './entries.js'

/** Merges the entries that differ only in their right, so that each grant is one row, such as `append,read`. */
export function grantRows (entries: readonly Entry[]): Entry[] {
  const grants = Map.groupBy(
    entries,
    ({ subject, right, pattern, height, by, acl }) =>
      JSON.stringify([subject, pattern, height, by, acl && [right, acl]])
  )

  return [...grants.values()].map(grant => ({
    ...grant[0]!,
    right: [...new Set(grant.map(({ right }) => right))].sort().join(',')
  }))
}
