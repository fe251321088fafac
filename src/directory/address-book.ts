/** Caches the last reported addresses of nodes. They are hints: libp2p's own findings have priority. */
import { lruCache } from '../base/lru-cache.js'
import { ADDRESSES_MAX, ADDRESS_LENGTH_MAX } from './tail-record.js'

/** maximum number of peers: far more than a cluster has nodes */
const PEERS_MAX = 4096

export class AddressBook {
  readonly #peers = lruCache<string, readonly string[]>(PEERS_MAX)

  /** Replaces a peer's addresses; ignores an empty list. */
  learn (peerId: string, addresses: readonly string[]): void {
    const kept = addresses.filter(address => address.length <= ADDRESS_LENGTH_MAX).slice(0, ADDRESSES_MAX)
    if (kept.length > 0) {
      this.#peers.set(peerId, kept)
    }
  }

  addressesOf (peerId: string): readonly string[] {
    return this.#peers.get(peerId) ?? []
  }
}
