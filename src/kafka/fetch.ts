/** Serves records to consumers, and the offsets at which they begin. */
import { LRUCache } from 'lru-cache'
import { BlockKind, erasedRanges, headersOf } from '../chain/index.js'
import { lruCache } from '../base/lru-cache.js'
import { onAbort } from '../base/abort.js'
import { ClosedError, NotAllowedError, NotMasterError, QuotaError } from '../base/errors.js'
import { countOf } from '../chain/heights.js'
import { timesOf, toBatches } from './batch.js'
import { distinctPartitions } from './distinct.js'
import { KAFKA, KafkaError, readCode } from './errors.js'
import { FetchWaits } from './fetch-waits.js'
import { quotaWaitMs } from './quota-wait.js'
import { partitionOf } from './topics.js'
import type { SegmentOwner } from '../actors/shard/segment-owner.js'
import type { Counter } from '../base/meter.js'
import type { Content, Frame, Height, StreamId } from '../chain/index.js'
import type { NamedStream } from '../cluster/catalog.js'
import type { RequestOf, ResponseOf } from './apis.js'
import type { NodeWatch } from './node-watch.js'
import type { GatewayRuntime } from './runtime.js'
import type { ItemOf } from './schema.js'
import type { Handlers, Session } from './session.js'

/** most bytes of records in a response, besides a first batch that is larger */
const RESPONSE_BYTES_MAX = 8 * 1024 * 1024
/** converted batches that are kept for other consumers at the same position */
const CACHE_BYTES_MAX = 32 * 1024 * 1024
const ENDS_MAX = 65_536
/** bytes that are searched for the first record with a time */
const SEARCHED_BYTES = 1024 * 1024

const EARLIEST = -2
const LATEST = -1
const LAST_RECORD = -3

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
}

const NOTHING: Found = { end: -1, batches: [], bytes: 0 }

export class Fetch {
  readonly handlers: Handlers<'Fetch' | 'ListOffsets'> = {
    Fetch: async (request, session) => await this.#fetch(request, session),
    ListOffsets: async (request, session) => await this.#list(request, session)
  }

  readonly #runtime: Runtime
  /** counts records that were sent */
  readonly #sent: Counter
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
  /**
   * by connection: how many partitions the last response has reached, so that the first ones don't starve the others
   */
  readonly #turns = new WeakMap<AbortSignal, number>()
  readonly #waits = new FetchWaits()

  constructor (runtime: Runtime, { sent, nodes }: { readonly sent: Counter, readonly nodes: Pick<NodeWatch, 'lost'> }) {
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
    const { clock, shards, catalog, access } = this.#runtime
    const unseen = distinctPartitions<FetchPartition>(({ partition }) => partition)
    const topics = request.topics.map(({ topic, partitions }) => ({ topic, partitions: unseen(topic, partitions) }))
    const asked = topics.flatMap(({ topic, partitions }) =>
      partitions.map(({ partition, fetchOffset, partitionMaxBytes }) => ({
        named: partitionOf(catalog, topic, partition),
        offset: fetchOffset,
        maxBytes: partitionMaxBytes
      }))
    )
    const found = new Map<object, Found>()
    const startedMs = clock.nowMs()
    const quotaMs = quotaWaitMs(access.rates, session.peer, 'read', asked.flatMap(({ named }) => named?.stream ?? []))
    const positions = asked.map(({ named, offset }) => `${named?.stream} ${offset}`).join()
    const waitMs = this.#waits.of(session.signal, positions, maxWaitMs, startedMs)
    const first = (this.#turns.get(session.signal) ?? 0) % Math.max(1, asked.length)
    const lost = this.#lost.get(session.signal) ?? this.#nodes.lost
    this.#lost.set(session.signal, lost)
    while (true) {
      if (lost.aborted) {
        // makes the client ask for the cluster's nodes, and for its coordinator
        this.#lost.delete(session.signal)
        asked.forEach(partition => found.set(partition, { ...NOTHING, error: KAFKA.notLeader }))
        break
      }
      // before reading, so that no change is missed
      const owners = new Map(asked.flatMap(({ named }) => {
        const owner = named == null ? undefined : shards.tail(named.stream)
        return owner == null ? [] : [[owner, owner.changes] as const]
      }))
      let bytes = 0
      for (const [index, partition] of [...asked.slice(first), ...asked.slice(0, first)].entries()) {
        const left = Math.min(maxBytes, RESPONSE_BYTES_MAX) - bytes
        const read = await this.#partition(partition, {
          bytesMax: Math.min(left, partition.maxBytes),
          isFirst: bytes === 0,
          session
        })
        found.set(partition, read)
        bytes += read.bytes
        if (read.bytes > 0) {
          this.#turns.set(session.signal, first + index + 1)
        }
      }
      const leftMs = startedMs + (session.hasNext() ? Math.min(waitMs, maxWaitMs) : waitMs) - clock.nowMs()
      if (
        bytes >= minBytes || leftMs <= 0 || session.signal.aborted ||
        [...found.values()].some(({ error }) => error != null)
      ) {
        break
      }
      if (!await this.#change(owners, leftMs, { session, lost }) && bytes === 0) {
        break
      }
    }

