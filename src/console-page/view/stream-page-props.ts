import type { Place, StreamPlace } from './address.js'
import type { State } from './state.js'

export interface StreamPageProps {
  readonly state: State
  readonly place: StreamPlace
  readonly go: (place: Place) => void
  readonly setUtc: (isUtc: boolean) => void
  /** requests a block's complete value, of which only the beginning is shown */
  readonly showAll: (token: string) => void
  readonly stopSearch: () => void
  /** saves all records of the present search as a file */
  readonly exportSearch: () => void
  /** verifies every block of the stream with this name */
  readonly checkAll: (name: string) => void
  /** creates a proof of a block, and saves it as a file */
  readonly saveProof: (token: string) => void
}
