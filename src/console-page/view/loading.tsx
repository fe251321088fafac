import type { JSX } from 'preact'
import type { State } from './state.js'

/** Stands in for the content of a page that hasn't arrived. */
export function Loading ({ state: { session, failed } }: { readonly state: State }): JSX.Element {
  const hasFailed = [failed.connection, failed.cluster, failed.page].some(failure => failure != null)
  const activity = session == null ? 'Connecting …' : 'Reading …'

  return <span class='quiet'>{hasFailed ? 'Not available.' : activity}</span>
}
