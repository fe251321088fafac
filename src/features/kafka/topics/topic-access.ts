/** Finds partitions for a client, without revealing whether a topic exists that the client may not use. */
import { ALL, NODES } from '../../../access/rules.js'
import { withDeadline } from '../../../base/deadline.js'
import { BusyError, NotAllowedError } from '../../../base/errors.js'
import { ANONYMOUS } from '../anonymous.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { isTopicName, partitionOf } from './topics.js'
import type { Right } from '../../../access/rights.js'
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
  readonly partitions?: ReadonlyArray<number | { readonly partitionIndex: number }>
  readonly partitionIndexes?: readonly number[]
}

/** the bits of Kafka's authorized operations */
const OPERATION = {
  read: 1 << 3,
  write: 1 << 4,
  create: 1 << 5,
  remove: 1 << 6,
  alter: 1 << 7,
  describe: 1 << 8,
  describeConfigs: 1 << 10,
  alterConfigs: 1 << 11,
  idempotentWrite: 1 << 12
} as const

/** Returns what a client that may describe a group can do with it, as the bits of Kafka's operations. */
export function groupOperations (mayJoin: boolean): number {
  return OPERATION.describe | (mayJoin ? OPERATION.read | OPERATION.remove : 0)
}

/**
 * Returns a partition on which the peer has a right, or else Kafka's error code. A missing topic is only reported as
 * such if the peer would have the right on its name.
 */
export function allowedPartition (
  { access, catalog }: Pick<GatewayRuntime, 'access' | 'catalog'>,
  peer: string,
  right: Right,
  { topic, partition }: TopicPartition
): NamedStream | typeof KAFKA.unknownTopicOrPartition | typeof KAFKA.topicAuthorizationFailed {
  const named = partitionOf(catalog, topic, partition)
  const stream = (named ?? partitionOf(catalog, topic, 0))?.stream
  if (!access.may(peer, right, stream == null ? { name: topic } : { stream })) {
    return KAFKA.topicAuthorizationFailed
  }

  return named ?? KAFKA.unknownTopicOrPartition
}

/**
 * Catches up with the catalog if one of a request's partitions is unknown here or forbidden to the peer, or if this
 * node has never read the catalog. Returns false if catching up fails. The caller must then report neither "unknown"
 * nor "forbidden", because the client would drop the records that it is producing, or lose its position as a consumer.
 */
export async function awaitPartitions (
  runtime: Pick<GatewayRuntime, 'access' | 'catalog' | 'catalogStream' | 'clock'>,
  peer: string,
  right: Right,
  partitions: readonly TopicPartition[]
): Promise<boolean> {
  const refused = partitions.find(one => typeof allowedPartition(runtime, peer, right, one) === 'number')
  if (refused == null && runtime.access.isFollowed) {
    return true
  }
  // A peer without the right goes through `knowsGrants`, which limits how often such a peer can make this node catch
  // up.
  const knowing = refused == null || runtime.access.may(peer, right, { name: refused.topic })
    ? runtime.catalogStream.catchUp().then(() => true)
    : knowsGrants(runtime, peer, right, refused.topic)
  const late = (): Error => new BusyError('This node is still reading the catalog')

  return await withDeadline(runtime.clock, CATALOG_WAIT_MS, { late }, async () => await knowing).catch(() => false)
}

/** Returns the partitions that a request names. A topic without a list of partitions stands for its partition 0. */
export function partitionsIn (topics: readonly AskedTopic[] | null): TopicPartition[] {
  return (topics ?? []).flatMap(({ name, topic, partitionIndexes, partitions = partitionIndexes }) =>
    (partitions ?? [0]).map(one => ({
      topic: name ?? topic ?? '',
      partition: typeof one === 'number' ? one : one.partitionIndex
    }))
  )
}

/**
 * Waits until this node knows of recent grants for a name, or for the cluster. Returns false if the node can't read the
 * catalog. The caller must then not report a missing permission, because clients never repeat a request after that
 * error.
 */
export async function knowsGrants (
  { access }: Pick<GatewayRuntime, 'access'>,
  peer: string,
  right: Right,
  name?: string
): Promise<boolean> {
  return await access.check(peer, right, { name }).then(() => true, (err: unknown) => !(err instanceof BusyError))
}

