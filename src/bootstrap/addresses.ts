import { isIPv4, isIPv6 } from 'node:net'
import { multiaddr } from '@multiformats/multiaddr'

const PORT_MAX = 65_535
/** listening addresses that stand for all interfaces, which no peer can dial */
const EVERYWHERE = /^\/(ip4\/0\.0\.0\.0|ip6\/(::|0:0:0:0:0:0:0:0))\//

/** Returns true for a valid multiaddr with a TCP port. */
export function isAddress (value: unknown): value is string {
  try {
    return typeof value === 'string' && multiaddr(value).getComponents().some(({ name }) => name === 'tcp')
  } catch {
    // any error means that it is invalid
    return false
  }
}

/**
 * Converts `HOST:PORT` or a multiaddr with a TCP port to a multiaddr that peers can dial; returns undefined for other
 * texts.
 */
export function dialable (text: string): string | undefined {
  const [, host = '', port] = /^(\[[^\]]+\]|[^:/\s]+):(\d{1,5})$/.exec(text) ?? []
  const name = host.replace(/^\[(.*)\]$/, '$1')
  const address = port == null ? text : `/${protocolOfHost(name)}/${name}/tcp/${port}`

  return isAddress(address) && !(Number(port) > PORT_MAX) && !EVERYWHERE.test(address) ? address : undefined
}

function protocolOfHost (host: string): 'ip4' | 'ip6' | 'dns' {
  if (isIPv4(host)) {
    return 'ip4'
  }

  return isIPv6(host) ? 'ip6' : 'dns'
}
