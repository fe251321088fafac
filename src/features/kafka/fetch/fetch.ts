/** Serves records to consumers, and the offsets at which they begin. */
import { LRUCache } from 'lru-cache'
import {
  batchOfPack,
  BlockKind,
  Codec,
  erasedRanges,
  Frame,
  headersOf,
  Pack,
  receivedFrames
} from '../../../chain/index.js'
import { lruCache } from '../../../base/lru-cache.js'
import { onAbort } from '../../../base/abort.js'
import { ArchiveSlowError } from '../../archive/store/archived-store.js'
import {
  ArchiveDamagedError,
  ArchiveUnavailableError,
  ClosedError,
  QuotaError,
  TrimmedError
} from '../../../base/errors.js'
import { countOf } from '../../../chain/heights.js'
import { BATCH_HEADER_BYTES } from '../../../chain/kafka-records.js'
import {
  batchOfSurvivors,
  compressBatches,
  emptyBatch,
  markAppendTime,
  nativeBatches,
  recodeBatch,
  timesOf,
  toBatches
} from '../wire/batch.js'
import { distinctPartitions, repeatedKeys } from '../wire/distinct.js'
import { KAFKA, readCode } from '../wire/errors.js'
import { FetchSessions } from './fetch-sessions.js'
import { quotaWaitMs } from '../server/quota-wait.js'
import { ResponseMemory } from './response-memory.js'
import { TimeSearch, withGreatestTime } from './time-search.js'
import { allowedPartition, awaitPartitions, isConfirmedLeader, partitionsIn, startOf } from '../topics/topic-access.js'
import { IDS_FROM, isUnknownId, nameOfId } from '../topics/topic-ids.js'
import { policyOf } from '../topics/topic-policy.js'
import { partitionOf } from '../topics/topics.js'
import { ANY_HORIZON } from '../../../client/read/stream-reads.js'
import { SurvivorBatch } from '../../../client/read/survivor-batch.js'
import { localFrames } from '../../../node/services/local-frames.js'
import type { SegmentOwner } from '../../../actors/shard/segment-owner.js'
import type { Counter } from '../../../base/meter.js'
import type { Content, Height, StreamId } from '../../../chain/index.js'
import type { FramesPart, LocalFramesOptions } from '../../../node/services/local-frames.js'
import type { RequestOf, ResponseOf } from '../wire/apis.js'
import type { Emptied } from '../wire/batch.js'
import type { Fetching, Outcome, Wanted } from './fetch-sessions.js'
import type { NodeWatch } from './node-watch.js'
import type { RequestBudget } from '../server/request-budget.js'
import type { GatewayRuntime } from '../runtime.js'
import type { ItemOf } from '../wire/schema.js'
import type { Handlers, Session } from '../session.js'
import type { Searched } from './time-search.js'
import type { TopicPartition } from '../topics/topic-access.js'

/** most bytes of records in a response, besides a first batch that is larger */
const RESPONSE_BYTES_MAX = 8 * 1024 * 1024
/** converted batches that are kept for other consumers at the same position */
const CACHE_BYTES_MAX = 32 * 1024 * 1024
/** smaller frames are converted again, which costs less than keeping them */
const CACHED_BYTES_MIN = 4 * 1024
/** a consumer that is at most this many bytes behind gets its records without waiting for anything */
const NEAR_BYTES_MAX = 64 * 1024
/** a consumer that is further behind reads history: no other one is likely to need the same batches soon */
const HISTORY_BYTES_MIN = 4 * 1024 * 1024
/** what batches may take besides the bytes of their frames, as a fraction: see `toBatches` */
const BATCHES_GROWTH = 1.02
/** the first version of Fetch whose clients know zstd */
const ZSTD_VERSION = 10
const READ_COMMITTED = 1
const ENDS_MAX = 65_536
/** searching this many bytes costs a client's budget as much as one byte of a request */
const SEARCHED_BYTES_PER_BYTE = 16
/** what a partition that doesn't exist costs a client's budget, besides its error */
const MISSING_COST_BYTES = 2048
/** what the search for records between an offset and its partition's start costs a client's budget */
const BELOW_START_COST_BYTES = 64 * 1024
/** how long one ListOffsets request searches for times, in ms. Clients repeat the request for the rest */
const SEARCH_MS = 10_000
/** longest wait that a client can ask for, in ms */
const WAIT_MS_MAX = 600_000
/** how long an empty batch waits for records, in ms: kafkajs doesn't move past one, and would ask without a pause */
const EMPTY_WAIT_MS = 500

