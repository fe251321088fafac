/**
 * The streams that Kafka clients see as topics. The stream `orders` is a topic with one partition; the streams
 * `orders/0`, `orders/1` and so on are the partitions of another one.
 */
import { CATALOG_NAME, idToHash, toHex } from '../chain/index.js'
import type { StreamId } from '../chain/index.js'
import type { CatalogActor, NamedStream } from '../cluster/catalog.js'

/** what Kafka accepts as the name of a topic */
const TOPIC_NAME = /^[\w.-]{1,249}$/
const FIRST_PARTITION = '/0'
const TOPIC_ID_BYTES = 16

export function isTopicName (name: string): boolean {
  return TOPIC_NAME.test(name) && name !== '.' && name !== '..' && name !== CATALOG_NAME
}

export function partitionName (topic: string, index: number): string {
  return `${topic}/${index}`
}

/** Returns a topic's partitions in order; an empty list if it doesn't exist. */
export function partitionsOf (catalog: Pick<CatalogActor, 'byName'>, topic: string): readonly NamedStream[] {
  if (!isTopicName(topic)) {
    return []
  }
  const whole = catalog.byName(topic)
  if (whole != null) {
    return [whole]
  }
  const partitions: NamedStream[] = []
  for (
    let next = catalog.byName(partitionName(topic, 0));
    next != null;
    next = catalog.byName(partitionName(topic, partitions.length))
  ) {
    partitions.push(next)
  }

  return partitions
}

/** Returns the names of all topics. */
export function topicNames (catalog: Pick<CatalogActor, 'streams'>): Set<string> {
  const names = new Set<string>()
  for (const { name } of catalog.streams) {
    const topic = name.endsWith(FIRST_PARTITION) ? name.slice(0, -FIRST_PARTITION.length) : name
    if (isTopicName(topic)) {
      names.add(topic)
    }
  }

  return names
}

/** Returns a topic's id as hex digits: clients notice by it that a topic was deleted and created again. */
export function topicId ([first]: readonly NamedStream[]): string {
  return first == null ? '' : toHex(idToHash(first.stream).subarray(0, TOPIC_ID_BYTES))
}

/** Returns the topic that a stream belongs to, and its partition; undefined if clients don't see it as one. */
export function topicOf (
  catalog: Pick<CatalogActor, 'byName' | 'byStream'>,
  stream: StreamId
): { readonly topic: string, readonly partition: number } | undefined {
  const name = catalog.byStream(stream)?.name ?? ''
  const topic = isTopicName(name) ? name : name.slice(0, Math.max(0, name.lastIndexOf('/')))
  const partition = partitionsOf(catalog, topic).findIndex(named => named.stream === stream)

  return partition === -1 ? undefined : { topic, partition }
}
