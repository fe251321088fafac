/**
 * Fetch sessions (KIP-227). The node remembers a consumer's partitions, so that requests and responses only name the
 * partitions that have changed. A session belongs to its connection and ends with it. That is safe, because a client
 * begins a new session whenever a broker doesn't know the old session.
 */
import { onAbort } from '../../../base/abort.js'
import { distinctPartitions } from '../wire/distinct.js'
import { KAFKA } from '../wire/errors.js'
import { isTopicName } from '../../../access/topic-name.js'
import type { Clock } from '../../../base/clock.js'
import type { RequestOf } from '../wire/apis.js'
import type { ItemOf } from '../wire/schema.js'

/** the maximum number of partitions in all sessions of a node: further consumers fetch without a session */
export const SESSION_PARTITIONS_MAX = 131_072
/** the id that stands for no session */
const NO_SESSION = 0
/** the epoch of a request that begins a session */
const INITIAL_EPOCH = 0
/** the epoch of a request that uses no session */
const FINAL_EPOCH = -1
const INT32_MAX = 2 ** 31 - 1

type FetchRequest = RequestOf<'Fetch'>
type FetchPartition = ItemOf<ItemOf<FetchRequest['topics']>['partitions']>

/** A partition that a consumer fetches. */
export interface Wanted<Memo> {
  /** the topic's name, or its id if the request has ids */
  readonly topic: string
  readonly partition: number
  offset: number
  maxBytes: number
  /** whatever the caller wants to remember for as long as the session has the partition */
  memo: Memo | undefined
  /**
   * The partition's start and end, as they were last sent to the consumer. It is undefined if the next response has to
   * include the partition even if nothing has changed.
   */
  told: Pick<Outcome, 'start' | 'end'> | undefined
}

/** What a response has for a partition. */
export interface Outcome {
  readonly error?: number
  /** the id of the node from which the consumer should fetch instead */
  readonly replica?: number
  readonly start?: number
  readonly end: number
  /** bytes of records */
  readonly bytes: number
}

/** The partitions of one request, including those that its session remembers. */
export interface Fetching<Memo> {
  readonly sessionId: number
  /** the topics and their partitions, in the order in which they are served */
  readonly topics: ReadonlyArray<{ readonly topic: string, readonly partitions: ReadonlyArray<Wanted<Memo>> }>
  /** true if the response leaves out unchanged partitions, and topics whose partitions are all unchanged */
  readonly isIncremental: boolean
  /** Records what the response has for a partition. Returns false if the consumer already knows all of it. */
  readonly tell: (wanted: Wanted<Memo>, outcome: Outcome) => boolean
}

interface FetchSession<Memo> {
  readonly id: number
  readonly hasIds: boolean
  /** the session epoch that the session's next request must have */
  epoch: number
  /** the session's partitions by partition number and topic, in the order in which they are served */
  readonly partitions: Map<string, Wanted<Memo>>
  readonly stopWatching: () => void
}

export class FetchSessions<Memo> {
  readonly #clock: Pick<Clock, 'random'>
  /** the session of each connection, by the connection's signal */
  readonly #sessions = new Map<AbortSignal, FetchSession<Memo>>()
  #partitions = 0

  constructor (clock: Pick<Clock, 'random'>) {
    this.#clock = clock
  }

  /**
   * Applies a request to its connection's session. Returns Kafka's error code if the request's session id or epoch
   * doesn't match that session.
   */
  begin (given: FetchRequest, connection: AbortSignal, hasIds = false): Fetching<Memo> | number {
    const request = hasIds
      ? {
        ...given,
        topics: given.topics.map(withIdAsName),
        forgottenTopicsData: given.forgottenTopicsData.map(withIdAsName)
      }
      : given
    const session = this.#sessions.get(connection)
    if (request.sessionEpoch === INITIAL_EPOCH || request.sessionEpoch === FINAL_EPOCH) {
      if (request.sessionEpoch === INITIAL_EPOCH || request.sessionId === session?.id) {
        this.#close(connection)
      }
      return this.#full(request, connection, hasIds)
    }
    if (session?.id !== request.sessionId) {
      return KAFKA.fetchSessionIdNotFound
    }
    if (session.epoch !== request.sessionEpoch) {
      return KAFKA.invalidFetchSessionEpoch
    }
    if (session.hasIds !== hasIds) {
      return KAFKA.fetchSessionTopicIdError
    }
    if (!this.#update(session, request)) {
      this.#close(connection)
      return KAFKA.fetchSessionIdNotFound
    }
    if (session.partitions.size === 0) {
      this.#close(connection)
      return { sessionId: NO_SESSION, topics: [], isIncremental: true, tell }
    }
    session.epoch = session.epoch % INT32_MAX + 1

    return incremental(session)
  }

