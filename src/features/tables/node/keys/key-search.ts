/**
 * Searches a stream's segments for a key. Segments on this node are searched by their indexes. For other segments, it
 * asks the nodes that hold them.
 */
import { nextTurn } from '../../../../base/clock.js'
import { withTimeout } from '../../../../base/deadline.js'
import { BusyError, CorruptSegmentError, TrimmedError, UnknownSegmentError } from '../../../../base/errors.js'
import { lruCache } from '../../../../base/lru-cache.js'
import {
  BlockCursor,
  bytesEqual,
  encodeSurvivor,
  hashOfDigest,
  idToHash,
  parseFrame,
  Survivor,
  survivorProducerOf,
  toHex,
  verifyFrameWithHashes
} from '../../../../chain/index.js'
import { FOUND_MAX } from '../../../../chain/pb/options.pb.js'
import { GenerationReader } from '../../../../client/read/generation-reader.js'
import { fingerprintOf } from '../../../../protocols/find/service.js'
import { hasKeyDigest } from './record-key.js'
import { listedOf } from '../../../../actors/sealed/segment-list.js'
import { FIND } from '../../../../protocols/find/calls.js'
import { TransferAwareClock } from '../../../../base/slow-transfers.js'
import type { Scrubber } from '../../../../actors/sealed/scrubber.js'
import type { SealedSegments } from '../../../../actors/sealed/sealed-segments.js'
import type { ListedSegment, SegmentList } from '../../../../actors/sealed/segment-list.js'
import type { ShardManager } from '../../../../actors/lifecycle/shard-manager.js'
import type { Clock } from '../../../../base/clock.js'
import type { Members } from '../../../../base/members.js'
import type { Descriptor, Frame, Height, SegmentId, Settings, StreamId } from '../../../../chain/index.js'
import type { CoreClient } from '../../../../client/core-client.js'
import type { FindAnswer, FoundRecord } from '../../../../protocols/find/service.js'
import type { KeyIndexer } from './key-indexer.js'

/** an answer takes no further record once it has this many bytes */
const ANSWER_BYTES = 1024 * 1024
/**
 * How long a search waits for indexes (`WAIT_MS`), and for other nodes (`FORWARD_TIMEOUT_MS`), in ms. Both times are
 * shorter than the time that a client waits for its answer.
 */
const WAIT_MS = 2_000
const FORWARD_TIMEOUT_MS = 3_000
/** a search lets other work run after this time, in ms */
const SLICE_MS = 5
/** how many verified frames have their block hashes cached. The hashes of one frame take at most 512 KiB */
const HASHED_FRAMES = 32
/** how many segments are cached that this node had to look up in their stream's seals, because it didn't know them */
const UNLISTED_MAX = 65_536
/**
 * If the nodes that should store a segment don't have it yet, the search also asks the shards of the stream's newest
 * segments. This constant says how many of the newest segments are used.
 */
const RECENT_SEGMENTS = 4
const GENERATIONS_MAX = 4_096
/** the number of attempts of a search, which starts again if the stream is trimmed or compacted meanwhile */
const ATTEMPTS_MAX = 3

export interface KeySearchOptions {
  readonly self: string
  readonly keyIndexer: Pick<KeyIndexer, 'open' | 'search' | 'noteSearch'>
  readonly shards: Pick<ShardManager, 'owner' | 'readable'>
  readonly segments: Pick<SegmentList, 'numbered' | 'of' | 'newest' | 'firstKept' | 'holdersOf'>
  readonly sealedSegments: Pick<SealedSegments, 'serves'>
  readonly scrubber: Pick<Scrubber, 'reportDamage'>
  readonly members: Pick<Members, 'cells'>
  /** the node's own client */
  readonly client: Pick<CoreClient, 'context'>
  readonly clock: Clock
}

/** What to search for. The heights in `[from, to)` must be committed. */
export interface Query {
  readonly stream: StreamId
  /** the key's SHA-256 */
  readonly key: Uint8Array
  readonly from: Height
  readonly to: Height
  readonly limit: number
  readonly newestFirst: boolean
  /** true if another node has sent the query. Such a query is never forwarded again */
  readonly isForwarded: boolean
}

