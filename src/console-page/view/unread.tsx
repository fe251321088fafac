import { counted } from './format.js'
import type { JSX } from 'preact'
import type { Listing } from '../messages.js'

/** Says that a list is incomplete, if it is. */
export function Unread (
  { of, noun }: { readonly of: Listing<unknown> | undefined, readonly noun: string }
): JSX.Element {
  return of == null || of.unread === 0 ? <></> : (
    <p class='banner warn'>
      <span>
        <span aria-hidden='true'>▲</span> <strong>This list lacks {counted(of.unread, noun)}.</strong>{' '}
        Nodes don’t answer, you may not read the stream, or there are more than 100.
      </span>
    </p>
  )
}
