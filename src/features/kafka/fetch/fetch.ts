/**
 * Answers Fetch: looks at the client's partitions, and waits until they have enough records or the request's maximum
 * wait is over.
 */
import { onAbort } from '../../../base/abort.js'
import { ClosedError } from '../../../base/errors.js'
import { BATCH_HEADER_BYTES } from '../../../chain/packs/batch-header.js'
import { KAFKA } from '../wire/errors.js'
import { FetchQuota } from './fetch-quota.js'
import { FetchSessions } from './fetch-sessions.js'
import { awaitPartitions } from '../topics/topic-access.js'
import { IDS_FROM, isUnknownId, nameOfId } from '../topics/topic-ids.js'
import { partitionOf } from '../topics/topics.js'
import { PartitionReader } from './partition-reader.js'
import { nothing, ResponseFiller } from './response-filler.js'
import { ServingOrder } from './serving-order.js'
import { ROUTE_EVERY_MS } from './zone-routing.js'
import type { Counter } from '../../../base/meter.js'
import type { Height, StreamId } from '../../../chain/index.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { Fetching, Wanted } from './fetch-sessions.js'
import type { NodeWatch } from './node-watch.js'
import type { RequestBudget } from '../server/request-budget.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { TopicPartition } from '../topics/topic-access.js'
import type { Found, Limits } from './response-filler.js'
import type { Served, ServedPartitions } from './served-partitions.js'
import type { ZonedConsumer, ZoneRouting } from './zone-routing.js'

/** the maximum number of bytes of records in a response. Only the first batch may exceed this limit */
export const RESPONSE_BYTES_MAX = 8 * 1024 * 1024
/**
 * Once a response has met this many bytes in batches that exceed its limits, it reads no further partitions, except
 * those whose consumer is near the end. Their batches would probably not fit either. The next response begins with
 * them.
 */
const OVERSIZED_BYTES_MAX = 256 * 1024
const READ_COMMITTED = 1
/** what asking for a partition that doesn't exist costs a client's `RequestBudget`, in addition to the response */
const MISSING_COST_BYTES = 2048
/** longest wait that a client can ask for, in ms */
const WAIT_MS_MAX = 600_000
/**
 * How long a response with only an empty batch waits for records, in ms. kafkajs doesn't move past an empty batch, and
 * would otherwise fetch it again without a pause.
 */
const EMPTY_WAIT_MS = 500

type Runtime =
  Pick<
    GatewayRuntime,
    'catalog' | 'catalogStream' | 'access' | 'admission' | 'shards' | 'segments' | 'client' | 'clock' | 'refusals'
  > &
  {
    readonly services: Pick<GatewayRuntime['services'], 'read'>
  }

type FetchedPartition = ItemOf<ItemOf<ResponseOf<'Fetch'>['responses']>['partitions']>

/** One attempt to read a partition. A waiting request makes a new attempt whenever something has changed. */
interface Look {
  /** what the client has asked for */
  readonly wanted: Wanted<Look>
  /** the partition, or the error code for the client */
  readonly served: Served | number
  readonly offset: Height
  /** the value that the change counter of the partition's segment owner had before this attempt read anything */
  readonly changes: number
  /** aborts if any permission has changed since this attempt began */
  readonly unchanged: AbortSignal
  /** set if the consumer has named one of the cluster's zones */
  readonly consumer: ZonedConsumer | undefined
  /** the result; undefined until the partition has been read */
  found: Found | undefined
}

/** The result of reading all partitions of a request once. */
interface Filling {
  /** the bytes of all batches */
  bytes: number
  /**
   * The bytes that count towards the client's minimum. A partition with more records than fit counts as if it had
   * filled its `maxBytes`, and an empty batch doesn't count.
   */
  available: number
  /** the sum of the partitions' `oversizedBytes` */
  oversizedBytes: number
  /**
   * The time until a quota allows more records to be read, in ms. If quotas hold back several partitions, it is the
   * shortest of their waits. It is Infinity if no quota holds back any records.
   */
  quotaMs: number
}

export interface FetchOptions {
  readonly partitions: ServedPartitions
  /** counts records that were sent */
  readonly sent: Counter
  readonly nodes: Pick<NodeWatch, 'lost'>
  readonly budget: Pick<RequestBudget, 'charge'>
  /** @default only leaders serve consumers */
  readonly zones?: ZoneRouting
}

export class Fetch {
  readonly handlers: Handlers<'Fetch'> = {
    Fetch: async (request, session) => await this.#fetch(request, session)
  }

