/** Lists, describes and changes the configs of topics, groups and nodes. */
import { withDeadline } from '../../../base/deadline.js'
import { DeadlineError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import { idToHash, LARGE_BLOCK_BYTES_MAX } from '../../../chain/index.js'
import { recordBytesMaxOf } from '../../../client/write/frame-size.js'
import { ARCHIVE_CONFIGS, checkArchiveConfigs, setArchiveConfigs, withArchiveConfigs } from './archive-configs.js'
import { CONFIG_TYPE, itemsOf, RESOURCE, TOPIC_CONFIGS } from '../topics/config-definitions.js'
import { distinct, repeatedKeys } from '../wire/distinct.js'
import { adminFailure, KAFKA, KafkaError } from '../wire/errors.js'
import { isRecordResource } from './proof-configs.js'
import { allowedPartition, awaitTopic, demandNodeAdmin } from '../topics/topic-access.js'
import {
  checkConfigs,
  cleanupOf,
  COMPACT_CONFIGS,
  configsFrom,
  describeGroup,
  describeNode,
  describeTopic,
  differencesOf,
  hasAppendTime,
  overriddenBy,
  RETENTION_CONFIGS,
  settingsFor,
  SOURCE,
  synonymsOf,
  warnOfIgnoredConfigs
} from '../topics/topic-configs.js'
import { isTopicName } from '../../../access/topic-name.js'
import { allTopics } from '../topics/topics.js'
import { configsToChange, describeShareConfigs, groupConfigsCommand } from '../share/group-configs.js'
import { SHARE_CONFIGS } from '../share/share-settings.js'
import type { Partition } from '../../../client/partition.js'
import type { Settings } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/catalog.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ProofConfigs } from './proof-configs.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { Configs, DescribedConfig } from '../topics/topic-configs.js'

/** the operations that IncrementalAlterConfigs can apply to a config */
const SET = 0
const DELETE = 1
const APPEND = 2
const SUBTRACT = 3
/** how many topics of a request are looked up or changed concurrently */
const CONCURRENCY = 16
/** the time limit for looking up a topic's current settings, in ms */
const LOOKUP_TIMEOUT_MS = 2_000
/** the bytes that a change of a topic counts against a client's quota: about the size of the command in the catalog */
export const COMMAND_BYTES = 512
/** the configs of a broker with which Kafka's tools throttle a reassignment */
const THROTTLES = [
  'leader.replication.throttled.rate',
  'follower.replication.throttled.rate',
  'replica.alter.log.dirs.io.max.bytes.per.second'
]

type Runtime = Pick<
  GatewayRuntime,
  | 'self'
  | 'access'
  | 'catalog'
  | 'catalogStream'
  | 'heads'
  | 'changeQuota'
  | 'client'
  | 'clock'
  | 'logger'
  | 'members'
  | 'refusals'
  | 'shards'
>

interface Resource {
  readonly resourceType: number
  readonly resourceName: string
}

type Change = ItemOf<ItemOf<RequestOf<'IncrementalAlterConfigs'>['resources']>['configs']>
type AlteredResource = ItemOf<ResponseOf<'AlterConfigs'>['responses']>
type DescribedResource = ItemOf<ResponseOf<'DescribeConfigs'>['results']>

interface AlterRequest {
  readonly resources: ReadonlyArray<Resource & { readonly configs: readonly Change[] }>
  readonly validateOnly: boolean
  /** true if the configs that the request doesn't name are deleted */
  readonly replacesAll: boolean
}

