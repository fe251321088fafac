export type RefusalReason =
  /** the request has an older epoch */
  | 'fenced'
  /** the id is unknown, or has another producer */
  | 'unknownProducer'
  /** the request doesn't fit the transaction's phase, or what was added to it */
  | 'invalidState'
  | 'outOfOrder'
  /** the transaction is too large */
  | 'overLimit'
  /** a target is locked, or being locked */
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
