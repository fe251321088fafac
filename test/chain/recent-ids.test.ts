import { expect } from 'chai'
import { InvalidTokenError } from '../../src/base/errors.js'
import { hashToId } from '../../src/chain/ids.js'
import { sharedHashOf, sharedIdOf } from '../../src/chain/pb/recent-ids.js'

describe('the recent ids', () => {
  it('tells apart hashes with the same first byte, also in a buffer that is used again', () => {
    const hash = new Uint8Array(32)
    for (let count = 0; count < 1_000; count++) {
      hash[0] = count % 3
      hash[30] = count >> 8
      hash[31] = count

      expect(sharedIdOf(hash)).to.equal(hashToId(hash))
      expect(sharedHashOf(hashToId(hash))).to.deep.equal(hash)
    }
  })

  it('refuses an invalid id each time', () => {
    expect(() => sharedHashOf('orders')).to.throw(InvalidTokenError)
    expect(() => sharedHashOf('orders')).to.throw(InvalidTokenError)
  })
})