/** The records that a search has found so far, and its limits. */
class Results {
  readonly records: FoundRecord[] = []
  readonly untilMs: number
  readonly #limit: number
  readonly #clock: Clock
  #bytes = 0
  #sliceMs: number

  constructor (limit: number, clock: Clock, untilMs = clock.nowMs() + WAIT_MS) {
    this.#limit = limit
    this.#clock = clock
    this.#sliceMs = clock.nowMs()
    this.untilMs = untilMs
  }

  /** the number of records that may still be added */
  get left (): number {
    return this.#bytes >= ANSWER_BYTES ? 0 : this.#limit - this.records.length
  }

  add (records: readonly FoundRecord[]): void {
    for (const record of records) {
      if (this.left > 0) {
        this.records.push(record)
        this.#bytes += record.survivor.length
      }
    }
  }

  /** Lets other work run if the search has run for `SLICE_MS` without a break. */
  async yield (): Promise<void> {
    if (this.#clock.nowMs() - this.#sliceMs >= SLICE_MS) {
      await nextTurn(this.#clock)
      this.#sliceMs = this.#clock.nowMs()
    }
  }
}

/** A part of a query's range of heights. It lies in consecutive segments that are all held by the same other nodes. */
interface RemoteRange {
  readonly holders: readonly string[][]
  readonly from: Height
  readonly to: Height
}

/** The numbers of the first and the last segment to search. */
interface Numbers {
  readonly first: number
  readonly last: number
}

interface Generation {
  /**
   * The producer id with which the compaction has written its survivors to the companion. A search has to check it,
   * because any node can append other blocks to a companion.
   */
  readonly producer: Uint8Array
  /** the companion's segments */
  readonly numbers: Numbers
}

export class KeySearch {
  readonly #options: KeySearchOptions
  /** what is known of each generation (the survivors of one compaction), by the hash of its manifest */
  readonly #generations = lruCache<string, Promise<Generation>>(GENERATIONS_MAX)
  /** the block hashes of recently verified frames, by segment and height */
  readonly #hashed = lruCache<string, Pick<Frame, 'prefixes' | 'hashes'>>(HASHED_FRAMES)
  /** the segments that this node had to look up in their stream's seals, by stream, recovery and number */
  readonly #unlisted = lruCache<string, ListedSegment>(UNLISTED_MAX)

  constructor (options: KeySearchOptions) {
    this.#options = options
  }

  /**
   * Returns the records of a key. The result depends only on the query, the erasures, and what is trimmed or compacted.
   *
   * @throws {BusyError} while indexes are built, if the holders of a segment don't agree, or if the stream is compacted
   * again and again meanwhile
   * @throws {CorruptSegmentError} {@link UnknownSegmentError}
   */
  async find (query: Query): Promise<Pick<FindAnswer, 'records' | 'hasMore' | 'horizon'>> {
    const { segments, clock } = this.#options
    const { stream, from, newestFirst, isForwarded } = query
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const newest = segments.newest(stream)
      const kept = segments.firstKept(stream)
      if (newest == null) {
        throw new UnknownSegmentError(`of stream ${stream}`)
      }
      const results = new Results(query.limit, clock)
      const horizon = kept?.height ?? 0
      const hasGeneration = newest.compacted != null && from < horizon && !isForwarded
      const steps = [
        async () => await this.#inSegments(query, { first: kept?.number ?? 0, last: newest.number }, results),
        ...hasGeneration ? [async () => await this.#inGeneration(query, newest, results)] : []
      ]
      if (!newestFirst) {
        steps.reverse()
      }
      const isCurrent = (): boolean => segments.firstKept(stream) === kept
      try {
        for (const step of steps) {
          if (results.left > 0) {
            await step()
          }
        }
        if (isCurrent()) {
          return { records: results.records, hasMore: results.left === 0, horizon }
        }
      } catch (err) {
        if (isCurrent() && !(err instanceof TrimmedError)) {
          throw err
        }
      }
    }

    throw new BusyError(`Stream ${stream} was trimmed or compacted during the search`)
  }

