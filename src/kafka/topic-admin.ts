/** Creates, extends, describes and removes topics for clients. */
import { withDeadline } from '../base/deadline.js'
import {
  BusyError,
  CatalogFullError,
  InvalidArgumentError,
  InvalidDescriptorError,
  NoRoomError,
  NotAllowedError,
  QuotaError,
  StreamExistsError,
  StreamLockedError,
  StreamNotFoundError,
  StreamRemovedError
} from '../base/errors.js'
import { SHARDS_MAX, whyNotPartitions } from '../chain/index.js'
import { resolveSettings } from '../client/options.js'
import { ANONYMOUS } from './anonymous.js'
import { distinct } from './distinct.js'
import { codeOf, KAFKA, KafkaError, readCode } from './errors.js'
import { configsOf, nodeConfigs, REPLICATION_DEFAULT, settingsFor } from './topic-configs.js'
import { isTopicName, partitionOf, partitionsOf, topicId, topicsById } from './topics.js'
import type { StreamSettings } from '../client/options.js'
import type { NamedStream } from '../cluster/catalog.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { GatewayRuntime } from './runtime.js'
import type { ItemOf } from './schema.js'
import type { Handlers, Session } from './session.js'

/** how long a client that has only named a topic waits for it, in ms */
const NAMED_TIMEOUT_MS = 2_000
const NONCE_BYTES = 16
/** kinds of resources that have configurations */
const [TOPIC, NODE] = [2, 4] as const

type Runtime = Pick<GatewayRuntime, 'access' | 'catalog' | 'catalogStream' | 'client' | 'clock' | 'creator' | 'shards'>

type CreatedTopic = ItemOf<ResponseOf<'CreateTopics'>['topics']>
type DeletedTopic = ItemOf<ResponseOf<'DeleteTopics'>['responses']>
type DescribedResource = ItemOf<ResponseOf<'DescribeConfigs'>['results']>

export class TopicAdmin {
  readonly handlers: Handlers<'CreateTopics' | 'CreatePartitions' | 'DeleteTopics' | 'DescribeConfigs'> = {
    CreateTopics: async (request, session) => await this.#createTopics(request, session),
    CreatePartitions: async (request, session) => await this.#createPartitions(request, session),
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
      await this.#create(topic, {}, this.#runtime.catalog.kafkaDefaults.partitions, session)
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
            return {
              name: topic.name,
              errorCode: creationCode(err, KAFKA.invalidConfig),
              errorMessage: (err as Error).message
            }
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
    const count = numPartitions === -1 ? catalog.kafkaDefaults.partitions : numPartitions
    const copies = replicationFactor === -1 ? REPLICATION_DEFAULT : replicationFactor
    if (!isTopicName(name)) {
      throw new KafkaError(
        KAFKA.invalidTopic,
        `${name} is not a valid name: use up to 249 letters, digits, dots, underscores and hyphens`
      )
    }
    if (assignments.length > 0) {
      throw assignmentError()
    }
    const reason = whyNotPartitions(name, count, { withGroups: false })
    if (reason != null) {
      throw new KafkaError(KAFKA.invalidPartitions, `Can't create ${name}: ${reason}`)
    }
    if (copies < 1 || copies > SHARDS_MAX) {
      throw new KafkaError(KAFKA.invalidReplicationFactor, `A topic has 1 to ${SHARDS_MAX} replicas`)
    }
    const settings = settingsFor(configs, copies)
    await access.check(session.peer, 'create', { name })
    if (partitionsOf(catalog, name).length > 0) {
      await this.#runtime.catalogStream.catchUp() // another node may just have removed it
    }
    if (partitionsOf(catalog, name).length > 0) {
      throw new KafkaError(KAFKA.topicAlreadyExists, `Topic ${name} exists`)
    }
    if (!validateOnly) {
      await this.#create(name, settings, count, session)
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
  async #create (name: string, settings: StreamSettings, count: number, { peer }: Session): Promise<void> {
    const { access, creator, clock } = this.#runtime
    await access.check(peer, 'create', { name })
    const resolved = resolveSettings(name, {
      ...settings,
      content: 'records',
      ...peer === ANONYMOUS ? { admins: [] } : {}
    }, peer)
    await creator.create({
      settings: { ...resolved, ...count > 1 ? { partitions: count } : {} },
      nonce: clock.randomHex(NONCE_BYTES)
    }, peer)
  }

  async #createPartitions (
    { topics, validateOnly }: RequestOf<'CreatePartitions'>,
    session: Session
  ): Promise<ResponseOf<'CreatePartitions'>> {
    const repeated = new Set<string>()
    const seen = new Set<string>()
    for (const { name } of topics) {
      ;(seen.has(name) ? repeated : seen).add(name)
    }

    return {
      results: await Promise.all(
        distinct(topics, ({ name }) => name).map(async topic => {
          const { name } = topic
          try {
            if (repeated.has(name)) {
              throw new KafkaError(KAFKA.invalidRequest, `The request names ${name} more than once`)
            }
            await this.#addPartitions(topic, validateOnly, session)
            return { name }
          } catch (err) {
            return { name, errorCode: creationCode(err, KAFKA.invalidPartitions), errorMessage: (err as Error).message }
          }
        })
      )
    }
  }