    let next = 0
    return {
      throttleTimeMs: Math.ceil(Math.min(quotaMs, clock.nowMs() - startedMs)),
      responses: topics.map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.map(({ partition }): FetchedPartition => {
          const { error, end, start, batches } = found.get(asked[next++]!)!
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
    { named, offset }: { readonly named: NamedStream | undefined, readonly offset: Height },
    { bytesMax, isFirst, session }: { readonly bytesMax: number, readonly isFirst: boolean, readonly session: Session }
  ): Promise<Found> {
    try {
      const { stream, owner, content } = await this.#served(named, session)
      const end = await this.#endOf(stream, owner)
      const start = this.#runtime.segments.firstKept(stream)?.height ?? 0
      if (owner != null && offset > owner.commitEnd) {
        return { ...NOTHING, end, start, error: owner.endKnown ? KAFKA.offsetOutOfRange : KAFKA.offsetNotAvailable }
      }
      if (offset >= end || (bytesMax <= 0 && !isFirst)) {
        return { ...NOTHING, end, start }
      }

      return { end, start, ...await this.#read(stream, { from: offset, to: end, content, bytesMax, isFirst, session }) }
    } catch (err) {
      return { ...NOTHING, error: readCode(err) }
    }
  }

  async #read (
    stream: StreamId,
    { from, to, content, bytesMax, isFirst, session }: {
      readonly from: Height,
      readonly to: Height,
      readonly content: Content,
      readonly bytesMax: number,
      readonly isFirst: boolean,
      readonly session: Session
    }
  ): Promise<Pick<Found, 'batches' | 'bytes'>> {
    const batches: Uint8Array[] = []
    let bytes = 0
    try {
      for await (const frame of this.#frames(stream, { from, to, session })) {
        if (bytes > 0 && bytes + frame.length > bytesMax) {
          this.#convertAhead(stream, frame, content)
          break
        }
        const batch = this.#converted(stream, frame, content)
        if (bytes + batch.length > bytesMax && (bytes > 0 || !isFirst)) {
          break
        }
        batches.push(batch)
        bytes += batch.length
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

  /**
   * Returns a stream that this node serves to the client: it is the master, or the stream is locked and has none.
   *
   * @throws the error for the client
   */
  async #served (
    named: NamedStream | undefined,
    { peer }: Session
  ): Promise<{ readonly stream: StreamId, readonly owner: SegmentOwner | undefined, readonly content: Content }> {
    const { access, shards } = this.#runtime
    if (named == null) {
      await access.check(peer, 'describe') // a client without permissions doesn't learn whether the topic exists
      throw new KafkaError(KAFKA.unknownTopicOrPartition, 'The topic or partition does not exist')
    }
    const { stream, genesis } = named
    if (!access.may(peer, 'read', { stream })) {
      await access.check(peer, 'read', { stream })
    }
    const owner = shards.tail(stream)
    const isLocked = shards.isLocked(stream)
    if (!isLocked && owner?.role !== 'master') {
      throw new NotMasterError(stream, owner?.master)
    }

    return { stream, owner: isLocked ? undefined : owner, content: genesis.descriptor.settings.content ?? 'bytes' }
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
    const found = height == null ? this.#runtime.segments.firstKept(stream)?.height ?? 0 : height + 1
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
  #convertAhead (stream: StreamId, frame: Frame, content: Content): void {
    this.#runtime.clock.defer(() => {
      try {
        this.#converted(stream, frame, content)
      } catch {
        // the request for this frame gets the error
      }
    })
  }

  #converted (stream: StreamId, frame: Frame, content: Content): Uint8Array {
    // data may have been erased since the frame was converted
    const key = `${stream} ${frame.height} ${countOf(erasedRanges(frame))}`
    const known = this.#cache.get(key)
    if (known != null) {
      return known
    }
    const batches = toBatches(frame, content)
    this.#cache.set(key, batches)

    return batches
  }

  async #list ({ topics }: RequestOf<'ListOffsets'>, session: Session): Promise<ResponseOf<'ListOffsets'>> {
    const unseen = distinctPartitions<ListPartition>(({ partitionIndex }) => partitionIndex)
    const list = async (topic: string, { partitionIndex, timestamp }: ListPartition): Promise<ListedPartition> => {
      try {
        const named = partitionOf(this.#runtime.catalog, topic, partitionIndex)
        return { partitionIndex, ...await this.#offsetAt(named, timestamp, session) }
      } catch (err) {
        return { partitionIndex, errorCode: readCode(err) }
      }
    }

    return {
      topics: await Promise.all(topics.map(async ({ name, partitions }) => ({
        name,
        partitions: await Promise.all(unseen(name, partitions).map(async partition => await list(name, partition)))
      })))
    }
  }

  async #offsetAt (
    named: NamedStream | undefined,
    timestamp: number,
    session: Session
  ): Promise<{ readonly offset: Height, readonly timestamp?: number }> {
    const { stream, owner, content } = await this.#served(named, session)
    const start = this.#runtime.segments.firstKept(stream)?.height ?? 0
    const end = await this.#endOf(stream, owner)
    switch (timestamp) {
      case EARLIEST:
        return { offset: start }
      case LATEST:
        return { offset: end }
      case LAST_RECORD:
        return { offset: end > start ? end - 1 : -1 }
    }
    if (timestamp < 0) {
      throw new KafkaError(KAFKA.unsupportedVersion, `Offsets can't be looked up by ${timestamp}`)
    }

    const handle = await this.#runtime.client.openStream(stream)
    const from = await handle.heightAt(timestamp * 1000)

    return from >= end ? { offset: -1 } : await this.#firstSince(timestamp, stream, { from, to: end, content, session })
  }

  /**
   * Returns the first record whose own time isn't before the one given. Records may be older than the blocks around
   * them: after a while, the first block counts, because an offset that is too late would lose records.
   */
  async #firstSince (
    timestamp: number,
    stream: StreamId,
    { from, to, content, session }: {
      readonly from: Height,
      readonly to: Height,
      readonly content: Content,
      readonly session: Session
    }
  ): Promise<{ readonly offset: Height, readonly timestamp?: number }> {
    let bytes = 0
    for await (const frame of this.#frames(stream, { from, to, session })) {
      const index = timesOf(frame, content).findIndex((time, index) =>
        time >= timestamp && frame.height + index >= from
      )
      if (index !== -1) {
        return { offset: frame.height + index, timestamp: timesOf(frame, content)[index] }
      }
      bytes += frame.length
      if (bytes >= SEARCHED_BYTES) {
        break
      }
    }

    return { offset: from, timestamp }
  }
}
