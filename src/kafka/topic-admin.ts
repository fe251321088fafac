/** Creates, describes and removes topics for clients. */
import { withDeadline } from '../base/deadline.js'
import {
  BusyError,
  InvalidArgumentError,
  InvalidDescriptorError,
  NotAllowedError,
  QuotaError,
  StreamExistsError
} from '../base/errors.js'
import { SHARDS_MAX } from '../chain/index.js'
import { resolveSettings } from '../client/options.js'
import { ANONYMOUS } from './anonymous.js'
import { distinct } from './distinct.js'
import { KAFKA, KafkaError, readCode } from './errors.js'
import { configsOf, nodeConfigs, settingsFor } from './topic-configs.js'
import { isTopicName, partitionName, partitionOf, partitionsOf, topicId, topicsById } from './topics.js'
import type { StreamSettings } from '../client/options.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { GatewayRuntime } from './runtime.js'
import type { ItemOf } from './schema.js'
import type { Handlers, Session } from './session.js'

/** segments of topics that a client has only named, in bytes: there may be many by mistake */
const SMALL_SEGMENT_BYTES = 16 * 1024 * 1024
/** how long a client that has only named a topic waits for it, in ms */
const NAMED_TIMEOUT_MS = 2_000
const NONCE_BYTES = 16
const REPLICATION_DEFAULT = 3
export const PARTITIONS_MAX = 1_024
/** kinds of resources that have configurations */
const [TOPIC, NODE] = [2, 4] as const

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog' | 'client' | 'clock' | 'services' | 'shards'>

type CreatedTopic = ItemOf<ResponseOf<'CreateTopics'>['topics']>
type DeletedTopic = ItemOf<ResponseOf<'DeleteTopics'>['responses']>
type DescribedResource = ItemOf<ResponseOf<'DescribeConfigs'>['results']>

export class TopicAdmin {
  readonly handlers: Handlers<'CreateTopics' | 'DeleteTopics' | 'DescribeConfigs'> = {
    CreateTopics: async (request, session) => await this.#createTopics(request, session),
    DeleteTopics: async (request, session) => await this.#deleteTopics(request, session),
    DescribeConfigs: (request, session) => this.#describeConfigs(request, session)
  }

  readonly #runtime: Runtime

  constructor (runtime: Runtime) {
    this.#runtime = runtime
  }

