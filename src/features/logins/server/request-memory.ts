/**
 * Limits the bytes of all requests that are being received or processed. Any peer can use half of the memory. The other
 * half is a reserve, of which each peer gets only a small part, so that no peer can block the others.
 */
import { FairShares } from '../../../base/fair-shares.js'

/**
 * The maximum number of bytes that one peer can have from the reserved half of the memory. That is enough for clients
 * with their default settings, whose requests have up to 1 MiB.
 */
export const RESERVED_BYTES_PER_PEER = 2 * 1024 * 1024

interface Waiting {
  readonly bytes: number
  readonly call: () => void
}

export class RequestMemory {
  readonly #shares: FairShares
  readonly #waitingByPeer = new Map<string, Set<Waiting>>()

  /**
   * @param cells - the number of processes that divide the memory. A quarter of it isn't divided, so that each of them
   * can still receive the largest request
   */
  constructor (bytesMax: number, cells = 1) {
    this.#shares = new FairShares({
      shared: bytesMax / 4 + bytesMax / 4 / cells,
      reserve: bytesMax / 2 / cells,
      reservePerUser: RESERVED_BYTES_PER_PEER
    })
  }

  /** Returns true if the peer may begin a request of this size now. */
  admits (peer: string, bytes: number): boolean {
    return this.#shares.admits(peer, bytes)
  }

  /** Counts a request. Returns the function that releases it, which must be called once. */
  take (peer: string, bytes: number): () => void {
    this.#shares.add(peer, bytes)

    return () => {
      this.#shares.add(peer, -bytes)
      this.#wake()
    }
  }

  /**
   * Calls `call` once, when a request of this size can be admitted and the peer's earlier waiting requests have been
   * admitted. Returns a function that withdraws the request.
   */
  onAdmitted (peer: string, bytes: number, call: () => void): () => void {
    const request = { bytes, call }
    const waiting = this.#waitingByPeer.get(peer) ?? new Set()
    this.#waitingByPeer.set(peer, waiting.add(request))

    return () => {
      waiting.delete(request)
      this.#wake()
    }
  }

  #wake (): void {
    for (const [peer, waiting] of this.#waitingByPeer) {
      for (const request of waiting) {
        if (!this.admits(peer, request.bytes)) {
          break
        }
        waiting.delete(request)
        request.call()
      }
      if (waiting.size === 0 && this.#waitingByPeer.get(peer) === waiting) {
        this.#waitingByPeer.delete(peer)
      }
    }
  }
}
