import type { JSX } from 'preact'
import type { State } from './state.js'

/** Links to the dashboard that has more than the last hour, if the server of the page names one. */
export function Dashboard ({ session }: Pick<State, 'session'>): JSX.Element {
  return session?.dashboard == null ? <></> : (
    <p class='dashboard'>
      <a href={session.dashboard} target='_blank' rel='noreferrer'>Open the dashboard for more than an hour</a>
    </p>
  )
}
