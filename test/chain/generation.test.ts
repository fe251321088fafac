import { expect } from 'chai'
import { BrokenChainError } from '../../src/base/errors.js'
import { decodeCompanionBlock, encodeCompanionBlock, sha256 } from '../../src/chain/index.js'

const hashOf = (text: string): Uint8Array => sha256(Buffer.from(text))

describe('a manifest', () => {
  const HEIGHT = 30
  const encoded = (...parts: Array<[lastHeight: number, end: number]>): Uint8Array =>
    encodeCompanionBlock({
      manifest: {
        planHash: hashOf('plan'),
        parts: parts.map(([lastHeight, end]) => ({ lastHeight, lastTime: 1, end, hash: hashOf('part') }))
      }
    })

  it('is rejected if it is cut, or its parts are out of order or reach beyond it', () => {
    const valid = encoded([5, 10], [9, HEIGHT])
    expect(decodeCompanionBlock(valid, HEIGHT).manifest!.parts.map(({ end }) => end)).to.deep.equal([10, HEIGHT])
    for (
      const wrong of [
        valid.subarray(0, -1),
        encoded([5, 10], [5, 20]),
        encoded([5, 10], [9, 10]),
        encoded([5, HEIGHT + 1])
      ]
    ) {
      expect(() => decodeCompanionBlock(wrong, HEIGHT)).to.throw(BrokenChainError).that.includes({ height: HEIGHT })
    }
  })
})
