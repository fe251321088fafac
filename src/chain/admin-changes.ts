/** Refuses the changes that a kind of stream doesn't allow, whatever permissions the caller has. */
import { InvalidArgumentError } from '../base/errors.js'
import { kindOf } from './stream-kinds.js'
import type { AdminChange } from './stream-kinds.js'

/** For each change, the words that complete "The stream can't be …". */
export const CHANGE_WORDS: Record<AdminChange, string> = {
  lock: 'locked',
  trim: 'trimmed',
  retention: 'given another retention',
  interval: 'given the durability interval',
  compaction: 'compacted or indexed',
  erasure: 'erased',
  removal: 'removed',
  replication: 'given another replication',
  tuning: 'given these settings',
  partitions: 'given partitions',
  assignment: 'assigned to nodes',
  archive: 'archived',
  lists: 'given its own writers, readers or admins'
}

/** Returns why no admin may make these changes to the stream with this name; undefined if its kind allows them. */
export function whyNotAllowed (name: string, ...changes: readonly AdminChange[]): InvalidArgumentError | undefined {
  const { allows } = kindOf(name)
  const refused = changes.find(change => allows !== 'all' && !allows.includes(change))

  return refused == null ? undefined : internalStreamError(name, CHANGE_WORDS[refused])
}

/** @throws the error of {@link whyNotAllowed} */
export function checkAllowed (name: string, ...changes: readonly AdminChange[]): void {
  const refusal = whyNotAllowed(name, ...changes)
  if (refusal != null) {
    throw refusal
  }
}

/** Returns the error for a refused change of an internal stream. `words` complete "The stream can't be …". */
export function internalStreamError (name: string, words: string): InvalidArgumentError {
  return new InvalidArgumentError(`${name} can't be ${words}, because it is an internal stream. ${kindOf(name).advice}`)
}
