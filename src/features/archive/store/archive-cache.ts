import { LRUCache } from 'lru-cache'
import PQueue from 'p-queue'
import { nextTurn } from '../../../base/clock.js'
import { ArchiveDamagedError, ArchiveUnavailableError, BusyError, ClosedError } from '../../../base/errors.js'
import { lruCache } from '../../../base/lru-cache.js'
import { RateLimiter } from '../../../base/rate-limiter.js'
import { bytesEqual, concat, toHex } from '../../../chain/index.js'
import { heightAmong } from '../../../storage/segments/token-table.js'
import { ArchivedSegment, ObjectGoneError, REQUEST_BYTES_MAX, REQUEST_CHUNKS_MAX } from './archived-segment.js'
import { listSegment, sealNameOf, segmentPrefix } from './layout.js'
import { verifiedFramesOf } from './object-format.js'
import type { Clock } from '../../../base/clock.js'
import type { Height, HeightRange, VerifySignature } from '../../../chain/index.js'
import type { ProvenChunk } from './archived-segment.js'
import type { SegmentObject } from './layout.js'
import type { ObjectStore } from './object-store.js'
import type { ColdReader, SealedSegment } from '../../../actors/sealed/cold-storage.js'

/** the memory for verified chunks, and for footers */
const CHUNKS_BYTES_MAX = 64 * 1024 * 1024
const FOOTERS_BYTES_MAX = 16 * 1024 * 1024
/**
 * The size that is added to each cache entry's data when the cache's memory is counted, in bytes. It limits the number
 * of entries even if the segments are tiny.
 */
const ENTRY_BYTES = 4096
const CHUNK_BYTES = 1024 * 1024
/** the maximum number of concurrent requests to the store: for all readers together, and for one peer */
const REQUESTS_MAX = 8
const PEER_REQUESTS_MAX = 4
/**
 * The maximum number of one peer's requests that wait for their turn. It is enough for one fetch of a Kafka consumer
 * with many partitions.
 */
const PEER_QUEUE_MAX = 256
/**
 * The maximum number of a segment's objects that one load tries. An object that is gone when it is read, because a
 * newer one has replaced it, counts too.
 */
const ATTEMPTS_MAX = 8
/** after a load has failed, readers get the same error for this long, in ms, without a new request to the store */
const FAILURE_MS = 1_000
/**
 * The memory for reading ahead is divided among the readers that read an object in order. Such a reader keeps its share
 * for this long after its last read, in ms.
 */
const SEQUENTIAL_MS = 1_000
/** the maximum number of cached failures, and of cached results of looking up a block by its hash */
const REMEMBERED_MAX = 4096

export interface ArchiveCacheOptions {
  readonly store: ObjectStore
  readonly verify: VerifySignature
  readonly clock: Clock
  /** the maximum rate of reading from the store @default none */
  readonly bytesPerSecond?: number
  /**
   * Returns the blocks whose data an object lacks although no erasure of them is due. Such an object counts as damaged.
   */
  readonly notDue: (archived: ArchivedSegment) => Promise<readonly HeightRange[]> | readonly HeightRange[]
  /**
   * Is called if a segment has no object. It may return an explanation, or throw if the real problem is something else,
   * such as a wrong location.
   */
  readonly explainMissing?: (segment: SealedSegment, signal: AbortSignal) => Promise<string | undefined>
  /** called when a read finds no valid object of a segment */
  readonly onDamaged?: (segment: SealedSegment, err: ArchiveDamagedError) => void
}

/**
 * Loads the footers and chunks of archived segments within a budget of memory and requests, and keeps them for all
 * readers. A load continues even if its reader gives up. If an object is damaged or gone, the cache tries the segment's
 * next best object.
 */
