import { webSockets } from '@libp2p/websockets'
import { multiaddr } from '@multiformats/multiaddr'
import type { Transport } from '@libp2p/interface'
import type { Libp2pOptions } from 'libp2p'

/**
 * A transport that reaches every node through the server of the page: its WebSocket `ws/<peer id>` leads to the node's
 * port. So the nodes' own addresses needn't be reachable from the browser. The server can't read or change what passes,
 * because libp2p encrypts it and authenticates the node.
 *
 * @param base - address of the page
 */
export function throughPage (base: URL): NonNullable<Libp2pOptions['transports']>[number] {
  return components => {
    const transport: Transport = webSockets()(components)
    const dial = transport.dial.bind(transport)

    return Object.assign(transport, {
      dialFilter: (addresses => addresses.filter(address => peerIn(address) != null)) satisfies Transport['dialFilter'],
      dial: (async (address, options) => {
        const path = encodeURIComponent(`${base.pathname.slice(1)}ws/${peerIn(address)}`)
        const defaultPort = base.protocol === 'https:' ? '443' : '80'
        const port = base.port === '' ? defaultPort : base.port
        const host = /^[\d.]+$/.test(base.hostname) ? 'ip4' : 'dns4'

        return await dial(
          multiaddr(
            `/${host}/${base.hostname}/tcp/${port}/${base.protocol === 'https:' ? 'tls/ws' : 'ws'}/http-path/${path}`
          ),
          options
        )
      }) satisfies Transport['dial']
    })
  }
}

function peerIn (address: { toString(): string }): string | undefined {
  return /\/p2p\/(\w+)$/.exec(address.toString())?.[1]
}
