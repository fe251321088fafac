/** Creates and deletes the native groups of share groups, with the node's own key. Callers check the permissions. */
import { MEASURED } from '../../../access/quotas.js'
import { CatalogFullError, InvalidArgumentError, QuotaError } from '../../../base/errors.js'
import { inParallel } from '../../../base/in-parallel.js'
import {
  idToHash,
  isStreamName,
  NONCE_BYTES,
  partitionName,
  PARTITIONS_MAX,
  wholeNameOf
} from '../../../chain/index.js'
import { PartitionGroup } from '../../groups/client/partition-group.js'
import { SHARE_PREFIX } from '../../../chain/share-prefix.js'
import { COMMAND_BYTES } from '../admin/config-admin.js'
import { payerOf } from '../groups/key-charges.js'
import { demandNodeAdmin, mayUseTopic } from '../topics/topic-access.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { shareGroupsOn, shareStreamName } from './share-catalog.js'
import { shareSettingsOf } from './share-settings.js'
import type { Caller } from '../../../access/rights.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/state/named-stream.js'
import type { GatewayRuntime } from '../runtime.js'

/** the maximum number of share groups that clients can create on a topic. Each has a stream for every partition */
export const SHARE_GROUPS_MAX = 16
/** So many of these are reserved for the logins that have created none of the topic's groups. */
const RESERVED_GROUPS = 4
/** how long the records of a leader that is frozen or cut off wait until the next leader gets them, in ms */
const LEADER_TIMEOUT_MS = 5_000
/** the number of partitions whose native groups are asked or changed concurrently */
export const PARTITIONS_AT_ONCE = 16

type Runtime = Pick<
  GatewayRuntime,
  'self' | 'access' | 'catalog' | 'catalogStream' | 'changeQuota' | 'client' | 'clock' | 'services'
>

export class NativeGroups {
  readonly #runtime: Runtime
  /** the creations in progress, by topic. A topic has one at a time, so that each sees the number of its groups */
  readonly #creating = new Map<string, { readonly group: string, readonly done: Promise<unknown> }>()

  constructor (runtime: Runtime) {
    this.#runtime = runtime
  }

  /** Returns true if a group has state on a topic, which this node isn't still creating. */
  exists (group: string, topic: string): boolean {
    const isNamed = this.#runtime.catalog.byName(shareStreamName(topic, group)) != null

    return isNamed && this.#creating.get(topic)?.group !== group
  }

  /** Returns true while this node creates any share group on a topic. */
  isCreatingOn (topic: string): boolean {
    return this.#creating.has(topic)
  }

  /**
   * Creates a group on all partitions of a topic unless it exists, at the expense of a client's quota of changes.
   *
   * @throws {KafkaError} if the topic can't get this group. Other errors are temporary
   */
  async create (group: string, topic: NamedStream, caller: Caller): Promise<void> {
    while (!this.exists(group, topic.name)) {
      const running = this.#creating.get(topic.name)
      if (running == null) {
        const creating = this.#createNew(group, topic, caller).finally(() => this.#creating.delete(topic.name))
        this.#creating.set(topic.name, { group, done: creating.catch(() => {/* its own caller gets the error */}) })
        await creating
        return
      }
      await running.done
    }
  }

  /**
   * Returns the stream with a group's state for one partition, and creates that stream if only it is missing.
   *
   * @throws {KafkaError} if the partition's topic doesn't have the group
   */
  async open (group: string, partition: NamedStream): Promise<StreamId> {
    const { catalog, catalogStream, client } = this.#runtime
    const topic = wholeNameOf(partition.genesis.descriptor.settings)
    if (catalog.byName(shareStreamName(partition.name, group)) == null) {
      await catalogStream.catchUp()
    }
    if (catalog.byName(shareStreamName(topic, group)) == null) {
      throw new KafkaError(
        KAFKA.unknownTopicOrPartition,
        `No member of share group ${group} has subscribed to ${topic}`
      )
    }
    const named = catalog.byName(shareStreamName(partition.name, group))
    if (named != null && (await (await client.openPartition(named.stream)).tail()).end > 0) {
      return named.stream
    }

    // The partition was added later, or the creation hasn't reached it.
    return await this.#begin(group, partition)
  }

