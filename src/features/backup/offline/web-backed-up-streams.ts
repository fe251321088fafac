/** Replaces `backed-up-streams.ts` in browsers. */
import { InvalidArgumentError } from '../../../base/errors.js'
import type { ObjectStore } from '../../archive/store/object-store.js'

export function backedUpStreams ({ location }: ObjectStore): never {
  throw new InvalidArgumentError(`${location} contains a backup, and browsers only read archives. Open it with Node.js`)
}
