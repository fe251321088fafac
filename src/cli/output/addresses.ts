import { multiaddr } from '@multiformats/multiaddr'
import type { Output } from './terminal.js'

/** Shortens a multiaddr to `127.0.0.1:4001`, `[::1]:4001` or `host:4001`, without the peer id. */
export function shortAddress (address: string): string {
  try {
    const [host, transport] = multiaddr(address).getComponents()
    if (host?.value != null && transport?.name === 'tcp') {
      return `${host.name === 'ip6' ? `[${host.value}]` : host.value}:${transport.value}`
    }
  } catch {
    // it has no short form
  }

  return address.replace(/\/p2p\/[^/]+$/, '')
}

/** Returns how a table shows a peer id: on a terminal by its end, since all begin alike; elsewhere whole. */
export function peerInTable (peerId: string, { isTerminal }: { readonly isTerminal: boolean }): string {
  return isTerminal ? `…${peerId.slice(-8)}` : peerId
}

/** Returns how a table shows a node: on a terminal by its name alone, elsewhere also by its peer id. */
export function nodeInTable (peerId: string, output: Pick<Output, 'isTerminal' | 'nameOf'>): string {
  const name = output.nameOf(peerId)
  if (name == null) {
    return peerInTable(peerId, output)
  }

  return output.isTerminal ? name : `${name} (${peerId})`
}
