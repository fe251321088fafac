/**
 * Applies a client's quotas for reads to one Fetch request. They count the bytes of the batches that are sent. A
 * partition whose quota is used up returns no records, so reading never waits for a quota.
 */
import type { Rates } from '../../../access/quotas.js'
import type { RatedClient } from '../../../access/user-quotas.js'
import type { StreamId } from '../../../chain/index.js'

/** the longest pause that a response asks for, in ms, so that a consumer soon notices if its quota is raised */
const THROTTLE_MS_MAX = 10_000
/**
 * How much earlier than necessary a throttled consumer is told to return, in ms. Its request then waits in the node.
 * Otherwise, consumers that share the quota and ignore the pause would always be served first.
 */
const EARLY_MS = 100

type FetchRates = Pick<Rates, 'isBounded' | 'over' | 'count' | 'bytesPerSecond'>

export class FetchQuota {
  readonly #rates: FetchRates
  readonly #client: RatedClient
  /** what has been charged since the last refund */
  #charged: Array<{ readonly stream: StreamId, readonly bytes: number }> = []

  constructor (rates: FetchRates, client: RatedClient) {
    this.#rates = rates
    this.#client = client
  }

  /** Returns how long the client has to wait until it may read a stream, in ms. */
  waitMs (stream: StreamId): number {
    return this.#rates.over(this.#client, 'read', stream)?.retryAfterMs ?? 0
  }

  /** Returns the size up to which a response is filled from a stream: what the quota allows in one second. */
  responseBytesMax (stream: StreamId): number {
    return this.#rates.isBounded ? this.#rates.bytesPerSecond(this.#client, 'read', stream) : Infinity
  }

  /** Counts bytes against the quota. A negative number corrects an earlier charge. */
  charge (stream: StreamId, bytes: number): void {
    if (this.#rates.isBounded && bytes !== 0) {
      this.#rates.count(this.#client, 'read', stream, { bytes, blocks: 0 })
      this.#charged.push({ stream, bytes })
    }
  }

  /** Takes all charges back, because the batches won't be sent. */
  refund (): void {
    for (const { stream, bytes } of this.#charged.toReversed()) {
      this.#rates.count(this.#client, 'read', stream, { bytes: -bytes, blocks: 0 })
    }
    this.#charged = []
  }

  /**
   * Returns how long the client should pause after the response, in ms. The pause stops its whole connection, so it
   * only lasts until one of the streams may be read.
   *
   * @param streams - only called if the cluster has any quota
   */
  throttleMs (streams: () => readonly StreamId[]): number {
    const asked = this.#rates.isBounded ? streams() : []
    const waitMs = asked.reduce((least, stream) => Math.min(least, this.waitMs(stream)), Infinity)
    if (asked.length === 0 || waitMs === 0) {
      return 0
    }

    return Math.min(THROTTLE_MS_MAX, Math.max(1, waitMs - EARLY_MS))
  }
}