  /** Returns the calls by which an admin inspects and controls a group on one partition. */
  async on (group: string, partition: NamedStream): Promise<PartitionGroup> {
    return new PartitionGroup(await this.#runtime.client.openPartition(partition.stream), SHARE_PREFIX + group)
  }

  /** Deletes a group's state on topics. @throws {KafkaError} unless the nodes may administer all of them */
  async delete (group: string, topics: readonly string[], caller: Caller): Promise<void> {
    const { catalog, catalogStream } = this.#runtime
    for (const name of topics) {
      const topic = catalog.byName(name)
      const shownName = mayUseTopic(this.#runtime, caller, 'find', name) ? name : '<a topic of the group>'
      if (topic != null) {
        demandNodeAdmin(this.#runtime, { stream: topic.stream, name: shownName }, KAFKA.policyViolation)
      }
    }
    for (const name of topics) {
      const named = catalog.byName(shareStreamName(name, group))
      if (named != null) {
        await catalogStream.submit({ streamRemoved: { streamId: idToHash(named.stream), graceMs: 0 } })
      }
    }
  }

  async #createNew (group: string, topic: NamedStream, caller: Caller): Promise<void> {
    const { catalog, catalogStream, changeQuota, clock } = this.#runtime
    const failure = `Share group ${group} can't be created on topic ${topic.name}`
    const longestName = partitionName(topic.name, PARTITIONS_MAX - 1)
    if (!isStreamName(shareStreamName(longestName, group))) {
      const remedy = isStreamName(shareStreamName(longestName, group.slice(0, 1)))
        ? 'a shorter id'
        : 'a topic with a shorter name'
      throw new KafkaError(KAFKA.invalidGroupId, `${failure}: their names are too long together. Use ${remedy}`)
    }
    await catalogStream.catchUp()
    if (catalog.byName(shareStreamName(topic.name, group)) != null) {
      return
    }
    const groups = shareGroupsOn(catalog, topic.name)
    if (groups.length >= SHARE_GROUPS_MAX) {
      throw new KafkaError(
        KAFKA.groupMaxSizeReached,
        `${failure}, which already has ${SHARE_GROUPS_MAX} share groups. Delete one with kafka-share-groups, or with catenary group delete`
      )
    }
    // The nonce of a group's stream begins with the payer, so every node knows the creator while the group exists.
    const payer = payerOf(caller.peer)
    const nonce = payer + clock.randomHex(NONCE_BYTES).slice(payer.length)
    const hasGroup = groups.some(id =>
      catalog.byName(shareStreamName(topic.name, id))?.genesis.nonce.startsWith(payer) === true
    )
    const isReserved = groups.length >= SHARE_GROUPS_MAX - RESERVED_GROUPS
    if (isReserved && hasGroup && !mayUseTopic(this.#runtime, caller, 'remove', topic.name)) {
      throw new KafkaError(
        KAFKA.groupMaxSizeReached,
        `${failure}: the last ${RESERVED_GROUPS} of its ${SHARE_GROUPS_MAX} share groups are reserved for logins that have none there. Delete groups with kafka-share-groups, or use another login`
      )
    }
    changeQuota.count(caller.peer, undefined, topic.name, COMMAND_BYTES)
    await this.#begin(group, topic, nonce).catch((err: unknown) => {
      if (isQuotaOfTopic(err)) {
        // The error's own message names a grant of the topic's owner, which this client may not know of.
        throw new KafkaError(
          KAFKA.invalidRequest,
          `${failure}: the group would exceed the quota of ${err.what} of the topic's owner. Ask an admin to raise that quota`
        )
      }
      const isPermanent = err instanceof InvalidArgumentError || err instanceof CatalogFullError
      throw isPermanent ? new KafkaError(KAFKA.invalidRequest, `${failure}: ${err.message}`) : err
    })
  }

  /** The native group gets no `maxDeliveries`, because it would take a few releases in a row for an outage. */
  async #begin (group: string, { stream: source }: NamedStream, nonce?: string): Promise<StreamId> {
    const { catalog, services, self } = this.#runtime
    const { startAgeMs } = shareSettingsOf(catalog, group)
    const starts = startAgeMs === 0 ? undefined : await inParallel(
      catalog.partitionsOf(source),
      PARTITIONS_AT_ONCE,
      async partition => await this.#startIn(partition, startAgeMs)
    )
    const name = SHARE_PREFIX + group
    const request = { source, name, sessionTimeoutMs: LEADER_TIMEOUT_MS, maxDeliveries: 0, starts, nonce }

    return (await services.group.createGroup(request, self)).stream
  }

  /** Returns the offset of the oldest record that was appended at most `ageMs` ago. */
  async #startIn ({ stream, kafkaStart = 0 }: NamedStream, ageMs: number): Promise<Height> {
    const { client, clock } = this.#runtime
    const sinceMs = clock.nowMicros() / 1000 - ageMs
    if (sinceMs <= 0) {
      return kafkaStart
    }
    const partition = await client.openPartition(stream)

    return Math.max(kafkaStart, await partition.heightAt(new Date(sinceMs), { allowTrimmed: true }))
  }
}

/** Returns true if a group's stream doesn't fit into the quota of its topic's owner. Waiting doesn't change that. */
export function isQuotaOfTopic (err: unknown): err is QuotaError {
  return err instanceof QuotaError && [MEASURED.streams.words, MEASURED.diskSpaceBytes.words].includes(err.what)
}
