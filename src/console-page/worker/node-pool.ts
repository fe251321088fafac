/** Limits the page's connections: each is a pipe of the server, which has a limit for all pages together. */
import { withTimeout } from '../../base/deadline.js'
import type { Clock } from '../../base/clock.js'
import type { PeerAddresses } from '../../protocols/directory/service.js'

/** number of nodes that the page stays connected to, and of the others that it visits at the same time */
export const KEPT_MAX = 20
export const VISITS_MAX = 4
export const ANSWER_MS = 5_000

export interface Connections {
  isOpen(peerId: string): boolean
  close(peerId: string): Promise<void>
}

export class NodePool {
  readonly #clock: Clock
  readonly #connections: Connections
  readonly #kept = new Set<string>()
  /** each settles when its visits have ended */
  readonly #lanes: Array<Promise<unknown>> = Array.from({ length: VISITS_MAX }, async () => {})

  constructor (clock: Clock, connections: Connections) {
    this.#clock = clock
    this.#connections = connections
  }

  /** Returns true if the page stays connected to the node. These are the first ones that it asks. */
  keeps (peerId: string): boolean {
    if (this.#kept.size < KEPT_MAX) {
      this.#kept.add(peerId)
    }

    return this.#kept.has(peerId)
  }

  /**
   * Calls a node. One that isn't kept waits for its turn, and is disconnected afterward unless something else uses it.
   *
   * @param waitMs - how long the node may wait before it answers
   */
  async ask<T> (
    peerId: string,
    signal: AbortSignal,
    call: (signal: AbortSignal) => Promise<T>,
    waitMs = 0
  ): Promise<T> {
    const ask = async (): Promise<T> => await withTimeout(this.#clock, waitMs + ANSWER_MS, signal, call)
    if (this.keeps(peerId)) {
      return await ask()
    }
    const visit = this.#lanes.shift()!.then(async () => {
      const wasOpen = this.#connections.isOpen(peerId)
      try {
        return await ask()
      } finally {
        if (!wasOpen) {
          await this.#connections.close(peerId)
        }
      }
    })
    this.#lanes.push(visit.catch(() => {/* the caller gets the error */}))

    return await visit
  }

  /** Returns the answers of the nodes that answer. */
  async askAll<T> (
    peers: readonly PeerAddresses[],
    signal: AbortSignal,
    call: (peer: PeerAddresses, signal: AbortSignal) => Promise<T>
  ): Promise<T[]> {
    const results = await Promise.allSettled(
      peers.map(async peer => await this.ask(peer.peerId, signal, async signal => await call(peer, signal)))
    )

    return results.flatMap(result => result.status === 'fulfilled' ? [result.value] : [])
  }
}
