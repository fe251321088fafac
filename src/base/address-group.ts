/** Returns what one party probably controls: an IPv4 address, or the /64 network of an IPv6 address. */
export function addressGroupOf (host = ''): string {
  if (!host.includes(':') || host.startsWith('::')) {
    return host
  }
  const [before = '', after] = host.split('::')
  const groups = before.split(':')

  return `${(after == null ? groups : [...groups, '0', '0', '0', '0']).slice(0, 4).join(':')}::/64`
}
