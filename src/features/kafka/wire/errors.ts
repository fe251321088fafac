/** Kafka's error codes, by its own names for them, and the codes that Catenary's errors become. */
import {
  AckTimeoutError,
  BusyError,
  CatalogFullError,
  ClosedError,
  DeadLettersError,
  DeadlineError,
  InvalidArgumentError,
  InvalidDescriptorError,
  MalformedRecordError,
  NoSpaceError,
  NotAllowedError,
  NotKnownYetError,
  NotMasterError,
  ProducerForgottenError,
  QuotaError,
  SequenceGapError,
  SequenceTakenError,
  StorageError,
  StreamExistsError,
  StreamLockedError,
  StreamNotFoundError,
  StreamRemovedError,
  StreamUnavailableError,
  TooLargeError,
  TrimmedError
} from '../../../base/errors.js'

export const KAFKA = {
  unknownServerError: -1,
  none: 0,
  offsetOutOfRange: 1,
  corruptMessage: 2,
  unknownTopicOrPartition: 3,
  leaderNotAvailable: 5,
  notLeader: 6,
  requestTimedOut: 7,
  messageTooLarge: 10,
  offsetMetadataTooLarge: 12,
  coordinatorLoadInProgress: 14,
  coordinatorNotAvailable: 15,
  notCoordinator: 16,
  invalidTopic: 17,
  recordListTooLarge: 18,
  notEnoughReplicas: 19,
  invalidRequiredAcks: 21,
  illegalGeneration: 22,
  inconsistentGroupProtocol: 23,
  invalidGroupId: 24,
  unknownMemberId: 25,
  invalidSessionTimeout: 26,
  rebalanceInProgress: 27,
  invalidCommitOffsetSize: 28,
  topicAuthorizationFailed: 29,
  groupAuthorizationFailed: 30,
  clusterAuthorizationFailed: 31,
  invalidTimestamp: 32,
  unsupportedSaslMechanism: 33,
  unsupportedVersion: 35,
  topicAlreadyExists: 36,
  invalidPartitions: 37,
  invalidReplicationFactor: 38,
  invalidReplicaAssignment: 39,
  invalidConfig: 40,
  invalidRequest: 42,
  unsupportedForMessageFormat: 43,
  policyViolation: 44,
  outOfOrderSequence: 45,
  invalidProducerEpoch: 47,
  invalidTxnState: 48,
  invalidProducerIdMapping: 49,
  invalidTransactionTimeout: 50,
  concurrentTransactions: 51,
  transactionalIdAuthorizationFailed: 53,
  operationNotAttempted: 55,
  kafkaStorageError: 56,
  logDirNotFound: 57,
  saslAuthenticationFailed: 58,
  nonEmptyGroup: 68,
  groupIdNotFound: 69,
  fetchSessionIdNotFound: 70,
  invalidFetchSessionEpoch: 71,
  topicDeletionDisabled: 73,
  unsupportedCompressionType: 76,
  offsetNotAvailable: 78,
  memberIdRequired: 79,
  preferredLeaderNotAvailable: 80,
  groupMaxSizeReached: 81,
  fencedInstanceId: 82,
  electionNotNeeded: 84,
  noReassignmentInProgress: 85,
  groupSubscribedToTopic: 86,
  invalidRecord: 87,
  unstableOffsetCommit: 88,
  producerFenced: 90,
  resourceNotFound: 91,
  duplicateResource: 92,
  unacceptableCredential: 93,
  unknownTopicId: 100,
  transactionalIdNotFound: 105,
  fetchSessionTopicIdError: 106,
  fencedMemberEpoch: 110,
  unreleasedInstanceId: 111,
  unsupportedAssignor: 112,
  staleMemberEpoch: 113,
  mismatchedEndpointType: 114,
  unsupportedEndpointType: 115,
  transactionAbortable: 120,
  invalidRecordState: 121,
  shareSessionNotFound: 122,
  invalidShareSessionEpoch: 123,
  invalidRegularExpression: 128,
  rebootstrapRequired: 129,
  shareSessionLimitReached: 133
} as const

/**
 * The maximum number of characters of an error message, which may quote a request and must fit into a string of the
 * protocol.
 */