  readonly #runtime: Runtime
  readonly #partitions: ServedPartitions
  readonly #budget: FetchOptions['budget']
  readonly #filler: ResponseFiller
  readonly #reader: PartitionReader
  readonly #sessions: FetchSessions<Look>
  readonly #order = new ServingOrder()
  readonly #sent: Counter
  readonly #zones: ZoneRouting | undefined
  readonly #nodes: Pick<NodeWatch, 'lost'>
  /**
   * For each connection, a signal that aborts when any node stops serving Kafka clients. It is replaced once a response
   * has reported that loss to the client.
   */
  readonly #lost = new WeakMap<AbortSignal, AbortSignal>()

  constructor (runtime: Runtime, { partitions, sent, nodes, budget, zones }: FetchOptions) {
    this.#runtime = runtime
    this.#partitions = partitions
    this.#budget = budget
    this.#nodes = nodes
    this.#sent = sent
    this.#zones = zones
    this.#filler = new ResponseFiller(runtime.clock)
    this.#reader = new PartitionReader(runtime, { partitions, filler: this.#filler, budget })
    this.#sessions = new FetchSessions(runtime.clock)
  }

  /** the reader of partitions, which share groups use too */
  get reader (): PartitionReader {
    return this.#reader
  }

  /** Drops the converted batches, so that erased data doesn't stay in memory. */
  clearCache (): void {
    this.#filler.clearCache()
  }

  async #fetch (request: RequestOf<'Fetch'>, session: Session): Promise<ResponseOf<'Fetch'>> {
    const { maxWaitMs, minBytes, maxBytes } = request
    const { clock, access } = this.#runtime
    const fetching = this.#sessions.begin(request, session.signal, session.version >= IDS_FROM.Fetch)
    if (typeof fetching === 'number') {
      return { errorCode: fetching }
    }
    const asked = fetching.topics.flatMap(({ partitions }) => partitions)
    const startedMs = clock.nowMs()
    const consumer = this.#zones?.consumerOf(request.rackId, session)
    const lookAtAll = (): readonly Look[] =>
      this.#order.sorted(session.signal, asked.map(wanted => this.#look(wanted, session, consumer)))
    let looks = lookAtAll()
    const refused = looks.flatMap(({ wanted, served }) =>
      typeof served === 'number' ? this.#named(wanted, session) : []
    )
    const isReady = refused.length === 0 || await this.#noteRefused(refused, session)
    looks = refused.length === 0 ? looks : lookAtAll()
    const quota = new FetchQuota(access.rates, session)
    const lost = this.#lost.get(session.signal) ?? this.#nodes.lost
    this.#lost.set(session.signal, lost)

    for (;; looks = lookAtAll()) {
      if (!isReady) {
        for (const look of looks.filter(({ served }) => typeof served === 'number')) {
          look.found = nothing({ end: -1, error: KAFKA.notLeader })
        }
      }
      if (lost.aborted) {
        // A node has stopped serving Kafka clients. The error below makes the client look up the cluster's nodes and
        // its group's coordinator again.
        this.#lost.delete(session.signal)
        looks.forEach(look => {
          look.found = nothing({ end: -1, error: KAFKA.notLeader })
        })
        break
      }
      const responseBytesMax = Math.min(maxBytes, RESPONSE_BYTES_MAX)
      const { bytes, available, quotaMs } = await this.#readAll(looks, responseBytesMax, quota, session)
      const leftMs = startedMs + Math.min(maxWaitMs, bytes > available ? EMPTY_WAIT_MS : WAIT_MS_MAX) - clock.nowMs()
      // If a quota holds records back, waiting for more than the first ones wouldn't fill the response.
      const enoughBytes = Math.min(minBytes, quotaMs === Infinity ? Math.max(1, maxBytes) : 1)
      if (
        available >= enoughBytes || leftMs <= 0 || session.leaving.aborted ||
        looks.some(endsWait)
      ) {
        break
      }
      quota.refund() // After the wait, the records are read again.
      // A request that has records isn't routed again by a timer, because they would be read again each time.
      const againMs = consumer == null || bytes > 0 ? quotaMs : Math.min(quotaMs, routeAgainMs(looks))
      const hasChanged = await this.#change(looks, Math.min(leftMs, againMs), { session, lost })
      if (!hasChanged && bytes === 0 && leftMs < againMs) {
        break
      }
    }
    this.#order.answered(session.signal, looks)
    this.#countSent(looks)

