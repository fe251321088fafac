/** Answers ShareFetch and ShareAcknowledge on the leaders of partitions. */
import { withDeadline } from '../../../base/deadline.js'
import { BusyError } from '../../../base/errors.js'
import { countOf } from '../../../chain/heights.js'
import { NAME_LENGTH_MAX } from '../groups/group-lookup.js'
import { allowedPartition, awaitPartitions } from '../topics/topic-access.js'
import { isUnknownId, nameOfId } from '../topics/topic-ids.js'
import { KAFKA, KafkaError, messageOf } from '../wire/errors.js'
import { acknowledgementsOf } from './acknowledgements.js'
import { RecordCollector } from './record-collector.js'
import { checkShareGroup } from './share-catalog.js'
import { CLOSE_EPOCH, OPEN_EPOCH, partitionKey, ShareSessions } from './share-sessions.js'
import { shareSettingsOf } from './share-settings.js'
import type { GroupLookup } from '../groups/group-lookup.js'
import type { GatewayRuntime } from '../runtime.js'
import type { Handlers, Session } from '../session.js'
import type { TopicPartition } from '../topics/topic-access.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { AcknowledgementBatch } from './acknowledgements.js'
import type { CollectorOptions, SharedResult } from './record-collector.js'
import type { SharePartition } from './share-partition.js'
import type { PartitionById, ShareSession } from './share-sessions.js'

/** how long a response waits for the commit of its acknowledgements, in ms. It is less than the shortest lock */
const COMMIT_TIMEOUT_MS = 10_000
/** what each partition and each batch of acknowledgements in a request costs the client's `RequestBudget` */
const ITEM_COST_BYTES = 32
/** the same for each rejected record, which the nodes read again, and may copy */
const REJECTION_COST_BYTES = 2_048
/** With this leader, a client that has asked the wrong node looks the right one up with Metadata. */
const UNKNOWN_LEADER = { leaderId: -1, leaderEpoch: -1 }

type Request = RequestOf<'ShareAcknowledge'>
type NamedPartition = PartitionById & { readonly batches: readonly AcknowledgementBatch[] }
type Outcome = Pick<SharedResult, 'errorCode' | 'errorMessage'>

export interface ShareFetchOptions extends CollectorOptions {
  readonly lookup: Pick<GroupLookup, 'check'>
}

export class ShareFetch {
  readonly handlers: Handlers<'ShareFetch' | 'ShareAcknowledge'> = {
    ShareFetch: async (request, session) => await this.#fetch(request, session).catch(refusalOf),
    ShareAcknowledge: async (request, session) => await this.#acknowledge(request, session).catch(refusalOf)
  }

  readonly #runtime: GatewayRuntime
  readonly #options: ShareFetchOptions
  readonly #sessions: ShareSessions

  constructor (runtime: GatewayRuntime, options: ShareFetchOptions) {
    this.#runtime = runtime
    this.#options = options
    this.#sessions = new ShareSessions(options.led)
  }

  /** The next records are read while the acknowledgements of the previous ones are being committed. */
  async #fetch (request: RequestOf<'ShareFetch'>, session: Session): Promise<ResponseOf<'ShareFetch'>> {
    const { shareSessionEpoch: epoch, isRenewAck, maxRecords, maxBytes, minBytes, maxWaitMs } = request
    const named = await this.#admit(request, session)
    if (epoch === OPEN_EPOCH && named.some(({ batches }) => batches.length > 0)) {
      throw new KafkaError(KAFKA.invalidRequest, "The request that opens a session can't have acknowledgements")
    }
    if (isRenewAck && [maxRecords, maxBytes, minBytes, maxWaitMs].some(limit => limit !== 0)) {
      throw new KafkaError(KAFKA.invalidRequest, "A request that renews locks can't ask for records")
    }
    const share = this.#sessions.begin(request.groupId!, request.memberId!, epoch, session)
    const forgotten = request.forgottenTopicsData.flatMap(({ topicId, partitions }) =>
      partitions.map(partitionIndex => ({ topicId, partitionIndex }))
    )
    this.#options.budget.charge(session, forgotten.length * ITEM_COST_BYTES)
    this.#sessions.update(share, named, forgotten)
    const acknowledging = this.#acknowledgeAll(share, named, request, session)
    const collector = new RecordCollector(this.#runtime, this.#options, { request, share, session })
    if (epoch !== CLOSE_EPOCH && maxRecords > 0) {
      await collector.collect()
    }
    const results = new Map<string, SharedResult>()
    for (const { errorCode, errorMessage, ...id } of await acknowledging) {
      results.set(partitionKey(id), { ...id, acknowledgeErrorCode: errorCode, acknowledgeErrorMessage: errorMessage })
    }
    for (const result of collector.finish()) {
      results.set(partitionKey(result), { ...results.get(partitionKey(result)), ...result })
    }

    return { ...this.#responseOf(share, [...results.values()]), throttleTimeMs: collector.throttleMs() }
  }

  async #acknowledge (request: Request, session: Session): Promise<ResponseOf<'ShareAcknowledge'>> {
    const named = await this.#admit(request, session)
    if (request.shareSessionEpoch === OPEN_EPOCH) {
      throw new KafkaError(KAFKA.invalidShareSessionEpoch, 'Only ShareFetch can open a session')
    }
    const share = this.#sessions.begin(request.groupId!, request.memberId!, request.shareSessionEpoch, session)

    return this.#responseOf(share, await this.#acknowledgeAll(share, named, request, session))
  }

