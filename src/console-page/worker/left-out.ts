/**
 * Replaces the modules that append, consume and recover in the console's build, whose connector rejects all that
 * anyway.
 */
import { InvalidArgumentError } from '../../base/errors.js'

/** @throws {InvalidArgumentError} always */
function leftOut (): never {
  throw new InvalidArgumentError('The console is read-only, so it changes nothing. Use the command line')
}

export {
  leftOut as AppendQueue,
  leftOut as AuthorCheck,
  leftOut as compact,
  leftOut as createPartitions,
  leftOut as Delivery,
  leftOut as eraseKey,
  leftOut as eraseWhere,
  leftOut as findCopies,
  leftOut as GroupMembership,
  leftOut as isOpen,
  leftOut as iterateAsMember,
  leftOut as lastTombstones,
  leftOut as linkPath,
  leftOut as NodeRemoval,
  leftOut as requestAsOne,
  leftOut as routeInto,
  leftOut as runAsMember,
  leftOut as settleAfter,
  leftOut as settleBatch,
  leftOut as uncoveredKeys,
  leftOut as warnOnce,
  leftOut as lastSequenceOf,
  leftOut as Writer,
  leftOut as DeadLetters,
  leftOut as deadLetterCalls,
  leftOut as dialAppend,
  leftOut as Member,
  leftOut as MemberPool,
  leftOut as StreamWriter,
  leftOut as OpenTelemetryTracer,
  leftOut as Pipeline,
  leftOut as SharedWriter,
  leftOut as Table,
  leftOut as RecoverCall,
  leftOut as RecoverResult,
  leftOut as Recoverer,
  leftOut as Transactions
}
