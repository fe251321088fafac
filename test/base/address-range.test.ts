import { expect } from 'chai'
import { parseAddressRange, rangeKey, rangeKeysOf } from '../../src/base/address-range.js'

describe('a range of addresses', () => {
  const HOSTS = ['10.0.0.1', '::ffff:10.0.0.1', '10.0.1.0', '::1', '2001:db8::1', 'fe80::1%eth0', '']

  it('includes the addresses with its prefix, in any notation', () => {
    const expected = {
      '10.0.0.1': ['10.0.0.1', '::ffff:10.0.0.1'],
      '::ffff:a00:1': ['10.0.0.1', '::ffff:10.0.0.1'],
      '10.0.0.77/24': ['10.0.0.1', '::ffff:10.0.0.1'],
      '0.0.0.0/0': ['10.0.0.1', '::ffff:10.0.0.1', '10.0.1.0'],
      '0:0:0:0:0:0:0:1': ['::1'],
      '2001:DB8::/32': ['2001:db8::1'],
      'fe80::/10': ['fe80::1%eth0'],
      '::/0': ['::1', '2001:db8::1', 'fe80::1%eth0']
    }

    for (const [range, included] of Object.entries(expected)) {
      const parsed = parseAddressRange(range)!
      const isIncluded = (host: string): boolean => rangeKeysOf(host, [parsed.prefixBits]).includes(rangeKey(parsed))
      expect(HOSTS.filter(isIncluded), range).to.deep.equal(included)
    }
  })

  it('is neither a name nor an incomplete address', () => {
    const invalid = [
      '',
      'localhost',
      '10.0.0',
      '10.0.0.256',
      '010.0.0.1',
      '10.0.0.0/33',
      '10.0.0.0/',
      '::/129',
      '1::2::3'
    ]
    const invalidIpv6 = ['1:2:3:4:5:6:7', '1:2:3:4:5:6:7::8', ':::', '12345::', '::g', 'fe80::1%eth0']

    expect([...invalid, ...invalidIpv6].filter(text => parseAddressRange(text) != null)).to.deep.equal([])
  })
})
