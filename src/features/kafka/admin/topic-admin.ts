/** Creates, extends and removes topics for clients. */
import { retry } from '../../../base/retry.js'
import { withDeadline } from '../../../base/deadline.js'
import { BusyError, StreamUnavailableError } from '../../../base/errors.js'
import { idToHash, LARGE_BLOCK_BYTES_MAX, SHARDS_MAX, whyNotPartitions } from '../../../chain/index.js'
import { GRACE_MS_DEFAULT } from '../../../client/options.js'
import { resolveSettings } from '../../../client/stream-settings.js'
import { shardsWanted } from '../../../placement/holders.js'
import { adminsFor } from '../../logins/own-streams.js'
import { checkArchiveConfigs, nonDefaultArchiveConfigs, setArchiveConfigs } from './archive-configs.js'
import { distinct, repeatedKeys } from '../wire/distinct.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { peersOf } from './reassignments.js'
import { awaitTopic, demandNodeAdmin } from '../topics/topic-access.js'
import {
  checkConfigs,
  describeTopic,
  REPLICATION_DEFAULT,
  settingsFor,
  storedConfigs,
  warnOfIgnoredConfigs
} from '../topics/topic-configs.js'
import { isTopicName } from '../../../access/topic-name.js'
import { allTopics, isReserved, isTopicId, partitionsOf, topicById, topicId } from '../topics/topics.js'
import { formatCount } from '../../../base/format-count.js'
import type { Right } from '../../../access/rights.js'
import type { Settings, StreamId } from '../../../chain/index.js'
import type { Assignments } from '../../../node/services/stream-creator.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { Configs } from '../topics/topic-configs.js'

/** how long a client waits for a topic that is created automatically by its Metadata request, in ms */
const NAMED_TIMEOUT_MS = 2_000
/** how long a change of a topic is retried while nodes are unavailable, in ms; less than the clients' usual timeouts */
const RETRY_MS = 10_000
const NONCE_BYTES = 16

type Runtime = Pick<
  GatewayRuntime,
  'self' | 'access' | 'catalog' | 'catalogStream' | 'client' | 'clock' | 'creator' | 'hub' | 'logger' | 'members'
>

type NewTopic = ItemOf<RequestOf<'CreateTopics'>['topics']>
type CreatedTopic = ItemOf<ResponseOf<'CreateTopics'>['topics']>
type DeletedTopic = ItemOf<ResponseOf<'DeleteTopics'>['responses']>

export class TopicAdmin {
  readonly handlers: Handlers<'CreateTopics' | 'CreatePartitions' | 'DeleteTopics'> = {
    CreateTopics: async (request, session) => await this.#createTopics(request, session),
    CreatePartitions: async (request, session) => await this.#createPartitions(request, session),
    DeleteTopics: async (request, session) => await this.#deleteTopics(request, session)
  }

  readonly #runtime: Runtime

  constructor (runtime: Runtime) {
    this.#runtime = runtime
  }

