/** Serves records to consumers, and the offsets at which they begin. */
import { LRUCache } from 'lru-cache'
import { BlockKind, erasedRanges, headersOf } from '../chain/index.js'
import { lruCache } from '../base/lru-cache.js'
import { onAbort } from '../base/abort.js'
import { ClosedError, NotAllowedError, QuotaError } from '../base/errors.js'
import { countOf } from '../chain/heights.js'
import { markAppendTime, timesOf, toBatches } from './batch.js'
import { distinctPartitions } from './distinct.js'
import { KAFKA, readCode } from './errors.js'
import { quotaWaitMs } from './quota-wait.js'
import { firstSince, withGreatestTime } from './time-search.js'
import { allowedPartition, awaitGrants, startOf } from './topic-access.js'
import { policyOf } from './topic-policy.js'
import { partitionOf } from './topics.js'
import type { SegmentOwner } from '../actors/shard/segment-owner.js'
import type { Counter } from '../base/meter.js'
import type { Content, Frame, Height, StreamId } from '../chain/index.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { NodeWatch } from './node-watch.js'
import type { RequestBudget } from './request-budget.js'
import type { GatewayRuntime } from './runtime.js'
import type { ItemOf } from './schema.js'
import type { Handlers, Session } from './session.js'
import type { Searched } from './time-search.js'

/** most bytes of records in a response, besides a first batch that is larger */
const RESPONSE_BYTES_MAX = 8 * 1024 * 1024
/** converted batches that are kept for other consumers at the same position */
const CACHE_BYTES_MAX = 32 * 1024 * 1024
const ENDS_MAX = 65_536
/** searching this many bytes costs a client's budget as much as one byte of a request */
const SEARCHED_BYTES_PER_BYTE = 16
/** what a partition that doesn't exist costs a client's budget, besides its error */
const MISSING_COST_BYTES = 2048
/** longest wait that a client can ask for, in ms */
const WAIT_MS_MAX = 600_000

/** what ListOffsets can ask for besides a time */
const LATEST = -1
const EARLIEST = -2
const GREATEST_TIME = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5

type Runtime = Pick<GatewayRuntime, 'catalog' | 'access' | 'shards' | 'segments' | 'client' | 'clock'> & {
  readonly services: Pick<GatewayRuntime['services'], 'read'>
}

type FetchPartition = ItemOf<ItemOf<RequestOf<'Fetch'>['topics']>['partitions']>
type FetchedPartition = ItemOf<ItemOf<ResponseOf<'Fetch'>['responses']>['partitions']>
type ListPartition = ItemOf<ItemOf<RequestOf<'ListOffsets'>['topics']>['partitions']>
type ListedPartition = ItemOf<ItemOf<ResponseOf<'ListOffsets'>['topics']>['partitions']>

interface Found {
  readonly error?: number
  readonly start?: Height
  readonly end: Height
  readonly batches: readonly Uint8Array[]
  readonly bytes: number
  /** more records are there than fit */
  readonly isFull?: boolean
}

/** A partition that this node serves to the client: it is the master, or the stream is locked and has none. */
interface Served {
  readonly stream: StreamId
  readonly owner: SegmentOwner | undefined
  readonly format: Format
}

/** How a partition's blocks become records. */
interface Format {
  readonly content: Content
  readonly hasAppendTime: boolean
}

