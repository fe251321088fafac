/**
 * Limits the bytes of all requests that are being received or processed. Half of the memory is shared: a peer gets more
 * of it only while it has less than what is left. The other half is a reserve, of which each peer can use only a
 * little, so that a few peers together can't keep the others out.
 */

/** bytes that a peer can have from the reserve: with their default settings, clients send requests of up to 1 MiB */
export const RESERVED_BYTES_PER_PEER = 2 * 1024 * 1024

interface Waiting {
  readonly bytes: number
  readonly call: () => void
}

export class RequestMemory {
  readonly #bytesMax: number
  #bytes = 0
  readonly #bytesByPeer = new Map<string, number>()
  readonly #waitingByPeer = new Map<string, Waiting[]>()

  constructor (bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Returns true if the peer may begin a request of this size now. */
  admits (peer: string, bytes: number): boolean {
    const held = this.#bytesByPeer.get(peer) ?? 0

    return held + bytes <= RESERVED_BYTES_PER_PEER
      ? this.#bytes < this.#bytesMax
      : held < this.#bytesMax / 2 - this.#bytes
  }

  /** Counts a request. Returns the function that releases it, which must be called once. */
  take (peer: string, bytes: number): () => void {
    this.#change(peer, bytes)

    return () => {
      this.#change(peer, -bytes)
      this.#wake()
    }
  }

  /** Calls once when a request of this size is admitted, after the peer's earlier requests. */
  onAdmitted (peer: string, bytes: number, call: () => void): void {
    const waiting = this.#waitingByPeer.get(peer) ?? []
    waiting.push({ bytes, call })
    this.#waitingByPeer.set(peer, waiting)
  }

  #wake (): void {
    for (const [peer, waiting] of this.#waitingByPeer) {
      while (waiting[0] != null && this.admits(peer, waiting[0].bytes)) {
        waiting.shift()!.call()
      }
      if (waiting.length === 0) {
        this.#waitingByPeer.delete(peer)
      }
    }
  }

  #change (peer: string, by: number): void {
    const bytes = (this.#bytesByPeer.get(peer) ?? 0) + by
    this.#bytes += by
    if (bytes === 0) {
      this.#bytesByPeer.delete(peer)
    } else {
      this.#bytesByPeer.set(peer, bytes)
    }
  }
}
