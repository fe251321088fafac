import { expect } from 'chai'
import { verifyAhead } from '../../src/chain/frames/frame-chain.js'
import { KEPT_FRAMES } from '../../src/chain/frames/frame-hashes.js'
import { fillFrame, FrameBuilder, parseFrame, toHex, ZERO_HASH } from '../../src/chain/index.js'
import { lacks } from '../needs.js'
import { ranges } from '../../src/chain/ranges.js'
import type { Frame } from '../../src/chain/index.js'

describe('a large frame that is verified in another thread', () => {
  it('keeps its whole hashes only while those of earlier frames were used', async function () {
    if (ranges.hashAndChainLater == null) {
      lacks(this, 'the addon')
    }
    const builder = new FrameBuilder()
    for (let index = 0; index < 100; index++) {
      builder.add(Buffer.alloc(1_000, index))
    }
    const sent = builder.finish()
    fillFrame(sent, { height: 7, timestamp: 1, prevHash: ZERO_HASH })
    const received = async (): Promise<Frame> => {
      const frame = parseFrame(Uint8Array.from(sent.bytes))
      await verifyAhead(frame)
      return frame
    }

    const expected = toHex(sent.hashesOf(0, sent.count))
    for (let count = 0; count < KEPT_FRAMES; count++) {
      expect(toHex((await received()).hashes!)).to.equal(expected)
    }
    const late = await received()
    expect(late.hashes).to.equal(undefined)
    expect(toHex(late.hashesOf(0, late.count))).to.equal(expected)
  })
})
