import { systemClock } from '../../base/clock.js'
import type { Clock } from '../../base/clock.js'
import type { Peer, PeerStore } from '@libp2p/interface'

/**
 * How long a repeated write of the same protocol to a peer's record is skipped, in ms. The write is still made
 * occasionally, because it keeps the record from expiring.
 */
const REWRITE_MS = 60_000

/**
 * Keeps libp2p from writing a peer's record to its database for each new libp2p stream
 * (findings/libp2p-writes-for-each-stream.sh). No option of libp2p prevents that write.
 *
 * Both ends of a stream wait for the write, under one lock per peer. So an overloaded node would open only one stream
 * in each turn of its event loop, while requests that time out meanwhile need even more streams.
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
        return undefined as unknown as Peer // The caller, libp2p's connection, ignores the result.
      }
      written.add(key)
    }

    return await merge(peer, data, options)
  }
}