const NOTHING: Found = { end: -1, batches: [], bytes: 0 }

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
  /** converted frames by stream and height */
  readonly #cache = new LRUCache<string, Uint8Array>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: ({ length }) => Math.max(1, length)
  })
  /** ends of streams whose last segment has no data yet, by segment */
  readonly #ends = lruCache<string, Height>(ENDS_MAX)
  readonly #nodes: Pick<NodeWatch, 'lost'>
  /** by connection: aborts when a node is lost, which the client doesn't know yet */
  readonly #lost = new WeakMap<AbortSignal, AbortSignal>()

  constructor (runtime: Runtime, { sent, nodes, budget }: FetchOptions) {
    this.#budget = budget
    this.#runtime = runtime
    this.#sent = sent
    this.#nodes = nodes
  }

  /** Drops the converted batches, so that erased data doesn't stay in memory. */
  clearCache (): void {
    this.#cache.clear()
  }

  async #fetch (request: RequestOf<'Fetch'>, session: Session): Promise<ResponseOf<'Fetch'>> {
    const { maxWaitMs, minBytes, maxBytes } = request
    const { clock, access, catalog } = this.#runtime
    const unseen = distinctPartitions<FetchPartition>(({ partition }) => partition)
    const topics = request.topics.map(({ topic, partitions }) => ({ topic, partitions: unseen(topic, partitions) }))
    const asked = topics.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, fetchOffset: offset, partitionMaxBytes: maxBytes }) => ({
        topic,
        partition,
        offset,
        maxBytes
      }))
    )
    // before anything is awaited, so that the client's other connections already have to wait
    const missing = asked.filter(({ topic, partition }) => partitionOf(catalog, topic, partition) == null)
    if (missing.length > 0) {
      this.#budget.charge(session, missing.length * MISSING_COST_BYTES)
    }
    const startedMs = clock.nowMs()
    const isReady = await awaitGrants(this.#runtime, session.peer, 'read', topics.map(({ topic }) => topic))
    let found: Found[]
    let quotaMs: number | undefined
    const lost = this.#lost.get(session.signal) ?? this.#nodes.lost
    this.#lost.set(session.signal, lost)
    while (true) {
      if (lost.aborted || !isReady) {
        // makes the client ask for the cluster's nodes, and for its coordinator
        this.#lost.delete(session.signal)
        found = asked.map(() => ({ ...NOTHING, error: KAFKA.notLeader }))
        break
      }
      const served = asked.map(partition => this.#served(partition, session))
      const here = served.filter(one => typeof one !== 'number')
      quotaMs ??= quotaWaitMs(access.rates, session.peer, 'read', here.map(({ stream }) => stream))
      // before reading, so that no change is missed
      const owners = new Map(here.flatMap(({ owner }) => owner == null ? [] : [[owner, owner.changes] as const]))
      // a partition with more records than fit counts with its limit
      let [bytes, available] = [0, 0]
      found = []
      for (const [index, { offset, maxBytes: partitionMax }] of asked.entries()) {
        const bytesMax = Math.min(partitionMax, Math.min(maxBytes, RESPONSE_BYTES_MAX) - bytes)
        const one = served[index]!
        const read = typeof one === 'number'
          ? { ...NOTHING, error: one }
          : await this.#partition(one, offset, { bytesMax, isFirst: bytes === 0, session })
        found.push(read)
        bytes += read.bytes
        available += read.isFull === true ? Math.max(read.bytes, partitionMax) : read.bytes
      }
      const leftMs = startedMs + Math.min(maxWaitMs, WAIT_MS_MAX) - clock.nowMs()
      if (
        available >= Math.min(minBytes, Math.max(1, maxBytes)) || leftMs <= 0 || session.signal.aborted ||
        found.some(({ error }) => error != null)
      ) {
        break
      }
      if (!await this.#change(owners, leftMs, { session, lost }) && bytes === 0) {
        break
      }
    }

    let next = 0
    return {
      throttleTimeMs: Math.ceil(Math.min(quotaMs ?? 0, clock.nowMs() - startedMs)),
      responses: topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition }): FetchedPartition => {
          const { error, end, start, batches } = found[next++]!
          return {
            partitionIndex: partition,
            errorCode: error,
            highWatermark: end,
            lastStableOffset: end,
            logStartOffset: start,
            records: batches
          }
        })
      }))
    }
  }

  /**
   * Resolves with true when one of the streams may have more, a permission has changed, a node is lost or the request
   * is interrupted, and with false when the time is over.
   */
  async #change (
    owners: ReadonlyMap<SegmentOwner, number>,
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
      for (const [owner, changes] of owners) {
        ends.push(owner.onChange(changed, changes))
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

  async #partition (
    { stream, owner, format }: Served,
    offset: Height,
    { bytesMax, isFirst, session }: { readonly bytesMax: number, readonly isFirst: boolean, readonly session: Session }
  ): Promise<Found> {
    try {
      const end = await this.#endOf(stream, owner)
      const start = startOf(this.#runtime, stream)
      if (offset < start) {
        return { ...NOTHING, end, start, error: KAFKA.offsetOutOfRange }
      }
      if (owner != null && offset > owner.commitEnd) {
        return { ...NOTHING, end, start, error: owner.endKnown ? KAFKA.offsetOutOfRange : KAFKA.offsetNotAvailable }
      }
      if (offset >= end || (bytesMax <= 0 && !isFirst)) {
        return { ...NOTHING, end, start, isFull: offset < end }
      }

      return { end, start, ...await this.#read(stream, { from: offset, to: end, format, bytesMax, isFirst, session }) }
    } catch (err) {
      return { ...NOTHING, error: readCode(err) }
    }
  }

  async #read (
    stream: StreamId,
    { from, to, format, bytesMax, isFirst, session }: {
      readonly from: Height,
      readonly to: Height,
      readonly format: Format,
      readonly bytesMax: number,
      readonly isFirst: boolean,
      readonly session: Session
    }
  ): Promise<Pick<Found, 'batches' | 'bytes' | 'isFull'>> {
    const batches: Uint8Array[] = []
    let bytes = 0
    // whatever the limits, a response has a record if there is one
    let needsRecord = isFirst
    try {
      for await (const frame of this.#frames(stream, { from, to, session })) {
        if (!needsRecord && bytes > 0 && bytes + frame.length > bytesMax) {
          this.#convertAhead(stream, frame, format)
          return { batches, bytes, isFull: true }
        }
        const batch = this.#converted(stream, frame, format)
        if (!needsRecord && bytes + batch.length > bytesMax) {
          return { batches, bytes, isFull: true }
        }
        batches.push(batch)
        bytes += batch.length
        needsRecord &&= bytes < RESPONSE_BYTES_MAX && frame.hasErased &&
          erasedRanges(frame).some(erased => erased.from <= Math.max(from, frame.height) && erased.to === frame.end)
        this.#sent.add(frame.end - Math.max(frame.height, from))
      }
    } catch (err) {
      // a client over its quota gets the rest later
      if (!(err instanceof QuotaError)) {
        throw err
      }
    }

    return { batches, bytes }
  }

  /** Returns the partition, or the error code for the client. It throws nothing, which would cost much more. */
  #served (partition: { readonly topic: string, readonly partition: number }, { peer }: Session): Served | number {
    const { catalog, shards } = this.#runtime
    const named = allowedPartition(this.#runtime, peer, 'read', partition)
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
      : { stream, owner: isLocked ? undefined : owner, format: { content, hasAppendTime } }
  }

  /** Returns the height after the last record. */
  async #endOf (stream: StreamId, owner: SegmentOwner | undefined): Promise<Height> {
    const end = owner?.dataEnd
    if (end != null) {
      return end
    }
    const key = owner?.segment ?? stream
    const known = this.#ends.get(key)
    if (known != null) {
      return known
    }
    const { height } = await (await this.#runtime.client.openStream(stream)).tail({ fresh: false })
    const found = height == null ? startOf(this.#runtime, stream) : height + 1
    // a record may have been written meanwhile
    if (owner?.dataEnd == null) {
      this.#ends.set(key, found)
    }

    return owner?.dataEnd ?? found
  }

  /** Yields frames of data from this node's disk, and those that aren't there from other nodes. */
  async *#frames (
    stream: StreamId,
    { from, to, session: { peer, signal } }: { readonly from: Height, readonly to: Height, readonly session: Session }
  ): AsyncGenerator<Frame, void, undefined> {
    const { services: { read }, client, access } = this.#runtime
    let at = from
    while (at < to) {
      const before = at
      try {
        for await (const event of read.read(
          { stream, from: { type: 'height', height: at }, until: to, limit: 0, waitMs: 0, fresh: false },
          peer,
          signal
        )) {
          for (const frame of event.type === 'frames' ? headersOf(event.bytes) : []) {
            at = frame.end
            if (frame.kind === BlockKind.data) {
              yield frame
            }
          }
        }
      } catch (err) {
        if (err instanceof NotAllowedError || err instanceof QuotaError) {
          throw err
        }
      }
      if (at > before) {
        continue
      }
      const handle = await client.openStream(stream, { signal })
      for await (const { frames } of handle.frames({ from: at, until: to, signal })) {
        for (const frame of frames.filter(({ end }) => end > at)) {
          at = frame.end
          access.rates.count(peer, 'read', stream, { bytes: frame.length, blocks: frame.count })
          if (frame.kind === BlockKind.data) {
            yield frame
          }
        }
      }
      if (at === before) {
        return
      }
    }
  }

  /** Converts the frame that a consumer will ask for next, while the consumer receives the response before it. */
  #convertAhead (stream: StreamId, frame: Frame, format: Format): void {
    this.#runtime.clock.defer(() => {
      try {
        this.#converted(stream, frame, format)
      } catch {
        // the request for this frame gets the error
      }
    })
  }

  #converted (stream: StreamId, frame: Frame, { content, hasAppendTime }: Format): Uint8Array {
    // data may have been erased since the frame was converted
    const key = `${stream} ${frame.height} ${countOf(erasedRanges(frame))} ${hasAppendTime}`
    const known = this.#cache.get(key)
    if (known != null) {
      return known
    }
    const batches = toBatches(frame, content)
    if (hasAppendTime) {
      markAppendTime(batches, frame)
    }
    this.#cache.set(key, batches)

    return batches
  }

  async #list ({ topics }: RequestOf<'ListOffsets'>, session: Session): Promise<ResponseOf<'ListOffsets'>> {
    const unseen = distinctPartitions<ListPartition>(({ partitionIndex }) => partitionIndex)
    const isReady = await awaitGrants(this.#runtime, session.peer, 'read', topics.map(({ name }) => name))
    const listed = []
    // one after the other, because a search by time reads megabytes
    for (const { name: topic, partitions } of topics) {
      const offsets: ListedPartition[] = []
      for (const { partitionIndex, timestamp } of unseen(topic, partitions)) {
        const served = isReady ? this.#served({ topic, partition: partitionIndex }, session) : KAFKA.notLeader
        offsets.push({
          partitionIndex,
          ...typeof served === 'number'
            ? { errorCode: served }
            : await this.#offsetAt(served, timestamp, session).catch((err: unknown) => ({ errorCode: readCode(err) }))
        })
      }
      listed.push({ name: topic, partitions: offsets })
    }

    return { topics: listed }
  }

  async #offsetAt ({ stream, owner, format }: Served, timestamp: number, session: Session): Promise<ListedPartition> {
    const start = startOf(this.#runtime, stream)
    const end = await this.#endOf(stream, owner)
    const partition: Searched = {
      start,
      end,
      frames: from => this.#frames(stream, { from, to: end, session }),
      timesOf: frame => {
        this.#budget.charge(session, frame.length / SEARCHED_BYTES_PER_BYTE)
        return timesOf(frame, format.hasAppendTime ? 'bytes' : format.content) // plain bytes have their block's time
      }
    }
    switch (timestamp) {
      case EARLIEST:
      case EARLIEST_LOCAL:
        return { offset: start }
      case LATEST:
        return { offset: Math.max(start, end) }
      case LATEST_TIERED:
        return { offset: -1 }
      case GREATEST_TIME:
        return await withGreatestTime(partition)
      default:
        return timestamp < 0 ? { errorCode: KAFKA.unsupportedVersion } : await firstSince(partition, timestamp)
    }
  }
}
