/**
 * Replaces the modules that append, consume and recover in the console's build, whose connector rejects all that
 * anyway. The page reads each partition of a stream separately.
 */
import { InvalidArgumentError } from '../../../../base/errors.js'

/** @throws {InvalidArgumentError} always */
function leftOut (): never {
  throw new InvalidArgumentError('The console is read-only, so it changes nothing. Use the command line')
}

/** @throws {InvalidArgumentError} always */
function singlePartitions (): never {
  throw new InvalidArgumentError(
    "The console's client reads single partitions: use openStream with a name such as orders/0"
  )
}

export const PIPE_OPTIONS = { of: leftOut }
export { singlePartitions as PartitionedStream }
export {
  leftOut as AppendQueue,
  leftOut as CompanionWriter,
  leftOut as CopyWriter,
  leftOut as DeadLetters,
  leftOut as dialAppend,
  leftOut as ErasureForwarder,
  leftOut as Member,
  leftOut as Pipeline,
  leftOut as readByKey,
  leftOut as Table,
  leftOut as Recoverer,
  leftOut as Transactions
}
