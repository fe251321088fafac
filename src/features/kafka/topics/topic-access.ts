/** Finds partitions for a client, without revealing whether a topic exists that the client may not use. */
import { OPERATIONS } from '../../../access/acls.js'
import { ALL, NODES } from '../../../access/rules.js'
import { withDeadline } from '../../../base/deadline.js'
import { BusyError, NotAllowedError } from '../../../base/errors.js'
import { askedOf } from '../../logins/own-streams.js'
import { KAFKA, KafkaError, messageOf } from '../wire/errors.js'
import { isTopicName } from '../../../access/topic-name.js'
import { partitionOf } from './topics.js'
import { shell } from '../../../base/shell.js'
import type { OperationName } from '../../../access/acls.js'
import type { Asked, Caller, Right } from '../../../access/rights.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/catalog.js'
import type { GatewayRuntime } from '../runtime.js'

const CONFIRM_TIMEOUT_MS = 5_000
/**
 * How long a request waits for the catalog, in ms. The wait is short, because it also delays the request's other
 * partitions.
 */
const CATALOG_WAIT_MS = 2_000

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** A topic in any request. */
export interface AskedTopic {
  readonly name?: string | null
  readonly topic?: string
  readonly topicName?: string
  readonly partitions?: ReadonlyArray<number | { readonly partitionIndex: number }>
  readonly partitionIndexes?: readonly number[]
}

type Deciding = Pick<GatewayRuntime, 'access' | 'catalog'>
/** The parts of a node with which a request waits for recent grants and topics. */
export type GrantsRuntime = Deciding & Pick<GatewayRuntime, 'catalogStream' | 'clock' | 'refusals'>

/** Returns the object of a permission check for a topic, which may not exist. */
export function topicAsked ({ catalog }: Pick<Deciding, 'catalog'>, { peer }: Caller, topic: string): Asked {
  const whole = isTopicName(topic) ? catalog.byName(topic) : undefined

  return whole == null ? { name: topic } : askedOf(catalog, peer, whole)
}

/** Returns true if a client has a right on a topic. For a missing topic, that is the right on its name. */
export function mayUseTopic (runtime: Deciding, caller: Caller, right: Right, topic: string): boolean {
  return runtime.access.may(caller, right, topicAsked(runtime, caller, topic))
}

/**
 * Returns a partition on which the client has a right, or else Kafka's error code. A missing topic is only reported as
 * such if the client would have the right on its name.
 */
export function allowedPartition (
  runtime: Deciding,
  caller: Caller,
  right: Right,
  { topic, partition }: TopicPartition
): NamedStream | typeof KAFKA.unknownTopicOrPartition | typeof KAFKA.topicAuthorizationFailed {
  if (!mayUseTopic(runtime, caller, right, topic)) {
    return KAFKA.topicAuthorizationFailed
  }

  return partitionOf(runtime.catalog, topic, partition) ?? KAFKA.unknownTopicOrPartition
}

/**
 * Works like `allowedPartition`, but also reports a missing partition to a client that may only find the topic. A key
 * that was the admin of a deleted topic has no rights on its name.
 */
export function administeredPartition (
  runtime: Deciding,
  caller: Caller,
  right: Right,
  partition: TopicPartition
): ReturnType<typeof allowedPartition> {
  const found = allowedPartition(runtime, caller, 'find', partition)

  return found === KAFKA.unknownTopicOrPartition ? found : allowedPartition(runtime, caller, right, partition)
}

/**
 * Catches up with the catalog if one of a request's partitions is unknown here or forbidden to the client, or if this
 * node has never read the catalog. Returns false if catching up fails. The caller must then report neither "unknown"
 * nor "forbidden", because the client would drop the records that it is producing, or lose its position as a consumer.
 */
export async function awaitPartitions (
  runtime: GrantsRuntime,
  caller: Caller,
  right: Right,
  partitions: readonly TopicPartition[]
): Promise<boolean> {
  const refused = partitions.find(one => typeof allowedPartition(runtime, caller, right, one) === 'number')
  if (refused == null && runtime.access.isFollowed) {
    return true
  }
  // A client without the right goes through `knowsGrants`, which limits how often such a client can make this node
  // catch up.
  const knowing = refused == null || mayUseTopic(runtime, caller, right, refused.topic)
    ? runtime.catalogStream.catchUp().then(() => true)
    : knowsGrants(runtime, caller, right, topicAsked(runtime, caller, refused.topic), isTopicName(refused.topic))
  const late = (): Error => new BusyError('This node is still reading the catalog')

  return await withDeadline(runtime.clock, CATALOG_WAIT_MS, { late }, async () => await knowing).catch(() => false)
}

/** Returns the partitions that a request names. A topic without a list of partitions stands for its partition 0. */
export function partitionsIn (topics: readonly AskedTopic[] | null): TopicPartition[] {
  return (topics ?? []).flatMap(({ name, topic, topicName, partitionIndexes, partitions = partitionIndexes }) =>
    (partitions ?? [0]).map(one => ({
      topic: name ?? topic ?? topicName ?? '',
      partition: typeof one === 'number' ? one : one.partitionIndex
    }))
  )
}

/**
 * Waits until this node knows of recent grants for an object, or for the cluster. Returns false if the node can't read
 * the catalog. The caller must then not report a missing permission, because clients never repeat a request after that
 * error.
 *
 * If the permission is still missing, that is logged, because most of Kafka's responses have no room for a message.
 *
 * @param isLogged - false if no permission would help, as with the id of a deleted topic
 */