  /**
   * Adds the key's record from the compacted part of the stream to the results. That part has at most one record for
   * each key. Each survivor is stored as the data of a block in the companion, so the companion's segments are
   * searched.
   */
  async #inGeneration (query: Query, descriptor: Descriptor, results: Results): Promise<void> {
    const { companion: stream, planHeight, manifestHeight: to } = descriptor.compacted!
    const { producer, numbers } = await this.#generationOf(query.stream, descriptor)
    for (let from = planHeight + 1; from < to;) {
      const page = new Results(FOUND_MAX, this.#options.clock, results.untilMs)
      await this.#inSegments({ ...query, stream, from, to, newestFirst: false }, numbers, page)
      for (const found of page.records) {
        const { producer: own, sequence, data } = new Survivor(found.survivor, found.height)
        if (bytesEqual(own, producer) && sequence > query.from && sequence <= query.to) {
          results.add([{ height: sequence - 1, survivor: data }])
        }
      }
      from = page.left > 0 ? to : page.records.at(-1)!.height + 1
    }
  }

  /** Reads what a search needs to know of a stream's generation, once for all searches. */
  async #generationOf (stream: StreamId, { number, compacted }: Descriptor): Promise<Generation> {
    const { client: { context }, clock } = this.#options
    const name = toHex(compacted!.manifestHash)
    const generation = this.#generations.get(name) ??
      withTimeout(new TransferAwareClock(clock), FORWARD_TIMEOUT_MS, undefined, async signal => {
        const source = { ...context, stream, genesisBytes: undefined }
        const reader = new GenerationReader(source, await context.proven.at(source, number, signal))
        const { planHash } = await reader.manifest(signal)
        const { descriptor } = await context.proven.newest({ ...source, stream: compacted!.companion }, signal)
        const numbers = { first: descriptor.firstKept?.number ?? 0, last: descriptor.number }
        if ((descriptor.firstKept?.height ?? 0) > compacted!.planHeight) {
          throw new BusyError(`Stream ${stream} has a newer generation`)
        }
        return { producer: survivorProducerOf(planHash).producer, numbers }
      })
    this.#generations.set(name, generation)

    return await generation.catch((err: unknown) => {
      this.#generations.delete(name)
      throw err
    })
  }

  async #inSegments (query: Query, numbers: Numbers, results: Results): Promise<void> {
    const { shards, sealedSegments, keyIndexer } = this.#options
    keyIndexer.noteSearch(query.stream)
    let remote: RemoteRange | undefined
    const askHolders = async (): Promise<void> => {
      if (remote != null) {
        await this.#atHolders({ ...query, ...remote }, remote.holders, results)
        remote = undefined
      }
    }

