/**
 * A node's knowledge of the master of each stream: announces this node's own streams, caches the announcements of
 * others, and looks up the rest. All of it consists of hints: the node that receives a write checks that it is master.
 * Depends on ports only; libp2p is used in `dht.ts` and `gossip.ts`.
 */
import { AddressBook } from './address-book.js'
import { TailCache } from './cache.js'
import { tailCheck } from './check-tail-record.js'
import { nextTurn } from '../base/clock.js'
import { TooLargeError } from '../base/errors.js'
import { DHT_TIMEOUT_MS, Lookup } from './lookup.js'
import { PacedQueue } from './paced-queue.js'
import { recordsIn, toBundles } from './tail-bundle.js'
import { ADDRESSES_MAX, signTailRecord } from './tail-record.js'
import type { Clock } from '../base/clock.js'
import type { Certificate, SegmentId, Signer, StreamId, VerifySignature } from '../chain/index.js'
import type {
  LookupAnswer,
  LookupKey,
  LookupRequest,
  PeerAddresses,
  SegmentInfo
} from '../protocols/directory/service.js'
import type {
  ContentDirectory,
  DirectoryCatalog,
  DirectoryDialer,
  TailCheck,
  TailStanding,
  News,
  ShardsOf,
  Verdict
} from './ports.js'
import type { Tail } from './tail-record.js'
import type { CachedTail } from './cache.js'

/** interval between a master's announcements of each stream, in ms */
export const ANNOUNCE_INTERVAL_MS = 30_000
/** how long a tail without a new announcement is trusted, in ms: three intervals */
export const TAIL_FRESH_MS = 3 * ANNOUNCE_INTERVAL_MS
/** age of records from the DHT, whose last announcement is unknown */
const LONG_AGO_MS = -Infinity
/** interval between repeated DHT puts of a record with the same segment and epoch, in ms */
export const PUT_AGAIN_MS = 12 * 60 * 60 * 1000
/** minimum interval between two puts or provides, in ms: each costs tens of milliseconds of CPU on several nodes */
export const DHT_INTERVAL_MS = 250
/** the same in a small cluster, whose lookups ask every node before they ask the DHT */
export const SMALL_DHT_INTERVAL_MS = 10_000
/** maximum number of waiting puts and provides */
const DHT_WAITING_MAX = 65_536
const DHT_ATTEMPTS = 3

export interface DirectoryOptions {
  readonly signer: Signer
  readonly verify: VerifySignature
  /** compares certificates with valid signatures to this node's own; throws if one contradicts them */
  readonly checkForFork?: (certificate: Certificate) => Promise<void>
  readonly clock: Clock
  readonly dialer: DirectoryDialer
  readonly catalog: DirectoryCatalog
  /** returns the shards of this node's own segments */
  readonly shardsOf?: ShardsOf
  /** returns true if there is a reason to think that an announced segment is no longer open @default never */
  readonly mayHaveEnded?: (stream: StreamId, tail: Pick<Tail, 'baseHeight'>) => boolean
  readonly news?: News
  readonly content?: ContentDirectory
  readonly cache?: TailCache
  /** returns true while the cluster has so few nodes that a lookup asks all of them directly @default never */
  readonly isSmall?: () => boolean
  /** called with errors that don't make a call fail */
  readonly onError?: (err: unknown, what: string) => void
}

/** A master's announcement of its stream; the directory adds signature and time. */
export type Announcement = Omit<Tail, 'master' | 'issuedAt'>

export class Directory {
  readonly cache: TailCache
  readonly self: string
  readonly #options: DirectoryOptions
  readonly #check: TailCheck
  readonly #addresses = new AddressBook()
  readonly #onError: (err: unknown, what: string) => void
  readonly #queue: PacedQueue
  /** the last record put into the DHT, by stream */
  readonly #puts = new Map<StreamId, { segment: SegmentId, epoch: number, atMs: number }>()
  /** timestamp of this node's last announcement */
  #issuedAt = 0

