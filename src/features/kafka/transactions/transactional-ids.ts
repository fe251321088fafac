/** Checks transactional ids, and finds their coordinators. A client needs a right on an id's name. */
import { BusyError, NotMasterError } from '../../../base/errors.js'
import { coordinatorOf } from '../../transactions/rules/coordinator-streams.js'
import { ID_BYTES_MAX } from '../../transactions/rules/limits.js'
import { Refusal } from '../../transactions/rules/refusal.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { knowsGrants } from '../topics/topic-access.js'
import type { Caller } from '../../../access/rights.js'
import type { StreamId } from '../../../chain/index.js'
import type { RefusalReason } from '../../transactions/rules/refusal.js'
import type { GatewayRuntime } from '../runtime.js'

/** Kafka's error code for each reason for which a coordinator refuses a request */
export const REFUSED: Readonly<Record<RefusalReason, number>> = {
  fenced: KAFKA.invalidProducerEpoch,
  unknownProducer: KAFKA.invalidProducerIdMapping,
  invalidState: KAFKA.invalidTxnState,
  outOfOrder: KAFKA.outOfOrderSequence,
  overLimit: KAFKA.policyViolation,
  closed: KAFKA.policyViolation,
  busy: KAFKA.coordinatorNotAvailable,
  concurrent: KAFKA.concurrentTransactions
}

export type IdRight = 'transact' | 'describeId'

export type IdsRuntime = Pick<GatewayRuntime, 'access' | 'refusals'> & {
  readonly services: Pick<GatewayRuntime['services'], 'transaction'>
}

/**
 * Returns the stream of an id's coordinator, and creates it if necessary.
 *
 * @throws {KafkaError} if the id is invalid, or the client lacks the right on it
 */
export async function allowedCoordinator (
  runtime: IdsRuntime,
  id: string,
  caller: Caller,
  right: IdRight = 'transact'
): Promise<StreamId> {
  const { access } = runtime
  const asked = { name: id }
  if (id === '' || Buffer.byteLength(id) > ID_BYTES_MAX) {
    throw new KafkaError(KAFKA.invalidRequest, `A transactional id has 1 to ${ID_BYTES_MAX} bytes`)
  }
  if (!access.may(caller, right, asked) && !await knowsGrants(runtime, caller, right, asked)) {
    throw new KafkaError(KAFKA.coordinatorNotAvailable, "This node can't read the catalog")
  }
  if (!access.may(caller, right, asked)) {
    throw new KafkaError(KAFKA.transactionalIdAuthorizationFailed, access.refusal(caller, right, asked).message)
  }

  return await runtime.services.transaction.findCoordinator(coordinatorOf(id))
}

/** Returns Kafka's error code for a failed request to a coordinator. */
export function transactionCode (err: unknown): number {
  if (err instanceof KafkaError) {
    return err.code
  }
  if (err instanceof Refusal) {
    return REFUSED[err.reason]
  }
  if (err instanceof NotMasterError) {
    return KAFKA.notCoordinator
  }

  return err instanceof BusyError ? KAFKA.coordinatorLoadInProgress : KAFKA.coordinatorNotAvailable
}
