export type RefusalReason =
  /** the request has an older producer epoch than the transactional id's current epoch */
  | 'fenced'
  /** the transactional id is unknown, or belongs to another producer id */
  | 'unknownProducer'
  /** the request needs an open transaction and there is none, or its partition wasn't added to the transaction */
  | 'invalidState'
  | 'outOfOrder'
  /** the transaction is too large */
  | 'overLimit'
  /** a stream that the transaction writes to is locked, or being locked */
  | 'closed'
  /** the coordinator has no capacity now */
  | 'busy'
  /** the id's previous transaction is still being written */
  | 'concurrent'

/** A request that a coordinator refuses, and that has changed nothing. */
export class Refusal extends Error {
  constructor (readonly reason: RefusalReason, message: string) {
    super(message)
    this.name = 'Refusal'
  }
}