const MESSAGE_LENGTH_MAX = 1024

/** An error with the code that the client gets. */
export class KafkaError extends Error {
  readonly code: number

  constructor (code: number, message: string) {
    super(message)
    this.name = 'KafkaError'
    this.code = code
  }
}

type ErrorClass = abstract new(...args: never[]) => Error

const BOTH: ReadonlyArray<readonly [ErrorClass, number]> = [
  [NotMasterError, KAFKA.notLeader],
  [StreamNotFoundError, KAFKA.unknownTopicOrPartition],
  [StreamRemovedError, KAFKA.unknownTopicOrPartition],
  [NotAllowedError, KAFKA.topicAuthorizationFailed]
]

const PRODUCE: typeof BOTH = [
  ...BOTH,
  // The shard has stopped while the batch was waiting, for example because the partition has moved to other nodes.
  [ClosedError, KAFKA.notLeader],
  [StreamLockedError, KAFKA.policyViolation],
  [MalformedRecordError, KAFKA.invalidRecord],
  [TooLargeError, KAFKA.messageTooLarge],
  [NoSpaceError, KAFKA.kafkaStorageError],
  [StorageError, KAFKA.kafkaStorageError],
  [BusyError, KAFKA.notEnoughReplicas],
  [StreamUnavailableError, KAFKA.notEnoughReplicas],
  [QuotaError, KAFKA.notEnoughReplicas],
  [AckTimeoutError, KAFKA.requestTimedOut],
  [DeadlineError, KAFKA.requestTimedOut],
  [SequenceGapError, KAFKA.outOfOrderSequence],
  [SequenceTakenError, KAFKA.outOfOrderSequence],
  [ProducerForgottenError, KAFKA.outOfOrderSequence]
]

const READ: typeof BOTH = [
  ...BOTH,
  [TrimmedError, KAFKA.offsetOutOfRange],
  [NotKnownYetError, KAFKA.offsetNotAvailable]
]

interface NamedClient {
  readonly peer: string
  readonly principal: string
}

/** Returns the code for a failed write; `undefined` for an error that clients can't do anything about. */
export function produceCode (err: unknown): number | undefined {
  return codeOf(err, PRODUCE) ??
    ((err as { retryable?: boolean }).retryable === true ? KAFKA.kafkaStorageError : undefined)
}

/** Returns the code for a failed read. */
export function readCode (err: unknown): number {
  return codeOf(err, READ) ?? KAFKA.kafkaStorageError
}

/**
 * Returns the code and the message for a failed change of a topic.
 *
 * @param invalid - the code for invalid input
 * @param client - as for {@link messageOf}
 */
export function adminFailure (
  err: unknown,
  invalid: number,
  client?: NamedClient
): { errorCode: number, errorMessage: string } {
  const errorCode = codeOf(err, [
    ...BOTH,
    [StreamExistsError, KAFKA.topicAlreadyExists],
    [StreamLockedError, KAFKA.policyViolation],
    [QuotaError, KAFKA.policyViolation],
    [CatalogFullError, KAFKA.policyViolation],
    [DeadLettersError, KAFKA.policyViolation],
    [NoSpaceError, KAFKA.kafkaStorageError],
    [InvalidArgumentError, invalid],
    [InvalidDescriptorError, invalid]
  ]) ?? KAFKA.requestTimedOut

  return { errorCode, errorMessage: messageOf(err, client) }
}

/**
 * Returns an error's message, truncated so that it fits into a response.
 *
 * @param client - its name replaces its peer id, which is all that the node's services know of a user
 */
export function messageOf (err: unknown, client?: NamedClient): string {
  const { message } = err as Error
  const named = client == null ? message : message.replaceAll(client.peer, () => client.principal)

  return named.slice(0, MESSAGE_LENGTH_MAX)
}

/**
 * Returns Kafka's error code for an error. A `KafkaError` has its own code. Any other error gets the code of the first
 * class in `codes` of which it is an instance.
 */
export function codeOf (err: unknown, codes: typeof BOTH): number | undefined {
  return err instanceof KafkaError ? err.code : codes.find(([Class]) => err instanceof Class)?.[1]
}