  constructor (options: DirectoryOptions) {
    this.#options = options
    this.self = options.signer.peerId
    this.cache = options.cache ?? new TailCache()
    this.#onError = options.onError ?? (() => {})
    this.#check = tailCheck({
      verify: options.verify,
      checkForFork: options.checkForFork,
      isMember: peer => options.catalog.isMember(peer),
      shardsOf: options.shardsOf ?? (() => undefined),
      known: stream => {
        const tail = this.cache.tailOf(stream)
        return tail != null && this.#isFresh(tail.heardAtMs) ? tail : undefined
      },
      nowMicros: () => options.clock.nowMicros()
    })
    this.#queue = new PacedQueue({
      clock: options.clock,
      intervalMs: () => this.#isSmall ? SMALL_DHT_INTERVAL_MS : DHT_INTERVAL_MS,
      timeoutMs: DHT_TIMEOUT_MS,
      limit: DHT_WAITING_MAX,
      attempts: DHT_ATTEMPTS,
      onError: (err, key) => {
        this.#onError(err, `could not announce ${key} in the DHT`)
      }
    })
  }

  start (): void {
    this.#options.content?.checkBy(this.#check)
    this.#options.news?.onRecord(async message => this.#onNews(message))
    this.#queue.start()
  }

  async stop (): Promise<void> {
    await this.#queue.stop()
  }

  /**
   * Announces streams that this node is master of. Call it when the node wins an epoch, opens a segment, and every
   * {@link ANNOUNCE_INTERVAL_MS}. Gossip distributes them immediately, many in one message; the DHT gets each later,
   * and only if epoch or segment have changed or {@link PUT_AGAIN_MS} have passed. Failures of either are reported, not
   * thrown: the next call makes up for them.
   *
   * @throws {InvalidRecordError} if this node has no shard of a segment, or an announcement is invalid
   */
  async announce (...announcements: readonly Announcement[]): Promise<void> {
    const { clock, news, signer } = this.#options
    const records = []
    for (const announcement of announcements) {
      // other nodes use the record with the latest time, even after this node's clock was set back
      const issuedAt = Math.max(this.#issuedAt + 1, clock.nowMicros())
      this.#issuedAt = issuedAt
      const { tail, record } = await signedToFit({ ...announcement, master: this.self, issuedAt }, signer)
      this.#keep(tail, record)
      this.#put(tail, Uint8Array.from(record)) // it may wait for hours, and a view would keep a whole pool
      records.push(record)
    }

    try {
      for (const bundle of toBundles(records)) {
        await news?.publish(bundle)
      }
    } catch (err) {
      this.#onError(err, `gossip about ${announcements.map(({ stream }) => stream).join(', ')}`)
    }
  }

  /**
   * Announces in the DHT that this node keeps a segment, after a delay. kad-dht repeats that before it expires, also
   * after a restart: a segment that was kept `before` is only announced if kad-dht doesn't know it. Does nothing in
   * a small cluster, where the DHT could only name nodes that a lookup has asked already.
   */
  provide (segment: SegmentId, before = false): void {
    const { content } = this.#options
    if (content != null && !this.#isSmall) {
      this.#queue.add(`segment ${segment}`, async signal => {
        if (!before || !await content.isProvided(segment, signal)) {
          await content.provide(segment, signal)
        }
      })
    }
  }

  /** Ends the announcements of a segment that this node has deleted: kad-dht would repeat them forever. */
  withdraw (segment: SegmentId): void {
    this.#queue.delete(`segment ${segment}`)
    this.#options.content?.withdraw(segment).catch((err: unknown) => this.#onError(err, `withdrawing ${segment}`))
  }

  /** Deletes this node's DHT records of purged streams, after a delay. kad-dht only expires those that are read. */
  prune (isPurged: (stream: StreamId) => boolean): void {
    const { content } = this.#options
    if (content != null) {
      this.#queue.add('the purged streams', async () => await content.prune(isPurged))
    }
  }

  /** Resolves when all waiting announcements to the DHT are done. */
  async flush (): Promise<void> {
    await this.#queue.onIdle()
  }

  /**
   * Judges a signed record from any source, and caches it if it is valid. `heardAtMs`: when a reliable node last
   * confirmed it @default now
   */
  async learn (record: Uint8Array, heardAtMs = this.#options.clock.nowMs()): Promise<TailStanding> {
    const judgement = await this.#check(record)
    if (judgement.standing === 'good' && judgement.tail != null) {
      this.#keep(judgement.tail, record, heardAtMs)
    }

    return judgement
  }

  /** Caches the segments and addresses in another node's answer as unsigned hints. */
  learnAnswer (answer: LookupAnswer): void {
    for (const segment of answer.segments) {
      this.cache.learnSegment(answer.stream, segment)
    }
    this.cache.learnSegment(answer.stream, answer.tail)
    for (const { peerId, addresses } of answer.peers.concat(answer.master ?? [])) {
      this.#addresses.learn(peerId, addresses)
    }
  }

  /** Removes a stream that was removed from the cluster. */
  forget (stream: StreamId): void {
    this.cache.forget(stream)
    this.#puts.delete(stream)
    this.#queue.delete(`stream ${stream}`)
  }

  /**
   * Returns the last announced master of a stream's open segment; undefined if there is none, or if the announcement is
   * too old, or its master has left the cluster, or its segment seems to have ended.
   */
  masterOf (stream: StreamId): PeerAddresses | undefined {
    const tail = this.cache.tailOf(stream)
    if (tail == null || !this.#isCurrent(stream, tail)) {
      return undefined
    }

    return { peerId: tail.master, addresses: this.addressesOf(tail.master) }
  }

  /** Returns a node's last reported addresses. */
  addressesOf (peer: string): readonly string[] {
    return this.#addresses.addressesOf(peer)
  }

  /**
   * Answers a lookup from the cache alone, for other nodes, so that requests don't go in circles. Returns undefined if
   * the cache isn't sufficient.
   */
  local (request: LookupRequest): LookupAnswer | undefined {
    const stream = this.#streamOf(request.key)
    const tail = stream == null ? undefined : this.cache.readTail(stream)

    return tail == null ? undefined : this.#answerOf(tail, request)
  }

  /**
   * Finds a stream's master and segments: from recent announcements, otherwise by asking connected nodes, then the DHT,
   * and by walking forwards from any segment that one of them named. It is for clients' requests about streams without
   * a shard on this node; other nodes get the answer of {@link local}.
   *
   * @throws {StreamNotFoundError} if no node knows the stream
   * @throws {StreamUnavailableError} if only unreachable nodes have the information
   */
  async lookup (
    request: LookupRequest,
    { signal, fresh = false }: { signal: AbortSignal, fresh?: boolean }
  ): Promise<LookupAnswer> {
    const stream = this.#streamOf(request.key)
    const known = stream == null ? undefined : this.cache.tailOf(stream)
    if (!fresh && known != null && this.#isCurrent(stream!, known)) {
      const answer = this.local(request)
      if (answer != null && hasAll(answer, request) && !this.#isOutdated(answer)) {
        return answer
      }
    }
    const { content, dialer } = this.#options
    const start = known == null ? this.#segmentOf(request.key) : this.cache.segment(known.segment)
    const lookup = new Lookup(
      {
        self: this.self,
        clock: this.#options.clock,
        dialer,
        content,
        isSmall: this.#isSmall,
        open: async record => this.#openFound(record),
        onAnswer: answer => {
          this.learnAnswer(answer)
        },
        onError: this.#onError
      },
      request,
      signal
    )

    const answer = await lookup.run({ stream, known: start })
    if (answer.master != null) {
      this.cache.confirm(
        answer.stream,
        { epoch: answer.epoch, master: answer.master.peerId },
        this.#options.clock.nowMs()
      )
    }

    return this.#completed(answer)
  }

  /**
   * Returns true if all shards of a sealed segment have left the cluster: other nodes hold it now, and have to be
   * looked up.
   */
  #isOutdated ({ segments }: LookupAnswer): boolean {
    const { catalog } = this.#options

    return segments.some(({ shards }) =>
      shards.length > 0 && shards.every(({ peerId }) => catalog.isMember(peerId) === false)
    )
  }

  #keep (tail: Tail, record: Uint8Array, heardAtMs = this.#options.clock.nowMs()): void {
    const before = this.cache.tailOf(tail.stream)
    const isDoubted = before != null && heardAtMs !== LONG_AGO_MS && !this.#isFresh(before.heardAtMs)
    if (!this.cache.learnTail(tail, record, heardAtMs, isDoubted)) {
      return
    }

    for (const { peerId, addresses } of tail.shards) {
      this.#addresses.learn(peerId, addresses)
    }
  }

  #put (tail: Tail, record: Uint8Array): void {
    const { clock, content } = this.#options
    const { stream, segment, epoch } = tail
    const last = this.#puts.get(stream)
    const again = last == null || last.segment !== segment || last.epoch !== epoch ||
      clock.nowMs() - last.atMs >= PUT_AGAIN_MS
    if (content == null || !again) {
      return
    }

    this.#queue.add(`stream ${stream}`, async signal => {
      const newest = this.cache.tailOf(stream)
      if (newest != null && newest.master !== this.self) {
        return
      }
      await content.putTail(newest?.bytes ?? record, signal)
      this.#puts.set(stream, {
        segment: newest?.segment ?? segment,
        epoch: newest?.epoch ?? epoch,
        atMs: clock.nowMs()
      })
    })
  }

  /** A message is forwarded if any of its records is news, and counts against its sender if any is bad. */
  async #onNews (message: Uint8Array): Promise<Verdict> {
    const records = recordsIn(message)
    let verdict: Verdict = records.length === 0 ? 'reject' : 'ignore'
    for (const [index, record] of records.entries()) {
      if (index > 0) {
        await nextTurn(this.#options.clock) // Each record has signatures, and many messages can arrive together.
      }
      const { standing } = await this.learn(record)
      if (standing === 'bad') {
        return 'reject'
      }
      verdict = standing === 'good' ? 'accept' : verdict
    }

    return verdict
  }

  /**
   * Decodes a record from the DHT, which may be old. It is a starting point for the walk, even if its master isn't
   * known as a member yet.
   */
  async #openFound (record: Uint8Array): Promise<Tail | undefined> {
    const { standing, tail } = await this.learn(record, LONG_AGO_MS)

    return standing === 'good' || standing === 'unknown' ? tail : undefined
  }

  #streamOf (key: LookupKey): StreamId | undefined {
    if ('stream' in key) {
      return key.stream
    }

    return 'name' in key ? this.#options.catalog.streamOf(key.name) : this.cache.streamOf(key.segment)
  }

  #segmentOf (key: LookupKey): SegmentInfo | undefined {
    return 'segment' in key ? this.cache.segment(key.segment) : undefined
  }

  #answerOf (tail: Tail, { key, fromNumber, limit }: LookupRequest): LookupAnswer {
    const open = infoOf(tail)
    const asked = 'segment' in key ? this.cache.segment(key.segment) : undefined
    const listed = fromNumber == null ? [asked ?? open] : this.cache.segmentsOf(tail.stream, fromNumber, limit)
    const hasEnded = tail.locked || this.#options.mayHaveEnded?.(tail.stream, tail) === true
    const holders = new Set([open, ...listed].flatMap(segment => segment.shards.map(shard => shard.peerId)))

    return this.#completed({
      stream: tail.stream,
      name: '',
      genesisBytes: new Uint8Array(0),
      segments: listed.slice(0, limit),
      tail: open,
      master: hasEnded ? undefined : { peerId: tail.master, addresses: this.addressesOf(tail.master) },
      epoch: tail.epoch,
      locked: tail.locked,
      peers: [...holders].map(peerId => ({ peerId, addresses: this.addressesOf(peerId) }))
    })
  }

  /** Adds name and genesis from the catalog to an answer that lacks them. */
  #completed (answer: LookupAnswer): LookupAnswer {
    const { catalog } = this.#options

    return {
      ...answer,
      name: answer.name === '' ? catalog.nameOf(answer.stream) ?? '' : answer.name,
      genesisBytes: answer.genesisBytes.length === 0
        ? catalog.genesisOf(answer.stream) ?? answer.genesisBytes
        : answer.genesisBytes
    }
  }

  get #isSmall (): boolean {
    return this.#options.isSmall?.() === true
  }

  /** A cell is removed seconds after its streams have moved, so its last announcements are still fresh then. */
  #isCurrent (stream: StreamId, tail: CachedTail): boolean {
    const { catalog, mayHaveEnded } = this.#options

    return this.#isFresh(tail.heardAtMs) && catalog.isMember(tail.master) !== false &&
      mayHaveEnded?.(stream, tail) !== true
  }

  #isFresh (heardAtMs: number): boolean {
    return this.#options.clock.nowMs() - heardAtMs < TAIL_FRESH_MS
  }
}