    return {
      throttleTimeMs: quota.throttleMs(() => streamsOf(looks)),
      sessionId: fetching.sessionId,
      responses: responsesOf(fetching, request.isolationLevel === READ_COMMITTED)
    }
  }

  /**
   * Charges the client's budget for each refused partition that doesn't exist. Then catches up with the catalog, in
   * case a partition or a permission is new. Returns false if catching up fails.
   */
  async #noteRefused (refused: readonly TopicPartition[], session: Session): Promise<boolean> {
    // The budget is charged before any await, so that an exhausted budget immediately pauses the client's other
    // connections.
    const missing = refused.filter(({ topic, partition }) =>
      partitionOf(this.#runtime.catalog, topic, partition) == null
    )
    if (missing.length > 0) {
      this.#budget.charge(session, missing.length * MISSING_COST_BYTES)
    }

    return await awaitPartitions(this.#runtime, session, 'read', refused)
  }

  #named (wanted: Wanted<Look>, { version }: Session): TopicPartition {
    return version < IDS_FROM.Fetch
      ? wanted
      : { topic: nameOfId(this.#runtime.catalog, wanted.topic), partition: wanted.partition }
  }

  /**
   * Begins a new attempt to read a partition. Returns the previous attempt instead if that attempt found no records,
   * and nothing has changed since.
   */
  #look (wanted: Wanted<Look>, session: Session, consumer: ZonedConsumer | undefined): Look {
    const { access: { unchanged }, shards } = this.#runtime
    const { offset, memo: last } = wanted
    if (
      last != null && last.offset === offset && offset >= 0 && last.unchanged === unchanged && last.found != null &&
      last.found.end === offset && last.consumer?.zone === consumer?.zone &&
      last.found.error == null &&
      typeof last.served !== 'number' && last.served.peer === session.peer &&
      last.served.owner?.changes === last.changes && last.served.owner === shards.tail(last.served.stream)
    ) {
      return this.#routed(last, consumer)
    }
    const served = this.#find(wanted, session, consumer)
    const changes = typeof served === 'number' ? 0 : served.owner?.changes ?? 0
    wanted.memo = { wanted, served, offset, changes, unchanged, consumer, found: undefined }

    return this.#routed(wanted.memo, consumer)
  }

  #find (wanted: Wanted<Look>, session: Session, consumer: ZonedConsumer | undefined): Served | number {
    const named = this.#named(wanted, session)
    if (named !== wanted && isUnknownId(named.topic)) {
      return KAFKA.unknownTopicId
    }

    return consumer == null ? this.#partitions.find(named, session) : this.#partitions.findInAnyRole(named, session)
  }

  /** Sets the result of an attempt, if the consumer's zone calls for another node or for a wait. */
  #routed (look: Look, consumer: ZonedConsumer | undefined): Look {
    if (consumer != null && typeof look.served !== 'number') {
      look.found = this.#zones!.divert(look.served.stream, look.offset, consumer) ?? look.found
    }

    return look
  }

  /** Reads each partition that hasn't been read yet, and charges its batches to the client's quota. */
  async #readAll (
    looks: readonly Look[],
    responseBytesMax: number,
    quota: FetchQuota,
    session: Session
  ): Promise<Filling> {
    const filling = { bytes: 0, available: 0, oversizedBytes: 0, quotaMs: Infinity }
    for (const look of looks) {
      const { served, offset, wanted: { maxBytes } } = look
      if (look.found != null) {
        continue
      }
      if (typeof served === 'number') {
        look.found = nothing({ end: -1, error: served })
        continue
      }
      const { stream } = served
      const waitMs = quota.waitMs(stream)
      const roomBytes = Math.min(responseBytesMax, quota.responseBytesMax(stream)) - filling.bytes
      const bytesMax = Math.max(0, Math.min(maxBytes, roomBytes))
      let limits: Limits = { bytesMax, partitionBytesMax: maxBytes, isFirst: filling.bytes === 0, session }
      if (waitMs > 0) {
        limits = withoutRoom(limits)
      }
      let found = this.#reader.readNearEnd(served, offset, limits)
      if (found == null) {
        if (filling.oversizedBytes >= OVERSIZED_BYTES_MAX) {
          limits = withoutRoom(limits)
        }
        // The room is charged during the read, so that concurrent requests can't all use the same part of the quota.
        quota.charge(stream, limits.bytesMax)
        found = await this.#reader.read(served, offset, limits)
        quota.charge(stream, -limits.bytesMax)
      }
      quota.charge(stream, found.bytes)
      look.found = look.consumer == null ? found : this.#zones!.checked(stream, offset, found, look.consumer)
      addTo(filling, found, maxBytes, waitMs)
    }

    return filling
  }

  /** Counts the records of a response for the metrics. */
  #countSent (looks: readonly Look[]): void {
    for (const { found } of looks) {
      if (found == null || found.bytes === 0) {
        continue
      }
      this.#sent.add(found.records)
      if (found.isRelayed !== true) {
        this.#runtime.services.read.countSent({ bytes: found.bytes, blocks: found.records })
      }
    }
  }

  /**
   * Waits for a reason to read the partitions again, and then resolves with true. These are the reasons: a stream may
   * have more records, a load from the archive has ended, a permission has changed, a node has stopped serving Kafka
   * clients, or the request is interrupted. Resolves with false if `ms` passes first.
   */
  async #change (
    looks: readonly Look[],
    ms: number,
    { session, lost }: { readonly session: Session, readonly lost: AbortSignal }
  ): Promise<boolean> {
    const { clock, access } = this.#runtime
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const changed = (): void => {
      resolve(true)
    }
    const ends = [
      clock.after(Math.ceil(ms), () => {
        resolve(false)
      }),
      onAbort(lost, changed),
      onAbort(access.unchanged, changed)
    ]
    session.onInterruption(changed)
    try {
      for (const { served, changes, found } of looks) {
        found?.loading?.then(changed, changed)
        // A partition that waits for its next owner is tried again by the timer.
        if (typeof served !== 'number' && served.owner != null && !(served.owner.stopped && found?.retryMs != null)) {
          ends.push(served.owner.onChange(changed, changes))
        }
      }
      return await promise
    } catch (err) {
      if (!(err instanceof ClosedError)) {
        throw err
      }
      return true
    } finally {
      ends.forEach(end => {
        end()
      })
    }
  }
}

