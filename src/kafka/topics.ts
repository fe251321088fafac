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

/** Returns one partition of a topic, without listing the others. */
export function partitionOf (
  catalog: Pick<CatalogActor, 'byName'>,
  topic: string,
  index: number
): NamedStream | undefined {
  if (!isTopicName(topic)) {
    return undefined
  }
  const whole = catalog.byName(topic)
  if (whole != null) {
    return index === 0 ? whole : undefined
  }

  return catalog.byName(partitionName(topic, 0)) == null ? undefined : catalog.byName(partitionName(topic, index))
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

/** Returns a function that finds a topic's name by its id. It reads the catalog once, when it is first called. */
export function topicsById (catalog: Pick<CatalogActor, 'byName' | 'streams'>): (id: string) => string | undefined {
  let names: Map<string, string> | undefined

  return id => {
    names ??= new Map([...topicNames(catalog)].map(name => [topicId([partitionOf(catalog, name, 0)!]), name]))
    return names.get(id)
  }
}

/** Returns the topic that a stream belongs to, and its partition; undefined if clients don't see it as one. */
export function topicOf (
  catalog: Pick<CatalogActor, 'byName' | 'byStream'>,
  stream: StreamId
): { readonly topic: string, readonly partition: number } | undefined {
  const name = catalog.byStream(stream)?.name ?? ''
  const topic = isTopicName(name) ? name : name.slice(0, Math.max(0, name.lastIndexOf('/')))
  const partition = topic === name ? 0 : Number(name.slice(topic.length + 1))

  return partitionOf(catalog, topic, partition)?.stream === stream ? { topic, partition } : undefined
}
