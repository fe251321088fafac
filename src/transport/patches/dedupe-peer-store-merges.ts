/**
 * Skips redundant updates of libp2p's peer store. For every new stream, both ends merge its protocol into the peer's
 * entry before the stream is handed over: the store reads the peer from its database, decodes it, and finds nothing
 * new. Here an update that equals the previous one is skipped, since every request to another node is a stream.
 */
import { lruCache } from '../../base/lru-cache.js'
import type { Libp2p, Peer, PeerData } from '@libp2p/interface'

/** most peers whose last update is remembered */
const PEERS_MAX = 1024

export function dedupePeerStoreMerges (libp2p: Pick<Libp2p, 'peerStore' | 'addEventListener'>): void {
  const { peerStore } = libp2p
  const merge = peerStore.merge.bind(peerStore)
  const known = lruCache<string, Peer>(PEERS_MAX)
  libp2p.addEventListener('peer:update', ({ detail }) => {
    known.delete(detail.peer.id.toString())
  })

  peerStore.merge = async (peerId, data, options) => {
    if (!saysProtocolsOnly(data)) {
      return await merge(peerId, data, options)
    }

    const key = peerId.toString()
    const before = known.get(key)
    if (before != null && data.protocols.every(protocol => before.protocols.includes(protocol))) {
      return before
    }
    const peer = await merge(peerId, data, options)
    known.set(key, peer)

    return peer
  }
}

function saysProtocolsOnly (data: PeerData): data is Required<Pick<PeerData, 'protocols'>> {
  return data.protocols != null && Object.keys(data).length === 1
}
