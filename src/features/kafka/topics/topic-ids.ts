/** Lets the handlers, which only know topic names, serve the newer versions of requests that identify topics by id. */
import { KAFKA } from '../wire/errors.js'
import { awaitPartitions } from './topic-access.js'
import { partitionOf, topicById, topicId } from './topics.js'
import type { Handlers, Session } from '../session.js'
import type { GrantsRuntime } from './topic-access.js'

/** the first version of each API that has ids instead of names */
export const IDS_FROM = { Produce: 13, Fetch: 13, OffsetCommit: 10, OffsetFetch: 10 } as const
/** the prefix of the placeholder name for an unknown id. No topic can have such a name */
const UNKNOWN = '#'

type Identified = { readonly topicId: string }

/** Returns the name of the topic with an id. For an unknown id, returns a placeholder that `isUnknownId` recognizes. */
export function nameOfId (catalog: GrantsRuntime['catalog'], id: string): string {
  return topicById(catalog, id)?.name ?? UNKNOWN + id
}

export function isUnknownId (name: string): boolean {
  return name.startsWith(UNKNOWN)
}

/** Returns handlers that accept ids. Fetch resolves ids itself, because a fetch session can outlive a topic. */
export function withTopicIds (runtime: GrantsRuntime, handlers: Handlers): Handlers {
  const { catalog } = runtime
  const named = <T extends Identified>(topics: readonly T[]): Array<T & { name: string }> =>
    topics.map(topic => ({ ...topic, name: nameOfId(catalog, topic.topicId) }))
  const results = <P>(name: string, partitions: readonly P[] = []): readonly P[] =>
    isUnknownId(name) ? partitions.map(one => ({ ...one, errorCode: KAFKA.unknownTopicId })) : partitions
  // Another node may just have created a topic, so an unknown id makes this node catch up with the catalog.
  const awaitIds = async (topics: readonly Identified[], session: Session): Promise<boolean> =>
    await awaitPartitions(
      runtime,
      session,
      'read',
      named(topics).flatMap(({ name }) => isUnknownId(name) ? { topic: name, partition: 0 } : [])
    )
  const produceByIds: Handlers['Produce'] = async (request, session) => {
    // Nothing is awaited before the handler is called, so that no later request overtakes this request.
    const topicData = named(request.topicData)
    const response = await handlers.Produce({ ...request, topicData }, session)
    if (response == null) {
      return undefined
    }
    const responses = topicData.map(({ name, topicId }, index) => ({
      topicId,
      partitionResponses: results(name, response.responses?.[index]?.partitionResponses)
    }))
    return { ...response, responses }
  }

  return {
    ...handlers,
    async Produce (request, session) {
      if (session.version < IDS_FROM.Produce) {
        return await handlers.Produce(request, session)
      }
      return await produceByIds(request, session)
    },
    async OffsetCommit (request, session) {
      if (session.version < IDS_FROM.OffsetCommit) {
        return await handlers.OffsetCommit(request, session)
      }
      await awaitIds(request.topics, session)
      const asked = named(request.topics)
      const response = await handlers.OffsetCommit({ ...request, topics: asked }, session)
      const topics = asked.map(({ name, topicId }, index) => ({
        topicId,
        partitions: results(name, response?.topics?.[index]?.partitions)
      }))
      return { ...response, topics }
    },
    async OffsetFetch (request, session) {
      if (session.version < IDS_FROM.OffsetFetch) {
        return await handlers.OffsetFetch(request, session)
      }
      await awaitIds(request.groups.flatMap(({ topics }) => topics ?? []), session)
      const asked = request.groups.map(group => ({ ...group, topics: group.topics && named(group.topics) }))
      const ids = new Map(asked.flatMap(({ topics }) => topics ?? []).map(({ name, topicId }) => [name, topicId]))
      const response = await handlers.OffsetFetch({ ...request, groups: asked }, session)
      const groups = response?.groups?.map(group => ({
        ...group,
        topics: group.topics?.map(({ name = '', partitions }) => ({
          topicId: ids.get(name) ?? topicId([partitionOf(catalog, name, 0) ?? []].flat()),
          partitions: results(name, partitions)
        }))
      }))
      return { ...response, groups }
    }
  }
}