  /** Creates a topic that a client has named in a request for metadata. */
  async createNamed (name: string, session: Session): Promise<void> {
    const { peer } = session
    const { access, catalog, clock } = this.#runtime
    const late = (): Error => new BusyError(`Topic ${name} is being created`)
    await withDeadline(clock, NAMED_TIMEOUT_MS, { late }, async () => {
      await access.check(session, 'create', { name })
      const configs = new Map<string, string>()
      await this.#create(
        settingsOf(name, configs, REPLICATION_DEFAULT, peer),
        catalog.kafkaDefaults.partitions,
        configs,
        peer
      )
    })
  }

  async #createTopics (
    { topics, timeoutMs, validateOnly }: RequestOf<'CreateTopics'>,
    session: Session
  ): Promise<ResponseOf<'CreateTopics'>> {
    const repeated = repeatedKeys(topics, ({ name }) => name)

    return {
      topics: await Promise.all(
        distinct(topics, ({ name }) => name).map(async (topic): Promise<CreatedTopic> => {
          const { name } = topic
          try {
            checkOnce(repeated, name)
            return {
              name,
              ...await this.#within(timeoutMs, async () => await this.#createTopic(topic, validateOnly, session))
            }
          } catch (err) {
            return { name, ...adminFailure(err, KAFKA.invalidConfig, session) }
          }
        })
      )
    }
  }

  async #createTopic (topic: NewTopic, validateOnly: boolean, session: Session): Promise<CreatedTopic> {
    const { peer } = session
    const { access, catalog, catalogStream, clock, members } = this.#runtime
    const { name } = topic
    if (!isTopicName(name) || isReserved(name)) {
      throw new KafkaError(
        KAFKA.invalidTopic,
        isReserved(name)
          ? `${name} is reserved for one of Kafka's internal topics, which don't exist here`
          : `${name} is not a valid name: use up to 249 letters, digits, dots, underscores and hyphens`
      )
    }
    await access.check(session, 'create', { name })
    if (partitionsOf(catalog, name).length > 0) {
      await catalogStream.catchUp() // Another node may just have removed the topic.
    }
    if (partitionsOf(catalog, name).length > 0) {
      throw new KafkaError(KAFKA.topicAlreadyExists, `Topic ${name} exists`)
    }
    const twin = (/[._]/.test(name) ? allTopics(catalog) : []).find(other =>
      other.name.length === name.length && other.name !== name &&
      other.name.replaceAll('.', '_') === name.replaceAll('.', '_') &&
      access.may(session, 'find', { stream: other.stream })
    )
    if (twin != null) {
      throw new KafkaError(
        KAFKA.invalidTopic,
        `${name} would get the same names in metrics as ${twin.name}. Use another name`
      )
    }
    const { count, replication, assigned } = this.#layoutOf(topic)
    const configs = checkConfigs(topic.configs)
    checkArchiveConfigs(catalog, configs)
    const settings = settingsOf(name, configs, replication, peer)
    const archiving = nonDefaultArchiveConfigs(configs)
    if (archiving.length > 0) {
      access.demandUndeniedToKey(session, 'configure', { name })
      demandNodeAdmin(this.#runtime, { name }, KAFKA.invalidConfig)
    }
    if (!validateOnly) {
      const stream = await this.#create(settings, count, configs, peer, assigned)
      await setArchiveConfigs(this.#runtime, stream, configs, archiving)
      warnOfIgnoredConfigs(this.#runtime.logger('kafka'), name, storedConfigs(configs).entries)
    }

    const id = validateOnly ? clock.randomHex(NONCE_BYTES) : topicId(partitionsOf(catalog, name))
    if (!access.may(session, 'readNewConfigs', { name })) {
      return { topicId: id, topicConfigErrorCode: KAFKA.topicAuthorizationFailed }
    }

    return {
      topicId: id,
      numPartitions: count,
      replicationFactor: Math.min(replication, members.nodes().length),
      configs: describeTopic(configs, settings).map(({ name, value, configSource }) => ({ name, value, configSource }))
    }
  }

  /**
   * Returns how many partitions and replicas a new topic gets, and the nodes that the client has assigned them to, if
   * any.
   *
   * @throws {KafkaError}
   */
  #layoutOf (
    { name, numPartitions, replicationFactor, assignments }: NewTopic
  ): { count: number, replication: number, assigned: Assignments | undefined } {
    const { catalog, members } = this.#runtime
    let assigned: Assignments | undefined
    if (assignments.length > 0) {
      if (numPartitions !== -1 || replicationFactor !== -1) {
        throw new KafkaError(
          KAFKA.invalidRequest,
          'With an assignment, the numbers of partitions and replicas must be -1'
        )
      }
      const indexes = new Set(assignments.map(({ partitionIndex }) => partitionIndex))
      if (assignments.some((_, index) => !indexes.has(index))) {
        throw new KafkaError(KAFKA.invalidReplicaAssignment, 'An assignment must number its partitions from 0')
      }
      numPartitions = assignments.length
      replicationFactor = assignments[0]!.brokerIds.length
      assigned = new Map(
        assignments.map(one => [one.partitionIndex, peersOf(this.#runtime, one.brokerIds, replicationFactor)])
      )
    }
    const count = numPartitions === -1 ? catalog.kafkaDefaults.partitions : numPartitions
    const reason = whyNotPartitions(name, count, { withGroups: false })
    if (reason != null) {
      throw new KafkaError(KAFKA.invalidPartitions, `Can't create ${name}: ${reason}`)
    }
    const most = Math.min(SHARDS_MAX, members.nodes().length)
    if (replicationFactor !== -1 && (replicationFactor < 1 || replicationFactor > most)) {
      throw new KafkaError(
        KAFKA.invalidReplicationFactor,
        `A topic in this cluster has 1 to ${most} replicas, not ${replicationFactor}`
      )
    }

    return { count, replication: replicationFactor === -1 ? REPLICATION_DEFAULT : replicationFactor, assigned }
  }

  /**
   * Runs a change within a request's timeout. As in Kafka, the change doesn't begin if the timeout is 0, and it may
   * still complete after the timeout.
   */
  async #within<T> (timeoutMs: number, change: () => Promise<T>): Promise<T> {
    const late = (): Error => new KafkaError(KAFKA.requestTimedOut, `The request's timeout of ${timeoutMs} ms is over`)
    if (timeoutMs <= 0) {
      throw late()
    }

    return await withDeadline(this.#runtime.clock, timeoutMs, { late }, change)
  }

  async #create (
    settings: Settings,
    count: number,
    configs: Configs,
    peer: string,
    on?: Assignments
  ): Promise<StreamId> {
    const { creator, clock } = this.#runtime
    const nonce = clock.randomHex(NONCE_BYTES)
    const request = { settings: { ...settings, ...count > 1 ? { partitions: count } : {} }, nonce }
    const { stream } = await this.#retrying(async () =>
      await creator.create(request, peer, configs.size === 0 ? undefined : storedConfigs(configs), on)
    )

    return stream
  }

  /** Repeats a change while other nodes are briefly unavailable, which most Kafka clients don't do themselves. */
  async #retrying<T> (change: () => Promise<T>): Promise<T> {
    const isFinal = (err: unknown): boolean => !(err instanceof StreamUnavailableError)

    return await retry(change, { clock: this.#runtime.clock, forMs: RETRY_MS, isFinal })
  }

  async #createPartitions (
    { topics, timeoutMs, validateOnly }: RequestOf<'CreatePartitions'>,
    session: Session
  ): Promise<ResponseOf<'CreatePartitions'>> {
    const repeated = repeatedKeys(topics, ({ name }) => name)

    return {
      results: await Promise.all(
        distinct(topics, ({ name }) => name).map(async topic => {
          const { name } = topic
          try {
            checkOnce(repeated, name)
            await this.#within(timeoutMs, async () => await this.#addPartitions(topic, validateOnly, session))
            return { name }
          } catch (err) {
            return { name, ...adminFailure(err, KAFKA.invalidPartitions, session) }
          }
        })
      )
    }
  }

  async #addPartitions (
    { name, count, assignments }: ItemOf<RequestOf<'CreatePartitions'>['topics']>,
    validateOnly: boolean,
    session: Session
  ): Promise<void> {
    const { peer } = session
    const { catalog, client, creator, members } = this.#runtime
    const { stream } = await awaitTopic(this.#runtime, session, 'grow', name)
    const added = count - catalog.partitionCount(stream)
    if (added === 0) {
      throw new KafkaError(KAFKA.invalidPartitions, `Topic ${name} already has ${formatCount(count, 'partition')}`)
    }
    await creator.checkAddPartitions({ stream, partitions: count }, peer)
    demandNodeAdmin(this.#runtime, { name, stream }, KAFKA.policyViolation)
    let assigned: Assignments | undefined
    if (assignments != null) {
      if (assignments.length !== added) {
        throw new KafkaError(
          KAFKA.invalidReplicaAssignment,
          `The request adds ${formatCount(added, 'partition')}, but assigns ${assignments.length}`
        )
      }
      const { settings } = await (await client.openPartition(stream)).info({ last: 1 })
      const replicas = shardsWanted(settings, members.cells())
      assigned = new Map(
        assignments.map(({ brokerIds }, at) => [count - added + at, peersOf(this.#runtime, brokerIds, replicas)])
      )
    }
    if (!validateOnly) {
      await this.#retrying(async () => await (await client.openPartition(stream)).allowPartitions(count))
      await this.#retrying(async () => await creator.addPartitions({ stream, partitions: count }, peer, assigned))
    }
  }

  async #deleteTopics (
    { topics, topicNames, timeoutMs }: RequestOf<'DeleteTopics'>,
    session: Session
  ): Promise<ResponseOf<'DeleteTopics'>> {
    const { access, catalog } = this.#runtime
    const asked = session.version >= 6 ? topics : topicNames.map(name => ({ name, topicId: '' }))
    const repeated = repeatedKeys(asked, ({ topicId, name }) => name ?? topicId)

    return {
      responses: await Promise.all(
        distinct(asked, ({ topicId, name }) => name ?? topicId).map(
          async ({ name, topicId }): Promise<DeletedTopic> => {
            const first = name == null ? topicById(catalog, topicId) : undefined
            const may = (right: Right): boolean => access.may(session, right, { stream: first?.stream })
            const topic = first != null && (may('find') || may('remove')) ? first.name : name
            try {
              checkOnce(repeated, name ?? topicId)
              if ((name != null) === isTopicId(topicId)) {
                throw new KafkaError(KAFKA.invalidRequest, 'A topic must be given either by its name or by its id')
              }
              if (topic == null) {
                throw new KafkaError(KAFKA.unknownTopicId, 'No topic has this id')
              }
              return {
                name: topic,
                topicId: await this.#within(timeoutMs, async () => await this.#delete(topic, topicId, session))
              }
            } catch (err) {
              return { name: topic, topicId, ...adminFailure(err, KAFKA.invalidRequest, session) }
            }
          }
        )
      )
    }
  }

  /**
   * Removes a topic, and returns its id.
   *
   * @param id - the id that the topic must have; Kafka's zero id accepts any topic
   */
  async #delete (topic: string, id: string, session: Session): Promise<string> {
    const whole = await awaitTopic(this.#runtime, session, 'remove', topic)
    if (isTopicId(id) && id !== topicId([whole])) {
      throw new KafkaError(KAFKA.unknownTopicId, 'No topic has this id')
    }
    demandNodeAdmin(this.#runtime, whole, KAFKA.topicDeletionDisabled)
    // This node takes the command itself, because another one may have no gateway that could move dead letters.
    const streamRemoved = { streamId: idToHash(whole.stream), graceMs: GRACE_MS_DEFAULT }
    await this.#runtime.catalogStream.submit({ streamRemoved })

    return topicId([whole])
  }
}

function settingsOf (name: string, configs: Configs, replication: number, peer: string): Settings {
  return resolveSettings(name, {
    ...settingsFor(configs),
    // A compressed batch may unpack to a very large record, however small `max.message.bytes` is. So every topic allows
    // the largest blocks.
    recordBytesMax: LARGE_BLOCK_BYTES_MAX,
    placedKeys: false, // a key may be in any partition, because Kafka Streams places its changelogs' records itself
    replication,
    admins: adminsFor(peer)
  }, peer)
}

function checkOnce (repeated: ReadonlySet<string>, topic: string): void {
  if (repeated.has(topic)) {
    throw new KafkaError(KAFKA.invalidRequest, `The request names ${topic} more than once`)
  }
}
