import { expect } from 'chai'
import { BrokenChainError } from '../../src/base/errors.js'
import { encodeProofBlock, encodeSurvivor, formatToken, sha256, Survivor, toHex } from '../../src/chain/index.js'
import { filledFrame } from './examples.js'

const SEGMENT = sha256(Buffer.from('segment'))

describe('a survivor', () => {
  const frame = filledFrame(['one', '', 'a block that has more than thirty-two bytes'].map(text => Buffer.from(text)))

  it('has the fields and the token of its block', () => {
    const blocks = [...frame.blocks()]
    for (const cursor = frame.cursor(); cursor.next();) {
      const block = blocks[cursor.index]!
      const bytes = encodeSurvivor(SEGMENT, cursor)
      const survivor = new Survivor(bytes, cursor.height)
      expect(toHex(bytes)).to.equal([SEGMENT, block.prevHash, encodeProofBlock(cursor, true)].map(toHex).join(''))
      expect(survivor.token).to.equal(formatToken(SEGMENT, block.hash))
      expect(survivor).to.include({ timestamp: block.timestamp, sequence: block.sequence })
      expect([survivor.data, survivor.producer].map(toHex)).to.deep.equal([block.data, block.producer].map(toHex))
    }
  })

  it('is rejected if it is cut or has additional bytes', () => {
    const cursor = frame.cursor()
    cursor.next()
    const bytes = encodeSurvivor(SEGMENT, cursor)
    for (const wrong of [bytes.subarray(0, 10), bytes.subarray(0, -1), Uint8Array.of(...bytes, 0)]) {
      expect(() => new Survivor(wrong, 0)).to.throw(BrokenChainError)
    }
  })
})