  #full (request: FetchRequest, connection: AbortSignal, hasIds: boolean): Fetching<Memo> {
    const unseen = distinctPartitions<FetchPartition>(({ partition }) => partition)
    const topics = request.topics.map(({ topic, partitions }) => ({
      topic,
      partitions: unseen(topic, partitions).map(partition => wantedOf<Memo>(topic, partition))
    }))
    const all = request.sessionEpoch === INITIAL_EPOCH ? topics.flatMap(({ partitions }) => partitions) : []
    if (all.length === 0 || connection.aborted || !this.#hasRoom(all.length, request)) {
      return { sessionId: NO_SESSION, topics, isIncremental: false, tell }
    }

    const session = {
      id: 1 + Math.floor(this.#clock.random() * INT32_MAX),
      hasIds,
      epoch: 1,
      partitions: new Map(all.map(wanted => [keyOf(wanted.topic, wanted.partition), wanted])),
      stopWatching: onAbort(connection, () => {
        this.#close(connection)
      })
    }
    this.#sessions.set(connection, session)
    this.#partitions += all.length

    return { sessionId: session.id, topics, isIncremental: false, tell }
  }

  /** Applies the changes of an incremental request to a session. Returns false if the session can no longer be kept. */
  #update ({ partitions: kept }: FetchSession<Memo>, request: FetchRequest): boolean {
    this.#partitions -= kept.size
    for (const { topic, partitions } of request.topics) {
      if (!isTopicName(topic)) {
        continue
      }
      for (const partition of partitions) {
        const key = keyOf(topic, partition.partition)
        const wanted = kept.get(key) ?? wantedOf(topic, partition)
        wanted.offset = partition.fetchOffset
        wanted.maxBytes = partition.partitionMaxBytes
        kept.set(key, wanted)
      }
    }
    for (const { topic, partitions } of request.forgottenTopicsData) {
      if (!isTopicName(topic)) {
        continue
      }
      for (const partition of partitions) {
        kept.delete(keyOf(topic, partition))
      }
    }
    this.#partitions += kept.size

    return this.#hasRoom(0, request)
  }

  /**
   * Returns true if the sessions have room for `more` partitions. A request with an invalid topic name gets no session,
   * because such a name can be of any length, and the session would have to keep it in memory.
   */
  #hasRoom (more: number, { topics }: FetchRequest): boolean {
    return this.#partitions + more <= SESSION_PARTITIONS_MAX && topics.every(({ topic }) => isTopicName(topic))
  }

  #close (connection: AbortSignal): void {
    const session = this.#sessions.get(connection)
    if (session != null) {
      this.#sessions.delete(connection)
      this.#partitions -= session.partitions.size
      session.stopWatching()
    }
  }
}

function incremental<Memo> ({ id, partitions }: FetchSession<Memo>): Fetching<Memo> {
  const topics: Array<{ topic: string, partitions: Array<Wanted<Memo>> }> = []
  for (const wanted of partitions.values()) {
    if (topics.at(-1)?.topic !== wanted.topic) {
      topics.push({ topic: wanted.topic, partitions: [] })
    }
    topics.at(-1)!.partitions.push(wanted)
  }

  return {
    sessionId: id,
    topics,
    isIncremental: true,
    tell: (wanted, outcome) => {
      if (outcome.bytes > 0) {
        // A partition that has returned records moves to the end, so that it can't fill every response and starve the
        // others.
        const key = keyOf(wanted.topic, wanted.partition)
        partitions.delete(key)
        partitions.set(key, wanted)
      }
      return tell(wanted, outcome)
    }
  }
}

function tell (wanted: Wanted<unknown>, { error, replica, start, end, bytes }: Outcome): boolean {
  const isServed = error == null && replica == null
  const isNews = !isServed || bytes > 0 || wanted.told?.end !== end || wanted.told.start !== start
  if (isNews) {
    wanted.told = isServed ? { start, end } : undefined
  }

  return isNews
}

function wantedOf<Memo> (topic: string, { partition, fetchOffset, partitionMaxBytes }: FetchPartition): Wanted<Memo> {
  return { topic, partition, offset: fetchOffset, maxBytes: partitionMaxBytes, memo: undefined, told: undefined }
}

function withIdAsName<T extends { readonly topicId: string }> (topic: T): T {
  return { ...topic, topic: topic.topicId }
}

function keyOf (topic: string, partition: number): string {
  return `${partition} ${topic}`
}