  async #addPartitions (
    { name, count, assignments }: ItemOf<RequestOf<'CreatePartitions'>['topics']>,
    validateOnly: boolean,
    { peer }: Session
  ): Promise<void> {
    const { access, catalog, creator } = this.#runtime
    const { stream } = await this.#find(name, peer)
    await access.check(peer, 'find', { stream }) // the catalog decides who may add partitions
    if (count === catalog.partitionCount(stream)) {
      throw new KafkaError(KAFKA.invalidPartitions, `Topic ${name} already has ${count} partitions`)
    }
    await creator.checkAddPartitions({ stream, partitions: count }, peer)
    if (assignments != null) {
      throw assignmentError()
    }
    if (!validateOnly) {
      await creator.addPartitions({ stream, partitions: count }, peer)
    }
  }

  /** Returns partition 0 of a topic, which another node may just have created. */
  async #find (topic: string, peer: string): Promise<NamedStream> {
    const { access, catalog, catalogStream } = this.#runtime
    await access.check(peer, 'describe') // a client without permissions doesn't learn whether the topic exists
    await catalogStream.catchUp()
    const whole = isTopicName(topic) ? catalog.byName(topic) : undefined
    if (whole == null) {
      throw new KafkaError(KAFKA.unknownTopicOrPartition, `Topic ${topic} does not exist`)
    }

    return whole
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
    const { access, catalogStream, client } = this.#runtime
    const { stream } = await this.#find(topic, peer)
    try {
      await access.check(peer, 'trim', { stream }) // requires an admin grant by name, as removal does
      await (await client.openStream(stream)).remove()
    } catch (err) {
      if (err instanceof NotAllowedError) {
        throw new KafkaError(
          KAFKA.topicDeletionDisabled,
          `${topic} can't be deleted through Kafka: ${err.message}. An admin can remove it with catenary stream remove ${topic}`
        )
      }
      throw err
    }
    await catalogStream.catchUp() // another node may have taken the command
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
      ? nodeConfigs(catalog.kafkaDefaults)
      : configsOf((shards.tail(first.stream) ?? first.genesis).descriptor.settings)

    return {
      resourceType,
      resourceName,
      configs: configs.filter(({ name }) => configurationKeys == null || configurationKeys.includes(name))
    }
  }
}

function assignmentError (): KafkaError {
  return new KafkaError(KAFKA.invalidReplicaAssignment, 'Replicas are placed by the cluster: leave out the assignment')
}

/** Returns the code for a failed creation of a topic or of partitions. @param invalid - the code for invalid input */
function creationCode (err: unknown, invalid: number): number {
  return codeOf(err, [
    [NotAllowedError, KAFKA.topicAuthorizationFailed],
    [StreamExistsError, KAFKA.topicAlreadyExists],
    [StreamNotFoundError, KAFKA.unknownTopicOrPartition],
    [StreamRemovedError, KAFKA.unknownTopicOrPartition],
    [StreamLockedError, KAFKA.policyViolation],
    [QuotaError, KAFKA.policyViolation],
    [CatalogFullError, KAFKA.policyViolation],
    [NoRoomError, KAFKA.kafkaStorageError],
    [InvalidArgumentError, invalid],
    [InvalidDescriptorError, invalid]
  ]) ?? KAFKA.requestTimedOut
}
