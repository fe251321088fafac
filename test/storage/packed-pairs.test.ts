import { expect } from 'chai'
import * as fc from 'fast-check'
import { pairOf } from '../../src/storage/segments/key-pairs.js'
import { packPairs, unpackPairs } from '../../src/storage/segments/packed-pairs.js'

describe('the packed pairs of a bucket', () => {
  it('have 7 bytes of the hash, the distance from the previous ordinal, and zeros up to a word', () => {
    const packed = packPairs(Uint32Array.from([...pairOf(2 ** 53 - 1, 5), ...pairOf(2 ** 21 + 2, 305)]))

    expect(Buffer.from(packed.buffer, 0, packed.byteLength).toString('hex'))
      .to.equal('ffffffffffff1f' + '05' + '01000000020000' + 'ac02' + '000000')
  })

  it('are unpacked to the same pairs', async () => {
    const pair = fc.tuple(fc.maxSafeNat(), fc.integer({ min: 0, max: 2 ** 32 - 1 }))
    await fc.assert(fc.property(fc.array(pair), all => {
      const sorted = all.toSorted(([, a], [, b]) => a - b)
      const pairs = Uint32Array.from(sorted.flatMap(([hash, ordinal]) => pairOf(hash, ordinal)))

      expect(unpackPairs(packPairs(pairs))).to.deep.equal(pairs)
    }))
  })
})
