/** The addresses at which a node serves Kafka clients. */
import { isIP } from 'node:net'
import { InvalidArgumentError } from '../../base/errors.js'

export interface Listener {
  readonly host: string
  readonly port: number
  /** `HOST:PORT` at which clients reach it */
  readonly advertised: string
}

interface Address {
  readonly host?: string
  readonly port: number
}

const PORT_MAX = 65_535

/**
 * Parses `[HOST:]PORT[=HOST:PORT]`: the address to listen on, by default of this machine alone, and the one that
 * is advertised to clients.
 *
 * @param hostOfNode - host of the node's first announced address: what is advertised unless the text has an address
 * @throws {InvalidArgumentError} if the text is something else, or clients elsewhere would be sent to their own machine
 */
export function parseListener (text: string, hostOfNode?: string): Listener {
  const { at, host, port, advertised } = splitListener(text)
  const announced = advertised ?? { host: isUnspecified(host) ? hostOfNode : host, port }
  if (announced.host == null || isUnspecified(announced.host) || (isLoopback(announced.host) && !isLoopback(host))) {
    throw new InvalidArgumentError(
      `Kafka clients on other machines can't reach ${
        announced.host ?? 'this node'
      }: add the address at which they reach it, as in ${at}=host.example:${port}`
    )
  }

  return {
    host,
    port,
    advertised: `${announced.host.includes(':') ? `[${announced.host}]` : announced.host}:${announced.port}`
  }
}

/**
 * Returns the parts of `[HOST:]PORT[=HOST:PORT]`, of which `at` is the text before the equals sign.
 *
 * @throws {InvalidArgumentError} if the text is something else
 */
export function splitListener (
  text: string
): Required<Address> & { readonly at: string, readonly advertised?: Address } {
  const [at = '', second, ...more] = text.split('=')
  const { host = '127.0.0.1', port } = parseAddress(at, text)
  const advertised = second == null ? undefined : parseAddress(second, text)
  if (more.length > 0 || (advertised != null && advertised.host == null)) {
    throw invalid(text)
  }

  return { at, host, port, advertised }
}

/** Splits `HOST:PORT`, where an IPv6 address is in brackets. */
export function splitAddress (address: string): { readonly host: string, readonly port: number } {
  const at = address.lastIndexOf(':')

  return { host: address.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(address.slice(at + 1)) }
}

export function isLoopback (host: string): boolean {
  return host === 'localhost' || host === '::1' || (isIP(host) === 4 && host.startsWith('127.')) ||
    host.startsWith('::ffff:127.')
}

function isUnspecified (host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

function parseAddress (address: string, text: string): Address {
  const [, bracketed, plain, digits] = /^(?:(?:\[([\da-f:.]+)\]|([\w.-]+)):)?(\d{1,5})$/i.exec(address) ?? []
  const port = Number(digits)
  if (digits == null || port === 0 || port > PORT_MAX) {
    throw invalid(text)
  }

  return { host: bracketed ?? plain, port }
}

function invalid (text: string): InvalidArgumentError {
  return new InvalidArgumentError(
    `${text} is not an address for Kafka clients: expected [HOST:]PORT, or [HOST:]PORT=HOST:PORT with the address at which clients reach it`
  )
}
