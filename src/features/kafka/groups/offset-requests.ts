/** Serves the requests that commit, fetch and delete the offsets of groups. */
import { withTimeout } from '../../../base/deadline.js'
import { coordinatorOf } from '../../transactions/rules/coordinator-streams.js'
import { distinct, distinctPartitions } from '../wire/distinct.js'
import { KAFKA, KafkaError } from '../wire/errors.js'
import { allowedPartition } from '../topics/topic-access.js'
import { topicOf } from '../topics/topics.js'
import { allowedCoordinator } from '../transactions/transactional-ids.js'
import { offsetsAfterGaps } from './offsets-after-gaps.js'
import { callMaster } from '../../transactions/client/transactions.js'
import { isError, senderOf } from './group-lookup.js'
import type { StreamId } from '../../../chain/index.js'
import type { NamedStream } from '../../../cluster/catalog.js'
import type { Inquiry, TransactionNumber } from '../../transactions/protocol/transaction.pb.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { Offset } from './offset-codec.js'
import type { GroupLookup, GroupsRuntime } from './group-lookup.js'

/** the time limit for asking a transaction's coordinator for the transaction's state, in ms */
const INQUIRE_TIMEOUT_MS = 10_000
const METADATA_LENGTH_MAX = 4_096
/** what Kafka reports for a partition without a committed offset */
const NO_OFFSET = { committedOffset: -1, metadata: '' }

type OffsetsTopic = ItemOf<RequestOf<'OffsetFetch'>['topics']>
type GroupOffsets = ItemOf<ResponseOf<'OffsetFetch'>['groups']>
type PartitionOffset = ItemOf<ItemOf<GroupOffsets['topics']>['partitions']>

export class OffsetRequests {
  readonly handlers: Handlers<'OffsetCommit' | 'TxnOffsetCommit' | 'OffsetFetch' | 'OffsetDelete'> = {
    OffsetCommit: async (request, session) => await this.#commit(request, session),
    TxnOffsetCommit: async (request, session) => await this.#commitInTransaction(request, session),
    OffsetFetch: async (request, session) => await this.#fetch(request, session),
    OffsetDelete: async (request, session) => await this.#deleteOffsets(request, session)
  }

  readonly #runtime: GroupsRuntime
  readonly #lookup: GroupLookup

  constructor (runtime: GroupsRuntime, lookup: GroupLookup) {
    this.#runtime = runtime
    this.#lookup = lookup
  }

  async #commit (request: RequestOf<'OffsetCommit'>, session: Session): Promise<ResponseOf<'OffsetCommit'>> {
    const { groupId, topics } = request
    const sender = { ...senderOf({ ...request, generationId: request.generationIdOrMemberEpoch }), peer: session.peer }

