import { onAbort } from '../../base/abort.js'
import { Waiters } from '../../base/waiters.js'
import type { Signal } from '../../base/abort.js'

interface PeerSlots {
  taken: number
  readonly waiters: Waiters
}

/** Limits the concurrent calls to each peer. Further calls wait, in their order. */
export class CallSlots {
  readonly #slotsMax: number
  /** by peer id, while the peer has calls */
  readonly #peers = new Map<string, PeerSlots>()

  constructor (slotsMax: number) {
    this.#slotsMax = slotsMax
  }

  /**
   * Takes a slot, which the caller has to `release`. If none is free, it returns a promise that resolves with the slot.
   * That promise rejects with the signal's reason, and the caller then has no slot.
   */
  take (peerId: string, signal: Signal): Promise<void> | undefined {
    const slots = this.#peers.get(peerId)
    if (slots == null) {
      this.#peers.set(peerId, { taken: 1, waiters: new Waiters() })
      return undefined
    }
    if (slots.taken < this.#slotsMax) {
      slots.taken++
      return undefined
    }

    return new Promise((resolve, reject) => {
      const leave = slots.waiters.add(() => {
        stopWatching()
        resolve()
      })
      const stopWatching = onAbort(signal, () => {
        leave()
        reject(signal.reason as Error)
      })
    })
  }

  /** Passes a slot on to the call that has waited longest. */
  release (peerId: string): void {
    const slots = this.#peers.get(peerId)!
    if (!slots.waiters.isEmpty) {
      slots.waiters.callFirst()
    } else if (slots.taken > 1) {
      slots.taken--
    } else {
      this.#peers.delete(peerId)
    }
  }

  /** Returns the number of calls that wait for a slot. */
  waitingFor (peerId: string): number {
    return this.#peers.get(peerId)?.waiters.count ?? 0
  }
}
