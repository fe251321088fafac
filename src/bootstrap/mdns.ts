/** Finds nodes on the same network by multicast DNS: `mdns`, or `mdns:NAME` to separate several clusters. */
import { defaultLogger } from '@libp2p/logger'
import { mdns } from '@libp2p/mdns'
import { multiaddr } from '@multiformats/multiaddr'
import { InvalidArgumentError } from '../base/errors.js'
import { lruCache } from '../base/lru-cache.js'
import type { MulticastDNSComponents } from '@libp2p/mdns'
import type { PeerInfo, Startable } from '@libp2p/interface'
import type { PeerSource } from './peer-source.js'

const ASK_EVERY_MS = 5_000
const PEERS_MAX = 256

/** @throws {InvalidArgumentError} if the name isn't valid for a service */
export function mdnsSource (text: string): PeerSource {
  const [, name = 'catenary'] = /^mdns(?::([a-z0-9-]{1,32}))?$/.exec(text) ?? []
  if (!text.endsWith(name) && text !== 'mdns') {
    throw new InvalidArgumentError(`invalid name ${text}: expected up to 32 lower-case letters, digits and hyphens`)
  }

  let own: readonly string[] = []
  // the last announced addresses count, because a node may have moved
  const found = lruCache<string, readonly string[]>(PEERS_MAX)
  const components = {
    logger: defaultLogger(),
    addressManager: { getAddresses: () => own.map(address => multiaddr(address)) }
  } as unknown as MulticastDNSComponents
  const discovery = mdns({ serviceTag: `_${name}._udp.local`, interval: ASK_EVERY_MS })(components)
  discovery.addEventListener('peer', ({ detail: { id, multiaddrs } }: CustomEvent<PeerInfo>) => {
    found.set(id.toString(), multiaddrs.map(address => `${address}/p2p/${id}`))
  })
  const running = discovery as unknown as Startable

  return {
    name: text,
    // the node is announced as long as it searches itself
    look: async () => {
      await running.start()
      return [...found.values()].reverse().flat()
    },
    announce: addresses => {
      own = addresses
      void running.start()
    },
    stop: async () => {
      await running.stop()
    }
  }
}