/**
 * Returns partition 0 of a topic that the peer may find. Catches up with the catalog first, because another node may
 * just have created the topic.
 */
export async function awaitTopic (
  runtime: Pick<GatewayRuntime, 'access' | 'catalog' | 'catalogStream'>,
  peer: string,
  topic: string
): Promise<NamedStream> {
  const { access, catalog, catalogStream } = runtime
  await access.check(peer, 'describe') // This comes first, so that a client without permissions causes no further work.
  await catalogStream.catchUp()
  const whole = isTopicName(topic) ? catalog.byName(topic) : undefined
  if (!access.may(peer, 'find', whole == null ? { name: topic } : { stream: whole.stream })) {
    throw new NotAllowedError(peer, 'look for', topic, 'read')
  }
  if (whole == null) {
    throw new KafkaError(KAFKA.unknownTopicOrPartition, `Topic ${topic} does not exist`)
  }

  return whole
}

/**
 * Returns true if a client is an admin of a topic, which is given as its partition 0. A topic that an anonymous client
 * has created has no admins. Anonymous clients count as its admins for as long as they may create a topic of that name.
 */
export function isAdminOf (
  { access, catalog }: Pick<GatewayRuntime, 'access' | 'catalog'>,
  peer: string,
  { stream, name, genesis }: NamedStream
): boolean {
  return access.may(peer, 'manage', { stream }) ||
    (peer === ANONYMOUS && genesis.creator === peer && catalog.rules.lists.get(stream)?.admins.length === 0 &&
      access.may(peer, 'create', { name }))
}

/**
 * Checks that a client may alter, purge and delete a topic, and that this node may do so on the client's behalf. The
 * node uses its own key, because it doesn't have the client's.
 *
 * @throws {NotAllowedError} if the client lacks the permission
 * @throws {KafkaError} with the given code if the node lacks the permission. The message names the command that grants
 * it
 */
export function demandAdmin (
  runtime: Pick<GatewayRuntime, 'access' | 'catalog' | 'self'>,
  peer: string,
  whole: NamedStream,
  code: number
): void {
  if (!isAdminOf(runtime, peer, whole)) {
    throw new NotAllowedError(peer, 'administer', whole.name, 'admin')
  }
  demandNodeAdmin(runtime, whole, code)
}

/** @throws {KafkaError} with the given code unless this node may administer a topic, which may not exist yet */
export function demandNodeAdmin (
  { access, self }: Pick<GatewayRuntime, 'access' | 'self'>,
  { stream, name: topic }: { readonly name: string, readonly stream?: StreamId },
  code: number
): void {
  if (!access.may(self, 'trim', stream == null ? { name: topic } : { stream })) {
    throw new KafkaError(
      code,
      `The nodes may not administer ${topic} for Kafka clients. An admin allows it with: catenary grant ${NODES} admin ${topic}`
    )
  }
}

/** Returns what a client may do with a topic, as the bits of Kafka's operations. */
export function topicOperations (
  runtime: Pick<GatewayRuntime, 'access' | 'catalog' | 'self'>,
  peer: string,
  whole: NamedStream
): number {
  const { access, self } = runtime
  const { stream, name } = whole
  const { read, write, create, remove, alter, describe, describeConfigs, alterConfigs } = OPERATION
  const isAdmin = isAdminOf(runtime, peer, whole)

  return describe | describeConfigs | (access.may(peer, 'read', { stream }) ? read : 0) |
    (access.may(peer, 'append', { stream }) ? write : 0) | (access.may(peer, 'create', { name }) ? create : 0) |
    (isAdmin ? alter : 0) | (isAdmin && access.may(self, 'trim', { stream }) ? remove | alterConfigs : 0)
}

/** Returns what a client may do with the cluster, as the bits of Kafka's operations. */
export function clusterOperations ({ access }: Pick<GatewayRuntime, 'access'>, peer: string): number {
  const { create, describe, describeConfigs, idempotentWrite } = OPERATION

  return (access.may(peer, 'describe') ? describe | describeConfigs | idempotentWrite : 0) |
    (access.may(peer, 'create', { name: ALL }) ? create : 0)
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