/** Returns true if the requested segments are in the answer without gaps, up to `limit`. */
function hasAll (answer: LookupAnswer, { fromNumber, limit }: LookupRequest): boolean {
  if (fromNumber == null) {
    return true
  }

  const wanted = Math.min(limit, Math.max(0, answer.tail.number + 1 - fromNumber))

  return answer.segments.length >= wanted &&
    answer.segments.every((segment, index) => segment.number === fromNumber + index)
}

function infoOf ({ segment, number, baseHeight, baseTimestamp, shards, locked }: Tail): SegmentInfo {
  return {
    segment,
    number,
    baseHeight,
    baseTimestamp,
    shards: shards.map(({ peerId, incarnation, zone }) => ({ peerId, incarnation, zone })),
    sealed: locked
  }
}

/** Signs the record with as many of each shard's addresses as fit; there are other ways to find a node. */
async function signedToFit (
  announced: Tail,
  signer: Signer
): Promise<{ readonly tail: Tail, readonly record: Uint8Array }> {
  for (let most = ADDRESSES_MAX;; most = most >> 1) {
    const tail = {
      ...announced,
      shards: announced.shards.map(shard => ({ ...shard, addresses: shard.addresses.slice(0, most) }))
    }
    try {
      return { tail, record: await signTailRecord(tail, signer) }
    } catch (err) {
      if (!(err instanceof TooLargeError) || most === 0) {
        throw err
      }
    }
  }
}