  /** Creates a topic that a client has named in a request for metadata. */
  async createNamed (topic: string, session: Session): Promise<void> {
    const late = (): Error => new BusyError(`Topic ${topic} is being created`)
    await withDeadline(this.#runtime.clock, NAMED_TIMEOUT_MS, { late }, async () => {
      await this.#create(topic, { segmentBytes: SMALL_SEGMENT_BYTES }, session)
    })
  }

  async #createTopics (
    { topics, validateOnly }: RequestOf<'CreateTopics'>,
    session: Session
  ): Promise<ResponseOf<'CreateTopics'>> {
    return {
      topics: await Promise.all(
        distinct(topics, ({ name }) => name).map(async (topic): Promise<CreatedTopic> => {
          try {
            return { name: topic.name, ...await this.#createTopic(topic, validateOnly, session) }
          } catch (err) {
            return { name: topic.name, errorCode: creationCode(err), errorMessage: (err as Error).message }
          }
        })
      )
    }
  }

  async #createTopic (
    { name, numPartitions, replicationFactor, assignments, configs }: ItemOf<RequestOf<'CreateTopics'>['topics']>,
    validateOnly: boolean,
    session: Session
  ): Promise<CreatedTopic> {
    const { access, catalog } = this.#runtime
    const count = numPartitions === -1 ? 1 : numPartitions
    const copies = replicationFactor === -1 ? REPLICATION_DEFAULT : replicationFactor
    if (!isTopicName(name)) {
      throw new KafkaError(
        KAFKA.invalidTopic,
        `${name} is not a valid name: use up to 249 letters, digits, dots, underscores and hyphens`
      )
    }
    if (assignments.length > 0) {
      throw new KafkaError(
        KAFKA.invalidReplicaAssignment,
        'Replicas are placed by the cluster: leave out the assignment'
      )
    }
    if (count < 1 || count > PARTITIONS_MAX) {
      throw new KafkaError(KAFKA.invalidPartitions, `A topic has 1 to ${PARTITIONS_MAX} partitions`)
    }
    if (copies < 1 || copies > SHARDS_MAX) {
      throw new KafkaError(KAFKA.invalidReplicationFactor, `A topic has 1 to ${SHARDS_MAX} replicas`)
    }
    const settings = settingsFor(configs, copies)
    await access.check(session.peer, 'create', { name })
    if (partitionsOf(catalog, name).length > 0) {
      throw new KafkaError(KAFKA.topicAlreadyExists, `Topic ${name} exists`)
    }
    const names = count === 1 ? [name] : Array.from({ length: count }, (_, index) => partitionName(name, index))
    const surplus = [...catalog.streams].filter(stream =>
      stream.name.startsWith(`${name}/`) && /^\d+$/.test(stream.name.slice(name.length + 1)) &&
      !names.includes(stream.name)
    )
    if (surplus.length > 0) {
      throw new KafkaError(
        KAFKA.invalidPartitions,
        `These streams are in the way: ${
          surplus.map(({ name }) => name).join(', ')
        }. Remove them, or create the topic with as many partitions`
      )
    }
    if (!validateOnly) {
      // the first partition comes last, so that the topic exists either completely or not at all
      for (const stream of names.reverse()) {
        if (catalog.byName(stream) == null) {
          await this.#create(stream, settings, session)
        }
      }
    }
    const described = configsOf(resolveSettings(name, { ...settings, content: 'records' }, session.peer))

    return {
      topicId: topicId(partitionsOf(catalog, name)),
      numPartitions: count,
      replicationFactor: copies,
      configs: described.map(({ name, value, readOnly, configSource }) => ({ name, value, readOnly, configSource }))
    }
  }

  /** Creates a stream on behalf of the client, which becomes its admin. Everyone has the key of anonymous clients. */
  async #create (name: string, settings: StreamSettings, { peer }: Session): Promise<void> {
    const { access, services, clock } = this.#runtime
    await access.check(peer, 'create', { name })
    const resolved = resolveSettings(name, {
      ...settings,
      content: 'records',
      ...peer === ANONYMOUS ? { admins: [] } : {}
    }, peer)
    await services.admin.createStream({ settings: resolved, nonce: clock.randomHex(NONCE_BYTES) }, peer)
  }

  async #deleteTopics (
    { topics, topicNames }: RequestOf<'DeleteTopics'>,
    session: Session
  ): Promise<ResponseOf<'DeleteTopics'>> {
    const nameOf = topicsById(this.#runtime.catalog)
    const asked = session.version >= 6 ? topics : topicNames.map(name => ({ name, topicId: '' }))

    return {
      responses: await Promise.all(
        distinct(asked, ({ topicId, name }) => name ?? topicId).map(
          async ({ name, topicId }): Promise<DeletedTopic> => {
            const topic = name ?? nameOf(topicId)
            try {
              if (topic == null) {
                throw new KafkaError(KAFKA.unknownTopicId, 'No topic has this id')
              }
              await this.#delete(topic, session)
              return { name: topic, topicId }
            } catch (err) {
              return { name: topic, topicId, errorCode: readCode(err), errorMessage: (err as Error).message }
            }
          }
        )
      )
    }
  }

  /** Removes a topic with the node's own key, since the gateway doesn't have the client's. */
  async #delete (topic: string, { peer }: Session): Promise<void> {
    const { access, catalog, client } = this.#runtime
    await access.check(peer, 'describe') // a client without permissions doesn't learn whether the topic exists
    const partitions = partitionsOf(catalog, topic)
    if (partitions.length === 0) {
      throw new KafkaError(KAFKA.unknownTopicOrPartition, `Topic ${topic} does not exist`)
    }
    for (const { stream, name } of partitions) {
      try {
        await access.check(peer, 'trim', { stream }) // requires an admin grant by name, as removal does
        await (await client.openStream(stream)).remove()
      } catch (err) {
        if (err instanceof NotAllowedError) {
          throw new KafkaError(
            KAFKA.topicDeletionDisabled,
            `${topic} can't be deleted through Kafka: ${err.message}. An admin can remove it with catenary stream remove ${name}`
          )
        }
        throw err
      }
    }
  }

  #describeConfigs (
    { resources }: RequestOf<'DescribeConfigs'>,
    { peer }: Session
  ): ResponseOf<'DescribeConfigs'> {
    const asked = distinct(resources, ({ resourceType, resourceName }) => `${resourceType} ${resourceName}`)

    return { results: asked.map(resource => this.#describeResource(resource, peer)) }
  }

  #describeResource (
    { resourceType, resourceName, configurationKeys }: ItemOf<RequestOf<'DescribeConfigs'>['resources']>,
    peer: string
  ): DescribedResource {
    const { access, catalog, shards } = this.#runtime
    const first = resourceType === TOPIC ? partitionOf(catalog, resourceName, 0) : undefined
    const isVisible = first == null
      ? resourceType === NODE && access.may(peer, 'describe')
      : access.may(peer, 'find', { stream: first.stream })
    if (!isVisible) {
      const errorCode = resourceType === TOPIC
        ? first == null && access.may(peer, 'describe')
          ? KAFKA.unknownTopicOrPartition
          : KAFKA.topicAuthorizationFailed
        : resourceType === NODE
        ? KAFKA.clusterAuthorizationFailed
        : KAFKA.invalidRequest
      const errorMessage = 'There are no configurations for this resource, or the client may not read them'
      return { resourceType, resourceName, errorCode, errorMessage }
    }
    const configs = first == null
      ? nodeConfigs()
      : configsOf((shards.tail(first.stream) ?? first.genesis).descriptor.settings)

    return {
      resourceType,
      resourceName,
      configs: configs.filter(({ name }) => configurationKeys == null || configurationKeys.includes(name))
    }
  }
}

function creationCode (err: unknown): number {
  if (err instanceof KafkaError) {
    return err.code
  }

  return err instanceof NotAllowedError
    ? KAFKA.topicAuthorizationFailed
    : err instanceof StreamExistsError
    ? KAFKA.topicAlreadyExists
    : err instanceof QuotaError
    ? KAFKA.policyViolation
    : err instanceof InvalidArgumentError || err instanceof InvalidDescriptorError
    ? KAFKA.invalidConfig
    : KAFKA.requestTimedOut
}
