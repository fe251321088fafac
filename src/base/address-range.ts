/** Parses IP addresses and their ranges in CIDR notation, such as `10.0.0.0/8`. */

const IPV4_BITS = 32
const IPV6_BITS = 128
const IPV6_GROUPS = 8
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
  const [, host = '', prefix] = /^([^/]+)(?:\/(\d{1,3}))?$/.exec(text) ?? []
  const bits = host.includes(':') ? IPV6_BITS : IPV4_BITS
  const value = bits === IPV6_BITS ? parseIpv6(host) : parseIpv4(host)
  const prefixBits = Number(prefix ?? bits)
  if (value == null || prefixBits > bits) {
    return undefined
  }
  const mappedBits = IPV6_BITS - IPV4_BITS
  if (value >> BigInt(IPV4_BITS) === MAPPED_IPV4 && prefixBits >= mappedBits) {
    return { bits: IPV4_BITS, value: BigInt.asUintN(IPV4_BITS, value), prefixBits: prefixBits - mappedBits }
  }

  return { bits, value, prefixBits }
}

/** Returns true if a range includes the address of a socket. A range of IPv6 includes no address of IPv4. */
export function isInRange ({ bits, value, prefixBits }: AddressRange, host: string): boolean {
  const address = parseAddressRange(host.replace(/%.*/, '')) // A link-local address ends with its interface.
  const restBits = BigInt(bits - prefixBits)

  return address?.bits === bits && address.value >> restBits === value >> restBits
}

function parseIpv4 (text: string): bigint | undefined {
  const parts = text.split('.')
  const isValid = parts.length === 4 && parts.every(part => /^(0|[1-9]\d{0,2})$/.test(part) && Number(part) < 256)

  return isValid ? parts.reduce((value, part) => value << 8n | BigInt(part), 0n) : undefined
}

function parseIpv6 (text: string): bigint | undefined {
  const lastAt = text.lastIndexOf(':') + 1
  const ipv4 = parseIpv4(text.slice(lastAt))
  const withoutIpv4 = ipv4 == null ? text : `${text.slice(0, lastAt)}0:0`
  const [before = [], after, ...more] = withoutIpv4.split('::').map(half => half === '' ? [] : half.split(':'))
  const omitted = after == null ? 0 : Math.max(1, IPV6_GROUPS - before.length - after.length)
  const groups = [...before, ...Array<string>(omitted).fill('0'), ...after ?? []]
  if (more.length > 0 || groups.length !== IPV6_GROUPS || !groups.every(group => /^[\da-f]{1,4}$/i.test(group))) {
    return undefined
  }

  return groups.reduce((value, group) => value << 16n | BigInt(`0x${group}`), 0n) | (ipv4 ?? 0n)
}
