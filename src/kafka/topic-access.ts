/** Finds partitions for a client, without revealing whether a topic exists that the client may not use. */
import { KAFKA } from './errors.js'
import { partitionOf } from './topics.js'
import type { Right } from '../access/rights.js'
import type { Height, StreamId } from '../chain/index.js'
import type { NamedStream } from '../cluster/catalog.js'
import type { GatewayRuntime } from './runtime.js'

/**
 * Returns a partition on which the peer has a right, or else Kafka's error code. A missing topic is only reported as
 * such if the peer would have the right on its name.
 */
export function allowedPartition (
  { access, catalog }: Pick<GatewayRuntime, 'access' | 'catalog'>,
  peer: string,
  right: Right,
  { topic, partition }: { readonly topic: string, readonly partition: number }
): NamedStream | typeof KAFKA.unknownTopicOrPartition | typeof KAFKA.topicAuthorizationFailed {
  const named = partitionOf(catalog, topic, partition)
  const stream = (named ?? partitionOf(catalog, topic, 0))?.stream
  if (!access.may(peer, right, stream == null ? { name: topic } : { stream })) {
    return KAFKA.topicAuthorizationFailed
  }

  return named ?? KAFKA.unknownTopicOrPartition
}

/**
 * Waits until this node knows of recent grants, if the peer lacks a right on one of a request's topics. The clients of
 * a new topic shouldn't be refused because this node lags behind.
 */
export async function awaitGrants (
  runtime: Pick<GatewayRuntime, 'access' | 'catalog'>,
  peer: string,
  right: Right,
  topics: readonly string[]
): Promise<void> {
  const name = topics.find(topic =>
    allowedPartition(runtime, peer, right, { topic, partition: 0 }) === KAFKA.topicAuthorizationFailed
  )
  if (name != null) {
    await runtime.access.check(peer, right, { name }).catch(() => {/* each partition gets its error */})
  }
}

/** Returns the first offset of a partition. */
export function startOf ({ segments }: Pick<GatewayRuntime, 'segments'>, stream: StreamId): Height {
  return segments.firstKept(stream)?.height ?? 0
}
