/**
 * Decides which client is served next: the client that has used the least time. This is start-time fair queueing
 * (Goyal, Vin and Cheng, 1996).
 *
 * Each client has a total of the time that it was charged for. The `#level` is the highest total at which any client
 * was served, so busy clients keep their totals close to it. A client that has been idle can't save up time without a
 * limit, because its total never counts as lower than `CREDIT_MS` below the level.
 */
import { lruCache } from '../../base/lru-cache.js'

/** how much time an idle client may use before it has to take turns with the busy clients, in ms */
export const CREDIT_MS = 20
/** the number of clients whose totals are remembered. A forgotten client counts as idle */
const CLIENTS_MAX = 8_192

/** A queue of items, such as connections, each of which belongs to a client. One client's items take turns. */
export class FairQueue<Item extends { readonly client: string }> {
  /** the queued items by client. Within a client, the first item is next */
  readonly #items = new Map<string, Set<Item>>()
  readonly #totalsMs = lruCache<string, number>(CLIENTS_MAX)
  #level = 0

  get isEmpty (): boolean {
    return this.#items.size === 0
  }

  /** Returns true if the client has used no more time than the clients that are being served. */
  isDue (client: string): boolean {
    return this.#totalMs(client) <= this.#level
  }

  /** Queues an item behind the other items of its client. An item that is queued already keeps its place. */
  add (item: Item): void {
    const items = this.#items.get(item.client) ?? new Set()
    this.#items.set(item.client, items.add(item))
  }

  /** Removes and returns the next item of the client that has used the least time; undefined if the queue is empty. */
  take (): Item | undefined {
    const items = this.#itemsOfNextClient()
    const [item] = items ?? []
    if (items == null || item == null) {
      return undefined
    }
    items.delete(item)
    this.#items.delete(item.client)
    if (items.size > 0) {
      this.#items.set(item.client, items) // This moves the client behind the other clients that are due.
    }

    return item
  }

  /** Records that a client was served, and for how long. */
  charge (client: string, ms: number): void {
    const totalMs = this.#totalMs(client)
    this.#level = Math.max(this.#level, totalMs)
    this.#totalsMs.set(client, totalMs + ms)
  }

  /** The search ends at the first client that is due, so that thousands of quiet clients don't make it slow. */
  #itemsOfNextClient (): Set<Item> | undefined {
    let least: Set<Item> | undefined
    let leastMs = Infinity
    for (const [client, items] of this.#items) {
      const totalMs = this.#totalMs(client)
      if (totalMs <= this.#level) {
        return items
      }
      if (totalMs < leastMs) {
        least = items
        leastMs = totalMs
      }
    }

    return least
  }

  #totalMs (client: string): number {
    return Math.max(this.#totalsMs.get(client) ?? -Infinity, this.#level - CREDIT_MS)
  }
}
