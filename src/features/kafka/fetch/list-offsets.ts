/** Answers ListOffsets: the offsets at which a partition begins and ends, and the offset for a time. */
import { BlockKind } from '../../../chain/index.js'
import { timesOf } from '../wire/batch.js'
import { distinctPartitions, repeatedKeys } from '../wire/distinct.js'
import { KAFKA, readCode } from '../wire/errors.js'
import { policyOf } from '../topics/topic-policy.js'
import { TimeSearch } from './time-search.js'
import { awaitPartitions, isConfirmedLeader, partitionsIn, startOf } from '../topics/topic-access.js'
import type { Frame, Height, StreamId } from '../../../chain/index.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { RequestBudget } from '../server/request-budget.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { Searched } from './time-search.js'
import type { Served, ServedPartitions } from './served-partitions.js'

/** a search by time costs the client's `RequestBudget` one byte for every so many bytes that it reads */
const SEARCHED_BYTES_PER_BYTE = 16
/**
 * How long one ListOffsets request searches for times, in ms. Unfinished searches then get an error, after which
 * clients ask again.
 */
const SEARCH_MS = 10_000

/** what ListOffsets can ask for besides a time */
const LATEST = -1
const EARLIEST = -2
const GREATEST_TIME = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6
/** the first version of ListOffsets that supports each of these special timestamps */
const FIRST_VERSIONS = new Map([
  [GREATEST_TIME, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
  [EARLIEST_PENDING_UPLOAD, 11]
])

type Runtime = Pick<
  GatewayRuntime,
  'self' | 'catalog' | 'catalogStream' | 'access' | 'segments' | 'sealHistory' | 'sealedSegments' | 'clock' | 'refusals'
>

type ListPartition = ItemOf<ItemOf<RequestOf<'ListOffsets'>['topics']>['partitions']>
type ListedPartition = ItemOf<ItemOf<ResponseOf<'ListOffsets'>['topics']>['partitions']>

export interface ListOffsetsOptions {
  readonly partitions: ServedPartitions
  readonly budget: Pick<RequestBudget, 'charge'>
}

export class ListOffsets {
  readonly handlers: Handlers<'ListOffsets'> = {
    ListOffsets: async (request, session) => await this.#list(request, session)
  }

  readonly #runtime: Runtime
  readonly #partitions: ServedPartitions
  readonly #budget: ListOffsetsOptions['budget']
  readonly #times: TimeSearch

  constructor (runtime: Runtime, { partitions, budget }: ListOffsetsOptions) {
    this.#runtime = runtime
    this.#partitions = partitions
    this.#budget = budget
    this.#times = new TimeSearch(runtime.clock)
  }

  async #list ({ topics }: RequestOf<'ListOffsets'>, session: Session): Promise<ResponseOf<'ListOffsets'>> {
    const unseen = distinctPartitions<ListPartition>(({ partitionIndex }) => partitionIndex)
    const repeated = repeatedKeys(partitionsIn(topics), ({ topic, partition }) => `${partition} ${topic}`)
    const isReady = await awaitPartitions(this.#runtime, session, 'find', partitionsIn(topics))
    // A replaced master may lack the last records, and a client that restores its state up to the reported end would
    // miss them. So this node first confirms that it is still the master.
    const isConfirmed = async ({ owner }: Served): Promise<boolean> => owner == null || await isConfirmedLeader(owner)
    const asked = topics.map(({ name: topic, partitions }) => ({
      topic,
      partitions: unseen(topic, partitions).map(async ({ partitionIndex, timestamp }) => {
        const served = repeated.has(`${partitionIndex} ${topic}`)
          ? KAFKA.invalidRequest
          : this.#partitions.find({ topic, partition: partitionIndex }, session, 'find')
        const isKnown = typeof served === 'number' ? isReady : timestamp === EARLIEST || await isConfirmed(served)
        return { partitionIndex, timestamp, served: isKnown ? served : KAFKA.notLeader }
      })
    }))
    const untilMs = this.#runtime.clock.nowMs() + SEARCH_MS
    const listed = []
    // The partitions are searched one after the other, because a search by time reads megabytes.
    for (const { topic, partitions } of asked) {
      const offsets: ListedPartition[] = []
      for (const { partitionIndex, timestamp, served } of await Promise.all(partitions)) {
        offsets.push({
          partitionIndex,
          ...typeof served === 'number'
            ? { errorCode: served }
            : await this.#offsetAt(topic, served, timestamp, untilMs, session)
              .catch((err: unknown) => ({ errorCode: readCode(err) }))
        })
      }
      listed.push({ name: topic, partitions: offsets })
    }

    return { topics: listed }
  }

  async #offsetAt (
    topic: string,
    { stream, owner, format }: Served,
    timestamp: number,
    untilMs: number,
    session: Session
  ): Promise<ListedPartition> {
    if (session.version < (FIRST_VERSIONS.get(timestamp) ?? 0)) {
      return { errorCode: KAFKA.unsupportedVersion }
    }
    const start = startOf(this.#runtime, stream)
    const end = await this.#partitions.endOf(stream, owner)
    // For a client that may not read the stream, the node searches with its own permissions. The client only gets an
    // offset and a time.
    const peer = this.#runtime.access.may(session, 'read', { stream }) ? session.peer : this.#runtime.self
    const partition: Searched = {
      stream,
      hasOwnTimes: format.content === 'records' && !format.hasAppendTime,
      aheadMsMax: policyOf(this.#runtime.catalog, topic).afterMsMax,
      start,
      end,
      frames: from => this.#frames(stream, from, end, { ...session, peer }),
      timesOf: frame => {
        this.#budget.charge(session, frame.length / SEARCHED_BYTES_PER_BYTE)
        // If the topic uses append times, this treats its blocks as plain bytes, for which `timesOf` returns the time
        // of the append instead of the producer's timestamp.
        return timesOf(frame, format.hasAppendTime ? 'bytes' : format.content)
      }
    }
    switch (timestamp) {
      case EARLIEST:
        return { offset: start }
      case EARLIEST_LOCAL:
        return { offset: Math.max(start, await this.#firstLocal(stream)) }
      case LATEST:
        return { offset: Math.max(start, end) }
      case LATEST_TIERED:
      case EARLIEST_PENDING_UPLOAD: {
        const archivedEnd = await this.#archivedEnd(stream)
        return { offset: archivedEnd > start ? archivedEnd - Number(timestamp === LATEST_TIERED) : -1 }
      }
      case GREATEST_TIME:
        return await this.#times.withGreatestTime(partition, untilMs)
      default:
        return timestamp < 0
          ? { errorCode: KAFKA.unsupportedVersion }
          : await this.#times.firstSince(partition, timestamp, untilMs)
    }
  }

  /** Yields each frame of data in a range of heights. */
  async *#frames (
    stream: StreamId,
    from: Height,
    until: Height,
    session: Session
  ): AsyncGenerator<Frame, void, undefined> {
    for await (const { frames, survivors } of this.#partitions.parts(stream, { from, until }, session)) {
      yield* (survivors?.frames ?? frames).filter(({ kind }) => kind === BlockKind.data)
    }
  }

  /** Returns the height after the stream's archived segments; 0 if it has none. */
  async #archivedEnd (stream: StreamId): Promise<Height> {
    const number = this.#runtime.catalog.archivedBelow(stream)

    return number === 0 ? 0 : (await this.#runtime.sealHistory.find(stream, { number }))?.baseHeight ?? 0
  }

  /** Returns the first height from which this node has all blocks on its own disk, without the archive. */
  async #firstLocal (stream: StreamId): Promise<Height> {
    const { catalog, segments, sealedSegments } = this.#runtime
    const archivedBelow = catalog.archivedBelow(stream)
    const local = sealedSegments.held.servedRuns(stream).find(({ from, to }) =>
      from < archivedBelow && archivedBelow <= to
    )
    const [first] = local == null ? [] : segments.page(stream, local.from, 1)

    return first != null && first.number < archivedBelow ? first.baseHeight : await this.#archivedEnd(stream)
  }
}
