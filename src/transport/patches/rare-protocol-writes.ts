import { systemClock } from '../../base/clock.js'
import type { Clock } from '../../base/clock.js'
import type { Peer, PeerStore } from '@libp2p/interface'

/** how long a written protocol isn't written again, in ms. Writing it at times keeps its peer from expiring */
const REWRITE_MS = 60_000

/**
 * Keeps libp2p from writing a peer's record for each stream (findings/libp2p-writes-for-each-stream.sh). Both ends wait
 * for that write under one lock per peer, so an overloaded node opened one stream for each turn of its event loop,
 * while the requests that timed out meanwhile needed further ones. No option prevents the write.
 */
export function writeProtocolsRarely (peerStore: PeerStore, clock: Pick<Clock, 'nowMs'> = systemClock): void {
  const merge = peerStore.merge.bind(peerStore)
  const written = new Set<string>()
  let sinceMs = clock.nowMs()

  peerStore.merge = async (peer, data, options) => {
    if (data.protocols != null && Object.keys(data).length === 1) {
      if (clock.nowMs() - sinceMs >= REWRITE_MS) {
        written.clear()
        sinceMs = clock.nowMs()
      }
      const key = `${peer.toString()} ${data.protocols.join()}`
      if (written.has(key)) {
        return undefined as unknown as Peer // a connection ignores the result
      }
      written.add(key)
    }

    return await merge(peer, data, options)
  }
}