export async function knowsGrants (
  { access, refusals }: Pick<GatewayRuntime, 'access' | 'refusals'>,
  caller: Caller,
  right: Right,
  asked?: Asked,
  isLogged = true
): Promise<boolean> {
  try {
    await access.check(caller, right, asked)
    return true
  } catch (err) {
    if (isLogged && err instanceof NotAllowedError) {
      refusals.count('requests of Kafka clients that lacked a permission', JSON.stringify(messageOf(err)))
    }
    return !(err instanceof BusyError)
  }
}

/**
 * Returns partition 0 of a topic on which the client has a right. Catches up with the catalog first, because another
 * node may just have created the topic.
 *
 * @throws {NotAllowedError} if the client lacks the right; {@link KafkaError} if the topic doesn't exist
 */
export async function awaitTopic (
  runtime: Deciding & Pick<GatewayRuntime, 'catalogStream'>,
  caller: Caller,
  right: Right,
  topic: string
): Promise<NamedStream> {
  const { access, catalog, catalogStream } = runtime
  if (access.may(caller, 'describe')) {
    await catalogStream.catchUp()
  } else {
    await access.check(caller, right, { name: topic }) // This limits the work for a client without permissions.
  }
  const whole = isTopicName(topic) ? catalog.byName(topic) : undefined
  if (whole != null || !mayUseTopic(runtime, caller, 'find', topic)) {
    access.demand(caller, right, topicAsked(runtime, caller, topic))
  }
  if (whole == null) {
    throw new KafkaError(KAFKA.unknownTopicOrPartition, `Topic ${topic} does not exist`)
  }

  return whole
}

/**
 * Checks that this node may alter, purge and delete a topic on a client's behalf. The node uses its own key, because it
 * doesn't have the client's. The topic may not exist yet.
 *
 * @throws {KafkaError} with the given code. The message names the command that grants the permission
 */
export function demandNodeAdmin (
  { access, self }: Pick<GatewayRuntime, 'access' | 'self'>,
  { stream, name: topic }: { readonly name: string, readonly stream?: StreamId },
  code: number
): void {
  if (!access.may(self, 'trim', stream == null ? { name: topic } : { stream })) {
    throw new KafkaError(
      code,
      `The nodes may not administer ${topic} for Kafka clients. An admin allows it with: ${shell`catenary grant ${NODES} admin ${topic}`}`
    )
  }
}

/** Returns what a client may do with a topic, as the bits of Kafka's operations. */
export function topicOperations (
  runtime: Deciding & Pick<GatewayRuntime, 'self'>,
  caller: Caller,
  { stream, name }: NamedStream
): number {
  const { access, self } = runtime
  const may = (right: Right): boolean => mayUseTopic(runtime, caller, right, name)
  const isAdministered = access.may(self, 'trim', { stream })

  return operationBits({
    READ: may('read'),
    WRITE: may('append'),
    CREATE: access.may(caller, 'create', { name }),
    DELETE: may('removeRecords') && isAdministered,
    ALTER: may('grow'),
    DESCRIBE: may('find'),
    DESCRIBE_CONFIGS: may('readConfigs'),
    ALTER_CONFIGS: may('configure') && isAdministered
  })
}

/** Returns what a client may do with a group, as the bits of Kafka's operations. */
export function groupOperations ({ access }: Pick<Deciding, 'access'>, caller: Caller, name: string): number {
  const may = (right: Right): boolean => access.may(caller, right, { name })

  return operationBits({
    READ: may('join'),
    DELETE: may('removeGroup'),
    DESCRIBE: may('monitor'),
    DESCRIBE_CONFIGS: may('readGroupConfigs'),
    ALTER_CONFIGS: may('configureGroup')
  })
}

/** Returns what a client may do with the cluster, as the bits of Kafka's operations. That needs DESCRIBE itself. */
export function clusterOperations ({ access }: Pick<Deciding, 'access'>, caller: Caller): number {
  const may = (right: Right): boolean => access.may(caller, right, { name: ALL })
  if (!may('describeNodes')) {
    return 0
  }

  return operationBits({
    CREATE: may('create'),
    ALTER: may('changeAccess'),
    DESCRIBE: true,
    DESCRIBE_CONFIGS: may('readNodeConfigs'),
    ALTER_CONFIGS: may('changeQuotas'),
    IDEMPOTENT_WRITE: access.may(caller, 'getProducerId')
  })
}

function operationBits (allowed: { readonly [Name in OperationName]?: boolean }): number {
  const names = Object.keys(allowed) as OperationName[]

  return names.filter(name => allowed[name]).reduce((bits, name) => bits | 1 << OPERATIONS[name], 0)
}

/**
 * Resolves with true if a majority confirms that a shard is its partition's leader. The shard then has all records that
 * were committed before the call. The confirmation is needed because a leader whose process was paused may have been
 * replaced without knowing it.
 */
export async function isConfirmedLeader (owner: SegmentOwner): Promise<boolean> {
  // The result is false for a sealed segment, because the next segment may already have records, even on other nodes.
  return await owner.confirm(CONFIRM_TIMEOUT_MS).then(() => owner.certificate == null, () => false)
}

/** Returns the first offset of a partition: records before it are trimmed, or were deleted by a Kafka client. */
export function startOf (
  { catalog, segments }: Pick<GatewayRuntime, 'catalog' | 'segments'>,
  stream: StreamId
): Height {
  const kept = segments.newest(stream)?.compacted?.start ?? segments.firstKept(stream)?.height ?? 0

  return Math.max(kept, catalog.byStream(stream)?.kafkaStart ?? 0)
}
