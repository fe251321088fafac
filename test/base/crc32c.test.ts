import { expect } from 'chai'
import portable from 'crc-32/crc32c.js'
import * as fc from 'fast-check'
import { crc32c } from '../../src/base/crc32c.js'

describe('crc32c', () => {
  it('has the values of RFC 3720, appendix B.4', () => {
    const ascending = Uint8Array.from({ length: 32 }, (_, index) => index)
    const samples = [new Uint8Array(32), new Uint8Array(32).fill(0xff), ascending, ascending.toReversed()]

    expect(samples.map(bytes => crc32c(bytes))).to.deep.equal([0x8a9136aa, 0x62a8ab43, 0x46dd794e, 0x113fdb5c])
  })

  it('agrees with the portable code at any length and alignment, also in two parts', async () => {
    const all = Uint8Array.from({ length: 20_000 }, (_, index) => index * index >> 5)
    await fc.assert(fc.property(fc.nat(7), fc.nat(all.length), fc.nat(all.length), (from, to, split) => {
      const bytes = all.subarray(from, to)
      const expected = portable.buf(bytes) >>> 0

      expect([crc32c(bytes), crc32c(bytes.subarray(split), crc32c(bytes.subarray(0, split)))]).to.eql([
        expected,
        expected
      ])
    }))
  })
})