/** what ListOffsets can ask for besides a time */
const LATEST = -1
const EARLIEST = -2
const GREATEST_TIME = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6
/** the first version of ListOffsets that may ask for each */
const FIRST_VERSIONS = new Map([
  [GREATEST_TIME, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
  [EARLIEST_PENDING_UPLOAD, 11]
])

/** what the addon has converted last: the bytes of the frames, and their records */
const CONVERTED = new Uint32Array(2)

type Runtime =
  Pick<
    GatewayRuntime,
    | 'self'
    | 'catalog'
    | 'catalogStream'
    | 'access'
    | 'shards'
    | 'segments'
    | 'sealHistory'
    | 'sealedSegments'
    | 'client'
    | 'clock'
  > &
  {
    readonly services: Pick<GatewayRuntime['services'], 'read'>
  }

type FetchedPartition = ItemOf<ItemOf<ResponseOf<'Fetch'>['responses']>['partitions']>
type ListPartition = ItemOf<ItemOf<RequestOf<'ListOffsets'>['topics']>['partitions']>
type ListedPartition = ItemOf<ItemOf<ResponseOf<'ListOffsets'>['topics']>['partitions']>

interface Found extends Outcome {
  readonly batches: Uint8Array[]
  bytes: number
  /** more records are there than fit */
  isFull: boolean
  /** set if its next records are being loaded from the archive; settles when that has ended */
  loading?: Promise<unknown>
}

/** A partition that this node serves to the client: it is the master, or the stream is locked and has none. */
interface Served {
  readonly peer: string
  readonly stream: StreamId
  readonly owner: SegmentOwner | undefined
  readonly format: Format
}

/** How a partition's blocks become records. */
interface Format {
  readonly content: Content
  readonly hasAppendTime: boolean
}

/** One look at a partition. */
interface Look {
  /** the partition, or the error code for the client */
  readonly served: Served | number
  readonly offset: Height
  /** the number of its owner's changes, and the signal of the permissions, from before anything was read */
  readonly changes: number
  readonly unchanged: AbortSignal
  /** undefined until it is read */
  found: Found | undefined
}

/** What a response may still take of a partition. */
interface Limits {
  readonly bytesMax: number
  /** the client's limit for the partition, however full the response is */
  readonly partitionBytesMax: number
  /** the response has no records so far */
  readonly isFirst: boolean
  readonly session: Session
}

/** The records of a partition that a response has so far. */
interface Taken extends Omit<Limits, 'isFirst'> {
  readonly found: Found
  readonly from: Height
  readonly isHistory: boolean
  /** whatever the limits, a response has a record if there is one */
  needsRecord: boolean
  /** the last batch that was left out because its records are gone, unless another one follows it */
  emptied?: Emptied
}

export interface FetchOptions {
  readonly sent: Counter
  readonly nodes: Pick<NodeWatch, 'lost'>
  readonly budget: Pick<RequestBudget, 'charge'>
}

export class Fetch {
  readonly handlers: Handlers<'Fetch' | 'ListOffsets'> = {
    Fetch: async (request, session) => await this.#fetch(request, session),
    ListOffsets: async (request, session) => await this.#list(request, session)
  }

  readonly #runtime: Runtime
  /** counts records that were sent */
  readonly #sent: Counter
  readonly #budget: FetchOptions['budget']
  /** converted frames and packs by stream and height */
  readonly #cache = new LRUCache<string, Uint8Array>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: ({ length }) => Math.max(1, length)
  })
  readonly #times: TimeSearch
  readonly #memory = new ResponseMemory()
  readonly #sessions: FetchSessions<Look>
  /** ends of streams whose last segment has no data yet, by segment */
  readonly #ends = lruCache<string, Height>(ENDS_MAX)
  /** by a stream, an offset below its start, and that start */
  readonly #missedNothing = lruCache<string, boolean>(ENDS_MAX)
  readonly #nodes: Pick<NodeWatch, 'lost'>
  /** by connection: aborts when a node is lost, which the client doesn't know yet */
  readonly #lost = new WeakMap<AbortSignal, AbortSignal>()

  constructor (runtime: Runtime, { sent, nodes, budget }: FetchOptions) {
    this.#budget = budget
    this.#runtime = runtime
    this.#sent = sent
    this.#nodes = nodes
    this.#times = new TimeSearch(runtime.clock)
    this.#sessions = new FetchSessions(runtime.clock)
  }

  /** Drops the converted batches, so that erased data doesn't stay in memory. */
  clearCache (): void {
    this.#cache.clear()
    this.#memory.clear()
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
    const lookAtAll = (): Look[] => asked.map(wanted => this.#look(wanted, session))
    let looks = lookAtAll()
    const refused = asked.flatMap((one, at) => typeof looks[at]!.served === 'number' ? this.#named(one, session) : [])
    const isReady = refused.length === 0 || await this.#noteRefused(refused, session)
    looks = refused.length === 0 ? looks : lookAtAll()
    const streams = (): StreamId[] => looks.flatMap(({ served }) => typeof served === 'number' ? [] : served.stream)
    const quotaMs = quotaWaitMs(access.rates, session.peer, 'read', streams)
    const lost = this.#lost.get(session.signal) ?? this.#nodes.lost
    this.#lost.set(session.signal, lost)

    for (;; looks = lookAtAll()) {
      for (const look of isReady ? [] : looks.filter(({ served }) => typeof served === 'number')) {
        look.found = nothing({ end: -1, error: KAFKA.notLeader })
      }
      if (lost.aborted) {
        // makes the client ask for the cluster's nodes, and for its coordinator
        this.#lost.delete(session.signal)
        looks.forEach(look => {
          look.found = nothing({ end: -1, error: KAFKA.notLeader })
        })
        break
      }
      const { bytes, available } = await this.#readAll(asked, Math.min(maxBytes, RESPONSE_BYTES_MAX), session)
      const leftMs = startedMs + Math.min(maxWaitMs, bytes > available ? EMPTY_WAIT_MS : WAIT_MS_MAX) - clock.nowMs()
      if (
        available >= Math.min(minBytes, Math.max(1, maxBytes)) || leftMs <= 0 || session.leaving.aborted ||
        looks.some(({ found }) => found!.error != null)
      ) {
        break
      }
      if (!await this.#change(looks, leftMs, { session, lost }) && bytes === 0) {
        break
      }
    }

    return {
      throttleTimeMs: Math.ceil(Math.min(quotaMs, clock.nowMs() - startedMs)),
      sessionId: fetching.sessionId,
      responses: responsesOf(fetching, request.isolationLevel === READ_COMMITTED)
    }
  }

  /** Charges for the partitions that don't exist, and then works like `awaitPartitions`. */
  async #noteRefused (refused: readonly TopicPartition[], session: Session): Promise<boolean> {
    // before anything is awaited, so that the client's other connections already have to wait
    const missing = refused.filter(({ topic, partition }) =>
      partitionOf(this.#runtime.catalog, topic, partition) == null
    )
    if (missing.length > 0) {
      this.#budget.charge(session, missing.length * MISSING_COST_BYTES)
    }

    return await awaitPartitions(this.#runtime, session.peer, 'read', refused)
  }

  #named (wanted: Wanted<Look>, { version }: Session): TopicPartition {
    return version < IDS_FROM.Fetch
      ? wanted
      : { topic: nameOfId(this.#runtime.catalog, wanted.topic), partition: wanted.partition }
  }

  /** Begins a look at a partition, or returns the last one if that found nothing, and nothing has changed since. */
  #look (wanted: Wanted<Look>, session: Session): Look {
    const { access: { unchanged }, shards } = this.#runtime
    const { offset, memo: last } = wanted
    if (
      last != null && last.offset === offset && last.unchanged === unchanged && last.found != null &&
      last.found.end === offset &&
      last.found.error == null &&
      typeof last.served !== 'number' && last.served.peer === session.peer &&
      last.served.owner?.changes === last.changes && last.served.owner === shards.tail(last.served.stream)
    ) {
      return last
    }
    const named = this.#named(wanted, session)
    const served = named !== wanted && isUnknownId(named.topic) ? KAFKA.unknownTopicId : this.#served(named, session)
    const changes = typeof served === 'number' ? 0 : served.owner?.changes ?? 0
    wanted.memo = { served, offset, changes, unchanged, found: undefined }

    return wanted.memo
  }

  /**
   * Completes the look at each partition. Returns the bytes of their records, and how many are available: a partition
   * with more records than fit counts with its limit, and an empty batch doesn't count.
   */
  async #readAll (
    asked: ReadonlyArray<Wanted<Look>>,
    responseBytesMax: number,
    session: Session
  ): Promise<{ readonly bytes: number, readonly available: number }> {
    let [bytes, available] = [0, 0]
    for (const { maxBytes, memo } of asked) {
      const look = memo!
      if (look.found == null) {
        const { served, offset } = look
        const bytesMax = Math.min(maxBytes, responseBytesMax - bytes)
        const limits = { bytesMax, partitionBytesMax: maxBytes, isFirst: bytes === 0, session }
        look.found = typeof served === 'number'
          ? nothing({ end: -1, error: served })
          : this.#nearEnd(served, offset, limits) ?? await this.#partition(served, offset, limits)
        bytes += look.found.bytes
        const recordsBytes = look.found.bytes === BATCH_HEADER_BYTES ? 0 : look.found.bytes
        available += look.found.isFull ? Math.max(recordsBytes, maxBytes) : recordsBytes
      }
    }

    return { bytes, available }
  }

  /**
   * Resolves with true when one of the streams may have more, a load has ended, a permission has changed, a node is
   * lost or the request is interrupted, and with false when the time is over.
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
        if (typeof served !== 'number' && served.owner != null) {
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

  /** Serves a consumer at or near the end, as most are, without any promise. Returns undefined for all others. */
  #nearEnd (served: Served, offset: Height, limits: Limits): Found | undefined {
    const { stream, owner } = served
    const end = owner == null ? undefined : owner.dataEnd ?? this.#ends.get(owner.segment)
    const start = startOf(this.#runtime, stream)
    if (end == null || offset < start || offset > end || limits.bytesMax <= 0) {
      return undefined
    }
    if (offset === end) {
      return nothing({ start, end })
    }

    try {
      const range = { from: offset, to: end, bytesMax: NEAR_BYTES_MAX }
      const pieces = this.#runtime.services.read.readTail(stream, range, limits.session.peer)
      if (pieces == null) {
        return undefined
      }
      const taken = newTaken({ start, end }, offset, limits, false)
      pieces.every(piece => this.#takeAll(served, owner!.packs.partsOf(piece) ?? headersOf(piece), taken))
      return completed(served, taken)
    } catch {
      return undefined // `#partition` can ask other nodes, or else finds the error code
    }
  }

  async #partition (served: Served, asked: Height, limits: Limits): Promise<Found> {
    const { stream, owner } = served
    try {
      // OFFSET_OUT_OF_RANGE makes a consumer skip to the end, or start again
      if (owner != null && asked > owner.commitEnd && !await isConfirmedLeader(owner)) {
        return nothing({ end: -1, error: KAFKA.notLeader })
      }
      const end = await this.#endOf(stream, owner)
      const start = startOf(this.#runtime, stream)
      const offset = await this.#hasMissedNothing(stream, asked, start, limits.session) ? start : asked
      if (offset < start || (owner != null && offset > owner.commitEnd)) {
        return nothing({ end: -1, error: KAFKA.offsetOutOfRange })
      }
      if (offset >= end || (limits.bytesMax <= 0 && !limits.isFirst)) {
        return nothing({ end, start, isFull: offset < end })
      }

      return await this.#read(served, newTaken({ start, end }, offset, limits, isHistory(owner, offset)))
    } catch (err) {
      return nothing({ end: -1, error: readCode(err) })
    }
  }

  async #read (served: Served, taken: Taken): Promise<Found> {
    const { found, session } = taken
    try {
      const from = await this.#takeSurvivors(served, taken, session)
      const range = { from, until: found.end, asStored: true, archiveWaitMs: 0 }
      for await (
        const { frames, survivors, stored } of found.isFull
          ? []
          : this.#parts(served.stream, range, session)
      ) {
        const fits = stored instanceof Uint8Array
          ? this.#takePiece(served, stored, taken)
          : this.#takeAll(served, stored ?? survivors?.frames ?? frames, taken)
        if (!fits) {
          break
        }
      }
    } catch (err) {
      // a client over its quota gets the rest later, and no other partition has to wait for the archive
      if (err instanceof ArchiveSlowError) {
        taken.found.loading = err.loading
      } else if (!(err instanceof QuotaError) && !(isOfArchive(err) && taken.found.bytes > 0)) {
        throw err
      }
    }

    return completed(served, taken)
  }

  /** Adds the records below the horizon of a compacted partition. Returns the offset at which frames continue. */
  async #takeSurvivors ({ stream, format }: Served, taken: Taken, { peer, signal }: Session): Promise<Height> {
    const { segments, client, access } = this.#runtime
    const { found, from, bytesMax } = taken
    const { compacted, firstKept } = segments.newest(stream) ?? {}
    const until = compacted == null ? 0 : Math.min(firstKept!.height, found.end)
    if (from >= until) {
      return from
    }
    const over = access.rates.over(peer, 'read', stream)
    if (over != null) {
      throw over
    }
    let next = from
    for await (
      const read of (await client.openPartition(stream, { signal })).batches({
        from,
        until,
        horizon: ANY_HORIZON,
        signal
      })
    ) {
      if (!(read instanceof SurvivorBatch)) {
        return read.from // a node that doesn't know of the compaction yet still has all frames
      }
      const { survivors } = read
      for (let at = 0; at < survivors.length;) {
        const { batch, to } = batchOfSurvivors(survivors, at, format.hasAppendTime)
        if (!taken.needsRecord && found.bytes + batch.length > bytesMax) {
          found.isFull = true
          return next
        }
        this.#add(batch, to - at, taken)
        access.rates.count(peer, 'read', stream, { bytes: batch.length, blocks: to - at })
        ;[at, next] = [to, survivors[to - 1]!.height + 1]
      }
    }
    if (next < until) {
      taken.emptied = { from: until - 1, to: until, timeMs: -1 }
    }

    return until
  }

  /** Like `#takeAll`, for the bytes of frames. The addon converts history in one call, as far as it can. */
  #takePiece (served: Served, piece: Uint8Array, taken: Taken): boolean {
    const { content, hasAppendTime } = served.format
    const { found, from, bytesMax, session } = taken
    const native = nativeBatches
    if (!taken.isHistory || hasAppendTime || native == null) {
      return this.#takeAll(served, headersOf(piece), taken)
    }
    const skipped = Math.max(0, from - new Frame(piece).height)
    const room = Math.max(0, Math.min(Math.ceil(piece.length * BATCHES_GROWTH), bytesMax - found.bytes))
    const batches = this.#memory.write(
      session,
      room,
      memory => native.toBatches(piece, content === 'records', memory, CONVERTED)
    )
    const [bytes, records] = [CONVERTED[0]!, CONVERTED[1]!]
    if (batches.length > 0) {
      this.#add(batches, records - skipped, taken)
    }

    return this.#takeAll(served, headersOf(piece.subarray(bytes)), taken)
  }

  /** Adds the records of packs and frames to those of a partition. Returns false if not all of them fit. */
  #takeAll (served: Served, parts: Iterable<Pack | Frame>, taken: Taken): boolean {
    for (const part of parts) {
      const fits = part instanceof Pack
        ? this.#takePack(served, part, taken)
        : part.kind !== BlockKind.data || this.#take(served, part, taken)
      if (!fits) {
        return false
      }
    }

    return true
  }

  /** Adds a pack's batch. One that has none, or whose records get the times of their frames, is converted. */
  #takePack (served: Served, pack: Pack, taken: Taken): boolean {
    const { stream, format: { content, hasAppendTime } } = served
    const { found, from, bytesMax, partitionBytesMax, needsRecord, session } = taken
    const packed = hasAppendTime ? undefined : batchOfPack(pack, content)
    if (packed == null) {
      return this.#takeAll(served, receivedFrames(pack.bytes, Infinity), taken)
    }
    const codec = codecFor(pack, session)
    const isKept = !taken.isHistory && pack.framesBytes >= CACHED_BYTES_MIN
    const batch = codec === Codec.zstd ? packed : this.#cached(
      isKept ? `${stream} ${pack.height} ${pack.count} packed ${codec}` : undefined,
      () => recodeBatch(packed, codec)
    )
    if (found.bytes + batch.length > bytesMax) {
      // only a batch of the producer may exceed the client's limit, or starve a partition that is never the first
      const isSplit = needsRecord || (found.bytes === 0 && batch.length > partitionBytesMax)
      const frames = isSplit ? receivedFrames(pack.bytes, Infinity) : []
      if (frames.length > 1) {
        return this.#takeAll(served, frames, taken)
      }
      if (!needsRecord) {
        found.isFull = true
        return false
      }
    }
    this.#add(batch, pack.end - Math.max(pack.height, from), taken)

    return true
  }

  #add (batches: Uint8Array, records: number, taken: Taken): void {
    taken.found.batches.push(batches)
    taken.found.bytes += batches.length
    taken.needsRecord = false
    taken.emptied = undefined
    this.#sent.add(records)
  }

  /** Adds a frame's records to those of a partition. Returns false if they don't fit. */
  #take (served: Served, frame: Frame, taken: Taken): boolean {
    const { found, from, bytesMax, needsRecord } = taken
    const erasedEnd = frame.hasErased ? erasedRanges(frame).find(({ to }) => to === frame.end) : undefined
    if (erasedEnd?.from === frame.height) {
      taken.emptied = { ...erasedEnd, timeMs: Math.floor(frame.timestamp / 1000) }
      return true
    }
    if (!needsRecord && found.bytes > 0 && found.bytes + frame.length > bytesMax) {
      if (!taken.isHistory) {
        this.#convertAhead(served, frame, taken)
      }
      found.isFull = true
      return false
    }
    const batch = this.#converted(served, frame, taken)
    if (!needsRecord && found.bytes + batch.length > bytesMax) {
      found.isFull = true
      return false
    }
    this.#add(batch, frame.end - Math.max(frame.height, from), taken)
    taken.needsRecord = needsRecord && erasedEnd != null && erasedEnd.from <= from

    return true
  }

  /** Returns the partition, or the error code for the client. It throws nothing, which would cost much more. */
  #served (partition: TopicPartition, { peer }: Session, right: 'read' | 'find' = 'read'): Served | number {
    const { catalog, shards } = this.#runtime
    const named = allowedPartition(this.#runtime, peer, right, partition)
    if (typeof named === 'number') {
      return named
    }
    const { stream, genesis } = named
    const owner = shards.tail(stream)
    const isLocked = shards.isLocked(stream)
    const { content = 'bytes' } = genesis.descriptor.settings
    const { hasAppendTime } = policyOf(catalog, partition.topic)

    return !isLocked && owner?.role !== 'master'
      ? KAFKA.notLeader
      : { peer, stream, owner: isLocked ? undefined : owner, format: { content, hasAppendTime } }
  }

  /** Returns true if an offset is below a partition's start, and no record was between them: only control blocks. */
  async #hasMissedNothing (stream: StreamId, offset: Height, start: Height, session: Session): Promise<boolean> {
    if (offset < 0 || offset >= start) {
      return false
    }
    const key = `${stream} ${offset} ${start}`
    const known = this.#missedNothing.get(key)
    if (known != null) {
      return known
    }
    this.#budget.charge(session, BELOW_START_COST_BYTES)
    const { signal } = session
    const partition = await this.#runtime.client.openPartition(stream, { signal })
    const records = partition.stream({ from: offset, until: start, limit: 1, horizon: ANY_HORIZON, signal })
    let isEmpty = false
    try {
      isEmpty = (await records.next()).done === true
    } catch (err) {
      if (!(err instanceof TrimmedError)) {
        throw err
      }
    } finally {
      await records.return()
    }
    this.#missedNothing.set(key, isEmpty)

    return isEmpty
  }

  /** Returns the height after the last record. */
  async #endOf (stream: StreamId, owner: SegmentOwner | undefined): Promise<Height> {
    const end = owner?.dataEnd
    if (end != null) {
      return end
    }
    // a stream's first segment has its id, and may have been empty when it was asked for
    const key = owner?.segment ?? `${stream} locked at ${this.#runtime.segments.newest(stream)?.baseHeight}`
    const known = this.#ends.get(key)
    if (known != null) {
      return known
    }
    const { height } = await (await this.#runtime.client.openPartition(stream)).tail({ fresh: true })
    const found = height == null ? startOf(this.#runtime, stream) : height + 1
    // a record may have been written meanwhile
    if (owner?.dataEnd == null) {
      this.#ends.set(key, found)
    }

    return owner?.dataEnd ?? found
  }

  /** Yields frames from this node's disk or the archive, and those that aren't there from other nodes. */
  #parts (
    stream: StreamId,
    range: Pick<LocalFramesOptions, 'from' | 'until' | 'asStored' | 'archiveWaitMs'>,
    { peer, signal }: Session
  ): AsyncIterable<FramesPart> {
    const reader = { peer, rates: this.#runtime.access.rates }

    return localFrames(this.#runtime, stream, { ...range, reader, isFinal: isOfArchive, signal })
  }

  /** Like `#parts`, but yields each frame of data. */
  async *#frames (
    stream: StreamId,
    from: Height,
    until: Height,
    session: Session
  ): AsyncGenerator<Frame, void, undefined> {
    for await (const { frames, survivors } of this.#parts(stream, { from, until }, session)) {
      yield* (survivors?.frames ?? frames).filter(({ kind }) => kind === BlockKind.data)
    }
  }

  /** Converts the frame that a consumer will ask for next, while the consumer receives the response before it. */
  #convertAhead (served: Served, frame: Frame, taken: Taken): void {
    this.#runtime.clock.defer(() => {
      try {
        this.#converted(served, frame, taken)
      } catch {
        // the request for this frame gets the error
      }
    })
  }

  #converted ({ stream, format: { content, hasAppendTime } }: Served, frame: Frame, taken: Taken): Uint8Array {
    const codec = codecFor(frame, taken.session)
    // data may have been erased since the frame was converted
    const key = taken.isHistory || frame.length < CACHED_BYTES_MIN
      ? undefined
      : `${stream} ${frame.height} ${frame.count} ${countOf(erasedRanges(frame))} ${hasAppendTime} ${codec}`

    return this.#cached(key, () => {
      const batches = compressBatches(toBatches(frame, content), codec)
      if (hasAppendTime) {
        markAppendTime(batches, frame)
      }
      return batches
    })
  }

  /** Returns converted batches, which are kept if they have a key. */
  #cached (key: string | undefined, convert: () => Uint8Array): Uint8Array {
    const known = key == null ? undefined : this.#cache.get(key)
    const batches = known ?? convert()
    if (key != null && known == null) {
      this.#cache.set(key, batches)
    }

    return batches
  }

  async #list ({ topics }: RequestOf<'ListOffsets'>, session: Session): Promise<ResponseOf<'ListOffsets'>> {
    const unseen = distinctPartitions<ListPartition>(({ partitionIndex }) => partitionIndex)
    const repeated = repeatedKeys(partitionsIn(topics), ({ topic, partition }) => `${partition} ${topic}`)
    const isReady = await awaitPartitions(this.#runtime, session.peer, 'find', partitionsIn(topics))
    // a replaced master may lack the last records, and a client that restores its state up to the end would miss them
    const isConfirmed = async ({ owner }: Served): Promise<boolean> => owner == null || await isConfirmedLeader(owner)
    const asked = topics.map(({ name: topic, partitions }) => ({
      topic,
      partitions: unseen(topic, partitions).map(async ({ partitionIndex, timestamp }) => {
        const served = repeated.has(`${partitionIndex} ${topic}`)
          ? KAFKA.invalidRequest
          : this.#served({ topic, partition: partitionIndex }, session, 'find')
        const isKnown = typeof served === 'number' ? isReady : timestamp === EARLIEST || await isConfirmed(served)
        return { partitionIndex, timestamp, served: isKnown ? served : KAFKA.notLeader }
      })
    }))
    const untilMs = this.#runtime.clock.nowMs() + SEARCH_MS
    const listed = []
    // one after the other, because a search by time reads megabytes
    for (const { topic, partitions } of asked) {
      const offsets: ListedPartition[] = []
      for (const { partitionIndex, timestamp, served } of await Promise.all(partitions)) {
        offsets.push({
          partitionIndex,
          ...typeof served === 'number'
            ? { errorCode: served }
            : await this.#offsetAt(served, timestamp, untilMs, session)
              .catch((err: unknown) => ({ errorCode: readCode(err) }))
        })
      }
      listed.push({ name: topic, partitions: offsets })
    }

    return { topics: listed }
  }

  async #offsetAt (
    { stream, owner, format }: Served,
    timestamp: number,
    untilMs: number,
    session: Session
  ): Promise<ListedPartition> {
    if (session.version < (FIRST_VERSIONS.get(timestamp) ?? 0)) {
      return { errorCode: KAFKA.unsupportedVersion }
    }
    const start = startOf(this.#runtime, stream)
    const end = await this.#endOf(stream, owner)
    // the node searches for a client that may not read, which gets only an offset and a time
    const peer = this.#runtime.access.may(session.peer, 'read', { stream }) ? session.peer : this.#runtime.self
    const partition: Searched = {
      stream,
      hasOwnTimes: format.content === 'records' && !format.hasAppendTime,
      start,
      end,
      frames: from => this.#frames(stream, from, end, { ...session, peer }),
      timesOf: frame => {
        this.#budget.charge(session, frame.length / SEARCHED_BYTES_PER_BYTE)
        return timesOf(frame, format.hasAppendTime ? 'bytes' : format.content) // plain bytes have their block's time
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
        return await withGreatestTime(partition)
      default:
        return timestamp < 0
          ? { errorCode: KAFKA.unsupportedVersion }
          : await this.#times.firstSince(partition, timestamp, untilMs)
    }
  }

  /** Returns the height after the stream's archived segments; 0 if it has none. */
  async #archivedEnd (stream: StreamId): Promise<Height> {
    const number = this.#runtime.catalog.archivedBelow(stream)

    return number === 0 ? 0 : (await this.#runtime.sealHistory.find(stream, { number }))?.baseHeight ?? 0
  }

  /** Returns the height from which on this node doesn't need the archive. */
  async #firstLocal (stream: StreamId): Promise<Height> {
    const { catalog, segments, sealedSegments } = this.#runtime
    let first = { number: catalog.archivedBelow(stream), baseHeight: await this.#archivedEnd(stream) }
    for (const listed of first.number === 0 ? [] : segments.of(stream).toReversed()) {
      first = listed.number === first.number - 1 && sealedSegments.serves(listed.segment) ? listed : first
    }

    return first.baseHeight
  }
}

/** Returns the producer's codec, unless the client is too old for it. */
function codecFor ({ codec = Codec.none }: Pack | Frame, { version }: Session): Codec {
  return codec === Codec.zstd && version < ZSTD_VERSION ? Codec.none : codec
}

function isOfArchive (err: unknown): boolean {
  return err instanceof ArchiveSlowError || err instanceof ArchiveUnavailableError || err instanceof ArchiveDamagedError
}

function nothing ({ error, start, end, isFull = false }: Partial<Found> & Pick<Found, 'end'>): Found {
  return { error, start, end, batches: [], bytes: 0, isFull }
}

/** Returns a partition's result. As after Kafka's cleaner, only the last batch may be empty. */
function completed ({ format }: Served, { found, emptied, bytesMax, needsRecord }: Taken): Found {
  if (emptied != null && !found.isFull && (needsRecord || found.bytes + BATCH_HEADER_BYTES <= bytesMax)) {
    found.batches.push(emptyBatch(emptied, format.hasAppendTime))
    found.bytes += found.batches.at(-1)!.length
  }

  return found
}

function newTaken (
  range: Pick<Found, 'start' | 'end'>,
  from: Height,
  { bytesMax, partitionBytesMax, isFirst, session }: Limits,
  isHistory: boolean
): Taken {
  return { found: nothing(range), from, bytesMax, partitionBytesMax, session, isHistory, needsRecord: isFirst }
}

/** Returns true if an offset is far behind the end of its partition, or before its open segment. */
function isHistory (owner: SegmentOwner | undefined, offset: Height): boolean {
  const place = owner?.stopped === false && owner.certificate == null ? owner.store.frameAt(offset) : undefined

  return place == null || owner!.store.usedBytes - place.offset > HISTORY_BYTES_MIN
}

/** Returns the results of the last look at each partition, and makes the session drop their records. */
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
          records: found.batches
        })
      }
      wanted.memo = found.bytes === 0 ? wanted.memo : undefined
    }
    if (partitions.length > 0 || !isIncremental) {
      responses.push({ topic, topicId: topic, partitions }) // each version has one of the two
    }
  }

  return responses
}