    for await (const { listed, from, to } of this.#segmentsOf(query, numbers)) {
      const owner = shards.owner(listed.segment)
      const isHere = owner == null
        ? sealedSegments.serves(listed.segment)
        : owner.certificate != null || owner.commitEnd >= to
      const holders = isHere ? [] : this.#holdersOf(listed, query)
      if (isHere || holders.join(';') !== remote?.holders.join(';')) {
        await askHolders()
      }
      if (!isHere) {
        remote = { holders, from: Math.min(from, remote?.from ?? from), to: Math.max(to, remote?.to ?? to) }
      } else if (results.left > 0) {
        await this.#inSegment(listed, { ...query, from, to }, results)
      }
      if (results.left === 0) {
        return
      }
      await results.yield()
    }
    await askHolders()
  }

  /**
   * Yields the untrimmed segments that a query covers, in the query's order. Each comes with the part of the query's
   * range of heights that lies in it.
   */
  async *#segmentsOf (
    { stream, from, to, newestFirst }: Query,
    { first, last }: Numbers
  ): AsyncGenerator<{ readonly listed: ListedSegment, readonly from: Height, readonly to: Height }, void, undefined> {
    const at = async (number: number): Promise<ListedSegment> => await this.#listed(stream, number)
    const start = newestFirst ? to - 1 : from
    // A binary search finds the segment that contains `start`. Its first probe checks the segment at which the query's
    // order begins (the newest or the oldest), which is usually the answer.
    let low = first
    let high = last
    if (from >= to) {
      return
    }
    for (let probe = newestFirst ? last : first + 1; low < high; probe = (low + high + 1) >>> 1) {
      if ((await at(probe)).baseHeight <= start) {
        low = probe
      } else {
        high = probe - 1
      }
    }

    for (let number = low; number >= first && number <= last; number += newestFirst ? -1 : 1) {
      const listed = await at(number)
      const end = number === last ? to : (await at(number + 1)).baseHeight
      if (listed.baseHeight >= to || end <= from) {
        return
      }
      yield { listed, from: Math.max(from, listed.baseHeight), to: Math.min(to, end) }
    }
  }

  /**
   * Returns a segment from this node's `SegmentList`. If it isn't there, it is looked up in the stream's proven seals.
   */
  async #listed (stream: StreamId, number: number): Promise<ListedSegment> {
    const { segments, client, clock } = this.#options
    const name = (): string => `${stream} ${segments.newest(stream)?.lastRecovery?.gaps} ${number}`
    const known = segments.numbered(stream, number) ?? this.#unlisted.get(name())
    if (known != null) {
      return known
    }

    const proven = listedOf(
      await withTimeout(
        new TransferAwareClock(clock),
        FORWARD_TIMEOUT_MS,
        undefined,
        async signal => await client.context.proven.at({ stream, genesisBytes: undefined }, number, signal)
      )
    )
    this.#unlisted.set(name(), proven)

    return proven
  }

  async #inSegment ({ segment, baseHeight }: ListedSegment, query: Query, results: Results): Promise<void> {
    const { from, to, newestFirst } = query
    const heights = (await this.#candidates(segment, baseHeight, query, results))[Symbol.iterator]()
    const nextHeight = (): Height | undefined => {
      for (let next = heights.next(); next.done !== true; next = heights.next()) {
        if (next.value >= from && next.value < to) {
          return next.value
        }
      }
      return undefined
    }

    try {
      for (let height = nextHeight(); height != null && results.left > 0;) {
        const { frame, settings } = await this.#frameWith(segment, height)
        const wanted = new Set<Height>()
        for (; height != null && height >= frame.height && height < frame.end && wanted.size < results.left;) {
          wanted.add(height)
          height = nextHeight()
        }
        const found = this.#recordsIn(segment, frame, wanted, data => hasKeyDigest(data, query.key, settings))
        results.add(newestFirst ? found.reverse() : found)
        await results.yield()
      }
    } catch (err) {
      if (err instanceof CorruptSegmentError) {
        this.#options.scrubber.reportDamage(segment)
      }
      throw err
    }
  }

  /** Returns the heights of a segment's blocks whose keys have the hash of the query's key, in the query's order. */
  async #candidates (
    segment: SegmentId,
    baseHeight: Height,
    { key, to, newestFirst }: Query,
    { untilMs }: Results
  ): Promise<Iterable<Height>> {
    const { shards, keyIndexer } = this.#options
    const hash = hashOfDigest(key)
    for (let owner = shards.owner(segment); owner != null; owner = shards.owner(segment)) {
      const extending = keyIndexer.open.extend(owner, Math.min(to, owner.commitEnd))
      if (extending == null) {
        const heights = keyIndexer.open.heightsOf(owner, hash)
        return newestFirst ? heights : [...heights].reverse()
      }
      await extending
    }

    return plus(await keyIndexer.search(segment, hash, newestFirst, untilMs), baseHeight)
  }

  /** Returns the frame that contains a height, without data whose erasure is due. */
  async #frameWith (segment: SegmentId, height: Height): Promise<{ frame: Frame, settings: Settings }> {
    for (;;) {
      const { store, read, commitEnd } = await this.#options.shards.readable(segment)
      if (height >= commitEnd) {
        throw new BusyError(`Segment ${segment} is being opened again`)
      }
      const loading = store.load(height, commitEnd, 1)
      if (loading == null) {
        const frame = parseFrame(read(height, commitEnd, 1)[0]!)
        if (height < frame.height || height >= frame.end) {
          throw new CorruptSegmentError(`segment ${segment}`, `its index leads to no frame for height ${height}`, 0)
        }
        return { frame, settings: store.header.descriptor.settings }
      }
      await loading
    }
  }

  /** Verifies a frame, and returns those of its blocks that are at the wanted heights and have the key. */
  #recordsIn (
    segment: SegmentId,
    frame: Frame,
    wanted: ReadonlySet<Height>,
    hasKey: (data: Uint8Array) => boolean
  ): FoundRecord[] {
    const name = `${segment} ${frame.height}`
    Object.assign(frame, this.#hashed.get(name))
    if (frame.hashes == null && !verifyFrameWithHashes(frame)) {
      throw new CorruptSegmentError(`segment ${segment}`, `the frame at height ${frame.height} is damaged`, 0)
    }
    this.#hashed.set(name, { prefixes: frame.prefixes, hashes: frame.hashes })

    const found: FoundRecord[] = []
    const id = idToHash(segment)
    for (let left = wanted.size, cursor = new BlockCursor(frame); left > 0 && cursor.next();) {
      if (wanted.has(cursor.height)) {
        left--
        if (!cursor.isErased && hasKey(cursor.data)) {
          found.push({ height: cursor.height, survivor: encodeSurvivor(id, cursor) })
        }
      }
    }

    return found
  }

  /**
   * Returns the sets of other nodes that may have a segment, in the order in which they are asked. The first set has
   * the nodes that should hold the segment. While the segment is still being copied to them, it may only be on its
   * original shards, or on the nodes that the stream was assigned to before.
   *
   * @throws {UnknownSegmentError} if no other node may be asked
   */
  #holdersOf (listed: ListedSegment, { isForwarded }: Query): string[][] {
    const { members, segments, self } = this.#options
    const recent = segments.of(listed.stream).slice(-RECENT_SEGMENTS).filter(({ number }) => number > listed.number)
    const sets = [segments.holdersOf(listed, members.cells()), listed.shards, ...recent.map(({ shards }) => shards)]
      .map(nodes => nodes.map(({ peerId }) => peerId).filter(peerId => peerId !== self).sort())
      .filter(peers => peers.length > 0)
    if (isForwarded || sets.length === 0) {
      throw new UnknownSegmentError(listed.segment)
    }

    return [...new Map(sets.map(peers => [peers.join(), peers])).values()]
  }

  /**
   * Asks the sets of nodes that may hold a segment, one set after the other. As soon as a majority of a set returns the
   * same records, these records are added to the results.
   */
  async #atHolders (query: Query, sets: readonly string[][], results: Results): Promise<void> {
    const failures: BusyError[] = []
    for (const holders of sets) {
      const found = await this.#atMajority(query, holders, results.left)
      if (!(found instanceof BusyError)) {
        results.add(found.records)
        return
      }
      failures.push(found)
    }

    throw failures[0]!
  }

  /**
   * Sends a query to the nodes in `holders`, and returns the answer on which a majority of them agrees. Without such a
   * majority, it returns a `BusyError` instead of throwing it.
   */
  async #atMajority (query: Query, holders: readonly string[], limit: number): Promise<FindAnswer | BusyError> {
    const { client: { context: { connector, metadata, votes } }, clock } = this.#options
    const { stream, key, from, to, newestFirst } = query
    const request = { stream, key, from, to, limit, newestFirst, fresh: false, isForwarded: true }
    const answers = new Map<string, FindAnswer>()
    const { answer, failures } = await withTimeout(
      new TransferAwareClock(clock),
      FORWARD_TIMEOUT_MS,
      undefined,
      async signal =>
        await votes.take({
          shards: holders.map(peerId => ({ peerId })),
          ask: async peerId => {
            const found = await connector.dialer(FIND).find(metadata.peer(peerId), request, signal)
            if (found.horizon > from) {
              throw new BusyError(`Stream ${stream} was trimmed`)
            }
            const fingerprint = fingerprintOf(found)
            answers.set(fingerprint, found)
            return fingerprint
          },
          signal
        })
    )
    if (answer == null) {
      const [cause] = failures.values()
      return new BusyError(
        `Too few holders of the heights ${from} to ${to - 1} of ${stream} agree${
          cause instanceof Error ? `: ${cause.message}` : ''
        }`
      )
    }

    return answers.get(answer)!
  }
}

function* plus (ordinals: Iterable<number>, baseHeight: Height): Generator<Height, void, undefined> {
  for (const ordinal of ordinals) {
    yield baseHeight + ordinal
  }
}