  /**
   * Checks a request's ids and the permission on its group, and returns its partitions without repetitions.
   *
   * @throws {KafkaError} for the client; {@link BusyError} if this node can't read the catalog
   */
  async #admit ({ groupId, memberId, topics }: Request, session: Session): Promise<NamedPartition[]> {
    const all = topics.flatMap(({ topicId, partitions }) => partitions.map(partition => ({ topicId, ...partition })))
    const named = Array.from(Map.groupBy(all, partitionKey).values(), same => ({
      topicId: same[0]!.topicId,
      partitionIndex: same[0]!.partitionIndex,
      batches: same.flatMap(({ acknowledgementBatches }) => acknowledgementBatches)
    }))
    const batches = named.flatMap(({ batches }) => batches)
    const types = batches.reduce((sum, { acknowledgeTypes }) => sum + acknowledgeTypes.length, 0)
    this.#options.budget.charge(session, (topics.length + all.length + batches.length) * ITEM_COST_BYTES + types)
    if (groupId == null || groupId === '' || memberId == null || memberId === '' || memberId.length > NAME_LENGTH_MAX) {
      throw new KafkaError(
        KAFKA.invalidRequest,
        `The ids of the group and the member must have 1 to ${NAME_LENGTH_MAX} characters`
      )
    }
    await this.#options.lookup.check(groupId, session)
    checkShareGroup(groupId)
    if (!await awaitPartitions(this.#runtime, session, 'read', named.map(id => this.#byName(id)))) {
      throw new BusyError("This node can't read the catalog of its cluster")
    }

    return named
  }

  /** Applies a request's acknowledgements, and then closes the session if the request asks for that. Never rejects. */
  async #acknowledgeAll (
    share: ShareSession,
    named: readonly NamedPartition[],
    { isRenewAck, shareSessionEpoch }: Request,
    session: Session
  ): Promise<Array<PartitionById & Outcome>> {
    const outcomes = named.map(async ({ batches, ...id }) => {
      if (batches.length === 0) {
        return id
      }
      const partition = this.#partitionOf(share, id, session)
      if (typeof partition === 'number') {
        return { ...id, errorCode: partition }
      }
      const outcome = await this.#outcomeOf(async () => {
        const acknowledgements = acknowledgementsOf(batches, isRenewAck)
        await partition.acknowledge(share, acknowledgements)
        this.#options.budget.charge(session, countOf(acknowledgements.reject) * REJECTION_COST_BYTES)
      })
      return { ...id, ...outcome }
    })
    if (shareSessionEpoch === CLOSE_EPOCH) {
      await this.#outcomeOf(async () => await this.#sessions.close(share))
    }

    return await Promise.all(outcomes)
  }

  /**
   * Returns the partition for acknowledgements, or the error code. A node that was the leader a moment ago still
   * accepts them, because the native group decides whether they count.
   */
  #partitionOf ({ group }: ShareSession, id: PartitionById, session: Session): SharePartition | number {
    const { led, partitions } = this.#options
    const asked = this.#byName(id)
    const named = isUnknownId(asked.topic)
      ? KAFKA.unknownTopicId
      : allowedPartition(this.#runtime, session, 'read', asked)
    if (typeof named === 'number') {
      return named
    }

    return led.find(group, named.stream) ??
      (partitions.find(asked, session) === KAFKA.notLeader ? KAFKA.notLeader : KAFKA.invalidRecordState)
  }

  /** Begins a commit immediately, and waits a limited time for it. */
  async #outcomeOf (commit: () => Promise<void>): Promise<Outcome> {
    const late = (): Error =>
      new KafkaError(KAFKA.requestTimedOut, 'The acknowledgements are not committed yet. The records may come again')
    try {
      await withDeadline(this.#runtime.clock, COMMIT_TIMEOUT_MS, { late }, commit)
      return {}
    } catch (err) {
      return { errorCode: err instanceof KafkaError ? err.code : KAFKA.notLeader, errorMessage: messageOf(err) }
    }
  }

  #responseOf ({ group }: ShareSession, results: readonly SharedResult[]): ResponseOf<'ShareFetch'> {
    return {
      acquisitionLockTimeoutMs: shareSettingsOf(this.#runtime.catalog, group).lockMs,
      responses: Array.from(Map.groupBy(results, ({ topicId }) => topicId), ([topicId, ofTopic]) => ({
        topicId,
        partitions: ofTopic.map(({ topicId: _, ...result }) => ({ ...result, currentLeader: UNKNOWN_LEADER }))
      }))
    }
  }

  #byName ({ topicId, partitionIndex }: PartitionById): TopicPartition {
    return { topic: nameOfId(this.#runtime.catalog, topicId), partition: partitionIndex }
  }
}

/** Returns the response to a request that is refused as a whole. Other errors close the connection. */
function refusalOf (err: unknown): Outcome {
  if (!(err instanceof KafkaError)) {
    throw err
  }

  return { errorCode: err.code, errorMessage: messageOf(err) }
}
