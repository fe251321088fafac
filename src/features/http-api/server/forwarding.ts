/** Reads what proxies report about a request's client. */
import { isIP } from 'node:net'
import { InvalidArgumentError } from '../../../base/errors.js'
import { shown } from '../../../base/options.js'
import type { IncomingHttpHeaders } from 'node:http'

/** an IPv4 address with a port, or an IPv6 address in brackets with or without one */
const WITH_PORT = /^(?:([\d.]+):\d{1,5}|\[([^\]]+)\](?::\d{1,5})?)$/

/**
 * Returns the address of a proxy's client. Each proxy appends the address that it got the request from, and a client
 * can send any entries before these. So the client is the last entry that isn't a known proxy, or else the first.
 *
 * @throws {InvalidArgumentError} if that entry isn't an IP address
 */
export function forwardedClientOf (headers: IncomingHttpHeaders, isProxy: (host: string) => boolean): string {
  const addresses = entriesOf(headers['x-forwarded-for']).map(entry => entry.replace(WITH_PORT, '$1$2'))
  const client = addresses.findLast(address => isIP(address) === 0 || !isProxy(address)) ?? addresses[0]!
  if (isIP(client) === 0) {
    throw new InvalidArgumentError(
      `The request comes from a proxy, so X-Forwarded-For must have its client's IP address, and not ${
        shown(client)
      }. Let the proxy set that header`
    )
  }

  return client
}

/** Returns true if a proxy reports that its client hasn't used TLS. In a list, the first entry is the client's. */
export function isForwardedWithoutTls (headers: IncomingHttpHeaders): boolean {
  return entriesOf(headers['x-forwarded-proto'])[0]!.toLowerCase() === 'http'
}

function entriesOf (header: string | readonly string[] = ''): string[] {
  return header.toString().split(',').map(entry => entry.trim())
}
