/** Finds partitions for a client, without revealing whether a topic exists that the client may not use. */
import { KAFKA } from './errors.js'
import { partitionOf } from './topics.js'
import type { Right } from '../access/rights.js'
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
