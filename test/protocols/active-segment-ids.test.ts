import { expect } from 'chai'
import { ProtocolError } from '../../src/base/errors.js'
import { hashToId } from '../../src/chain/index.js'
import { activeSegmentIdField } from '../../src/protocols/replicate/field-types.js'

describe('the remembered ids of segments', () => {
  it('are told apart if they begin alike, and do not alias the message', () => {
    const hash = new Uint8Array(32)
    for (const last of [1, 2, 1, 1, 2]) {
      hash[31] = last
      expect(activeSegmentIdField.decode(hash, 'segment')).to.equal(hashToId(hash))
      expect(activeSegmentIdField.encode(hashToId(hash))).to.deep.equal(hash)
    }
    expect(() => activeSegmentIdField.decode(hash.subarray(0, 31), 'segment')).to.throw(ProtocolError)
  })
})