    return await this.#store(
      topics,
      session,
      async offsets =>
        await this.#lookup.ask(
          groupId,
          session,
          async coordinator => {
            if (sender.generation >= 0 && !coordinator.list().has(groupId)) {
              return session.version >= 9 ? KAFKA.groupIdNotFound : KAFKA.illegalGeneration
            }
            if (session.version < 9 && coordinator.consumers.get(groupId)?.members.has(sender.member) === true) {
              return KAFKA.unsupportedVersion
            }
            return await coordinator.commit(groupId, sender, offsets)
          },
          isError
        )
    )
  }

  async #commitInTransaction (
    request: RequestOf<'TxnOffsetCommit'>,
    session: Session
  ): Promise<ResponseOf<'TxnOffsetCommit'>> {
    const { transactionalId: id, groupId, topics } = request
    const producer = { id: request.producerId, epoch: request.producerEpoch }

    return await this.#store(topics, session, async offsets => {
      const coordinator = await this.#lookup.coordinator(groupId, session)
      const found = await allowedCoordinator(this.#runtime, id, session).then(async () => await this.inquire(id))
        .catch((err: unknown) => {
          throw err instanceof KafkaError ? err : new KafkaError(KAFKA.coordinatorNotAvailable, (err as Error).message)
        })
      if (found.producer?.id !== producer.id) {
        return KAFKA.invalidProducerIdMapping
      }
      if (found.producer.epoch !== producer.epoch) {
        return KAFKA.invalidProducerEpoch
      }
      if (found.unfinished == null || !found.groups.includes(groupId)) {
        return KAFKA.invalidTxnState
      }
      const sender = { ...senderOf(request), id, producer, transaction: found.unfinished, session }
      await coordinator.commitInTransaction(groupId, sender, offsets).catch(async (err: unknown) => {
        await this.#lookup.confirm(groupId, coordinator)
        throw err
      })
      return KAFKA.none
    })
  }

  /**
   * Checks the offsets of a request, and builds the response.
   *
   * @param store - stores the valid offsets, and returns one error code for all of them
   */
  async #store (
    topics: RequestOf<'TxnOffsetCommit'>['topics'],
    session: Session,
    store: (offsets: ReadonlyMap<StreamId, Pick<Offset, 'offset' | 'metadata'>>) => Promise<number>
  ): Promise<ResponseOf<'OffsetCommit'>> {
    const offsets = new Map<StreamId, Pick<Offset, 'offset' | 'metadata'>>()
    const errors = topics.map(({ name, partitions }) => {
      return partitions.map(({ partitionIndex, committedOffset: offset, committedMetadata: metadata }) => {
        const named = allowedPartition(this.#runtime, session, 'read', { topic: name, partition: partitionIndex })
        if (typeof named === 'number') {
          return named
        }
        if (!Number.isSafeInteger(offset)) {
          return KAFKA.offsetOutOfRange
        }
        if ((metadata?.length ?? 0) > METADATA_LENGTH_MAX) {
          return KAFKA.offsetMetadataTooLarge
        }
        offsets.set(named.stream, { offset, metadata: metadata ?? undefined })
        return KAFKA.none
      })
    })
    const error = await store(offsets).catch((err: unknown) => this.#lookup.codeOf(err))

    return {
      topics: topics.map(({ name, partitions }, topic) => ({
        name,
        partitions: partitions.map(({ partitionIndex }, index) => ({
          partitionIndex,
          errorCode: errors[topic]![index]! === KAFKA.none ? error : errors[topic]![index]!
        }))
      }))
    }
  }

  /** Asks the coordinator of a transactional id for the id's state. @param abort - a transaction to abort first */
  async inquire (id: string, abort?: TransactionNumber): Promise<Inquiry> {
    const { client, clock, services } = this.#runtime
    const coordinator = await services.transaction.findCoordinator(coordinatorOf(id))

    return await withTimeout(
      clock,
      INQUIRE_TIMEOUT_MS,
      undefined,
      async signal =>
        await callMaster(
          client.context,
          coordinator,
          async (calls, peer, signal) => await calls.inquireTransaction(peer, { coordinator, id, abort }, signal),
          signal
        )
    )
  }

  async #deleteOffsets (
    { groupId, topics }: RequestOf<'OffsetDelete'>,
    session: Session
  ): Promise<ResponseOf<'OffsetDelete'>> {
    const found = topics.map(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition }) =>
        allowedPartition(this.#runtime, session, 'read', { topic, partition })
      )
    )
    try {
      const streams = found.flat().flatMap(named => typeof named === 'number' ? [] : [named.stream])
      const kept = await this.#lookup.ask(
        groupId,
        session,
        async coordinator => await coordinator.deleteOffsets(groupId, streams),
        () => false,
        'removeGroup'
      )
      const errorOf = (named: NamedStream | number): number => {
        if (typeof named === 'number') {
          return named
        }
        return kept.has(named.stream) ? KAFKA.groupSubscribedToTopic : KAFKA.none
      }

      return {
        topics: topics.map(({ name, partitions }, topic) => ({
          name,
          partitions: partitions.map(({ partitionIndex }, index) => ({
            partitionIndex,
            errorCode: errorOf(found[topic]![index]!)
          }))
        }))
      }
    } catch (err) {
      return { errorCode: this.#lookup.codeOf(err) }
    }
  }

  async #fetch (request: RequestOf<'OffsetFetch'>, session: Session): Promise<ResponseOf<'OffsetFetch'>> {
    const asked = session.version >= 8 ? distinct(request.groups, ({ groupId }) => groupId) : [request]
    const groups = await Promise.all(asked.map(async ({ groupId, topics }): Promise<GroupOffsets> => {
      try {
        const coordinator = await this.#lookup.monitored(groupId, session)
        if (coordinator == null) {
          const none = { offsets: new Map<StreamId, Offset>(), unstable: new Set<StreamId>(), reported: () => -1 }
          return { groupId, topics: this.#offsets(topics ?? [], none, session) }
        }
        if (request.requireStable) {
          await coordinator.pending.refresh(groupId)
        }
        if ([...coordinator.offsetsOf(groupId).keys()].some(stream => this.#lookup.isUnknown(stream))) {
          await this.#runtime.catalogStream.catchUp().catch(() => {
            throw new KafkaError(KAFKA.coordinatorLoadInProgress, "This node can't read the catalog")
          })
        }
        const reported = await offsetsAfterGaps(this.#runtime, coordinator.offsetsOf(groupId), session)
        const offsets = coordinator.offsetsOf(groupId)
        const unstable = request.requireStable ? coordinator.pending.streamsOf(groupId) : new Set<StreamId>()
        const asked = topics ?? this.#topicsWith(new Set([...offsets.keys(), ...unstable]), session)
        const found = this.#offsets(asked, { offsets, unstable, reported }, session)
        await this.#lookup.confirm(groupId, coordinator)
        return { groupId, topics: found }
      } catch (err) {
        const errorCode = this.#lookup.codeOf(err)
        // Version 1 has no error code for the group, so each partition gets the error.
        return {
          groupId,
          errorCode,
          topics: (session.version > 1 ? [] : topics ?? []).map(({ name, partitionIndexes }) => ({
            name,
            partitions: partitionIndexes.map(partitionIndex => ({ partitionIndex, ...NO_OFFSET, errorCode }))
          }))
        }
      }
    }))

    return session.version >= 8 ? { groups } : { topics: groups[0]?.topics, errorCode: groups[0]?.errorCode }
  }

  #offsets (
    topics: readonly OffsetsTopic[],
    { offsets, unstable, reported }: {
      readonly offsets: ReadonlyMap<StreamId, Offset>,
      readonly unstable: ReadonlySet<StreamId>,
      readonly reported: (stream: StreamId, offset: number) => number
    },
    session: Session
  ): GroupOffsets['topics'] {
    const unseen = distinctPartitions<number>(index => index)

    return topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: unseen(name, partitionIndexes).map((partitionIndex): PartitionOffset => {
        const named = allowedPartition(this.#runtime, session, 'find', { topic: name, partition: partitionIndex })
        if (typeof named === 'number') {
          const errorCode = named === KAFKA.unknownTopicOrPartition ? KAFKA.none : named
          return { partitionIndex, ...NO_OFFSET, errorCode }
        }
        if (unstable.has(named.stream)) {
          return { partitionIndex, ...NO_OFFSET, errorCode: KAFKA.unstableOffsetCommit }
        }
        const { offset = -1, metadata = '' } = offsets.get(named.stream) ?? {}
        return { partitionIndex, committedOffset: reported(named.stream, offset), metadata }
      })
    }))
  }

  /** Returns the topics and partitions of these streams. Leaves out those that the client may not see. */
  #topicsWith (streams: Iterable<StreamId>, session: Session): OffsetsTopic[] {
    const topics = new Map<string, number[]>()
    for (const stream of streams) {
      const found = topicOf(this.#runtime.catalog, stream)
      if (found != null && this.#runtime.access.may(session, 'find', { stream })) {
        topics.set(found.topic, [...topics.get(found.topic) ?? [], found.partition])
      }
    }

    return Array.from(topics, ([name, partitionIndexes]) => ({ name, partitionIndexes }))
  }
}