export class ConfigAdmin {
  readonly handlers: Handlers<'DescribeConfigs' | 'AlterConfigs' | 'IncrementalAlterConfigs' | 'ListConfigResources'> =
    {
      DescribeConfigs: async (request, session) => await this.#describe(request, session),
      AlterConfigs: async ({ resources, validateOnly }, session) =>
        await this.#alter({
          resources: resources.map(({ configs, ...resource }) => ({
            ...resource,
            configs: configs.map(config => ({ ...config, configOperation: SET }))
          })),
          validateOnly,
          replacesAll: true
        }, session),
      IncrementalAlterConfigs: async (request, session) =>
        await this.#alter({ ...request, replacesAll: false }, session),
      ListConfigResources: (request, session) => this.#list(request, session)
    }

  readonly #runtime: Runtime
  readonly #proofs: ProofConfigs

  constructor (runtime: Runtime, proofs: ProofConfigs) {
    this.#runtime = runtime
    this.#proofs = proofs
  }

  #list (
    { resourceTypes }: RequestOf<'ListConfigResources'>,
    session: Session
  ): ResponseOf<'ListConfigResources'> {
    const { access, catalog, members } = this.#runtime
    const known: readonly number[] = Object.values(RESOURCE)
    const asked = resourceTypes.length === 0 ? known : resourceTypes
    const types = session.version === 0 ? [RESOURCE.clientMetrics] : asked
    if (!access.may(session, 'readNodeConfigs')) {
      return { errorCode: KAFKA.clusterAuthorizationFailed }
    }
    if (types.some(type => !known.includes(type))) {
      return { errorCode: KAFKA.unsupportedVersion }
    }
    const topics = types.includes(RESOURCE.topic) ? allTopics(catalog) : []
    const nodes = types.includes(RESOURCE.node) ? members.cells() : []
    const groups = types.includes(RESOURCE.group) ? [...catalog.kafkaGroupConfigs.keys()] : []

    return {
      configResources: [
        ...groups.filter(name => access.may(session, 'monitor', { name }))
          .map(name => ({ resourceType: RESOURCE.group, resourceName: name })),
        ...nodes.flatMap(({ peerId }) => catalog.member(peerId)?.number ?? [])
          .map(id => ({ resourceType: RESOURCE.node, resourceName: `${id}` })),
        ...topics.filter(({ stream }) => access.may(session, 'listConfigured', { stream }))
          .map(({ name }) => ({ resourceType: RESOURCE.topic, resourceName: name }))
      ]
    }
  }

  async #describe (
    { resources, includeSynonyms }: RequestOf<'DescribeConfigs'>,
    session: Session
  ): Promise<ResponseOf<'DescribeConfigs'>> {
    const { access, catalogStream } = this.#runtime
    const asked = distinct(resources, keyOf)
    const others = asked.filter(resource => !isRecordResource(resource))
    if (others.length > 0 && access.may(session, 'describe')) {
      // The client may just have changed a config through another node. So this node catches up with the catalog first.
      await this.#withinLookupTime(catalogStream.catchUp())
    }
    const results = await inParallel(
      others,
      CONCURRENCY,
      async ({ configurationKeys, ...resource }): Promise<DescribedResource> => {
        const all = await this.#configsOf(resource, session)
        if (typeof all === 'number') {
          return { ...resource, errorCode: all, errorMessage: this.#whyNotDescribed(all, resource, session) }
        }
        const keys = new Set(configurationKeys)
        const configs = all.filter(({ name }) => keys.size === 0 || keys.has(name)).map(config => ({
          ...config,
          readOnly: resource.resourceType !== RESOURCE.topic && !SHARE_CONFIGS.has(config.name),
          isDefault: config.configSource === SOURCE.default,
          synonyms: includeSynonyms ? synonymsOf(config, resource.resourceType === RESOURCE.topic) : []
        }))
        return { ...resource, configs }
      }
    )

    return { results: [...results, ...await this.#proofs.describe(asked.filter(isRecordResource), session)] }
  }

  #whyNotDescribed (errorCode: number, { resourceName: name }: Resource, session: Session): string {
    const { access } = this.#runtime
    switch (errorCode) {
      case KAFKA.topicAuthorizationFailed:
        return access.refusal(session, 'readConfigs', { name }).message
      case KAFKA.groupAuthorizationFailed:
        return access.refusal(session, 'readGroupConfigs', { name }).message
      case KAFKA.clusterAuthorizationFailed:
        return access.refusal(session, 'readNodeConfigs').message
      default:
        return 'This node has no configs for this resource. Check its type and its name'
    }
  }

  /** Returns all configs of a resource, or the error code for the client. */
  async #configsOf ({ resourceType, resourceName }: Resource, session: Session): Promise<DescribedConfig[] | number> {
    const { access, catalog, members, self } = this.#runtime
    if (resourceType === RESOURCE.topic) {
      const whole = isTopicName(resourceName)
        ? allowedPartition(this.#runtime, session, 'readConfigs', { topic: resourceName, partition: 0 })
        : KAFKA.invalidTopic
      if (typeof whole === 'number') {
        return whole
      }
      const { configs, settings } = await this.#currentOf(whole)
      const described = describeTopic(configs, {
        ...settings,
        replication: Math.min(settings.replication, members.nodes().length)
      })
      return withArchiveConfigs(described, catalog, whole, settings)
    }
    const nodeId = catalog.member(self)?.number ?? 0
    const isGroup = resourceType === RESOURCE.group && resourceName !== ''
    if (!isGroup && (resourceType !== RESOURCE.node || !['', `${nodeId}`].includes(resourceName))) {
      return KAFKA.invalidRequest
    }
    if (isGroup && !access.may(session, 'readGroupConfigs', { name: resourceName })) {
      return KAFKA.groupAuthorizationFailed
    }
    if (!isGroup && !access.may(session, 'readNodeConfigs')) {
      return KAFKA.clusterAuthorizationFailed
    }
    const configs = isGroup
      ? [...describeGroup(), ...describeShareConfigs(catalog, resourceName)]
      : describeNode(catalog.kafkaDefaults, { nodeId, nodes: members.nodes().length })

    return resourceName === '' ? configs.filter(({ configSource }) => configSource === SOURCE.cluster) : configs
  }

  /** Returns a topic's settings and its configs. Where the settings contradict a stored config, the settings win. */
  async #currentOf ({ stream, genesis, kafkaConfigs }: NamedStream): Promise<{ configs: Configs, settings: Settings }> {
    const { client, clock, shards } = this.#runtime
    const stored = configsFrom(kafkaConfigs)
    let settings = shards.tail(stream)?.descriptor.settings
    // This node has no shard of the stream, or its shard contradicts the stored configs and may be outdated. So the
    // stream's master is asked for the settings.
    if (settings == null || overriddenBy(stored, settings).size > 0) {
      const signal = clock.timeout(LOOKUP_TIMEOUT_MS)
      const info = await client.openPartition(stream, { signal }).then(async opened => {
        await opened.tail({ fresh: true, signal }) // This waits for the new segment that a change of settings begins.
        return await opened.info({ last: 1, signal })
      }).catch(() => undefined)
      settings = info?.settings ?? settings
    }

    return settings == null
      ? { configs: stored, settings: genesis.descriptor.settings }
      : { configs: new Map([...stored, ...overriddenBy(stored, settings)]), settings }
  }

  /** Waits a limited time for work that only makes an answer more recent, and ignores its failure. */
  async #withinLookupTime (work: Promise<void>): Promise<void> {
    const late = (): Error => new DeadlineError('The catalog could not be read in time')
    await withDeadline(this.#runtime.clock, LOOKUP_TIMEOUT_MS, { late }, async () => {
      await work
    }).catch(() => {/* the answer is what this node knows */})
  }

  async #alter (request: AlterRequest, session: Session): Promise<ResponseOf<'AlterConfigs'>> {
    const repeated = repeatedKeys(request.resources, keyOf)
    const responses = await inParallel(
      request.resources,
      CONCURRENCY,
      async ({ configs, ...resource }): Promise<AlteredResource> => {
        try {
          if (repeated.has(keyOf(resource)) || repeatedKeys(configs, ({ name }) => name).size > 0) {
            throw new KafkaError(KAFKA.invalidRequest, 'The request names a resource or a config more than once')
          }
          if (resource.resourceType === RESOURCE.group && resource.resourceName !== '') {
            await this.#alterGroup(resource.resourceName, configs, request, session)
            return resource
          }
          if (resource.resourceType === RESOURCE.node && areThrottles(configs)) {
            this.#checkThrottles(configs, session)
            return resource
          }
          if (resource.resourceType !== RESOURCE.topic) {
            throw new KafkaError(
              KAFKA.invalidRequest,
              'Only the configs of topics and share groups can be changed. An operator sets the defaults of topics with: catenary kafka defaults'
            )
          }
          if (!isTopicName(resource.resourceName)) {
            throw new KafkaError(KAFKA.invalidTopic, `${resource.resourceName} is not a valid name of a topic`)
          }
          await this.#alterTopic(
            await awaitTopic(this.#runtime, session, 'configure', resource.resourceName),
            configs,
            request,
            session
          )
          return resource
        } catch (err) {
          return { ...resource, ...adminFailure(err, KAFKA.invalidConfig, session) }
        }
      }
    )

    return { responses }
  }

  /**
   * A node has no throttles, so deleting them succeeds without a change. Kafka's tool deletes them whenever it has
   * verified or canceled a reassignment.
   */
  #checkThrottles (changes: readonly Change[], session: Session): void {
    const { access } = this.#runtime
    if (!access.may(session, 'configureNodes')) {
      throw new KafkaError(KAFKA.clusterAuthorizationFailed, access.refusal(session, 'configureNodes').message)
    }
    if (changes.some(({ configOperation }) => configOperation !== DELETE)) {
      throw new KafkaError(
        KAFKA.invalidRequest,
        "Kafka's throttles can't be set, because each node copies at its own --repair-rate. Reassign without a throttle"
      )
    }
  }

  async #alterGroup (
    group: string,
    changes: readonly Change[],
    { validateOnly, replacesAll }: AlterRequest,
    session: Session
  ): Promise<void> {
    const { catalogStream, changeQuota } = this.#runtime
    const before = await configsToChange(this.#runtime, group, session)
    const after = changed(replacesAll ? new Map() : before, changes)
    const command = groupConfigsCommand(
      this.#runtime,
      group,
      { before, after, named: changes.map(({ name }) => name) },
      session
    )
    if (!validateOnly && command.entries.length > 0) {
      changeQuota.count(session.peer, undefined, group, COMMAND_BYTES)
      await catalogStream.submit({ kafkaGroupConfigsSet: command })
    }
  }

  /**
   * Changes the configs of a topic. The settings of all partitions change before the catalog stores the configs, so
   * that repeating an interrupted request finishes the change.
   */
  async #alterTopic (
    whole: NamedStream,
    changes: readonly Change[],
    { validateOnly, replacesAll }: AlterRequest,
    session: Session
  ): Promise<void> {
    const { access, catalog, catalogStream, changeQuota, client } = this.#runtime
    demandNodeAdmin(this.#runtime, whole, KAFKA.policyViolation)
    const wanted = changed(replacesAll ? new Map() : (await this.#currentOf(whole)).configs, changes)
    const configs = checkConfigs([...wanted].map(([name, value]) => ({ name, value })))
    const named = changes.map(({ name }) => name)
    const stored = configsFrom(whole.kafkaConfigs)
    if (hasAppendTime(configs) !== hasAppendTime(stored)) {
      await this.#demandEmpty(whole)
    }
    let opened: Partition | undefined
    const partition = async (): Promise<Partition> => {
      opened ??= await client.openPartition(whole.stream)
      return opened
    }
    if (replacesAll || [...ARCHIVE_CONFIGS, 'cleanup.policy'].some(name => named.includes(name))) {
      checkArchiveConfigs(catalog, configs)
    }
    const isNamed = (names: readonly string[]): boolean =>
      replacesAll || changes.some(({ name }) => names.includes(name))
    if (isNamed(RETENTION_CONFIGS) || isNamed(COMPACT_CONFIGS)) {
      access.demandUndeniedToKey(session, 'trim', { stream: whole.stream, name: whole.name })
    }
    const { retention, segmentBytes, compact, compression } = settingsFor(configs)
    // A stream's limit for the size of blocks can never be lowered again. So the limit is only raised when necessary,
    // which is when the new `max.message.bytes` exceeds it.
    const needsLargerBlocks = named.includes('max.message.bytes') &&
      Number(configs.get('max.message.bytes')) > recordBytesMaxOf((await partition()).settings)
    const settings = {
      ...isNamed(RETENTION_CONFIGS) ? { retention } : {},
      ...isNamed(COMPACT_CONFIGS) ? { compact } : {},
      // Turning compaction off also drops the key index, so that the topic can get more partitions again.
      ...compact === false && cleanupOf(stored).includes('compact') ? { keyIndex: false, compact } : {},
      ...isNamed(['segment.bytes']) ? { segmentBytes } : {},
      ...needsLargerBlocks ? { recordBytesMax: LARGE_BLOCK_BYTES_MAX } : {},
      ...isNamed(['compression.type']) ? { compression } : {}
    }
    const topic = Object.keys(settings).length > 0 ? await client.openStream(whole.stream) : undefined
    if (validateOnly) {
      await topic?.checkAlter(settings, undefined)
      return
    }
    const entries = differencesOf(stored, configs)
    if (entries.length > 0 || ARCHIVE_CONFIGS.some(name => named.includes(name))) {
      changeQuota.count(session.peer, whole, whole.name, COMMAND_BYTES)
    }
    await topic?.alter(settings)
    await setArchiveConfigs(this.#runtime, whole.stream, configs, [...named, ...entries.map(({ name }) => name)])
    if (entries.length > 0) {
      await catalogStream.submit({ kafkaConfigsSet: { streamId: idToHash(whole.stream), entries } })
      warnOfIgnoredConfigs(this.#runtime.logger('kafka'), whole.name, entries)
    }
  }

  /** The type of timestamps isn't stored with the records. @throws {KafkaError} if a change would affect any */
  async #demandEmpty (whole: NamedStream): Promise<void> {
    const { catalog, client } = this.#runtime
    await inParallel(catalog.partitionsOf(whole.stream), CONCURRENCY, async ({ stream, kafkaStart = 0 }) => {
      const partition = await client.openPartition(stream)
      const { height = -1 } = await partition.tail({ fresh: true })
      if (height >= kafkaStart) {
        throw new KafkaError(
          KAFKA.invalidConfig,
          `message.timestamp.type of ${whole.name} can't be changed, because that would change the times of its records. Set it on a new or empty topic`
        )
      }
    })
  }
}

function keyOf ({ resourceType, resourceName }: Resource): string {
  return `${resourceType} ${resourceName}`
}

function areThrottles (changes: readonly Change[]): boolean {
  return changes.length > 0 && changes.every(({ name }) => THROTTLES.includes(name))
}

/** Returns configs with changes applied. @throws {KafkaError} naming the invalid change */
function changed (before: Configs, changes: readonly Change[]): Configs {
  const configs = new Map(before)
  for (const { name, configOperation, value } of changes) {
    const definition = TOPIC_CONFIGS.get(name)
    if (configOperation === DELETE) {
      configs.delete(name)
    } else if (value == null || ![SET, APPEND, SUBTRACT].includes(configOperation)) {
      throw new KafkaError(KAFKA.invalidRequest, `The change of ${name} has no value, or an unknown operation`)
    } else if (configOperation === SET) {
      configs.set(name, value)
    } else if (definition?.type === CONFIG_TYPE.list) {
      const items = new Set(itemsOf(configs.get(name) ?? definition.default ?? ''))
      itemsOf(value).forEach(item => configOperation === APPEND ? items.add(item) : items.delete(item))
      configs.set(name, [...items].join())
    } else {
      throw new KafkaError(KAFKA.invalidConfig, `${name} is not a list, so it can only be set or deleted`)
    }
  }

  return configs
}