export class ArchiveCache {
  readonly #options: ArchiveCacheOptions
  /** the opened objects with their footers, by the hash of the segment's seal */
  readonly #objects = new LRUCache<string, ArchivedSegment>({
    maxSize: FOOTERS_BYTES_MAX,
    sizeCalculation: ({ footerBytes }) => ENTRY_BYTES + 2 * footerBytes
  })
  /** the verified chunks, by the object's key and the chunk's index */
  readonly #chunks = new LRUCache<string, ProvenChunk>({
    maxSize: CHUNKS_BYTES_MAX,
    sizeCalculation: ({ bytes, leaves }) => ENTRY_BYTES + bytes.length + leaves.length
  })
  /**
   * the heights of blocks that were looked up, by the hashes of the segment's seal and the block; -1 if the segment has
   * no such block
   */
  readonly #heights = lruCache<string, Height>(REMEMBERED_MAX)
  readonly #failures = lruCache<string, { readonly err: Error, readonly untilMs: number }>(REMEMBERED_MAX)
  /** the loads of footers, chunks and whole objects that are in progress, by the cache key of what each one loads */
  readonly #loading = new Map<string, Promise<unknown>>()
  /** when each object was last read sequentially, by the object's key */
  readonly #sequentialMs = new Map<string, number>()
  /**
   * The buffers of finished requests, which later requests reuse. The first use of new memory is slow, and would delay
   * the node's appends.
   */
  #scratch: Uint8Array[] = []
  readonly #requests = new PQueue({ concurrency: REQUESTS_MAX })
  readonly #peers = new Map<string, PQueue>()
  readonly #limiter: RateLimiter | undefined
  readonly #stop = new AbortController()

  constructor (options: ArchiveCacheOptions) {
    const { clock, bytesPerSecond: perSecond } = options
    this.#options = options
    this.#limiter = perSecond == null ? undefined : new RateLimiter({ clock, perSecond, most: perSecond })
  }

  /** Drops everything from memory, such as data whose erasure is due. */
  clear (): void {
    this.#objects.clear()
    this.#chunks.clear()
    this.#scratch = []
  }

  /** Ends all loads. */
  close (): void {
    this.#stop.abort(new ClosedError('The archive is closed'))
    this.clear()
  }

  /** Returns the object and the chunk with a height, if both are in memory. */
  chunkAt (
    sealed: SealedSegment,
    height: Height
  ): { readonly archived: ArchivedSegment, readonly chunk: ProvenChunk } | undefined {
    const archived = this.#objects.get(nameOf(sealed))
    const chunk = archived && this.#chunks.get(chunkNameOf(archived, archived.chunkAt(height)))

    return archived && chunk && { archived, chunk }
  }

  /**
   * Calls `use` with the segment's best object. If `use` finds that object damaged, it is called again with the next
   * best.
   *
   * @throws {ArchiveDamagedError} if no object is left; {@link ArchiveUnavailableError} {@link BusyError}
   */
  async withObject<T> (
    sealed: SealedSegment,
    reader: ColdReader,
    use: (archived: ArchivedSegment) => Promise<T>
  ): Promise<T> {
    const { clock } = this.#options
    const name = nameOf(sealed)
    const failure = this.#failures.get(name)
    if (failure != null && clock.nowMs() < failure.untilMs) {
      throw failure.err
    }
    const damaged = new Map<string, ArchiveDamagedError>()
    try {
      while (true) {
        let archived = this.#objects.get(name)
        if (damaged.size === 0) {
          archived ??= await this.#once(name, async () => await this.#open(sealed, reader, damaged))
        } else {
          archived ??= await this.#open(sealed, reader, damaged)
        }
        try {
          return await use(archived)
        } catch (err) {
          if (!(err instanceof ArchiveDamagedError) || damaged.has(archived.object.key)) {
            throw err
          }
          damaged.set(archived.object.key, err)
          if (damaged.has(this.#objects.peek(name)?.object.key ?? '')) {
            this.#objects.delete(name)
          }
        }
      }
    } catch (err) {
      if (err instanceof ArchiveDamagedError || err instanceof ArchiveUnavailableError) {
        this.#failures.set(name, { err, untilMs: clock.nowMs() + FAILURE_MS })
      }
      if (err instanceof ArchiveDamagedError) {
        this.#options.onDamaged?.(sealed, err)
      }
      throw err
    }
  }

  /**
   * Opens the best object of a segment that isn't known to be damaged. The best object is the one with the largest
   * number of erased blocks. If several have that number, it is the newest of them.
   */
  async #open (
    sealed: SealedSegment,
    reader: ColdReader,
    damaged: Map<string, ArchiveDamagedError>
  ): Promise<ArchivedSegment> {
    const { store, verify, notDue, explainMissing } = this.#options
    const { signal } = this.#stop
    const { stream, descriptor: { number, baseHeight }, seal: { certificate } } = sealed
    const list = async (): Promise<SegmentObject[]> =>
      (await this.#inTurn(reader, async () => await listSegment(store, stream, number, { signal }))).objects
        .filter(({ key, seal }) => seal === sealNameOf(certificate.hash) && !damaged.has(key))

    for (let objects = await list(); objects.length > 0 && damaged.size < ATTEMPTS_MAX;) {
      const object = objects.shift()!
      try {
        const archived = await this.#inTurn(
          reader,
          async () => await ArchivedSegment.open(store, object, sealed, verify, { signal })
        )
        if (!bytesEqual(archived.seal.certificate.hash, certificate.hash)) {
          throw archived.damaged('it has another seal')
        }
        const [stripped] = archived.erased.length === 0 ? [] : await notDue(archived)
        if (stripped != null) {
          throw archived.damaged(`it lacks the data at height ${stripped.from}, whose erasure is not due`)
        }
        this.#objects.set(nameOf(sealed), archived)
        return archived
      } catch (err) {
        if (!(err instanceof ArchiveDamagedError)) {
          throw err
        }
        damaged.set(object.key, err)
        objects = err instanceof ObjectGoneError ? await list() : objects
      }
    }

    const [first] = damaged.values()
    throw new ArchiveDamagedError(
      first?.key ?? `${segmentPrefix(stream, number)}${sealNameOf(certificate.hash)}-*`,
      first?.reason ?? await this.#inTurn(reader, async () => await explainMissing?.(sealed, signal)) ??
        `${store.location} has no such object`,
      baseHeight,
      certificate.end
    )
  }

  /** Returns a chunk from memory, or else loads it. */
  async chunk (archived: ArchivedSegment, index: number, reader: ColdReader): Promise<ProvenChunk> {
    const name = chunkNameOf(archived, index)

    return this.#chunks.get(name) ??
      await (this.#loading.get(name) as Promise<ProvenChunk> | undefined ?? this.#request(archived, index, 1, reader))
  }

  /**
   * Starts to load the chunks after `index`, if the chunks before it were read too. The number of chunks in each
   * request doubles while the reader continues, up to 8. Sequential reading is recognized only by what is in the cache,
   * so this also works for readers that send a new request for each range of blocks, as Kafka's consumers do.
   */
  readAhead (archived: ArchivedSegment, index: number, reader: ColdReader): void {
    if (reader.isScattered === true) {
      return
    }
    const has = (index: number): boolean => this.#has(archived, index)
    let behind = 0
    while (behind < REQUEST_CHUNKS_MAX && has(index - behind - 1)) {
      behind++
    }
    const runMax = behind === 0 ? 0 : this.#runMax(archived, index)
    let next = index
    while (has(next)) {
      next++
    }
    if (behind > 0 && next < archived.chunks.length && next - index <= Math.min(behind, runMax)) {
      let count = 1
      while (count < Math.min(2 * behind, runMax, archived.chunks.length - next) && !has(next + count)) {
        count++
      }
      this.#request(archived, next, archived.runOf(next, count), reader).catch(
        () => {/* the reader that needs them gets the error */}
      )
    }
  }

  /**
   * Returns the maximum number of chunks in one request, such that sequential readers don't evict each other's chunks.
   */
  #runMax ({ object: { key }, chunks }: ArchivedSegment, index: number): number {
    const nowMs = this.#options.clock.nowMs()
    this.#sequentialMs.set(key, nowMs)
    for (const [other, atMs] of this.#sequentialMs) {
      if (nowMs - atMs > SEQUENTIAL_MS || (other === key && index === chunks.length - 1)) {
        this.#sequentialMs.delete(other)
      }
    }
    // Each reader needs memory for three requests: the one that it is reading, and up to two ahead.
    const share = Math.floor(CHUNKS_BYTES_MAX / CHUNK_BYTES / (3 * Math.max(1, this.#sequentialMs.size)))

    return Math.min(REQUEST_CHUNKS_MAX, Math.max(1, share))
  }

  #has (archived: ArchivedSegment, index: number): boolean {
    const name = chunkNameOf(archived, index)

    return this.#chunks.has(name) || this.#loading.has(name)
  }

  /** Loads consecutive chunks with one request, and returns the first one. */
  async #request (archived: ArchivedSegment, from: number, count: number, reader: ColdReader): Promise<ProvenChunk> {
    const loading = this.#inTurn(reader, async () => {
      const bytes = archived.chunks.slice(from, from + count).reduce((sum, { length }) => sum + length, 0)
      await this.#pace(bytes)
      const chunks = await this.#read(archived, from, count)
      reader.onChunks?.(bytes)
      for (const chunk of chunks) {
        this.#chunks.set(chunkNameOf(archived, chunk.index), chunk)
      }

      return chunks
    })
    const all = Array.from(
      { length: count },
      async (_, at) => await this.#once(chunkNameOf(archived, from + at), async () => (await loading)[at]!)
    )

    return (await Promise.all(all))[0]!
  }

  /**
   * Reads chunks. Each chunk gets a buffer of its own, without parsed frames, so that evicting the chunk frees exactly
   * as much memory as the cache has counted for it.
   */
  async #read (archived: ArchivedSegment, from: number, count: number): Promise<ProvenChunk[]> {
    const { clock } = this.#options
    const { signal } = this.#stop
    if (count === 1) {
      const verified = await archived.readChunks(from, from + 1, { clock, signal })
      return verified.map(({ index, bytes, leaves, codec }) => ({ index, bytes, leaves, codec }))
    }

    // The list of buffers is read before the request. If `clear` is called meanwhile, the buffer returns to the old
    // list, and is dropped with it, so that no erased data stays in memory.
    const unused = this.#scratch
    const scratch = unused.pop() ?? new Uint8Array(REQUEST_BYTES_MAX)
    const chunks: ProvenChunk[] = []
    const verified = await archived.readChunks(from, from + count, { scratch, clock, signal })
    for (const { index, bytes, leaves, codec } of verified) {
      chunks.push({ index, bytes: concat([bytes]), leaves, codec })
      await nextTurn(clock)
    }
    unused.push(scratch)

    return chunks
  }

  /** Returns the height of a block if it was looked up recently; -1 if the segment doesn't have it. */
  knownHeightOf (sealed: SealedSegment, hash: Uint8Array): Height | undefined {
    return this.#heights.get(`${nameOf(sealed)} ${toHex(hash)}`)
  }

  /**
   * Looks up a block by its hash, and remembers the result for `knownHeightOf`. The lookup uses the object's token
   * table, which maps hashes to chunks. The segment's certificate doesn't cover that table, so a forged table could
   * hide a block. Before a block is reported as missing, the whole object is therefore verified, once for each loaded
   * footer.
   */
  async findBlock (sealed: SealedSegment, hash: Uint8Array, reader: ColdReader): Promise<void> {
    const { clock } = this.#options
    const { signal } = this.#stop
    const name = `${nameOf(sealed)} ${toHex(hash)}`
    const search = async (archived: ArchivedSegment): Promise<Height> => {
      const { isVerified, object: { key, bytes } } = archived
      for (const index of await this.#inTurn(reader, async () => await archived.chunksWith(hash, { signal }))) {
        const height = heightAmong(await verifiedFramesOf((await this.chunk(archived, index, reader)).bytes), hash)
        if (height != null) {
          return height
        }
      }
      if (isVerified) {
        return -1
      }
      if (!archived.isVerified) {
        reader.charge?.(this.#loading.has(key) ? 0 : bytes)
        await this.#once(key, async () => {
          await this.#inTurn(reader, async () => {
            await archived.verify({ clock, signal, pace: async bytes => await this.#pace(bytes) })
          })
        })
      }
      return await search(archived)
    }

    await this.#once(name, async () => {
      this.#heights.set(name, await this.withObject(sealed, reader, search))
    })
  }

  /** Runs a load, or joins the running one with the same name. */
  async #once<T> (name: string, load: () => Promise<T>): Promise<T> {
    const running = this.#loading.get(name) as Promise<T> | undefined
    if (running != null) {
      return await running
    }
    const loading = load()
    this.#loading.set(name, loading)
    try {
      return await loading
    } finally {
      this.#loading.delete(name)
    }
  }

  /**
   * Runs a request once the peer and the node are below their limits of concurrent requests.
   *
   * @throws {BusyError} if too many requests of the peer are waiting
   */
  async #inTurn<T> ({ peer }: ColdReader, request: () => Promise<T>): Promise<T> {
    const queue = this.#peers.get(peer) ?? new PQueue({ concurrency: PEER_REQUESTS_MAX })
    if (queue.size >= PEER_QUEUE_MAX) {
      throw new BusyError(`${queue.size} reads of this client are waiting for the archive`, FAILURE_MS)
    }
    this.#peers.set(peer, queue)
    try {
      return await queue.add(async () => await this.#requests.add(request)) as T
    } finally {
      if (queue.size + queue.pending === 0 && this.#peers.get(peer) === queue) {
        this.#peers.delete(peer)
      }
    }
  }

  async #pace (bytes: number): Promise<void> {
    const waitMs = this.#limiter?.backInMs('') ?? 0
    this.#limiter?.use('', bytes)
    if (waitMs > 0) {
      await this.#options.clock.delay(waitMs, this.#stop.signal)
    }
  }
}

function nameOf ({ seal }: SealedSegment): string {
  return toHex(seal.certificate.hash)
}

function chunkNameOf ({ object }: ArchivedSegment, index: number): string {
  return `${object.key} ${index}`
}
