/**
 * Looks up streams for other nodes and clients: whether one exists, and where. The catalog answers the first question,
 * so a request for a stream that doesn't exist costs the cluster one read of the catalog's end, which concurrent
 * requests share, and a repeated one costs nothing. Lookups that involve other nodes are queued for each client.
 */
import PQueue from 'p-queue'
import { lruCache } from '../base/lru-cache.js'
import { BusyError, StreamNotFoundError } from '../base/errors.js'
import type { Clock } from '../base/clock.js'
import type { StreamId } from '../chain/index.js'

/** maximum number of concurrent lookups for one client */
export const LOOKUPS_MAX = 16
/** maximum number of waiting lookups for one client */
export const LOOKUPS_WAITING_MAX = 256
/** suggested delay for a peer that exceeds the limits, in ms */
const BUSY_MS = 250
/**
 * how long a writer gets the same answer for a missing stream without another check, in ms: an id is a hash of the
 * stream's genesis, so no client can write to it before it exists
 */
export const ABSENT_MS = 10_000
/** maximum number of missing streams that are cached */
const ABSENT_MAX = 16_384

export interface ExistenceOptions {
  readonly clock: Clock
  /** returns the name under which a peer is limited @default its peer id */
  readonly gate?: { clientOf(peer: string): string }
  /** returns true if the catalog names the stream, as far as this node has read it */
  readonly catalog: { isNamed(stream: StreamId): boolean }
  /** Reads the catalog up to the entries that were committed before the call. */
  readonly catalogStream: { catchUp(): Promise<void> }
}

export class StreamExistenceCache {
  readonly #options: ExistenceOptions
  /** until when each stream is considered missing */
  readonly #absent = lruCache<StreamId, number>(ABSENT_MAX)
  readonly #queues = new Map<string, PQueue>()

  constructor (options: ExistenceOptions) {
    this.#options = options
  }

  /**
   * Runs a lookup when it is the peer's turn.
   *
   * @throws {BusyError} with a suggested delay, if too many are waiting
   */
  async lookFor<T> (peer: string, look: () => Promise<T>): Promise<T> {
    const client = this.#options.gate?.clientOf(peer) ?? peer
    const queue = this.#queues.get(client) ?? new PQueue({ concurrency: LOOKUPS_MAX })
    if (queue.size >= LOOKUPS_WAITING_MAX) {
      throw new BusyError(`The client ${client} has ${LOOKUPS_WAITING_MAX} look-ups that wait`, BUSY_MS)
    }

    this.#queues.set(client, queue)
    try {
      return await queue.add(look)
    } finally {
      if (queue.size + queue.pending === 0) {
        this.#queues.delete(client)
      }
    }
  }

  /** Checks that a stream exists. If the catalog can't be read, it may. @throws {StreamNotFoundError} */
  async demand (stream: StreamId): Promise<void> {
    const { catalog, catalogStream } = this.#options
    if (catalog.isNamed(stream)) {
      return
    }

    try {
      await catalogStream.catchUp()
    } catch {
      return
    }
    if (!catalog.isNamed(stream)) {
      throw new StreamNotFoundError(stream)
    }
  }

  /**
   * Checks that a stream exists, for a writer; uses the cached result for a stream that was recently missing.
   *
   * @throws {StreamNotFoundError}
   */
  async demandForWriting (stream: StreamId): Promise<void> {
    const { clock } = this.#options
    if ((this.#absent.get(stream) ?? 0) > clock.nowMs()) {
      throw new StreamNotFoundError(stream)
    }

    try {
      await this.demand(stream)
      this.#absent.delete(stream)
    } catch (err) {
      this.#absent.set(stream, clock.nowMs() + ABSENT_MS)
      throw err
    }
  }
}
