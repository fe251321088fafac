import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { tryGetNetConfig } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { onAbort } from '../../base/abort.js'
import { InternalError, InvalidArgumentError } from '../../base/errors.js'

/**
 * The operating system assigns ports above these to outgoing connections, so a node's port could be taken while it
 * restarts.
 */
const FIRST = 20_000
const LAST = 32_767
const TRIES_MAX = 1_000
/** time in which a port that was returned isn't returned again, in ms: its node has to start first */
const RESERVED_MS = 60_000

/**
 * Returns different ports of 127.0.0.1 that are currently free, in random order. For a minute, or until this process
 * ends, no other search on this machine returns them.
 *
 * @throws {InternalError} if none is free
 */
export async function freePorts (count: number): Promise<number[]> {
  const ports = new Set<number>()
  for (let tries = 0; ports.size < count; tries++) {
    if (tries === TRIES_MAX) {
      throw new InternalError(`no port from ${FIRST} to ${LAST} of 127.0.0.1 was free in ${TRIES_MAX} tries`)
    }
    const port = randomInt(FIRST, LAST + 1)
    if (await isFree(port) && await reserve(port, AbortSignal.timeout(RESERVED_MS))) {
      ports.add(port)
    }
  }

  return [...ports]
}

/**
 * Returns `count` ports of 127.0.0.1 starting with `first`, or others that are free if one of these is taken.
 *
 * @param signal - must abort once the caller listens. Until then, no other call on this machine returns these ports
 * @throws {InternalError} if none is free
 */
export async function portsFrom (first: number, count: number, signal: AbortSignal): Promise<number[]> {
  const wanted = Array.from({ length: count }, (_, index) => first + index)
  // The lock comes first, because a test of a port takes that port for a moment.
  if (!await reserve(first, signal)) {
    return await freePorts(count)
  }
  const free = await Promise.all(wanted.map(async port => await isFree(port)))

  return free.every(Boolean) ? wanted : await freePorts(count)
}

/**
 * Checks addresses before any files are created with them. @throws {InvalidArgumentError} naming an address whose port
 * is taken
 */
export async function checkFree (addresses: readonly string[]): Promise<void> {
  for (const address of addresses) {
    const endpoint = endpointOf(address)
    if (endpoint != null && await isTaken(endpoint)) {
      throw new InvalidArgumentError(`can't listen on ${address}: its port is taken`)
    }
  }
}

export interface Endpoint {
  readonly host: string
  readonly port: number
}

/** Returns the IP address and the port of a multiaddr; undefined if it has no IP address. */
export function endpointOf (address: string): Endpoint | undefined {
  const { type, host, port = 0 } = tryGetNetConfig(multiaddr(address)) ?? {}

  return host != null && (type === 'ip4' || type === 'ip6') ? { host, port } : undefined
}

/** Returns true if a program listens there. Other obstacles are left to the listener, which reports them. */
export async function isTaken ({ host, port }: Endpoint): Promise<boolean> {
  return !await isFree(port, host).catch(() => true)
}

/**
 * Holds the UDP port with the same number as a lock until the signal aborts, which leaves the TCP port free. Returns
 * false if the lock is taken.
 */
async function reserve (port: number, signal: AbortSignal): Promise<boolean> {
  const socket = createSocket('udp4').unref()
  try {
    await once(socket.bind({ port, address: '127.0.0.1', exclusive: true }), 'listening')
  } catch (err) {
    socket.close()
    // where UDP is forbidden, the ports are only random
    return (err as NodeJS.ErrnoException).code !== 'EADDRINUSE'
  }
  onAbort(signal, () => socket.close())

  return true
}

async function isFree (port: number, host = '127.0.0.1'): Promise<boolean> {
  const server = createServer()
  try {
    server.listen({ port, host, ipv6Only: host.includes(':') })
    await once(server, 'listening')
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code === 'EADDRINUSE') {
      return false
    }
    throw err
  }
  server.close()
  await once(server, 'close')

  return true
}
