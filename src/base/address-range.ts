/** Parses IP addresses and their ranges in CIDR notation, such as `10.0.0.0/8`. */
import { parseIPv4, parseIPv6 } from '@chainsafe/is-ip/parse'

const IPV4_BITS = 32
const IPV6_BITS = 128
/** what remains of an IPv6 address such as `::ffff:10.0.0.1` without its last 32 bits, which are an IPv4 address */
const MAPPED_IPV4 = 0xffffn

/** A range of addresses. A single address is a range whose prefix has all bits. */
export interface AddressRange {
  /** the length of an address: 32 for IPv4, and 128 for IPv6 */
  readonly bits: number
  readonly value: bigint
  readonly prefixBits: number
}

/** Parses an address or a range. Returns undefined if the text is neither. */
export function parseAddressRange (text: string): AddressRange | undefined {
  const [, host = '', prefix] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const bytes = host.includes(':') ? parseIPv6(host) : parseIPv4(host)
  if (bytes == null) {
    return undefined
  }
  const bits = 8 * bytes.length
  const prefixBits = Number(prefix ?? bits)
  if (prefixBits > bits) {
    return undefined
  }
  const value = bytes.reduce((high, byte) => high << 8n | BigInt(byte), 0n)
  const mappedBits = IPV6_BITS - IPV4_BITS
  if (value >> BigInt(IPV4_BITS) === MAPPED_IPV4 && prefixBits >= mappedBits) {
    return { bits: IPV4_BITS, value: BigInt.asUintN(IPV4_BITS, value), prefixBits: prefixBits - mappedBits }
  }

  return { bits, value, prefixBits }
}

/** Returns a text that is the same for all ways to write a range, such as `10.0.0.0/8` and `10.1.2.3/8`. */
export function rangeKey ({ bits, value, prefixBits }: AddressRange): string {
  return `${bits}/${prefixBits}/${value >> BigInt(bits - prefixBits)}`
}

/**
 * Returns the keys of the ranges that include the address of a socket: one for each of the given lengths of a prefix. A
 * range of IPv6 includes no address of IPv4.
 */
export function rangeKeysOf (host: string, prefixLengths: Iterable<number>): string[] {
  const address = parseAddressRange(host.replace(/%.*/, '')) // A link-local address ends with its interface.
  if (address == null) {
    return []
  }

  return [...prefixLengths].filter(length => length <= address.bits)
    .map(prefixBits => rangeKey({ ...address, prefixBits }))
}
