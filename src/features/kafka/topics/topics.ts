/** The streams that Kafka clients see as topics: those whose names Kafka accepts, each with its partitions. */
import { isTopicName } from '../../../access/topic-name.js'
import { idToHash, partitionName, toHex, wholeNameOf } from '../../../chain/index.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { CatalogActor, NamedStream } from '../../../cluster/catalog.js'

const TOPIC_ID_BYTES = 16
/**
 * Kafka's internal topics, which clients can't create. They are refused because a monitoring tool would read an empty
 * topic of such a name, and wrongly conclude that all is well.
 */
const RESERVED = ['__cluster_metadata', '__consumer_offsets', '__share_group_state', '__transaction_state']

/** Returns true for the names of Kafka's internal topics, which clients can't create. */
export function isReserved (name: string): boolean {
  return RESERVED.includes(name)
}

/** Returns false for the zero id, which a request has if it identifies its topic by name. */
export function isTopicId (id: string): boolean {
  return /[^0]/.test(id)
}

/** Returns a topic's partitions in order; an empty list if it doesn't exist, or isn't completely created yet. */
export function partitionsOf (
  catalog: Pick<CatalogActor, 'byName' | 'partitionsOf'>,
  topic: string
): readonly NamedStream[] {
  const whole = isTopicName(topic) ? catalog.byName(topic) : undefined

  return whole == null ? [] : catalog.partitionsOf(whole.stream)
}

/** Returns one partition of a topic, without listing the others. */
export function partitionOf (
  catalog: Pick<CatalogActor, 'byName' | 'partitionCount'>,
  topic: string,
  index: number
): NamedStream | undefined {
  const whole = isTopicName(topic) ? catalog.byName(topic) : undefined

  return whole == null || index < 0 || index >= catalog.partitionCount(whole.stream)
    ? undefined
    : catalog.byName(partitionName(topic, index))
}

/** Returns partition 0 of every topic. */
export function allTopics (catalog: Pick<CatalogActor, 'streams'>): NamedStream[] {
  return [...catalog.streams].filter(({ name }) => isTopicName(name))
}

const ids = new WeakMap<NamedStream, string>()

/** Returns a topic's id as hex digits. The id lets clients notice that a topic was deleted and created again. */
export function topicId ([first]: readonly NamedStream[]): string {
  if (first != null && !ids.has(first)) {
    ids.set(first, toHex(idToHash(first.stream).subarray(0, TOPIC_ID_BYTES)))
  }

  return first == null ? '' : ids.get(first)!
}

/**
 * For each catalog, the names of its topics by topic id, and the catalog's end height at the time when they were
 * listed.
 */
const indexes = new WeakMap<object, { readonly end: Height, readonly names: ReadonlyMap<string, string> }>()

/** Returns partition 0 of the topic with an id. The index of ids is only rebuilt if it lacks this id. */
export function topicById (
  catalog: Pick<CatalogActor, 'byName' | 'end' | 'streams'>,
  id: string
): NamedStream | undefined {
  let index = indexes.get(catalog)
  if (index == null || (!index.names.has(id) && index.end !== catalog.end)) {
    index = { end: catalog.end, names: new Map(allTopics(catalog).map(first => [topicId([first]), first.name])) }
    indexes.set(catalog, index)
  }
  const first = catalog.byName(index.names.get(id) ?? '')

  return first != null && topicId([first]) === id ? first : undefined
}

/**
 * Returns the topic that a stream belongs to, and the stream's partition number; undefined if Kafka clients don't see
 * the stream as a partition of a topic.
 */
export function topicOf (
  catalog: Pick<CatalogActor, 'byName' | 'byStream' | 'partitionCount'>,
  stream: StreamId
): { readonly topic: string, readonly partition: number } | undefined {
  const settings = catalog.byStream(stream)?.genesis.descriptor.settings
  const [topic, partition] = settings == null ? ['', 0] : [wholeNameOf(settings), settings.partition ?? 0]

  return partitionOf(catalog, topic, partition)?.stream === stream ? { topic, partition } : undefined
}