/** Returns true if the consumer needs a partition's result immediately. */
function endsWait ({ found }: Look): boolean {
  return found?.error != null || (found?.replica != null && found.retryMs == null)
}

function routeAgainMs (looks: readonly Look[]): number {
  return looks.reduce((least, { found }) => Math.min(least, found?.retryMs ?? least), ROUTE_EVERY_MS)
}

function streamsOf (looks: readonly Look[]): StreamId[] {
  return looks.flatMap(({ served }) => typeof served === 'number' ? [] : served.stream)
}

/** Returns limits with which a read only finds a partition's start and end, or its error. */
function withoutRoom (limits: Limits): Limits {
  return { ...limits, bytesMax: 0, isFirst: false }
}

/** Adds a partition's result. @param waitMs - how long the partition has to wait for its quota */
function addTo (filling: Filling, found: Found, partitionBytesMax: number, waitMs: number): void {
  const recordsBytes = found.bytes === BATCH_HEADER_BYTES ? 0 : found.bytes
  filling.bytes += found.bytes
  filling.oversizedBytes += found.oversizedBytes
  if (!found.isFull) {
    filling.available += recordsBytes
  } else if (waitMs === 0) {
    filling.available += Math.max(recordsBytes, partitionBytesMax)
  } else {
    filling.quotaMs = Math.min(filling.quotaMs, waitMs)
  }
}

/**
 * Builds the response from the last result of each partition. Results with records are removed from the fetch session,
 * so that the session doesn't keep the records in memory.
 */
function responsesOf (
  { topics, isIncremental, tell }: Fetching<Look>,
  listsAborted: boolean
): ResponseOf<'Fetch'>['responses'] {
  const responses = []
  for (const { topic, partitions: asked } of topics) {
    const partitions: FetchedPartition[] = []
    for (const wanted of asked) {
      const found = wanted.memo!.found!
      if (tell(wanted, found)) {
        partitions.push({
          partitionIndex: wanted.partition,
          errorCode: found.error,
          highWatermark: found.end,
          lastStableOffset: found.end,
          logStartOffset: found.start,
          abortedTransactions: listsAborted && found.error == null ? [] : null,
          preferredReadReplica: found.replica,
          records: found.batches
        })
      }
      wanted.memo = found.bytes === 0 ? wanted.memo : undefined
    }
    if (partitions.length > 0 || !isIncremental) {
      responses.push({ topic, topicId: topic, partitions }) // Each version encodes only one of `topic` and `topicId`.
    }
  }

  return responses
}
