/** Limits the bytes of all requests that are being received or processed. One peer can take half of them. */
export class RequestMemory {
  readonly #bytesMax: number
  #bytes = 0
  readonly #bytesByPeer = new Map<string, number>()
  readonly #waitingByPeer = new Map<string, Array<() => void>>()

  constructor (bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  isFullFor (peer: string): boolean {
    return this.#bytes >= this.#bytesMax || (this.#bytesByPeer.get(peer) ?? 0) >= this.#bytesMax / 2
  }

  /** Counts a request. Returns the function that releases it, which must be called once. */
  take (peer: string, bytes: number): () => void {
    this.#change(peer, bytes)

    return () => {
      const wasFull = this.#bytes >= this.#bytesMax
      this.#change(peer, -bytes)
      for (const one of wasFull ? [...this.#waitingByPeer.keys()] : [peer]) {
        const waiting = this.#waitingByPeer.get(one)
        if (waiting != null && !this.isFullFor(one)) {
          this.#waitingByPeer.delete(one)
          waiting.forEach(call => {
            call()
          })
        }
      }
    }
  }

  /** Calls once when the peer may continue. */
  onFree (peer: string, call: () => void): void {
    const waiting = this.#waitingByPeer.get(peer) ?? []
    waiting.push(call)
    this.#waitingByPeer.set(peer, waiting)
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
