/**
 * Limits the work that one client can cause with requests that no quota counts, like Kafka's request quotas. A client
 * is a peer at an address, with all its connections. Costs are in bytes, so that they don't depend on the machine.
 */
import { RateLimiter } from '../base/rate-limiter.js'
import type { Clock } from '../base/clock.js'
import type { Session } from './session.js'

export const BUDGET_BYTES = 32 * 1024 * 1024
const BYTES_PER_SECOND = 8 * 1024 * 1024
/** least cost of a request: a client can send a thousand per second */
export const REQUEST_COST_BYTES = 8 * 1024
/** shortest pause, in ms: all connections of a client wake up after each */
const PAUSE_MS_MIN = 50
/** requests that need a permission, and that busy clients send all the time: they cost nothing if they succeed */
const FREE = ['Produce', 'Fetch', 'Heartbeat', 'OffsetCommit']

type Client = Pick<Session, 'peer' | 'host'>

export class RequestBudget {
  readonly #limiter: RateLimiter

  constructor (clock: Clock) {
    this.#limiter = new RateLimiter({ clock, perSecond: BYTES_PER_SECOND, most: BUDGET_BYTES })
  }

  /** Returns how long the client's next request has to wait, in ms. */
  pauseMs (client: Client): number {
    const ms = this.#limiter.backInMs(keyOf(client))

    return ms === 0 ? 0 : Math.max(PAUSE_MS_MIN, ms)
  }

  /** Counts work that the size of the request doesn't show. */
  charge (client: Client, bytes: number): void {
    this.#limiter.use(keyOf(client), bytes)
  }

  /** Counts a request that was answered. @param bytes - of the request and its response together */
  answered (client: Client, api: string, bytes: number, hasFailed: boolean): void {
    if (!FREE.includes(api)) {
      this.charge(client, Math.max(REQUEST_COST_BYTES, bytes))
    } else if (hasFailed) {
      // batches of ordinary size are rejected whenever a master changes
      this.charge(client, REQUEST_COST_BYTES)
    }
  }
}

function keyOf ({ peer, host }: Client): string {
  return `${peer} ${host}`
}
